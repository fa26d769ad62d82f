"""Download whole folders or several files in parallel.

Nothing is written outside the folder that the user chose: names from the gateway must be valid on the local disk, and
local symlinks aren't followed. Remote symlinks are created last, and only if they point inside the downloaded folder.
If a file can't be downloaded, it's reported and the others continue.
"""

from __future__ import annotations

import os
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import groupby
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Self

from cloudgrpc.client.transfers import foreign_links
from cloudgrpc.client.transfers.attributes import (
    FOREIGN_SYMLINK_MESSAGE,
    OUTSIDE_SYMLINK_MESSAGE,
    is_equal,
    is_transferable_link,
    localise_attributes,
    restore,
)
from cloudgrpc.client.transfers.digest_cache import get_change_token
from cloudgrpc.client.transfers.disk_names import SYMLINKS_UNSUPPORTED, DiskFolder, list_names
from cloudgrpc.client.transfers.excludes import IGNORE_FILE, NO_EXCLUDES, ExcludePatterns
from cloudgrpc.client.transfers.file_download import Downloaded
from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.client.transfers.parallel import WorkerPool
from cloudgrpc.client.transfers.partial_file import create_symlink
from cloudgrpc.client.transfers.remote_entry import RemoteEntry
from cloudgrpc.common.system.files import HAS_LINKS, SHORT_NAME_REASON, is_link, is_short_name
from cloudgrpc.common.system.files import replace as replace_file
from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.paths import check_name, name_key
from cloudgrpc.core.units import parse_unix_ms
from cloudgrpc.errors import CloudError, InvalidField, LocalFile, Missing, NameUnfit, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from cloudgrpc.client.places import Places, RemotePlace
    from cloudgrpc.client.progress import Meter
    from cloudgrpc.client.transfers.list_cache import ListCache
    from cloudgrpc.client.transfers.parallel import Outcome
    from cloudgrpc.client.transfers.partial_file import Replace
    from cloudgrpc.client.transfers.transfer import Transfers
    from cloudgrpc.pb import cloud_storage_pb2 as pb

# Exclude patterns are matched against remote paths relative to this root.
TOP = PurePosixPath()


@dataclass
class RemoteTree:
    """Files and folders to download. Each folder is listed after its parent."""

    # The folder that the user chose, or None if every file's folder already exists.
    top: Path | None = None
    folders: list[RemoteEntry] = field(default_factory=list)
    files: list[RemoteEntry] = field(default_factory=list)
    failures: list[CloudError] = field(default_factory=list)
    excluded: list[RemoteEntry] = field(default_factory=list)
    # All entries, including any that don't need downloading. Filled in by `index`.
    listed: dict[Path, RemoteEntry] = field(default_factory=dict)

    def index(self) -> Self:
        self.listed = {entry.path: entry for entry in (*self.folders, *self.files)}
        return self

    def link_fault(self, entry: RemoteEntry) -> str:
        """Return the reason a symlink must not be created, or "" if it's safe or the entry isn't a symlink.

        A symlink must point inside the downloaded folder. If someone else created it (`is_foreign`), its target must
        also be part of the download, which `foreign_links.count_hops` checks.
        """
        if not entry.link_target:
            return ""
        if not HAS_LINKS:
            return f"was skipped because {SYMLINKS_UNSUPPORTED}"
        if not is_transferable_link(entry.link_target, entry.depth):
            return OUTSIDE_SYMLINK_MESSAGE
        return FOREIGN_SYMLINK_MESSAGE if entry.is_foreign and not foreign_links.count_hops(entry, self.listed) else ""

    @property
    def size(self) -> int:
        """The total size of all files in bytes."""
        return sum(file.size for file in self.files)

    def list_folders_behind_links(self) -> set[Path]:
        """Return the folders whose local paths go through a link. Their contents must not be touched."""
        paths: set[Path] = set()
        for path in (folder.path for folder in self.folders if folder.path != self.top):
            if path.parent in paths or is_link(path):
                paths.add(path)
        return paths


