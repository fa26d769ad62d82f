"""Test that files survive a round trip unchanged, and that no transfer changes anything silently."""

from __future__ import annotations

import json
import os
import threading
import time
import uuid
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.errors import Exit, QuotaExceeded
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.shell_user import ShellUser

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MIB = 1 << 20
MODIFIED_NS = 1_234_567_890_123_456_789


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def alice(idle_cluster: LocalCluster, user: GrpcUser, tmp_path: Path) -> ShellUser:
    person = ShellUser(idle_cluster, tmp_path)
    person.use_session(user)
    return person


def write(name: str, data: bytes = b"x", mode: int = 0o644, modified_ns: int = MODIFIED_NS) -> Path:
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    path.chmod(mode)
    os.utime(path, ns=(0, modified_ns))
    return path


def snapshot(folder: str) -> dict[str, tuple[object, str, int]]:
    """Return the content or link target, mode and modification time of a folder and everything in it."""
    return {
        str(path.relative_to(folder)): (
            os.readlink(path) if path.is_symlink() else path.is_dir() or hash(path.read_bytes()),  # noqa: PTH115 - exact
            oct(path.lstat().st_mode),
            path.lstat().st_mtime_ns,
        )
        for path in (Path(folder), *Path(folder).rglob("*"))
    }


def contents(folder: str) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


def remote_names(user: GrpcUser, path: str) -> set[str]:
    listed = user.ls(user.resolve(path).folder.folder_id)
    return {file.filename for file in listed.files} | {folder.folder_name for folder in listed.folders}


def remote_content(user: GrpcUser, path: str) -> bytes:
    return user.download(user.resolve(path).file.file_id)


def test_round_trip_preserves_every_kind_of_entry(any_db_cluster: LocalCluster, tmp_path: Path) -> None:
    alice = ShellUser(any_db_cluster, tmp_path)
    alice.use_session(any_db_cluster.enroll(f"{uuid.uuid4().hex}@example.org"))
    for name in ("~$budget.docx", "[2026]/a*", "\u200f\u05d0\u202a", "9\u202fAM", "9 AM", "a\u00a0b", "e\u0301", "-"):
        write(f"all/{name}", name.encode())
    write("all/.ssh/key", mode=0o600).parent.chmod(0o700)
    write("all/run.sh", mode=0o755)
    write("all/moon", b"", 0o444, modified_ns=-14_182_940_000_000_001)
    write("all/streamed", os.urandom(300_000), 0o640, modified_ns=0)
    write("all/resumable", os.urandom(8 * MIB + 1), 0o700)
    Path("all/empty").mkdir()
    for name, target in {"link": "run.sh", ".ssh/up": "../moon", "folder": "./.ssh/", "dangling": "gone"}.items():
        Path("all", name).symlink_to(target)
    alice.script_in_process("upload -r all", "download -r /all back")
    assert snapshot("back/all") == snapshot("all")
    sync_commands = ("sync --delete all drive:/synced", "sync --delete drive:/synced synced")
    alice.script_in_process(*sync_commands)
    assert snapshot("synced") == snapshot("all")

    Path("all/streamed").chmod(0o600)
    Path("all/empty").chmod(0o750)
    os.utime("all/resumable", ns=(0, 7))
    for name in ("link", "folder", "dangling", "moon"):
        Path("all", name).unlink()
    write("all/link", b"run.sh")
    write("all/folder/key", b"not through the link")
    Path("all/moon").symlink_to("link")
    assert alice.script_in_process(*sync_commands).count("updated 2 files") == 2
    assert snapshot("synced") == snapshot("all")
    for sides in (("all", "drive:/synced"), ("drive:/synced", "synced")):
        assert json.loads(alice.run_in_process("sync", "--json", "--delete", *sides))["steps"] == []


def test_single_file_or_symlink_keeps_its_attributes(alice: ShellUser) -> None:
    write("one/key", mode=0o600)
    Path("one/link").symlink_to("key")
    Path("back").mkdir()
    alice.script_in_process("upload one/key", "upload -r one", "download /key back", "download /one/link back")
    assert snapshot("back") | {".": None} == snapshot("one") | {".": None}


def test_download_keeps_private_local_mode_if_remote_file_has_no_mode(alice: ShellUser, user: GrpcUser) -> None:
    user.upload("key", b"new")
    key = write("key", b"old", 0o600)
    alice.run_in_process("download", "key")
    assert (key.read_bytes(), key.stat().st_mode & 0o777) == (b"new", 0o600)


