"""Sync a local folder with a remote folder: make one match the other, transferring only what has changed."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers import sync_names
from cloudgrpc.client.transfers.attributes import (
    has_attributes,
    localise_attributes,
    restore,
    update_in_drive,
)
from cloudgrpc.client.transfers.folder_download import RemoteTree, TreeDownload
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.local_tree import LocalFolder, LocalTree
from cloudgrpc.client.transfers.remote_entry import RemoteEntry
from cloudgrpc.client.transfers.retries import HOPELESS
from cloudgrpc.client.transfers.reuse import ContentReuse
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.sync import (
    SyncAction,
    SyncItem,
    SyncItemKind,
    SyncStep,
    compare,
    find_files_to_hash,
    find_rename_candidates,
    is_within,
    protect_links,
    reuse_existing_files,
)
from cloudgrpc.errors import CloudError, FolderBusy
from cloudgrpc.network.rpc import SMALL_FILE_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from contextlib import AbstractContextManager

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.client.transfers.sync_sides import DriveSide, LocalSide
    from cloudgrpc.client.transfers.transfer import Transfers
    from cloudgrpc.core.files.sync import Key, SyncPlan


class UploadSync:
    """A sync from this computer to the server."""

    verb = "upload"
    progress_title = "Uploading"
    past_verb = "Uploaded"

    def __init__(self, session: Session, transfers: Transfers, local: LocalSide, drive: DriveSide) -> None:
        self.source = local
        self.local = local
        self.target = drive
        self.drive = drive
        self._session = session
        self._transfers = transfers

    @property
    def deletion_label(self) -> str:
        """The text that comes before the number of deleted items in the summary."""
        return "permanently deleted" if self.drive.has_purged else "moved to the trash:"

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


class DownloadSync:
    """A sync from the server to this computer."""

    verb = "download"
    progress_title = "Downloading"
    past_verb = "Downloaded"
    deletion_label = "deleted"

    def __init__(self, transfers: Transfers, drive: DriveSide, local: LocalSide) -> None:
        self.source = drive
        self.drive = drive
        self.target = local
        self.local = local
        self._transfers = transfers

    def apply(self, steps: Sequence[SyncStep], meter: Meter) -> tuple[Outcome, Counter[SyncAction]]:
        """Run all steps except deletions. Return the outcome and the number of files updated."""
        # These files already have the right content, and only need the remote modification time and mode.
        updated = _filter_items(steps, SyncAction.UPDATE)
        for item in updated:
            restore(self.local.files[item.key].path, item.attributes)
        outcome = self.transfer_items(_filter_items(steps, SyncAction.MAKE, SyncAction.SEND), meter)
        return outcome, Counter({SyncAction.UPDATE: len(updated)})

    def update_folders(self) -> None:
        """Apply the remote modification times and modes to local folders that existed before the sync.

        The top-level folder (the empty key) keeps its mode, because it may be a home folder or /tmp. Modes set by
        someone else (`is_foreign`) are also ignored, so that other users can't loosen local permissions.
        """
        for key, folder in self.local.folders.items():
            remote = self.drive.places.get(key)
            if remote and remote.is_folder:
                attributes = localise_attributes(remote.folder)
                restore(
                    folder.path,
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
        download = TreeDownload(self._transfers, meter, is_keeping_times=True)
        try:
            return download.run(tree)
        finally:
            for change_token, checksum in download.checksums.copy().items():
                self.local.digests.put(change_token, checksum)


def plan_sync(
    sync: UploadSync | DownloadSync, meter: Meter, files_to_read: Sequence[SyncItem], *, is_deleting: bool
) -> SyncPlan:
    """Compare the two sides, and return the steps needed to make the target match the source.

    `files_to_read` lists the local files to hash, because only a checksum can show whether the server has their
    content. With `is_deleting`, items that only exist in the target are deleted.
    """
    # Start with the checksums cached by earlier syncs. Those of the files read below replace them.
    checksums = {item.key: sync.local.get_cached_checksum(item.key) for item in _find_checksum_candidates(sync)}
    for item in files_to_read:
        checksums[item.key] = sync.local.read_checksum(item.key, on_read=meter.moved)
        meter.file_done()
    remote_checksums = {item.key: item.checksum for item in sync.drive.items}
    # An unreadable file has no checksum. It counts as different, so that its transfer reports the error.
    differing_keys = {
        key for key, checksum in checksums.items() if not checksum or checksum != remote_checksums.get(key)
    }
    if isinstance(sync, UploadSync):
        # A new file may be a renamed or copied one, whose content the server already has.
        new_file_checksums = {key: checksum for key, checksum in checksums.items() if key not in remote_checksums}
        return _plan_upload(sync, differing_keys, new_file_checksums, is_deleting=is_deleting)
    return _plan_download(sync, differing_keys, is_deleting=is_deleting)


def _plan_upload(
    sync: UploadSync, differing_keys: set[Key], new_file_checksums: dict[Key, str], *, is_deleting: bool
) -> SyncPlan:
    """Plan an upload, using server-side moves and copies for content that the server already has."""
    # A remote item that the local disk can't store is missing locally, but no one deleted it. Marking it as
    # SyncItemKind.OTHER makes the sync leave it alone.
    protected = sync_names.protect_unstorable(sync.drive.items, sync.local) if is_deleting else {}
    target = [
        replace(item, kind=SyncItemKind.OTHER) if protected and is_within(item.key, protected) else item
        for item in sync.drive.items
    ]
    damaged_keys = {key for key, place in sync.drive.places.items() if place.file and place.file.is_damaged}
    plan = compare(sync.source.items, target, differing_keys | damaged_keys, is_deleting=is_deleting)
    steps = [step for step in plan.steps if not _differs_only_by_umask(sync, step)]
    # Report as skipped (LEAVE) the local names that differ from another only in their Unicode form.
    steps += [SyncStep(SyncAction.LEAVE, item) for item in sync.local.duplicate_names]
    steps += protected.values()
    steps = reuse_existing_files(
        steps,
        [item for item in sync.drive.items if item.key not in damaged_keys],
        new_file_checksums,
        # Uploading small files in a batch is faster than making a copy request for each one.
        min_copy_bytes=SMALL_FILE_BYTES,
        # A file in an unreadable folder only appears to be gone, so it must not be moved.
        may_move=not sync.local.failures,
    )
    # Don't delete a remote file if the disk can't tell its name apart from a local file's.
    plan.steps = sync_names.protect_case_clashes(steps, sync.drive.items, sync.local)
    return plan


def _plan_download(sync: DownloadSync, differing_keys: set[Key], *, is_deleting: bool) -> SyncPlan:
    """Plan a download, skipping names that the local disk can't store and giving the reason for each."""
    # Keep a local symlink if its folder was uploaded by a program that skips symlinks.
    target = protect_links(sync.drive.items, sync.local.items)
    plan = compare(sync.source.items, target, differing_keys, is_deleting=is_deleting)
    plan.steps = sync_names.skip_unstorable(plan.steps, sync.local)
    return plan


