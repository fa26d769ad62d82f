"""Report what a sync did, or what it would do in a dry run."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.parallel import Outcome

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
        return self.backups.describe(is_dry_run=self.is_dry_run)
