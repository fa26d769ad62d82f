"""Tests for converting old backups and change logs that are damaged, or that continue in another schema."""

from __future__ import annotations

import io
import tarfile
from contextlib import closing

import pytest

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.backup_format import BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.errors import BackupUnreadable
from cloudgrpc.gateway.meta import schema_steps
from cloudgrpc.gateway.meta.backups import journal, restoring
from cloudgrpc.gateway.meta.backups.models import Revocation
from cloudgrpc.gateway.meta.export import snapshot
from cloudgrpc.gateway.meta.links.models import Link
from upgrades.saved_archives import BACKUP_FILE, LAST_RELEASE, SCHEMA_0_10_0, archive_path

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

STEPS = schema_steps.list_names()
REVOCATION = BackupTableHeading("revocation", ["kind", "subject", "recorded_at"])


def read_backup(name):
    with tarfile.open(archive_path(name, "sqlite")) as archive:
        return list(restoring.read_parts(io.BytesIO(archive.extractfile(BACKUP_FILE).read()), with_empty=True))


def pack(parts):
    return io.BytesIO(b"".join(backup_format.write(iter(parts))))


def make_segment(last_step, *sections):
    schema = STEPS[: STEPS.index(last_step) + 1]
    return [BackupHeader(backup_format.FORMAT, "test", schema, "cluster", 1, "sqlite"), *sections]


def read_records(*files):
    with closing(journal.JournalReader()) as reader:
        for parts in files:
            reader.add(pack(parts))
        return reader.finish()


def find_rows(parts, table):
    return next(part for part in parts[1:] if part.heading.table == table and part.rows)


@pytest.mark.parametrize("segment_step", ["0020_selling", LAST_RELEASE, STEPS[-1]])
def test_link_deleted_in_later_segment_stays_deleted_whatever_its_schema(segment_step):
    base = read_backup("0.5.0")
    link_ids = set(read_records(base).rows[Link])
    deleted_id = min(link_ids)
    segment = make_segment(segment_step, TableRows(BackupTableHeading("-link", ["link_id"]), [[deleted_id]]))
    assert set(read_records(base, segment).rows[Link]) == link_ids - {deleted_id} != set()


def test_old_segment_without_its_backup_keeps_every_revocation():
    segment = make_segment(SCHEMA_0_10_0, TableRows(REVOCATION, [["passkey", "a", 1], ["unheard_of", "b", 2]]))
    kinds = {row["kind"] for row in read_records(segment).rows[Revocation].values()}
    assert kinds == {"passkey", "session", "oidc_link", "unheard_of"}


@pytest.mark.parametrize("heading", [("account; DROP TABLE link", ["email"]), ("account", ["email) --"])])
def test_old_backup_with_unknown_table_or_column_is_rejected(heading):
    parts = make_segment(LAST_RELEASE, TableRows(BackupTableHeading(*heading), [["a"]]))
    with pytest.raises(BackupUnreadable, match="doesn't recognise"), snapshot.open_backup(pack(parts)):
        pass


def test_old_backup_with_duplicate_names_and_missing_folder_exports_every_entry():
    parts = read_backup("0.9.0")
    entries = find_rows(parts, "entry")
    entry_id, parent_id = map(entries.heading.columns.index, ("entry_id", "parent_id"))
    original = entries.rows[-1]
    for new_id, new_parent_id in (("twin", original[parent_id]), ("orphan", "missing")):
        entries.rows.append(row := list(original))
        row[entry_id], row[parent_id] = new_id, new_parent_id
    with snapshot.open_backup(pack(parts)) as exported:
        assert {"twin", original[entry_id]} <= {entry.entry_id for entry in exported.iter_entries(original[parent_id])}
        assert [entry.entry_id for entry in exported.iter_entries("missing")] == ["orphan"]
