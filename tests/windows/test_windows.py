"""Tests the shell, `pay`, `admin`, the library and fsspec on Python for Windows, against a local cluster."""

from __future__ import annotations

import json
import os
import shutil
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import Drive
from cloudgrpc.errors import Exit
from support.clients.admin_cli import admin_key
from support.clients.file_transfers import content, new_user
from support.clients.windows_user import PACKAGES, WindowsUser, Wine, windows_path
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import ROOT

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster
    from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.release

LARGE_BYTES = 40 << 20  # large enough to go directly to the nodes
INVALID_NAMES = [
    "..\\out.txt",
    "C:out.txt",
    "\\out.txt",
    "a:b.txt",
    "why?.txt",
    "CON",
    "nul.txt",
    "fine.txt.",
    "fine.txt ",
]
VALID_FILES = {"fine.txt": b"fine.txt", "Été.txt": "Été.txt".encode(), "Docs/x": b"Docs/x"}
CASE_CONFLICTS = ["été.txt", "docs/x"]


@pytest.fixture(scope="module")
def wine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Wine]:
    folder = tmp_path_factory.mktemp("windows")
    wine = Wine(folder)
    yield wine
    wine.close()
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def payment_cluster(campay: SandboxServer, make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=2, capacity_gb=100, **{**IDLE, **campay.variables()})


@pytest.fixture
def anna(wine: Wine, payment_cluster: LocalCluster, tmp_path: Path) -> WindowsUser:
    (tmp_path / "work").mkdir()
    return WindowsUser(wine, new_user(payment_cluster), tmp_path / "work")


@pytest.fixture
def drive(anna: WindowsUser) -> Iterator[Drive]:
    """The Windows user's drive, accessed from the host system."""
    with Drive(anna.user.cluster.address, key=anna.user.add_key().key) as drive:
        yield drive


@pytest.fixture
def odd_paths(drive: Drive) -> list[str]:
    """Fill /odd with files that each contain their own relative path, and return those paths."""
    # Of two names that differ in case, a sync restores the newer.
    names = [*CASE_CONFLICTS, *VALID_FILES, *INVALID_NAMES, "in:ner/x"]
    for name in names:
        drive.write_bytes(f"/odd/{name}", name.encode())
    return names


