"""Run fsspec's test suite against a real cluster, with extra tests for what it doesn't cover."""

from __future__ import annotations

import gzip
import os
import pickle
import subprocess
import sys
import uuid
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING

import fsspec
import pytest
from fsspec.callbacks import Callback
from fsspec.tests import abstract

from cloudgrpc.library.filesystem import DriveFileSystem
from support.clients.file_transfers import new_user
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def user(idle_cluster: LocalCluster) -> GrpcUser:
    return new_user(idle_cluster)


class FsspecFixtures(abstract.AbstractFixtures):  # type: ignore[misc]
    @pytest.fixture
    def fs(self, user: GrpcUser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DriveFileSystem]:
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
        fs = DriveFileSystem(user.cluster.address, key=user.add_key("fs").key, skip_instance_cache=True)
        with fs.drive:
            yield fs
        user.revoke_key("fs")

    @pytest.fixture
    def fs_path(self) -> str:
        return f"/{uuid.uuid4().hex}"


@pytest.mark.soak
class TestCopy(abstract.AbstractCopyTests, FsspecFixtures):  # type: ignore[misc]
    pass


@pytest.mark.soak
class TestGet(abstract.AbstractGetTests, FsspecFixtures):  # type: ignore[misc]
    pass


@pytest.mark.soak
class TestPut(abstract.AbstractPutTests, FsspecFixtures):  # type: ignore[misc]
    pass


class TestOpenAndPipe(abstract.AbstractOpenTests, abstract.AbstractPipeTests, FsspecFixtures):  # type: ignore[misc]
    pass


