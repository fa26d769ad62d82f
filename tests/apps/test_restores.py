"""Test that computers keep syncing when the server's database is lost and restored."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from support.clients.admin_cli import admin
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import new_user
from support.clients.sync_folder import SyncFolder
from support.clusters.node_backups import SETTINGS, lose_database, pieces, reopen
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_computers_stay_signed_in_after_restore_and_reupload_newer_files(
    make_cluster: Callable[..., LocalCluster], tmp_path: Path
) -> None:
    cluster = make_cluster(nodes=1, web_port=free_port(), **SETTINGS)
    user = new_user(cluster)
    app, here, there = SyncAppClient(user), SyncFolder(user, tmp_path / "here"), SyncFolder(user, tmp_path / "there")
    app("PUT", "/kept", 201, b"kept")  # the app stops to prompt if all its files have changed
    app("PUT", "/edited.txt", 201, b"old")
    admin(cluster, "backups", "--now")
    backed_up_pieces = pieces(cluster, "node1")
    app("PUT", "/edited.txt", 204, b"new")
    app("PUT", "/added", 201, b"added")
    here.sync()
    there.sync()

    # The server dies before its last changes reach the node.
    cluster.kill_gateway()
    for chunk_id, path in pieces(cluster, "node1").items():
        if chunk_id not in backed_up_pieces:
            path.unlink()
    lose_database(cluster)
    app("PROPFIND", "/", 503, Depth="0")  # a 401 would make the app ask the user to sign in again
    admin(cluster, "backups", "--restore", "newest", "--yes")
    assert not here.try_sync()  # the server is read-only, which must not make the app forget the restore
    reopen(cluster)
    for folder in (here, here, there, there, here):
        folder.sync()
    assert here.files() == there.files()
    assert set(here.files().values()) == {b"kept", b"old", b"new", b"added"}
