"""Large folders are copied and moved in steps over every protocol, and a crash leaves nothing behind."""

from __future__ import annotations

from typing import TYPE_CHECKING

import grpc
import pytest

from cloudgrpc.gateway.meta.files.folder_copies import ENTRIES_PER_STEP
from cloudgrpc.gateway.meta.jobs.continuations import ITEMS_PER_STEP
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import CALL_S
from support.metadata import large_folder
from support.processes.program import FAULTS

if TYPE_CHECKING:
    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

CRASH_LAUNCHER = FAULTS / "crash_launcher.py"
FILE_COUNT = ENTRIES_PER_STEP + 10
CONTENT = b"content"
FOLDER_BYTES = FILE_COUNT * len(CONTENT)


def make_folder(user: GrpcUser, parent_id: str = "") -> str:
    folder_id = user.mkdir("large", parent_id)
    file_id = user.upload("first.txt", CONTENT, folder=folder_id).file_id
    large_folder.execute(user.cluster, large_folder.clone_statements(file_id, [folder_id], FILE_COUNT - 1))
    return folder_id


def test_webdav_copies_and_moves_large_folder_between_drives(idle_cluster: LocalCluster) -> None:
    owner, member = new_user(idle_cluster), new_user(idle_cluster)
    shared_id = owner.mkdir("team")
    owner.share(shared_id, member.email, "write")
    make_folder(owner, shared_id)
    dav = DavClient(member)
    source = f"/shared/{owner.email}/team/large"

    dav("COPY", source, 201, to="/mine")
    dav("COPY", source, 412, to="/mine", Overwrite="F")
    dav("MOVE", source, 204, to="/mine")
    assert len(dav.find("/mine")) == FILE_COUNT + 1
    assert dav.read("/mine/clone-7.jpg") == CONTENT
    assert owner.names(shared_id) == []
    # The replaced copy is in the trash.
    assert member.storage().used_bytes == 2 * FOLDER_BYTES


def test_copy_is_discarded_and_refunded_after_gateway_is_killed(
    movable_cluster: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    user = new_user(movable_cluster)
    request = pb.CopyFileRequest(session_token=user.token, file_id=make_folder(user), new_name="copy")
    orders = movable_cluster.logs / "orders"
    orders.write_text("after take_step 1")
    monkeypatch.setenv("CRASH_ORDERS", str(orders))
    movable_cluster.stop_gateway()
    movable_cluster.start_gateway(launcher=CRASH_LAUNCHER)
    with pytest.raises(grpc.RpcError):
        movable_cluster.files.CopyFile(request, timeout=CALL_S, wait_for_ready=True)
    movable_cluster.wait(lambda: not movable_cluster.gateway.is_running, what="the crash")
    assert movable_cluster.used_bytes(user.email)[0] > FOLDER_BYTES

    movable_cluster.start_gateway()
    assert [folder.folder_name for folder in user.ls().folders] == ["large"]
    movable_cluster.advance(120)
    movable_cluster.run_round("large operations", "purged trash")
    assert user.storage().used_bytes == FOLDER_BYTES
    assert movable_cluster.rows("SELECT COUNT(*) FROM version") == [(FILE_COUNT,)]

    copy_id = movable_cluster.files.CopyFile(request, timeout=CALL_S).file_id
    assert len(user.names(copy_id)) == FILE_COUNT


def test_album_with_many_links_is_deleted_with_all_of_them(user: GrpcUser) -> None:
    album_id = user.album("Trip", user.upload("a.txt", CONTENT).file_id).album_id
    for _ in range(ITEMS_PER_STEP + 1):
        user.link_several(album_id=album_id)
    request = pb.DeleteAlbumRequest(session_token=user.token, album_id=album_id)
    user.cluster.sharing.DeleteAlbum(request, timeout=CALL_S)
    assert (user.albums(), user.links()) == ([], [])
    ended = f"SELECT COUNT(*) FROM event WHERE kind = 'link.ended' AND account_id = '{user.user_id}'"
    assert user.cluster.rows(ended) == [(ITEMS_PER_STEP + 1,)]


def test_admin_disables_more_links_than_fit_in_one_step(user: GrpcUser, zoe: GrpcUser) -> None:
    album_id = user.album("Trip", user.upload("a.txt", CONTENT).file_id).album_id
    for _ in range(ITEMS_PER_STEP + 1):
        user.link_several(album_id=album_id)
    zoe.link_several(album_id=zoe.album("Other", zoe.upload("b.txt", CONTENT).file_id).album_id)
    request = pb.EndLinksRequest(admin_key=admin_key(user.cluster), user=user.email)
    assert user.cluster.admin.EndLinks(request, timeout=CALL_S).ended == ITEMS_PER_STEP + 1
    assert (len(user.links()), len(zoe.links())) == (0, 1)
