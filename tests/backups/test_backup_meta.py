"""Test that a backup is a consistent snapshot of the metadata, and that restoring it is atomic on both engines."""

from __future__ import annotations

import io
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.backups.backup_format import BackupHeader, BackupPacker, read
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.errors import BackupUnreadable, GatewayNotEmpty, NodeUnknown
from cloudgrpc.gateway.meta import schema, schema_steps
from cloudgrpc.gateway.meta.accounts.accounts import Caller
from cloudgrpc.gateway.meta.accounts.models import AdminKey
from cloudgrpc.gateway.meta.backups import backup, restore_mode, restoring
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.files import changes, copying
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.nodes.models import RemovedNode
from cloudgrpc.gateway.meta.payments.models import JoinedRequest
from cloudgrpc.gateway.meta.sharing import contacts, sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers.uploads import PlannedChunk
from support.metadata.backups import add_payment, another_database, back_up, find_faults, restore
from support.metadata.every_table import fill_empty_tables, read_tables
from support.metadata.meta_database import KEEP, LIMITS, Meta, plan
from support.metadata.migrations import backdate_backup
from support.metadata.plain_events import PlainEvent

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]


class RestoreInterruptedError(Exception):
    """Raised to interrupt a restore partway through."""


def fill(meta: Meta) -> Caller:
    """Create accounts with files, a share and a payment."""
    for node_id in ("n1", "n2"):
        meta.add_node(node_id)
    alice, bob = meta.enroll(), meta.enroll()
    outer = meta.mkdir(alice, "outer")
    inner = meta.mkdir(alice, "in ner é", outer)
    for name in (r"\N", r"\.", "back\\slash\\", "'\"{},"):  # characters that are special in SQLite or PostgreSQL
        meta.mkdir(alice, name, inner)
    meta.run(events.record, PlainEvent("copy.made", "line\nline\r\nand\ttab\\n \u2028\U0001f600"), by="")
    deep = meta.put(alice, "deep", 10, 20, on=("n1", "n2"), parent_id=inner)
    meta.put(alice, "deep", 7, parent_id=inner)  # a second version of the same file
    for entry_id in (inner, deep):
        meta.run(set_attributes, alice, entry_id, FileAttributes(1 - (1 << 63), 0o600), None)
    meta.put(alice, "empty", parent_id=outer)
    meta.run(copying.copy, alice, outer, CopyTarget("", "twin"), LIMITS, KEEP)
    meta.run(changes.trash, alice, meta.put(alice, "trashed", 3))
    meta.run(changes.purge, alice, meta.mkdir(alice, "purged"))
    meta.orphan(alice, on=("n1",))
    meta.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    meta.mark_copy_bad(meta.chunks_of(deep)[0], "n1")
    meta.compare("n2", new_id())  # a file on the node that isn't in the metadata
    paid = add_payment(meta, alice, PaymentState.COMPLETED)
    meta.run(lambda: JoinedRequest.create(account_id=alice.account_id, request_id="laptop", payment=paid))
    meta.run(lambda: AdminKey.create(name="grafana", role="view", digest="d", created_at=1, created_by="boss"))
    meta.run(lambda: RemovedNode.create(instance_id="gone", node_id="n0", removed_at=1))
    return alice


def kept(meta: Meta, **without: str) -> dict[str, list[dict[str, Any]]]:
    """Return the rows of every table that is backed up, like `read_tables`."""
    return meta.read(read_tables, backup.INCLUDED_TABLES, **without)


def parse_backup(data: bytes) -> Any:
    return list(read([data[:-32]]))


COLUMNS_CHANGED_BY_RESTORE = {
    "cluster": "restored_at backup_made_at last_event_number master_key_id digest_key_id fingerprint last_entry_number"
    " skipped_receipt_number",
    "node": "is_online offline_since_at inventory_at",
    "admin_key": "revoked_at",
    "payment": "looks look_at",
}


