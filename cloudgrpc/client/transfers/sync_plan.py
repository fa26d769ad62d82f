"""Compare the two sides of a sync, and work out its steps without changing anything."""

from __future__ import annotations

import math
import os
from contextlib import suppress
from dataclasses import replace
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers import sync_names
from cloudgrpc.client.transfers.attributes import has_attributes
from cloudgrpc.client.transfers.excludes import IGNORE_FILE
from cloudgrpc.client.transfers.partial_file import make_partial_name
from cloudgrpc.client.transfers.sync_directions import DownloadSync, UploadSync
from cloudgrpc.common.network.rpc import SMALL_FILE_BYTES
from cloudgrpc.core.files.sync import (
    SyncAction,
    SyncItemKind,
    SyncStep,
    compare,
    find_files_to_hash,
    find_rename_candidates,
    is_within,
    list_deleted_items,
    path_key,
    protect_links,
    reuse_existing_files,
    sort_steps,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.client.progress import Meter
    from cloudgrpc.core.files.sync import Key, SyncItem, SyncPlan


def list_files_to_read(
    sync: UploadSync | DownloadSync, *, is_trusting_times: bool, is_deleting: bool = False
) -> list[SyncItem]:
    """Return the local files that have to be read and hashed.

    With `is_trusting_times`, checksums cached by earlier syncs are used instead where available.
    """
    return [
        item
        for item in _find_checksum_candidates(sync, is_deleting=is_deleting)
        if not (is_trusting_times and sync.local.get_cached_checksum(item.key))
    ]


def plan_sync(
    sync: UploadSync | DownloadSync, meter: Meter, files_to_read: Sequence[SyncItem], *, is_deleting: bool
) -> SyncPlan:
    """Compare the two sides, and return the steps needed to make the target match the source.

    `files_to_read` lists the local files to hash, because only a checksum can show whether the server has their
    content. With `is_deleting`, items that only exist in the target are deleted.
    """
    # Start with the checksums cached by earlier syncs. Those of the files read below replace them.
    candidates = _find_checksum_candidates(sync, is_deleting=is_deleting)
    checksums = {item.key: sync.local.get_cached_checksum(item.key) for item in candidates}
    for item in files_to_read:
        checksums[item.key] = sync.local.read_checksum(item.key, on_read=meter.moved)
        meter.file_done()
    remote_checksums = {item.key: item.checksum for item in sync.drive.items}
    # An unreadable file has no checksum. It counts as different, so that its transfer reports the error.
    differing_keys = {
        key for key, checksum in checksums.items() if not checksum or checksum != remote_checksums.get(key)
    }
    # A file that is only on this computer may have the content of a remote file with another name.
    local_only_checksums = {key: checksum for key, checksum in checksums.items() if key not in remote_checksums}
    renames = sync.case_matches.renames
    if isinstance(sync, UploadSync):
        plan = _plan_upload(sync, differing_keys, local_only_checksums, is_deleting=is_deleting)
    else:
        plan = _plan_download(sync, differing_keys, local_only_checksums, is_deleting=is_deleting)
    plan.steps = sort_steps([*renames, *plan.steps])
    return plan


def list_replaced_files(sync: DownloadSync, steps: Sequence[SyncStep]) -> list[SyncItem]:
    """Return the local files that a download's steps overwrite."""
    keys = {step.item.key for step in steps if step.action is SyncAction.SEND}
    return [item for item in sync.local.items if item.key in keys and item.kind is SyncItemKind.FILE] if keys else []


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
    keys_to_resend = sync.drive.keys_to_resend
    plan = compare(sync.source.items, target, differing_keys | keys_to_resend, is_deleting=is_deleting)
    steps = [step for step in plan.steps if not _is_needless_update(sync, step)]
    # Report as skipped (LEAVE) the local names that differ from another only in their Unicode form.
    steps += [SyncStep(SyncAction.LEAVE, item) for item in sync.local.duplicate_names]
    steps = [
        replace(step, is_failure=sync.local.is_misnamed_content(step.item)) if step.action is SyncAction.LEAVE else step
        for step in steps
    ]
    plan.steps = reuse_existing_files(
        [*steps, *protected.values()],
        [item for item in sync.drive.items if item.key not in keys_to_resend],
        new_file_checksums,
        # Uploading small files in a batch is faster than making a copy request for each one.
        min_copy_bytes=SMALL_FILE_BYTES,
        # A file in an unreadable folder only appears to be gone, so it must not be moved.
        may_move=not sync.local.failures,
    )
    return plan


def _plan_download(
    sync: DownloadSync, differing_keys: set[Key], old_file_checksums: dict[Key, str], *, is_deleting: bool
) -> SyncPlan:
    """Plan a download, moving the local files that were renamed in the drive, and make room for its backups."""
    # Keep a local symlink if its folder was uploaded by a program that skips symlinks.
    target = protect_links(sync.drive.items, sync.local.items)
    if is_deleting:
        target = _protect_from_deletion(sync, target)
    plan = compare(sync.source.items, target, differing_keys, is_deleting=is_deleting)
    steps = [_spare_ignore_file(sync, step) for step in plan.steps if not _is_needless_update(sync, step)]
    steps = sync_names.skip_unstorable(steps, sync.local)
    if old_file_checksums:
        steps = reuse_existing_files(
            steps,
            [replace(item, checksum=old_file_checksums[item.key]) for item in target if item.key in old_file_checksums],
            {step.item.key: step.item.checksum for step in steps if step.item.key not in sync.local.files},
            min_copy_bytes=math.inf,
            may_move=not sync.drive.failures and not sync.drive.is_busy,
        )
    plan.steps = steps
    deleted = [] if sync.find_listing_failures(plan) else list_deleted_items(steps, target)
    downloads = [step.item for step in steps if step.action is SyncAction.SEND]
    resumed_sizes = _measure_partial_files(sync, downloads)
    plan.extra_files -= len(resumed_sizes)
    sync.local.backups.plan_space(
        list_replaced_files(sync, steps),
        [item for item in deleted if item.kind is SyncItemKind.FILE],
        transfer_sizes=[max(item.size - resumed_sizes.get(item.key, 0), 0) for item in downloads],
    )
    return plan


def _measure_partial_files(sync: DownloadSync, downloads: Sequence[SyncItem]) -> dict[Key, int]:
    """Return how much of each download an interrupted sync has already written, for those that it started."""
    others = {item.key for item in sync.local.items if item.kind is SyncItemKind.OTHER}
    sizes = {}
    for item in downloads if others else ():
        file = sync.drive.places[item.key].file
        name = make_partial_name(item.names[-1], file.file_id, file.version) if file else ""
        if path_key((*item.names[:-1], name)) in others:
            with suppress(OSError):
                sizes[item.key] = (sync.local.path_of(item.names[:-1]) / name).lstat().st_size
    return sizes


def _protect_from_deletion(sync: DownloadSync, target: Sequence[SyncItem]) -> list[SyncItem]:
    """Mark as EXCLUDED the local ignore files that --delete would remove, and what the drive's ignore file lists.

    The drive's ignore file only applies while the local folder has none.
    """
    remote_kinds = {item.key: item.kind for item in sync.drive.items}
    endangered = {item.key for item in target if item.key and remote_kinds.get(item.key) is not item.kind}
    needs_patterns = endangered and not os.path.lexists(sync.local.path / IGNORE_FILE)
    patterns = sync.read_drive_patterns() if needs_patterns else None
    protected: set[Key] = set()
    marked = []
    for item in target:
        if item.key not in endangered:
            marked.append(item)
        elif protected and is_within(item.key, protected):
            continue
        elif sync.local.is_ignore_file(item.key) or (
            patterns
            and patterns.matches(PurePosixPath(*item.names), PurePosixPath(), is_folder=item.key in sync.local.folders)
        ):
            protected.add(item.key)
            marked.append(replace(item, kind=SyncItemKind.EXCLUDED))
        else:
            marked.append(item)
    return marked


def _spare_ignore_file(sync: DownloadSync, step: SyncStep) -> SyncStep:
    """Skip a download that would replace a local ignore file, and so change what the next upload sends."""
    if (
        step.action is SyncAction.SEND
        and step.item.key in sync.local.files
        and sync.local.is_ignore_file(step.item.key)
    ):
        return SyncStep(SyncAction.LEAVE, step.item, reason="a download never replaces your local ignore file")
    return step


def _is_needless_update(sync: UploadSync | DownloadSync, step: SyncStep) -> bool:
    """Return whether an UPDATE step only stems from the umask, or from what the local disk can store."""
    if step.action is not SyncAction.UPDATE:
        return False
    local = sync.local.files[step.item.key].attributes
    if isinstance(sync, UploadSync):
        return has_attributes(sync.drive.places[step.item.key].file, local)
    return local.agrees_with(step.item.attributes.apply_to(local))


def _find_checksum_candidates(sync: UploadSync | DownloadSync, *, is_deleting: bool) -> list[SyncItem]:
    """Return the local files that may be unchanged or renamed. Only a checksum can tell."""
    candidates = list(find_files_to_hash(sync.source.items, sync.target.items))
    if isinstance(sync, UploadSync):
        candidates += find_rename_candidates(sync.local.items, sync.drive.items)
    elif is_deleting:
        remote_only = [item for item in sync.drive.items if item.key not in sync.local.files]
        same_size = find_rename_candidates(sync.local.items, remote_only) if remote_only else []
        candidates += [item for item in same_size if item.key not in sync.drive.places]
    return candidates
