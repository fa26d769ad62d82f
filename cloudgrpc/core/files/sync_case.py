"""Match a sync's items by name on a disk that ignores case, where "Photos" and "photos" are one item.

The drive is case-sensitive, so it can have both. Such items are called twins.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from cloudgrpc.core.files.sync import SyncAction, SyncItem, SyncItemKind, SyncStep

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

    from cloudgrpc.core.files.sync import Key, Names

TRANSFERABLE_KINDS = {SyncItemKind.FILE, SyncItemKind.FOLDER}


@dataclass(frozen=True)
class CaseTwin:
    """An item in the drive that a download can't keep apart from the `preferred` one."""

    item: SyncItem
    preferred: SyncItem

    @property
    def is_merged(self) -> bool:
        return self.item.kind is SyncItemKind.FOLDER


@dataclass
class CaseMatches:
    """The path under which each item is compared, by its listed key. An item that has none is left out of the sync."""

    drive_names: dict[Key, Names] = field(default_factory=dict)
    local_names: dict[Key, Names] = field(default_factory=dict)
    # The steps that give the target's items the source's spelling, parents first.
    renames: list[SyncStep] = field(default_factory=list)
    twins: list[CaseTwin] = field(default_factory=list)


class CaseMatcher:
    """Pairs the items of both sides, folder by folder. The source's spelling wins."""

    def __init__(
        self, *, is_upload: bool, ignores_case: Callable[[Names], bool], get_time_ns: Callable[[SyncItem], int]
    ) -> None:
        """`ignores_case` tests the local folder at a path. `get_time_ns` says when a remote item was modified."""
        self._is_upload = is_upload
        self._ignores_case = ignores_case
        self._get_time_ns = get_time_ns
        self._matches = CaseMatches({(): ()}, {(): ()})

    def match(self, drive: Iterable[SyncItem], local: Iterable[SyncItem]) -> CaseMatches:
        drive_children = _group_by_parent(drive)
        local_children = _group_by_parent(local)
        # Each entry has a folder's common path, and the listed folders that share it on each side.
        pending: list[tuple[Names, list[Key], list[Key]]] = [((), [()], [()])]
        while pending:
            parent, drive_folders, local_folders = pending.pop()
            in_drive = [item for key in drive_folders for item in drive_children[key]]
            on_disk = [item for key in local_folders for item in local_children[key]]
            for twins, counterpart in self._group_by_name(parent, in_drive, on_disk):
                pending += self._match_group(parent, twins, counterpart)
        return self._matches

    def _group_by_name(
        self, parent: Names, in_drive: Sequence[SyncItem], on_disk: Sequence[SyncItem]
    ) -> Iterator[tuple[list[SyncItem], SyncItem | None]]:
        """Yield the drive's items and the local item for each name that the disk can tell apart from the others."""
        spellings = {item.key[-1] for item in (*in_drive, *on_disk)}
        local_folded = {item.key[-1].lower() for item in on_disk}
        is_ambiguous = len({name.lower() for name in spellings}) < len(spellings)
        is_folding = is_ambiguous and len(local_folded) == len(on_disk) and self._ignores_case(parent)
        fold: Callable[[str], str] = str.lower if is_folding else str
        groups: dict[str, list[SyncItem]] = defaultdict(list)
        for item in in_drive:
            groups[fold(item.key[-1])].append(item)
        counterparts = {fold(item.key[-1]): item for item in on_disk}
        for name in groups | counterparts:
            yield groups[name], counterparts.get(name)

    def _match_group(
        self, parent: Names, twins: list[SyncItem], local: SyncItem | None
    ) -> Iterator[tuple[Names, list[Key], list[Key]]]:
        """Record the common path of items that share a name, and yield the folders among them."""
        remote = max(twins, key=lambda twin: self._rank(twin, local), default=None)
        source, target = (local, remote) if self._is_upload else (remote, local)
        spelt_like = source or target
        if spelt_like is None:
            return
        names = (*parent, spelt_like.names[-1])
        if source and target and source.key[-1] != target.key[-1] and source.kind is target.kind in TRANSFERABLE_KINDS:
            origin = replace(target, names=(*parent, target.names[-1]))
            self._matches.renames.append(SyncStep(SyncAction.RENAME, replace(source, names=names), origin=origin))
        if local:
            self._matches.local_names[local.key] = names
        drive_folders = []
        if remote:
            self._matches.drive_names[remote.key] = names
            drive_folders.append(remote.key)
            for twin in (twin for twin in twins if twin is not remote):
                if self._is_upload:
                    # An upload leaves the other twins as they are.
                    own_names = (*parent, twin.names[-1])
                    self._matches.drive_names[twin.key] = own_names
                    yield own_names, [twin.key], []
                elif twin.kind in TRANSFERABLE_KINDS:
                    self._matches.twins.append(CaseTwin(twin, remote))
                    drive_folders.append(twin.key)
        if any(item and item.kind is SyncItemKind.FOLDER for item in (remote, local)):
            yield names, drive_folders, [local.key] if local else []

    def _rank(self, twin: SyncItem, local: SyncItem | None) -> tuple[int, ...]:
        """Return a sort key whose maximum is the twin to sync."""
        has_local_spelling = local is not None and local.key[-1] == twin.key[-1]
        is_folder = twin.kind is SyncItemKind.FOLDER
        is_transferable = twin.kind in TRANSFERABLE_KINDS
        time_ns = self._get_time_ns(twin) if is_transferable else 0
        if self._is_upload:
            return has_local_spelling, is_transferable, time_ns
        return is_transferable, is_folder, is_folder and has_local_spelling, time_ns


def _group_by_parent(items: Iterable[SyncItem]) -> dict[Key, list[SyncItem]]:
    groups: dict[Key, list[SyncItem]] = defaultdict(list)
    for item in items:
        if item.key:
            groups[item.key[:-1]].append(item)
    return groups
