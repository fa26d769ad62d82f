"""Tests that sync steps make the target match the source, without changing anything that a sync must not touch."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.files.sync import (
    SyncAction,
    SyncItem,
    SyncItemKind,
    SyncStep,
    compare,
    find_files_to_hash,
    find_rename_candidates,
    reuse_existing_files,
)

pytestmark = pytest.mark.quick

Content = int | None | str  # a number for a file's content, None for a folder, "link" for anything else
Side = dict[tuple[str, ...], Content]
NAMES = st.sampled_from("abc")
CONTENTS = st.sampled_from([1, 2, 3, None, None, "link"])


def build_tree(entries: list[tuple[tuple[str, ...], Content]]) -> Side:
    """Build a tree from the entries, skipping any whose parent isn't a folder."""
    side: Side = {(): None}
    for names, content in entries:
        if names not in side and all(side.get(names[:end], 0) is None for end in range(len(names))):
            side[names] = content
    return side


SIDES = st.lists(st.tuples(st.lists(NAMES, min_size=1, max_size=3).map(tuple), CONTENTS), max_size=12).map(
    lambda entries: build_tree(sorted(entries, key=lambda entry: len(entry[0])))
)


def items(side: Side) -> list[SyncItem]:
    """List the entries, folders first. All files get the same size, so only their content can differ."""
    kinds = {names: SyncItemKind.OTHER if content == "link" else SyncItemKind.FILE for names, content in side.items()}
    kinds |= {names: SyncItemKind.FOLDER for names, content in side.items() if content is None}
    order = sorted(side, key=lambda names: (list(SyncItemKind).index(kinds[names]) != 1, names))
    return [SyncItem(names, kinds[names], size=7 if kinds[names] is SyncItemKind.FILE else 0) for names in order]


def run_sync(source: Side, target: Side, *, is_deleting: bool) -> Side:
    """Return a copy of the target with all the sync steps applied."""
    candidates = find_files_to_hash(items(source), items(target))
    differing = {item.key for item in candidates if source[item.names] != target[item.names]}
    return apply_steps(compare(items(source), items(target), differing, is_deleting=is_deleting).steps, source, target)


def apply_steps(steps: list[SyncStep], source: Side, target: Side) -> Side:
    result = dict(target)
    for step in steps:
        names = step.item.names
        if step.action in {SyncAction.CLEAR, SyncAction.DELETE}:
            assert names in result, "named once"
            result = {other: content for other, content in result.items() if other[: len(names)] != names}
        elif step.action in {SyncAction.MAKE, SyncAction.SEND}:
            assert not names or result.get(names[:-1], 0) is None, "its folder is there"
            result[names] = source[names]
        elif step.origin:
            result[names] = (
                result.pop(step.origin.names) if step.action is SyncAction.MOVE else result[step.origin.names]
            )
    return result


def has_links(side: Side) -> bool:
    return "link" in side.values()


@pytest.mark.lengthy
@given(SIDES, SIDES)
def test_sync_with_delete_makes_sides_equal_except_for_links(source: Side, target: Side) -> None:
    after = run_sync(source, target, is_deleting=True)
    if not has_links(source) and not has_links(target):
        assert after == source
    assert run_sync(source, after, is_deleting=True) == after, "a second sync finds nothing to do"


@pytest.mark.lengthy
@given(SIDES, SIDES)
def test_sync_without_delete_keeps_all_target_entries(source: Side, target: Side) -> None:
    after = run_sync(source, target, is_deleting=False)
    assert after.keys() >= target.keys()
    for names, content in after.items():
        before = target.get(names, source.get(names))
        assert (content is None) == (before is None), "a folder stays a folder"
        if names not in source or source[names] == "link" or target.get(names) == "link":
            assert content == target[names], "what only the target has, and links, are as they were"


@pytest.mark.lengthy
@given(SIDES, SIDES)
def test_sync_never_changes_links_in_target(source: Side, target: Side) -> None:
    after = run_sync(source, target, is_deleting=True)
    assert {names for names, content in target.items() if content == "link"} <= {
        names for names, content in after.items() if content == "link"
    }


@given(SIDES)
def test_identical_sides_need_no_steps(side: Side) -> None:
    comparison = compare(items(side), items(side), set(), is_deleting=True)
    assert {step.action for step in comparison.steps} <= {SyncAction.LEAVE}
    assert comparison.extra == 0


def test_files_with_same_size_and_mtime_still_need_content_check() -> None:
    here = SyncItem(("a",), SyncItemKind.FILE, 5, FileAttributes(modified_ns=1000))
    assert list(find_files_to_hash([here], [here])) == [here]


@pytest.mark.lengthy
@given(SIDES, SIDES, st.booleans())
def test_moves_and_copies_give_same_result_as_transfers(source: Side, target: Side, is_deleting: bool) -> None:
    ours, theirs = items(source), [replace(item, checksum=str(target[item.names])) for item in items(target)]
    differing = {item.key for item in find_files_to_hash(ours, theirs) if source[item.names] != target[item.names]}
    plain = compare(ours, theirs, differing, is_deleting=is_deleting).steps
    checksums = {item.key: str(source[item.names]) for item in find_rename_candidates(ours, theirs)}
    steps = reuse_existing_files(plain, theirs, checksums, min_copy_bytes=0, may_move=True)
    assert apply_steps(steps, source, target) == apply_steps(plain, source, target)


def test_names_are_compared_after_unicode_normalisation() -> None:
    source = [SyncItem((), SyncItemKind.FOLDER), SyncItem(("e\u0301",), SyncItemKind.FILE, 1)]
    target = [SyncItem((), SyncItemKind.FOLDER), SyncItem(("\u00e9",), SyncItemKind.FILE, 1)]
    assert compare(source, target, set(), is_deleting=True).steps == []
