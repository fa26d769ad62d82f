"""The values that the library returns, and their conversion from the gateway's messages."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.places import RemotePlace

EPOCH = datetime.fromtimestamp(0, UTC)


@dataclass(frozen=True)
class Entry:
    """A file or folder. A folder has size and version 0, and no checksum or MIME type."""

    path: str
    name: str
    # The ID stays the same after a move.
    id: str
    is_folder: bool
    size_bytes: int
    version: int
    # The checksum has the form "blake3:<hex>".
    checksum: str
    mime_type: str
    created_at: datetime | None
    # This is the time of change that came with the file, or else that of its upload.
    modified_at: datetime | None
    mode: int | None
    # The target is "" unless the entry is a symbolic link.
    link_target: str
    # The permission is "own", "write" or "read".
    permission: str
    # This is the size of a file, or that of all files in and below a folder.
    total_bytes: int = 0


@dataclass(frozen=True)
class Transferred:
    """A file that was uploaded or downloaded to `path`."""

    path: str
    size_bytes: int
    version: int
    checksum: str
    # An interrupted transfer had left this many bytes, which were not transferred again.
    resumed_bytes: int


@dataclass(frozen=True)
class Synced:
    """What the upload or download of a folder did. The numbers count files; `deleted` also counts folders."""

    transferred: int
    transferred_bytes: int
    # This many files were moved or copied within the drive, or only given another time or mode.
    reused: int
    unchanged: int
    deleted: int
    # This has a sentence for each thing that cannot be transferred, such as a socket.
    skipped: tuple[str, ...]


@dataclass(frozen=True)
class Version:
    """One content that a file has or had."""

    number: int
    size_bytes: int
    checksum: str
    created_at: datetime | None
    created_by: str
    # For `if_match` in `remove_version`.
    change_token: str = ""


@dataclass(frozen=True)
class Loss:
    """What a permanent deletion would destroy."""

    files: int
    folders: int
    # Set only if previous versions are deleted without their files.
    versions: int
    size_bytes: int
    # For `if_match` in that deletion.
    change_token: str


@dataclass(frozen=True)
class TrashItem:
    """A deleted file or folder, with its former path."""

    path: str
    id: str
    is_folder: bool
    size_bytes: int
    deleted_at: datetime | None
    expires_at: datetime | None


@dataclass(frozen=True)
class Rewind:
    """What a rewind changes, by action: "reverted", "restored", "moved", "trashed", "lost", "withheld" or "kept"."""

    counts: dict[str, int]
    # Each action lists up to 100 paths.
    paths: dict[str, list[str]]
    # This many changes could not be made.
    failed: int
    # For `if_match` in the same rewind, after a dry run.
    change_token: str = ""


@dataclass(frozen=True)
class Share:
    """Another person's access to a file or folder."""

    path: str
    email: str
    permission: str
    expires_at: datetime | None


@dataclass(frozen=True)
class Link:
    """A public link."""

    path: str
    id: str
    # The URL gives access, so it stays out of logs.
    url: str = field(repr=False)
    access: str
    state: str
    downloads: int
    expires_at: datetime | None


@dataclass(frozen=True)
class Storage:
    """An account's quota and its use."""

    quota_bytes: int
    used_bytes: int
    # An upload may take this many bytes, including what `auto_free` would delete for it.
    free_bytes: int
    auto_free: bool = False


@dataclass(frozen=True)
class Event:
    """Something that happened in the drive or the account."""

    # An example of a type is "file.uploaded".
    type: str
    message: str
    # The keys of the details depend on the type.
    details: dict[str, Any]
    created_at: datetime | None
    # This is "" if the cluster caused the event.
    created_by: str


@dataclass(frozen=True)
class Upload:
    """An unfinished upload."""

    name: str
    # This is None if the folder is gone, or no longer shared.
    folder: str | None
    id: str
    size_bytes: int
    stored_bytes: int
    created_at: datetime | None
    expires_at: datetime | None
    # If another person sends the file to your drive, this is that person's e-mail address.
    sender: str | None = None
    is_through_link: bool = False


def entry_of(place: RemotePlace) -> Entry:
    file = place.file or pb.FileEntry()
    known = place.folder or file
    attributes = known.attributes
    changed_at = EPOCH + timedelta(microseconds=attributes.modified_ns // 1000)
    return Entry(
        path=place.path,
        name=place.name,
        id="" if place.is_shared_list else place.entry_id,
        is_folder=place.is_folder,
        size_bytes=file.file_size,
        version=file.version,
        checksum=file.checksum,
        mime_type=file.mime_type,
        created_at=_time(known.created_at),
        modified_at=changed_at if attributes.HasField("modified_ns") else _time(known.modified_at),
        mode=attributes.mode if attributes.HasField("mode") else None,
        link_target=attributes.link_target,
        permission=place.permission,
        total_bytes=place.folder.total_bytes if place.folder else file.file_size,
    )


def version_of(entry: pb.VersionEntry) -> Version:
    return Version(
        entry.version, entry.file_size, entry.checksum, _time(entry.created_at), entry.made_by_email, entry.change_token
    )


def loss_of(loss: pb.Loss) -> Loss:
    return Loss(loss.files, loss.folders, loss.versions, loss.bytes, loss.change_token)


def rewind_of(preview: pb.PreviewRewindResponse, failed: int) -> Rewind:
    paths = {action: [one.path for one in preview.changes if one.action == action] for action in preview.counts}
    return Rewind(dict(preview.counts), paths, failed, preview.change_token)


def trash_item_of(entry: pb.TrashEntry) -> TrashItem:
    return TrashItem(
        entry.path, entry.file_id, entry.is_folder, entry.file_size, _time(entry.deleted_at), _time(entry.ends_at)
    )


def received_share_of(entry: pb.SharedFileEntry) -> Share:
    path = f"shared:{entry.shared_by_email}/{entry.share_name}"
    return Share(path, entry.shared_by_email, entry.permission, _time(entry.until))


def ended_share_of(entry: pb.EndedShare) -> Share:
    return Share(f"shared:{entry.owner_email}/{entry.share_name}", entry.owner_email, "", _time(entry.kept_until))


def share_of(entry: pb.ShareEntry) -> Share:
    return Share(entry.path, entry.shared_with_email, entry.permission, _time(entry.until))


def link_of(link: pb.LinkInfo) -> Link:
    return Link(link.path, link.link_id, link.url, link.access, link.state, link.downloads, _time(link.until))


def event_of(entry: pb.HistoryEntry) -> Event:
    details = msgspec.json.decode(entry.details or "{}")
    return Event(entry.event_type, entry.message, details, _time(entry.timestamp), entry.by_email)


def upload_of(upload: pb.UploadStatus, folder: str | None) -> Upload:
    times = _time(upload.created_at), _time(upload.ends_at)
    origin = upload.sender_email or None, upload.is_through_link
    return Upload(upload.filename, folder, upload.upload_id, upload.file_size, upload.stored_bytes, *times, *origin)


def _time(text: str) -> datetime | None:
    return datetime.fromisoformat(text) if text else None
