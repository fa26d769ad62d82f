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
from cloudgrpc.core.transfers.content import ids_digest
from cloudgrpc.core.transfers.tickets import reading_order
from cloudgrpc.errors import DataLost, UploadDiffers
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.direct_client import (
    CALLS_BYTES,
    DATA,
    Midway,
    ask,
    call,
    connected,
    deliver,
    read,
    wait_for_direct_nodes,
)
from support.clients.grpc_user import CALL_S, refused
from support.servers.fake_gateway import Progress, checksum_of
from support.servers.tcp_proxy import Line

if TYPE_CHECKING:
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.cluster import Cluster

LAST = b"x" * (5 + TAG_BYTES)  # the same length as the last chunk of DATA


@pytest.fixture
def film(tmp_path: Path) -> Path:
    (tmp_path / "film").write_bytes(DATA)
    return tmp_path / "film"


def last_chunk(user: User, upload_id: str) -> pb.ChunkTickets:
    chunk: pb.ChunkTickets = call(user, "GetUploadTickets", upload_id=upload_id, first=2, count=1).chunks[0]
    return chunk


def states(user: User, file_id: str) -> list[str]:
    ids = tuple(user.cluster.chunks_of(file_id))
    return [state for (state,) in user.cluster.rows(f"SELECT state FROM copy WHERE chunk_id IN {ids}")]


def test_a_large_file_passes_the_gateway_by_and_keeps_its_attributes(calm_on_either: Cluster, film: Path) -> None:
    user, progress = calm_on_either.enroll(f"{uuid.uuid4().hex}@example.org"), Progress()
    wait_for_direct_nodes(user)
    film.chmod(0o640)
    os.utime(film, (1000, 1000))
    with connected(replace(user, token=user.add_key(folder="/backup").key)) as (transfers, line):
        file_id = transfers.upload_file(film, meter=progress).file_id
        back = transfers.download_file(file_id, film.with_name("back")).path
        assert read(transfers, file_id, 2, len(DATA) - 3) == DATA[2:-1]
    assert line.up.count + line.down.count < CALLS_BYTES
    assert back.read_bytes() == user.download(file_id) == DATA
    assert (back.stat().st_mode & 0o777, back.stat().st_mtime, progress.total) == (0o640, 1000, len(DATA))
    assert states(user, file_id) == ["good"] * 6