def describe_skipped(sync: UploadSync | DownloadSync, step: SyncStep) -> str:
    """Return a message explaining why the item in a SyncAction.LEAVE step is left alone."""
    if not step.reason:
        return sync.source.describe_skipped(step.item)
    path = sync.drive.display_path(step.item)
    return f"{path} {'was kept' if isinstance(sync, UploadSync) else 'was skipped'} because {step.reason}"


def list_files_to_read(sync: UploadSync | DownloadSync, *, is_trusting_times: bool) -> list[SyncItem]:
    """Return the local files that have to be read and hashed.

    With `is_trusting_times`, checksums cached by earlier syncs are used instead where available.
    """
    return [
        item
        for item in _find_checksum_candidates(sync)
        if not (is_trusting_times and sync.local.get_cached_checksum(item.key))
    ]


@dataclass
class Deletions:
    """The number of items deleted, and any errors."""

    done: int = 0
    failures: list[CloudError] = field(default_factory=list)


def run_deletions(sync: UploadSync | DownloadSync, plan: SyncPlan, action: SyncAction) -> Deletions:
    """Delete the item of every step with the given action, which is SyncAction.CLEAR or SyncAction.DELETE.

    CLEAR removes items that are in the way of a transfer. DELETE removes items that aren't in the source.
    """
    deletions = Deletions()
    for step in plan.steps:
        if step.action is action:
            try:
                sync.target.delete(step.item)
                deletions.done += 1
            except CloudError as error:
                deletions.failures.append(error)
    return deletions