def tree_into(
    places: Places, found: Sequence[RemotePlace], folder: Path, excludes: ExcludePatterns = NO_EXCLUDES
) -> RemoteTree:
    """Recursively collect remote files and folders to download into one local folder.

    The contents of the root folder go directly into `folder`.

    Raises: UsageWrong if two items have the same name, InvalidField for an invalid name, any error from the gateway.
    """
    tree = RemoteTree(top=folder)
    names: set[str] = set()
    requested: list[RemoteEntry] = []
    for place in found:
        if name_key(place.name) in names:
            raise UsageWrong(reason=f"two items are named {place.name}, so one would overwrite the other")
        names.add(name_key(place.name))
        entry = RemoteEntry(place, folder / check_name(place.name, "name") if place.name else folder)
        is_excluded = excludes.matches_argument(entry.path, is_folder=place.is_folder, is_alone=len(found) == 1)
        (tree.excluded if is_excluded else requested).append(entry)
    for entry in _filter_storable(folder, requested, tree):
        if entry.place.is_folder:
            anchored = excludes.anchored_to(entry.path)
            walk(places, entry.place, entry.path, tree, anchored, is_new=not os.path.lexists(entry.path))
        else:
            tree.files.append(entry)
    return tree.index()


def walk(
    places: Places,
    top: RemotePlace,
    path: Path,
    found: RemoteTree,
    excludes: ExcludePatterns = NO_EXCLUDES,
    *,
    is_new: bool = False,
    lists: ListCache | None = None,
    is_local: bool = True,
) -> None:
    """Add `top` and everything below it to `found`. Raises: any error from the gateway.

    `path` is the destination of `top`. `is_new` means that `path` doesn't exist, so there's nothing to compare and a
    brief listing is enough. `is_local` means that `path` is on this computer, so names that its disk can't store are
    recorded as failures.

    `lists` is a sync's cache, which avoids listing unchanged folders again.
    """
    pending = [(RemoteEntry(top, path, depth=-1, is_different=is_new), TOP)]
    real_ignore_file = find_real_ignore_file(path) if is_local else None
    while pending:
        folder, relative = pending.pop()
        found.folders.append(folder)
        children: list[RemoteEntry] = []
        for entry in _list_folder(places, folder, found, lists):
            is_excluded = excludes and excludes.matches(
                relative / entry.place.name, TOP, is_folder=entry.place.is_folder
            )
            # Someone else's ignore file must not replace the user's own. A sync makes this decision in its plan.
            has_patterns = is_ignore_file(entry.place.name) or entry.path == real_ignore_file
            is_protected = is_local and has_patterns and os.path.lexists(entry.path)
            (found.excluded if is_excluded or is_protected else children).append(entry)
        children = _filter_storable(folder.path, children, found) if is_local else children
        found.files += [entry for entry in children if not entry.place.is_folder]
        pending += reversed([(entry, relative / entry.place.name) for entry in children if entry.place.is_folder])


