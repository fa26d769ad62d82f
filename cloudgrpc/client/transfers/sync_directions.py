"""Carry out a sync's transfers, moves and updates, as an upload or as a download."""

from __future__ import annotations

import io
from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.base.text import text_files
from cloudgrpc.client.transfers import sync_names
from cloudgrpc.client.transfers.attributes import localise_attributes, restore, update_in_drive
from cloudgrpc.client.transfers.excludes import IGNORE_FILE, NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.file_download import Extent
from cloudgrpc.client.transfers.folder_download import RemoteTree, TreeDownload, with_time
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree
from cloudgrpc.client.transfers.remote_entry import RemoteEntry
from cloudgrpc.client.transfers.retries import HOPELESS
from cloudgrpc.client.transfers.reuse import ContentReuse
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.sync import SyncAction, SyncItem, SyncItemKind, SyncStep
from cloudgrpc.errors import CloudError, FolderBusy, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.client.transfers.sync_drive import DriveSide
    from cloudgrpc.client.transfers.sync_local import LocalSide
    from cloudgrpc.client.transfers.transfer import Transfers
    from cloudgrpc.core.files.sync import SyncPlan

# The drive's ignore file is read into memory, and anyone who can edit the folder may have written it.
MAX_IGNORE_FILE_BYTES = 1 << 20


class SyncDirection:
    """Both sides of a sync, with their names matched."""

    def __init__(self, transfers: Transfers, local: LocalSide, drive: DriveSide, *, is_upload: bool) -> None:
        self.local = local
        self.drive = drive
        self.case_matches = sync_names.match_case(drive, local, is_upload=is_upload)
        self._transfers = transfers

    def find_listing_failures(self, plan: SyncPlan) -> list[CloudError]:
        """Return the reasons why an item may only appear to be gone from the source. Any of them prevents deletions."""
        failures = [*self.local.failures, *self.drive.failures]
        if self.drive.is_busy and any(step.action is SyncAction.DELETE for step in plan.steps):
            failures.append(FolderBusy(name=self.drive.path))
        return failures


class UploadSync(SyncDirection):
    """A sync from this computer to the server."""

    verb = "upload"
    progress_title = "Uploading"
    past_verb = "Uploaded"

    def __init__(self, session: Session, transfers: Transfers, local: LocalSide, drive: DriveSide) -> None:
        super().__init__(transfers, local, drive, is_upload=True)
        self.source = local
        self.target = drive
        self._session = session

    def apply(self, steps: Sequence[SyncStep], meter: Meter) -> tuple[Outcome, Counter[SyncAction]]:
        """Run all steps except deletions. Return the outcome and the counts of copies, moves and updates.

        Folders are created first. Next, content that is already on the server is copied or moved into place. Finally
        the remaining files are uploaded, including any whose content couldn't be reused (`reuse.to_send`). A fatal
        error, such as an unreachable gateway, ends the run early.
        """
        preparation = self.transfer_items(_filter_items(steps, SyncAction.MAKE), meter)
        reuse = ContentReuse(self._session, self._transfers, self.local, self.drive)
        reused_counts = Counter[SyncAction]()
        for action in (SyncAction.COPY, SyncAction.MOVE, SyncAction.UPDATE):
            has_fatal_error = any(isinstance(failure, HOPELESS) for failure in preparation.failures)
            if has_fatal_error:
                return preparation, reused_counts
            reuse_outcome = reuse.run([step for step in steps if step.action is action])
            reused_counts[action] = reuse_outcome.files
            preparation.failures += reuse_outcome.failures
        files = [*_filter_items(steps, SyncAction.SEND), *reuse.to_send]
        # A folder that couldn't be created has no ID, so its files have nowhere to go.
        uploadable = [item for item in files if self.local.files[item.key].folder.folder_id is not None]
        outcome = self.transfer_items(uploadable, meter)
        outcome.folders = preparation.folders
        outcome.failures = preparation.failures + outcome.failures
        return outcome, reused_counts

    def update_folders(self) -> None:
        """Apply the local modification times and modes to remote folders that existed before the sync.

        Raises: any error from the gateway.
        """
        for key, folder in self.local.folders.items():
            remote = self.drive.places.get(key)
            # Skip the root folder, which has no ID, and read-only shares.
            if remote and remote.folder and remote.entry_id and remote.permission != "read":
                update_in_drive(self._session, remote.folder, folder.attributes)

    def transfer_items(self, items: Sequence[SyncItem], meter: Meter) -> Outcome:
        """Create the folders and upload the files in `items`, caching checksums for the next sync.

        Folders that already exist on the server are given their remote IDs first, so that the upload knows where to put
        their contents.
        """
        tree = LocalTree()
        for key, folder in self.local.folders.items():
            existing = self.drive.places.get(key)
            if existing is not None and existing.is_folder:
                folder.folder_id = existing.entry_id
            is_top_folder = not key
            if is_top_folder:
                self._set_remote_location(folder)
        for item in items:
            if item.kind is SyncItemKind.FOLDER:
                tree.folders.append(self.local.folders[item.key])
            else:
                tree.files.append(self.local.files[item.key])
        uploads_to_resume = self._transfers.unfinished() if tree.files else None
        upload = TreeUpload(self._session, self._transfers, meter, uploads_to_resume)
        try:
            return upload.run(tree)
        finally:
            for file, checksum in upload.checksums.copy().items():
                self.local.cache_checksum(file, checksum)

    def _set_remote_location(self, top: LocalFolder) -> None:
        """Give the top-level folder its remote name and path, which may differ from the local ones.

        If the remote folder doesn't exist yet, also record where to create it. `drive.parent` is only set in that case.
        """
        top.name = self.drive.name
        top.drive_path = self.drive.path
        if self.drive.parent is not None:
            # The upload creates each folder inside `parent.folder_id`, so a placeholder parent carries that ID.
            top.parent = LocalFolder(
                top.path.parent, name="", parent=None, drive_path="", folder_id=self.drive.parent.entry_id
            )


