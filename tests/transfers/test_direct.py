"""Test that large files bypass the gateway, and what tickets and acknowledgements allow."""

from __future__ import annotations

import os
import time
import uuid
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.core.transfers.content import hash_chunk_ids
from cloudgrpc.core.transfers.tickets import order_nodes_for_read
from cloudgrpc.errors import DataLost, UploadDiffers
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.direct_client import (
    DATA,
    MAX_OVERHEAD_BYTES,
    MidTransferHook,
    call,
    connect_client,
    read,
    request_chunk,
    send_to_one_node,
    wait_for_direct_nodes,
)
from support.clients.grpc_user import CALL_S, rejected
from support.servers.fake_gateway import RecordingProgressMeter, checksum_of
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

LAST_CHUNK = b"x" * (5 + TAG_BYTES)  # the same length as the last chunk of DATA


@pytest.fixture
def film(tmp_path: Path) -> Path:
    (tmp_path / "film").write_bytes(DATA)
    return tmp_path / "film"


def get_last_chunk(user: GrpcUser, upload_id: str) -> pb.ChunkTickets:
    chunk: pb.ChunkTickets = call(user, "GetUploadTickets", upload_id=upload_id, first=2, count=1).chunks[0]
    return chunk


def copy_states(user: GrpcUser, file_id: str) -> list[str]:
    ids = tuple(user.cluster.chunks_of(file_id))
    return [state for (state,) in user.cluster.rows(f"SELECT state FROM copy WHERE chunk_id IN {ids}")]


def test_large_file_bypasses_gateway_and_keeps_attributes(any_db_cluster: LocalCluster, film: Path) -> None:
    user, progress = any_db_cluster.enroll(f"{uuid.uuid4().hex}@example.org"), RecordingProgressMeter()
    wait_for_direct_nodes(user)
    film.chmod(0o640)
    os.utime(film, (1000, 1000))
    with connect_client(replace(user, token=user.add_key(folder="/backup").key)) as (transfers, proxy):
        file_id = transfers.upload_file(film, meter=progress).file_id
        downloaded = transfers.download_file(file_id, film.with_name("back")).path
        assert read(transfers, file_id, 2, len(DATA) - 3) == DATA[2:-1]
    assert proxy.up.count + proxy.down.count < MAX_OVERHEAD_BYTES
    assert downloaded.read_bytes() == user.download(file_id) == DATA
    assert (downloaded.stat().st_mode & 0o777, downloaded.stat().st_mtime, progress.total) == (0o640, 1000, len(DATA))
    assert copy_states(user, file_id) == ["good"] * 6


