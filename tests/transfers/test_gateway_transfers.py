"""Test what the gateway's upload and download classes read, store and release, using in-memory nodes."""

from __future__ import annotations

import asyncio
import hashlib
import itertools
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc import config
from cloudgrpc.common.system.shielding import run_shielded
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import (
    AccountDisabled,
    ChecksumWrong,
    CloudError,
    CopiesUnreachable,
    DataLost,
    InvalidField,
    Missing,
    NodeUnavailable,
    PartSizeWrong,
    QuorumMissed,
    SessionEnded,
)
from cloudgrpc.gateway.actions.accounts.self_service import AccountSelfService
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.actions.transfers import upload_receiver
from cloudgrpc.gateway.actions.transfers.access_recheck import RECHECK_BYTES
from cloudgrpc.gateway.actions.transfers.budget import MAX_CHUNKS_PER_ACCOUNT
from cloudgrpc.gateway.actions.transfers.small_uploads import SmallFile
from cloudgrpc.gateway.actions.transfers.upload_receiver import IDS_AHEAD
from cloudgrpc.gateway.meta.accounts import account_admin, sessions
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.replication import copies
from cloudgrpc.gateway.meta.transfers import upload_start, uploads
from cloudgrpc.gateway.meta.transfers.upload_sessions import ChunkSpan
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest, UploadResult
from support.metadata.meta_database import GB, Meta, node_registration, upload_request, visitor
from support.metadata.transfers import (
    DIGEST,
    FILM,
    PIECE_BYTES,
    FakeNode,
    Gateway,
    begin,
    cluster_id,
    downloaded,
    reader,
    split_into_pieces,
    stalling_reader,
    stored_film,
    three_nodes,
)
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.common.chunks.base import ChunkData
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database

pytestmark = pytest.mark.quick


@pytest.fixture
def stores(database: Meta, alice: Caller) -> dict[str, FakeNode]:
    return three_nodes(database)


@pytest.fixture
def gateway(database: Meta, stores: dict[str, FakeNode]) -> Gateway:
    return Gateway(database, stores)


# Copies that move during a download


def move_copies(database: Meta, stores: dict[str, FakeNode]) -> None:
    """Move each chunk to the node that doesn't have it, as if a repair ran and the old copies were lost."""
    for chunk_id in {chunk_id for store in stores.values() for chunk_id in store.chunks}:
        holders = [store for store in stores.values() if chunk_id in store.chunks]
        (other,) = [store for store in stores.values() if chunk_id not in store.chunks]
        other.chunks[chunk_id] = holders[0].chunks[chunk_id]
        database.run(copies.record_good_copy, chunk_id, other.name)
        for holder in holders:
            del holder.chunks[chunk_id]


