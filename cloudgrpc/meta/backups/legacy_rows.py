"""Convert rows from older backups whose tables or columns are no longer in the schema.

In a live database, a migration moves this data. A restore starts from the current schema, so it needs these conversions
instead.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.core import jobs
from cloudgrpc.core.backups.backup_format import BackupTableHeading, TableRows
from cloudgrpc.meta.accounts import sms
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import mass_changes
from cloudgrpc.meta.photos import video_copies

if TYPE_CHECKING:
    from collections.abc import Iterator

    Row = dict[str, Any]

RETIRED_TABLES = {"wanted_copy"}
RETIRED_COLUMNS = {
    # Jobs for pending previews and emails are derived from the other columns. See `schema.fill_derived`.
    "media": {"attempts", "due_at"},
    "notice": {"due_at", "has_failed"},
    "listed_notice": {"sms_due_at"},
    "deleting_key": {"check_at"},
    "rewind": {"worked_at"},
}

# In version 0.4.0, a higher attempt count meant that it had given up on the video.
MAX_VIDEO_COPY_ATTEMPTS = 3


def convert(batch: TableRows) -> Iterator[TableRows]:
    """Yield part of a backup, converted to the current schema."""
    table = batch.heading.table
    if table not in RETIRED_TABLES and not RETIRED_COLUMNS.get(table, set()) & set(batch.heading.columns):
        yield batch
        return
    rows = [dict(zip(batch.heading.columns, values, strict=True)) for values in batch.rows]
    if table not in RETIRED_TABLES:
        kept_columns = [column for column in batch.heading.columns if column not in RETIRED_COLUMNS[table]]
        yield _build_part(table, kept_columns, rows)
    if pending_jobs := _extract_jobs(table, rows):
        yield _build_part("job", list(pending_jobs[0]), pending_jobs)


def _extract_jobs(table: str, rows: list[Row]) -> list[Row]:
    """Return the jobs that version 0.4.0 stored in these rows."""
    if table == "wanted_copy":
        return [_build_video_job(row) for row in rows if row["attempts"] <= MAX_VIDEO_COPY_ATTEMPTS]
    if table == "listed_notice":
        return [_build_sms_job(row) for row in rows if row["sms_due_at"] is not None]
    if table == "deleting_key":
        return [_build_mass_change_job(row) for row in rows]
    if table == "rewind":
        return [_rewind_job(row) for row in rows if row["worked_at"] is not None]
    return []


def _build_video_job(row: Row) -> Row:
    return {
        "kind": jobs.VIDEO_COPY.name,
        "subject": row["version_id"],
        "account_id": row["account_id"],
        "version_id": row["version_id"],
        "priority": video_copies.PLAYED if row["is_played"] else video_copies.LINKED,
        "created_at": now(),
        "due_at": row["due_at"],
    }


def _build_sms_job(row: Row) -> Row:
    return {
        "kind": jobs.SMS.name,
        "subject": sms.make_job_subject(row["account_id"], row["number"]),
        "account_id": row["account_id"],
        "created_at": row["created_at"],
        "due_at": row["sms_due_at"],
    }


def _build_mass_change_job(row: Row) -> Row:
    return {
        "kind": jobs.MASS_CHANGE.name,
        "subject": mass_changes.make_job_subject(row["account_id"], row["key_id"]),
        "account_id": row["account_id"],
        "created_at": now(),
        "due_at": row["check_at"],
    }


def _rewind_job(row: Row) -> Row:
    return {
        "kind": jobs.REWIND.name,
        "subject": row["account_id"],
        "account_id": row["account_id"],
        "created_at": row["began_at"],
        "due_at": row["worked_at"],
    }


def _build_part(table: str, columns: list[str], rows: list[Row]) -> TableRows:
    return TableRows(BackupTableHeading(table, columns), [[row[column] for column in columns] for row in rows])