def files_in(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_transfers_with_backslash_paths_preserve_files(anna: WindowsUser, drive: Drive) -> None:
    files = {"a b/é œ 日本.txt": b"one\r\ntwo\n\x1a\0", "a b/empty": b"", "new/large": content(LARGE_BYTES), "x": b"x"}
    for name, data in files.items():
        os.utime(anna.write(f"up/{name}", data), (1_600_000_000, 1_600_000_000))
    output = anna.script(
        f"upload -r {windows_path(anna.folder)}\\up\\",
        "ls '/up/a b'",
        'download -r up "my files\\"',
        "download up/new/large up\\new\\again",
        'lcd "my files\\up"',
        '!copy x "y z"',
    )
    assert "é œ 日本.txt" in output
    assert files_in(anna.folder / "my files" / "up") == files | {"y z": b"x"}
    assert (anna.folder / "up" / "new" / "again").read_bytes() == files["new/large"]
    assert {(anna.folder / "my files" / "up" / name).stat().st_mtime for name in files} == {1_600_000_000}
    assert drive.stat("/up/x").mode is None


def test_pipes_are_binary_safe_and_wildcards_are_expanded(anna: WindowsUser, drive: Drive) -> None:
    data = bytes(range(256)) + b"\r\n\n"
    anna.python("-m", "cloudgrpc", "upload", "-", "--name", "a:b", said=data)
    assert anna.python("-m", "cloudgrpc", "download", "a:b", "-")[0] == data
    anna.write("in/1.jpg", b"1")
    anna.write("in/2.jpg", b"2")
    anna.run("upload", "in\\*.jpg")
    assert sorted(entry.name for entry in drive.ls()) == ["1.jpg", "2.jpg", "a:b"]


def test_session_is_saved_in_users_settings_folder(anna: WindowsUser) -> None:
    shutil.rmtree(anna.settings)
    cluster = anna.user.cluster
    seen = len(cluster.gateway.output)
    with anna.start(
        "-m", "cloudgrpc", "shell", "--gateway", cluster.address, "enroll", "w@example.org", "Zoé"
    ) as login:
        cluster.wait(lambda: "OTP code for w@example.org: " in cluster.gateway.output[seen:], 120, "a code")
        code = cluster.gateway.output.rpartition("OTP code for w@example.org: ")[2][:6]
        login.communicate(f"{code}\r\n".encode(), 120)
    assert json.loads((anna.settings / "sessions.json").read_bytes())[cluster.address]["email"] == "w@example.org"
    assert "Zoé" in anna.run("whoami")


def test_download_reports_names_invalid_on_windows(anna: WindowsUser, drive: Drive, odd_paths: list[str]) -> None:
    drive.write_bytes("/odd/" + "long" * 60, b"long")
    output = anna.run("download", "-r", "odd", exit_code=Exit.NOT_NOW)
    assert files_in(anna.folder.parent) == {f"work/odd/{name}": data for name, data in VALID_FILES.items()}
    for name in [*INVALID_NAMES, "été.txt", "docs", "in:ner"]:
        assert f"/odd/{name} was skipped because" in output
    assert "long was skipped because its path would be too long" in output


def test_sync_in_either_direction_keeps_files_invalid_on_windows(
    anna: WindowsUser, drive: Drive, odd_paths: list[str], tmp_path: Path
) -> None:
    (source := tmp_path / "linux").mkdir()
    (source / "old").write_bytes(b"old")
    (source / "old").chmod(0o700)
    os.utime(source / "old", ns=(0, 1_600_000_000_123_456_789))
    (source / "link").symlink_to("old")
    drive.upload_folder(source, "/odd")
    before = {entry.path: (entry.version, entry.mode) for entry in drive.ls("/odd")}
    old_time = drive.stat("/odd/old").modified_at
    output = anna.run("sync", "--delete", "drive:/odd", "odd", exit_code=Exit.NOT_NOW)
    output += anna.run("sync", "--delete", "odd", "drive:/odd")
    output += anna.run("sync", "--delete", "drive:/odd", "odd", exit_code=Exit.NOT_NOW)
    assert files_in(anna.folder) == {f"odd/{name}": data for name, data in (VALID_FILES | {"old": b"old"}).items()}
    assert {entry.path: (entry.version, entry.mode) for entry in drive.ls("/odd")} == before
    assert list(drive.trash()) == []
    assert drive.stat("/odd/old").modified_at == old_time
    assert "updated" not in output.partition("Uploaded")[2].partition("Downloaded")[2]
    for name in [*INVALID_NAMES, "été.txt", "docs", "in:ner", "link"]:
        assert f"/odd/{name} was {'merged with' if name == 'docs' else 'skipped because'}" in output
        assert f"/odd/{name} was kept because" in output
    shutil.rmtree(anna.folder / "odd" / "Docs")
    (anna.folder / "odd" / "old").unlink()
    anna.run("sync", "--delete", "odd", "drive:/odd")
    assert [item.path for item in drive.trash()] == ["/odd/old"]


def test_sync_applies_case_change_and_keeps_replaced_files(anna: WindowsUser, drive: Drive) -> None:
    for name in ("Report.txt", "Photos/a"):
        drive.write_bytes(f"/d/{name}", b"theirs")
        anna.write(f"d/{name.lower()}", b"my own")
    assert "Kept 2 replaced or deleted files" in anna.run("sync", "drive:/d", "d")
    assert files_in(anna.folder / "d") == {"Report.txt": b"theirs", "Photos/a": b"theirs"}


def test_sync_detects_change_with_same_size(anna: WindowsUser, drive: Drive) -> None:
    anna.write("d/a", b"old")
    anna.script("sync d drive:/d", "sync d drive:/d", "!echo n>d\\a", "sync d drive:/d")
    assert drive.read_bytes("/d/a") == b"n\r\n"


def test_library_and_fsspec_report_names_invalid_on_windows(anna: WindowsUser, odd_paths: list[str]) -> None:
    anna.program(f"""
        import errno, os
        from cloudgrpc import Drive, errors
        from cloudgrpc.library.filesystem import DriveFileSystem

        def refused(path, local):
            try:
                drive.download(path, local)
            except errors.NameUnfit:
                return True

        with Drive() as drive:
            try:
                drive.download_folder("/odd", "folder", delete=True)
            except errors.NameUnfit as error:
                assert "/odd/in:ner was skipped" in "".join([str(error), *error.__notes__]), error
            else:
                raise AssertionError("nothing was reported")
            assert drive.upload_folder("folder", "/odd", delete=True).deleted == 0
            assert all(refused("/odd/" + name, "folder\\\\") for name in {[*INVALID_NAMES, "été.txt"]!r})
            assert refused("/odd/fine.txt", "folder\\\\stream:x")
            drive.download("/odd/Été.txt", "folder")
        try:
            DriveFileSystem().get("/odd", os.path.abspath("fs"), recursive=True)
        except OSError as error:
            assert error.errno == errno.EINVAL and "/odd/docs/x was skipped" in "".join(error.__notes__), error
        else:
            raise AssertionError("nothing was reported")
    """)
    expected = {f"work/{top}/{name}": data for top in ("folder", "fs") for name, data in VALID_FILES.items()}
    assert files_in(anna.folder.parent) == expected


def test_download_does_not_overwrite_file_through_its_short_name(anna: WindowsUser) -> None:
    anna.write("d/a long name.text", b"long")
    anna.program("""
        import ctypes, os
        from cloudgrpc import Drive, errors

        short = ctypes.create_unicode_buffer(260)
        ctypes.windll.kernel32.GetShortPathNameW("d\\\\a long name.text", short, len(short))
        with Drive() as drive:
            drive.write_bytes("/d/" + os.path.basename(short.value), b"short")
            try:
                drive.download_folder("/d", "d")
            except errors.NameUnfit as error:
                assert "short name" in str(error), error
            else:
                raise AssertionError("nothing was reported")
    """)
    assert files_in(anna.folder) == {"d/a long name.text": b"long"}


def test_fsspec_does_not_merge_folders_through_short_name(anna: WindowsUser) -> None:
    anna.program("""
        import contextlib, ctypes, os
        from cloudgrpc.library.filesystem import DriveFileSystem

        os.mkdir("A long name")
        short = ctypes.create_unicode_buffer(260)
        ctypes.windll.kernel32.GetShortPathNameW("A long name", short, len(short))
        fs = DriveFileSystem()
        for top in "0123456789":
            fs.pipe({f"/d/{top}/A long name/a": b"long", f"/d/{top}/{short.value}/b": b"short"})
        with contextlib.suppress(OSError):
            fs.get("/d", "d", recursive=True)
    """)
    assert files_in(anna.folder) == {f"d/{top}/A long name/a": b"long" for top in range(10)}


def test_async_library_and_fsspec_read_and_write_files(anna: WindowsUser) -> None:
    anna.write("in/deep/a", b"a\n")
    anna.write("in/b", b"b")
    anna.program("""
        import asyncio, pathlib
        from cloudgrpc import AsyncDrive
        from cloudgrpc.library.filesystem import DriveFileSystem

        async def main():
            async with AsyncDrive() as drive:
                await drive.write_bytes(pathlib.Path("/x/é"), b"\\n\\x1a!")
                assert await drive.read_bytes("/x/é") == b"\\n\\x1a!"

        asyncio.run(main())
        fs = DriveFileSystem()
        with fs.open("/x/a\\\\b", "wb") as file:
            file.write(b"\\n")
        fs.mv("/x/a\\\\b", "/y/")
        assert fs.cat("/y/a\\\\b") == b"\\n"
        fs.put("in", "/in", recursive=True)
        fs.get("/in", "out\\\\", recursive=True)
    """)
    assert files_in(anna.folder / "out") == {"in/deep/a": b"a\n", "in/b": b"b"}


def test_file_open_in_another_program_is_skipped(anna: WindowsUser, drive: Drive) -> None:
    for name in ("held", "one", "two"):
        anna.write(f"d/{name}", b"here")
        drive.write_bytes(f"/theirs/{name}", b"from the drive")
    lock_script = "import _winapi; _winapi.CreateFile('d/held', 1 << 31, 0, 0, 3, 0, 0); print(flush=True); input()"
    with anna.start("-c", lock_script) as holder:
        assert holder.stdout
        holder.stdout.readline()
        for args in (["upload", "-r", "d"], ["sync", "drive:/theirs", "d"]):
            assert "d\\held was skipped because it's open in another program" in anna.run(*args, exit_code=Exit.NOT_NOW)
        assert sorted(entry.name for entry in drive.ls("/d")) == ["one", "two"]
        assert [(anna.folder / "d" / name).read_bytes() for name in ("held", "two")] == [b"here", b"from the drive"]
        holder.communicate(b"\n")
    anna.run("sync", "drive:/theirs", "d")
    assert files_in(anna.folder / "d") == dict.fromkeys(["held", "one", "two"], b"from the drive")


def test_download_interrupted_by_ctrl_c_can_resume(anna: WindowsUser, drive: Drive) -> None:
    drive.write_bytes("/d/large", data := content(6 << 20))
    interrupt_script = """
import pathlib, signal, threading, time
from cloudgrpc.cli import main

def press():  # Windows delivers Ctrl-C in a thread of its own
    while not any(path.stat().st_size > 200_000 for path in pathlib.Path().glob("d/.*.part")):
        time.sleep(0.05)
    signal.raise_signal(signal.SIGINT)

threading.Thread(target=press, daemon=True).start()
main(["download", "-r", "--limit-rate", "100k", "d"])
"""
    assert "saved on this computer" in anna.python("-", said=interrupt_script.encode(), exit_code=Exit.INTERRUPTED)[1]
    assert "was already here" in anna.run("download", "d/large", "d")
    assert files_in(anna.folder) == {"d/large": data}


def test_completed_local_paths_are_parsed_back_correctly(anna: WindowsUser) -> None:
    anna.write("in/N'Di & co/é t.txt", b"x")
    anna.program(r"""
        from cloudgrpc.client.session import Gateway, SessionStore, config_folder
        from cloudgrpc.client.shell.line_parser import split_line
        from cloudgrpc.client.shell.prompt.completer import Completer
        from cloudgrpc.client.shell.shell import Shell
        import cloudgrpc.client.shell.prompt.prompt, cloudgrpc.client.admin.dashboard.app

        store = SessionStore(config_folder())
        with Gateway(store.last_address()) as gateway:
            shell = Shell(gateway, store)
            for line in ("upload in\\N", 'upload "in\\N'):
                for _ in range(2):
                    line += Completer(shell.commands, shell.places).complete(line)[0].rest
                assert split_line(line) == ["upload", "in\\N'Di & co\\é t.txt"], line
    """)


def test_ls_shows_timestamp_before_1970(anna: WindowsUser, drive: Drive) -> None:
    os.utime(path := anna.write("old", b""), (0, -200 * 86400))
    drive.upload(path, "/old")
    assert "1969-06-1" in anna.run("ls", "-l")


def test_pay_and_admin_work(anna: WindowsUser) -> None:
    cluster = anna.user.cluster
    assert "Paid." in anna.run("pay", "buy", "--tier", "starter", "--phone", "237670000001", "--yes")
    key = anna.write("cloudgrpc-data/secrets/admin.key", admin_key(cluster).encode())
    admin = ["admin", "--gateway", cluster.address]
    assert anna.user.email in anna.run(*admin, "--users")
    anna.run(*admin, "backup", "copy")
    assert set(files_in(anna.folder)) == {str(key.relative_to(anna.folder)), "copy"}


def test_tls_works_with_cluster_ca(wine: Wine, tmp_path: Path) -> None:
    cluster = TlsCluster(tmp_path / "tls", nodes=1, **IDLE).start()
    try:
        anna = WindowsUser(wine, new_user(cluster), tmp_path)
        data = anna.write("large", content(LARGE_BYTES)).read_bytes()
        anna.run("shell", "--ca", windows_path(cluster.ca), said="upload large\ndownload large again")
        assert "large" in anna.run("ls")
        assert (tmp_path / "again").read_bytes() == data
    finally:
        cluster.close()


@pytest.mark.parametrize("words", ["gateway", "node n 9001 1", "demo-cluster"])
def test_server_commands_report_supported_systems(anna: WindowsUser, words: str) -> None:
    output = anna.run(*words.split(), exit_code=Exit.USAGE)
    assert output.startswith(f"cloudgrpc {words.split(maxsplit=1)[0]} requires Linux, macOS or WSL.\n")
    assert not list(anna.folder.iterdir())


def test_run_py_sets_up_and_starts_the_program(anna: WindowsUser, tmp_path: Path) -> None:
    for name in ("cloudgrpc", "scripts", "proto"):
        shutil.copytree(ROOT / name, tmp_path / "clone" / name, ignore=shutil.ignore_patterns("__pycache__", "web"))
    # Installing the packages takes minutes under Wine, so provide them through PYTHONPATH instead.
    (tmp_path / "clone" / "scripts" / "locks" / "run.txt").write_text("")
    (tmp_path / "clone" / "scripts" / "locks" / "msword.txt").unlink()
    anna.environment["PYTHONPATH"] = windows_path(PACKAGES)
    del anna.environment["PYTHONSAFEPATH"]
    _, output = anna.python("..\\clone\\scripts\\run.py", "ls", "/not here", exit_code=Exit.NOT_FOUND)
    assert "/not here doesn't exist" in output