def test_sync_keeps_local_symlinks_if_uploader_could_not_send_symlinks(alice: ShellUser, user: GrpcUser) -> None:
    user.upload("a", b"a", folder=user.mkdir("older"))
    write("here/a", b"a")
    Path("here/link").symlink_to("a")
    alice.run_in_process("sync", "--delete", "drive:/older", "here")
    assert Path("here/link").is_symlink()


def test_symlinks_pointing_outside_folder_are_not_created(alice: ShellUser, user: GrpcUser, tmp_path: Path) -> None:
    top = user.mkdir("top")
    for name, target in {"self": ".", "chain": "self/..", "up": "../x", "absolute": str(tmp_path)}.items():
        link = pb.FileAttributes(link_target=target)
        metadata = pb.FileMetadata(filename=name, file_size=len(target), parent_folder_id=top, attributes=link)
        file = pb.SmallFile(metadata=metadata, content=target.encode())
        user.cluster.files.UploadFiles(pb.UploadFilesRequest(session_token=user.token, files=[file]))
    for command, folder in (("download -r /top", "top"), ("sync drive:/top synced", "synced")):
        assert alice.script_in_process(command).count("is a symlink and was skipped") == 3
        assert set(snapshot(folder)) == {".", "self"}
    assert "is a symlink to ../x" in alice.run_in_process("download", "/top/up", exit_code=Exit.USAGE)


def test_download_does_not_change_modes_behind_symlink_or_of_target_folder(alice: ShellUser) -> None:
    write("top/inner/key", mode=0o666)
    write("elsewhere/key", mode=0o600)
    Path("back/top").mkdir(0o700, parents=True)
    Path("back/top/inner").symlink_to("../../elsewhere")
    before = snapshot("elsewhere")
    alice.run_in_process("upload", "-r", "top")
    alice.run_in_process("download", "-r", "/top", "back", exit_code=Exit.NOT_NOW)
    alice.run_in_process("sync", "drive:/top", "back/top", exit_code=Exit.NOT_NOW)
    assert snapshot("elsewhere") == before
    assert snapshot("back/top")["."][1] == "0o40700"


def test_uploading_same_content_creates_no_new_version(alice: ShellUser, user: GrpcUser) -> None:
    write("docs/a"), write("docs/b")
    alice.run_in_process("upload", "-r", "docs")
    write("docs/a", mode=0o600)
    assert "2 files were already there" in alice.run_in_process("upload", "-r", "docs")
    assert user.resolve("/docs/a").file.attributes.mode == 0o600
    assert "2 files were already there" in alice.run_in_process("upload", "docs/a", "docs/b", "--to", "/docs")
    assert "nothing was uploaded" in alice.run_in_process("upload", "docs/a", "/docs")
    alice.run_in_process("upload", "docs/a", "/docs", "--if-version", "0", exit_code=Exit.CONFLICT)
    write("docs/a", b"y")
    assert ", version 2, ID" in alice.run_in_process("upload", "docs/a", "/docs")
    assert ", version 3, ID" in alice.run_in_process("upload", "--force", "docs/a", "/docs")


@pytest.mark.parametrize("command", ["download /docs/a.txt docs", "download -r /docs"])
def test_scripted_download_reports_replaced_files_and_can_keep_them(alice: ShellUser, command: str) -> None:
    write("docs/a.txt", b"drive")
    assert "Replacing" not in alice.script_in_process("upload -r docs", command)
    write("docs/a.txt", b"local")
    assert "Skipped docs/a.txt because it already exists" in alice.script_in_process(f"{command} --skip-existing")
    alice.script_in_process(f"{command} --keep-both", f"{command} --keep-both")
    assert contents("docs") == {"a.txt": b"local", "a (2).txt": b"drive"}
    assert "Replacing docs/a.txt" in alice.script_in_process(command)
    assert contents("docs")["a.txt"] == b"drive"


def test_folder_download_keeps_local_ignore_file(alice: ShellUser) -> None:
    write("docs/.cloudgrpcignore", b"theirs"), write("back/docs/.cloudgrpcignore", b"mine")
    alice.script_in_process("upload -r docs", "download -r /docs back")
    assert contents("back/docs") == {".cloudgrpcignore": b"mine"}


