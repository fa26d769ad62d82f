"""Test the shell commands `upload`, `download` and `uploads` against a real gateway and nodes."""

from __future__ import annotations

import json
import os
import re
import signal
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.client.session import SignIn
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import Exit
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    import subprocess
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

FILM = os.urandom(9 * CHUNK_BYTES + 5)
MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, **IDLE)


@pytest.fixture(scope="module")
def user(cluster: LocalCluster) -> GrpcUser:
    return cluster.enroll("alice@example.org")


@pytest.fixture(scope="module")
def alice(cluster: LocalCluster, user: GrpcUser, tmp_path_factory: pytest.TempPathFactory) -> ShellUser:
    """A signed-in user. All tests in this module share her drive, and each uses its own folder."""
    person = ShellUser(cluster, tmp_path_factory.mktemp("alice"))
    person.use_session(user)
    return person


@pytest.fixture
def proxy(alice: ShellUser, user: GrpcUser, monkeypatch: pytest.MonkeyPatch) -> Iterator[TcpProxy]:
    """A proxy to the gateway that can pause traffic. Commands connect to it with `--gateway`."""
    monkeypatch.setitem(alice.environment, "CLOUDGRPC_DIRECT", "0")
    monkeypatch.setitem(alice.environment, "CLOUDGRPC_DEDUPLICATE", "0")  # the tests all upload the same content
    with TcpProxy(alice.cluster.port) as line:
        alice.store.remember(line.address, SignIn(user.email, user.token))
        yield line


@pytest.fixture
def local_dir(tmp_path: Path) -> Path:
    return tmp_path


def interrupt(process: subprocess.Popen[str], proxy: TcpProxy) -> str:
    """Interrupt a command and return its stderr."""
    process.send_signal(signal.SIGINT)
    proxy.up.release()
    proxy.down.release()
    out, err = process.communicate(timeout=60)
    assert process.returncode == Exit.INTERRUPTED, out + err
    assert "Traceback" not in err
    return err


@pytest.mark.sample
def test_ctrl_c_during_upload_shows_saved_progress_and_working_resume_command(
    alice: ShellUser, user: GrpcUser, proxy: TcpProxy
) -> None:
    film = alice.write("film one.bin", FILM)
    user.mkdir("films")
    proxy.up.hold_after(6 * CHUNK_BYTES)
    process = alice.start("--gateway", proxy.address, "upload", "film one.bin", "/films")
    proxy.up.wait_held()
    alice.cluster.wait(
        lambda: pending_uploads(alice) and pending_uploads(alice)[0]["stored_bytes"], what="chunks stored"
    )
    output = interrupt(process, proxy)
    (upload,) = pending_uploads(alice)
    assert upload["name"] == "film one.bin"
    assert upload["folder"] == "/films"
    assert upload["size"] == len(FILM)
    stored = upload["stored_bytes"]
    assert 0 < stored <= 6 * CHUNK_BYTES
    assert re.search(r"Interrupted; [\d.]+ MB of film one.bin \(36.0 MB\) will be kept until 2\d{3}-", output)
    assert "Resume with: cloudgrpc shell upload --resume 'film one.bin' /films" in output
    assert "film one.bin" not in alice.run_in_process("ls", "/films")
    assert "film one.bin" in alice.run_in_process("uploads")

    proxy.up.count = 0
    output = alice.shell("--gateway", proxy.address, "upload", "--resume", "film one.bin", "/films")
    assert "was already there" in output
    assert 0 < proxy.up.count < len(FILM) - stored + MIB, "only what was missing travelled"
    alice.run_in_process("download", "/films/film one.bin", str(film.with_name("back")))
    assert film.with_name("back").read_bytes() == FILM
    assert pending_uploads(alice) == []


def pending_uploads(alice: ShellUser) -> list[dict[str, Any]]:
    uploads: list[dict[str, Any]] = json.loads(alice.run_in_process("uploads", "--json"))
    return uploads


