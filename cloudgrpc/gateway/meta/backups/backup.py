"""Write a metadata backup to a file, in the format defined by `core.backups.backup_format`."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import BooleanField, Select

from cloudgrpc.core.backups import backup_format
from cloudgrpc.core.backups.backup_format import FORMAT, BackupHeader, BackupTableHeading, TableRows
from cloudgrpc.core.jobs import SEARCH_KIND_NAMES
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts.models import (
    AccessKey,
    DeletingKey,
    ListedNotice,
    MailedCode,
    MissingFile,
    Notice,
    OidcLink,
    OperatorLink,
    OtpChallenge,
    Pace,
    Passkey,
    Proof,
    SentSms,
    Session,
    UsedChallenge,
)
from cloudgrpc.gateway.meta.backups.models import (
    AbandonedTimeline,
    Backup,
    ChangeLog,
    ChangeMark,
    LastRestore,
    NodeBackup,
    ReplayCount,
)
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import disable_timeouts, is_postgres, now
from cloudgrpc.gateway.meta.encryption.models import GatewayKey, RemovedMasterKey
from cloudgrpc.gateway.meta.files.models import DisplacedEntry, DriveTotal, Entry, EntryChange, Rewind, RewindHold
from cloudgrpc.gateway.meta.files.tree import subtree_cte
from cloudgrpc.gateway.meta.jobs.models import Job
from cloudgrpc.gateway.meta.models import DATABASE, Cluster, Lease, NamedLock, Table, get_fields
from cloudgrpc.gateway.meta.monitoring.models import AlertLog, OverloadWarning, TaskErrorLog
from cloudgrpc.gateway.meta.nodes.models import Invite
from cloudgrpc.gateway.meta.payments.models import Countdown, RejectedSale
from cloudgrpc.gateway.meta.photos.models import Thumbnail
from cloudgrpc.gateway.meta.replication.models import AuditNote, AuditRange, RangeTally, Stray, TotalTally
from cloudgrpc.gateway.meta.retention.models import GatewayRetention, RetentionReduction
from cloudgrpc.gateway.meta.s3.models import S3Upload
from cloudgrpc.gateway.meta.search.models import SearchIndex, SearchKey, SearchLocalNode, SearchRow
from cloudgrpc.gateway.meta.sharing.models import FolderOffer
from cloudgrpc.gateway.meta.tables import TABLES
from cloudgrpc.gateway.meta.transfers.models import UploadPart, UploadTail
from cloudgrpc.gateway.meta.webdav.models import FailedUpload

if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import BinaryIO

# The number of rows to read at a time, to limit memory use.
BATCH = 2_000

# Tables that aren't backed up, and why.
#
# A restore must not bring back sessions, sign-in codes, join codes, leases or rate limits. Strays (unknown files on
# nodes) are found again by each node's next inventory. Thumbnails would make up most of a backup, and browsers
# regenerate them. Information about the clock and other backups would be out of date. Queued emails would be sent
# twice. An access key may have been stolen and revoked since the backup. Deletion countdowns start again, because the
# owner may have paid in the meantime. An offer of a folder may have been withdrawn. The wait for a lower retention
# setting starts again too, and gateways report their own values again.
#
# A restore aborts unfinished uploads and rewinds, so upload tails are useless. All totals are recalculated. Locks,
# failed uploads, the overload warning and used challenges only matter for a few minutes, and rejected sales and task
# errors for a few days. The search index is rebuilt from the files. Each restore has its own progress and replay
# counts.
EXCLUDED_TABLES: frozenset[type[Table]] = frozenset(
    {
        Pace,
        Lease,
        FailedUpload,
        TaskErrorLog,
        LastRestore,
        ReplayCount,
        GatewayKey,
        RemovedMasterKey,
        NamedLock,
        OverloadWarning,
        UsedChallenge,
        Invite,
        OperatorLink,
        OtpChallenge,
        Proof,
        Session,
        AccessKey,
        Passkey,
        OidcLink,
        DeletingKey,
        MissingFile,
        Stray,
        AuditRange,
        RangeTally,
        TotalTally,
        AuditNote,
        Thumbnail,
        S3Upload,
        UploadPart,
        UploadTail,
        MailedCode,
        SentSms,
        Clock,
        Backup,
        NodeBackup,
        AlertLog,
        Countdown,
        RejectedSale,
        ChangeMark,
        ChangeLog,
        AbandonedTimeline,
        Notice,
        ListedNotice,
        EntryChange,
        Rewind,
        RewindHold,
        DisplacedEntry,
        DriveTotal,
        FolderOffer,
        RetentionReduction,
        GatewayRetention,
        SearchIndex,
        SearchKey,
        SearchLocalNode,
        SearchRow,
    }
)
INCLUDED_TABLES = [table for table in TABLES if table not in EXCLUDED_TABLES]
# Backups on the nodes also include access keys, passkeys and links to an identity provider, because the change log
# stored with them records which ones have been revoked.
TABLES_WITH_KEYS: list[type[Table]] = [*INCLUDED_TABLES, AccessKey, Passkey, OidcLink]
# Extra tables that are only included in the final backup before a move to another server. Their rows can't become out
# of date in that backup.
MOVE_ONLY_TABLES: list[type[Table]] = [
    Session,
    DeletingKey,
    MissingFile,
    Countdown,
    Notice,
    ListedNotice,
    Rewind,
    RewindHold,
    FolderOffer,
]


@dataclass(frozen=True)
class BackupResult:
    made_at: int
    # The number of rows in each table.
    rows: dict[str, int]
    size_bytes: int


@dataclass(frozen=True)
class BackupSection:
    """The rows stored under one table name in a file. `query` must select exactly `fields`, in order."""

    name: str
    fields: list[Any]
    query: Select


def write(file: BinaryIO, program: str, *, with_keys: bool = False, is_last: bool = False) -> BackupResult:
    """Write a snapshot of all tables in `INCLUDED_TABLES` to the file, overwriting its contents.

    Call this in a read transaction. `program` is the running CloudGrpc version. `with_keys` adds the access keys, and
    `is_last` adds the tables in `MOVE_ONLY_TABLES`.

    Raises: OSError.
    """
    tables = TABLES_WITH_KEYS if with_keys else INCLUDED_TABLES
    if is_last:
        tables = tables + MOVE_ONLY_TABLES
    sections = [BackupSection(get_table_name(table), get_fields(table), select_all(table)) for table in tables]
    return write_rows(file, program, sections, schema.list_applied_migrations())


def write_rows(file: BinaryIO, program: str, sections: list[BackupSection], steps: list[str]) -> BackupResult:
    """Write the given sections, like `write`. `steps` lists the migrations that a reader must know."""
    disable_timeouts()
    # If the connection is lost, this function is retried with the same file.
    file.seek(0)
    file.truncate()
    counts = dict[str, int]()
    header = BackupHeader(
        cloudgrpc_backup=FORMAT,
        program=program,
        schema=steps,
        cluster_id=Cluster.select(Cluster.cluster_id).scalar(),
        made_at=now(),
        engine="postgres" if is_postgres() else "sqlite",
    )

    def iter_parts() -> Iterator[BackupHeader | TableRows]:
        yield header
        for section in sections:
            heading = BackupTableHeading(
                table=section.name, columns=[str(field.column_name) for field in section.fields]
            )
            counts[section.name] = 0
            yield TableRows(heading, [])
            for batch in _read_section(section):
                counts[section.name] += len(batch)
                yield TableRows(heading, batch)

    file.writelines(backup_format.write(iter_parts()))
    return BackupResult(header.made_at, counts, file.tell())


def get_table_name(table: type[Table]) -> str:
    return str(table._meta.table_name)  # noqa: SLF001 - peewee has no public attribute for it


def get_column_names(table: type[Table]) -> list[str]:
    return [str(field.column_name) for field in get_fields(table)]


def _read_section(section: BackupSection) -> Iterator[list[Any]]:
    """Yield the rows of a section in batches."""
    for batch in _fetch_batches(section.query):
        yield batch if is_postgres() else convert_booleans(batch, section.fields)


def convert_booleans(batch: list[Any], fields: list[Any]) -> list[Any]:
    """Convert SQLite's 0 and 1 to False and True in the rows' Boolean columns."""
    booleans = [index for index, field in enumerate(fields) if isinstance(field, BooleanField)]
    if not booleans:
        return batch
    rows = list(map(list, batch))
    for row in rows:
        for index in booleans:
            if row[index] is not None:
                row[index] = bool(row[index])
    return rows


def select_all(table: type[Table]) -> Select:
    """Return a query for the rows of a table that are backed up, in an order that a restore can insert them in."""
    if table is Job:
        return Job.select().where(Job.kind.not_in(SEARCH_KIND_NAMES))
    if table is not Entry:
        return table.select()
    # Folders must be inserted before their contents.
    descendants = subtree_cte(Entry.parent.is_null())
    return (
        Entry.select()
        .join(descendants, on=(descendants.c.entry_id == Entry.entry_id))
        .order_by(descendants.c.step)
        .with_cte(descendants)
    )


def _fetch_batches(query: Select) -> Iterator[list[Any]]:
    """Yield a query's rows in batches. Without a server-side cursor, psycopg2 would load them all at once."""
    sql, values = query.sql()
    if not is_postgres():
        cursor = DATABASE.execute_sql(sql, values)
        while batch := cursor.fetchmany(BATCH):
            yield batch
        return
    DATABASE.execute_sql(f"DECLARE backup NO SCROLL CURSOR FOR {sql}", values)
    while batch := DATABASE.execute_sql(f"FETCH {BATCH} FROM backup").fetchall():
        yield batch
    DATABASE.execute_sql("CLOSE backup")
