"""A rewind gives back the tree of a moment, can be undone, and takes short transactions."""

from __future__ import annotations

import asyncio
import random
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.actions.files.rewinds import STEPS_AT_ONCE, Rewinds
from cloudgrpc.errors import CloudError, InvalidField, Missing, OwnerOnly
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import changes, rewinding, trash, versions
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import HOUR, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def tree_of(database: Meta, top_id: str) -> dict[str, tuple[str, str | None]]:
    """Return the entry and the version at each path."""
    entries, found = database.rows("SELECT entry_id, parent_id, name, version_id FROM entry"), {}
    folders = [(top_id, "")]
    for folder_id, path in folders:
        for entry_id, parent_id, name, version_id in entries:
            if parent_id == folder_id:
                found[f"{path}/{name}"] = entry_id, version_id
                folders.append((entry_id, f"{path}/{name}"))
    return found


def rewind(database: Meta, person: Caller, folder_id: str, moment: int | None) -> dict[str, list[str]]:
    """Return the paths of the preview by action."""

    async def work() -> dict[str, list[str]]:
        rewinds = Rewinds(database.database, config.Drive())
        preview = await rewinds.preview(person, folder_id, moment)
        assert await rewinds.rewind(person, preview.job.folder_id, preview.job.target_at) == (0, True)
        return {action: [one.path for one in preview.steps if one.action == action] for action in preview.counts}

    return asyncio.run(work())


def stir(database: Meta, person: Caller, chance: random.Random, kinds: str) -> None:
    live = list(tree_of(database, person.root_id).values())
    folder_id = chance.choice(["", *(entry_id for entry_id, version_id in live if version_id is None)])
    entry_id, name, kind = chance.choice(live)[0] if live else "", chance.choice("abcd"), chance.choice(kinds)
    with suppress(CloudError):
        if kind == "p":
            database.put(person, name, 1, parent_id=folder_id)
        elif kind == "f":
            database.mkdir(person, name, folder_id)
        elif kind == "m":
            database.run(changes.move, person, entry_id, changes.Move(folder_id, name), LIMITS)
        elif kind == "d":
            database.run(changes.trash, person, entry_id)
        elif deleted := database.read(trash.page, person, None, 99)[0]:
            place = trash.RestoreTarget(None, resolves_conflicts=True)
            database.run(trash.restore, person, chance.choice(deleted).entry_id, place, LIMITS)


@pytest.mark.parametrize("seed", range(6))
def test_any_changes_are_rewound_exactly_and_so_is_the_rewind(database: Meta, alice: Caller, seed: int) -> None:
    chance = random.Random(seed)
    for _ in range(30):
        stir(database, alice, chance, "pppfffd")
    before, moment = tree_of(database, alice.root_id), database.run(now)
    for _ in range(50):
        stir(database, alice, chance, "pppfmmmmdr")
    after, used = tree_of(database, alice.root_id), database.used(alice.account_id)
    assert after != before
    rewind(database, alice, "", moment)
    assert tree_of(database, alice.root_id) == before
    assert rewind(database, alice, "", moment) == {}
    rewind(database, alice, "", None)
    assert (tree_of(database, alice.root_id), database.used(alice.account_id)) == (after, used)
    database.check_books(alice)


def test_a_folder_of_a_full_drive_is_rewound_alone_and_losses_are_named(database: Meta) -> None:
    ada = database.enroll(quota=100)
    work = database.mkdir(ada, "work")
    a, b, c, d = (database.put(ada, name, 10, parent_id=work) for name in "abcd")
    before, moment = tree_of(database, work), database.run(now)
    database.put(ada, "a", 30, parent_id=work)
    for entry_id, to in ((a, changes.Move(None, "x")), (b, changes.Move(None, "a")), (a, changes.Move(None, "b"))):
        database.run(changes.move, ada, entry_id, to, LIMITS)
    database.run(changes.move, ada, c, changes.Move("", "c.locked"), LIMITS)
    database.run(changes.purge, ada, d)
    database.put(ada, "note", 20, parent_id=work)
    database.put(ada, "elsewhere", 20)
    database.sweep()
    after = tree_of(database, ada.root_id)
    assert rewind(database, ada, work, moment) == {
        "reverted": ["/work/a"],
        "moved": ["/work/a", "/work/b", "/work/c"],
        "trashed": ["/work/note"],
        "lost": ["/work/d"],
    }
    del before["/d"]
    assert tree_of(database, work) == before
    assert "/elsewhere" in tree_of(database, ada.root_id)
    rewind(database, ada, "", None)
    assert tree_of(database, ada.root_id) == after
    database.check_books(ada)