def test_environment_variable_disables_direct_transfers(
    user: GrpcUser, film: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")
    with connect_client(user) as (transfers, proxy):
        assert read(transfers, transfers.upload_file(film).file_id) == DATA
    assert min(proxy.up.count, proxy.down.count) > len(DATA) - MAX_OVERHEAD_BYTES


def test_rate_limit_applies_even_when_nodes_are_reachable(user: GrpcUser, film: Path) -> None:
    start = time.monotonic()
    with connect_client(user, limit_bytes_s=len(DATA) * 2) as (transfers, proxy):
        assert read(transfers, transfers.upload_file(film).file_id) == DATA
    assert time.monotonic() - start >= 1
    assert min(proxy.up.count, proxy.down.count) > len(DATA) - MAX_OVERHEAD_BYTES


def test_download_by_remote_client_starts_at_gateway_then_switches_to_nodes(user: GrpcUser) -> None:
    data = DATA * 5
    file_id = user.upload("film", data).file_id
    with TcpProxy(user.cluster.port) as proxy, Gateway(proxy.address) as gateway:
        gateway.node_reach.probe_nodes(user.token, wait=True)
        gateway.node_reach.is_line_quick = False
        assert read(Transfers(Session(gateway, user.token), owns_process=False), file_id, 7) == data[7:]
    assert CHUNK_BYTES < proxy.down.count < len(data) - CHUNK_BYTES


def test_reading_order_is_stable_per_chunk_and_spread_across_nodes(user: GrpcUser) -> None:
    file_id = user.upload("film", DATA).file_id

    def tickets():
        return [item.tickets for item in call(user, "GetDownloadTickets", file_id=file_id, length=len(DATA)).chunks]

    user.cluster.wait(lambda: set(map(len, tickets())) == {2}, what="every node's first answer to the gateway")
    assert len({tuple(first.node.node_id for first, *_ in tickets()) for _ in range(8)}) == 1
    orders = Counter(tuple(order_nodes_for_read(f"{number:032x}", ["c", "a", "b"])) for number in range(300))
    assert orders == dict.fromkeys(map(tuple, ("abc", "bca", "cab")), 100)


def test_ticket_is_valid_for_one_chunk_direction_and_node(user: GrpcUser) -> None:
    file_id = user.upload("film", DATA).file_id
    first, second, last = call(user, "GetDownloadTickets", file_id=file_id, length=len(DATA)).chunks
    ticket, other = last.tickets
    assert request_chunk(ticket, last.chunk_id)[0] == 200
    assert request_chunk(first.tickets[0], second.chunk_id)[0] == 403
    assert request_chunk(ticket, last.chunk_id, LAST_CHUNK)[0] == 403
    assert request_chunk(pb.NodeTicket(node=other.node, ticket=ticket.ticket), last.chunk_id)[0] == 403
    assert request_chunk(pb.NodeTicket(node=other.node), last.chunk_id)[0] == 403


def test_node_rejects_different_bytes_for_existing_chunk_id(user: GrpcUser) -> None:
    upload_id = user.begin("film", len(DATA))
    chunk = get_last_chunk(user, upload_id)
    assert request_chunk(chunk.tickets[0], chunk.chunk_id, LAST_CHUNK + b"x")[0] == 400
    assert send_to_one_node(chunk, LAST_CHUNK) == send_to_one_node(chunk, LAST_CHUNK)
    assert request_chunk(chunk.tickets[0], chunk.chunk_id, LAST_CHUNK.upper())[0] == 409
    assert user.cluster.chunk_files(chunk.tickets[0].node.node_id)[chunk.chunk_id].read_bytes().endswith(LAST_CHUNK)
    assert get_last_chunk(user, upload_id).chunk_id != chunk.chunk_id, "another attempt gets another nonce"


def test_only_valid_acknowledgements_count_and_nodes_make_second_copy(user: GrpcUser) -> None:
    upload_id = user.begin("film", len(DATA))
    chunk = get_last_chunk(user, upload_id)
    valid = send_to_one_node(chunk, LAST_CHUNK)
    both = [pb.NodeReceipt(node_id=item.node.node_id, receipt=valid.receipts[0].receipt) for item in chunk.tickets]
    wrong = pb.ChunkReceipts(chunk_id=chunk.chunk_id, checksum="0" * 32, receipts=both)
    assert call(user, "RecordReceipts", upload_id=upload_id, chunks=[wrong]).failed_chunk_ids == [chunk.chunk_id]
    with rejected("ABORTED", "upload_ended"):
        call(user, "RecordReceipts", upload_id=user.begin("other", len(DATA)), chunks=[valid])
    valid.receipts.append(both[1])
    for _ in range(2):
        assert not call(user, "RecordReceipts", upload_id=upload_id, chunks=[valid, valid]).failed_chunk_ids
    assert user.cluster.holders(chunk.chunk_id) == ["node1", "node2"]


def test_tickets_are_denied_after_share_key_or_session_is_revoked(user: GrpcUser) -> None:
    guest, folder = user.cluster.enroll(f"{uuid.uuid4().hex}@example.org"), user.mkdir("shared")
    file_id, share = user.upload("file", DATA, folder=folder).file_id, user.share(folder, guest.email, "write")
    for person, revoke, status in (
        (guest, lambda: user.unshare(share), "NOT_FOUND"),
        (replace(user, token=user.add_key().key), user.revoke_key, "UNAUTHENTICATED"),
        (user, lambda: user.cluster.auth.Logout(pb.LogoutRequest(session_token=user.token)), "UNAUTHENTICATED"),
    ):
        upload_id = person.begin("film", len(DATA), folder)
        assert get_last_chunk(person, upload_id).tickets
        assert call(person, "GetDownloadTickets", file_id=file_id, length=1).data_key
        revoke()
        with rejected(status):
            call(person, "GetDownloadTickets", file_id=file_id, length=1)
        with rejected(status):
            get_last_chunk(person, upload_id)


def test_wrongly_encrypted_upload_is_never_served_and_marks_no_copy_bad(user: GrpcUser) -> None:
    upload_id = user.begin("film", len(DATA))
    chunks = call(user, "GetUploadTickets", upload_id=upload_id, count=3).chunks
    sent = [
        send_to_one_node(item, bytes(CHUNK_BYTES + TAG_BYTES) if item.position < 2 else LAST_CHUNK) for item in chunks
    ]
    call(user, "RecordReceipts", upload_id=upload_id, chunks=sent)
    digest = hash_chunk_ids(item.chunk_id for item in chunks)
    finish = pb.FinishUploadRequest(
        session_token=user.token, upload_id=upload_id, checksum=checksum_of(DATA), chunk_ids_digest=digest
    )
    file_id = user.cluster.uploads.FinishUpload(finish, timeout=CALL_S).file_id
    with connect_client(user) as (transfers, _), pytest.raises(DataLost):
        read(transfers, file_id)
    user.mkdir("later")  # a later write: once it commits, any marking of bad copies has committed too
    assert copy_states(user, file_id) == ["good"] * 6


@pytest.mark.parametrize("is_changed", [False, True])
def test_resumed_direct_upload_is_verified_by_gateway(user: GrpcUser, film: Path, is_changed: bool) -> None:
    def interrupt() -> None:
        user.cluster.wait(lambda: any(item.stored_bytes for item in transfers.unfinished().values()))
        raise KeyboardInterrupt

    with connect_client(user) as (transfers, proxy):
        with pytest.raises(KeyboardInterrupt):
            transfers.upload_file(film, meter=MidTransferHook(interrupt))
        if is_changed:
            state = film.stat()
            film.write_bytes(b"other" + DATA[5:])
            os.utime(film, ns=(state.st_atime_ns, state.st_mtime_ns))
            with pytest.raises(UploadDiffers):
                transfers.upload_file(film, unfinished=transfers.unfinished())
        else:
            uploaded = transfers.upload_file(film, unfinished=transfers.unfinished())
            assert (uploaded.kept_bytes, user.download(uploaded.file_id)) == (CHUNK_BYTES, DATA)
    assert proxy.up.count < MAX_OVERHEAD_BYTES
