"""The values that the library returns, and their conversion from the gateway's messages."""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.client.address import build_share_address
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.teams import Member
    from cloudgrpc.core.files.folder_snapshots import ItemChange

EPOCH = datetime.fromtimestamp(0, UTC)


@dataclass(frozen=True)
class Entry:
    """A file or folder. For a folder, the size and version are 0, and there's no checksum or MIME type."""

    path: str
    name: str
    # An ID that stays the same when the entry is moved.
    id: str
    is_folder: bool
    size_bytes: int
    version: int
    # A checksum in the form "blake3:<hex>".
    checksum: str
    mime_type: str
    created_at: datetime | None
    # The modification time uploaded with the file, or the upload time if there wasn't one.
    modified_at: datetime | None
    mode: int | None
    # The target of a symbolic link, or "" for any other entry.
    link_target: str
    # One of "own", "write" or "read".
    permission: str
    # The size of a file, or the total size of all the files in a folder and its subfolders.
    total_bytes: int = 0
    # Whether the server has lost part of the file. Upload it again to repair it, even though the checksum matches.
    is_damaged: bool = False
    # Whether the file is damaged, or part of it is only on offline nodes. Uploading it again also repairs this.
    is_unreadable: bool = False


@dataclass(frozen=True)
class SearchMatch:
    """A file or folder that a search found. The snippet is empty if its path has all the words."""

    entry: Entry
    # A line of the file's text. Escape it before you put it in HTML.
    snippet: str
    # The snippet's page in a PDF, or 0.
    page: int


@dataclass(frozen=True)
class SearchResults:
    """A search's matches. Some may be missing if files weren't fully read, or the server can't search contents."""

    matches: tuple[SearchMatch, ...]
    unread_count: int
    supports_contents: bool
    partly_read_count: int = 0
    # The path of each document that wasn't fully read, and a reason such as "protected". A long list is cut short.
    partly_read: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True)
class Change:
    """A change to a file or folder. A deleted item is described as it was when it was last seen."""

    # One of "added", "changed", "moved" or "deleted".
    change: str
    path: str
    # Where a moved item was, or "" for any other change.
    previous_path: str
    id: str
    is_folder: bool
    size_bytes: int
    version: int


@dataclass(frozen=True)
class Changes:
    """A folder's changes since a cursor, and the cursor for the next call."""

    items: tuple[Change, ...]
    cursor: str = field(repr=False)


@dataclass(frozen=True)
class Transferred:
    """A file that was uploaded or downloaded to `path`."""

    path: str
    size_bytes: int
    version: int
    checksum: str
    # The number of bytes reused from an interrupted transfer instead of being transferred again.
    resumed_bytes: int
    # The folder with the local file that a download replaced, or None if it didn't keep one.
    backup_dir: Path | None = None


@dataclass(frozen=True)
class Synced:
    """The result of uploading or downloading a folder. The counts are of files, except that `deleted` counts a
    folder and its contents as one item.
    """

    transferred: int
    transferred_bytes: int
    # The number of files that were moved, renamed or copied within the target, or only had their time or mode updated.
    reused: int
    unchanged: int
    deleted: int
    # A message for each item that can't be transferred, such as a socket.
    skipped: tuple[str, ...]
    deleted_files: int = 0
    # The number of excluded files and folders, not counting the contents of those folders.
    excluded: int = 0
    # The number of replaced or deleted local files that were kept, and the folder that has them.
    kept: int = 0
    backup_dir: Path | None = None
    # The local files that were replaced or deleted without a copy.
    not_kept: tuple[Path, ...] = ()
    # Messages for the user, such as a warning that the source is empty, or where files were kept and for how long.
    notes: tuple[str, ...] = ()


@dataclass(frozen=True)
class Version:
    """A current or previous version of a file."""

    number: int
    size_bytes: int
    checksum: str
    created_at: datetime | None
    created_by: str
    # Pass this as `if_match` to `remove_version`.
    change_token: str = ""


@dataclass(frozen=True)
class Loss:
    """What a permanent deletion would destroy."""

    files: int
    folders: int
    # Set only if previous versions are deleted without their files.
    versions: int
    size_bytes: int
    # Pass this as `if_match` when you delete.
    change_token: str


@dataclass(frozen=True)
class TrashItem:
    """A deleted file or folder, with its original path."""

    path: str
    id: str
    is_folder: bool
    size_bytes: int
    deleted_at: datetime | None
    expires_at: datetime | None
    # Whether a backup key replaced the file instead of deleting it.
    is_replaced: bool = False


@dataclass(frozen=True)
class Rewind:
    """The changes in a rewind, by action.

    These are "reverted", "restored", "moved", "trashed" and "lost". A skipped item is "withheld" (it needs `reveal`),
    "confidential" (a team would see something from Managers only), "kept" (a new photo) or "backup" (a backup key's).
    """

    counts: dict[str, int]
    # Up to 100 paths for each action.
    paths: dict[str, list[str]]
    # The number of changes that couldn't be made.
    failed: int
    # After a dry run, pass this as `if_match` to run the same rewind.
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
    # The URL grants access, so it's kept out of logs.
    url: str = field(repr=False)
    access: str
    state: str
    downloads: int
    expires_at: datetime | None
    # Whether locations are removed from the photos and videos that visitors download.
    hide_position: bool = False


@dataclass(frozen=True)
class Team:
    """A team that you've joined or been invited to."""

    # The name for paths and `Drive.team`, such as "design". It never changes.
    short_name: str
    name: str
    # One of "viewer", "editor" or "manager".
    role: str
    # The team folder, such as "shared:design/Design".
    path: str
    # True until you accept the invitation with `answer_shares`.
    is_waiting: bool
    # When a closed team's files will be deleted, or None if it's open.
    closes_at: datetime | None


