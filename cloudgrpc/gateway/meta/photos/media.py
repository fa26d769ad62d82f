"""Create `Media` rows for photo, video and PDF versions, and `SideFile` rows for sidecar files.

Callers must lock the drive first.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta, timezone, tzinfo
from typing import TYPE_CHECKING, Any, Protocol, TypedDict

from peewee import JOIN, ColumnBase, ModelInsert, ModelSelect, Value, fn

from cloudgrpc.core.jobs import PREVIEW, SIDECAR, JobKind
from cloudgrpc.core.photos import anniversaries, dates, takeout
from cloudgrpc.core.photos.media import MediaInfo, detect_kind
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import locales
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.photos.models import Media, SideFile
from cloudgrpc.gateway.meta.prepared import batch_inserts

if TYPE_CHECKING:
    from collections.abc import Sequence

PAGE = 2_000

# The columns that `info_from_row` reads.
COLUMNS = (
    Media.kind.alias("media_kind"),
    Media.state.alias("media_state"),
    Media.taken_at,
    Media.width,
    Media.height,
    Media.duration_ms,
    Media.is_transposed,
)


class MediaColumns(TypedDict):
    """A row's values for `COLUMNS`. All are None if the version isn't a photo or video."""

    media_kind: str | None
    media_state: str
    taken_at: int
    width: int
    height: int
    duration_ms: int
    is_transposed: bool


class MediaCandidate(Protocol):
    """An upload, or a version together with its file name."""

    owner_id: str
    name: str
    mime_type: str
    size_bytes: int
    link_target: str
    modified_ns: int | None


@dataclass(slots=True)
class _NamedVersion:
    version_id: str
    owner_id: str
    name: str
    mime_type: str
    size_bytes: int
    link_target: str
    modified_ns: int | None
    created_at: int
    # The file's modification time.
    modified_at: int
    has_row: bool


def info_from_row(row: MediaColumns) -> MediaInfo | None:
    """Build a `MediaInfo` from the `COLUMNS` in a query row."""
    if (kind := row["media_kind"]) is None:
        return None
    return MediaInfo(
        kind, row["media_state"], row["taken_at"], row["width"], row["height"], row["duration_ms"], row["is_transposed"]
    )


def add(file: MediaCandidate, version_id: str, stored_at: int, modified_at: int | None = None) -> None:
    """Add a row for a new version and queue the job that reads it, if the version needs them.

    `modified_at` is the file's modification time, which defaults to `stored_at`.
    """
    added = _add_row(file, version_id, stored_at, modified_at or stored_at)
    if added:
        kind, priority = added
        queue.insert(
            kind.name, version_id, account_id=file.owner_id, version_id=version_id, priority=priority, moment=stored_at
        )


def add_sidecar(version_id: str, owner_id: str) -> None:
    """Add a row and a job for an existing version that has turned out to be a sidecar file."""
    insert_sidecar(version_id)
    queue.insert(SIDECAR.name, version_id, account_id=owner_id, version_id=version_id, priority=0, moment=now())


def queue_waiting(condition: Any = True) -> None:
    """Queue a job for each waiting version, even if its last job was given up.

    `condition` is a condition on `Media` that selects the versions.
    """
    waiting = Media.select(Media.version).where(Media.state == "waiting", condition)
    queue.delete_given_up(PREVIEW, waiting)
    _insert_jobs_query(condition, now()).execute()


@prepared.change
def queue_new(version_ids: Sequence[str], moment: int) -> ModelInsert:
    """Queue jobs like `queue_waiting`, but for new versions, which can't have a job yet."""
    return _insert_jobs_query(Media.version.in_(version_ids), moment)


def add_if_needed(version_id: str | None) -> None:
    """Add a row for a version whose name or type has changed, if it now needs one.

    `version_id` is None for a folder.
    """
    version = _get_named_version(version_id) if version_id else None
    if version and not version.has_row:
        add(version, version.version_id, version.created_at, version.modified_at)


def get_time_zone(account_id: str) -> tzinfo:
    """Return the time zone that the UTC times of an account's photos are converted to."""
    name, offset_s = _get_time_zone(account_id) or ("", 0)
    return locales.get_zone(name, timezone(timedelta(seconds=offset_s)))


def get_year_range(account_id: str) -> tuple[int, int]:
    """Return the years of a drive's oldest and newest photos, including the trash and previous versions."""
    return anniversaries.year_taken(_get_first_taken_at(account_id)), anniversaries.year_taken(
        _get_last_taken_at(account_id)
    )


def build_copy_values(version_id: Any, account_id: Any) -> dict[Any, Any]:
    """Return the column values for copying a `Media` row to another version and owner."""
    kept = Media.kind, Media.taken_at, Media.is_dated, Media.width, Media.height, Media.duration_ms, Media.state
    changed_at = Version.select(fn.COALESCE(Version.modified_ns / 1000, Version.created_at))
    return {field: field for field in (*kept, Media.needs, Media.is_transposed, Media.dated_by, Media.is_motion)} | {
        Media.location: Media.location,
        Media.version: version_id,
        Media.account_id: account_id,
        Media.changed_at: changed_at.where(Version.version_id == version_id),
    }


