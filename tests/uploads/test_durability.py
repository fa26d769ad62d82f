"""Tests that a phone is only told it can delete a photo if the photo would survive the loss of the server."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import digest, new_user
from support.clients.grpc_user import CALL_S
from support.clusters.settings import IDLE
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

EARLY, OLD, WEAK, DELETED, NEW = PHOTOS = [bytes([number]) * (1000 + number) for number in range(5)]


def durable_photos(user: GrpcUser) -> list[bytes] | None:
    """Return the photos that the phone can delete, or None if the cluster can't guarantee durability at all."""
    files = [pb.DeviceFile(mark=str(len(data)), size=len(data), checksum=digest(data)) for data in PHOTOS]
    request = pb.CheckBackupRequest(session_token=user.token, files=files, with_durability=True)
    flags = user.cluster.uploads.CheckBackup(request, timeout=CALL_S).is_durable
    return [data for data, is_durable in zip(PHOTOS, flags, strict=True) if is_durable] if flags else None


def test_single_machine_cluster_gives_no_durability_guarantee(user: GrpcUser) -> None:
    user.upload("old.jpg", OLD)
    assert durable_photos(user) is None


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_durability_needs_all_copies_remote_copy_later_backup_and_saved_kit(
    make_cluster: Callable[..., LocalCluster], request: pytest.FixtureRequest, engine: str
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(
        nodes=2, movable=True, database=database, node_zone="server", **(IDLE | {"upkeep_backup_s": 0})
    )
    user = new_user(cluster)
    (early,) = cluster.chunks_of(user.upload("early.jpg", EARLY).file_id)
    start_remote_node(cluster, "home")
    assert durable_photos(user) is None
    save_kit(cluster)
    cluster.wait(lambda: cluster.advance(5) or durable_photos(user) == [], what="the saved kit")

    _, weak, deleted = (user.upload(f"{len(data)}.jpg", data).file_id for data in (OLD, WEAK, DELETED))
    assert durable_photos(user) == []
    back_up_later(cluster)
    user.upload("new.jpg", NEW)
    with cluster.transaction("rw") as cursor:  # put both copies on the server, even if repair moved them
        cursor.execute(f"DELETE FROM copy WHERE chunk_id = '{early}'")
        for node_id in ("node1", "node2"):
            row = f"'{early}', '{node_id}', 'good', 1"
            cursor.execute(f"INSERT INTO copy (chunk_id, node_id, state, created_at) VALUES ({row})")
    assert durable_photos(user) == [OLD, WEAK, DELETED]

    user.delete(deleted)
    cluster.change(
        f"UPDATE copy SET state = 'bad' WHERE node_id != 'home' AND chunk_id = '{cluster.chunks_of(weak)[0]}'"
    )
    assert durable_photos(user) == [OLD]
    cluster.change("UPDATE node_backup SET failure = 'its trial failed'")
    assert durable_photos(user) == []
    cluster.change("UPDATE node_backup SET failure = '', node_ids = 'node1,node2'")
    assert durable_photos(user) == []