def test_resumed_upload_checks_if_version_given_on_resume(alice: ShellUser, user: GrpcUser, proxy: TcpProxy) -> None:
    file_id = user.upload("plan.bin", b"first").file_id
    user.upload("plan.bin", b"second")
    plan = alice.write("plan.bin", FILM)
    proxy.up.hold_after(6 * CHUNK_BYTES)
    process = alice.start("--gateway", proxy.address, "upload", str(plan), "/")
    proxy.up.wait_held()
    alice.cluster.wait(
        lambda: pending_uploads(alice) and pending_uploads(alice)[0]["stored_bytes"], what="chunks stored"
    )
    interrupt(process, proxy)
    user.upload("plan.bin", b"third, of somebody else")
    proxy.up.count = 0
    options = ["upload", "--resume", str(plan), "/", "--if-version"]
    output = alice.shell("--gateway", proxy.address, *options, "2", exit_code=Exit.CONFLICT)
    assert "current version is 3, not 2. Your change wasn't applied." in output
    assert proxy.up.count < MIB, "it is known before the rest travels"
    assert user.download(file_id) == b"third, of somebody else"
    assert len(pending_uploads(alice)) == 1
    output = alice.shell("--gateway", proxy.address, *options, "3")
    assert "was already there" in output
    assert user.download(file_id) == FILM
    versions = json.loads(alice.run_in_process("versions", "/plan.bin", "--json"))
    assert [item["version"] for item in versions] == [4, 3, 2, 1]


def test_resume_hint_includes_if_version(alice: ShellUser, user: GrpcUser, proxy: TcpProxy) -> None:
    user.upload("seen.bin", b"first")
    alice.write("seen.bin", FILM)
    proxy.up.hold_after(6 * CHUNK_BYTES)
    process = alice.start("--gateway", proxy.address, "upload", "seen.bin", "/", "--if-version", "1")
    proxy.up.wait_held()
    alice.cluster.wait(
        lambda: pending_uploads(alice) and pending_uploads(alice)[0]["stored_bytes"], what="chunks stored"
    )
    output = interrupt(process, proxy)
    assert "Resume with: cloudgrpc shell upload --resume --if-version 1 seen.bin /" in output
    alice.shell("upload", "--resume", "--if-version", "1", "seen.bin", "/")