def test_folder_download_keeps_file_that_local_ignore_file_links_to(alice: ShellUser) -> None:
    write("docs/.gitignore", b"theirs"), write("back/docs/.gitignore", b"mine")
    Path("back/docs/.cloudgrpcignore").symlink_to(".gitignore")
    alice.script_in_process("upload -r docs", "download -r /docs back")
    assert Path("back/docs/.cloudgrpcignore").read_bytes() == b"mine"


def test_keep_both_avoids_names_used_by_other_downloaded_files(alice: ShellUser) -> None:
    write("docs/a", b"first"), write("docs/a (2)", b"second"), write("back/docs/a", b"local")
    alice.script_in_process("upload -r docs", "download -r --keep-both /docs back")
    assert contents("back/docs") == {"a": b"local", "a (2)": b"second", "a (3)": b"first"}


def test_terminal_prompts_before_replacing_file_or_guessing_target(alice: ShellUser, user: GrpcUser) -> None:
    docs = user.mkdir("docs")
    for name in "abcd":
        user.upload(name, b"drive", folder=docs)
        write(f"docs/{name}", b"local")
    user.upload("a.txt", b"a"), user.upload("b.txt", b"b"), write("b.txt", b"b")
    alice.environment["NO_COLOR"] = "1"
    terminal = alice.terminal()
    for command, answers, end in (
        (
            "download -r /docs",
            {"docs/a already exists": "", "docs/b already exists": "k", "docs/c already exists": "y all"},
            "1 skipped",
        ),
        ("download a.txt b.txt", {"Your choice": ""}, "Downloaded 1 file"),
        ("upload -r b.txt docs", {"Your choice": "2"}, "Uploaded /docs/b.txt"),
    ):
        terminal.give(command)
        for question, answer in answers.items():
            terminal.expect_exact(question)
            terminal.sendline(answer)
        terminal.expect_exact(end)
    terminal.give("exit")
    assert terminal.wait_for_exit() == Exit.OK
    assert contents("docs") == {"a": b"local", "b": b"local", "b (2)": b"drive", "c": b"drive", "d": b"drive"}
    assert Path("a.txt").read_bytes() + Path("b.txt").read_bytes() == b"ab"


def test_sync_detects_files_that_swapped_names(alice: ShellUser) -> None:
    def swap(folder: str) -> None:
        times = {path: path.stat().st_mtime_ns for path in Path(folder).iterdir()}
        for old, new in ("ac", "ba", "cb"):
            Path(folder, old).rename(Path(folder, new))
        for path, modified_ns in times.items():
            os.utime(path, ns=(0, modified_ns))

    write("docs/a", b"1"), write("docs/b", b"2")
    sync_commands = ("sync docs drive:/docs", "sync drive:/docs copy")
    alice.script_in_process(*sync_commands, *sync_commands)
    for folder in ("docs", "copy"):
        swap(folder)
        alice.script_in_process(*sync_commands)
        assert contents("copy") == {"a": b"2", "b": b"1"}


@pytest.mark.linux
def test_repeated_sync_does_not_read_unchanged_files(alice: ShellUser) -> None:
    def bytes_read_by(*lines: str) -> int:
        before = int(Path("/proc/thread-self/io").read_text().split()[1])
        alice.script_in_process(*lines)
        return int(Path("/proc/thread-self/io").read_text().split()[1]) - before

    film = write("docs/film", os.urandom(MIB))
    alice.cluster.wait(lambda: time.time() - film.stat().st_ctime > 0.05, what="the next tick of the clock")
    sync_commands = ("sync docs drive:/docs", "sync drive:/docs copy")
    alice.script_in_process(*sync_commands)
    alice.cluster.wait(lambda: time.time() - Path("copy/film").stat().st_ctime > 0.05, what="the next tick")
    assert bytes_read_by(*sync_commands) < MIB <= bytes_read_by("sync --checksum docs drive:/docs")


