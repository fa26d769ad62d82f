"""Tests that sync steps make the target match the source, without changing anything that a sync must not touch."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.files.sync import Action, Item, Kind, Step, compare, doubtful, maybe_renamed, reusing

pytestmark = pytest.mark.quick

Content = int | None | str  # a number for a file's content, None for a folder, "link" for anything else
Side = dict[tuple[str, ...], Content]
NAMES = st.sampled_from("abc")
CONTENTS = st.sampled_from([1, 2, 3, None, None, "link"])


def tree(entries: list[tuple[tuple[str, ...], Content]]) -> Side:
    """Build a tree from the entries, skipping any whose parent isn't a folder."""
    made: Side = {(): None}
    for names, content in entries:
        if names not in made and all(made.get(names[:end], 0) is None for end in range(len(names))):
            made[names] = content
    return made


SIDES = st.lists(st.tuples(st.lists(NAMES, min_size=1, max_size=3).map(tuple), CONTENTS), max_size=12).map(
    lambda entries: tree(sorted(entries, key=lambda entry: len(entry[0])))
)


def items(side: Side) -> list[Item]:
    """List the entries, folders first. All files get the same size, so only their content can differ."""
    kinds = {names: Kind.OTHER if content == "link" else Kind.FILE for names, content in side.items()}
    kinds |= {names: Kind.FOLDER for names, content in side.items() if content is None}
    order = sorted(side, key=lambda names: (list(Kind).index(kinds[names]) != 1, names))
    return [Item(names, kinds[names], size=7 if kinds[names] is Kind.FILE else 0) for names in order]


def synced(source: Side, target: Side, *, is_deleting: bool) -> Side:
    """Return a copy of the target with all the sync steps applied."""
    doubts = doubtful(items(source), items(target))
    differing = {item.key for item in doubts if source[item.names] != target[item.names]}
    return applied(compare(items(source), items(target), differing, is_deleting=is_deleting).steps, source, target)


def applied(steps: list[Step], source: Side, target: Side) -> Side:
    there = dict(target)
    for step in steps:
        names = step.item.names
        if step.action in {Action.CLEAR, Action.DELETE}:
            assert names in there, "named once"
            there = {other: content for other, content in there.items() if other[: len(names)] != names}
        elif step.action in {Action.MAKE, Action.SEND}:
            assert not names or there.get(names[:-1], 0) is None, "its folder is there"
            there[names] = source[names]
        elif step.origin:
            there[names] = there.pop(step.origin.names) if step.action is Action.MOVE else there[step.origin.names]
    return there


def has_links(side: Side) -> bool:
    return "link" in side.values()


@given(SIDES, SIDES)
def test_with_delete_both_sides_are_the_same_but_for_links(source: Side, target: Side) -> None:
    after = synced(source, target, is_deleting=True)
    if not has_links(source) and not has_links(target):
        assert after == source
    assert synced(source, after, is_deleting=True) == after, "a second sync finds nothing to do"


@given(SIDES, SIDES)
def test_a_sync_without_delete_keeps_every_entry_of_the_target(source: Side, target: Side) -> None:
    after = synced(source, target, is_deleting=False)
    assert after.keys() >= target.keys()
    for names, content in after.items():
        before = target.get(names, source.get(names))
        assert (content is None) == (before is None), "a folder stays a folder"
        if names not in source or source[names] == "link" or target.get(names) == "link":
            assert content == target[names], "what only the target has, and links, are as they were"


@given(SIDES, SIDES)
def test_a_link_of_the_target_is_never_touched(source: Side, target: Side) -> None:
    after = synced(source, target, is_deleting=True)
    assert {names for names, content in target.items() if content == "link"} <= {
        names for names, content in after.items() if content == "link"
    }


@given(SIDES)
def test_what_is_the_same_needs_no_step(side: Side) -> None:
    found = compare(items(side), items(side), set(), is_deleting=True)
    assert {step.action for step in found.steps} <= {Action.LEAVE}
    assert found.extra == 0


def test_equal_size_and_time_prove_nothing() -> None:
    here = Item(("a",), Kind.FILE, 5, Attributes(modified_ns=1000))
    assert list(doubtful([here], [here])) == [here]


@given(SIDES, SIDES, st.booleans())
def test_moves_and_copies_have_the_result_of_transfers(source: Side, target: Side, is_deleting: bool) -> None:
    ours, theirs = items(source), [replace(item, checksum=str(target[item.names])) for item in items(target)]
    differing = {item.key for item in doubtful(ours, theirs) if source[item.names] != target[item.names]}
    plain = compare(ours, theirs, differing, is_deleting=is_deleting).steps
    checksums = {item.key: str(source[item.names]) for item in maybe_renamed(ours, theirs)}
    steps = reusing(plain, theirs, checksums, min_copy_bytes=0, may_move=True)
    assert applied(steps, source, target) == applied(plain, source, target)


def test_names_are_compared_composed() -> None:
    source = [Item((), Kind.FOLDER), Item(("e\u0301",), Kind.FILE, 1)]
    target = [Item((), Kind.FOLDER), Item(("\u00e9",), Kind.FILE, 1)]
    assert compare(source, target, set(), is_deleting=True).steps == []