class TreeDownload:
    """Downloads a RemoteTree using several threads."""

    def __init__(
        self,
        transfers: Transfers,
        meter: Meter,
        is_keeping_times: bool = False,
        *,
        put_in_place: Replace = replace_file,
    ) -> None:
        """Set up the download.

        With `is_keeping_times`, a file that has no modification time gets its upload time instead. `put_in_place`
        renames each finished download to its final path.
        """
        self._transfers = transfers
        self._meter = meter
        self._is_keeping_times = is_keeping_times
        self._put_in_place = put_in_place
        self._pool = WorkerPool(transfers)
        self._written: set[Path] = set()
        # Checksums of the files written by a sync, keyed by `digest_cache.get_change_token`.
        self.checksums: dict[str, str] = {}

    def run(self, found: RemoteTree) -> Outcome:
        """Download everything and return the outcome, including all failures.

        Folders are created first, then files, then symlinks. Folder modification times are set last, because every new
        entry would change them. Ctrl-C cancels all transfers and is re-raised.
        """
        for failure in found.failures:
            self._pool.failed(failure)
        missing = self._make_folders(found)
        files = [file for file in found.files if not missing or file.path.parent not in missing]
        self._pool.move(
            (file for file in files if not file.link_target),
            self._download,
            self._download_batch,
            is_download=True,
        )
        links = [file for file in files if file.link_target]
        hops = {link.path: foreign_links.count_hops(link, found.listed) for link in links}
        for _, level in groupby(sorted(links, key=lambda link: hops[link.path]), lambda link: hops[link.path]):
            # If one symlink points to another, create the target first.
            self._pool.move(level, partial(self._make_link, found))
        for folder in found.folders:
            if folder.path not in missing:
                restore(folder.path, FileAttributes(folder.attributes.modified_ns))
        return self._pool.outcome

    def _make_folders(self, tree: RemoteTree) -> set[Path]:
        """Create the local folders, and return any that couldn't be created, along with their subfolders."""
        missing: set[Path] = set()
        for folder in tree.folders:
            if folder.path.parent in missing or self._pool.is_stopped:
                missing.add(folder.path)
                continue
            try:
                self._pool.outcome.folders += _make_folder(
                    folder.path, folder.attributes.mode, is_chosen=folder.path == tree.top
                )
            except CloudError as error:
                self._pool.failed(error)
                missing.add(folder.path)
        return missing

    def _download(self, entry: RemoteEntry) -> bool:
        """Download a file unless the local copy already matches, and return whether it was transferred."""
        if self._keep_existing(entry):
            return False
        result = self._transfers.download_file(
            entry.file.file_id, entry.path, self._meter, is_exact=True, replace=self._put_in_place
        )
        self._finish(entry, result)
        return True

    def _make_link(self, tree: RemoteTree, link: RemoteEntry) -> bool:
        """Create a symlink if it's safe to. Return False if it already exists. Raises: LocalFile."""
        if self._keep_existing(link):
            return False
        if reason := tree.link_fault(link):
            raise LocalFile(path=link.path, reason=reason)
        # Someone else's symlink may only point to something that this download wrote.
        if link.is_foreign and not foreign_links.leads_to_download(link, tree.listed, self._written):
            raise LocalFile(path=link.path, reason=FOREIGN_SYMLINK_MESSAGE)
        create_symlink(link.path, self._get_attributes(link), self._put_in_place)
        self._meter.moved(link.size)
        self._meter.file_done()
        return True

    def _download_batch(self, entries: Sequence[RemoteEntry]) -> list[bool | CloudError | None]:
        """Download several small files in one request, and return an outcome for each.

        The outcome is True if the file was transferred, False if the local copy already matched, None if it has to be
        downloaded separately, or an error if it failed.
        """
        outcomes: list[bool | CloudError | None] = [False] * len(entries)
        missing = {index: entry for index, entry in enumerate(entries) if not self._keep_existing(entry)}
        batch = [(entry.file, entry.path) for entry in missing.values()]
        results = self._transfers.download_together(batch, self._put_in_place)
        for (index, entry), result in zip(missing.items(), results, strict=True):
            if isinstance(result, Downloaded):
                self._meter.moved(result.size)
                self._finish(entry, result)
            outcomes[index] = True if isinstance(result, Downloaded) else result
        return outcomes

    def _keep_existing(self, entry: RemoteEntry) -> bool:
        """If the local file already matches, update its modification time and mode and return True."""
        if entry.is_different or not is_equal(entry.path, entry.file, self._meter.kept):
            return False
        restore(entry.path, self._get_attributes(entry))
        self._meter.file_done()
        return True

    def _finish(self, entry: RemoteEntry, result: Downloaded) -> None:
        self._written.add(entry.path)
        if self._is_keeping_times:
            self._record_for_sync(entry, result)
        self._meter.file_done()

    def _record_for_sync(self, entry: RemoteEntry, result: Downloaded) -> None:
        """Set a downloaded file's modification time, and record its checksum so the next sync needn't read it."""
        attributes = self._get_attributes(entry)
        if attributes != entry.attributes:
            restore(entry.path, attributes)
        with suppress(OSError):
            state = entry.path.lstat()
            if (state.st_size, state.st_mtime_ns) == (result.size, attributes.modified_ns):
                self.checksums[get_change_token(entry.path, state, is_own_write=True)] = result.checksum

    def _get_attributes(self, entry: RemoteEntry) -> FileAttributes:
        return with_time(entry.file) if self._is_keeping_times else entry.attributes