@pytest.mark.linux
def test_unsupported_names_fail_sync_without_blocking_it(alice: ShellUser, user: GrpcUser) -> None:
    old = write("docs/old", b"old")
    alice.run_in_process("sync", "docs", "drive:/docs")
    old.unlink()
    for name in ("Icon\r", "caf\udce9", "\udce9t\udce9/inner", "e\u0301", "\u00e9"):
        write(f"docs/{name}")
    output = alice.run_in_process("sync", "--delete", "docs", "drive:/docs", exit_code=Exit.NOT_NOW)
    assert "nothing was deleted" not in output
    assert (output.count("was skipped"), output.count("isn't valid UTF-8")) == (4, 2)
    assert remote_names(user, "/docs") == {"e\u0301"}
    output = alice.run_in_process("sync", "--json", "--dry-run", "docs", "drive:/docs", exit_code=Exit.NOT_NOW)
    document, _ = json.JSONDecoder().raw_decode(output)
    assert len(document["steps"]) == len(document["report"]["failures"]) == 4
    alice.run_in_process("sync", "--delete", "drive:/docs", "docs")
    assert len(contents("docs")) == 5
    assert "isn't valid UTF-8" in alice.run_in_process("upload", "docs/caf\udce9", exit_code=Exit.NOT_NOW)


def test_excluded_files_are_neither_transferred_nor_deleted(alice: ShellUser, user: GrpcUser) -> None:
    for name in ("a.tmp", "keep.tmp", "build/x", "src/build", "src/b.log"):
        write(f"app/{name}")
    write("app/.cloudgrpcignore", "*.tmp\r\n!keep.tmp\r\nbuild/\r\n".encode("utf-16"))
    write("patterns", b"*.log\n")
    assert "3 excluded" in alice.run_in_process("upload", "-r", "app", "--exclude-from", "patterns")
    user.upload("theirs.tmp", b"x", folder=user.resolve("/app").folder.folder_id)
    before = contents("app")
    alice.script_in_process(
        "sync --delete --exclude *.log app drive:/app", "sync --delete --exclude *.log drive:/app app"
    )
    assert contents("app") == before
    alice.run_in_process("download", "-r", "/app", "back", "--exclude", ".*")
    assert set(contents("back/app")) == {"keep.tmp", "theirs.tmp", "src/build"}
    write("app/private/pay")
    for path in ("./private", "app/private/", str(Path("app/private").absolute())):
        alice.run_in_process("sync", "--delete", "--exclude=*.log", "--exclude", path, "drive:/app", "app")
        assert "private/pay" in contents("app")
    alice.run_in_process("download", "-r", "/app", "part", "--exclude", "part/app/src/", "--exclude", "./keep.tmp")
    assert set(contents("part/app")) == {".cloudgrpcignore", "theirs.tmp"}
    for pattern in ("!", "[z-a]"):
        alice.run_in_process("sync", "app", "drive:/app", "--exclude", pattern, exit_code=Exit.USAGE)
    write("unmounted/Icon\r"), write("unmounted/b.log")
    assert "is empty" in alice.run_in_process(
        "sync", "--delete", "--exclude=*.log", "unmounted", "drive:/app", exit_code=Exit.USAGE
    )


def test_sync_moves_renamed_folder_without_using_extra_storage(alice: ShellUser, user: GrpcUser) -> None:
    cluster = user.cluster
    cluster.admin.SetQuota(pb.SetQuotaRequest(admin_key=admin_key(cluster), user=user.email, quota_bytes=5 * MIB))
    write("docs/old/film", os.urandom(3 * MIB))
    alice.run_in_process("sync", "docs", "drive:/docs")
    file_id = user.resolve("/docs/old/film").file.file_id
    Path("docs/old").rename("docs/new")
    assert "With --delete" in alice.run_in_process("sync", "docs", "drive:/docs", exit_code=QuotaExceeded.exit_code)
    assert "/docs/old/film to /docs/new/film" in alice.run_in_process(
        "sync", "--delete", "--dry-run", "docs", "drive:/docs"
    )
    assert "Uploaded 0 files, moved 1 file" in alice.run_in_process("sync", "--delete", "docs", "drive:/docs")
    assert remote_names(user, "/docs") == {"new"}
    assert user.resolve("/docs/new/film").file.file_id == file_id


def test_sync_copies_duplicate_on_server_instead_of_uploading(alice: ShellUser) -> None:
    film = write("docs/film", os.urandom(300_000))
    alice.run_in_process("sync", "docs", "drive:/docs")
    write("docs/inner/copy", film.read_bytes(), 0o600, 5)
    done = json.loads(alice.run_in_process("sync", "--json", "docs", "drive:/docs"))["done"]
    assert (done["bytes"], done["copied"]) == (0, 1)
    alice.run_in_process("sync", "drive:/docs", "back")
    assert snapshot("back") == snapshot("docs")


