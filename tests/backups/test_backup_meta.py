"""Test that a backup is a consistent snapshot of the metadata, and that restoring it is atomic on both engines."""

from __future__ import annotations

import io
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.database.backup_format import Packer, read
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.payments.payment_states import State
from cloudgrpc.errors import BackupUnreadable, GatewayNotEmpty
from cloudgrpc.meta import schema
from cloudgrpc.meta.accounts.accounts import Caller
from cloudgrpc.meta.accounts.models import AdminKey
from cloudgrpc.meta.database import backup, restore_mode, restoring
from cloudgrpc.meta.events import events
from cloudgrpc.meta.events.models import Event
from cloudgrpc.meta.files import changes, copying
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.nodes.models import RemovedNode
from cloudgrpc.meta.payments.models import JoinedRequest
from cloudgrpc.meta.sharing import contacts, sharing
from cloudgrpc.meta.sharing.sharing import Terms
from cloudgrpc.meta.transfers.uploads import Planned
from support.metadata.backups import another, back_up, faults_of, pay, restore
from support.metadata.meta_database import KEEP, LIMITS, Meta, plan
from support.metadata.plain_events import Plain

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick


class BrokenOffError(Exception):
    """Raised to interrupt a restore partway through."""


def fill(meta: Meta) -> Caller:
    """Create rows in every table that is backed up."""
    for node_id in ("n1", "n2"):
        meta.add_node(node_id)
    alice, bob = meta.enroll(), meta.enroll()
    outer = meta.mkdir(alice, "outer")
    inner = meta.mkdir(alice, "in ner é", outer)
    for name in (r"\N", r"\.", "back\\slash\\", "'\"{},"):  # characters that are special in SQLite or PostgreSQL
        meta.mkdir(alice, name, inner)
    meta.run(events.record, Plain("copy.made", "line\nline\r\nand\ttab\\n \u2028\U0001f600"), by="")
    deep = meta.put(alice, "deep", 10, 20, on=("n1", "n2"), parent_id=inner)
    meta.put(alice, "deep", 7, parent_id=inner)  # a second version of the same file
    for entry_id in (inner, deep):
        meta.run(set_attributes, alice, entry_id, Attributes(1 - (1 << 63), 0o600), None)
    meta.put(alice, "empty", parent_id=outer)
    meta.run(copying.copy, alice, outer, CopyTo("", "twin"), LIMITS, KEEP)
    meta.run(changes.trash, alice, meta.put(alice, "trashed", 3))
    meta.run(changes.purge, alice, meta.mkdir(alice, "purged"))
    meta.orphan(alice, on=("n1",))
    meta.run(sharing.share, alice, outer, bob.email, Terms("write", None))
    meta.lose(meta.chunks_of(deep)[0], "n1")
    meta.compare("n2", new_id())  # a file on the node that isn't in the metadata
    paid = pay(meta, alice, State.COMPLETED)
    meta.run(lambda: JoinedRequest.create(account_id=alice.account_id, request_id="laptop", payment=paid))
    meta.run(lambda: AdminKey.create(name="grafana", role="view", digest="d", created_at=1, created_by="boss"))
    meta.run(lambda: RemovedNode.create(instance_id="gone", node_id="n0", removed_at=1))
    return alice


def kept(meta: Meta, **without: str) -> dict[str, list[dict[str, Any]]]:
    """Return the rows of every table that is backed up, by table name.

    `without` maps a table name to a space-separated list of columns to omit.
    """

    def rows() -> dict[str, list[dict[str, Any]]]:
        found = {}
        for table in backup.KEPT:
            dropped = without.get(backup.name_of(table), "").split()
            query: Any = table.select().dicts()
            told = [{key: value for key, value in row.items() if key not in dropped} for row in query]
            found[backup.name_of(table)] = sorted(told, key=repr)
        return found

    return meta.read(rows)


def told(data: bytes) -> Any:
    return list(read([data[:-32]]))


