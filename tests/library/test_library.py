"""Tests for `cloudgrpc.Drive` against a real cluster."""

from __future__ import annotations

import asyncio
import io
import os
import re
import subprocess
import sys
import tomllib
import uuid
import zipfile
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import AsyncDrive, Drive, errors
from cloudgrpc.client.remote_file import RemoteFile
from cloudgrpc.client.session import SessionStore, SignIn, config_folder
from cloudgrpc.client.uploads import unfinished_uploads
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.docs.manual import PAGES, code_blocks
from support.processes.program import PATIENCE_S, ROOT
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

MIB = 1 << 20


@pytest.fixture
def user(idle_cluster: LocalCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GrpcUser:
    """A new user who is signed in to the command-line client."""
    monkeypatch.chdir(tmp_path)
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path / name))
    return sign_in(idle_cluster)


@pytest.fixture
def drive(user: GrpcUser) -> Iterator[Drive]:
    with Drive(user.cluster.address) as drive:
        yield drive


@pytest.fixture
def proxy(idle_cluster: LocalCluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[TcpProxy]:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")  # send all traffic through the proxy
    with TcpProxy(int(idle_cluster.address.rpartition(":")[2])) as line:
        yield line


def sign_in(cluster: LocalCluster) -> GrpcUser:
    user, store = cluster.enroll(f"{uuid.uuid4().hex}@example.org"), SessionStore(config_folder())
    store.remember(cluster.address, SignIn(user.email, user.token))
    store.remember_last(cluster.address)
    return user


def run_python(program: str) -> list[str]:
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    result = subprocess.run(
        [sys.executable, "-c", program],
        env=environment,
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout.splitlines()


def test_manual_examples_print_documented_output(user: GrpcUser) -> None:
    declared = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"]["fsspec.specs"]
    Path("cloudgrpc-0.dist-info").mkdir()  # simulate a pip install
    Path("cloudgrpc-0.dist-info/entry_points.txt").write_text(f"[fsspec.specs]\ncloudgrpc = {declared['cloudgrpc']}\n")
    Path("config.toml").write_text("[another_program]\n")
    program = "\n".join(text for kind, text in code_blocks(PAGES["docs/programming/python.md"]) if kind == "python")
    assert run_python(program) == re.findall(r"print\(.*  # (.*)", program) != []


def test_library_does_not_import_server_or_terminal_modules(user: GrpcUser) -> None:
    loaded = run_python(
        "import sys, cloudgrpc\ncloudgrpc.Drive().write_bytes('a', b'')\nprint(*sys.modules, sep='\\n')"
    )
    ours = [
        f"cloudgrpc.{name}"
        for name in (
            "cli",
            "host",
            "gateway",
            "node",
            "client.shell",
            "common.chunks",
            "common.servers",
            "common.trust",
        )
    ]
    assert {*ours, "rich", "cryptography", "peewee", "fsspec"} & set(loaded) == set()


def test_access_key_takes_precedence_over_saved_sign_in(
    user: GrpcUser, drive: Drive, monkeypatch: pytest.MonkeyPatch
) -> None:
    drive.mkdir("/backup")
    Path("key").write_text(user.add_key("nightly", folder="/backup").key + "\n")
    monkeypatch.setenv("CLOUDGRPC_KEY_FILE", "key")
    with Drive(user.cluster.address) as confined:
        confined.write_bytes("/a", b"1")
        confined.write_bytes("/a", b"2")
        confined.download_folder("/", "here")
        confined.upload_folder("here", "/b/c")
        assert drive.read_bytes("/backup/b/c/a") == b"2"
        user.revoke_key("nightly")
        with pytest.raises(errors.NotSignedIn):
            confined.exists("/a")
    with pytest.raises(errors.InvalidField):
        Drive(user.cluster.address, key="")


def test_upload_under_new_name_keeps_mtime_and_mode(drive: Drive) -> None:
    Path("a").touch(0o600)
    os.utime("a", (5, 5))
    drive.upload("a", "/x/b.png")
    entry = drive.stat("x/b.png")
    assert (entry.mode, entry.modified_at, entry.mime_type) == (0o600, datetime.fromtimestamp(5, UTC), "image/png")
    assert drive.download(entry.path, "new/").path == "new/b.png"
    assert Path("new/b.png").stat().st_mtime == 5
    assert list(drive.find(name="b.png", newer_than=datetime.fromtimestamp(6, UTC))) == []


def test_paths_match_exactly_and_invalid_input_changes_nothing(drive: Drive) -> None:
    name = "/d/a\N{NO-BREAK SPACE}b"
    drive.write_bytes(name, io.BytesIO(b"1"))
    before = set(drive.find())
    invalid_calls: list[tuple[type[Exception], Callable[[], object]]] = [
        (errors.Missing, lambda: drive.remove("/d/a b")),
        (errors.Missing, lambda: drive.remove("/d/*")),
        (errors.Missing, lambda: drive.remove(drive.stat(name).id)),
        (errors.FolderNotEmpty, lambda: drive.remove("/d")),
        (errors.InvalidField, lambda: drive.remove("/d", recursive=True, if_version=1)),
        (errors.InvalidField, lambda: drive.upload_folder("", "/new")),
        (errors.InvalidField, lambda: drive.write_bytes("/new/\0", b"")),
        (errors.InvalidField, lambda: drive.write_bytes("/d", b"")),
        (errors.InvalidField, lambda: drive.open(name, "r+")),
        (errors.LocalFile, lambda: drive.upload("absent", "/new/")),
        (errors.VersionMoved, lambda: drive.write_bytes("/new/a", b"", if_version=1)),
        (errors.NameTaken, lambda: drive.mkdir("/d", exist_ok=False)),
        (errors.UsageWrong, lambda: drive.move("/", "/new/a")),
    ]
    for error, call in invalid_calls:
        with pytest.raises(error):
            call()
    assert set(drive.find()) == before


@pytest.mark.parametrize(("mode", "half"), [("w", "half"), ("wb", b"half")])
def test_partially_written_file_is_never_stored(drive: Drive, mode: str, half: str | bytes) -> None:
    drive.write_bytes("a", b"whole")
    with pytest.raises(ZeroDivisionError), drive.open("a", mode) as file:
        file.writelines(half * (1 // number) for number in (1, 0))
    with pytest.warns(RuntimeWarning, match="never closed"):
        drive.open("a", mode).write(half)
    assert drive.read_bytes("a") == b"whole"


@pytest.mark.parametrize(("mode", "error"), [("a", errors.VersionMoved), ("x", errors.NameTaken)])
def test_open_for_writing_detects_concurrent_write(drive: Drive, mode: str, error: type[Exception]) -> None:
    with pytest.raises(error), drive.open("a", mode):
        drive.write_bytes("a", b"quicker")
    assert drive.read_bytes("a") == b"quicker"


def test_open_file_reads_ranges_from_version_it_opened(user: GrpcUser, drive: Drive, proxy: TcpProxy) -> None:
    large = os.urandom(3 * MIB)
    with drive.open("a.zip", "wb") as file, zipfile.ZipFile(file, "w") as archive:
        archive.writestr("small", "text")
        archive.writestr("large", large)
    with Drive(proxy.address, key=user.add_key("k").key) as proxied, proxied.open("a.zip", "rb") as file:
        drive.write_bytes("a.zip", b"newer")
        assert zipfile.ZipFile(file).read("small") == b"text"
        assert proxy.down.count < MIB
        proxy.cut()
        assert zipfile.ZipFile(file).read("large") == large


def test_incremental_read_verifies_checksum(drive: Drive) -> None:
    drive.write_bytes("a", bytes(2 * MIB))
    place = drive._paths.file("a")
    assert place.file
    place.file.checksum = drive.write_bytes("b", b"other").checksum
    with RemoteFile(drive._create_operation().transfers, place) as file:
        assert file.read(MIB) == bytes(MIB)
        with pytest.raises(errors.ContentDiffers):
            file.read(MIB)


def test_transfer_stopped_by_progress_callback_resumes_on_retry(user: GrpcUser, drive: Drive) -> None:
    def stop(done_bytes: int, _: int) -> None:
        if done_bytes > 12 * MIB:
            raise InterruptedError

    def stop_once_stored(done_bytes: int, total_bytes: int) -> None:
        if done_bytes > 12 * MIB:
            user.cluster.wait(lambda: any(upload.stored_bytes for upload in unfinished_uploads(drive._session)))
        stop(done_bytes, total_bytes)

    Path("a").write_bytes(os.urandom(24 * MIB))
    with pytest.raises(InterruptedError):
        drive.upload("a", progress=stop_once_stored)
    assert not drive.exists("a")
    seen = []
    assert drive.upload("a", progress=lambda *both: seen.append(both)).resumed_bytes
    assert seen[-1] == (24 * MIB, 24 * MIB)
    with pytest.raises(InterruptedError):
        drive.download("a", "b", progress=stop)
    assert drive.download("a", "b").resumed_bytes
    assert Path("b").read_bytes() == Path("a").read_bytes()


def test_interrupted_upload_can_be_listed_and_discarded(user: GrpcUser, drive: Drive) -> None:
    free_bytes, upload_id = drive.storage().free_bytes, user.begin("film", 9 * MIB, user.mkdir("videos"))
    (upload,) = drive.uploads()
    assert (upload.id, upload.folder, upload.name) == (upload_id, "/videos", "film")
    assert (upload.size_bytes, upload.stored_bytes) == (9 * MIB, 0)
    assert upload.created_at < upload.expires_at
    assert drive.storage().free_bytes == free_bytes - 9 * MIB
    drive.drop_upload(upload)
    assert (list(drive.uploads()), drive.storage().free_bytes) == ([], free_bytes)


def test_history_lists_newest_event_first_and_requires_sign_in(user: GrpcUser, drive: Drive) -> None:
    drive.write_bytes("/a", b"a")
    newest, *_, oldest = drive.history()
    assert (newest.type, newest.created_by) == ("file.uploaded", user.email)
    assert newest.details["file_id"] == drive.stat("/a").id
    assert oldest.created_at <= newest.created_at
    with Drive(user.cluster.address, key=user.add_key().key) as program, pytest.raises(errors.NotAllowed):
        next(program.history())


def test_cancelling_async_task_stops_transfer(user: GrpcUser, drive: Drive, proxy: TcpProxy) -> None:
    async def main() -> None:
        async with AsyncDrive(proxy.address, key=user.add_key("k").key) as proxied:
            proxy.up.hold_after(MIB)
            task = asyncio.create_task(proxied.write_bytes("a", bytes(6 * MIB)))
            await asyncio.to_thread(proxy.up.wait_held)
            task.cancel()
            await asyncio.wait([task], timeout=10)
            proxy.cut()
            assert task.cancelled()

    asyncio.run(main())
    assert not drive.exists("a")


def test_upload_folder_mirrors_source_but_rejects_empty_one(drive: Drive) -> None:
    drive.write_bytes("/d/old", b"old")
    Path("d").mkdir()
    with pytest.raises(errors.InvalidField, match="is empty"):
        drive.upload_folder("d", "/d", delete=True)
    for name in ("new", "x.tmp", "huge"):
        Path("d", name).write_text(name)
    os.truncate("d/huge", drive.storage().quota_bytes + 1)
    os.mkfifo("d/pipe")
    with pytest.raises(errors.QuotaExceeded):
        drive.upload_folder("d", "/d", delete=True, exclude="*.tmp")
    assert [entry.name for entry in drive.ls("/d")] == ["new", "old"]
    synced = drive.upload_folder("d", "/d", delete=True, exclude=["*.tmp", "huge"])
    assert (synced.unchanged, synced.deleted, len(synced.skipped)) == (1, 1, 1)


def test_restore_from_previous_versions_and_trash(drive: Drive) -> None:
    drive.write_bytes("a", b"1")
    drive.write_bytes("a", b"22")
    assert drive.restore_version("a", 1) == 3
    drive.remove_version("a", 1)
    assert [(version.number, version.size_bytes) for version in drive.versions("a")] == [(3, 1), (2, 2)]
    assert drive.download("a", version=2).size_bytes == 2
    drive.remove("a")
    assert drive.restore(next(drive.trash()), "/back/") == "/back/a"
    drive.remove("/back", recursive=True)
    assert (drive.storage().used_bytes, drive.empty_trash()) == (3, 3)


def test_deletions_accept_only_current_change_token(drive: Drive) -> None:
    def change_everything() -> None:
        drive.write_bytes("a", b"12")
        drive.write_bytes("trashed", b"123")
        drive.remove("trashed")

    for _ in range(2):
        change_everything()
    for preview, delete in (
        (lambda: next(one for one in drive.versions("a") if one.number == 1), partial(drive.remove_version, "a", 1)),
        (drive.preview_remove_older_versions, drive.remove_older_versions),
        (drive.preview_empty_trash, drive.empty_trash),
        (partial(drive.preview_remove, "a"), partial(drive.remove, "a", permanent=True)),
    ):
        stale = preview()
        change_everything()
        with pytest.raises(errors.PreconditionFailed):
            delete(if_match=stale.change_token)
        delete(if_match=preview().change_token)
    assert drive.storage().used_bytes == drive.preview_empty_trash().size_bytes == 3


def test_shares_from_new_sender_can_be_accepted_or_blocked(
    idle_cluster: LocalCluster, user: GrpcUser, drive: Drive
) -> None:
    owner = idle_cluster.enroll(f"owner.{user.email}")
    owner.share(owner.upload("a", b"a").file_id, user.email)
    (share,) = drive.waiting_shares()
    assert (share.email, drive.read_bytes(share.path)) == (owner.email, b"a")
    drive.answer_shares(owner.email, "accept")
    assert (list(drive.waiting_shares()), drive.read_bytes(share.path)) == ([], b"a")
    drive.answer_shares(owner.email, "block")
    assert (drive.blocked(), drive.exists(share.path)) == ([owner.email], False)


def test_remove_ended_share_keeps_other_ended_shares(idle_cluster: LocalCluster, user: GrpcUser, drive: Drive) -> None:
    owner = idle_cluster.enroll(f"owner.{user.email}")
    tokens = [owner.share(owner.mkdir(name), user.email) for name in "ab"]
    drive.answer_shares(owner.email, "accept")
    for token in tokens:
        owner.unshare(token)
    first, second = drive.ended_shares()
    assert (first.path, first.email) == (f"shared:{owner.email}/a", owner.email)
    drive.remove_ended_share(first)
    assert [share.path for share in drive.ended_shares()] == [second.path]


def test_unshare_warns_of_remaining_access_and_remove_person_ends_it(
    drive: Drive, caplog: pytest.LogCaptureFixture
) -> None:
    for path in ("/d/a", "/b"):
        drive.write_bytes(path, b"1")
    for path in ("/d", "/d/a", "/b"):
        drive.share(path, "ben@example.org")
    drive.unshare("/d/a", "ben@example.org")
    assert "ben@example.org still has access to /d." in caplog.messages
    drive.remove_person("ben@example.org", "/d")
    assert [share.path for share in drive.shares()] == ["/b"]
    drive.remove_person("ben@example.org")
    assert list(drive.shares()) == []


def test_create_list_and_remove_shares_and_links(idle_cluster: LocalCluster, user: GrpcUser, drive: Drive) -> None:
    friend, until = sign_in(idle_cluster), datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    drive.write_bytes("/d/a", b"1")
    with Drive(idle_cluster.address) as friend_drive:
        for shared, path in (("/d/a", "a"), ("/d", "d/a")):
            drive.share(shared, friend.email, write=True, until=until)
            assert [(share.path, share.expires_at) for share in drive.shares()] == [(shared, until)]
            friend_drive.write_bytes(f"shared:{user.email}/{path}", path.encode())
            assert drive.read_bytes("/d/a") == path.encode()
            drive.unshare(shared, friend.email)
        assert list(friend_drive.ls("shared:")) == []
    link = drive.link("/d", access="drop", until=until)
    assert (list(drive.links()), link.access, link.expires_at) == ([link], "drop", until)
    drive.end_link(link)
    assert list(drive.links()) == []
    assert (drive.link("/d").hide_position, drive.link("/d", hide_position=False).hide_position) == (True, False)


def test_rate_limited_requests_wait_instead_of_failing(
    user: GrpcUser, make_cluster: Callable[..., LocalCluster]
) -> None:
    cluster = make_cluster(nodes=1, limits_calls_per_second=2)
    busy = sign_in(cluster)
    with Drive(cluster.address) as drive:
        request = pb.WhoAmIRequest(session_token=busy.token)
        flood = [cluster.auth.WhoAmI.future(request) for _ in range(100)]
        cluster.wait(lambda: any(call.done() and call.exception() for call in flood), what="a rejection")
        assert [drive.exists(name) for name in "ab"] == [False, False]