@dataclass
class SyncResult:
    """The result of a sync."""

    outcome: Outcome
    # The number of files that didn't need transferring, by action.
    reused_counts: Counter[SyncAction]
    deleted_count: int
    failures: list[CloudError]


def run_sync(
    sync: UploadSync | DownloadSync,
    plan: SyncPlan,
    show_progress: Callable[[str, int, int], AbstractContextManager[Meter]],
) -> SyncResult:
    """Run a sync: remove items that are in the way, transfer, then delete items that aren't in the source.

    The final deletions are skipped if anything failed or if the source changed while it was being listed (`is_busy`),
    because an item might then only appear to be gone. `show_progress` opens a progress bar, given a title, a byte count
    and a file count.
    """
    cleared = run_deletions(sync, plan, SyncAction.CLEAR)
    files = [step.item for step in plan.steps if step.action is SyncAction.SEND]
    with show_progress(sync.progress_title, sum(file.size for file in files), len(files)) as meter:
        outcome, reused_counts = sync.apply(plan.steps, meter)
    failures = [*sync.source.failures, *sync.target.failures, *cleared.failures, *outcome.failures]
    if sync.drive.is_busy and any(step.action is SyncAction.DELETE for step in plan.steps):
        failures.append(FolderBusy(name=sync.drive.path))
    if failures:
        return SyncResult(outcome, reused_counts, cleared.done, failures)
    deleted = run_deletions(sync, plan, SyncAction.DELETE)
    try:
        # Update folders last, because deleting an item changes its folder's modification time.
        sync.update_folders()
    except CloudError as error:
        deleted.failures.append(error)
    return SyncResult(outcome, reused_counts, cleared.done + deleted.done, deleted.failures)


def would_empty_target(sync: UploadSync | DownloadSync) -> bool:
    """Return whether syncing with deletion would empty the target, for example if a disk isn't mounted."""
    return _is_empty(sync.source) and not _is_empty(sync.target)


def _differs_only_by_umask(sync: UploadSync, step: SyncStep) -> bool:
    """Return whether an UPDATE step would only send back a mode that downloading the file had changed."""
    return step.action is SyncAction.UPDATE and has_attributes(
        sync.drive.places[step.item.key].file, step.item.attributes
    )


def _is_empty(side: LocalSide | DriveSide) -> bool:
    """Return whether a side has no files or folders apart from the synced folder, whose `names` is empty."""
    return not any(item.names and item.kind in {SyncItemKind.FILE, SyncItemKind.FOLDER} for item in side.items)


def _find_checksum_candidates(sync: UploadSync | DownloadSync) -> list[SyncItem]:
    """Return the files that may be unchanged or, in an upload, renamed. Only a checksum can tell."""
    renamed = find_rename_candidates(sync.local.items, sync.drive.items) if isinstance(sync, UploadSync) else []
    return [*find_files_to_hash(sync.source.items, sync.target.items), *renamed]


def _filter_items(steps: Sequence[SyncStep], *actions: SyncAction) -> list[SyncItem]:
    return [step.item for step in steps if step.action in actions]
