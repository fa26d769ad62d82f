"""Plan an upload that replaces nothing: compare local files with the drive, and choose a name for each missing one.

If a different file already has the name, a number is added. Later runs try the same names in the same order, so they
find the file again without storing any state.
"""

from __future__ import annotations

import itertools
import os
from collections import defaultdict
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.transfers.attributes import is_unreadable
from cloudgrpc.client.transfers.folder_upload import PAGE
from cloudgrpc.client.transfers.local_files import checksum_of
from cloudgrpc.client.transfers.local_tree import LocalEntry, LocalFolder, LocalTree
from cloudgrpc.core.files.import_rules import make_valid_name
from cloudgrpc.core.files.paths import make_numbered_name, name_key
from cloudgrpc.errors import LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence
    from pathlib import Path

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import Source

Local = LocalEntry | LocalFolder
Remote = pb.FileEntry | pb.FolderEntry


@dataclass
class MergePlan:
    """An upload's plan. `tree` is the whole source; its folders carry their destination names and IDs."""

    tree: LocalTree
    missing: list[LocalEntry] = field(default_factory=list)
    # Files that are already in the drive, with their checksums.
    present: dict[LocalEntry, str] = field(default_factory=dict)
    # The present files that weren't read, and were only matched by their size and time.
    assumed: list[LocalEntry] = field(default_factory=list)
    # The missing files that are in the drive but damaged, with their version numbers.
    unreadable_versions: dict[Path, int] = field(default_factory=dict)
    # New names for the files and folders that have to be renamed.
    renamed: dict[Path, str] = field(default_factory=dict)
    # Paths of the destination folders that other people can see.
    shared: list[str] = field(default_factory=list)

    @property
    def top(self) -> LocalFolder:
        return self.tree.folders[0]

    @property
    def missing_bytes(self) -> int:
        return sum(file.size for file in self.missing)

    @property
    def added_bytes(self) -> int:
        """The quota that the upload needs. An unreadable file already counts towards it."""
        return sum(file.size for file in self.missing if file.path not in self.unreadable_versions)

    def get_target_name(self, path: Path) -> str:
        return self.renamed.get(path, path.name)

    def get_missing_tree(self) -> LocalTree:
        return LocalTree(self.tree.folders, self.missing, failures=self.tree.failures)

    def prepare(self, source: Source) -> None:
        """Give an opened file its planned name."""
        source.name = self.get_target_name(source.path)
        # Fail rather than add a version to an intact file: someone may have uploaded one with this name since the plan
        # was made.
        source.expected_version = self.unreadable_versions.get(source.path, 0)


class FileComparer:
    """Decides whether a local file is the same as one in the drive, reading each local file at most once.

    Equal sizes and times prove nothing, because an encrypted container keeps both when it changes. They're only
    accepted for a file that can't be read, or with `trusts_times`, because a failing disk may not survive the reading.
    `on_read` is called with the number of files read so far.
    """

    def __init__(self, *, trusts_times: bool = False, on_read: Callable[[int], None] = lambda _: None) -> None:
        self.assumed: set[LocalEntry] = set()
        self._trusts_times = trusts_times
        self._on_read = on_read
        # The checksum is "" if the file couldn't be read.
        self._checksums: dict[LocalEntry, str] = {}

    def is_same(self, entry: Local, remote: Remote) -> bool:
        if isinstance(entry, LocalFolder):
            return isinstance(remote, pb.FolderEntry)
        if isinstance(remote, pb.FolderEntry) or entry.size != remote.file_size:
            return False
        if entry.attributes.link_target or remote.attributes.link_target:
            return entry.attributes.link_target == remote.attributes.link_target
        has_same_time = entry.modified_ns == remote.attributes.modified_ns
        # The drive has no checksum for a file whose key is damaged. Uploading the file again repairs it.
        if is_unreadable(remote) and not remote.checksum:
            return has_same_time
        checksum = "" if has_same_time and self._trusts_times else self._read_checksum(entry)
        if checksum:
            return checksum == remote.checksum
        if has_same_time:
            self.assumed.add(entry)
        return has_same_time

    def _read_checksum(self, entry: LocalEntry) -> str:
        if entry not in self._checksums:
            try:
                self._checksums[entry] = checksum_of(entry.path)
            except LocalFile:
                self._checksums[entry] = ""
            self._on_read(len(self._checksums))
        return self._checksums[entry]


