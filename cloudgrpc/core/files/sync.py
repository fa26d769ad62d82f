"""Plan the steps that make a target folder match a source folder. Each folder is given as a list of items."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, Attributes
from cloudgrpc.core.files.paths import name_key

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Mapping

    Key = tuple[str, ...]


class Kind(StrEnum):
    # A regular file, or a symbolic link that points inside the synced folder.
    FILE = "file"
    FOLDER = "folder"
    # An item that is never transferred or replaced, such as a link that points outside the folder.
    OTHER = "other"
    # Like OTHER, but not reported, because the user asked to exclude it.
    EXCLUDED = "excluded"


class Action(StrEnum):
    # Delete a target item because the source has a different kind of item with the same name.
    CLEAR = "clear"
    # Create a folder.
    MAKE = "make"
    # Copy a file within the target, which already has the content under another name.
    COPY = "copy"
    # Move a file within the target, instead of deleting it and transferring its content again.
    MOVE = "move"
    # Transfer a file.
    SEND = "send"
    # Set the modification time and mode of a file whose content already matches.
    UPDATE = "update"
    # Delete a target item that doesn't exist in the source.
    DELETE = "delete"
    # Do nothing, because the target has a different kind of item at this path, such as a folder instead of a file.
    CLASH = "clash"
    # Do nothing, because the source item can't be transferred.
    LEAVE = "leave"


@dataclass(frozen=True)
class Item:
    """A file, folder or other item in the source or the target."""

    # The path relative to the synced folder. Empty for the synced folder itself.
    names: tuple[str, ...]
    kind: Kind
    size: int = 0
    attributes: Attributes = NO_ATTRIBUTES
    # Only known for items on the server.
    checksum: str = ""

    @cached_property
    def key(self) -> Key:
        return key_of(self.names)


@dataclass(frozen=True)
class Step:
    action: Action
    # The target item for CLEAR, DELETE and CLASH, and the source item for all other actions.
    item: Item
    # For COPY and MOVE: the target file that already has the content.
    origin: Item | None = None
    # For LEAVE of an item on the server: why the local disk can't store it.
    reason: str = ""


@dataclass
class Comparison:
    """The ordered steps that make the target match the source, and counts of the items that need no step."""

    steps: list[Step] = field(default_factory=list)
    # The number of files that are identical on both sides.
    same: int = 0
    # The number of files and folders that exist only in the target and are kept.
    extra: int = 0

    @property
    def clashes(self) -> int:
        return sum(step.action is Action.CLASH for step in self.steps)


def key_of(names: Iterable[str]) -> Key:
    return tuple(map(name_key, names))


def doubtful(source: Iterable[Item], target: Iterable[Item]) -> Iterator[Item]:
    """Yield the source files that may be identical in the target, so their digests need comparing.

    These are the files that have the same size on both sides. Matching modification times prove nothing, because files
    can swap names.
    """
    there = {item.key: item for item in target}
    for item in source:
        other = there.get(item.key)
        if other is not None and _may_be_equal(item, other) and not item.attributes.link_target:
            yield item


def compare(source: Iterable[Item], target: Iterable[Item], differing: set[Key], *, is_deleting: bool) -> Comparison:
    """Return the steps that make the target match the source.

    In both lists, a folder must come before its contents. `differing` contains the keys of the files from `doubtful`
    whose contents turned out to differ. `is_deleting` allows steps that delete target items. A single step deletes a
    folder and its contents. A folder that contains an OTHER or EXCLUDED item is never deleted.
    """
    wanted = {item.key: item for item in source}
    there = {item.key: item for item in target}
    others = [key for key, item in there.items() if item.kind in {Kind.OTHER, Kind.EXCLUDED}]
    deletable = there.keys() - {key[:end] for key in others for end in range(len(key) + 1)} if is_deleting else set()
    found = Comparison()
    # The contents of these folders need no steps of their own.
    decided: set[Key] = set()
    for key, item in wanted.items():
        if not _is_below(key, decided) and not _match(item, there.get(key), key in differing, key in deletable, found):
            decided.add(key)
    decided |= {step.item.key for step in found.steps if step.action is Action.CLEAR}
    for key, item in there.items():
        if _is_below(key, decided) or key in wanted:
            continue
        if key in deletable:
            found.steps.append(Step(Action.DELETE, item))
            decided.add(key)
        elif item.kind is not Kind.EXCLUDED:
            found.extra += 1
    found.steps = in_order(found.steps)
    return found


def sparing_links(drive: Iterable[Item], local: Iterable[Item]) -> list[Item]:
    """Return the local items, marking as OTHER the symbolic links that a download sync must not touch.

    A folder without a mode was uploaded by a program that skips links. If a link is missing from such a folder on the
    server, that doesn't mean someone deleted it.
    """
    in_drive = {item.key: item.attributes for item in drive}

    def nearest_folder_in_drive(key: Key) -> Attributes:
        for length in reversed(range(len(key))):
            if key[:length] in in_drive:
                return in_drive[key[:length]]
        return NO_ATTRIBUTES

    def is_spared(link: Item) -> bool:
        is_link_in_drive = bool(in_drive.get(link.key, NO_ATTRIBUTES).link_target)
        return not is_link_in_drive and nearest_folder_in_drive(link.key).mode is None

    marked = []
    for item in local:
        if item.attributes.link_target and is_spared(item):
            marked.append(replace(item, kind=Kind.OTHER))
        else:
            marked.append(item)
    return marked


def maybe_renamed(source: Iterable[Item], target: Iterable[Item]) -> list[Item]:
    """Return the new source files whose content may already exist in the target under another name."""
    there = {item.key: item for item in target}
    sizes = {item.size for item in there.values() if _has_bytes(item)}
    return [item for item in source if item.key not in there and _has_bytes(item) and item.size in sizes]


def reusing(
    steps: list[Step], target: Iterable[Item], checksums: Mapping[Key, str], *, min_copy_bytes: int, may_move: bool
) -> list[Step]:
    """Replace transfers with moves and copies of files that the target already has (rename detection).

    `checksums` contains the digests of the files returned by `maybe_renamed`. A file is only moved if the steps would
    otherwise delete it. Files smaller than `min_copy_bytes` are transferred rather than copied.
    """
    # CLEAR runs before all other steps, so the items it deletes can't be moved or copied.
    cleared = _keys_with(Action.CLEAR, steps)
    reusable = [item for item in target if _has_bytes(item) and item.checksum and not is_within(item.key, cleared)]
    reusable_by_checksum = {item.checksum: item for item in reusable}

    deleted = _keys_with(Action.DELETE, steps) if may_move else set()
    movable = [item for item in reusable if is_within(item.key, deleted)]
    new = [step.item for step in steps if step.action is Action.SEND and step.item.key in checksums]
    move_origins = _pair(new, movable, checksums)
    moved_away = {origin.key for origin in move_origins.values()}

    result = []
    for step in steps:
        item = step.item
        same_content = None
        if step.action is Action.SEND and item.key in checksums:
            same_content = reusable_by_checksum.get(checksums[item.key])

        if same_content and item.key in move_origins:
            result.append(Step(Action.MOVE, item, move_origins[item.key]))
        elif same_content and item.size >= min_copy_bytes:
            result.append(Step(Action.COPY, item, same_content))
        elif item.key not in moved_away:
            # Keep all other steps, except the deletion of a file that is now being moved.
            result.append(step)
    return in_order(result)


def _keys_with(action: Action, steps: Iterable[Step]) -> set[Key]:
    return {step.item.key for step in steps if step.action is action}


def _pair(new: list[Item], old: list[Item], checksums: Mapping[Key, str]) -> dict[Key, Item]:
    """Map the key of each new file to an old file with the same content that can be moved into its place.

    `new` lists files that are missing from the target, and `checksums` contains their digests. `old` lists target files
    that would be deleted; each is used only once. Files with the same name are paired first, so that each file keeps
    its own history.
    """
    pairs: dict[Key, Item] = {}
    # The first pass requires the same file name. The second pass ignores names.
    for name in (slice(-1, None), slice(0)):
        taken = {item.key for item in pairs.values()}
        free: dict[tuple[str, Key], list[Item]] = defaultdict(list)
        for item in reversed(old):
            if item.key not in taken:
                free[item.checksum, item.key[name]].append(item)
        for item in new:
            if item.key in pairs:
                continue
            if fitting := free[checksums[item.key], item.key[name]]:
                pairs[item.key] = fitting.pop()
    return pairs


def in_order(steps: Iterable[Step]) -> list[Step]:
    order = list(Action)
    return sorted(steps, key=lambda step: order.index(step.action))


def is_within(key: Key, tops: Container[Key]) -> bool:
    return any(key[:end] in tops for end in range(len(key) + 1))


def _has_bytes(item: Item) -> bool:
    return item.kind is Kind.FILE and item.size > 0 and not item.attributes.link_target


def _match(item: Item, other: Item | None, is_differing: bool, is_deletable: bool, found: Comparison) -> bool:
    """Add the steps for one source item. Return False if the item and its contents can't be transferred.

    `other` is the target item at the same path, if any. `is_differing` means that their digests differ, and
    `is_deletable` means that the sync may delete `other`. The steps and the count of identical files are added to the
    comparison. `attributes.over` is used to check whether the source's time or mode would change the target's.
    """
    if item.kind is Kind.EXCLUDED:
        return False
    if item.kind is Kind.OTHER:
        found.steps.append(Step(Action.LEAVE, item))
        return False
    if other is None:
        found.steps.append(_transfer(item))
    elif other.kind is item.kind:
        is_same = _may_be_equal(item, other) and not is_differing
        if is_same:
            found.same += 1
        if item.kind is Kind.FILE and not is_same:
            found.steps.append(_transfer(item))
        elif is_same and item.attributes.over(other.attributes) != other.attributes:
            found.steps.append(Step(Action.UPDATE, item))
    elif is_deletable:
        found.steps += [Step(Action.CLEAR, other), _transfer(item)]
    else:
        found.steps.append(Step(Action.CLASH, other))
        return False
    return True


def _is_below(key: Key, decided: set[Key]) -> bool:
    """Return whether `key` is inside one of the folders in `decided`.

    If it is, also add `key` to `decided`, so that its own contents, which come later, only need their parent checked.
    """
    if key and key[:-1] in decided:
        decided.add(key)
        return True
    return False


def _transfer(item: Item) -> Step:
    return Step(Action.MAKE if item.kind is Kind.FOLDER else Action.SEND, item)


def _may_be_equal(item: Item, other: Item) -> bool:
    """Return whether both are files of the same size, or links with the same target."""
    is_same_link = item.attributes.link_target == other.attributes.link_target
    return item.kind is other.kind is Kind.FILE and item.size == other.size and is_same_link
