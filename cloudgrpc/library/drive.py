"""A drive as Python programs use it: paths in, plain values and file objects out."""

from __future__ import annotations

import codecs
import io
import os
from contextlib import ExitStack
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import IO, TYPE_CHECKING, Any, BinaryIO, Literal, Self, TextIO, overload

from cloudgrpc.client import changes, favourites, history, losses, sharing, uploads
from cloudgrpc.client.search import search
from cloudgrpc.client.shared_by_me import shared_by_me
from cloudgrpc.client.shared_with_me import shared_with_me
from cloudgrpc.client.storage import set_auto_free, storage_info
from cloudgrpc.errors import InvalidField, Missing, NameTaken, OwnerOnly, VersionMoved
from cloudgrpc.library import records
from cloudgrpc.library.connecting import open_session
from cloudgrpc.library.file_objects import FileReader, FileWriter, TextWriter
from cloudgrpc.library.operation import Operation, Progress
from cloudgrpc.library.paths import Paths, StrPath, parsed
from cloudgrpc.library.records import (
    Entry,
    Event,
    Link,
    Loss,
    Rewind,
    Share,
    Storage,
    Synced,
    Transferred,
    TrashItem,
    Upload,
    Version,
)
from cloudgrpc.network.rpc import PIECE_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.system.files import SEPARATORS

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.client.address import Address
    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.transfers.file_source import Source

MODES = {kind + form for kind in "rwxa" for form in ("", "t", "b")}