@dataclass(frozen=True)
class TeamMember:
    """A member of a team, or someone who has been invited to it."""

    email: str
    role: str


@dataclass(frozen=True)
class Download:
    """The first time on a day that someone opened a version of a team's file."""

    time: datetime | None
    # One of "downloaded", "previewed" or "copied". "synced" and "more_files" name no file, and may stand for any.
    action: str
    # The file's path at the time.
    path: str
    id: str
    version: int
    # One of "session", "key", "link", "url" or "admin".
    method: str
    # The person's address at the time, or "" for a link, a team's key or an admin.
    email: str
    # The key's name or the link's label.
    credential_name: str
    # Who created the link or the team's key.
    creator_email: str


@dataclass(frozen=True)
class Storage:
    """An account's quota and usage."""

    quota_bytes: int
    used_bytes: int
    # The space available for an upload, including what `auto_free` would free up for it.
    free_bytes: int
    auto_free: bool = False


@dataclass(frozen=True)
class Event:
    """Something that happened in the drive or the account."""

    # The event type, such as "file.uploaded".
    type: str
    message: str
    # Extra details, whose keys depend on the event type.
    details: dict[str, Any]
    created_at: datetime | None
    # The email address of the person who caused the event, or "" if it was the cluster.
    created_by: str


@dataclass(frozen=True)
class Upload:
    """An unfinished upload."""

    name: str
    # The destination folder, or None if it no longer exists or is no longer shared.
    folder: str | None
    id: str
    size_bytes: int
    stored_bytes: int
    created_at: datetime | None
    expires_at: datetime | None
    # The uploader's email address, if someone else is uploading the file to your drive.
    sender: str | None = None
    is_through_link: bool = False


def entry_of(place: RemotePlace) -> Entry:
    file = place.file or pb.FileEntry()
    metadata = place.folder or file
    attributes = metadata.attributes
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
        created_at=_parse_time(metadata.created_at),
        modified_at=changed_at if attributes.HasField("modified_ns") else _parse_time(metadata.modified_at),
        mode=attributes.mode if attributes.HasField("mode") else None,
        link_target=attributes.link_target,
        permission=place.permission,
        is_damaged=file.is_damaged,
        is_unreadable=file.is_unreadable or file.is_damaged,
        total_bytes=place.folder.total_bytes if place.folder else file.file_size,
    )


def change_of(change: ItemChange) -> Change:
    item = change.item
    return Change(
        change.kind, change.path, change.previous_path, item.entry_id, item.is_folder, item.size_bytes, item.version
    )


def version_of(entry: pb.VersionEntry) -> Version:
    return Version(
        entry.version,
        entry.file_size,
        entry.checksum,
        _parse_time(entry.created_at),
        entry.made_by_email,
        entry.change_token,
    )


def calculate_loss_of(loss: pb.Loss) -> Loss:
    return Loss(loss.files, loss.folders, loss.versions, loss.bytes, loss.change_token)


def rewind_of(preview: pb.PreviewRewindResponse, failed: int) -> Rewind:
    paths = {
        action: [change.path for change in preview.changes if change.action == action] for action in preview.counts
    }
    return Rewind(dict(preview.counts), paths, failed, preview.change_token)


def trash_item_of(entry: pb.TrashEntry) -> TrashItem:
    return TrashItem(
        entry.path,
        entry.file_id,
        entry.is_folder,
        entry.file_size,
        _parse_time(entry.deleted_at),
        _parse_time(entry.ends_at),
        entry.is_replaced,
    )


def received_share_of(entry: pb.SharedFileEntry) -> Share:
    path = str(build_share_address(entry.shared_by_email, entry.share_name))
    return Share(path, entry.shared_by_email, entry.permission, _parse_time(entry.until))


def ended_share_of(entry: pb.EndedShare) -> Share:
    path = str(build_share_address(entry.owner_email, entry.share_name))
    return Share(path, entry.owner_email, "", _parse_time(entry.kept_until))


def share_of(entry: pb.ShareEntry) -> Share:
    return Share(entry.path, entry.shared_with_email, entry.permission, _parse_time(entry.until))


def team_of(membership: pb.TeamMembership) -> Team:
    path = str(build_share_address(membership.team_email, membership.share_name))
    closes_at = _parse_time(membership.closes_at)
    return Team(membership.team, membership.name, membership.role, path, membership.is_waiting, closes_at)


def team_member_of(member: Member) -> TeamMember:
    return TeamMember(member.email, member.role.value)


def download_of(entry: pb.DownloadEntry) -> Download:
    return Download(
        time=_parse_time(entry.at),
        action=entry.action,
        path=entry.path,
        id=entry.file_id,
        version=entry.version,
        method=entry.method,
        email=entry.email,
        credential_name=entry.credential_name,
        creator_email=entry.creator_email,
    )


def link_of(link: pb.LinkInfo) -> Link:
    return Link(
        link.path,
        link.link_id,
        link.url,
        link.access,
        link.state,
        link.downloads,
        _parse_time(link.until),
        link.hide_position,
    )


def event_of(entry: pb.HistoryEntry) -> Event:
    details = msgspec.json.decode(entry.details or "{}")
    return Event(entry.event_type, entry.message, details, _parse_time(entry.timestamp), entry.by_email)


def upload_of(upload: pb.UploadStatus, folder: str | None) -> Upload:
    times = _parse_time(upload.created_at), _parse_time(upload.ends_at)
    origin = upload.sender_email or None, upload.is_through_link
    return Upload(upload.filename, folder, upload.upload_id, upload.file_size, upload.stored_bytes, *times, *origin)


def _parse_time(text: str) -> datetime | None:
    return datetime.fromisoformat(text) if text else None