def test_tilde_in_argument_is_not_expanded(alice: ShellUser) -> None:
    write("~$budget.docx"), write("~$folder/a")
    alice.run_in_process("upload", "~$budget.docx")
    alice.run_in_process("sync", "./~$folder", "drive:/docs")
    alice.run_in_process("sync", "drive:/docs", "./~$back")
    alice.run_in_process("download", "/~$budget.docx", "~$back")
    assert set(contents("~$back")) == {"a", "~$budget.docx"}


def test_globs_are_expanded_in_typed_commands_but_not_in_arguments(alice: ShellUser, user: GrpcUser) -> None:
    for name in ("python3", "python3.11", "[b]in/a[1]", "[b]in/a1", "[b]in/x.txt", "[b]in/.hidden.txt"):
        write(name)
    alice.run_in_process("upload", "python3*", exit_code=Exit.NOT_NOW)
    alice.script_in_process("upload python3*", "upload [b]in/a[1] [b]in/*.txt")
    assert remote_names(user, "/") == {"python3", "python3.11", "a[1]", "x.txt"}


def test_last_upload_argument_is_target_only_if_unambiguous(alice: ShellUser, user: GrpcUser, tmp_path: Path) -> None:
    write("srv/a"), write("media/b")
    media = str(tmp_path / "media")
    alice.run_in_process("mkdir", "-p", media)
    assert f"--to {media}" in alice.run_in_process("upload", "-r", "srv", media, exit_code=Exit.USAGE)
    alice.run_in_process("upload", "srv/a", "media/b", media)
    assert remote_names(user, media) == {"a", "b"}
    alice.run_in_process("upload", "-r", "srv", "media")
    write("media/private")
    assert "--to media" in alice.run_in_process("upload", "-r", "srv", "media", exit_code=Exit.USAGE)
    assert remote_names(user, "/media") == {"b"}
    os.chdir("srv")
    assert "uploaded as /media/srv" in alice.run_in_process("upload", "-r", ".", "--to", "/media")


@pytest.mark.linux
def test_upload_reads_to_end_of_file_regardless_of_reported_size(alice: ShellUser, user: GrpcUser) -> None:
    alice.script_in_process("upload /proc/version", "upload /proc/filesystems /sys/devices/system/cpu/possible")
    for path in map(Path, ("/proc/version", "/proc/filesystems", "/sys/devices/system/cpu/possible")):
        assert remote_content(user, f"/{path.name}") == path.read_bytes()


def test_upload_from_pipe(alice: ShellUser, user: GrpcUser) -> None:
    user.mkdir("docs")
    alice.shell("upload", "-", "--to", "/docs", "--name", "dump.sql", said="row\n" * 100_000)
    assert remote_content(user, "/docs/dump.sql") == b"row\n" * 100_000
    assert "requires piped input" in alice.run_in_process(said="upload -\nls", exit_code=Exit.USAGE)


def test_upload_of_growing_log_stores_consistent_snapshot(alice: ShellUser, user: GrpcUser) -> None:
    log, is_done = write("log", b"line\n" * 2 * MIB), threading.Event()

    def append() -> None:
        with log.open("ab", buffering=0) as file:
            while not is_done.wait(0.001):
                file.write(b"more\n")

    writer = threading.Thread(target=append)
    writer.start()
    try:
        output = alice.run_in_process("upload", "log", "--json")
        assert "log grew during the upload" in output
        assert '"growing": 1' in output
    finally:
        is_done.set()
        writer.join()
    kept = remote_content(user, "/log")
    assert len(kept) >= 10 * MIB
    assert log.read_bytes().startswith(kept)


def test_rate_limit_applies_across_all_files(alice: ShellUser) -> None:
    for number, size in enumerate((1100, 200, 200, 0)):
        write(f"docs/{number}", os.urandom(size << 10))
    for command in ("upload -r docs", "sync drive:/docs back"):
        started = time.monotonic()
        alice.script_in_process(f"{command} --limit-rate 1000k")
        assert time.monotonic() - started >= 1.5
    assert contents("back") == contents("docs")
    alice.run_in_process("download", "/docs/0", "--limit-rate", "5", exit_code=Exit.USAGE)