@pytest.mark.lengthy
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_backup_round_trips_on_both_engines(
    database: Meta, request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    fill(database)
    fill_empty_tables(database)
    before, data = kept(database, **COLUMNS_CHANGED_BY_RESTORE), back_up(database)
    made_at = parse_backup(data)[0].made_at
    with another_database(request, engine, tmp_path) as meta:
        restored = restore(meta, data)
        after = kept(meta, **COLUMNS_CHANGED_BY_RESTORE)
        (last,) = [row for row in after["event"] if row["kind"] == "cluster.restored"]
        after["event"].remove(last)
        assert after == before
        assert restored.cluster_id == before["cluster"][0]["cluster_id"]
        assert restored.rows == {name: len(rows) for name, rows in before.items()}
        assert meta.rows("SELECT count(*) FROM stray") == [(0,)]
        # The restored cluster doesn't trust old node states or admin keys, and event IDs continue where they left off.
        restore_state = meta.read(restore_mode.get_state)
        assert (restore_state.backup_made_at, bool(restore_state.restored_at)) == (made_at, True)
        assert meta.rows("SELECT count(*) FROM node WHERE is_online OR inventory_at IS NOT NULL") == [(0,)]
        assert meta.rows("SELECT count(*) FROM admin_key WHERE revoked_at IS NULL") == [(0,)]
        ids = [row["event_id"] for row in before["event"]]
        assert meta.run(lambda: Event.create(at=1, kind="next", message="m").event_id) > max(ids)
        # A backup of the restored database contains all of its rows.
        assert {name: len(rows) for name, rows in kept(meta).items()} == meta.read(
            backup.write, io.BytesIO(), "test"
        ).rows


@pytest.mark.lengthy
def test_final_backup_of_a_move_restores_its_extra_tables_on_the_other_engine(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fill(database)
    fill_empty_tables(database)
    extra_tables = {*backup.TABLES_WITH_KEYS, *backup.MOVE_ONLY_TABLES} - {*backup.INCLUDED_TABLES}
    before = database.read(read_tables, extra_tables)
    file = io.BytesIO()
    database.read(backup.write, file, "test", with_keys=True, is_last=True)
    with another_database(request, "sqlite" if database.is_postgres else "postgres", tmp_path) as meta:
        meta.run(restoring.restore, file, "boss", with_keys=True, is_move=True)
        assert meta.read(read_tables, extra_tables) == before


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.lengthy
def test_restoring_0_2_backup_applies_data_migration(
    request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    with another_database(request, "sqlite", tmp_path / "old") as old:
        alice, bob = old.enroll(), old.enroll()
        shared = old.mkdir(alice, "Reports")
        old.run(sharing.share, alice, shared, bob.email, Terms("write", None))
        old.put(bob, "film", 10, parent_id=old.mkdir(bob, "inner", old.mkdir(bob, "outer", shared)))
        old.put(alice, "own", 10, parent_id=old.mkdir(alice, "private"))
        old.sql("UPDATE entry SET mode = 511")
        old.sql("UPDATE version SET mode = 511, size_bytes = 9000000, wrapped_key = 'key'")
        data = backdate_backup(back_up(old), "0014_webdav")
    with another_database(request, engine, tmp_path / "new") as meta:
        restore(meta, data)
        assert [share.share_name for share in meta.read(sharing.list_received, bob, None, 10)[0]] == ["Reports"]
        assert meta.read(contacts.get_consent, bob.email, alice.email) == "accepted"
        tables = kept(meta)
    assert {row["name"] for row in tables["entry"] if row["is_foreign"]} == {"Reports", "outer", "inner"}
    assert {row["claimed_by"]: row["is_foreign"] for row in tables["version"]} == {
        alice.account_id: False,
        bob.account_id: True,
    }


@pytest.mark.lengthy
def test_restore_advances_event_number_so_existing_followers_miss_nothing(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fill(database)
    database.sql("UPDATE cluster SET last_event_number = 77")
    data = back_up(database)
    with another_database(request, "sqlite", tmp_path) as meta:
        restore(meta, data)
        assert meta.rows("SELECT last_event_number FROM cluster") == [(1_000_077,)]


def test_restored_node_must_register_again_because_its_address_may_have_changed(database, request, tmp_path):
    database.add_node("n1")
    data = back_up(database)
    with another_database(request, "sqlite", tmp_path) as meta:
        restore(meta, data)
        with pytest.raises(NodeUnknown):
            meta.run(nodes.record_heartbeat, "n1", "folder of n1", 0, 0, is_read_only=False)
        meta.add_node("n1")
        meta.run(nodes.record_heartbeat, "n1", "folder of n1", 0, 0, is_read_only=False)


def test_backup_excludes_secrets_and_sessions(database: Meta, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    alice = fill(database)
    database.verify_email(alice.email)
    assert database.rows("SELECT 1 FROM session, proof")
    tables = {part.heading.table for part in parse_backup(back_up(database))[1:]}
    assert not tables & {"session", "proof", "otp_challenge", "pace", "lease"}


@pytest.mark.lengthy
def test_upload_in_progress_is_aborted_by_restore(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice = fill(database)
    upload_id = database.begin(alice, "half", 100, request_id="again")
    sent = database.send(upload_id, 0, 60, on=("n1",))
    database.run(plan, upload_id, PlannedChunk(1, new_id()))
    assert database.used(alice.account_id)[1] == 100
    data = back_up(database)
    with another_database(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        assert meta.rows(f"SELECT state, request_id FROM upload WHERE upload_id = '{upload_id}'") == [
            ("abandoned", None)
        ]
        assert meta.used(alice.account_id) == meta.recount_usage(alice.account_id)
        assert meta.used(alice.account_id)[1] == 0
        # The upload's chunk is still tracked, and its grace period starts at the time of the restore.
        assert (meta.unreferenced_at(sent) or 0) >= (meta.read(restore_mode.get_state).restored_at or 0)
        assert meta.state(sent, "n1") == "good"


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.lengthy
def test_truncated_or_interrupted_restore_changes_nothing(
    request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    """Also cover files that are truncated or fail inside the transaction, after the checksum check."""
    with another_database(request, "sqlite", tmp_path / "source") as meta:
        fill(meta)
        data = back_up(meta)
    with another_database(request, engine, tmp_path) as meta:
        fresh = meta.digest()
        for tenth in range(10):
            cut = data[: len(data) * tenth // 10]
            with pytest.raises(BackupUnreadable):
                restore(meta, cut)
            with pytest.raises(BackupUnreadable):
                meta.run(restoring.restore, io.BytesIO(cut), "boss")
            with pytest.raises(RestoreInterruptedError):
                meta.run(restoring.restore, FailingBackupFile(data, tenth), "boss")
            assert meta.digest() == fresh
        restore(meta, data)
        assert meta.digest() != fresh


@pytest.mark.usefixtures("postgres")
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_writes_from_other_gateways_wait_for_restore_to_finish(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fill(database)
    file = BlockingBackupFile(back_up(database))
    with another_database(request, "postgres", tmp_path) as meta, ThreadPoolExecutor() as gateways:
        # As on a running gateway, the statement is already prepared, so it takes its snapshot before it waits.
        meta.race([lambda: events.assign_numbers(1000)] * 6)
        restored = gateways.submit(meta.run, restoring.restore, file, "boss")
        assert file.is_read.wait(20)
        numbered = gateways.submit(meta.run, events.assign_numbers, 1000)
        waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()"
        while not meta.rows(waiting):
            assert not numbered.done()
        assert meta.read(restore_mode.get_state).restored_at is None, "who only looks does not wait"
        assert meta.rows("SELECT 1 FROM node, account") == [], "the status and the health check don't wait"
        file.may_end.set()
        assert restored.result(20).rows["account"] == 2
        numbered_count, last = numbered.result(20)
        assert numbered_count > 0
        assert last > 1_000_000


class BlockingBackupFile(io.BytesIO):
    """A backup file whose reads block until `may_end` is set."""

    def __init__(self, data: bytes) -> None:
        super().__init__(data)
        self.is_read, self.may_end = threading.Event(), threading.Event()

    def read(self, size: int | None = -1) -> bytes:
        self.is_read.set()
        assert self.may_end.wait(20)
        return super().read(size)


class FailingBackupFile(io.BytesIO):
    """A backup file that raises an error after the given number of tenths has been read."""

    def __init__(self, data: bytes, tenth: int) -> None:
        super().__init__(data)
        self._step = -(-len(data) // 10)
        self._left = tenth

    def read(self, _size: int | None = -1) -> bytes:
        self._left -= 1
        if self._left < 0:
            raise RestoreInterruptedError
        return super().read(self._step)


@pytest.mark.parametrize("what", ["accounts", "nodes", "payments"])
def test_restore_rejects_non_empty_gateway_and_changes_nothing(database: Meta, what: str) -> None:
    if what == "nodes":
        database.add_node("n1")
    elif what == "payments":
        add_payment(database, Caller("a", "a@example.org", "A", "root", 1, "s", 1, None), PaymentState.FAILED)
    else:
        database.enroll()
        database.sql("DELETE FROM node")
    data, before = back_up(database), database.digest()
    with pytest.raises(GatewayNotEmpty, match=what):
        restore(database, data)
    assert database.digest() == before


@pytest.mark.parametrize(
    ("lines", "word"),
    [
        ([{"table": "session", "columns": ["digest"]}, ["x"]], "session"),
        ([{"table": "account", "columns": ["account_id", "wings"]}, ["x", 2]], "account"),
        ([{"table": "account", "columns": ["account_id"]}, ["x"]], "inconsistent"),
        (
            [{"table": "copy", "columns": ["chunk_id", "node_id", "state", "created_at"]}, ["a", "b", "good", 1]],
            "inconsistent",
        ),
        ([{"table": "account", "columns": ["account_id"]}, ["x", "y"]], "columns"),
        ([], "which cluster"),
    ],
)
def test_restore_rejects_well_formed_backup_with_invalid_contents(database: Meta, lines: list[Any], word: str) -> None:
    fresh = database.digest()
    packer, counts = BackupPacker(), {line["table"]: 0 for line in lines if isinstance(line, dict)}
    counts |= {name: sum(isinstance(line, list) for line in lines) for name in counts}
    header = BackupHeader(1, "9", schema_steps.list_names(), "c", 1, "sqlite")
    with pytest.raises(BackupUnreadable, match=word):
        restore(database, packer.pack([header, *lines, {"rows": counts}]) + packer.finish())
    assert database.digest() == fresh


@pytest.mark.lengthy
@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_restore_rejects_newer_schema_and_accepts_older_schema(
    request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    # A restore changes the query planner's statistics, so don't use the database that other tests share.
    with another_database(request, engine, tmp_path) as meta:
        check_schemas(meta)


def check_schemas(database: Meta) -> None:
    steps = database.read(schema.list_applied_migrations)
    for backup_steps, columns in ((["0099_wings", *steps], []), (steps[:-1], ["last_event_number", "restored_at"])):
        packer = BackupPacker()
        header = {"cloudgrpc_backup": 1, "program": "9", "schema": backup_steps, "cluster_id": "old", "made_at": 5}
        heading = {"table": "cluster", "columns": ["cluster_id", "created_at"]}
        packed = packer.pack([header | {"engine": "sqlite"}, heading, ["old", 3], {"rows": {"cluster": 1}}])
        data = packed + packer.finish()
        if columns:
            assert restore(database, data).cluster_id == "old"
        else:
            with pytest.raises(BackupUnreadable, match="0099_wings"):
                restore(database, data)


def count_rows(data: bytes) -> int:
    """Return the number of rows in a backup."""
    return sum(len(part.rows) for part in parse_backup(data)[1:])


def take_differing_backups(database: Meta, errors: list[BaseException]) -> list[bytes]:
    """Take backups until the last one has more rows than the first, or a writer fails."""
    backups = [back_up(database) for _ in range(3)]
    while not errors and count_rows(backups[0]) >= count_rows(backups[-1]):
        backups[-1] = back_up(database)
    return backups


@pytest.mark.lengthy
def test_backup_during_concurrent_writes_is_consistent(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    people = [database.enroll() for _ in range(3)]
    for person in people:
        for number in range(5):
            database.put(person, f"first {number}", 10)
    stop = threading.Event()
    errors: list[BaseException] = []

    def write(person: Caller) -> None:
        number = 0
        while not stop.is_set():
            try:
                file_id = database.put(person, f"file {number % 7}", 10, 20)
                database.begin(person, "half", 5)
                if number % 3 == 0:
                    database.run(changes.purge, person, file_id)
            except BaseException as error:  # noqa: BLE001 - reported at the end
                errors.append(error)
                return
            number += 1

    writers = [threading.Thread(target=write, args=(person,)) for person in people]
    for writer in writers:
        writer.start()
    try:
        backups = take_differing_backups(database, errors)
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    assert not errors
    for number, data in enumerate(backups):
        with another_database(request, "sqlite", tmp_path / str(number)) as meta:
            restore(meta, data)
            assert find_faults(meta) == []
