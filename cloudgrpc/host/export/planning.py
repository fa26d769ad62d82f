"""Compare the server's files with the export folder, and add the required tasks to the snapshot. No files are
changed.
"""

from __future__ import annotations

import os
import stat
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal.terminal import ProgressLine
from cloudgrpc.client.transfers.disk_names import list_names
from cloudgrpc.common.language import current_locale, tr
from cloudgrpc.core.files.exported_account import SUFFIX
from cloudgrpc.gateway.meta.export.snapshot import ExportAction, ExportTask
from cloudgrpc.host.export.file_comparison import change_token, has_same_content, is_verifiable
from cloudgrpc.host.export.target import PARTIAL

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.gateway.meta.export.index import ExportIndex
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot, SnapshotAccount
    from cloudgrpc.host.export.source import ContentKeys
    from cloudgrpc.host.export.target import ExportTarget

# The approximate space that a file uses in the index and in its folder's listing.
OVERHEAD_BYTES = 512


@dataclass
class ExportPlan:
    """The totals for an export. A task is a file that must be written, moved or have its timestamp set."""

    folders: dict[SnapshotAccount, str]
    free_bytes: int
    needed_bytes: int = 0
    files: int = 0
    size_bytes: int = 0
    tasks: int = 0
    task_bytes: int = 0
    files_to_write: int = 0
    bytes_to_write: int = 0
    renamed: int = 0
    obsolete: int = 0

    # The number of unchanged files that were read again, and the paths of those that turned out to be damaged.
    rechecked: int = 0
    damaged: list[str] = field(default_factory=list)

    # What an export never includes.
    previous_versions: int = 0
    trashed_files: int = 0

    # Folders that an earlier run wrote for email addresses that are no longer on the server.
    former_accounts: list[str] = field(default_factory=list)

    @property
    def fits(self) -> bool:
        return self.needed_bytes <= self.free_bytes