class TestDrive(FsspecFixtures):
    def test_folder_upload_copy_and_download(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        (tmp_path / "up/empty").mkdir(parents=True)
        (tmp_path / "up/a").write_text("text")
        fs.put(str(tmp_path / "up"), "/up", recursive=True)
        fs.cp("/up", "/copy", recursive=True)
        fs.get("/copy", str(tmp_path / "down"), recursive=True)
        assert (tmp_path / "down/a").read_text() == "text"
        assert (tmp_path / "down/empty").is_dir()

    def test_put_follows_inner_links_and_warns_about_what_it_skips(self, fs, fs_path, tmp_path, caplog) -> None:
        top = tmp_path / "up"
        for name in ("up/real/a", "outside/secret"):
            (tmp_path / name).parent.mkdir(parents=True)
            (tmp_path / name).write_text(name)
        os.mkfifo(top / "fifo")
        links = {"inner": "real", "file": "real/a", "outer": "../outside", "real/loop": "..", "self": "self"}
        for name, target in links.items():
            (top / name).symlink_to(target)
        (tmp_path / "named").symlink_to("up")
        fs.put(str(tmp_path / "named"), fs_path, recursive=True)
        stored = {path.removeprefix(fs_path) for path in fs.find(fs_path, withdirs=True)}
        assert stored == {"", "/real", "/real/a", "/inner", "/inner/a", "/file"}
        assert fs.cat(f"{fs_path}/inner/a") == b"up/real/a"
        assert all(f"named/{name} is" in caplog.text for name in ("fifo", "outer", "real/loop", "self"))

    def test_put_uploads_the_rest_and_fails_for_unreadable_folder(self, fs, fs_path, tmp_path) -> None:
        (tmp_path / "up/locked").mkdir(mode=0, parents=True)
        (tmp_path / "up/a").write_text("text")
        without_privileges = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
        program = (
            "import sys; from cloudgrpc.library.filesystem import DriveFileSystem\n"
            "DriveFileSystem(sys.argv[1], key=sys.argv[2]).put(*sys.argv[3:], recursive=True)"
        )
        arguments = [*fs.storage_args, fs.storage_options["key"], tmp_path / "up", fs_path]
        command = [*without_privileges, sys.executable, "-c", program, *arguments]
        error = subprocess.run(command, capture_output=True, text=True, check=False).stderr.splitlines()[-1]
        assert error.startswith("PermissionError")
        assert "locked" in error
        assert fs.ls(fs_path, detail=False) == [f"{fs_path}/a"]

    def test_put_never_drops_one_of_two_files_with_the_same_name(self, fs, fs_path, tmp_path) -> None:
        for name in ("a/x", "b/x", "a/caf\u00e9", "a/cafe\u0301", "a/caf\udce9/y"):
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text("text")
        with pytest.raises(OSError, match="would both be saved as"):
            fs.put([str(tmp_path / "a"), str(tmp_path / "b")], f"{fs_path}/", recursive=True)
        assert not fs.exists(fs_path)
        with pytest.raises(OSError, match="different Unicode form") as raised:
            fs.put(str(tmp_path / "a"), fs_path, recursive=True)
        assert "isn't valid UTF-8" in raised.value.__notes__[0]
        assert [(info["type"], info["version"]) for info in fs.ls(fs_path)] == [("file", 1), ("file", 1)]

    def test_move_keeps_versions_and_folder_is_trashed_as_one_item(self, fs: DriveFileSystem) -> None:
        fs.pipe({"/m/a": b"old", "/m/b": b"new"})
        fs.mv("/m/b", "/m/a")
        fs.mv("/m/a", "/m")
        fs.mv("/m/*", "/n")
        fs.mv("cloudgrpc://n", "/m")
        fs.rm("/m", recursive=True)
        fs.drive.restore(next(item for item in fs.drive.trash() if item.path == "/m"))
        assert fs.cat("/m", recursive=True, on_error="omit") == {"/m/n/a": b"new"}
        assert fs.cat_file("/m/n/a", -2, version=1) == b"ld"

    def test_every_overwrite_method_keeps_file_id(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        fs.pipe({"/o/a": b"0", "/o/b": b"1", "/o/c": b"2"})
        (tmp_path / "a").write_bytes(b"3")
        file_id = fs.drive.stat("/o/a").id
        fs.cp("/o/b", "/o/a")
        fs.mv("/o/c", "/o/a")
        fs.put(str(tmp_path / "a"), "/o/a")
        fs.pipe("/o/a", b"4")
        assert (fs.drive.stat("/o/a").id, len(list(fs.drive.versions("/o/a")))) == (file_id, 5)

    def test_transaction_commits_only_on_success(self, fs: DriveFileSystem) -> None:
        with fs.transaction:
            fs.write_text("/t/a", "kept")
            assert not fs.exists("/t/a")
        with pytest.raises(IsADirectoryError), fs.transaction:
            fs.pipe({"/t/a": b"dropped", "/t": b""})
        assert pickle.loads(pickle.dumps(fs)).cat("/t/a") == b"kept"

    def test_permission_error_is_not_reported_as_missing_file(self, fs: DriveFileSystem, user: GrpcUser) -> None:
        user.revoke_key("fs")
        user.add_key("fs")
        for operation in (fs.exists, fs.isdir, fs.isfile, lambda path: list(fs.walk(path))):
            with pytest.raises(PermissionError):
                operation("/a")

    def test_gateway_address_in_url_is_rejected(self, fs: DriveFileSystem, user: GrpcUser) -> None:
        with pytest.raises(ValueError, match="gateway option"):
            fs.touch(f"cloudgrpc://{user.cluster.address}/a")

    @pytest.mark.parametrize("compression", ["gzip", "bz2", "xz", "zip"])
    @pytest.mark.parametrize("content", [b"bytes", "t\u00e9xt"])
    def test_compressed_file_is_stored_on_close(self, fs: DriveFileSystem, compression, content) -> None:
        mode_suffix = "b" if isinstance(content, bytes) else "t"
        with fs.open("/packed", f"w{mode_suffix}", compression=compression) as file:
            file.write(content)
        with fs.open("/packed", f"r{mode_suffix}", compression=compression) as file:
            assert file.read() == content
        fs.rm("/packed")

    def test_file_wrapped_in_fsspec_compressor_is_stored(self, fs: DriveFileSystem) -> None:
        file = fsspec.core.OpenFile(fs, "/on-top.gz", "wb", compression="gzip").open()
        file.write(b"kept")
        file.close()
        del file
        assert gzip.decompress(fs.cat("/on-top.gz")) == b"kept"

    def test_exception_while_writing_leaves_compressed_file_unchanged(self, fs: DriveFileSystem) -> None:
        fs.pipe("/kept.gz", b"old")
        with suppress(KeyError), fs.open("/kept.gz", "wb", compression="infer") as file:
            file.write(b"half")
            raise KeyError
        assert fs.cat("/kept.gz") == b"old"

    @pytest.mark.parametrize("mode", ["w", "wb"])
    @pytest.mark.parametrize("path", ["/rows.csv", "/rows.csv.gz"])
    @pytest.mark.parametrize("open_file", [DriveFileSystem.open, fsspec.core.OpenFile])
    def test_exception_in_with_block_leaves_file_unchanged(self, fs: DriveFileSystem, open_file, path, mode) -> None:
        fs.pipe(path, b"old")
        with suppress(KeyError), open_file(fs, path, mode, compression="infer") as file:
            file.write("half" if mode == "w" else b"half")
            raise KeyError
        del file
        assert fs.cat(path) == b"old"

    @pytest.mark.parametrize(("path", "mode"), [("/rows.csv", "w"), ("/rows.csv", "wb"), ("/rows.csv.gz", "wb")])
    def test_exception_from_exit_stack_leaves_file_unchanged(self, fs: DriveFileSystem, path, mode) -> None:
        fs.pipe(path, b"old")
        with suppress(KeyError), ExitStack() as stack:
            opened = fs.drive.open(path, mode) if mode == "w" else fs.open(path, mode, compression="infer")
            file = stack.enter_context(opened)
            file.write("half" if mode == "w" else b"half")
            stack.callback({}.pop, "the remaining rows")
        del file, opened
        assert fs.cat(path) == b"old"

    def test_explicit_close_and_error_report_are_saved_despite_exception(self, fs: DriveFileSystem) -> None:
        class Reporter(suppress):
            def __exit__(self, *details: object) -> bool:
                with fs.open("/report", "w") as report:
                    report.write("failed")
                return True

        file = fs.open("/log", "w")
        with Reporter():
            try:
                file.write("so far")
                raise KeyError
            finally:
                file.close()
        assert (fs.cat("/log"), fs.cat("/report")) == (b"so far", b"failed")

    def test_exact_name_takes_precedence_over_glob(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        (tmp_path / "a[1]").write_text("local exact")
        (tmp_path / "a1").write_text("local other")
        fs.pipe({"/e/a[1]": b"exact", "/e/a1": b"other", "/e/d[1]/x.txt": b"", "/e/d1/y.txt": b""})
        assert fs.cat("/e/a[1]") == b"exact"
        assert fs.glob("/e/d[1]/*.txt") == ["/e/d[1]/x.txt"]
        assert fs.glob("/e/a[12]") == ["/e/a1"]
        fs.get("/e/a[1]", str(tmp_path / "got"))
        assert (tmp_path / "got").read_text() == "exact"
        fs.cp("/e/a[1]", "/e/copy")
        fs.put(str(tmp_path / "a[1]"), "/e/put")
        assert fs.cat(["/e/copy", "/e/put"]) == {"/e/copy": b"exact", "/e/put": b"local exact"}
        fs.rm(["/e/a[1]", "/e/d[1]"], recursive=True)
        assert fs.ls("/e", detail=False) == ["/e/d1", "/e/a1", "/e/copy", "/e/put"]

    def test_small_files_are_transferred_in_batches(self, fs: DriveFileSystem, user: GrpcUser, tmp_path: Path) -> None:
        contents = {f"{number}.txt": os.urandom(number) for number in range(200)} | {"large": os.urandom(300_000)}
        (tmp_path / "up").mkdir()
        for name, content in contents.items():
            (tmp_path / "up" / name).write_bytes(content)
        sent, fetched = Callback(), Callback()
        with TcpProxy(int(user.cluster.address.rpartition(":")[2])) as proxy:
            key = user.add_key("far").key
            remote_fs = DriveFileSystem(proxy.address, key=key, skip_instance_cache=True)
            with remote_fs.drive:
                remote_fs.put(str(tmp_path / "up"), "/many", recursive=True, callback=sent)
                remote_fs.get("/many/*", f"{tmp_path}/down/", callback=fetched)
        assert {path.name: path.read_bytes() for path in (tmp_path / "down").iterdir()} == contents
        assert proxy.down.reads < 300  # one request per file would take over 1,000 reads
        assert (sent.value, sent.size, fetched.value, fetched.size) == (202, 202, 201, 201)

    def test_put_and_get_with_path_lists_can_rename_files(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        for name in "abc":
            (tmp_path / name).write_text(name)
        remote = ["/pairs/a", "/pairs/renamed", "/pairs/deep/er/c"]
        fs.put([str(tmp_path / name) for name in "abc"], remote)
        fs.get(remote, [str(tmp_path / "new" / name) for name in "xyz"])
        assert [(tmp_path / "new" / name).read_text() for name in "xyz"] == ["a", "b", "c"]
        with pytest.raises(FileNotFoundError):
            fs.get(["/pairs/a", "/pairs/missing"], f"{tmp_path}/new/")

    @pytest.mark.filterwarnings("ignore::ResourceWarning")  # fsspec never closes its cache file explicitly
    def test_blockcache_fetches_a_block_once(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        content = os.urandom(300_000)
        fs.pipe("/blocks", content)
        cached = fsspec.filesystem("blockcache", fs=fs, cache_storage=str(tmp_path / "cache"))
        for _ in range(2):
            with cached.open("/blocks", block_size=65_536) as file:
                file.seek(70_000)
                assert file.read(100_000) == content[70_000:170_000]
            fs.pipe("/blocks", bytes(len(content)))

    def test_open_file_has_path_and_fs_attributes(self, fs: DriveFileSystem) -> None:
        for mode in ("wb", "rb"):
            with fs.open("cloudgrpc://named", mode) as file:
                assert (file.path, file.fs) == ("/named", fs)