def add_missing() -> None:
    """Backfill rows and jobs for versions that were stored by an earlier release."""
    after = ""
    while versions := _list_versions_without_media(after):
        with batch_inserts(insert, insert_sidecar):
            for version in versions:
                _add_row(version, version.version_id, version.created_at, version.modified_at)
        after = versions[-1].version_id
    queue_waiting()
    queue_unread_sidecars()


def queue_unread_sidecars() -> None:
    """Queue a job for each unread sidecar file, even if its last job was given up."""
    unread = SideFile.select(SideFile.version).join(Version).join(Entry).where(~SideFile.is_read)
    queue.delete_given_up(SIDECAR, unread)
    queue.build_insert_for_rows(
        SIDECAR,
        unread,
        now(),
        subject=SideFile.version,
        priority=Value(0),
        account_id=Entry.account,
        version_id=SideFile.version,
    ).execute()


def _add_row(file: MediaCandidate, version_id: str, stored_at: int, modified_at: int) -> tuple[JobKind, int] | None:
    """Add a version's `Media` or `SideFile` row, and return the kind and priority of the job it needs.

    Return None for versions that don't need a row.

    A sidecar file is the JSON file where Google Takeout stores a photo's date. Until a photo's job has read its
    content, its date is guessed from its name or modification time.
    """
    kind = detect_kind(file.name, file.mime_type) if file.size_bytes and not file.link_target else ""
    if not kind:
        if not takeout.is_sidecar(file.name, file.size_bytes):
            return None
        insert_sidecar(version_id)
        return SIDECAR, 0
    taken_at = dates.from_name(file.name, file.modified_ns, stored_at, get_time_zone(file.owner_id))
    changed_at = modified_at if file.modified_ns is None else file.modified_ns // 1000
    insert(version_id, account_id=file.owner_id, kind=kind, taken_at=taken_at, changed_at=changed_at)
    return PREVIEW, _priority(taken_at)


def _priority(taken_at: Any) -> Any:
    """Return a job's priority, as a number or an SQL expression. The newest photos get previews first."""
    return 0 - taken_at


def _insert_jobs_query(condition: ColumnBase, moment: int) -> ModelInsert:
    return queue.build_insert_for_rows(
        PREVIEW,
        Media.select().where(Media.state == "waiting", condition),
        moment,
        subject=Media.version,
        priority=_priority(Media.taken_at),
        account_id=Media.account_id,
        version_id=Media.version,
    )


def _select_named_versions() -> ModelSelect[Version]:
    return (
        Version.select(
            Version.version_id,
            Entry.account.alias("owner_id"),
            Entry.name,
            Version.mime_type,
            Version.size_bytes,
            Version.link_target,
            Version.modified_ns,
            Version.created_at,
            Entry.modified_at,
            (Media.version.is_null(False) | SideFile.version.is_null(False)).alias("has_row"),
        )
        .join(Entry, on=(Entry.entry_id == Version.entry))
        .join(Media, JOIN.LEFT_OUTER, on=(Media.version == Version.version_id))
        .join(SideFile, JOIN.LEFT_OUTER, on=(SideFile.version == Version.version_id))
    )


@prepared.change
def insert(version_id: str, account_id: str, kind: str, taken_at: int, changed_at: int) -> ModelInsert:
    return Media.insert(version=version_id, account_id=account_id, kind=kind, taken_at=taken_at, changed_at=changed_at)


@prepared.change
def insert_sidecar(version_id: str) -> ModelInsert:
    return SideFile.insert(version=version_id)


@prepared.row(tuple[str, int])
def _get_time_zone(account_id: str) -> ModelSelect[Account]:
    query = Account.select(Account.time_zone, Cluster.utc_offset_s).join(Cluster, JOIN.CROSS)
    return query.where(Account.account_id == account_id)


# MIN and MAX are separate queries because SQLite only reads them from the end of an index when they're selected alone.
@prepared.number
def _get_first_taken_at(account_id: str) -> ModelSelect[Media]:
    return Media.select(fn.MIN(Media.taken_at)).where(Media.account_id == account_id)


@prepared.number
def _get_last_taken_at(account_id: str) -> ModelSelect[Media]:
    return Media.select(fn.MAX(Media.taken_at)).where(Media.account_id == account_id)


@prepared.row(_NamedVersion)
def _get_named_version(version_id: str) -> ModelSelect[Version]:
    return _select_named_versions().where(Version.version_id == version_id)


@prepared.rows(_NamedVersion)
def _list_versions_without_media(after: str) -> ModelSelect[Version]:
    query = _select_named_versions().where(
        Version.version_id > after, Media.version.is_null(), SideFile.version.is_null()
    )
    return query.order_by(Version.version_id).limit(PAGE)
