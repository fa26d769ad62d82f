"""Tests that a phone is only told it can delete a photo if the photo would survive the loss of the server."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import digest, someone
from support.clients.grpc_user import CALL_S
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import User
    from support.cluster import Cluster

pytestmark = pytest.mark.slow

EARLY, OLD, WEAK, DELETED, NEW = PHOTOS = [bytes([number]) * (1000 + number) for number in range(5)]


def durable(user: User) -> list[bytes] | None:
    """Return the photos that the phone can delete, or None if the cluster can't guarantee durability at all."""
    files = [pb.DeviceFile(mark=str(len(data)), size=len(data), checksum=digest(data)) for data in PHOTOS]
    request = pb.CheckBackupRequest(session_token=user.token, files=files, with_durability=True)
    found = user.cluster.uploads.CheckBackup(request, timeout=CALL_S).is_durable
    return [data for data, is_durable in zip(PHOTOS, found, strict=True) if is_durable] if found else None


def test_a_cluster_on_one_machine_promises_nothing(user: User) -> None:
    user.upload("old.jpg", OLD)
    assert durable(user) is None


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_a_photo_is_durable_only_with_all_copies_one_elsewhere_a_later_backup_and_a_saved_kit(
    make_cluster: Callable[..., Cluster], request: pytest.FixtureRequest, engine: str
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(
        nodes=2, movable=True, database=database, node_zone="server", **(CALM | {"upkeep_backup_s": 0})
    )
    user = someone(cluster)
    (early,) = cluster.chunks_of(user.upload("early.jpg", EARLY).file_id)
    start_remote_node(cluster, "home")
    assert durable(user) is None
    save_kit(cluster)
    cluster.wait(lambda: cluster.advance(5) or durable(user) == [], what="the saved kit")

    _, weak, deleted = (user.upload(f"{len(data)}.jpg", data).file_id for data in (OLD, WEAK, DELETED))
    assert durable(user) == []
    back_up_later(cluster)
    user.upload("new.jpg", NEW)
    with cluster.transaction("rw") as cursor:  # put both copies on the server, even if repair moved them
        cursor.execute(f"DELETE FROM copy WHERE chunk_id = '{early}'")
        for node_id in ("node1", "node2"):
            row = f"'{early}', '{node_id}', 'good', 1"
            cursor.execute(f"INSERT INTO copy (chunk_id, node_id, state, created_at) VALUES ({row})")
    assert durable(user) == [OLD, WEAK, DELETED]

    user.delete(deleted)
    cluster.change(
        f"UPDATE copy SET state = 'bad' WHERE node_id != 'home' AND chunk_id = '{cluster.chunks_of(weak)[0]}'"
    )
    assert durable(user) == [OLD]
    cluster.change("UPDATE node_backup SET failure = 'its trial failed'")
    assert durable(user) == []
    cluster.change("UPDATE node_backup SET failure = '', node_ids = 'node1,node2'")
    assert durable(user) == []