class ExportPlanner:
    def __init__(self, snapshot: ExportSnapshot, target: ExportTarget, index: ExportIndex, keys: ContentKeys) -> None:
        self._snapshot = snapshot
        self._target = target
        self._index = index
        self._keys = keys
        self._progress = ProgressLine()
        self._plan = ExportPlan(folders={}, free_bytes=target.free_bytes())

    def plan(self, owners: Sequence[SnapshotAccount]) -> ExportPlan:
        """Plan the export of these accounts. Raises: OSError."""
        folders = self._name_account_folders()
        for owner in owners:
            self._plan.folders[owner] = folders[owner]
            self._plan_account(owner, folders[owner])
        self._progress.end()
        self._plan.previous_versions = self._snapshot.count_previous_versions()
        trashed = self._snapshot.count_trashed_files()
        self._plan.trashed_files = sum(trashed.get(owner.account_id, 0) for owner in owners)

        existing = set(list_names(self._target.root))
        exported = {name for name in existing if "@" in name and name + SUFFIX in existing}
        self._plan.former_accounts = sorted(exported - set(folders.values()))
        self._plan.needed_bytes = max(0, self._plan.needed_bytes - self._count_partial_bytes())
        return self._plan

    def _name_account_folders(self) -> dict[SnapshotAccount, str]:
        """Choose a folder name for every account that doesn't collide with another account's JSON file."""
        rules = replace(self._target.rules, max_bytes=self._target.rules.max_bytes - len(SUFFIX))
        names = {}
        for owner in self._snapshot.owners():
            names[owner] = f"{owner.email}_" if owner.email.endswith(SUFFIX) else owner.email
        substitutes = rules.choose_substitutes(list(names.values()))
        return {owner: substitutes.get(name, name) for owner, name in names.items()}

    def _plan_account(self, owner: SnapshotAccount, account_folder: str) -> None:
        exists = self._target.has_folder(account_folder)
        if not exists and self._target.stat_entry(account_folder):
            self._add_obsolete(account_folder)
        pending = [(owner.root_id, account_folder, exists)]
        while pending:
            folder_id, path, exists = pending.pop()
            if not exists:
                self._plan.needed_bytes += self._target.block_bytes
            for task, state in self._match_children(owner, folder_id, path, exists=exists):
                self._snapshot.record_path(task)
                if task.entry.version_id:
                    self._plan_file(task, state)
                else:
                    self._snapshot.add_task(ExportAction.FOLDER, task)
                    pending.append((task.entry.entry_id, task.path, state is not None))

    def _match_children(
        self, owner: SnapshotAccount, folder_id: str, path: str, *, exists: bool
    ) -> Iterator[tuple[ExportTask, os.stat_result | None]]:
        """Yield a task for each entry in a folder, with the stat result of its counterpart on disk.

        Anything else in the folder on disk is marked as obsolete.
        """
        substitutes = self._target.rules.choose_substitutes(self._snapshot.list_names(folder_id))
        self._plan.renamed += len(substitutes)
        self._show_progress()
        with ExitStack() as stack:
            folder = stack.enter_context(self._target.folder(path)) if exists else None
            unmatched = set(list_names(folder)) if folder else set()
            for entry in self._snapshot.iter_entries(folder_id):
                name = substitutes.get(entry.name, entry.name)
                state = os.lstat(f"{folder}/{name}") if name in unmatched else None
                is_folder = not entry.version_id
                if state and stat.S_ISDIR(state.st_mode) == is_folder:
                    unmatched.remove(name)
                else:
                    state = None
                yield ExportTask(f"{path}/{name}", owner.account_id, entry), state
        for name in unmatched:
            self._add_obsolete(f"{path}/{name}")

    def _plan_file(self, task: ExportTask, state: os.stat_result | None) -> None:
        plan = self._plan
        file = task.entry
        plan.files += 1
        plan.size_bytes += file.size_bytes
        indexed = self._index.find(file.version_id)
        former_path = ""
        if state and indexed and (indexed.path, indexed.stamp) == (task.path, change_token(file, state)):
            if not self._recheck_finds_damage(task):
                return
            plan.damaged.append(task.path)
        elif state and has_same_content(self._target, task.path, task, self._keys):
            former_path = task.path
            self._show_progress()
        elif indexed and indexed.path != task.path and self._target.stat_entry(indexed.path):
            # The file was exported under another path. Move it instead of rewriting it only if both paths are in the
            # same account folder, because the folder for a former email address must stay untouched.
            is_same_folder = indexed.path.partition("/")[0] == task.path.partition("/")[0]
            former_path = indexed.path if is_same_folder else ""
        self._snapshot.add_task(ExportAction.FILE, task._replace(former_path=former_path))
        plan.tasks += 1
        plan.task_bytes += file.size_bytes
        if not former_path:
            plan.files_to_write += 1
            plan.bytes_to_write += file.size_bytes
            rest_of_block = -file.size_bytes % self._target.block_bytes
            plan.needed_bytes += file.size_bytes + rest_of_block + OVERHEAD_BYTES

    def _recheck_finds_damage(self, task: ExportTask) -> bool:
        """Read a file that looks unchanged, if it's that file's turn."""
        is_due = self._index.is_due_for_verification(task.entry.version_id, task.account_id)
        if not (is_due and is_verifiable(task, self._keys)):
            return False
        self._plan.rechecked += 1
        self._show_progress()
        return not has_same_content(self._target, task.path, task, self._keys)

    def _add_obsolete(self, path: str) -> None:
        self._snapshot.add_obsolete(os.fsencode(path))
        self._plan.obsolete += 1

    def _count_partial_bytes(self) -> int:
        """Return the number of bytes already written by an interrupted run."""
        with suppress(OSError), self._target.folder(PARTIAL) as folder:
            return sum(path.lstat().st_size for path in folder.iterdir())
        return 0

    def _show_progress(self) -> None:
        count = current_locale().number(self._plan.files)
        self._progress.update(tr("Files compared: {count}", count=count))
