"""The Python interface to a drive. Methods take paths and return plain values and file objects."""

from __future__ import annotations

import codecs
import copy
import io
import os
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, BinaryIO, Literal, Self, TextIO, overload

from cloudgrpc.client import changes, download_log, favourites, history, losses, sharing, teams, uploads
from cloudgrpc.client.search import search, search_with_contents
from cloudgrpc.client.shared_by_me import shared_by_me
from cloudgrpc.client.shared_with_me import shared_with_me
from cloudgrpc.client.storage import get_storage_info, set_auto_free
from cloudgrpc.client.team_session import TeamSession
from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.common.system.files import SEPARATORS
from cloudgrpc.core import field_errors
from cloudgrpc.errors import InvalidField, Missing, NameTaken, NotForTeams, OwnerOnly, VersionMoved
from cloudgrpc.library import records
from cloudgrpc.library.connecting import log, open_session
from cloudgrpc.library.file_objects import FileReader, FileWriter, TextWriter
from cloudgrpc.library.operation import Progress, TransferOperation
from cloudgrpc.library.paths import ExactPathResolver, StrPath, parse_path
from cloudgrpc.library.records import (
    Changes,
    Download,
    Entry,
    Event,
    Link,
    Loss,
    Rewind,
    SearchMatch,
    SearchResults,
    Share,
    Storage,
    Synced,
    Team,
    TeamMember,
    Transferred,
    TrashItem,
    Upload,
    Version,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.client.address import Address
    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.transfers.file_source import Source

MODES = {kind + form for kind in "rwxa" for form in ("", "t", "b")}


class Drive:
    """A connection to a drive, which can be shared between threads. Close it when you're done, or use it as a context
    manager.

    A `target` is either the full new path or a folder with a trailing slash. Missing parent folders are created. With
    `if_version`, a change is only made if the file is currently at that version (0 means that the file must not exist);
    otherwise VersionMoved is raised. `version` selects a previous version, and 0 means the latest. `progress` is called
    with the bytes transferred so far and the total bytes. A failed call raises a `CloudError`.
    """

    # The transfer modules are imported on first use, to keep startup fast.

    def __init__(
        self,
        gateway: str | None = None,
        *,
        key: str | None = None,
        ca_file: StrPath | None = None,
        tls: bool = False,
        limit_bytes_s: int | None = None,
        retry_s: float | None = None,
    ) -> None:
        """Set up the connection, which is opened by the first call.

        `gateway`: HOST:PORT. `key`: an access key. Both default to the environment variables, and then to the shell's
        saved sign-in. `ca_file`: a certificate authority (CA) to trust. `tls`: trust the system's CAs. `limit_bytes_s`:
        the speed limit for each transfer. `retry_s`: how
        long to wait for a dropped connection to come back.
        """
        if limit_bytes_s is not None and limit_bytes_s < 1:
            raise InvalidField(field="limit_bytes_s", reason="must be at least 1")
        self._limit_bytes_s = limit_bytes_s and int(limit_bytes_s)
        self._session = open_session(gateway, key, ca_file, tls, retry_s)

    def close(self) -> None:
        """Close the connection. Any calls still in progress will fail. This does nothing for a team's Drive."""
        if not self._session.team:
            self._session.gateway.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        team = f".team({self._session.team!r})" if self._session.team else ""
        return f"Drive({self._session.gateway.address!r}){team}"

    def teams(self) -> Iterator[Team]:
        """Yield the teams that you've joined or been invited to. A team's managers can see who opens its files."""
        return map(records.team_of, teams.list_teams(self._session))

    def team(self, short_name: str) -> Self:
        """Return a Drive that acts as a team that you manage, on the same connection.

        Use it for the team's shares, links, trash, versions, history and storage. It takes the same paths, such as
        "shared:design/Design/plan.txt". Anything else, such as an upload, raises NotForTeams: use your own Drive.
        """
        acting = copy.copy(self)
        acting._session = TeamSession(self._session.personal, short_name)  # noqa: SLF001 - the same class
        return acting

    def team_members(self, short_name: str) -> Iterator[TeamMember]:
        """Yield the members of a team that you manage, and the people invited to it."""
        session = TeamSession(self._session.personal, short_name)
        return map(records.team_member_of, teams.list_members(session, teams.find_team(session, short_name)))

    def stat(self, path: StrPath) -> Entry:
        """Return information about a file or folder. Raises: Missing."""
        return records.entry_of(self._paths.find(path))

    def exists(self, path: StrPath) -> bool:
        """Return whether a file or folder exists."""
        try:
            self.stat(path)
        except Missing:
            return False
        return True

    def ls(self, path: StrPath = "/") -> Iterator[Entry]:
        """Yield a folder's contents: folders first and then files, each in natural sort order.

        If `path` is a file, yield just that file.
        """
        paths = self._paths
        place = paths.find(path)
        return map(records.entry_of, paths.places.children(place) if place.is_folder else [place])

    def find(self, path: StrPath = "/", *, name: str = "", newer_than: datetime | None = None) -> Iterator[Entry]:
        """Yield everything in a folder and its subfolders, in no particular order.

        `name`: a pattern or part of a name to search for, ignoring accents.
        """
        request = pb.SearchFilesRequest(name=name, newer_than=_format_time(newer_than))
        pages = search(self._session, self._paths.places.folder(str(parse_path(path))), request)
        return (records.entry_of(place) for page in pages for place in page)

    def search(self, words: str, path: StrPath = "/") -> SearchResults:
        """Search for words in names and inside files. Name matches come first, then the best matches in contents.

        Put a phrase in double quotes. Searching "/" includes the shares that you've accepted. A photo also matches
        by the town and country where it was taken, which are then its snippet.
        """
        if not words.strip():
            raise InvalidField(field="words", reason=field_errors.EmptyValue())
        folder = self._paths.places.folder(str(parse_path(path)))
        request = pb.SearchFilesRequest(words=words, with_shares=folder.path == "/")
        results = search_with_contents(self._session, folder, request)
        matches = (SearchMatch(records.entry_of(match.place), match.snippet, match.page) for match in results.matches)
        return SearchResults(
            tuple(matches),
            results.unread_count,
            results.supports_contents,
            results.partly_read_count,
            results.partly_read,
        )

    def favourites(self) -> Iterator[Entry]:
        """Yield your favourites sorted by path, including those shared with you."""
        return map(records.entry_of, favourites.list_favourites(self._session))

    def set_favourite(self, path: StrPath, *, enabled: bool) -> None:
        """Add a file or folder to your favourites, or remove it from your favourites."""
        favourites.set_favourite(self._session, self._paths.find(path), is_favourite=enabled)

    def storage(self) -> Storage:
        """Return the account's quota and usage."""
        info = get_storage_info(self._session)
        free_bytes = max(0, info.allocated_bytes - info.used_bytes + info.freeable_bytes)
        return Storage(info.allocated_bytes, info.used_bytes, free_bytes, info.auto_free)

    def set_auto_free(self, *, enabled: bool) -> None:
        """Set whether the oldest trash items and versions are deleted when an upload doesn't fit.
        This requires a sign-in rather than an access key.
        """
        set_auto_free(self._session, is_on=enabled)

    def history(self, folder: StrPath | None = None) -> Iterator[Event]:
        """Yield your drive and account events, or everyone's changes in `folder`, newest first."""
        pages = history.iter_event_pages(self._session, 0, "" if folder is None else self._paths.find(folder).entry_id)
        return (records.event_of(entry) for page in pages for entry in page)

    def downloads(self, path: StrPath, *, by: str = "") -> Iterator[Download]:
        """Yield who opened a team's file or folder, newest first. You must be one of its managers.

        Use "shared:TEAM" for the whole team. `by`: only this email address, and the links and team keys it created.
        """
        pages = download_log.iter_pages(self._session, self._paths.places.normalise(parse_path(path)), email=by)
        return (records.download_of(entry) for page in pages for entry in page.downloads)

    def changes(self, folder: StrPath = "/", cursor: str = "") -> Changes:
        """Return what was added, changed, moved or deleted in a folder and its subfolders since `cursor`.

        Without a cursor, everything counts as added. Save the result's cursor once you've handled its changes.
        """
        from cloudgrpc.client.folder_changes import find_changes

        places = self._paths.places
        found, next_cursor = find_changes(places, places.folder(str(parse_path(folder))), cursor)
        return Changes(tuple(map(records.change_of, found)), next_cursor)

    def upload(
        self, local: StrPath, target: StrPath = "/", *, if_version: int | None = None, progress: Progress | None = None
    ) -> Transferred:
        """Upload a file, resuming the upload if it was interrupted. An existing file gets a new version."""
        from cloudgrpc.client.transfers.file_source import source_of

        with source_of(_to_local_path(local)) as source:
            address = self._paths.parse(target, source.name)
            return self._store(
                source, address, self._paths.resolve_upload_target(address, if_version), if_version, progress
            )

    def uploads(self) -> Iterator[Upload]:
        """Yield your unfinished uploads, and other people's unfinished uploads to your drive.

        Each upload reserves quota for its full size.
        """
        return (records.upload_of(*upload_and_folder) for upload_and_folder in uploads.list_with_folders(self._session))

    def drop_upload(self, upload: Upload) -> None:
        """Discard an unfinished upload, which frees its quota."""
        uploads.discard(self._session, upload.id)

    def download(
        self,
        path: StrPath,
        local: StrPath = ".",
        *,
        version: int = 0,
        progress: Progress | None = None,
        backup: bool = True,
    ) -> Transferred:
        """Download a file to a local path or folder, resuming the download if it was interrupted.

        The file only appears once it has been verified. A local file that it replaces is kept for 30 days, unless it
        matches one of the file's versions or `backup` is false.
        """
        from cloudgrpc.client.transfers.local_files import destination, local_fault
        from cloudgrpc.library.folders import open_backups

        target = _to_local_path(local)
        file = self._paths.file(path)
        try:
            (target if os.fspath(local).endswith(SEPARATORS) else target.parent).mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise local_fault(error, target) from error
        with self._create_operation(progress) as operation:
            info = file.file if file.file and not version else operation.transfers.reader(file.entry_id, version).info()
            target = destination(target, info.filename)
            with open_backups(self._session, {target: file.entry_id}, is_enabled=backup) as backups:
                meter = operation.begin(info.file_size)
                result = operation.transfers.download_file(
                    file.entry_id, target, meter, version=version, is_exact=True, replace=backups.replace
                )
        backup_dir = backups.summary.folder if backups.summary.kept_files else None
        return Transferred(str(target), result.size, result.version, result.checksum, result.kept_bytes, backup_dir)

    def upload_folder(
        self,
        local: StrPath,
        path: StrPath,
        *,
        delete: bool = False,
        exclude: Sequence[str] = (),
        progress: Progress | None = None,
    ) -> Synced:
        """Upload the new and changed contents of a local folder to the folder `path`.

        `delete`: move anything that doesn't exist locally to the trash. `exclude`: .gitignore-style patterns,
        or paths inside `local`.
        """
        from cloudgrpc.library.folders import sync_folder

        with self._create_operation(progress, may_grow=True) as operation:
            return sync_folder(
                self._paths,
                operation,
                _to_local_path(local),
                self._paths.parse(path),
                exclude,
                is_up=True,
                delete=delete,
            )

    def download_folder(
        self,
        path: StrPath,
        local: StrPath,
        *,
        delete: bool = False,
        exclude: Sequence[str] = (),
        progress: Progress | None = None,
        backup: bool = True,
        backup_dir: StrPath | None = None,
    ) -> Synced:
        """Download the new and changed contents of the folder `path` to a local folder.

        `delete` and `exclude` are the same as for `upload_folder`. Replaced and deleted local files are kept for 30
        days if there's room. `backup_dir`: keep them in this folder instead, with no time limit. `backup=False`: don't
        keep them.
        """
        from cloudgrpc.library.folders import sync_folder

        with self._create_operation(progress) as operation:
            return sync_folder(
                self._paths,
                operation,
                _to_local_path(local),
                self._paths.parse(path),
                exclude,
                is_up=False,
                delete=delete,
                backup=backup,
                backup_dir=None if backup_dir is None else _to_local_path(backup_dir, "backup_dir"),
            )

    def read_bytes(self, path: StrPath, *, version: int = 0) -> bytes:
        """Return the whole content of a file."""
        with self._open_reader(path, version) as file:
            return file.read()

    def iter_bytes(self, path: StrPath, *, version: int = 0, progress: Progress | None = None) -> Iterator[bytes]:
        """Yield the content of a file in pieces of at most 1 MiB."""
        with self._open_reader(path, version) as file:
            while piece := file.read(PIECE_BYTES):
                if progress:
                    progress(file.tell(), file.size)
                yield piece

    def write_bytes(
        self,
        path: StrPath,
        data: bytes | BinaryIO | Iterable[bytes],
        *,
        if_version: int | None = None,
        progress: Progress | None = None,
    ) -> Transferred:
        """Write a file from bytes, an iterable of bytes, or a binary file object (from its current position)."""
        from cloudgrpc.client.transfers.file_source import Spool

        address = self._paths.parse(path)
        pieces = _iter_pieces(data)
        place = self._paths.resolve_upload_target(address, if_version)
        import tempfile

        with tempfile.TemporaryFile() as spooled:
            spooled.writelines(pieces)
            spooled.flush()
            return self._store(Spool(Path(address.name), spooled.fileno()), address, place, if_version, progress)

    @overload
    def open(
        self, path: StrPath, mode: Literal["rb", "wb", "xb", "ab"], *, version: int = 0, if_version: int | None = None
    ) -> BinaryIO: ...

    @overload
    def open(
        self,
        path: StrPath,
        mode: Literal["r", "w", "x", "a", "rt", "wt", "xt", "at"] = "r",
        *,
        version: int = 0,
        if_version: int | None = None,
        encoding: str = "utf-8",
        errors: str | None = None,
        newline: str | None = None,
    ) -> TextIO: ...

    @overload
    def open(self, path: StrPath, mode: str, *, version: int = 0, if_version: int | None = None) -> IO[Any]: ...

    def open(
        self,
        path: StrPath,
        mode: str = "r",
        *,
        version: int = 0,
        if_version: int | None = None,
        encoding: str = "utf-8",
        errors: str | None = None,
        newline: str | None = None,
    ) -> IO[Any]:
        """Open a file, like the built-in `open`.

        A file opened for writing is uploaded when it's closed, unless its `with` block raises an exception.
        """
        if mode not in MODES:
            raise InvalidField(field="mode", reason=f"must be r, w, x or a, optionally with b (got {mode!r})")
        if ("r" not in mode and version) or (mode[0] in "rx" and if_version is not None):
            raise InvalidField(field="mode", reason="must be r when version is set, and w or a when if_version is set")
        codecs.lookup(encoding)
        if "r" in mode:
            reader = self._open_reader(path, version)
            return reader if "b" in mode else io.TextIOWrapper(reader, encoding, errors, newline)
        writer = self._open_writer(self._paths.parse(path), mode, if_version)
        return writer if "b" in mode else TextWriter(writer, encoding, errors, newline)

    def mkdir(self, path: StrPath, *, exist_ok: bool = True) -> None:
        """Create a folder and any missing parent folders. Raises: NameTaken, unless `exist_ok` is set."""
        created: list[RemotePlace] = []
        folder = changes.make_folders(self._paths.places, str(parse_path(path)), created.append)
        if not exist_ok and folder not in created:
            raise NameTaken(name=folder.path)

    def move(self, path: StrPath, target: StrPath, *, if_version: int | None = None) -> None:
        """Move or rename a file or folder, keeping its versions and shares. Raises: NameTaken."""
        source = self._find_modifiable(path, if_version)
        changes.move(
            self._session, source, self._paths.prepare_target(self._paths.parse(target, source.name)), if_version
        )

    def copy(self, path: StrPath, target: StrPath, *, replace: bool = False) -> None:
        """Copy a file or folder on the server, without transferring its content.

        `replace`: if the target file exists, save the copy as a new version of it. Raises: NameTaken.
        """
        source = self._find_modifiable(path, None)
        changes.copy(self._session, source, self._paths.prepare_target(self._paths.parse(target, source.name)), replace)

    def remove(
        self,
        path: StrPath,
        *,
        recursive: bool = False,
        permanent: bool = False,
        if_version: int | None = None,
        if_match: str = "",
    ) -> None:
        """Move a file or folder to the trash, or delete it permanently.

        Raises: FolderNotEmpty, unless `recursive` is set.
        """
        place = self._find_modifiable(path, if_version)
        changes.remove(
            self._session,
            place,
            is_recursive=recursive,
            is_permanent=permanent,
            if_version=if_version,
            if_match=if_match,
        )

    def preview_remove(self, path: StrPath) -> Loss:
        """Count what permanently deleting a file or folder would destroy."""
        place = self._paths.find(path)
        counted = losses.preview_entries(self._session, [changes.require_editable_id(place)])
        if not counted:
            raise Missing(what=place.path) if place.permission == "own" else OwnerOnly(name=place.path)
        return records.calculate_loss_of(counted[0])

    def versions(self, path: StrPath) -> Iterator[Version]:
        """Yield the versions of a file, newest first."""
        return map(records.version_of, history.list_versions(self._session, self._paths.file(path)))

    def restore_version(
        self, path: StrPath, version: int, *, if_version: int | None = None, reveal: bool = False
    ) -> int:
        """Restore a previous version as the latest one, and return its new version number.

        Raises: WouldReveal if a link or share would show that version for the first time, unless `reveal` is set.
        """
        return history.restore_version(self._session, self._paths.file(path), version, if_version, reveal=reveal)

    def remove_version(self, path: StrPath, version: int, *, if_match: str = "") -> None:
        """Permanently delete a previous version."""
        history.delete_version(self._session, self._paths.file(path), version, if_match)

    def remove_older_versions(self, path: StrPath = "/", *, if_match: str = "") -> int:
        """Permanently delete the previous versions of a file, or of every file under a folder.

        Returns the number of bytes freed.
        """
        return history.delete_previous_versions(self._session, self._paths.find(path), if_match).bytes

    def preview_remove_older_versions(self, path: StrPath = "/") -> Loss:
        """Count what `remove_older_versions` would destroy."""
        return records.calculate_loss_of(losses.preview_previous_versions(self._session, self._paths.find(path)))

    def trash(self, *, kept: bool = False) -> Iterator[TrashItem]:
        """Yield the items in the trash, newest first. With `kept`, yield what backup keys deleted or replaced."""
        pages = history.iter_trash_pages(self._session, kept=kept)
        return (records.trash_item_of(entry) for page in pages for entry in page)

    def restore(self, item: TrashItem, target: StrPath | None = None, *, reveal: bool = False) -> str:
        """Restore an item from the trash to its original location or to `target`, and return its path.

        Raises: NameTaken, PlaceGone; QuotaExceeded for a kept item; WouldReveal if a link or share would show the item
        for the first time, unless `reveal` is set.
        """
        if target is None:
            return history.restore(self._session, item.id, None, "", reveal=reveal)
        destination = self._paths.prepare_target(self._paths.parse(target, parse_path(item.path).name))
        return history.restore(self._session, item.id, destination.folder, destination.name, reveal=reveal)

    def restore_since(self, since: datetime, *, kept: bool = False, reveal: bool = False) -> int:
        """Restore everything deleted since the given time, and return the number of items restored.

        If an item's name is already taken, a number is added to it. If its folder no longer exists, it's restored to
        the root folder. If its path would be too long, it stays in the trash. So does an item from someone else's
        folder that needs `reveal` (see `restore`). For `kept`, see `trash`.
        """
        return history.restore_since(self._session, _format_time(since), kept=kept, reveal=reveal).restored

    def rewind(
        self,
        path: StrPath,
        moment: datetime,
        *,
        dry_run: bool = False,
        reveal: bool = False,
        trash_photos: bool = False,
        if_match: str = "",
    ) -> Rewind:
        """Rewind a folder to a point in time within the last 30 days, and return the changes.

        `dry_run`: only preview the changes. `reveal`: also rewind the "withheld" items, which a link or share would
        show to new people. `trash_photos`: also move photos and videos added since that time to the trash.
        """
        folder = self._paths.find(path)
        preview = history.preview_rewind(
            self._session, folder, _format_time(moment), reveal=reveal, trash_photos=trash_photos
        )
        return records.rewind_of(preview, 0 if dry_run else history.rewind(self._session, preview, if_match=if_match))

    def undo_rewind(self, *, dry_run: bool = False, reveal: bool = False, if_match: str = "") -> Rewind:
        """Undo the last rewind, by rewinding the same folder to the point just before it."""
        preview = history.preview_rewind(self._session, reveal=reveal, trash_photos=False)
        return records.rewind_of(preview, 0 if dry_run else history.rewind(self._session, preview, if_match=if_match))

    def empty_trash(self, *, if_match: str = "") -> int:
        """Permanently delete everything in the trash, and return the number of bytes freed."""
        return history.empty_trash(self._session, if_match).bytes

    def preview_empty_trash(self) -> Loss:
        """Count what `empty_trash` would destroy."""
        return records.calculate_loss_of(losses.preview_trash(self._session))

    def share(
        self, path: StrPath, email: str, *, write: bool = False, until: datetime | None = None, notify: bool = False
    ) -> None:
        """Share a file or folder with someone. `notify`: send them an email about it."""
        permission = "write" if write else "read"
        sharing.share(self._session, self._paths.find(path), email, permission, _format_time(until), notify=notify)

    def join(self, link: str) -> Entry:
        """Accept an invitation link, and return its folder. Raises: LinkEnded."""
        return records.entry_of(self._paths.places.by_id(sharing.join(self._session, link)))

    def unshare(self, path: StrPath, email: str) -> None:
        """Remove someone from a file or folder and everything in it. If they keep a way in, a warning is logged."""
        _log_remaining_access(sharing.unshare(self._session, self._paths.find(path), email))

    def remove_person(self, email: str, path: StrPath | None = None) -> None:
        """Remove someone from a folder and everything in it, or without `path`, from everything that you've shared.

        If they still have a way in, a warning is logged. Copies that they've already made can't be taken back.
        """
        if path is None:
            removal = sharing.unshare_everything(self._session, email)
        else:
            removal = sharing.unshare(self._session, self._paths.find(path), email)
        _log_remaining_access(removal)

    def shares(self) -> Iterator[Share]:
        """Yield the items that this account shares with others, newest first."""
        return map(records.share_of, shared_by_me(self._session))

    def waiting_shares(self) -> Iterator[Share]:
        """Yield pending shares from people who are new to this account. `email` is the owner's email address."""
        owners = shared_with_me(self._session, "waiting").values()
        return (records.received_share_of(share.entry) for shares in owners for share in shares.values())

    def answer_shares(self, email: str, answer: Literal["accept", "decline", "block", "unblock"]) -> None:
        """Accept, decline, block or unblock a person's shares. For a team, give its short name.

        Every answer except "decline" also applies to their future shares. Raises: ShareUnknown.
        """
        sharing.respond_to_shares(self._session, email, answer)

    def blocked(self) -> list[str]:
        """Return the email addresses of the people whose shares you've blocked."""
        return sharing.list_blocked(self._session)

    def ended_shares(self) -> Iterator[Share]:
        """Yield shares that have ended, but that synced computers keep a copy of until `expires_at`.

        `email` is the owner's email address.
        """
        yield from map(records.ended_share_of, sharing.list_ended_shares(self._session))

    def remove_ended_share(self, share: Share) -> None:
        """Let synced computers delete their copy of an ended share, including any changes not yet uploaded."""
        for entry in sharing.list_ended_shares(self._session):
            if records.ended_share_of(entry).path == share.path:
                sharing.remove_ended_share(self._session, entry)

    def link(
        self,
        path: StrPath,
        *,
        access: Literal["read", "upload", "drop", "join_read", "join_write"] = "read",
        until: datetime | None = None,
        password: str | None = None,
        max_downloads: int | None = None,
        hide_position: bool | None = None,
    ) -> Link:
        """Create a public link.

        If `access` is "join_read" or "join_write", create an invitation link to a folder instead.
        Locations are removed from the photos and videos that visitors download, unless `hide_position` is False.

        An access key needs `keys add --links`. Its links must expire: after 7 days, unless `until` or the site's
        settings say otherwise.
        """
        options = pb.LinkOptions(
            access=access,
            until=_format_time(until) or None,
            password=password,
            max_downloads=max_downloads,
            hide_position=hide_position,
        )
        return records.link_of(sharing.create_link(self._session, self._paths.find(path), options))

    def links(self) -> Iterator[Link]:
        """Yield this account's public links."""
        return map(records.link_of, sharing.list_links(self._session))

    def end_link(self, link: Link) -> None:
        """Disable a public link."""
        sharing.disable_link(self._session, link.id)

    @property
    def _paths(self) -> ExactPathResolver:
        return ExactPathResolver(self._session)

    def _find_modifiable(self, path: StrPath, if_version: int | None) -> RemotePlace:
        place = self._paths.find(path) if if_version is None else self._paths.file(path)
        changes.require_editable_id(place)
        return place

    def _check_can_transfer(self) -> None:
        if self._session.team:
            raise NotForTeams.with_message("A team can't upload or download. Use your own Drive, with the same path.")

    def _create_operation(self, progress: Progress | None = None, *, may_grow: bool = False) -> TransferOperation:
        """Set up a single transfer, which reports to `progress` and can be cancelled independently.

        `may_grow`: if a file is appended to during the upload, store it as it was when opened instead of raising
        FileChanged. `owns_process=False` leaves the calling program's memory allocator alone.
        """
        from cloudgrpc.client.transfers.transfer import Transfers

        self._check_can_transfer()
        on_grown = (lambda *_: None) if may_grow else None
        transfers = Transfers(self._session, limit_bytes_s=self._limit_bytes_s, on_grown=on_grown, owns_process=False)
        return TransferOperation(transfers, progress)

    def _store(
        self, source: Source, address: Address, place: RemotePlace, if_version: int | None, progress: Progress | None
    ) -> Transferred:
        """Upload `source` to `address`. For a large file, resume any interrupted upload.

        `place` is the file to replace or, for a new file, its parent folder. `if_version`: the version that the remote
        file must be at, or 0 if it must not exist.
        """
        from cloudgrpc.client.transfers.file_source import LONG_BYTES

        source.name = address.name
        # Upload by folder ID, because a file ID would follow the file if it were moved during the upload. The file ID
        # is only needed when a file is shared without its folder.
        target_id = place.file.parent_folder_id if place.file and not address.parent.is_shared_list else place.entry_id
        with self._create_operation(progress) as operation:
            unfinished = operation.transfers.unfinished() if source.size > LONG_BYTES else None
            result = operation.transfers.upload_source(
                source, target_id, operation.begin(source.size), unfinished=unfinished, expected_version=if_version
            )
        return Transferred(str(address), result.size, result.version, result.checksum, result.kept_bytes)

    def _open_reader(self, path: StrPath, version: int) -> FileReader:
        from cloudgrpc.client.remote_file import RemoteFile

        with self._create_operation() as operation:
            return FileReader(RemoteFile(operation.transfers, self._paths.file(path), version))

    def _open_writer(self, address: Address, mode: str, if_version: int | None) -> FileWriter:
        """Return a file object that buffers its content in a temporary file and uploads it on close.

        Modes "x" and "a" require the file to stay at its current version (0 if it doesn't exist), so that a concurrent
        change causes an error instead of being overwritten. Mode "a" downloads the existing content first.
        """
        from cloudgrpc.client.transfers.file_source import Spool

        self._check_can_transfer()
        place = self._paths.resolve_upload_target(address, if_version)
        if "x" in mode and place.file:
            raise NameTaken(name=place.path)
        if "w" not in mode:
            if_version = place.file.version if place.file else 0

        def store(handle: int) -> None:
            try:
                self._store(Spool(Path(address.name), handle), address, place, if_version, None)
            except VersionMoved as error:
                if "x" in mode:
                    raise NameTaken(name=str(address)) from error
                raise

        with ExitStack() as on_failure:
            writer = on_failure.enter_context(FileWriter(str(address), store))
            if "a" in mode and if_version:
                writer.writelines(self.iter_bytes(place.path, version=if_version))
            on_failure.pop_all()
        return writer


def _to_local_path(path: StrPath, field: str = "local") -> Path:
    if not os.fspath(path):
        # `Path` would treat an empty string as the working directory.
        raise InvalidField(field=field, reason="must not be empty")
    return Path(path)


def _iter_pieces(data: bytes | BinaryIO | Iterable[bytes]) -> Iterable[bytes]:
    if isinstance(data, str | io.TextIOBase):
        raise TypeError("data must be bytes, not text")
    if isinstance(data, bytes | bytearray | memoryview):
        return [bytes(data)]
    # Iterating over a file would yield lines, which can be arbitrarily long.
    return iter(partial(data.read, PIECE_BYTES), b"") if hasattr(data, "read") else iter(data)


def _format_time(moment: datetime | None) -> str:
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ") if moment else ""


def _log_remaining_access(removal: pb.UnshareFileResponse) -> None:
    for sentence in sharing.describe_remaining_access(removal):
        log.warning("%s", sentence)
