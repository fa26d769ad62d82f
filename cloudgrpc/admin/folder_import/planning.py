"""Compare a local folder with the account's drive, and choose an unused name for each missing file.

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
from cloudgrpc.client.transfers.attributes import is_equal, is_unreadable
from cloudgrpc.client.transfers.folder_upload import PAGE
from cloudgrpc.client.transfers.local_tree import LocalEntry, LocalFolder, LocalTree
from cloudgrpc.core.files.import_rules import make_valid_name
from cloudgrpc.core.files.paths import make_numbered_name, name_key
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from cloudgrpc.client.session import Session

Local = LocalEntry | LocalFolder
Remote = pb.FileEntry | pb.FolderEntry


@dataclass
class ImportPlan:
    """The plan for an import. `tree` is the whole source; its folders carry their destination names and IDs."""

    tree: LocalTree
    missing: list[LocalEntry] = field(default_factory=list)
    # Files that are already in the drive, with their checksums.
    present: dict[LocalEntry, str] = field(default_factory=dict)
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
        """The quota that the import needs. An unreadable file already counts towards it."""
        return sum(file.size for file in self.missing if file.path not in self.unreadable_versions)

    def get_target_name(self, path: Path) -> str:
        return self.renamed.get(path, path.name)


def build_plan(session: Session, tree: LocalTree, original_names: Mapping[Path, str]) -> ImportPlan:
    """Build the import plan. `original_names` has the real names of files that an export had to rename."""
    children: dict[LocalFolder, list[Local]] = defaultdict(list)
    for folder in tree.folders:
        if folder.parent:
            children[folder.parent].append(folder)
    for file in tree.files:
        children[file.folder].append(file)
    plan = ImportPlan(tree)
    # Parents come before their children, so a folder's ID has been looked up by the time we list it.
    for parent, entries in children.items():
        for entry, name, remote in _match_entries(entries, _list_remote_entries(session, parent), original_names):
            _add_to_plan(plan, parent, entry, name, remote)
    return plan


def _add_to_plan(plan: ImportPlan, parent: LocalFolder, entry: Local, name: str, remote: Remote | None) -> None:
    if name != entry.path.name:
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
    entries: Sequence[Local], listing: Mapping[str, Remote], original_names: Mapping[Path, str]
) -> Iterator[tuple[Local, str, Remote | None]]:
    """Yield each entry in a folder with its destination name and the matching remote entry, if any."""
    preferred = {
        entry: make_valid_name(os.fsencode(original_names.get(entry.path, entry.path.name))) for entry in entries
    }
    reserved = set(map(name_key, preferred.values()))
    used: set[str] = set()
    # Entries that don't need renaming go first, so they get to keep their names.
    for entry in sorted(entries, key=lambda item: preferred[item] != item.path.name):
        for name in _iter_candidate_names(preferred[entry], reserved):
            key = name_key(name)
            remote = listing.get(key)
            if key not in used and (remote is None or _is_same(entry, remote)):
                used.add(key)
                yield entry, name, remote
                break


def _iter_candidate_names(name: str, reserved: set[str]) -> Iterator[str]:
    yield name
    for number in itertools.count(2):
        candidate = make_numbered_name(name, number)
        if name_key(candidate) not in reserved:
            yield candidate


def _is_same(entry: Local, remote: Remote) -> bool:
    if isinstance(entry, LocalFolder):
        return isinstance(remote, pb.FolderEntry)
    if isinstance(remote, pb.FolderEntry):
        return False
    # Like rsync, don't read the file if its size and mtime match. A failing disk may not survive a second read.
    is_unchanged = (entry.size, entry.modified_ns) == (remote.file_size, remote.attributes.modified_ns)
    return is_unchanged or is_equal(entry.path, remote)


def _list_remote_entries(session: Session, folder: LocalFolder) -> dict[str, Remote]:
    listing: dict[str, Remote] = {}
    if folder.folder_id is not None:
        request = pb.ListFilesRequest(session_token=session.token, folder_id=folder.folder_id, page_size=PAGE)
        for page in paging.iter_pages(session, session.gateway.files.ListFiles, request):
            listing |= {name_key(entry.filename): entry for entry in page.files}
            listing |= {name_key(entry.folder_name): entry for entry in page.folders}
    return listing
