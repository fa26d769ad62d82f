"""Plan the steps that make a target folder match a source folder. Each folder is given as a list of items."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.core.files.attributes import NO_ATTRIBUTES, FileAttributes
from cloudgrpc.core.files.paths import name_key

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Iterator, Mapping, Sequence

    # A path relative to the synced folder, as it's spelt and in the normalised form of `path_key`.
    Names = tuple[str, ...]
    Key = tuple[str, ...]


class SyncItemKind(StrEnum):
    # A regular file, or a symbolic link that points inside the synced folder.
    FILE = "file"
    FOLDER = "folder"
    # An item that is never transferred or replaced, such as a link that points outside the folder.
    OTHER = "other"
    # Like OTHER, but not reported, because the user asked to exclude it.
    EXCLUDED = "excluded"


class SyncAction(StrEnum):
    # Give a target item the source's spelling, on a disk that ignores case.
    RENAME = "rename"
    # Move a target item aside and delete it last, because the source has a different kind of item with the same name.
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
class SyncItem:
    """A file, folder or other item in the source or the target."""

    # The path relative to the synced folder. Empty for the synced folder itself.
    names: tuple[str, ...]
    kind: SyncItemKind
    size: int = 0
    attributes: FileAttributes = NO_ATTRIBUTES
    # Only known for items on the server, and for local files that a download may move.
    checksum: str = ""
    key: Key = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "key", path_key(self.names))


@dataclass(frozen=True)
class SyncStep:
    action: SyncAction
    # The target item for CLEAR, DELETE and CLASH, and the source item for all other actions.
    item: SyncItem
    # For COPY and MOVE: the target file that already has the content. For RENAME: the item under its old name.
    origin: SyncItem | None = None
    # For LEAVE of an item on the server: why it isn't synced.
    reason: str = ""
    # For LEAVE: whether a regular file or folder goes unsaved, which makes the sync fail.
    is_failure: bool = False


@dataclass
class SyncPlan:
    """The ordered steps that make the target match the source, and counts of the items that need no step."""

    steps: list[SyncStep] = field(default_factory=list)
    # The number of files that are identical on both sides.
    same: int = 0
    # The number of files and folders that exist only in the target and are kept.
    extra: int = 0
    # The number of files among them.
    extra_files: int = 0
    # The number of excluded paths on either side. An excluded folder counts as one, because it isn't entered.
    excluded: int = 0
    is_deleting: bool = False

    @property
    def clashes(self) -> int:
        return sum(step.action is SyncAction.CLASH for step in self.steps)


def path_key(names: Iterable[str]) -> Key:
    """Return the normalised path that matches an item with its counterpart on the other side."""
    return tuple(map(name_key, names))


def find_files_to_hash(source: Iterable[SyncItem], target: Iterable[SyncItem]) -> Iterator[SyncItem]:
    """Yield the source files that may be identical in the target, so their digests need comparing.

    These are the files that have the same size on both sides. Matching modification times prove nothing, because files
    can swap names. Symlinks need no digest, because their targets are compared directly.
    """
    target_items = {item.key: item for item in target}
    for item in source:
        target_item = target_items.get(item.key)
        if target_item is not None and _may_be_equal(item, target_item) and not item.attributes.link_target:
            yield item


def compare(
    source: Iterable[SyncItem], target: Iterable[SyncItem], differing: set[Key], *, is_deleting: bool
) -> SyncPlan:
    """Return the steps that make the target match the source.

    In both lists, a folder must come before its contents. `differing` contains the keys of the files from
    `find_files_to_hash` whose contents turned out to differ. `is_deleting` allows steps that delete target items. A
    single step deletes a folder and its contents. A folder that contains an OTHER or EXCLUDED item is never deleted.
    """
    source_items = {item.key: item for item in source}
    target_items = {item.key: item for item in target}
    deletable = _find_deletable_keys(target_items) if is_deleting else set()
    listed = (*source_items.values(), *target_items.values())
    plan = SyncPlan(
        excluded=len({item.key for item in listed if item.kind is SyncItemKind.EXCLUDED}), is_deleting=is_deleting
    )
    # The contents of these folders need no steps of their own.
    handled_keys: set[Key] = set()
    for key, item in source_items.items():
        if _mark_if_parent_handled(key, handled_keys):
            continue
        is_transferable = _plan_item(
            item, target_items.get(key), content_differs=key in differing, is_deletable=key in deletable, plan=plan
        )
        if not is_transferable:
            handled_keys.add(key)
    # Next, handle items that only exist in the target. CLEAR already deletes a conflicting folder with its contents.
    handled_keys |= {step.item.key for step in plan.steps if step.action is SyncAction.CLEAR}
    for key, item in target_items.items():
        if _mark_if_parent_handled(key, handled_keys) or key in source_items:
            continue
        if key in deletable:
            plan.steps.append(SyncStep(SyncAction.DELETE, item))
            handled_keys.add(key)
        elif item.kind is not SyncItemKind.EXCLUDED:
            # The item is kept, and counted for the summary.
            plan.extra += 1
            plan.extra_files += item.kind is not SyncItemKind.FOLDER
    plan.steps = sort_steps(plan.steps)
    return plan


def _find_deletable_keys(items: Mapping[Key, SyncItem]) -> set[Key]:
    """Return the keys of all items except those a sync must leave alone and the folders that contain them."""
    protected_keys = [key for key, item in items.items() if item.kind in {SyncItemKind.OTHER, SyncItemKind.EXCLUDED}]
    return items.keys() - {key[:end] for key in protected_keys for end in range(len(key) + 1)}


def protect_links(drive: Iterable[SyncItem], local: Iterable[SyncItem]) -> list[SyncItem]:
    """Return the local items, marking as OTHER the symbolic links that a download sync must not touch.

    If a folder on the server has no mode (Unix permissions), it was uploaded by a program that skips links. A local
    link that is missing from such a folder may never have been uploaded, so it must not be treated as deleted.
    """
    remote_attributes = {item.key: item.attributes for item in drive}

    def find_nearest_folder_attributes(key: Key) -> FileAttributes:
        for length in reversed(range(len(key))):
            if key[:length] in remote_attributes:
                return remote_attributes[key[:length]]
        return NO_ATTRIBUTES

    def may_have_been_skipped(link: SyncItem) -> bool:
        is_link_in_drive = bool(remote_attributes.get(link.key, NO_ATTRIBUTES).link_target)
        return not is_link_in_drive and find_nearest_folder_attributes(link.key).mode is None

    marked = []
    for item in local:
        if item.attributes.link_target and may_have_been_skipped(item):
            marked.append(replace(item, kind=SyncItemKind.OTHER))
        else:
            marked.append(item)
    return marked


def find_rename_candidates(source: Iterable[SyncItem], target: Iterable[SyncItem]) -> list[SyncItem]:
    """Return the new source files whose content may already exist in the target under another name."""
    target_items = {item.key: item for item in target}
    sizes = {item.size for item in target_items.values() if _has_content(item)}
    return [item for item in source if item.key not in target_items and _has_content(item) and item.size in sizes]


def reuse_existing_files(
    steps: list[SyncStep],
    target: Iterable[SyncItem],
    checksums: Mapping[Key, str],
    *,
    min_copy_bytes: float,
    may_move: bool,
) -> list[SyncStep]:
    """Replace transfers with moves and copies of files that the target already has (rename detection).

    `checksums` contains the digests of the files returned by `find_rename_candidates`. A file is only moved if the
    steps would otherwise delete it. Files smaller than `min_copy_bytes` are transferred rather than copied.
    """
    # CLEAR runs first, so its items are no longer where they were listed.
    cleared = _filter_keys(SyncAction.CLEAR, steps)
    reusable = [item for item in target if _has_content(item) and item.checksum and not is_within(item.key, cleared)]
    reusable_by_checksum = {item.checksum: item for item in reusable}

    deleted = _filter_keys(SyncAction.DELETE, steps) if may_move else set()
    movable = [item for item in reusable if is_within(item.key, deleted)]
    new_files = [step.item for step in steps if step.action is SyncAction.SEND and step.item.key in checksums]
    move_origins = _pair_renamed_files(new_files, movable, checksums)
    moved_away = {origin.key for origin in move_origins.values()}

    result = []
    for step in steps:
        item = step.item
        identical_file = None
        if step.action is SyncAction.SEND and item.key in checksums:
            identical_file = reusable_by_checksum.get(checksums[item.key])

        if identical_file and item.key in move_origins:
            result.append(SyncStep(SyncAction.MOVE, item, origin=move_origins[item.key]))
        elif identical_file and item.size >= min_copy_bytes:
            result.append(SyncStep(SyncAction.COPY, item, origin=identical_file))
        elif item.key not in moved_away:
            # Keep all other steps, except the deletion of a file that is now being moved.
            result.append(step)
    return sort_steps(result)


def list_deleted_items(steps: Sequence[SyncStep], target: Iterable[SyncItem]) -> list[SyncItem]:
    """Return every file and folder that the steps delete from the target, including the contents of folders."""
    deleted = _filter_keys(SyncAction.DELETE, steps) | _filter_keys(SyncAction.CLEAR, steps)
    if not deleted:
        return []
    moved = {step.origin.key for step in steps if step.action is SyncAction.MOVE and step.origin}
    return [item for item in target if item.key not in moved and is_within(item.key, deleted)]


def _filter_keys(action: SyncAction, steps: Iterable[SyncStep]) -> set[Key]:
    return {step.item.key for step in steps if step.action is action}


def _pair_renamed_files(
    new_files: list[SyncItem], old_files: list[SyncItem], checksums: Mapping[Key, str]
) -> dict[Key, SyncItem]:
    """Map the key of each new file to an old file with the same content that can be moved into its place.

    `new_files` lists files that are missing from the target, and `checksums` contains their digests. `old_files`
    lists target files that would be deleted; each is used only once. Files with the same name are paired first, so that
    each file keeps its own history.
    """
    pairs: dict[Key, SyncItem] = {}
    # The part of the path that has to match in each pass: first the file name, then nothing.
    same_name, any_name = slice(-1, None), slice(0)
    for name_slice in (same_name, any_name):
        taken = {item.key for item in pairs.values()}
        available: dict[tuple[str, Key], list[SyncItem]] = defaultdict(list)
        # Reversed, so that pop() takes the files in their original order.
        for item in reversed(old_files):
            if item.key not in taken:
                available[item.checksum, item.key[name_slice]].append(item)
        for item in new_files:
            if item.key in pairs:
                continue
            if matches := available[checksums[item.key], item.key[name_slice]]:
                pairs[item.key] = matches.pop()
    return pairs


def sort_steps(steps: Iterable[SyncStep]) -> list[SyncStep]:
    """Sort steps into the order they must run in, which is the order that SyncAction declares them in."""
    order = list(SyncAction)
    return sorted(steps, key=lambda step: order.index(step.action))


def is_within(key: Key, top_keys: Container[Key]) -> bool:
    """Return whether the path `key` is one of `top_keys` or is inside one of them."""
    return any(key[:end] in top_keys for end in range(len(key) + 1))


def _has_content(item: SyncItem) -> bool:
    return item.kind is SyncItemKind.FILE and item.size > 0 and not item.attributes.link_target


def _plan_item(
    item: SyncItem, target_item: SyncItem | None, content_differs: bool, is_deletable: bool, plan: SyncPlan
) -> bool:
    """Add the steps for one source item. Return False if the item and its contents can't be transferred.

    `target_item` is the item at the same path in the target, if any, and `is_deletable` says whether the sync may
    delete it. A file with identical content is counted in `plan.same`, and only gets a step if its time or mode needs
    updating.
    """
    if item.kind is SyncItemKind.EXCLUDED:
        return False
    if item.kind is SyncItemKind.OTHER:
        # Report the item, such as a special file, as skipped.
        plan.steps.append(SyncStep(SyncAction.LEAVE, item))
        return False
    if target_item is None:
        plan.steps.append(_make_transfer_step(item))
    elif target_item.kind is item.kind:
        is_same = _may_be_equal(item, target_item) and not content_differs
        if is_same:
            plan.same += 1
        if item.kind is SyncItemKind.FILE and not is_same:
            plan.steps.append(_make_transfer_step(item))
        elif is_same and not item.attributes.agrees_with(target_item.attributes):
            plan.steps.append(SyncStep(SyncAction.UPDATE, item))
    elif is_deletable:
        # The kinds differ, such as a file and a folder, so delete the target's item to make way.
        plan.steps += [SyncStep(SyncAction.CLEAR, target_item), _make_transfer_step(item)]
    else:
        plan.steps.append(SyncStep(SyncAction.CLASH, target_item))
        return False
    return True


def _mark_if_parent_handled(key: Key, handled_keys: set[Key]) -> bool:
    """Add `key` to `handled_keys` if its parent folder is there, and return whether it was.

    Skipping or deleting a folder covers everything in it. Folders come before their contents, so passing the mark down
    means that each item only needs its parent checked.
    """
    if key and key[:-1] in handled_keys:
        handled_keys.add(key)
        return True
    return False


def _make_transfer_step(item: SyncItem) -> SyncStep:
    return SyncStep(SyncAction.MAKE if item.kind is SyncItemKind.FOLDER else SyncAction.SEND, item)


def _may_be_equal(item: SyncItem, target_item: SyncItem) -> bool:
    """Return whether both are files of the same size, or links with the same target."""
    is_same_link = item.attributes.link_target == target_item.attributes.link_target
    return item.kind is target_item.kind is SyncItemKind.FILE and item.size == target_item.size and is_same_link
