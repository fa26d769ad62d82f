"""Report what a sync did, or what it would do in a dry run."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.backup_folders import KEEP_DAYS
from cloudgrpc.client.transfers.parallel import Outcome
from cloudgrpc.core.units import format_size

if TYPE_CHECKING:
    from cloudgrpc.client.transfers.sync_backups import BackupSummary
    from cloudgrpc.core.files.sync import SyncAction, SyncPlan
    from cloudgrpc.errors import CloudError


@dataclass
class SyncReport:
    plan: SyncPlan
    backups: BackupSummary
    is_dry_run: bool
    # The files transferred and the folders created.
    outcome: Outcome = field(default_factory=Outcome)
    # The number of items that didn't need transferring, by action.
    reused_counts: Counter[SyncAction] = field(default_factory=Counter)
    # The number of items deleted, where a folder and its contents count as one.
    deleted_count: int = 0
    deleted_files: int = 0
    deleted_folders: int = 0
    # Whether a failure prevented the deletions.
    has_skipped_deletions: bool = False
    # A message for each item that is skipped without failing the sync, such as a socket.
    skipped: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    failures: list[CloudError] = field(default_factory=list)

    def describe_backups(self) -> list[str]:
        """Return the sentences that say what was kept, where and for how long, and what wasn't."""
        backups = self.backups
        verb = "Would keep" if self.is_dry_run else "Kept"
        lines = []
        if backups.kept_files:
            files = f"{count_noun(backups.kept_files, 'replaced or deleted file')} ({format_size(backups.kept_bytes)})"
            duration = f" for {KEEP_DAYS} days" if backups.expires else ""
            disk = ", which is on a different disk" if backups.is_on_other_disk else ""
            lines.append(f"{verb} {files}{duration} in {backups.folder}{disk}")
        if backups.pruned_runs:
            removed = "Would remove" if self.is_dry_run else "Removed"
            lines.append(f"{removed} the copies from {count_noun(backups.pruned_runs, 'earlier sync')} to make room.")
        if backups.is_server_restored:
            lines.append(
                "The server was restored or reverted, so it may have lost files. Existing copies will never be "
                "removed automatically. The same applies to new copies until a sync with --delete completes."
            )
        if backups.not_kept and backups.not_kept_reason:
            files = count_noun(len(backups.not_kept), "file")
            lost = "would be" if self.is_dry_run else "was" if len(backups.not_kept) == 1 else "were"
            lines.append(f"{files} {lost} replaced or deleted without a backup copy because {backups.not_kept_reason}.")
        return lines


def count_noun(number: int, noun: str) -> str:
    return f"{number:,} {noun}" if number == 1 else f"{number:,} {noun}s"
