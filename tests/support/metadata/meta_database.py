"""Open a metadata database for tests on either engine, with helpers that create accounts, nodes and files."""

from __future__ import annotations

import asyncio
import itertools
import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from cloudgrpc import config
from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.core.nodes.node_registration import NodeRegistration
from cloudgrpc.core.nodes.peers import PeerInfo
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.actions.large_operations import LargeOperations
from cloudgrpc.gateway.meta import db as meta_db
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import accounts
from cloudgrpc.gateway.meta.accounts.accounts import Caller, NewSession
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, large_deletions, purging, totals, tree
from cloudgrpc.gateway.meta.files.models import Entry, Extent, Version
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.postgres_slots import MAX_CONNECTIONS
from cloudgrpc.gateway.meta.replication import consistency, copies, orphans, spread
from cloudgrpc.gateway.meta.replication.models import Chunk, Copy
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk, StoredChunk, UploadRequest

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from pathlib import Path

    import pytest

    from cloudgrpc.core.replication.repair import UnderReplicatedChunk
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.folder_copies import Draft
    from cloudgrpc.gateway.meta.transfers.uploads import UploadResult
    from support.servers.postgres import Database as PostgresDatabase
    from support.servers.postgres import Postgres

P = ParamSpec("P")
T = TypeVar("T")

SECOND = 1_000_000
HOUR = 3600 * SECOND
GB = 1 << 30
MIME = "text/plain"
LIMITS = tree.DriveLimits(max_depth=100, max_path_bytes=4096)
KEEP = 10  # versions kept of each file
INVALID_IDS = ["f" * 32, "nonsense", "a\0b", "'; --", "é" * 5000]
NUMBERS = itertools.count(1)
MASTER_KEYS = MasterKeys({"0a0a0a0a": b"\x0a" * 32}, "0a0a0a0a")