def test_download_finds_copies_that_moved_after_it_started(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> bytes:
        opened = await gateway.downloads.open(alice, (await stored_film(gateway, alice)).file_id)
        received: list[bytes] = []

        async def write(piece: memoryview) -> None:
            if not received:  # the chunk locations have already been read
                await asyncio.to_thread(move_copies, database, stores)
            received.append(bytes(piece))

        await gateway.budget.reserve_download(gateway.budget.from_nodes.capacity - CHUNK_BYTES)  # prevents read-ahead
        await gateway.downloads.send(opened, write)
        return b"".join(received)

    assert asyncio.run(work()) == FILM


@pytest.mark.lengthy
@pytest.mark.parametrize("is_sealed", [True, False])
def test_download_never_sends_bytes_corrupted_in_transit_from_node(
    request: pytest.FixtureRequest, is_sealed: bool, database: Meta, stores: dict[str, FakeNode], alice: Caller
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = Gateway(database, stores)

    def damage(store: FakeNode) -> None:
        """Corrupt every chunk without updating its checksum."""
        for chunk_id, chunk in store.chunks.items():
            flipped = bytearray(chunk.data)
            flipped[len(flipped) // 2] ^= 1
            store.chunks[chunk_id] = replace(chunk, data=bytes(flipped))

    async def work() -> None:
        result = await stored_film(gateway, alice)
        first, *others = stores.values()
        damage(first)
        assert await downloaded(gateway, alice, result.file_id) == FILM
        for store in others:
            damage(store)
        received: list[bytes] = []

        async def write(piece: memoryview) -> None:
            received.append(bytes(piece))

        opened = await gateway.downloads.open(alice, result.file_id)
        with pytest.raises(DataLost):
            await gateway.downloads.send(opened, write)
        assert received == []
        await gateway.nodes.close()

    asyncio.run(work())


@pytest.mark.parametrize(("way", "error"), [("gone", DataLost), ("away", CopiesUnreachable)])
def test_download_error_distinguishes_lost_from_unreachable_copies(
    gateway: Gateway, stores: dict[str, FakeNode], alice: Caller, way: str, error: type[Exception]
) -> None:
    async def work() -> None:
        result = await stored_film(gateway, alice)
        for store in stores.values():
            if way == "gone":
                store.chunks.clear()
            store.is_away = way == "away"
        with pytest.raises(error):
            await downloaded(gateway, alice, result.file_id)
        await gateway.nodes.close()

    asyncio.run(work())


def test_download_of_partly_purged_file_fails_without_skipping_data(
    database: Meta, gateway: Gateway, alice: Caller
) -> None:
    async def work() -> bytes:
        opened = await gateway.downloads.open(alice, (await stored_film(gateway, alice)).file_id)
        await asyncio.to_thread(database.run, changes.purge, alice, opened.file.file_id)
        await asyncio.to_thread(database.sql, "DELETE FROM extent WHERE position = 1")
        received: list[bytes] = []

        async def write(piece: memoryview) -> None:
            received.append(bytes(piece))

        with pytest.raises(Missing):
            await gateway.downloads.send(opened, write)
        return b"".join(received)

    assert FILM.startswith(asyncio.run(work()))


def test_export_stops_when_session_is_signed_out(database: Meta, alice: Caller) -> None:
    database.mkdir(alice, "private")

    async def work() -> None:
        pieces = AccountSelfService(database.database, config.Upkeep()).export(alice)
        await anext(pieces)
        await database.database.run(sessions.revoke, alice, alice.session_id, visitor())
        async for piece in pieces:
            assert "private" not in piece

    with pytest.raises(SessionEnded):
        asyncio.run(work())


def test_download_stops_soon_after_account_is_disabled(database: Meta, gateway: Gateway, alice: Caller) -> None:
    size = RECHECK_BYTES + 2 * CHUNK_BYTES

    async def work() -> int:
        result = await gateway.uploads.upload(
            upload_request(alice, "long", size), reader(split_into_pieces(bytes(size)))
        )
        opened = await gateway.downloads.open(alice, result.file_id)
        received = 0

        async def write(piece: memoryview) -> None:
            nonlocal received
            if not received:
                disable = partial(account_admin.disable, alice.email, "a test", "a key", visitor())
                await asyncio.to_thread(database.run, disable)
            received += len(piece)

        with pytest.raises(AccountDisabled, match="a test"):
            await gateway.downloads.send(opened, write)
        return received

    assert asyncio.run(work()) < RECHECK_BYTES


# Range downloads


@pytest.mark.parametrize("name", ["version", "offset", "length"])
def test_download_rejects_negative_version_offset_or_length(gateway: Gateway, alice: Caller, name: str) -> None:
    async def work() -> None:
        result = await stored_film(gateway, alice)
        with pytest.raises(InvalidField, match=f"{name}:"):
            await gateway.downloads.open(alice, result.file_id, **{name: -1})

    asyncio.run(work())


def test_range_download_reads_only_needed_chunks(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        result = await stored_film(gateway, alice)
        for offset, length, chunks in (
            (0, 1, 1),
            (CHUNK_BYTES, CHUNK_BYTES, 1),
            (CHUNK_BYTES - 1, 2, 2),
            (CHUNK_BYTES, None, 3),
            (len(FILM), None, 0),
            (5, 0, 0),
        ):
            opened = await gateway.downloads.open(alice, result.file_id, 0, offset, length)
            before, received = gateway.reads, bytearray()

            async def write(piece: memoryview, received: bytearray = received) -> None:
                received.extend(piece)

            await gateway.downloads.send(opened, write)
            assert received == FILM[offset : None if length is None else offset + length]
            assert gateway.reads - before == chunks, (offset, length)

    asyncio.run(work())


@pytest.mark.lengthy
@pytest.mark.parametrize("is_sealed", [True, False])
@pytest.mark.parametrize(
    ("offset", "length"), [(0, None), (PIECE_BYTES - 1, None), (5, CHUNK_BYTES), (CHUNK_BYTES + 7, 100)]
)
def test_download_messages_do_not_exceed_piece_size(
    request: pytest.FixtureRequest,
    is_sealed: bool,
    database: Meta,
    stores: dict[str, FakeNode],
    alice: Caller,
    offset: int,
    length: int | None,
) -> None:
    if not is_sealed:
        request.getfixturevalue("unsealed")
    gateway = Gateway(database, stores)

    async def work() -> list[bytes]:
        result = await stored_film(gateway, alice)
        opened = await gateway.downloads.open(alice, result.file_id, 0, offset, length)
        sent: list[bytes] = []

        async def write(piece: memoryview) -> None:
            sent.append(bytes(piece))

        await gateway.downloads.send(opened, write)
        return sent

    sent = asyncio.run(work())
    assert b"".join(sent) == FILM[offset : None if length is None else offset + length]
    assert max(map(len, sent)) <= PIECE_BYTES


# Interrupted streams


def test_interrupted_stream_keeps_complete_chunks_and_resumes_digest(gateway: Gateway, alice: Caller) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        hung_up = asyncio.Event()
        read = stalling_reader(split_into_pieces(FILM[: 2 * CHUNK_BYTES + PIECE_BYTES]), hung_up)
        put_task = asyncio.create_task(gateway.sessions.put(alice, session.upload_id, 0, 4, read))
        await hung_up.wait()
        put_task.cancel()
        with suppress(asyncio.CancelledError):
            await put_task
        assert (await gateway.sessions.find(alice, session.upload_id)).stored == (ChunkSpan(0, 2),)
        await gateway.wait_for_free_budget()
        await gateway.put(alice, session, 2, 2)
        assert (await gateway.sessions.finish(alice, session.upload_id, "")).digest == DIGEST
        assert gateway.reads == 0

    asyncio.run(work())


def test_in_flight_chunks_are_stored_after_client_disconnects(
    gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        hung_up, release = asyncio.Event(), asyncio.Event()
        for store in stores.values():
            store.held_puts = release
        read = stalling_reader(split_into_pieces(FILM[: 2 * CHUNK_BYTES]), hung_up)
        put_task = asyncio.create_task(gateway.sessions.put(alice, session.upload_id, 0, 4, read))
        await hung_up.wait()
        put_task.cancel()
        for _ in range(20):
            await asyncio.sleep(0)
        assert not put_task.done()
        release.set()
        with suppress(asyncio.CancelledError):
            await put_task
        assert (await gateway.sessions.find(alice, session.upload_id)).stored == (ChunkSpan(0, 2),)
        await gateway.wait_for_free_budget()

    asyncio.run(work())


@pytest.mark.parametrize(
    ("sent", "stored"), [(FILM[: CHUNK_BYTES + 1], ChunkSpan(0, 1)), (FILM + b"x", ChunkSpan(0, 4))]
)
def test_stream_of_wrong_size_keeps_complete_chunks(
    gateway: Gateway, alice: Caller, sent: bytes, stored: ChunkSpan
) -> None:
    async def work() -> None:
        session = await begin(gateway, alice)
        with pytest.raises(PartSizeWrong, match=str(len(FILM))):
            await gateway.put(alice, session, 0, 4, sent)
        assert (await gateway.sessions.find(alice, session.upload_id)).stored == (stored,)

    asyncio.run(work())


def test_chunk_aborted_before_sending_releases_its_memory(gateway: Gateway, alice: Caller) -> None:
    """An invalid message follows a complete chunk, and arrives before that chunk is sent to the nodes."""

    async def work() -> None:
        def messages() -> Iterator[memoryview]:
            yield from split_into_pieces(FILM[:CHUNK_BYTES])
            raise InvalidField(field="metadata", reason="must be sent only once")

        for _ in range(MAX_CHUNKS_PER_ACCOUNT + 1):
            with pytest.raises(InvalidField):
                await gateway.uploads.upload(upload_request(alice, "film", len(FILM)), reader(messages()))
        await gateway.wait_for_free_budget()

    asyncio.run(work())


# Node usage


def test_node_failure_or_full_disk_affects_next_placement_immediately(gateway: Gateway) -> None:
    """The gateway doesn't wait for its next refresh of the node list."""

    async def names() -> list[list[str]]:
        return [[store.name for store in (await gateway.nodes.place(1)).stores] for _ in range(40)]

    async def work() -> None:
        assert {order[-1] for order in await names()} == {"node1", "node2", "node3"}
        gateway.nodes.report("node1", "0" * 32, NodeUnavailable(node_id="node1", reason="it is away"))
        gateway.nodes.record_placement("node2", 1 << 60, gateway.nodes.last_heartbeat_at("node2"))
        assert {tuple(order) for order in await names()} == {("node3", "node1")}

    asyncio.run(work())


def test_node_address_change_is_seen_despite_concurrent_node_list_read(
    database: Meta, stores: dict[str, FakeNode]
) -> None:
    late = SlowNodeListDatabase(database.database)
    watch, settings = NodeStats(), config.Cluster()
    node_registry = NodeRegistry(late, settings, database.run(cluster_id), watch, lambda node: stores[node.node_id])  # type: ignore[arg-type]
    moved = replace(node_registration("node1", "folder of node1", GB), port=9999)

    async def work() -> None:
        earlier_read = asyncio.create_task(node_registry.view())
        await late.has_read.wait()
        await node_registry.register(moved, "")
        late.go_on.set()
        await earlier_read
        assert (await node_registry.view())["node1"].port == 9999

    asyncio.run(work())


class SlowNodeListDatabase:
    """A database that delays the result of the first node list query until `go_on` is set."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self.run = database.run
        self.has_read, self.go_on = asyncio.Event(), asyncio.Event()

    async def read(self, function: Callable[..., Any], *args: Any) -> Any:
        result = await self._database.read(function, *args)
        if function is nodes.list_nodes and not self.has_read.is_set():
            self.has_read.set()
            await self.go_on.wait()
        return result


@pytest.mark.lengthy
def test_acknowledgements_of_long_stream_are_written_in_batches(
    database: Meta, stores: dict[str, FakeNode], alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The stream has more chunks than the number of IDs allocated at the start."""
    monkeypatch.setattr(upload_receiver, "RECEIPTS_EVERY_S", 3600)  # so the number of writes doesn't depend on timing
    chunks = IDS_AHEAD + 4
    counted = CountingDatabase(database.database)
    gateway = Gateway(database, stores, counted)  # type: ignore[arg-type]

    async def work() -> None:
        session = await begin(gateway, alice, chunks * CHUNK_BYTES)
        pieces = itertools.repeat(memoryview(bytes(CHUNK_BYTES)), chunks)
        await gateway.sessions.put(alice, session.upload_id, 0, chunks, reader(pieces))
        assert counted.receipts <= 4 < chunks
        assert (await gateway.sessions.find(alice, session.upload_id)).stored == (ChunkSpan(0, chunks),)

    asyncio.run(work())


class CountingDatabase:
    """A database that counts how many times acknowledgements are written."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self.read, self.quick_read = database.read, database.quick_read
        self.receipts = 0

    async def run(self, function: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        self.receipts += function is uploads.record_progress
        return await self._database.run(function, *args, **kwargs)


def test_node_free_space_counts_each_chunk_once_regardless_of_heartbeats(
    database: Meta, gateway: Gateway, stores: dict[str, FakeNode], alice: Caller
) -> None:
    def size(name: str, in_flight: int = 0) -> int:
        return sum(len(chunk.data) for chunk in stores[name].chunks.values()) + in_flight

    def send_heartbeats(uploading_ids: int = 0) -> None:
        """Simulate every node reporting its used bytes to a different gateway."""
        for name in stores:
            database.run(
                nodes.record_heartbeat, name, f"folder of {name}", size(name, uploading_ids), 1, is_read_only=False
            )
        gateway.nodes.invalidate_view()

    async def free() -> dict[str, int]:
        return {name: gateway.nodes.candidate(node).free_bytes for name, node in (await gateway.nodes.view()).items()}

    async def work() -> None:
        await gateway.uploads.upload(upload_request(alice, "zero", 100), reader(split_into_pieces(b"0" * 100)))
        assert await free() == {name: GB - size(name) for name in stores}
        send_heartbeats()
        assert await free() == {name: GB - size(name) for name in stores}
        release = asyncio.Event()
        for store in stores.values():
            store.held_puts, store.puts_begun = release, 0
        uploading = asyncio.create_task(
            gateway.uploads.upload(upload_request(alice, "one", 1000), reader(split_into_pieces(b"1" * 1000)))
        )
        await async_wait_until(lambda: sum(store.puts_begun for store in stores.values()) == 2)
        send_heartbeats(uploading_ids=1000)
        await gateway.nodes.view()
        release.set()
        await uploading
        assert min((await free()).values()) >= GB - (100 + TAG_BYTES) - (1000 + TAG_BYTES)
        send_heartbeats()
        assert await free() == {name: GB - size(name) for name in stores}
        await gateway.uploads.upload(upload_request(alice, "two", 500), reader(split_into_pieces(b"2" * 500)))
        assert await free() == {name: GB - size(name) for name in stores}
        send_heartbeats()
        assert await free() == {name: GB - size(name) for name in stores}

    asyncio.run(work())


# Upload retries


class SlowBeginDatabase:
    """A database that delays the first call to `begin` until `go_on` is set.

    The real database uses multiple threads, so a later call can overtake an earlier one.
    """

    def __init__(self, database: Database, begin: Callable[..., Any] = upload_start.begin) -> None:
        self._begin = begin
        self.go_on = asyncio.Event()
        self.holds = asyncio.Event()
        self._db = database
        self.quick_read = database.quick_read

    async def read(self, function: Callable[..., Any], *words: Any) -> Any:
        return await self._db.read(function, *words)

    async def run(self, function: Callable[..., Any], *words: Any, **options: Any) -> Any:
        if function is not self._begin or self.holds.is_set():
            return await self._db.run(function, *words, **options)
        self.holds.set()
        task = asyncio.create_task(self._run_late(function, *words))
        try:
            return await run_shielded(task)
        except asyncio.CancelledError:
            await task  # the real database also finishes the call if the caller is cancelled
            raise

    async def _run_late(self, function: Callable[..., Any], *words: Any) -> Any:
        await self.go_on.wait()
        return await self._db.run(function, *words)


def test_cancelled_upload_does_not_abort_its_retry(database: Meta, stores: dict[str, FakeNode], alice: Caller) -> None:
    async def work() -> None:
        slow = SlowBeginDatabase(database.database)
        gateway = Gateway(database, stores, slow)  # type: ignore[arg-type]
        request = upload_request(alice, "film", len(FILM), request_id="once")
        first = asyncio.create_task(gateway.uploads.upload(request, reader(split_into_pieces(FILM))))
        await slow.holds.wait()
        first.cancel()
        sent = asyncio.Event()

        async def read() -> memoryview:
            sent.set()
            return await rest()

        rest = reader(split_into_pieces(FILM))
        second = asyncio.create_task(gateway.uploads.upload(request, read))
        # the retry may overtake the first attempt or wait for it; the first attempt must not run after the retry
        with suppress(TimeoutError):
            await asyncio.wait_for(sent.wait(), 0.2)
        slow.go_on.set()
        await asyncio.wait([first])
        assert first.cancelled()
        assert (await second).digest == DIGEST

    asyncio.run(work())


def test_cancelled_batch_does_not_abort_its_retry(database: Meta, stores: dict[str, FakeNode], alice: Caller) -> None:
    async def work() -> None:
        slow = SlowBeginDatabase(database.database, upload_start.begin_all)
        gateway = Gateway(database, stores, slow)  # type: ignore[arg-type]
        files = [SmallFile(upload_request(alice, name, 5, request_id=name), b"12345") for name in ("a", "b", "c")]
        first = asyncio.create_task(gateway.small_uploads.upload(alice.account_id, files))
        await slow.holds.wait()
        first.cancel()
        second = asyncio.create_task(gateway.small_uploads.upload(alice.account_id, files))
        await asyncio.wait([second], timeout=0.2)  # the retry may wait for the first attempt
        slow.go_on.set()
        await asyncio.wait([first])
        assert first.cancelled()
        assert [type(outcome) for outcome in await second] == [UploadResult] * 3
        assert database.used(alice.account_id) == (15, 0)

    asyncio.run(work())


def test_batches_waiting_for_their_drive_use_no_memory_budget(
    database: Meta, stores: dict[str, FakeNode], alice: Caller
) -> None:
    async def work() -> None:
        slow = SlowBeginDatabase(database.database, upload_start.begin_all)
        gateway = Gateway(database, stores, slow)  # type: ignore[arg-type]
        batches = [
            asyncio.create_task(gateway.small_uploads.upload(alice.account_id, [SmallFile(request, b"12345")]))
            for request in (upload_request(alice, f"file{number}", 5) for number in range(MAX_CHUNKS_PER_ACCOUNT))
        ]
        await slow.holds.wait()
        await gateway.wait_for_free_budget()
        slow.go_on.set()
        assert [type(outcome) for (outcome,) in await asyncio.gather(*batches)] == [
            UploadResult
        ] * MAX_CHUNKS_PER_ACCOUNT

    asyncio.run(work())


class UnwritableNode(FakeNode):
    async def put(self, chunk: ChunkData) -> tuple[str, ...]:
        raise NodeUnavailable(node_id=self.name, reason="away")


def upload_by(route: str, gateway: Gateway, request: UploadRequest, content: bytes) -> UploadResult | CloudError:
    if route == "batch":
        return asyncio.run(gateway.small_uploads.upload(request.principal.account_id, [SmallFile(request, content)]))[0]
    try:
        return asyncio.run(gateway.uploads.upload(request, reader(split_into_pieces(content))))
    except CloudError as error:
        return error


@pytest.mark.parametrize("route", ["stream", "batch"])
def test_upload_is_confirmed_only_if_two_nodes_store_it(
    database: Meta, stores: dict[str, FakeNode], alice: Caller, route: str
) -> None:
    for failing_id, outcome in (("node1", UploadResult), ("node2", QuorumMissed)):
        stores[failing_id] = UnwritableNode(failing_id)
        request = upload_request(alice, "file", 5)
        assert isinstance(upload_by(route, Gateway(database, stores), request, b"12345"), outcome)
    holders = database.rows("SELECT node_id FROM copy JOIN extent USING (chunk_id) ORDER BY node_id")
    assert holders == [("node2",), ("node3",)]
    assert database.used(alice.account_id) == (5, 0)


@pytest.mark.parametrize("route", ["stream", "batch"])
def test_upload_is_confirmed_only_if_it_matches_its_declared_checksum(
    database: Meta, stores: dict[str, FakeNode], alice: Caller, route: str
) -> None:
    declared = (("SHA256", hashlib.sha256(b"right").hexdigest()),)
    request = replace(upload_request(alice, "file", 5), stated_checksums=declared)
    for content, outcome in ((b"right", UploadResult), (b"wrong", ChecksumWrong)):
        assert isinstance(upload_by(route, Gateway(database, stores), request, content), outcome)
    assert database.used(alice.account_id) == (5, 0)
