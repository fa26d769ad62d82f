"""Test that syncing an edit deep in a folder tree only sends requests for the folders on its path."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import unquote

import pytest

from apps.test_desktop import requested_paths
from cloudgrpc import Drive
from support.clients.file_transfers import new_user
from support.clients.sync_folder import SyncFolder

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

pytestmark = pytest.mark.slow


def test_sync_lists_only_ancestors_of_edited_file(anna: GrpcUser, tmp_path: Path, pytestconfig: pytest.Config) -> None:
    width, owner = 6 if pytestconfig.getoption("--soak") else 2, new_user(anna.cluster)
    with Drive(owner.cluster.address, key=owner.add_key().key) as drive:
        drive.write_bytes("/top/0/0/0/file", b"old")
        for folder in ("/top/0/0", "/top/0", "/top"):
            for number in range(1, width):
                drive.copy(f"{folder}/0", f"{folder}/{number}")
        drive.write_bytes("/other/file", b"old")
        for name in ("top", "other"):
            owner.share(drive.stat(f"/{name}").id, anna.email)
        anna.upload("own", b"own", folder=anna.mkdir("folder"))
        anna.answer(owner.email)
        computer = SyncFolder(anna, tmp_path)
        computer.sync()
        assert len(computer.files()) == width**3 + 2

        drive.write_bytes("/unshared", b"of no concern")
        drive.write_bytes("/top/1/0/1/file", b"newer")
    computer.sync()
    names = ["shared", owner.email, "top", "1", "0", "1", "file"]
    listed = {unquote(path) for path in requested_paths(computer, "PROPFIND")}
    assert listed == {"/".join(names[:depth]) for depth in range(len(names))}
    assert len(requested_paths(computer, "GET")) == 1
    assert computer.files()["/".join(names)] == b"newer"
    computer.sync()
    assert set(requested_paths(computer, "PROPFIND")) == {""}
