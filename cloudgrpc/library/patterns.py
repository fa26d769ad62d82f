"""Expand the paths passed to fsspec methods. Unlike in fsspec, an existing name is never treated as a pattern."""

from __future__ import annotations

import glob
import posixpath
import sys
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from fsspec import AbstractFileSystem
from fsspec.utils import check_contained, other_paths, stringify_path

from cloudgrpc.client.address import is_pattern
from cloudgrpc.client.transfers.disk_names import DiskFolder, list_names
from cloudgrpc.common.system.files import SEPARATORS, SHORT_NAME_REASON, is_short_name
from cloudgrpc.errors import CloudError, NameUnfit, UsageWrong

if TYPE_CHECKING:
    from collections.abc import Callable

# The result of `info`. Empty for paths that didn't come from a listing.
Info = dict[str, Any]


class PathPair(NamedTuple):
    source: str
    target: str
    info: Info


def to_pattern(fs: AbstractFileSystem, path: str) -> str | None:
    """Return `path` as a glob pattern, escaping any wildcards in the leading part that already exists.

    Returns None if the rest of the path has no wildcards.
    """
    start = path
    while is_pattern(start) and not fs.exists(start):
        start = posixpath.dirname(start)
    rest = path.removeprefix(start)
    return glob.escape(start) + rest if is_pattern(rest) else None


def expand(fs: AbstractFileSystem, paths: list[str], recursive: bool, maxdepth: int | None) -> dict[str, Info]:
    """Return the files and folders that match `paths`, sorted. Raises: FileNotFoundError if there are none."""
    if maxdepth is not None and maxdepth < 1:
        raise ValueError("maxdepth must be at least 1")
    entries: dict[str, Info] = {}
    for path in paths:
        if pattern := to_pattern(fs, path):
            matches = AbstractFileSystem.glob(fs, pattern, maxdepth, detail=True)
            entries |= matches
            folders = [name for name, info in matches.items() if _is_folder(info)]
            # The matches of a pattern count as the first level. None means no limit.
            depth = maxdepth and maxdepth - 1
        else:
            entries |= {} if recursive else {path: {}}
            folders = [path]
            depth = maxdepth
        for folder in folders if recursive and depth != 0 else ():
            entries |= fs.find(folder, depth, withdirs=True, detail=True)
    if not entries:
        raise FileNotFoundError(paths)
    return dict(sorted(entries.items()))


def pair_up(
    source_fs: AbstractFileSystem,
    source: Any,
    target_fs: AbstractFileSystem,
    target: Any,
    *,
    recursive: bool,
    maxdepth: int | None,
    unfit: list[CloudError] | None = None,
) -> list[PathPair]:
    """Pair each file and folder in a copy with its target, following fsspec's rules (the same as `cp`).

    Pass `unfit` when the target is local. Items whose names aren't valid on that disk are then left out, and an error
    is appended to `unfit` for each.
    """
    strip_source: Callable[[Any], Any] = source_fs._strip_protocol  # noqa: SLF001 - part of fsspec's interface
    strip_target: Callable[[Any], Any] = target_fs._strip_protocol  # noqa: SLF001
    if isinstance(source, list) and isinstance(target, list):
        pairs = [
            PathPair(strip_source(path), strip_target(target_path), {})
            for path, target_path in zip(source, target, strict=True)
        ]
        return _require_distinct_targets(source_fs, pairs)
    is_list = isinstance(source, list | tuple | set)
    entries = expand(source_fs, [strip_source(path) for path in (source if is_list else [source])], recursive, maxdepth)
    if not is_list and (not recursive or maxdepth is not None):
        entries = {
            name: info for name, info in entries.items() if not (_is_folder(info) if info else source_fs.isdir(name))
        }
    if not entries:
        return []
    if isinstance(target, list):
        pairs = [
            PathPair(name, strip_target(destination), entries[name])
            for name, destination in zip(entries, target, strict=True)
        ]
        return _require_distinct_targets(source_fs, pairs)
    # `keeps_name`: the source goes into the target under its own name, instead of becoming the target.
    if is_list:
        keeps_name = False
    elif to_pattern(source_fs, strip_source(source)):
        keeps_name = len(entries) == 1
    else:
        keeps_name = not _ends_in_slash(source) and (_ends_in_slash(target) or target_fs.isdir(target))
    targets = other_paths(list(entries), strip_target(target), exists=keeps_name, flatten=is_list)
    pairs = [PathPair(name, destination, entries[name]) for name, destination in zip(entries, targets, strict=True)]
    if unfit is not None:
        pairs = _filter_valid_pairs(strip_target(target), pairs, unfit)
    check_contained(strip_target(target), [pair.target for pair in pairs])
    return _require_distinct_targets(source_fs, pairs)


def _require_distinct_targets(source_fs: AbstractFileSystem, pairs: list[PathPair]) -> list[PathPair]:
    """Return `pairs`. Raises: UsageWrong if two sources have the same target, unless both are folders."""
    sources: dict[str, str] = {}
    for source, target, _ in pairs:
        first = sources.setdefault(target, source)
        if first != source and not (source_fs.isdir(first) and source_fs.isdir(source)):
            raise UsageWrong(reason=f"{first} and {source} would both be saved as {target}")
    return pairs


def _filter_valid_pairs(top: str, pairs: list[PathPair], name_errors: list[CloudError]) -> list[PathPair]:
    """Return the pairs whose names, below the local path `top`, are valid on that disk.

    Append an error to `name_errors` for each of the others.
    """
    paths = [_relative_parts(top, pair.target) for pair in pairs]
    problems = _find_invalid_paths(top, paths)
    valid_pairs = []
    for pair, names in zip(pairs, paths, strict=True):
        if names in problems:
            name_errors.append(NameUnfit(path=pair.source, reason=problems[names]))
        else:
            valid_pairs.append(pair)
    return valid_pairs


def _relative_parts(top: str, path: str) -> tuple[str, ...]:
    relative = path.removeprefix(top.rstrip("/"))
    return tuple(name for name in relative.split("/") if name)


def _find_invalid_paths(top: str, paths: list[tuple[str, ...]]) -> dict[tuple[str, ...], str]:
    """Return the paths below `top` that aren't valid on that disk, each with a reason.

    If a folder is invalid, so is everything in it.
    """
    # Each folder is inserted before its subfolders, so the loop below works from the top down.
    children_by_folder: dict[tuple[str, ...], set[str]] = defaultdict(set)
    for names in paths:
        for depth, name in enumerate(names):
            children_by_folder[names[:depth]].add(name)

    # Windows gives each long name a short alias such as PROGRA~1, which a remote name could collide with.
    may_collide_with_short_name = sys.platform == "win32" and any("~" in name for names in paths for name in names)

    problems: dict[tuple[str, ...], str] = {}
    for names, children in children_by_folder.items():
        folder = Path(top, *names)
        if may_collide_with_short_name and names and names not in problems:
            # A folder gets its short name only when it is created.
            with suppress(OSError):
                folder.mkdir(parents=True)
            if is_short_name(folder):
                problems[names] = f"its folder {SHORT_NAME_REASON}"

        if names in problems:
            child_problems = dict.fromkeys(children, problems[names])
        else:
            child_problems = DiskFolder(folder).find_name_errors(children, list_names(folder))
        for name, reason in child_problems.items():
            problems[(*names, name)] = reason
    return problems


def _is_folder(info: Info) -> bool:
    return bool(info["type"] == "directory")


def _ends_in_slash(path: Any) -> bool:
    return str(stringify_path(path)).endswith(SEPARATORS)