def build_plan(
    session: Session, tree: LocalTree, original_names: Mapping[Path, str], comparer: FileComparer
) -> MergePlan:
    """Build the plan. `original_names` has the real names of files that an export had to rename."""
    children: dict[LocalFolder, list[Local]] = defaultdict(list)
    for folder in tree.folders:
        if folder.parent:
            children[folder.parent].append(folder)
    for file in tree.files:
        children[file.folder].append(file)
    plan = MergePlan(tree)
    # Parents come before their children, so a folder's ID has been looked up by the time we list it.
    for parent, entries in children.items():
        listing = _list_remote_entries(session, parent)
        for entry, name, remote in _match_entries(entries, listing, original_names, comparer):
            _add_to_plan(plan, parent, entry, name, remote)
    plan.assumed = [file for file in plan.present if file in comparer.assumed]
    return plan


def _add_to_plan(plan: MergePlan, parent: LocalFolder, entry: Local, name: str, remote: Remote | None) -> None:
    if name != _get_local_name(entry):
        plan.renamed[entry.path] = name
    if isinstance(entry, LocalFolder):
        entry.name = name
        entry.drive_path = f"{parent.drive_path}/{name}"
        if isinstance(remote, pb.FolderEntry):
            entry.folder_id = remote.folder_id
            if remote.is_shared:
                plan.shared.append(entry.drive_path)
    elif isinstance(remote, pb.FileEntry) and is_unreadable(remote):
        plan.missing.append(entry)
        plan.unreadable_versions[entry.path] = remote.version
    elif isinstance(remote, pb.FileEntry):
        plan.present[entry] = remote.checksum
    else:
        plan.missing.append(entry)


def _match_entries(
    entries: Sequence[Local], listing: Mapping[str, Remote], original_names: Mapping[Path, str], comparer: FileComparer
) -> Iterator[tuple[Local, str, Remote | None]]:
    """Yield each entry in a folder with its destination name and the matching remote entry, if any."""
    preferred = {
        entry: make_valid_name(os.fsencode(original_names.get(entry.path, _get_local_name(entry)))) for entry in entries
    }
    reserved = set(map(name_key, preferred.values()))
    used: set[str] = set()
    # Entries that don't need renaming go first, so they get to keep their names.
    for entry in sorted(entries, key=lambda item: preferred[item] != _get_local_name(item)):
        for name in _iter_candidate_names(preferred[entry], reserved):
            key = name_key(name)
            remote = listing.get(key)
            if key not in used and (remote is None or comparer.is_same(entry, remote)):
                used.add(key)
                yield entry, name, remote
                break


def _iter_candidate_names(name: str, reserved: set[str]) -> Iterator[str]:
    yield name
    for number in itertools.count(2):
        candidate = make_numbered_name(name, number)
        if name_key(candidate) not in reserved:
            yield candidate


def _get_local_name(entry: Local) -> str:
    # A folder's path may end in "." or "..".
    return entry.name if isinstance(entry, LocalFolder) else entry.path.name


def _list_remote_entries(session: Session, folder: LocalFolder) -> dict[str, Remote]:
    listing: dict[str, Remote] = {}
    if folder.folder_id is not None:
        request = pb.ListFilesRequest(session_token=session.token, folder_id=folder.folder_id, page_size=PAGE)
        for page in paging.iter_pages(session, session.gateway.files.ListFiles, request):
            listing |= {name_key(entry.filename): entry for entry in page.files}
            listing |= {name_key(entry.folder_name): entry for entry in page.folders}
    return listing
