"""Upload whole folders or several paths in parallel.

If a file can't be uploaded, it's reported and the others continue.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.transfers.attributes import (
    attributes_to_proto,
    is_equal,
    is_unreadable,
    update_in_drive,
)
from cloudgrpc.client.transfers.file_source import spool_to_file
from cloudgrpc.client.transfers.local_files import check_local_name, find_name_error
from cloudgrpc.client.transfers.parallel import WorkerPool
from cloudgrpc.client.transfers.sending import Uploaded
from cloudgrpc.core.files.paths import name_key
from cloudgrpc.errors import CloudError, Missing, NameTaken
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.local_tree import LocalEntry, LocalFolder, LocalTree
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.client.transfers.transfer import Transfers, Unfinished

PAGE = 1000

# The maximum number of files to look up by name instead of listing the target folder, which may be huge.
FEW = 16


class TreeUpload:
    """Uploads a LocalTree using several threads."""

    def __init__(
        self,
        session: Session,
        transfers: Transfers,
        meter: Meter,
        unfinished: Unfinished | None = None,
        *,
        is_skipping: bool = False,
    ) -> None:
        """Set up the upload.

        `unfinished` contains earlier uploads to resume. With `is_skipping`, files that are already on the server aren't
        sent.
        """
        self._session = session
        self._transfers = transfers
        self._meter = meter
        self._unfinished = unfinished
        self._is_skipping = is_skipping
        self._pool = WorkerPool(transfers)
        # Checksums of the files that were sent.
        self.checksums: dict[LocalEntry, str] = {}
        # The files that replaced different content, and so became a file's newest version.
        self.replacements: list[LocalEntry] = []
        # The files already on the server in each folder, keyed by `name_key`.
        self._existing_files: dict[LocalFolder, dict[str, pb.FileEntry]] = {}

    def run(self, found: LocalTree) -> Outcome:
        """Upload everything and return the outcome, including all failures.

        Ctrl-C cancels all transfers and is re-raised.
        """
        for failure in found.failures:
            self._pool.failed(failure)
        missing = self._make_folders(found.folders)
        files = [file for file in found.files if file.folder not in missing]
        if self._is_skipping:
            self._list_existing_files(files)
        self._pool.move(files, self._upload, self._upload_batch)
        return self._pool.outcome

    def _make_folders(self, folders: Iterable[LocalFolder]) -> set[LocalFolder]:
        """Create the remote folders, and return any that couldn't be created, along with their subfolders."""
        missing: set[LocalFolder] = set()
        for folder in folders:
            if folder.folder_id is not None:
                continue
            if folder.parent in missing or self._pool.is_stopped:
                missing.add(folder)
                continue
            try:
                folder.folder_id = self._make_folder(folder)
            except CloudError as error:
                self._pool.failed(error, folder.path)
                missing.add(folder)
        return missing

    def _make_folder(self, folder: LocalFolder) -> str:
        """Create a remote folder, or reuse an existing one with the same name, and return its ID."""
        check_local_name(folder.path, folder.name)
        parent_id = (folder.parent and folder.parent.folder_id) or ""
        request = pb.CreateFolderRequest(
            session_token=self._session.token,
            folder_name=folder.name,
            parent_folder_id=parent_id,
            attributes=attributes_to_proto(folder.attributes),
        )
        try:
            folder_id = self._session.call(
                self._session.gateway.files.CreateFolder, request, is_repeatable=True
            ).folder_id
        except NameTaken:
            return self._reuse_folder(folder, parent_id)
        # A new folder is empty, so there's no need to list it.
        self._existing_files[folder] = {}
        self._pool.outcome.folders += 1
        return folder_id

    def _reuse_folder(self, folder: LocalFolder, parent_id: str) -> str:
        reply = _resolve(self._session, parent_id, folder.name)
        if reply.HasField("file"):
            raise NameTaken(name=f"{folder.drive_path} (a file, not a folder)")
        update_in_drive(self._session, reply.folder, folder.attributes)
        return reply.folder.folder_id

    def _list_existing_files(self, files: Iterable[LocalEntry]) -> None:
        """Look up the existing remote files in the target folders, so that identical files can be skipped.

        Newly created folders aren't listed. The top-level target folder (the one with no parent) may be huge, so if
        only a few files are going there, they're looked up by name instead.
        """
        names: dict[LocalFolder, list[str]] = defaultdict(list)
        for file in files:
            if file.folder not in self._existing_files and not find_name_error(file.path.name):
                names[file.folder].append(file.path.name)
        for folder, wanted in names.items():
            if self._pool.is_stopped:
                return
            folder_id = folder.folder_id or ""
            use_lookups = folder.parent is None and len(wanted) <= FEW
            named = (existing_file(self._session, folder_id, name) for name in wanted)
            try:
                existing = named if use_lookups else _list_remote_files(self._session, folder_id)
                self._existing_files[folder] = {name_key(file.filename): file for file in existing if file}
            except CloudError as error:
                self._pool.failed(error, folder.path)

    def _upload(self, file: LocalEntry) -> bool:
        """Upload a file unless the server already has it, and return whether it was transferred."""
        is_kept = self._keep_existing(file)
        if not is_kept:
            self._record_upload(file, self._send(file))
        self._meter.file_done()
        return not is_kept

    def _send(self, file: LocalEntry) -> Uploaded:
        folder_id = file.folder.folder_id or ""
        if not file.attributes.link_target:
            return self._transfers.upload_file(file.path, folder_id, self._meter, unfinished=self._unfinished)
        with spool_to_file(file.path, [file.attributes.link_target.encode()], file.attributes) as source:
            return self._transfers.upload_source(source, folder_id, self._meter)

    def _upload_batch(self, files: Sequence[LocalEntry]) -> list[bool | CloudError | None]:
        """Upload several small files in one request, and return an outcome for each.

        The outcome is True if the file was transferred, False if the server already had the content, None if it has to
        be uploaded separately (as all symlinks do), or an error if it failed.
        """
        outcomes: dict[LocalEntry, bool | CloudError | None] = {}
        for file in files:
            try:
                if file.attributes.link_target:
                    outcomes[file] = None
                elif self._keep_existing(file):
                    outcomes[file] = False
            except CloudError as error:
                outcomes[file] = error
        missing = [file for file in files if file not in outcomes]
        batch = [(file.path, file.folder.folder_id or "") for file in missing]
        for file, outcome in zip(missing, self._transfers.upload_together(batch, self._meter), strict=True):
            if isinstance(outcome, Uploaded):
                self._record_upload(file, outcome)
            outcomes[file] = True if isinstance(outcome, Uploaded) else outcome
        for done in outcomes.values():
            if isinstance(done, bool):
                self._meter.file_done()
        return [outcomes[file] for file in files]

    def _record_upload(self, file: LocalEntry, uploaded: Uploaded) -> None:
        self.checksums[file] = uploaded.checksum
        existing = self._get_existing(file)
        is_repair = existing is not None and existing.checksum == uploaded.checksum
        if uploaded.version > 1 and not is_repair:
            self.replacements.append(file)

    def _get_existing(self, file: LocalEntry) -> pb.FileEntry | None:
        return self._existing_files.get(file.folder, {}).get(name_key(file.path.name))

    def _keep_existing(self, file: LocalEntry) -> bool:
        """If the remote file already matches, update its modification time and mode and return True."""
        existing = self._get_existing(file)
        if existing is None or is_unreadable(existing):
            return False
        # If the user named a symlink explicitly, use the file that it points to.
        path = file.path if file.attributes.link_target or file.folder.parent else file.path.resolve()
        if not is_equal(path, existing, self._meter.kept):
            return False
        update_in_drive(self._session, existing, file.attributes)
        return True


def existing_file(session: Session, folder_id: str, name: str) -> pb.FileEntry | None:
    """Return the file with this name in a remote folder, or None."""
    try:
        reply = _resolve(session, folder_id, name)
    except Missing:
        return None
    return reply.file if reply.HasField("file") else None


def _resolve(session: Session, folder_id: str, name: str) -> pb.ResolvePathResponse:
    request = pb.ResolvePathRequest(session_token=session.token, folder_id=folder_id, path=f"/{name}")
    return session.call(session.gateway.files.ResolvePath, request)


def _list_remote_files(session: Session, folder_id: str) -> Iterator[pb.FileEntry]:
    request = pb.ListFilesRequest(session_token=session.token, folder_id=folder_id, page_size=PAGE)
    for page in paging.iter_pages(session, session.gateway.files.ListFiles, request):
        yield from page.files