def test_a_variable_forces_the_gateway(user: User, film: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CLOUDGRPC_DIRECT", "0")
    with connected(user) as (transfers, line):
        assert read(transfers, transfers.upload_file(film).file_id) == DATA
    assert min(line.up.count, line.down.count) > len(DATA) - CALLS_BYTES


def test_a_rate_limit_holds_where_nodes_are_in_reach(user: User, film: Path) -> None:
    began = time.monotonic()
    with connected(user, limit_bytes_s=len(DATA) * 2) as (transfers, line):
        assert read(transfers, transfers.upload_file(film).file_id) == DATA
    assert time.monotonic() - began >= 1
    assert min(line.up.count, line.down.count) > len(DATA) - CALLS_BYTES


def test_a_download_from_afar_begins_at_the_gateway_and_changes_to_the_nodes(user: User) -> None:
    data = DATA * 5
    file_id = user.upload("film", data).file_id
    with Line(user.cluster.port) as line, Gateway(line.address) as gateway:
        gateway.node_reach.explore(user.token, wait=True)
        gateway.node_reach.is_line_quick = False
        assert read(Transfers(Session(gateway, user.token), owns_process=False), file_id, 7) == data[7:]
    assert CHUNK_BYTES < line.down.count < len(data) - CHUNK_BYTES


def test_every_download_asks_the_same_node_for_a_chunk_and_all_nodes_for_a_file(user: User) -> None:
    file_id = user.upload("film", DATA).file_id

    def tickets():
        return [one.tickets for one in call(user, "GetDownloadTickets", file_id=file_id, length=len(DATA)).chunks]

    user.cluster.wait(lambda: set(map(len, tickets())) == {2}, what="every node's first answer to the gateway")
    assert len({tuple(first.node.node_id for first, *_ in tickets()) for _ in range(8)}) == 1
    orders = Counter(tuple(reading_order(f"{number:032x}", ["c", "a", "b"])) for number in range(300))
    assert orders == dict.fromkeys(map(tuple, ("abc", "bca", "cab")), 100)


def test_a_ticket_opens_one_chunk_one_way_on_one_node(user: User) -> None:
    file_id = user.upload("film", DATA).file_id
    first, second, last = call(user, "GetDownloadTickets", file_id=file_id, length=len(DATA)).chunks
    ticket, other = last.tickets
    assert ask(ticket, last.chunk_id)[0] == 200
    assert ask(first.tickets[0], second.chunk_id)[0] == 403
    assert ask(ticket, last.chunk_id, LAST)[0] == 403
    assert ask(pb.NodeTicket(node=other.node, ticket=ticket.ticket), last.chunk_id)[0] == 403
    assert ask(pb.NodeTicket(node=other.node), last.chunk_id)[0] == 403


def test_other_bytes_under_a_used_id_are_refused(user: User) -> None:
    upload_id = user.begin("film", len(DATA))
    chunk = last_chunk(user, upload_id)
    assert ask(chunk.tickets[0], chunk.chunk_id, LAST + b"x")[0] == 400
    assert deliver(chunk, LAST) == deliver(chunk, LAST)
    assert ask(chunk.tickets[0], chunk.chunk_id, LAST.upper())[0] == 409
    assert user.cluster.chunk_files(chunk.tickets[0].node.node_id)[chunk.chunk_id].read_bytes().endswith(LAST)
    assert last_chunk(user, upload_id).chunk_id != chunk.chunk_id, "another attempt gets another nonce"


def test_only_a_true_receipt_counts_and_the_nodes_make_the_second_copy(user: User) -> None:
    upload_id = user.begin("film", len(DATA))
    chunk = last_chunk(user, upload_id)
    true = deliver(chunk, LAST)
    both = [pb.NodeReceipt(node_id=one.node.node_id, receipt=true.receipts[0].receipt) for one in chunk.tickets]
    wrong = pb.ChunkReceipts(chunk_id=chunk.chunk_id, checksum="0" * 32, receipts=both)
    assert call(user, "RecordReceipts", upload_id=upload_id, chunks=[wrong]).failed_chunk_ids == [chunk.chunk_id]
    with refused("ABORTED", "upload_ended"):
        call(user, "RecordReceipts", upload_id=user.begin("other", len(DATA)), chunks=[true])
    true.receipts.append(both[1])
    for _ in range(2):
        assert not call(user, "RecordReceipts", upload_id=upload_id, chunks=[true, true]).failed_chunk_ids
    assert user.cluster.holders(chunk.chunk_id) == ["node1", "node2"]


def test_an_ended_share_key_or_session_gets_no_more_tickets(user: User) -> None:
    guest, folder = user.cluster.enroll(f"{uuid.uuid4().hex}@example.org"), user.mkdir("shared")
    file_id, share = user.upload("file", DATA, folder=folder).file_id, user.share(folder, guest.email, "write")
    for person, end, status in (
        (guest, lambda: user.unshare(share), "NOT_FOUND"),
        (replace(user, token=user.add_key().key), user.end_key, "UNAUTHENTICATED"),
        (user, lambda: user.cluster.auth.Logout(pb.LogoutRequest(session_token=user.token)), "UNAUTHENTICATED"),
    ):
        upload_id = person.begin("film", len(DATA), folder)
        assert last_chunk(person, upload_id).tickets
        assert call(person, "GetDownloadTickets", file_id=file_id, length=1).data_key
        end()
        with refused(status):
            call(person, "GetDownloadTickets", file_id=file_id, length=1)
        with refused(status):
            last_chunk(person, upload_id)


def test_what_a_client_encrypted_wrongly_is_never_delivered_and_marks_no_copy_bad(user: User) -> None:
    upload_id = user.begin("film", len(DATA))
    chunks = call(user, "GetUploadTickets", upload_id=upload_id, count=3).chunks
    sent = [deliver(one, bytes(CHUNK_BYTES + TAG_BYTES) if one.position < 2 else LAST) for one in chunks]
    call(user, "RecordReceipts", upload_id=upload_id, chunks=sent)
    digest = ids_digest(one.chunk_id for one in chunks)
    finish = pb.FinishUploadRequest(
        session_token=user.token, upload_id=upload_id, checksum=checksum_of(DATA), chunk_ids_digest=digest
    )
    file_id = user.cluster.uploads.FinishUpload(finish, timeout=CALL_S).file_id
    with connected(user) as (transfers, _), pytest.raises(DataLost):
        read(transfers, file_id)
    user.mkdir("later")  # committed after any write that marks a copy as bad
    assert states(user, file_id) == ["good"] * 6


@pytest.mark.parametrize("is_changed", [False, True])
def test_a_resumed_upload_is_verified_by_the_gateway(user: User, film: Path, is_changed: bool) -> None:
    def interrupt() -> None:
        user.cluster.wait(lambda: any(one.stored_bytes for one in transfers.unfinished().values()))
        raise KeyboardInterrupt

    with connected(user) as (transfers, line):
        with pytest.raises(KeyboardInterrupt):
            transfers.upload_file(film, meter=Midway(interrupt))
        if is_changed:
            state = film.stat()
            film.write_bytes(b"other" + DATA[5:])
            os.utime(film, ns=(state.st_atime_ns, state.st_mtime_ns))
            with pytest.raises(UploadDiffers):
                transfers.upload_file(film, unfinished=transfers.unfinished())
        else:
            uploaded = transfers.upload_file(film, unfinished=transfers.unfinished())
            assert (uploaded.kept_bytes, user.download(uploaded.file_id)) == (CHUNK_BYTES, DATA)
    assert line.up.count < CALLS_BYTES