def test_if_version_zero_only_uploads_new_file(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    new = local_dir / "new.txt"
    new.write_bytes(b"mine")
    alice.run_in_process("upload", str(new), "/", "--if-version", "0")
    new.write_bytes(b"again")
    output = alice.run_in_process("upload", str(new), "/", "--if-version", "0", exit_code=Exit.CONFLICT)
    assert "current version is 1, not 0. Your change wasn't applied." in output
    assert alice.output("cat", "/new.txt") == b"mine"
    for word in ("-1", "x", str(1 << 31)):
        alice.run_in_process("upload", str(new), "/", f"--if-version={word}", exit_code=Exit.USAGE)
    for command in (["rm"], ["mv"], ["versions", "restore"]):
        alice.run_in_process(*command, "/new.txt", "1", "--if-version", "0", exit_code=Exit.USAGE)


def test_interrupted_upload_is_reported_and_can_be_dropped(alice: ShellUser, proxy: TcpProxy) -> None:
    film = alice.write("broken.bin", FILM)
    proxy.up.hold_after(4 * CHUNK_BYTES)
    process = alice.start("--gateway", proxy.address, "upload", str(film))
    proxy.up.wait_held()
    alice.cluster.wait(
        lambda: pending_uploads(alice) and pending_uploads(alice)[0]["stored_bytes"], what="chunks stored"
    )
    process.kill()
    process.communicate()
    proxy.up.release()
    output = alice.run_in_process("upload", str(film))
    assert re.search(
        r"An earlier upload of broken.bin was interrupted after [\d.]+ MB of 36.0 MB. Add --resume", output
    )
    (upload,) = pending_uploads(alice)
    assert "Discarded the upload of broken.bin" in alice.run_in_process("uploads", "drop", upload["id"])
    output = alice.run_in_process("uploads", "drop", upload["id"], exit_code=Exit.NOT_FOUND)
    assert "doesn't exist" in output
    assert output.endswith("with: cloudgrpc shell uploads\n")
    assert (
        alice.run_in_process("uploads")
        == alice.run_in_process("uploads", "drop", "--all")
        == "You don't have any unfinished uploads.\n"
    )
    alice.run_in_process("uploads", "drop", exit_code=Exit.USAGE)
    # The reserved storage is released immediately.
    assert alice.cluster.used_bytes("alice@example.org")[1] == 0


def test_resume_without_earlier_upload_says_so(alice: ShellUser, local_dir: Path) -> None:
    (local_dir / "inner").mkdir()
    (local_dir / "inner" / "small.txt").write_bytes(b"x")
    for command in (["upload", str(local_dir / "inner" / "small.txt")], ["upload", "-r", str(local_dir / "inner")]):
        output = alice.run_in_process(*command, "--resume")
        assert "no upload to resume, so the whole file was uploaded" in output
        assert "Uploaded" in output
        output = alice.run_in_process(*command, "--resume")
        assert "no upload to resume" not in output
    alice.run_in_process("upload", "--resume", str(local_dir / "inner" / "missing.txt"), exit_code=Exit.NOT_NOW)


def test_upload_to_missing_folder_suggests_mkdir(alice: ShellUser, local_dir: Path) -> None:
    plan = local_dir / "plan.txt"
    plan.write_bytes(b"x")
    for args in ([str(plan), "/no pe/deeper"], [str(plan), "--to", "/no pe/deeper"]):
        output = alice.run_in_process("upload", *args, exit_code=Exit.NOT_FOUND)
        assert "/no pe/deeper" in output.splitlines()[0]
        assert output.endswith("cloudgrpc shell mkdir -p '/no pe/deeper'\n")
    for word in ("f" * 32, "shared:nobody@example.org"):
        assert "mkdir" not in alice.run_in_process("upload", str(plan), "--to", word, exit_code=Exit.NOT_FOUND)
    alice.script_in_process("mkdir -p '/no pe/deeper'", f"upload {plan} '/no pe/deeper'")


def test_recursive_resume_skips_uploaded_files(alice: ShellUser, proxy: TcpProxy) -> None:
    for number in range(20):
        alice.write(f"many/inner/{number}.txt", os.urandom(2000))
    alice.write("many/film.bin", FILM)
    alice.run_in_process("mkdir", "/many")
    proxy.up.hold_after(4 * CHUNK_BYTES)
    process = alice.start("--gateway", proxy.address, "upload", "-r", "many", "/many")
    proxy.up.wait_held()
    alice.cluster.wait(
        lambda: pending_uploads(alice) and pending_uploads(alice)[0]["stored_bytes"], what="chunks stored"
    )
    output = interrupt(process, proxy)
    assert "Resume with: cloudgrpc shell upload --resume -r many /many" in output
    (upload,) = pending_uploads(alice)
    proxy.up.count = 0
    output = alice.shell("--gateway", proxy.address, "upload", "-r", "--resume", "many", "--to", "/many")
    assert proxy.up.count < len(FILM) - upload["stored_bytes"] + MIB
    assert pending_uploads(alice) == []
    output = alice.shell("--gateway", proxy.address, "upload", "-r", "--resume", "many", "--to", "/many")
    assert "Uploaded 0 files" in output
    assert "21 files were already there" in output
    assert "/many/many/film.bin already has the same content" in alice.run_in_process(
        "upload", "--resume", str(alice.folder / "many" / "film.bin"), "/many/many"
    )
    alice.write("many/inner/3.txt", b"changed")
    output = alice.shell("upload", "-r", "--resume", "many", "/many")
    assert "Uploaded 1 file " in output
    assert alice.output("cat", "/many/many/inner/3.txt") == b"changed"


def test_download_resumes_after_ctrl_c(alice: ShellUser, user: GrpcUser, proxy: TcpProxy, local_dir: Path) -> None:
    file_id = user.upload("down.bin", FILM).file_id
    proxy.down.hold_after(5 * CHUNK_BYTES)
    target = local_dir / "my film"
    process = alice.start("--gateway", proxy.address, "download", "/down.bin", str(target))
    proxy.down.wait_held()
    part = local_dir / f".my film.{file_id[:8]}v1.part"
    alice.cluster.wait(lambda: part.exists() and part.stat().st_size >= 3 * CHUNK_BYTES, what="some of it")
    output = interrupt(process, proxy)
    size = part.stat().st_size
    assert "saved on this computer" in output
    assert f"Resume with: cloudgrpc shell download /down.bin '{target}'" in output
    proxy.down.count = 0
    output = alice.shell("--gateway", proxy.address, "download", "/down.bin", str(target))
    assert "was already here" in output
    # Allow for some wasted data. The shell only learns the file's version from the response to a first stream, and gRPC
    # may read 8 MiB ahead before the shell closes that stream and resumes.
    assert proxy.down.count < len(FILM) - size + 3 * CHUNK_BYTES
    assert target.read_bytes() == FILM
    assert list(local_dir.iterdir()) == [target]


def test_download_byte_range(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    user.upload("range.bin", FILM)
    alice.run_in_process("download", "/range.bin", str(local_dir), "--range", "5-14")
    assert (local_dir / "range.bin.5-14").read_bytes() == FILM[5:15]
    alice.run_in_process("download", "/range.bin", "--range", "-7", "-o", str(local_dir / "tail"))
    assert (local_dir / "tail").read_bytes() == FILM[-7:]
    start = CHUNK_BYTES - 3
    assert alice.output("download", "/range.bin", "--range", f"{start}-", "-") == FILM[start:]
    assert alice.output("download", "/range.bin", "-o", "-") == FILM
    output = alice.run_in_process(
        "download", "/range.bin", "--range", f"{len(FILM)}-", "-o", str(local_dir), exit_code=Exit.BAD_INPUT
    )
    assert f"the file is only {len(FILM)} bytes" in output
    alice.run_in_process("download", "/range.bin", "--range", "9-5", exit_code=Exit.USAGE)
    assert {path.name for path in local_dir.iterdir()} == {"range.bin.5-14", "tail"}


def test_download_previous_version_and_upload_with_if_version(
    alice: ShellUser, user: GrpcUser, local_dir: Path
) -> None:
    user.upload("plan.txt", b"first")
    user.upload("plan.txt", b"second")
    alice.run_in_process("download", "/plan.txt", str(local_dir), "--version", "1")
    assert (local_dir / "plan.txt").read_bytes() == b"first"
    (local_dir / "plan.txt").write_bytes(b"third")
    output = alice.run_in_process(
        "upload", str(local_dir / "plan.txt"), "/", "--if-version", "1", exit_code=Exit.CONFLICT
    )
    assert "current version is 2" in output
    alice.run_in_process("upload", str(local_dir / "plan.txt"), "/", "--if-version", "2")
    assert alice.output("cat", "/plan.txt") == b"third"
    big = local_dir / "plan.txt"
    big.write_bytes(FILM)
    alice.run_in_process("upload", str(big), "/", "--if-version", "1", exit_code=Exit.CONFLICT)
    assert pending_uploads(alice) == [], "nobody could go on with it"


def test_upload_can_replace_file_with_different_name(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    user.upload("standing.txt", b"old")
    (local_dir / "fresh.txt").write_bytes(b"new")
    assert "Uploaded /standing.txt" in alice.run_in_process("upload", str(local_dir / "fresh.txt"), "/standing.txt")
    assert alice.output("cat", "/standing.txt") == b"new"
    (local_dir / "film.txt").write_bytes(FILM)
    alice.run_in_process("upload", str(local_dir / "film.txt"), "--to", "/standing.txt")
    assert user.resolve("/standing.txt").file.version == 3
    assert "film.txt" not in alice.run_in_process("ls", "/")
    alice.run_in_process(
        "upload", str(local_dir), str(local_dir / "fresh.txt"), "--to", "/standing.txt", exit_code=Exit.USAGE
    )


def test_download_several_files_by_wildcard(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    folder = user.mkdir("wild")
    for name in ("a.jpg", "b.jpg", "c.txt"):
        user.upload(name, name.encode(), folder=folder)
    output = alice.run_in_process("download", "/wild/*.jpg", str(local_dir / "pictures"))
    assert "Downloaded 2 files" in output
    assert {path.name: path.read_bytes() for path in (local_dir / "pictures").iterdir()} == {
        "a.jpg": b"a.jpg",
        "b.jpg": b"b.jpg",
    }
    assert "2 files were already here" in alice.run_in_process(
        "download", "/wild/*.jpg", "-o", str(local_dir / "pictures")
    )
    alice.run_in_process("download", "/wild/*.png", str(local_dir), exit_code=Exit.NOT_FOUND)
    alice.run_in_process("download", "/wild/*.jpg", "-", exit_code=Exit.USAGE)


def test_recursive_download_includes_all_contents(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    top = user.mkdir("tree")
    inner = user.mkdir("inner", top)
    user.mkdir("empty", inner)
    user.upload("a.txt", b"a", folder=top)
    user.upload("film.bin", FILM, folder=inner)
    assert "add -r" in alice.run_in_process("download", "/tree", str(local_dir), exit_code=Exit.USAGE)
    assert "Downloaded 2 files" in alice.run_in_process("download", "-r", "/tree", str(local_dir))
    assert (local_dir / "tree" / "inner" / "empty").is_dir()
    assert (local_dir / "tree" / "inner" / "film.bin").read_bytes() == FILM
    (local_dir / "tree" / "a.txt").write_bytes(b"b")
    output = alice.run_in_process("download", "-r", "/tree", str(local_dir))
    assert "Downloaded 1 file " in output
    assert "1 file was already here" in output
    assert (local_dir / "tree" / "a.txt").read_bytes() == b"a"


def test_download_never_follows_symlink_or_overwrites_folder(alice: ShellUser, user: GrpcUser, local_dir: Path) -> None:
    top = user.mkdir("trap")
    inner = user.mkdir("inner", top)
    user.upload("good.txt", b"good", folder=top)
    user.upload("bad.txt", b"bad", folder=inner)
    user.upload("linked.txt", b"linked", folder=top)
    user.upload("folder.txt", b"x", folder=top)
    elsewhere = local_dir / "elsewhere"
    elsewhere.mkdir()
    (elsewhere / "precious").write_bytes(b"precious")
    target = local_dir / "target" / "trap"
    (target / "folder.txt").mkdir(parents=True)
    (target / "inner").symlink_to(elsewhere)
    (target / "linked.txt").symlink_to(elsewhere / "precious")
    output = alice.run_in_process("download", "-r", "/trap", str(target.parent), exit_code=Exit.NOT_NOW)
    assert "inner: is a symlink" in output
    assert "folder.txt: is a folder" in output
    assert "2 files or folders are missing" in output
    assert (target / "good.txt").read_bytes() == b"good"
    assert {path.name: path.read_bytes() for path in elsewhere.iterdir()} == {"precious": b"precious"}
    assert (target / "linked.txt").read_bytes() == b"linked"
    assert not (target / "linked.txt").is_symlink(), "a link is replaced itself"


def test_upload_counts_replaced_and_skipped_files_or_keeps_both(alice: ShellUser, user: GrpcUser) -> None:
    cards = user.mkdir("cards")
    os.mkfifo(alice.write("DCIM/same.jpg", b"same").with_name("pipe"))

    def upload(photo: bytes, *flags: str) -> str:
        alice.write("DCIM/1.jpg", photo)
        return alice.output("upload", "-r", "DCIM", "--to", "/cards", *flags).decode()

    assert upload(b"card 1").endswith("; 1 skipped\n")
    assert "; 1 skipped; 1 replaced (use --keep-both" in upload(b"card 2")
    assert json.loads(upload(b"card 3", "--json"))["replaced"] == 1
    results = [json.loads(upload(photo, "--json", "--keep-both")) for photo in (b"card 4", b"card 5", b"card 4")]
    counts = [[result[key] for key in ("files", "same", "renamed", "replaced", "skipped")] for result in results]
    assert counts == [[1, 1, 1, 0, 1], [1, 1, 1, 0, 1], [0, 2, 0, 0, 1]]
    folder = user.resolve("/DCIM", cards).folder.folder_id
    alice.write("1.jpg", b"single")
    alice.shell("upload", "--keep-both", "1.jpg", "--to", "/cards/DCIM")
    assert {file.filename: user.download(file.file_id) for file in user.ls(folder).files} == {
        "same.jpg": b"same",
        "1.jpg": b"card 3",
        "1 (2).jpg": b"card 4",
        "1 (3).jpg": b"card 5",
        "1 (4).jpg": b"single",
    }


def test_download_asks_or_fails_if_destination_is_also_a_drive_folder(alice: ShellUser, user: GrpcUser) -> None:
    for name in ("Videos", "Docs"):
        user.upload("file", name.encode(), folder=user.mkdir(name))
    assert "use -o" in alice.shell("download", "-r", "Videos", "Docs", exit_code=Exit.USAGE)
    assert not (alice.folder / "Docs").exists()
    alice.shell("download", "-r", "/Videos", "Videos")
    assert (alice.folder / "Videos/Videos/file").exists()
    terminal = alice.terminal("download", "-r", "Videos", "Docs")
    terminal.expect_exact("Your choice")
    terminal.sendline("")
    assert terminal.wait_for_exit() == Exit.OK
    assert (alice.folder / "Docs/file").read_bytes() == b"Docs"
