"""Check whether a file in the export folder matches a version stored on the server."""

from __future__ import annotations

import os
import stat
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.attributes import is_transferable_link
from cloudgrpc.client.transfers.local_files import has_content
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.export.snapshot import ExportTask, StoredEntry
    from cloudgrpc.host.export.source import ContentKeys
    from cloudgrpc.host.export.target import ExportTarget


def change_token(file: StoredEntry, state: os.stat_result) -> str:
    """Return a summary of a file's metadata. If it's the same as at the last export, the file is skipped.

    The modification time on disk is included separately from the stored one, because FAT rounds it.
    """
    return f"{file.modified_ns} {file.mode} {stat.S_IFMT(state.st_mode)} {state.st_size} {state.st_mtime_ns}"


def is_exported_as_link(target: ExportTarget, task: ExportTask) -> bool:
    """Return whether the file is exported as a symlink, which must point inside its account's folder.

    Any other symlink is exported as a small text file.
    """
    link_target = task.entry.link_target
    if not link_target or target.rules.is_portable:
        return False
    return is_transferable_link(link_target, depth=task.path.count("/") - 1)


def is_verifiable(task: ExportTask, keys: ContentKeys) -> bool:
    """Return whether the file has a digest to check a copy against. One that a client only claimed may be wrong."""
    try:
        return bool(keys.digest(task.account_id, task.entry)) and not task.entry.claimed_by
    except KeyDamaged, MasterKeyMissing:
        return False


def has_same_content(target: ExportTarget, path: str, task: ExportTask, keys: ContentKeys) -> bool:
    """Read the entry at `path` and return whether its content matches the task's file."""
    try:
        with target.entry(path) as existing:
            if is_exported_as_link(target, task):
                return os.readlink(existing) == task.entry.link_target  # noqa: PTH115 - Path would tidy the target
            if not stat.S_ISREG(existing.lstat().st_mode):
                return False
            digest = keys.digest(task.account_id, task.entry)
            return has_content(existing, task.entry.size_bytes, digest, on_read=lambda _: None)
    except OSError, KeyDamaged, MasterKeyMissing:
        return False