def is_ignore_file(name: str) -> bool:
    """Return whether a name is that of an ignore file, at least on a disk that ignores case."""
    return name.lower() == IGNORE_FILE


def find_real_ignore_file(folder: Path) -> Path:
    """Return the path of the file that has a folder's patterns, such as .gitignore if the ignore file links to that."""
    with suppress(ValueError):
        return folder / os.path.relpath(os.path.realpath(folder / IGNORE_FILE), os.path.realpath(folder))
    return folder / IGNORE_FILE


def with_time(file: pb.FileEntry) -> FileAttributes:
    """Return a file's attributes, using its upload time if it has no modification time."""
    attributes = localise_attributes(file)
    if attributes.modified_ns is None:
        with suppress(ValueError):
            return replace(attributes, modified_ns=parse_unix_ms(file.modified_at) * 1_000_000)
    return attributes


def _make_folder(path: Path, mode: int | None, is_chosen: bool) -> bool:
    """Create a local folder, and return whether it was missing.

    `is_chosen` means that the user named this folder as the target, so it may be a link and its parents are created
    too. A folder with a `mode` stays private until that mode is applied.

    Raises: LocalFile if something else is already at that path.
    """
    try:
        path.mkdir(0o777 if mode is None else 0o700, parents=is_chosen)
    except FileExistsError as error:
        # Only the folder that the user chose may be a link.
        if is_link(path) and not is_chosen:
            raise LocalFile(path=path, reason="is a symlink, and downloads don't follow symlinks") from error
        if not is_chosen and is_short_name(path):
            raise LocalFile(path=path, reason=SHORT_NAME_REASON) from error
        if not path.is_dir():
            raise LocalFile(path=path, reason="is a file, not a folder") from error
        return False
    except OSError as error:
        raise local_fault(error, path) from error
    restore(path, FileAttributes(mode=mode))
    return True


def _list_folder(places: Places, folder: RemoteEntry, tree: RemoteTree, lists: ListCache | None) -> list[RemoteEntry]:
    """List a remote folder and pair each entry with its local path. Failures are added to `tree`.

    `lists` is a sync's cache of unchanged folders. If the local folder doesn't exist yet (`is_different`), there's
    nothing to compare, so a brief listing without checksums is enough.
    """
    by_name: dict[str, RemoteEntry] = {}
    is_new = folder.is_different
    try:
        for place in lists.children(folder.place) if lists else places.children(folder.place, briefly=is_new):
            try:
                path = folder.path / check_name(place.name, "name")
            except InvalidField as error:
                tree.failures.append(InvalidField.with_message(f"{place.path}: {error}"))
                continue
            entry = RemoteEntry(place, path, folder.depth + 1, is_different=is_new)
            if by_name.setdefault(name_key(place.name), entry) is not entry:
                tree.failures.append(LocalFile(path=path, reason="another file has the same name on this computer"))
    except Missing as error:
        # The folder was deleted after its parent was listed.
        tree.failures.append(error)
    return list(by_name.values())


def _filter_storable(folder: Path, entries: list[RemoteEntry], tree: RemoteTree) -> list[RemoteEntry]:
    """Return the entries that a local folder can store, and record a failure for each of the rest."""
    errors = DiskFolder(folder).find_name_errors(
        [entry.place.name for entry in entries if entry.place.name], list_names(folder)
    )
    rejected = (entry.place for entry in entries if entry.place.name in errors)
    tree.failures += [NameUnfit(path=place.path, reason=errors[place.name]) for place in rejected]
    return [entry for entry in entries if entry.place.name not in errors]