CHANGED = {
    "cluster": "restored_at backup_made_at last_event_number master_key_id digest_key_id fingerprint last_entry_number"
    " skipped_receipt_number",
    "node": "is_online offline_since_at inventory_at",
    "admin_key": "revoked_at",
    "payment": "looks look_at",
}


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_what_was_backed_up_comes_back_on_either_engine(
    database: Meta, request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    fill(database)
    before, data = kept(database, **CHANGED), back_up(database)
    made_at = told(data)[0].made_at
    with another(request, engine, tmp_path) as meta:
        restored = restore(meta, data)
        after = kept(meta, **CHANGED)
        (last,) = [row for row in after["event"] if row["kind"] == "cluster.restored"]
        after["event"].remove(last)
        assert after == before
        assert restored.cluster_id == before["cluster"][0]["cluster_id"]
        assert restored.rows == {name: len(rows) for name, rows in before.items()}
        assert all(rows for rows in before.values() if rows != before["upload_chunk"] and rows != before["receipt"])
        assert meta.rows("SELECT count(*) FROM stray") == [(0,)]
        # The restored cluster doesn't trust old node states or admin keys, and event IDs continue where they left off.
        stands = meta.read(restore_mode.state)
        assert (stands.backup_made_at, bool(stands.restored_at)) == (made_at, True)
        assert meta.rows("SELECT count(*) FROM node WHERE is_online OR inventory_at IS NOT NULL") == [(0,)]
        assert meta.rows("SELECT count(*) FROM admin_key WHERE revoked_at IS NULL") == [(0,)]
        ids = [row["event_id"] for row in before["event"]]
        assert meta.run(lambda: Event.create(at=1, kind="next", message="m").event_id) > max(ids)
        # A backup of the restored database contains all of its rows.
        assert {name: len(rows) for name, rows in kept(meta).items()} == meta.read(
            backup.write, io.BytesIO(), "test"
        ).rows


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.lengthy
def test_a_backup_of_version_0_2_gets_what_the_migration_fills_in(
    request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    with another(request, "sqlite", tmp_path / "old") as old:
        alice, bob = old.enroll(), old.enroll()
        shared = old.mkdir(alice, "Reports")
        old.run(sharing.share, alice, shared, bob.email, Terms("write", None))
        old.put(bob, "film", 10, parent_id=old.mkdir(bob, "inner", old.mkdir(bob, "outer", shared)))
        old.put(alice, "own", 10, parent_id=old.mkdir(alice, "private"))
        old.sql("UPDATE entry SET mode = 511, is_foreign = FALSE")
        old.sql("UPDATE version SET mode = 511, is_foreign = FALSE, size_bytes = 9000000, wrapped_key = 'key'")
        old.sql("UPDATE share SET name = ''")
        old.sql("DELETE FROM share_name")
        old.sql("DELETE FROM contact")
        old.sql("UPDATE share SET consent = 'accepted'")
        old.sql("DELETE FROM schema_step WHERE name >= '0015'")
        data = back_up(old)
    with another(request, engine, tmp_path / "new") as meta:
        restore(meta, data)
        assert [one.share_name for one in meta.read(sharing.with_me, bob, None, 10)[0]] == ["Reports"]
        assert meta.read(contacts.consent, bob.email, alice.email) == "accepted"
        found = kept(meta)
    assert {row["name"] for row in found["entry"] if row["is_foreign"]} == {"Reports", "outer", "inner"}
    assert {row["claimed_by"]: row["is_foreign"] for row in found["version"]} == {
        alice.account_id: False,
        bob.account_id: True,
    }


def test_followers_of_before_the_loss_pass_nothing_over(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fill(database)
    database.sql("UPDATE cluster SET last_event_number = 77")
    data = back_up(database)
    with another(request, "sqlite", tmp_path) as meta:
        restore(meta, data)
        assert meta.rows("SELECT last_event_number FROM cluster") == [(1_000_077,)]


def test_a_backup_holds_no_secrets_and_nobody_is_signed_in(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice = fill(database)
    database.prove(alice.email)
    assert database.rows("SELECT 1 FROM session, proof")
    tables = {part.heading.table for part in told(back_up(database))[1:]}
    assert not tables & {"session", "proof", "otp_challenge", "pace", "lease"}


def test_an_upload_under_way_comes_back_abandoned(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    alice = fill(database)
    upload_id = database.begin(alice, "half", 100, request_id="again")
    sent = database.send(upload_id, 0, 60, on=("n1",))
    database.run(plan, upload_id, Planned(1, new_id()))
    assert database.used(alice.account_id)[1] == 100
    data = back_up(database)
    with another(request, "postgres" if database.is_postgres else "sqlite", tmp_path) as meta:
        restore(meta, data)
        assert meta.rows(f"SELECT state, request_id FROM upload WHERE upload_id = '{upload_id}'") == [
            ("abandoned", None)
        ]
        assert meta.used(alice.account_id) == meta.counted(alice.account_id)
        assert meta.used(alice.account_id)[1] == 0
        # The upload's chunk is still tracked, and its grace period starts at the time of the restore.
        assert (meta.unreferenced_at(sent) or 0) >= (meta.read(restore_mode.state).restored_at or 0)
        assert meta.state(sent, "n1") == "good"


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.lengthy
def test_what_is_cut_or_breaks_off_changes_nothing(request: pytest.FixtureRequest, engine: str, tmp_path: Path) -> None:
    """Also cover files that are truncated or fail inside the transaction, after the checksum check."""
    with another(request, "sqlite", tmp_path / "source") as meta:
        fill(meta)
        data = back_up(meta)
    with another(request, engine, tmp_path) as meta:
        fresh = meta.digest()
        for tenth in range(10):
            cut = data[: len(data) * tenth // 10]
            with pytest.raises(BackupUnreadable):
                restore(meta, cut)
            with pytest.raises(BackupUnreadable):
                meta.run(restoring.restore, io.BytesIO(cut), "boss")
            with pytest.raises(BrokenOffError):
                meta.run(restoring.restore, BreaksOff(data, tenth), "boss")
            assert meta.digest() == fresh
        restore(meta, data)
        assert meta.digest() != fresh


@pytest.mark.usefixtures("postgres")
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_the_work_of_other_gateways_waits_for_the_end_of_a_restore(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    fill(database)
    file = Waits(back_up(database))
    with another(request, "postgres", tmp_path) as meta, ThreadPoolExecutor() as gateways:
        restored = gateways.submit(meta.run, restoring.restore, file, "boss")
        assert file.is_read.wait(20)
        numbered = gateways.submit(meta.run, events.number, 1000)
        waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = current_database()"
        while not meta.rows(waiting):
            assert not numbered.done()
        assert meta.read(restore_mode.state).restored_at is None, "who only looks does not wait"
        assert meta.rows("SELECT 1 FROM node, account") == [], "the status and the health check don't wait"
        file.may_end.set()
        assert restored.result(20).rows["account"] == 2
        given, last = numbered.result(20)
        assert given > 0
        assert last > 1_000_000


class Waits(io.BytesIO):
    """A backup file whose reads block until `may_end` is set."""

    def __init__(self, data: bytes) -> None:
        super().__init__(data)
        self.is_read, self.may_end = threading.Event(), threading.Event()

    def read(self, size: int | None = -1) -> bytes:
        self.is_read.set()
        assert self.may_end.wait(20)
        return super().read(size)


class BreaksOff(io.BytesIO):
    """A backup file that raises an error after the given number of tenths has been read."""

    def __init__(self, data: bytes, tenth: int) -> None:
        super().__init__(data)
        self._step = -(-len(data) // 10)
        self._left = tenth

    def read(self, _size: int | None = -1) -> bytes:
        self._left -= 1
        if self._left < 0:
            raise BrokenOffError
        return super().read(self._step)


@pytest.mark.parametrize("what", ["accounts", "nodes", "payments"])
def test_a_gateway_that_holds_anything_is_left_alone(database: Meta, what: str) -> None:
    if what == "nodes":
        database.add_node("n1")
    elif what == "payments":
        pay(database, Caller("a", "a@example.org", "A", "root", 1, "s", 1, None), State.FAILED)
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
def test_a_whole_file_of_other_things_is_refused(database: Meta, lines: list[Any], word: str) -> None:
    fresh = database.digest()
    packer, counts = Packer(), {line["table"]: 0 for line in lines if isinstance(line, dict)}
    counts |= {name: sum(isinstance(line, list) for line in lines) for name in counts}
    header = {"cloudgrpc_backup": 1, "program": "9", "schema": [], "cluster_id": "c", "made_at": 1, "engine": "sqlite"}
    with pytest.raises(BackupUnreadable, match=word):
        restore(database, packer.pack([header, *lines, {"rows": counts}]) + packer.finish())
    assert database.digest() == fresh


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_a_backup_of_a_newer_schema_is_refused_and_one_of_an_older_taken(
    request: pytest.FixtureRequest, engine: str, tmp_path: Path
) -> None:
    # A restore changes the query planner's statistics, so don't use the database that other tests share.
    with another(request, engine, tmp_path) as meta:
        check_schemas(meta)


def check_schemas(database: Meta) -> None:
    steps = database.read(schema.steps)
    for told_steps, columns in ((["0099_wings", *steps], []), (steps[:-1], ["last_event_number", "restored_at"])):
        packer = Packer()
        header = {"cloudgrpc_backup": 1, "program": "9", "schema": told_steps, "cluster_id": "old", "made_at": 5}
        heading = {"table": "cluster", "columns": ["cluster_id", "created_at"]}
        packed = packer.pack([header | {"engine": "sqlite"}, heading, ["old", 3], {"rows": {"cluster": 1}}])
        data = packed + packer.finish()
        if columns:
            assert restore(database, data).cluster_id == "old"
        else:
            with pytest.raises(BackupUnreadable, match="0099_wings"):
                restore(database, data)


def size_of(data: bytes) -> int:
    """Return the number of rows in a backup."""
    return sum(len(part.rows) for part in told(data)[1:])


def some_that_differ(database: Meta, faults: list[BaseException]) -> list[bytes]:
    """Take backups until the last one has more rows than the first, or a writer fails."""
    taken = [back_up(database) for _ in range(3)]
    while not faults and size_of(taken[0]) >= size_of(taken[-1]):
        taken[-1] = back_up(database)
    return taken


@pytest.mark.lengthy
def test_a_backup_taken_while_people_write_is_of_one_moment(
    database: Meta, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    people = [database.enroll() for _ in range(3)]
    for person in people:
        for number in range(5):
            database.put(person, f"first {number}", 10)
    stop = threading.Event()
    faults: list[BaseException] = []

    def write(person: Caller) -> None:
        number = 0
        while not stop.is_set():
            try:
                file_id = database.put(person, f"file {number % 7}", 10, 20)
                database.begin(person, "half", 5)
                if number % 3 == 0:
                    database.run(changes.purge, person, file_id)
            except BaseException as error:  # noqa: BLE001 - reported at the end
                faults.append(error)
                return
            number += 1

    writers = [threading.Thread(target=write, args=(person,)) for person in people]
    for writer in writers:
        writer.start()
    try:
        taken = some_that_differ(database, faults)
    finally:
        stop.set()
        for writer in writers:
            writer.join()
    assert not faults
    for number, data in enumerate(taken):
        with another(request, "sqlite", tmp_path / str(number)) as meta:
            restore(meta, data)
            assert faults_of(meta) == []