class Drive:
    """A connection to one drive. Threads may share it. Close it, or use it as a context manager.

    A target is the full new path, or a folder with a slash at its end. Missing folders above it are created.
    `if_version` makes a change only if the file has that version now, 0 meaning no file, and else raises VersionMoved.
    `version` chooses an older content; 0 is the newest. `progress` gets the bytes that are done, and all bytes.
    A call that fails raises a `CloudError`.
    """

    # The modules for transfers are imported on first use, which keeps the start short.

    def __init__(
        self,
        gateway: str | None = None,
        *,
        key: str | None = None,
        ca_file: StrPath | None = None,
        tls: bool = False,
        limit_bytes_s: int | None = None,
        flush: bool = False,
        retry_s: float | None = None,
    ) -> None:
        """Prepare a connection; the first call opens it.

        `gateway`: HOST:PORT. `key`: an access key. Both default to the environment, and then to the shell's sign-in.
        `ca_file`: trust this authority. `tls`: trust the system's authorities. `limit_bytes_s`: for each transfer.
        `flush`: wait until large downloads are on the disk, too. `retry_s`: how long to wait for a dropped line.
        """
        if limit_bytes_s is not None and limit_bytes_s < 1:
            raise InvalidField(field="limit_bytes_s", reason="must be at least 1")
        self._flush = flush
        self._limit_bytes_s = limit_bytes_s and int(limit_bytes_s)
        self._session = open_session(gateway, key, ca_file, tls, retry_s)

    def close(self) -> None:
        """Close the connection. Calls that are still running fail."""
        self._session.gateway.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"Drive({self._session.gateway.address!r})"

    def stat(self, path: StrPath) -> Entry:
        """Return a file or folder. Raises: Missing."""
        return records.entry_of(self._paths.find(path))

    def exists(self, path: StrPath) -> bool:
        """Return whether a file or folder exists."""
        try:
            self.stat(path)
        except Missing:
            return False
        return True

    def ls(self, path: StrPath = "/") -> Iterator[Entry]:
        """Yield what a folder contains, folders first, each kind in natural order. For a file, yield the file."""
        paths = self._paths
        place = paths.find(path)
        return map(records.entry_of, paths.places.children(place) if place.is_folder else [place])

    def find(self, path: StrPath = "/", *, name: str = "", newer_than: datetime | None = None) -> Iterator[Entry]:
        """Yield everything below a folder, unsorted. `name`: a pattern or a part of the name, whatever its accents."""
        request = pb.SearchFilesRequest(name=name, newer_than=_time_text(newer_than))
        pages = search(self._session, self._paths.places.folder(str(parsed(path))), request)
        return (records.entry_of(place) for page in pages for place in page)

    def favourites(self) -> Iterator[Entry]:
        """Yield your favourites by their paths, also those in shares."""
        return map(records.entry_of, favourites.favourites(self._session))

    def set_favourite(self, path: StrPath, *, enabled: bool) -> None:
        """Add a file or folder to your favourites, or remove it from them."""
        favourites.set_favourite(self._session, self._paths.find(path), is_favourite=enabled)

    def storage(self) -> Storage:
        """Return the account's quota and its use."""
        info = storage_info(self._session)
        free_bytes = max(0, info.allocated_bytes - info.used_bytes + info.freeable_bytes)
        return Storage(info.allocated_bytes, info.used_bytes, free_bytes, info.auto_free)

    def set_auto_free(self, *, enabled: bool) -> None:
        """Choose whether an upload that does not fit deletes the oldest trash and versions. It needs a sign-in."""
        set_auto_free(self._session, is_on=enabled)

    def history(self, folder: StrPath | None = None) -> Iterator[Event]:
        """Yield the events of the drive and the account, or anybody's changes in a folder, newest first."""
        pages = history.event_pages(self._session, 0, "" if folder is None else self._paths.find(folder).entry_id)
        return (records.event_of(entry) for page in pages for entry in page)

    def upload(
        self, local: StrPath, target: StrPath = "/", *, if_version: int | None = None, progress: Progress | None = None
    ) -> Transferred:
        """Upload a file, or resume its interrupted upload. An existing file gets a new version."""
        from cloudgrpc.client.transfers.file_source import source_of

        with source_of(_local(local)) as source:
            address = parsed(target, source.name)
            return self._store(source, address, self._paths.for_upload(address, if_version), if_version, progress)

    def uploads(self) -> Iterator[Upload]:
        """Yield your unfinished uploads, and those of others to your drive. Each holds quota for its whole size."""
        return (records.upload_of(*found) for found in uploads.with_folders(self._session))

    def drop_upload(self, upload: Upload) -> None:
        """Discard an unfinished upload, which frees its quota."""
        uploads.drop(self._session, upload.id)

    def download(
        self, path: StrPath, local: StrPath = ".", *, version: int = 0, progress: Progress | None = None
    ) -> Transferred:
        """Download a file to a local path or into a folder, or resume that. It appears when it is verified."""
        from cloudgrpc.client.transfers.local_files import local_fault

        target = _local(local)
        file = self._paths.file(path)
        try:
            (target if os.fspath(local).endswith(SEPARATORS) else target.parent).mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise local_fault(error, target) from error
        with self._operation(progress) as operation:
            info = file.file if file.file and not version else operation.transfers.reader(file.entry_id, version).info()
            done = operation.transfers.download_file(
                file.entry_id, target, operation.begin(info.file_size), version=version
            )
        return Transferred(str(done.path), done.size, done.version, done.checksum, done.kept_bytes)

    def upload_folder(
        self,
        local: StrPath,
        path: StrPath,
        *,
        delete: bool = False,
        exclude: Sequence[str] = (),
        progress: Progress | None = None,
    ) -> Synced:
        """Upload the new and changed contents of a local folder into the folder `path`.

        `delete`: move what only the drive has to the trash. `exclude`: patterns as in .gitignore.
        """
        from cloudgrpc.library.folders import sync_folder

        with self._operation(progress, may_grow=True) as operation:
            return sync_folder(self._paths, operation, _local(local), parsed(path), exclude, is_up=True, delete=delete)

    def download_folder(
        self,
        path: StrPath,
        local: StrPath,
        *,
        delete: bool = False,
        exclude: Sequence[str] = (),
        progress: Progress | None = None,
    ) -> Synced:
        """Do as `upload_folder` in the other direction. `delete` deletes local files permanently."""
        from cloudgrpc.library.folders import sync_folder

        with self._operation(progress) as operation:
            return sync_folder(self._paths, operation, _local(local), parsed(path), exclude, is_up=False, delete=delete)

    def read_bytes(self, path: StrPath, *, version: int = 0) -> bytes:
        """Return the whole content of a file."""
        with self._reader(path, version) as file:
            return file.read()

    def iter_bytes(self, path: StrPath, *, version: int = 0, progress: Progress | None = None) -> Iterator[bytes]:
        """Yield the content of a file in pieces of at most 1 MiB."""
        with self._reader(path, version) as file:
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
        """Store bytes, the rest of a binary file object, or the pieces of an iterable."""
        from cloudgrpc.client.transfers.file_source import Spool

        address = parsed(path)
        pieces = _pieces(data)
        place = self._paths.for_upload(address, if_version)
        import tempfile

        with tempfile.TemporaryFile() as copy:
            copy.writelines(pieces)
            copy.flush()
            return self._store(Spool(Path(address.name), copy.fileno()), address, place, if_version, progress)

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
        """Open a file like the built-in `open`. A written file is stored when it is closed, unless its block failed."""
        if mode not in MODES:
            raise InvalidField(field="mode", reason=f"must be r, w, x or a, optionally with b (got {mode!r})")
        if ("r" not in mode and version) or (mode[0] in "rx" and if_version is not None):
            raise InvalidField(field="mode", reason="must be r when version is set, and w or a when if_version is set")
        codecs.lookup(encoding)
        if "r" in mode:
            reader = self._reader(path, version)
            return reader if "b" in mode else io.TextIOWrapper(reader, encoding, errors, newline)
        writer = self._writer(parsed(path), mode, if_version)
        return writer if "b" in mode else TextWriter(writer, encoding, errors, newline)

    def mkdir(self, path: StrPath, *, exist_ok: bool = True) -> None:
        """Create a folder and the missing folders above it. Raises: NameTaken, unless `exist_ok`."""
        made: list[RemotePlace] = []
        folder = changes.make_folders(self._paths.places, str(parsed(path)), made.append)
        if not exist_ok and folder not in made:
            raise NameTaken(name=folder.path)

    def move(self, path: StrPath, target: StrPath, *, if_version: int | None = None) -> None:
        """Move or rename a file or folder, with its versions and shares. Raises: NameTaken."""
        source = self._changeable(path, if_version)
        changes.move(self._session, source, self._paths.target(parsed(target, source.name)), if_version)

    def copy(self, path: StrPath, target: StrPath, *, replace: bool = False) -> None:
        """Copy a file or folder without a transfer. `replace`: give an existing file a version. Raises: NameTaken."""
        source = self._changeable(path, None)
        changes.copy(self._session, source, self._paths.target(parsed(target, source.name)), replace)

    def remove(
        self,
        path: StrPath,
        *,
        recursive: bool = False,
        permanent: bool = False,
        if_version: int | None = None,
        if_match: str = "",
    ) -> None:
        """Move a file or folder to the trash, or delete it permanently. Raises: FolderNotEmpty, unless `recursive`."""
        place = self._changeable(path, if_version)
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
        counted = losses.preview_entries(self._session, [changes.changeable(place)])
        if not counted:
            raise Missing(what=place.path) if place.permission == "own" else OwnerOnly(name=place.path)
        return records.loss_of(counted[0])

    def versions(self, path: StrPath) -> Iterator[Version]:
        """Yield the versions of a file, newest first."""
        return map(records.version_of, history.versions(self._session, self._paths.file(path)))

    def restore_version(self, path: StrPath, version: int, *, if_version: int | None = None) -> int:
        """Make an older content the newest again, and return its new number."""
        return history.restore_version(self._session, self._paths.file(path), version, if_version)

    def remove_version(self, path: StrPath, version: int, *, if_match: str = "") -> None:
        """Permanently delete an older version."""
        history.delete_version(self._session, self._paths.file(path), version, if_match)

    def remove_older_versions(self, path: StrPath = "/", *, if_match: str = "") -> int:
        """Permanently delete the older versions of a file, or of all files below a folder. Return the freed bytes."""
        return history.delete_older_versions(self._session, self._paths.find(path), if_match).bytes

    def preview_remove_older_versions(self, path: StrPath = "/") -> Loss:
        """Count what `remove_older_versions` would destroy."""
        return records.loss_of(losses.preview_previous_versions(self._session, self._paths.find(path)))

    def trash(self) -> Iterator[TrashItem]:
        """Yield what is in the trash, newest first."""
        return (records.trash_item_of(entry) for page in history.trash_pages(self._session) for entry in page)

    def restore(self, item: TrashItem, target: StrPath | None = None) -> str:
        """Restore an item to its former place or to `target`, and return its path. Raises: NameTaken, PlaceGone."""
        if target is None:
            return history.restore(self._session, item.id, None, "")
        there = self._paths.target(parsed(target, parsed(item.path).name))
        return history.restore(self._session, item.id, there.folder, there.name)

    def restore_since(self, since: datetime) -> int:
        """Restore everything that was deleted since a moment, and return how many items that were.

        A taken name gets a number, and an item whose folder is gone goes to the root folder. An item whose path would
        be too long stays in the trash.
        """
        return history.restore_since(self._session, _time_text(since)).restored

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
        """Put a folder back to a moment of the last 30 days, and return what changes. `dry_run`: change nothing.

        `reveal`: also bring back what a link or share would then show for the first time.
        `trash_photos`: also move the photos and videos that were added since to the trash.
        """
        folder = self._paths.find(path)
        preview = history.preview_rewind(
            self._session, folder, _time_text(moment), reveal=reveal, trash_photos=trash_photos
        )
        return records.rewind_of(preview, 0 if dry_run else history.rewind(self._session, preview, if_match=if_match))

    def undo_rewind(self, *, dry_run: bool = False, reveal: bool = False, if_match: str = "") -> Rewind:
        """Rewind the folder of the last rewind to the moment before it."""
        preview = history.preview_rewind(self._session, reveal=reveal, trash_photos=False)
        return records.rewind_of(preview, 0 if dry_run else history.rewind(self._session, preview, if_match=if_match))

    def empty_trash(self, *, if_match: str = "") -> int:
        """Permanently delete everything in the trash, and return how many bytes that freed."""
        return history.empty_trash(self._session, if_match).bytes

    def preview_empty_trash(self) -> Loss:
        """Count what `empty_trash` would destroy."""
        return records.loss_of(losses.preview_trash(self._session))

    def share(
        self, path: StrPath, email: str, *, write: bool = False, until: datetime | None = None, notify: bool = False
    ) -> None:
        """Share a file or folder with a person. `notify`: tell them by mail."""
        permission = "write" if write else "read"
        sharing.share(self._session, self._paths.find(path), email, permission, _time_text(until), notify=notify)

    def join(self, link: str) -> Entry:
        """Accept an invitation link, and return its folder. Raises: LinkEnded."""
        return records.entry_of(self._paths.places.by_id(sharing.join(self._session, link)))

    def unshare(self, path: StrPath, email: str) -> None:
        """Stop sharing a file or folder with a person."""
        sharing.unshare(self._session, self._paths.find(path), email)

    def shares(self) -> Iterator[Share]:
        """Yield what this account shares with others, newest first."""
        return map(records.share_of, shared_by_me(self._session))

    def waiting_shares(self) -> Iterator[Share]:
        """Yield the shares from people who are new to this account. `email` is the owner's."""
        owners = shared_with_me(self._session, "waiting").values()
        return (records.received_share_of(share.entry) for shares in owners for share in shares.values())

    def answer_shares(self, email: str, answer: Literal["accept", "decline", "block", "unblock"]) -> None:
        """Answer what a person shares. All but declining hold for their later shares, too. Raises: ShareUnknown."""
        sharing.answer(self._session, email, answer)

    def blocked(self) -> list[str]:
        """Return the addresses whose shares are blocked."""
        return sharing.blocked(self._session)

    def ended_shares(self) -> Iterator[Share]:
        """Yield the ended shares that synced computers keep until `expires_at`. `email` is the owner's."""
        yield from map(records.ended_share_of, sharing.ended(self._session))

    def remove_ended_share(self, share: Share) -> None:
        """Let synced computers delete their copy of an ended share, with the changes that they have not sent."""
        for one in sharing.ended(self._session):
            if records.ended_share_of(one).path == share.path:
                sharing.remove_ended(self._session, one)

    def link(
        self,
        path: StrPath,
        *,
        access: Literal["read", "upload", "drop", "join_read", "join_write"] = "read",
        until: datetime | None = None,
        password: str | None = None,
        max_downloads: int | None = None,
    ) -> Link:
        """Create a public link, or with "join_read" and "join_write" an invitation link to a folder."""
        options = pb.LinkOptions(
            access=access, until=_time_text(until) or None, password=password, max_downloads=max_downloads
        )
        return records.link_of(sharing.create_link(self._session, self._paths.find(path), options))

    def links(self) -> Iterator[Link]:
        """Yield this account's public links."""
        return map(records.link_of, sharing.links(self._session))

    def end_link(self, link: Link) -> None:
        """End a public link."""
        sharing.end_link(self._session, link.id)

    @property
    def _paths(self) -> Paths:
        return Paths(self._session)

    def _changeable(self, path: StrPath, if_version: int | None) -> RemotePlace:
        place = self._paths.find(path) if if_version is None else self._paths.file(path)
        changes.changeable(place)
        return place

    def _operation(self, progress: Progress | None = None, *, may_grow: bool = False) -> Operation:
        """Prepare one transfer, which reports to `progress` and can be cancelled on its own.

        `may_grow`: a file that is appended to meanwhile is stored as it was opened, instead of raising FileChanged.
        `owns_process=False` leaves the calling program's memory allocator alone.
        """
        from cloudgrpc.client.transfers.transfer import Transfers

        on_grown = (lambda *_: None) if may_grow else None
        transfers = Transfers(
            self._session, limit_bytes_s=self._limit_bytes_s, on_grown=on_grown, owns_process=False, flush=self._flush
        )
        return Operation(transfers, progress)

    def _store(
        self, source: Source, address: Address, place: RemotePlace, if_version: int | None, progress: Progress | None
    ) -> Transferred:
        """Upload `source` to `address`, and resume an interrupted upload of a large file.

        `place` is the file to replace, or else the folder of the new file. `if_version`: the version that the drive's
        file must have, with 0 for no file.
        """
        from cloudgrpc.client.transfers.file_source import LONG_BYTES

        source.name = address.name
        # The upload names the folder, because a file's own ID would follow the file if it is moved meanwhile. Only a
        # file that is shared without its folder must be named by its ID.
        into = place.file.parent_folder_id if place.file and not address.parent.is_shared_list else place.entry_id
        with self._operation(progress) as operation:
            unfinished = operation.transfers.unfinished() if source.size > LONG_BYTES else None
            done = operation.transfers.upload_source(
                source, into, operation.begin(source.size), unfinished=unfinished, expected_version=if_version
            )
        return Transferred(str(address), done.size, done.version, done.checksum, done.kept_bytes)

    def _reader(self, path: StrPath, version: int) -> FileReader:
        from cloudgrpc.client.remote_file import RemoteFile

        with self._operation() as operation:
            return FileReader(RemoteFile(operation.transfers, self._paths.file(path), version))

    def _writer(self, address: Address, mode: str, if_version: int | None) -> FileWriter:
        """Return a file object that collects its content in a temporary file, and uploads it when it is closed.

        The modes "x" and "a" expect the version that exists now, with 0 for none, so that a concurrent change fails
        instead of being overwritten. "a" first downloads the present content.
        """
        from cloudgrpc.client.transfers.file_source import Spool

        place = self._paths.for_upload(address, if_version)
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


def _local(path: StrPath) -> Path:
    if not os.fspath(path):
        # `Path` would take the empty text for the working folder.
        raise InvalidField(field="local", reason="must not be empty")
    return Path(path)


def _pieces(data: bytes | BinaryIO | Iterable[bytes]) -> Iterable[bytes]:
    if isinstance(data, str | io.TextIOBase):
        raise TypeError("data must be bytes, not text")
    if isinstance(data, bytes | bytearray | memoryview):
        return [bytes(data)]
    # Iterating over a file yields lines, which may have any size.
    return iter(partial(data.read, PIECE_BYTES), b"") if hasattr(data, "read") else iter(data)


def _time_text(moment: datetime | None) -> str:
    return moment.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ") if moment else ""
