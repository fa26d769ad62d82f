"""Run fsspec's own suite against a real cluster, and test what that suite leaves out."""

from __future__ import annotations

import pickle
import uuid
from typing import TYPE_CHECKING

import pytest
from fsspec.tests import abstract

from cloudgrpc.library.filesystem import DriveFileSystem
from service.files_fixture import someone

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cluster_harness import Cluster
    from user import User


@pytest.fixture(scope="module")
def user(calm: Cluster) -> User:
    return someone(calm)


class Fixtures(abstract.AbstractFixtures):  # type: ignore[misc]
    @pytest.fixture
    def fs(self, user: User, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DriveFileSystem]:
        monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
        fs = DriveFileSystem(user.cluster.address, key=user.add_key("fs").key, skip_instance_cache=True)
        with fs.drive:
            yield fs
        user.end_key("fs")

    @pytest.fixture
    def fs_path(self) -> str:
        return f"/{uuid.uuid4().hex}"


@pytest.mark.soak
class TestCopy(abstract.AbstractCopyTests, Fixtures):  # type: ignore[misc]
    pass


@pytest.mark.soak
class TestGet(abstract.AbstractGetTests, Fixtures):  # type: ignore[misc]
    pass


@pytest.mark.soak
class TestPut(abstract.AbstractPutTests, Fixtures):  # type: ignore[misc]
    pass


class TestOpenAndPipe(abstract.AbstractOpenTests, abstract.AbstractPipeTests, Fixtures):  # type: ignore[misc]
    pass


class TestDrive(Fixtures):
    def test_a_folder_goes_up_is_copied_and_comes_back(self, fs: DriveFileSystem, tmp_path: Path) -> None:
        (tmp_path / "up/empty").mkdir(parents=True)
        (tmp_path / "up/a").write_text("text")
        fs.put(str(tmp_path / "up"), "/up", recursive=True)
        fs.cp("/up", "/copy", recursive=True)
        fs.get("/copy", str(tmp_path / "down"), recursive=True)
        assert (tmp_path / "down/a").read_text() == "text"
        assert (tmp_path / "down/empty").is_dir()

    def test_moving_keeps_versions_and_a_folder_is_one_item_in_the_trash(self, fs: DriveFileSystem) -> None:
        fs.pipe({"/m/a": b"old", "/m/b": b"new"})
        fs.mv("/m/b", "/m/a")
        fs.mv("/m/a", "/m")
        fs.mv("/m/*", "/n")
        fs.mv("cloudgrpc://n", "/m")
        fs.rm("/m", recursive=True)
        fs.drive.restore(next(item for item in fs.drive.trash() if item.path == "/m"))
        assert fs.cat("/m", recursive=True, on_error="omit") == {"/m/n/a": b"new"}
        assert fs.cat_file("/m/n/a", -2, version=1) == b"ld"

    def test_a_transaction_stores_only_at_a_successful_end(self, fs: DriveFileSystem) -> None:
        with fs.transaction:
            fs.write_text("/t/a", "kept")
            assert not fs.exists("/t/a")
        with pytest.raises(IsADirectoryError), fs.transaction:
            fs.pipe({"/t/a": b"dropped", "/t": b""})
        assert pickle.loads(pickle.dumps(fs)).cat("/t/a") == b"kept"

    def test_a_failure_does_not_look_like_missing_data(self, fs: DriveFileSystem, user: User) -> None:
        user.end_key("fs")
        user.add_key("fs")
        for look in (fs.exists, fs.isdir, fs.isfile, lambda path: list(fs.walk(path))):
            with pytest.raises(PermissionError):
                look("/a")

    def test_a_gateway_in_a_url_does_not_become_a_folder(self, fs: DriveFileSystem, user: User) -> None:
        with pytest.raises(ValueError, match="option gateway"):
            fs.touch(f"cloudgrpc://{user.cluster.address}/a")