def test_a_version_that_the_limit_deleted_is_lost_and_an_extra_one_comes_back(database: Meta, alice: Caller) -> None:
    database.put(alice, "extra", 5)
    database.age("version", "created_at", 48 * HOUR)
    database.put(alice, "pruned", 5)
    before, moment = tree_of(database, alice.root_id), database.run(now)
    for name in ["extra", "pruned"] * 11:
        database.put(alice, name, 1)
    assert rewind(database, alice, "", moment) == {"reverted": ["/extra"], "lost": ["/pruned"]}
    assert tree_of(database, alice.root_id)["/extra"] == before["/extra"]
    database.check_books(alice)


def test_upkeep_finishes_an_interrupted_rewind_and_spares_later_work(
    database: Meta, alice: Caller, caplog: pytest.LogCaptureFixture
) -> None:
    moment = database.run(now)
    for number in range(2 * STEPS_AT_ONCE + 2):
        database.put(alice, str(number), 1)
    job = database.read(rewinding.job_for, alice, "", moment)
    first, second, *_ = database.read(rewinding.plan, job)
    database.run(rewinding.take, job, [first], LIMITS)
    database.put(alice, second.path[1:], 2)
    database.put(alice, "later", 1)
    database.age("rewind", "worked_at", rewinding.ABANDONED_US)
    with caplog.at_level("DEBUG", logger="peewee"):
        asyncio.run(Rewinds(database.database, config.Drive()).round())
    assert set(tree_of(database, alice.root_id)) == {second.path, "/later"}
    transactions = caplog.text.split('INSERT INTO "rewind"')[1:]
    assert [one.count('UPDATE "entry"') for one in transactions] == [25, 25]
    assert database.rows("SELECT worked_at FROM rewind") == [(None,)]


def test_a_guest_and_a_moment_out_of_reach_are_refused(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id, moment = database.mkdir(alice, "shared"), database.run(now)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    for person, when, error in (
        (bob, moment, OwnerOnly),
        (alice, moment + HOUR, InvalidField),
        (alice, moment - 31 * 24 * HOUR, InvalidField),
        (alice, None, Missing),
    ):
        with pytest.raises(error):
            rewind(database, person, folder_id, when)


@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize("moved", ["file", "folder"])
def test_a_rewind_into_a_share_gives_members_nothing_that_was_written_outside(
    database: Meta, alice: Caller, bob: Caller, moved: str, is_deleted: bool
) -> None:
    team = database.mkdir(alice, "team")
    folder_id = database.mkdir(alice, "inner", team)
    file_id = database.put(alice, "a", 1, parent_id=folder_id)
    database.run(sharing.share, alice, team, bob.email, sharing.Terms("read", None))
    moment, moved_id = database.run(now), file_id if moved == "file" else folder_id
    database.run(changes.move, alice, moved_id, changes.Move("", ""), LIMITS)
    database.put(alice, "a", 2, parent_id="" if moved == "file" else folder_id)
    if is_deleted:
        database.run(changes.trash, alice, moved_id)
    steps = database.read(rewinding.plan, database.read(rewinding.job_for, alice, "", moment))
    rewind(database, alice, "", moment)
    assert [one.size_bytes for one in database.read(versions.page, bob, file_id, None, 9)[0]] == [1]
    assert [one.action for one in steps] == (["restored", "reverted"] if is_deleted else ["reverted", "moved"])