class DownloadSync(SyncDirection):
    """A sync from the server to this computer."""

    verb = "download"
    progress_title = "Downloading"
    past_verb = "Downloaded"

    def __init__(self, transfers: Transfers, drive: DriveSide, local: LocalSide) -> None:
        super().__init__(transfers, local, drive, is_upload=False)
        self.source = drive
        self.target = local

    def read_drive_patterns(self) -> ExcludePatterns:
        """Return the patterns in the drive's ignore file. If it's unreadable, record a failure to prevent deletions."""
        file = self.drive.find_ignore_file()
        if file is None:
            return NO_EXCLUDES
        try:
            if file.file_size > MAX_IGNORE_FILE_BYTES:
                raise UsageWrong(reason="it's too large")
            content = io.BytesIO()
            self._transfers.copy_out(self._transfers.reader(file.file_id, file.version), content, Extent())
            return NO_EXCLUDES.anchored_to(self.local.path, text_files.decode(content.getvalue()).splitlines())
        except (CloudError, ValueError) as error:
            kind = type(error) if isinstance(error, CloudError) else UsageWrong
            path = f"{self.drive.path.rstrip('/')}/{IGNORE_FILE}"
            self.drive.failures.append(kind.with_message(f"Couldn't read {path}: {error}"))
            return NO_EXCLUDES

    def apply(self, steps: Sequence[SyncStep], meter: Meter) -> tuple[Outcome, Counter[SyncAction]]:
        """Run all steps except deletions. Return the outcome and the counts of moves and updates."""
        # These files already have the right content, and only need the remote modification time and mode.
        updated_count = sum(map(self.local.update, _filter_items(steps, SyncAction.UPDATE)))
        folders = _filter_items(steps, SyncAction.MAKE)
        moves = [(step.origin, step.item) for step in steps if step.action is SyncAction.MOVE and step.origin]
        # Moves need their folders. The second pass reports those that can't be created, and sets the others' times.
        created_count = self.transfer_items(folders, meter).folders if moves else 0
        unmoved = [item for origin, item in moves if not self.local.move(origin, item, self._get_attributes(item))]
        outcome = self.transfer_items([*folders, *_filter_items(steps, SyncAction.SEND), *unmoved], meter)
        outcome.folders += created_count
        return outcome, Counter({SyncAction.MOVE: len(moves) - len(unmoved), SyncAction.UPDATE: updated_count})

    def update_folders(self) -> None:
        """Apply the remote modification times and modes to local folders that existed before the sync.

        The top-level folder (the empty key) keeps its mode, because it may be a home folder or /tmp. Modes set by
        someone else (`is_foreign`) are also ignored, so that other users can't loosen local permissions.
        """
        for key in self.local.folders:
            remote = self.drive.places.get(key)
            if remote and remote.is_folder:
                attributes = localise_attributes(remote.folder)
                restore(
                    self.local.path_of(key),
                    attributes if key and not attributes.is_foreign else FileAttributes(attributes.modified_ns),
                )

    def transfer_items(self, items: Sequence[SyncItem], meter: Meter) -> Outcome:
        """Create the folders and download the files in `items`, caching checksums for the next sync."""
        tree = RemoteTree(top=self.local.path)
        for item in items:
            # `names` is the path within the synced folder, so its direct children have a depth of 0.
            entry = RemoteEntry(self.drive.places[item.key], self.local.path_of(item.names), depth=len(item.names) - 1)
            (tree.folders if item.kind is SyncItemKind.FOLDER else tree.files).append(entry)
        # Someone else's symlink may only point to something in the synced folder, and checking that needs all of the
        # folder's entries.
        if any(entry.link_target for entry in tree.files):
            local_paths = {self.local.path_of(path.parts): entry for path, entry in self.drive.listed.items()}
            tree.listed = {path: replace(entry, path=path) for path, entry in local_paths.items()}
        download = TreeDownload(self._transfers, meter, is_keeping_times=True, put_in_place=self.local.put_in_place)
        try:
            return download.run(tree)
        finally:
            for change_token, checksum in download.checksums.copy().items():
                self.local.digests.put(change_token, checksum)

    def _get_attributes(self, item: SyncItem) -> FileAttributes:
        return with_time(self.drive.places[item.key].file or pb.FileEntry())


def _filter_items(steps: Sequence[SyncStep], *actions: SyncAction) -> list[SyncItem]:
    return [step.item for step in steps if step.action in actions]