class Meta:
    """An open metadata database, for tests without an event loop."""

    def __init__(self, database: Database) -> None:
        self.database = database

    def run(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run the function in one transaction."""
        return self.database.call(function, *args, **kwargs)

    def read(self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Run the function on a read snapshot."""
        return asyncio.run(self.database.read(function, *args, **kwargs))

    def run_copying(self, request: Callable[[Draft | None], T]) -> T:
        """Run a request that may copy a large folder, as `LargeOperations.run_copying` does."""
        return asyncio.run(LargeOperations(self.database, LIMITS, Jobs(self.database)).run_copying(request))

    def race(self, works: Iterable[Callable[[], Any]]) -> list[Any]:
        """Run the functions concurrently, each in its own transaction.

        Return their results and exceptions in the order of `works`. On PostgreSQL, all transactions are opened before
        the first function runs, unless there aren't enough connections.
        """
        functions = list(works)
        start = threading.Barrier(len(functions)) if self.is_postgres and len(functions) <= MAX_CONNECTIONS else None

        async def all_at_once() -> list[Any]:
            runs = (self.database.run(_with_barrier(work, start)) for work in functions)
            return await asyncio.gather(*runs, return_exceptions=True)

        return asyncio.run(all_at_once())

    def rows(self, sql: str) -> list[tuple[Any, ...]]:
        return self.run(lambda: self.database.engine.execute_sql(sql).fetchall())  # type: ignore[no-untyped-call]

    def sql(self, sql: str) -> None:
        self.run(lambda: self.database.engine.execute_sql(sql))  # type: ignore[no-untyped-call]

    @property
    def is_postgres(self) -> bool:
        return meta_db.is_postgres()

    def close(self) -> None:
        self.database.close()

    def digest(self) -> dict[str, list[tuple[Any, ...]]]:
        """Return all rows by table, so that a test can compare them before and after a call."""
        names = self.run(self.database.engine.get_tables)  # type: ignore[no-untyped-call]
        return {name: sorted(self.rows(f"SELECT * FROM {name}"), key=repr) for name in names}

    def events(self, kind: str) -> int:
        return self.run(Event.select().where(Event.kind == kind).count)

    def age(self, table: str, column: str, micros: int, where: str = "1 = 1") -> None:
        """Move the timestamps in a column back by `micros`, as if that much time had passed."""
        self.sql(f"UPDATE {table} SET {column} = {column} - {micros} WHERE {where}")

    # Accounts

    def verify_email(self, email: str, peer: str = "peer") -> str:
        """Verify an email address, and return the digest of the verification proof."""
        return self.run(_verify_email, email, peer)

    def enroll(self, quota: int = GB) -> Caller:
        """Create an account with a quota in bytes, and register a node to store its data."""

        def work() -> Caller:
            nodes.register(node_registration("pool", capacity=1 << 60))
            address = f"person{next(NUMBERS)}@example.org"
            return accounts.enroll(
                address, "A Person", _verify_email(address, "peer"), session(), OvercommitPolicy(quota, 1, 1.0)
            )

        return self.run(work)

    def used(self, account_id: str) -> tuple[int, int]:
        """Return the used and reserved bytes recorded in the account's row."""
        account = self.run(Account.get_by_id, account_id)
        return account.used_bytes, account.reserved_bytes

    def recount_usage(self, account_id: str) -> tuple[int, int]:
        """Recalculate the used and reserved bytes from the account's files and uploads."""
        return self.run(_count_usage, account_id)

    # Nodes

    def add_node(self, node_id: str, *, instance_id: str = "", capacity: int = GB) -> int:
        return self.run(nodes.register, node_registration(node_id, instance_id, capacity))

    def set_offline(self, node_id: str, for_us: int = 0) -> None:
        self.sql(
            f"UPDATE node SET is_online = FALSE, offline_since_at = {self.run(now) - for_us} "
            f"WHERE node_id = '{node_id}'"
        )

    # Files

    def begin(self, person: Caller, name: str, size: int, **options: Any) -> str:
        """Begin an upload with no planned chunks, and return its ID."""
        return self.run(_begin, upload_request(person, name, size, **options))

    def send(self, upload_id: str, position: int, length: int, on: Iterable[str] = ("pool",)) -> str:
        """Record a chunk of the upload as stored on the given nodes, and return the chunk's ID."""
        return self.run(_send, upload_id, position, length, tuple(on))

    def commit(self, upload_id: str, quorum: int = 1, keep: int = KEEP) -> UploadResult:
        return self.run(upload_commit.commit, upload_id, [], "blake3:00", quorum, keep)

    def put(self, person: Caller, name: str, *lengths: int, on: Iterable[str] = ("pool",), parent_id: str = "") -> str:
        """Upload a file with the given chunk lengths to the given nodes, and return its ID."""
        return self.run(put_file, person, name, *lengths, on=on, parent_id=parent_id)

    def mkdir(self, person: Caller, name: str, parent_id: str = "") -> str:
        """Create a folder, and return its ID."""
        return self.run(changes.make_folder, person, parent_id, name, LIMITS).folder_id

    def check_consistency(self, *people: Caller) -> None:
        """Check the accounts' recorded storage usage against a recount.

        Then sweep deleted entries, and check that a chunk is marked as unreferenced if and only if no file uses it.
        """
        for person in people:
            assert self.used(person.account_id) == self.recount_usage(person.account_id)
        assert not self.run(consistency.check_accounts, "").faults
        assert not self.run(consistency.check_entries, "").faults
        assert all(
            key == sort_key(name) for name, key in self.rows("SELECT name, sort_key FROM entry WHERE name <> ''")
        )
        self.check_totals()
        self.sweep()
        referenced = {chunk_id for (chunk_id,) in self.rows("SELECT chunk_id FROM extent")}
        assert referenced == {
            chunk_id for (chunk_id,) in self.rows("SELECT chunk_id FROM chunk WHERE unreferenced_at IS NULL")
        }

    def check_totals(self) -> None:
        """Check drive totals and photo modification times against the rows they're derived from."""
        query = """SELECT drive_total.* FROM drive_total JOIN account USING (account_id)
            WHERE root_id <> '' AND item_count <> 0"""
        recorded = sorted(self.rows(query))
        self.run(totals.recount)
        assert recorded == sorted(self.rows(query))
        assert not self.rows(
            """SELECT 1 FROM media JOIN version USING (version_id) JOIN entry USING (version_id)
            WHERE purged_at IS NULL AND ABS(changed_at - COALESCE(version.modified_ns / 1000, modified_at)) > 1"""
        )

    def sweep(self) -> None:
        """Delete all rows of permanently deleted entries."""
        while contents := self.run(large_deletions.count_next):
            self.run(large_deletions.finish, contents)
        while self.run(purging.sweep, 1000):
            pass

    def chunks_of(self, file_id: str) -> list[str]:
        """Return the chunk IDs of all versions of a file."""
        query = Extent.select(Extent.chunk).join(Version).where(Version.entry == file_id).order_by(Extent.position)
        return [chunk_id for (chunk_id,) in self.run(meta_db.rows, query)]

    def orphan(self, person: Caller, *, on: Iterable[str] = ("pool",)) -> str:
        """Create a chunk that no file references any more, and return its ID."""
        file_id = self.put(person, f"gone{next(NUMBERS)}", 1, on=on)
        (chunk_id,) = self.chunks_of(file_id)
        self.run(changes.purge, person, file_id)
        self.sweep()
        return chunk_id

    def mark_copy_bad(self, chunk_id: str, node_id: str) -> None:
        """Mark the chunk's copy on this node as bad."""
        assert self.run(copies.mark_bad, chunk_id, node_id, "test")

    def state(self, chunk_id: str, node_id: str) -> str | None:
        copy = self.run(Copy.get_or_none, (Copy.chunk == chunk_id) & (Copy.node == node_id))
        return copy.state if copy else None

    def unreferenced_at(self, chunk_id: str) -> int | None:
        at: int | None = self.run(Chunk.get_by_id, chunk_id).unreferenced_at
        return at

    def compare(
        self, node_id: str, *listed: str, listed_at: int | None = None, wanted: int = 1
    ) -> orphans.InventoryFindings:
        """Compare a node's full chunk list with the metadata, as a single page."""
        at = self.run(now) if listed_at is None else listed_at
        return self.run(orphans.record_differences, node_id, sorted(listed), ("", ""), at, wanted)


@contextmanager
def sealing_with(keys: MasterKeys | None) -> Iterator[None]:
    """Use these master keys temporarily. If `keys` is None, new content is stored unencrypted."""
    sealing.bind((lambda: keys) if keys else None)
    try:
        yield
    finally:
        sealing.bind(lambda: MASTER_KEYS)


def shortages(factor: int, delay_us: int, limit: int) -> list[UnderReplicatedChunk]:
    """Survey all copies, and return the under-replicated chunks."""
    return copies.find_shortages(spread.take_survey(factor, delay_us), limit)


def put_file(person: Caller, name: str, *lengths: int, on: Iterable[str] = ("pool",), parent_id: str = "") -> str:
    """Upload a file like `Meta.put`, but inside the current transaction."""
    upload_id = _begin(upload_request(person, name, sum(lengths), parent_id=parent_id))
    # Record all chunks in one call, because PostgreSQL slows down each time a transaction updates the same row.
    stored = [_planned_chunk(upload_id, position, length, tuple(on)) for position, length in enumerate(lengths)]
    uploads.record_progress(upload_id, stored, [], HOUR)
    return upload_commit.commit(upload_id, [], "blake3:00", 1, KEEP).file_id


def upload_request(
    person: Caller,
    name: str,
    size: int,
    *,
    parent_id: str = "",
    request_id: str = "",
    mime_type: str = MIME,
    link_id: str = "",
) -> UploadRequest:
    return UploadRequest(person, parent_id, name, size, mime_type, request_id, link_id=link_id)


def plan(upload_id: str, planned: PlannedChunk) -> None:
    """Record a chunk's ID before the chunk is sent, as `upload_start.begin` and `uploads.record_progress` do."""
    uploads.plan_chunks(upload_id, [planned])


def session(peer: str = "peer", valid_us: int = HOUR) -> NewSession:
    return NewSession(new_id(), valid_us, visitor(peer))


def visitor(peer: str = "peer") -> PeerInfo:
    return PeerInfo(peer, "192.0.2.7", "a test")


def node_registration(node_id: str, instance_id: str = "", capacity: int = GB) -> NodeRegistration:
    return NodeRegistration(node_id, instance_id or f"folder of {node_id}", "127.0.0.1", 9001, capacity, 0, 0, 1)


def database_settings(database: PostgresDatabase) -> config.Database:
    return config.Database(
        host=database.host, port=database.port, name=database.name, user=database.user, password=database.password
    )


@contextmanager
def opened(settings: config.Database, folder: Path) -> Iterator[Meta]:
    """Open a database without touching its schema. A process can have only one open metadata database at a time."""
    meta = Meta(meta_db.open_database(settings, folder))
    try:
        yield meta
    finally:
        meta.close()


def _verify_email(email: str, peer: str) -> str:
    proof = new_id()
    accounts.issue_code(email, "code", [], visitor(peer))
    accounts.verify_code(email, "code", proof, [], visitor(peer))
    return proof


def _begin(request: UploadRequest) -> str:
    upload_id = new_id()
    assert isinstance(upload_start.begin(upload_id, request, [], HOUR, LIMITS), upload_start.StartedUpload)
    return upload_id


def _send(upload_id: str, position: int, length: int, on: tuple[str, ...]) -> str:
    stored = _planned_chunk(upload_id, position, length, on)
    uploads.record_progress(upload_id, [stored], [], HOUR)
    return stored.chunk_id


def _planned_chunk(upload_id: str, position: int, length: int, on: tuple[str, ...]) -> StoredChunk:
    """Plan a new chunk, and return an acknowledgement that the given nodes have stored it."""
    chunk_id = new_id()
    plan(upload_id, PlannedChunk(position, chunk_id))
    return StoredChunk(chunk_id, length, f"sum-{chunk_id}", on)


def _with_barrier(work: Callable[[], Any], start: threading.Barrier | None) -> Callable[[], Any]:
    waits = [start] if start else []  # a retried transaction must not wait again

    def run() -> Any:
        if waits:
            waits.pop().wait(20)
        return work()

    return run


def _count_usage(account_id: str) -> tuple[int, int]:
    """Count an account's bytes, ignoring permanently deleted entries even if their rows still exist."""
    kept = (Entry.account == account_id) & Entry.parent.is_null() & Entry.purged_at.is_null()
    open_uploads = Upload.select().where((Upload.account == account_id) & (Upload.state == "open"))
    return sum(tree.sum_subtree_bytes(kept).values()), sum(upload.size_bytes for upload in open_uploads)


@contextmanager
def fresh_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a new PostgreSQL database with the schema and no data, and drop it afterwards."""
    database = postgres.fresh_database()
    with opened(database_settings(database), tmp_path_factory.mktemp("unused")) as meta:
        meta.run(schema.migrate)
        yield meta
    postgres.drop(database)
