"""Test that a rewind restores the file tree to a point in time, can be undone and uses short transactions."""

from __future__ import annotations

import asyncio
import random
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.actions.files.rewinds import STEPS_AT_ONCE, Preview, Rewinds
from cloudgrpc.actions.jobs import Jobs
from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.rewind_changes import Amount, Change
from cloudgrpc.core.files.rewinding import Options
from cloudgrpc.core.units import micros_of, rfc3339
from cloudgrpc.errors import (
    AccessKeyConfined,
    CloudError,
    InvalidField,
    Missing,
    OwnerOnly,
    QuotaExceeded,
    RewindSuperseded,
)
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import auto_free, changes, mass_changes, rewinding, trash, versions
from cloudgrpc.meta.jobs import queue
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import HOUR, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

Tree = dict[str, tuple[str, str | None]]


def tree_of(database: Meta, top_id: str) -> Tree:
    """Map each path to its entry ID and version ID."""
    entries, found = database.rows("SELECT entry_id, parent_id, name, version_id FROM entry ORDER BY name"), {}
    folders = [(top_id, "")]
    for folder_id, path in folders:
        for entry_id, parent_id, name, version_id in entries:
            if parent_id == folder_id:
                found[f"{path}/{name}"] = entry_id, version_id
                folders.append((entry_id, f"{path}/{name}"))
    return found


def rewinds_of(database: Meta) -> Rewinds:
    return Rewinds(database.database, config.Drive(), Jobs(database.database))


def previewed_rewind(database: Meta, person: Caller, folder_id: str, moment: int | None, **options: bool) -> Preview:
    """Run a rewind as a client would, and return its preview. If `moment` is None, undo the last rewind."""

    async def work() -> Preview:
        rewinds = rewinds_of(database)
        chosen = Options(**options)
        preview = await rewinds.preview(person, folder_id, moment, chosen)
        # Clients get an undo's timestamp from the preview, so they only know it to the protocol's precision.
        sent_moment = moment or micros_of(rfc3339(preview.job.target_at), "moment")
        outcome = await rewinds.rewind(person, preview.job.folder_id, sent_moment, chosen)
        assert (outcome.left_count, outcome.is_finished) == (0, True)
        return preview

    return asyncio.run(work())


def rewind(database: Meta, person: Caller, folder_id: str, moment: int | None, **options: bool) -> dict[str, list[str]]:
    """Run a rewind, and return the paths in its preview, grouped by action."""
    preview = previewed_rewind(database, person, folder_id, moment, **options)
    return {action: [one.path for one in preview.changes if one.action == action] for action in preview.counts}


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
@pytest.mark.lengthy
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


def predicted(before: Tree, listed: list[Change]) -> dict[str, str]:
    """Return the entry ID expected at each path if the rewind does exactly what the preview says."""
    placed = {one.entry_id: one.path for one in listed if one.action in {"moved", "restored"}}
    trashed = {one.entry_id for one in listed if one.action == "trashed"}
    paths = {"": ""}
    for path, (entry_id, _) in sorted(before.items()):
        folder, _, name = path.rpartition("/")
        if entry_id in placed:
            paths[path] = placed[entry_id]
        elif folder in paths and entry_id not in trashed:
            paths[path] = f"{paths[folder]}/{name}"
    found = {new: before[old][0] for old, new in paths.items() if old}
    return found | {path: entry_id for entry_id, path in placed.items()}


def check_preview(before: Tree, listed: list[Change], after: Tree) -> None:
    """Check that a rewind made exactly the changes listed in its preview, and that the file counts match."""
    expected = predicted(before, listed)
    restored = tuple(f"{one.path}/" for one in listed if one.action == "restored")
    old = dict(before.values())
    new = dict(after.values())
    named_or_old = {path: one for path, (one, _) in after.items() if one in old or path in expected}
    assert named_or_old == expected
    assert all(path.startswith(restored) for path in after.keys() - expected.keys())
    reverted = {one.entry_id for one in listed if one.action == "reverted"}
    assert {one for one in old.keys() & new.keys() if old[one] != new[one]} == reverted & old.keys()
    for action, these, others in (("trashed", old, new), ("restored", new, old)):
        files = [one for one, version_id in these.items() if version_id and one not in others]
        assert sum(one.amount.file_count for one in listed if one.action == action) == len(files)


@pytest.mark.parametrize("seed", [0, 3])
@pytest.mark.lengthy
@pytest.mark.timeout(3600)
def test_a_rewind_of_a_folder_does_what_its_preview_says_and_is_undone_completely(
    database: Meta, seed: int, is_soak: bool
) -> None:
    for number in range(500 if is_soak else 15):
        chance = random.Random(f"{seed} {number}")
        ada = database.enroll()
        for _ in range(12):
            stir(database, ada, chance, "ppfffd")
        moment = database.run(now)
        for _ in range(25):
            stir(database, ada, chance, "ppfmmmmddr")
        before = tree_of(database, ada.root_id)
        folders = [entry_id for path, (entry_id, version_id) in sorted(before.items()) if version_id is None]
        preview = previewed_rewind(database, ada, chance.choice(folders or [""]), moment)
        after = tree_of(database, ada.root_id)
        check_preview(before, preview.changes, after)
        if after != before:
            check_preview(after, previewed_rewind(database, ada, "", None).changes, before)
            assert tree_of(database, ada.root_id) == before


def test_a_file_that_was_moved_into_a_deleted_folder_is_named_and_comes_back_with_undo(
    database: Meta, alice: Caller
) -> None:
    work = database.mkdir(alice, "Work")
    inner = database.mkdir(alice, "Sub", work)
    file_id = database.put(alice, "a", 1)
    moment = database.run(now)
    database.run(changes.move, alice, file_id, changes.Move(inner), LIMITS)
    database.run(changes.trash, alice, inner)
    assert rewind(database, alice, work, moment) == {"restored": ["/Work/Sub", "/a"]}
    rewind(database, alice, "", None)
    assert list(tree_of(database, alice.root_id)) == ["/Work"]


def test_an_undo_that_takes_several_calls_continues_as_the_same_undo(database: Meta, alice: Caller) -> None:
    work = database.mkdir(alice, "Work")
    moment = database.run(now)
    database.put(alice, "a", 1, parent_id=work)
    rewind(database, alice, work, moment)
    undo = database.read(rewinding.job_for, alice, "", None)
    database.run(rewinding.take, database.read(rewinding.plan, undo), [], LIMITS)
    sent_moment = micros_of(rfc3339(undo.target_at), "moment")
    assert database.read(rewinding.job_for, alice, work, sent_moment) == undo


def test_a_late_call_for_a_finished_rewind_changes_nothing(database, alice):
    rewinds = rewinds_of(database)
    work = database.mkdir(alice, "Work")
    moment = database.run(now)
    database.put(alice, "a", 1, parent_id=work)
    finished = asyncio.run(rewinds.rewind(alice, work, moment))
    database.put(alice, "saved meanwhile", 1, parent_id=work)

    assert asyncio.run(rewinds.resume(alice, finished.rewind_id)) == finished
    assert list(tree_of(database, work)) == ["/saved meanwhile"]
    database.run(changes.trash, alice, work)
    assert asyncio.run(rewinds.resume(alice, finished.rewind_id)) == finished


def test_a_rewind_is_not_resumed_by_others_or_after_its_undo(database, alice, bob):
    rewinds = rewinds_of(database)
    moment = database.run(now)
    database.put(alice, "a", 1)
    rewind_id = asyncio.run(rewinds.rewind(alice, "", moment)).rewind_id
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(bob, rewind_id))
    folders_key = replace(alice, key=KeyScope("k1", "Laptop", is_confined=True, is_read_only=False))
    with pytest.raises(AccessKeyConfined):
        asyncio.run(rewinds.resume(folders_key, rewind_id))

    rewind(database, alice, "", None)
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(alice, rewind_id))
    assert list(tree_of(database, alice.root_id)) == ["/a"]


class Interleaving:
    """A database that runs a callback between planning a rewind and its first transaction."""

    def __init__(self, database, meanwhile):
        self._database = database.database
        self._meanwhile = [meanwhile]
        self.read = self._database.read

    async def run(self, function, *arguments, **options):
        if function is rewinding.take and self._meanwhile:
            await self._meanwhile.pop()()
        return await self._database.run(function, *arguments, **options)


def half_rewound(database, person):
    """Add two files, start a rewind and let it trash only one of them. Return the plan."""
    moment = database.run(now)
    for name in "ab":
        database.put(person, name, 1)
    plan = database.read(rewinding.plan, database.read(rewinding.job_for, person, "", moment))
    database.run(rewinding.take, plan, plan.steps[:1], LIMITS)
    return plan


@pytest.mark.parametrize("is_finished", [False, True])
def test_an_undo_also_takes_back_what_its_rewind_does_while_it_is_planned(database, alice, is_finished):
    plan = half_rewound(database, alice)

    async def go_on():
        await database.database.run(rewinding.take, plan, plan.steps[1:], LIMITS)
        if is_finished:
            await database.database.run(rewinding.finish, plan.job, is_complete=True)

    rewinds = Rewinds(Interleaving(database, go_on), config.Drive(), Jobs(database.database))
    asyncio.run(rewinds.rewind(alice, "", plan.job.began_at))
    assert list(tree_of(database, alice.root_id)) == ["/a", "/b"]


def test_a_call_whose_rewind_is_undone_meanwhile_reports_no_success(database, alice):
    began_at = half_rewound(database, alice).job.began_at

    async def undo():
        await rewinds_of(database).rewind(alice, "", began_at)

    rewinds = Rewinds(Interleaving(database, undo), config.Drive(), Jobs(database.database))
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(alice, began_at))
    assert list(tree_of(database, alice.root_id)) == ["/a", "/b"]


def test_an_undo_stops_a_rewind_that_has_taken_no_step_yet(database, alice):
    moment = database.run(now)
    database.put(alice, "a", 1)
    plan = database.read(rewinding.plan, database.read(rewinding.job_for, alice, "", moment))
    database.run(rewinding.take, plan, [], LIMITS)

    assert rewind(database, alice, "", None) == {}
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds_of(database).resume(alice, plan.job.began_at))
    assert list(tree_of(database, alice.root_id)) == ["/a"]
    assert database.rows("SELECT * FROM job") == []


def test_upkeep_drops_a_rewind_that_is_undone_meanwhile(database, alice):
    began_at = half_rewound(database, alice).job.began_at
    database.age("job", "due_at", rewinding.ABANDONED_US)

    async def undo():
        await rewinds_of(database).rewind(alice, "", began_at)

    rewinds = Rewinds(Interleaving(database, undo), config.Drive(), Jobs(database.database))
    asyncio.run(rewinds.round())
    assert list(tree_of(database, alice.root_id)) == ["/a", "/b"]
    assert database.rows("SELECT * FROM job") == []


def test_calls_with_its_id_continue_a_rewind_to_its_end(database, alice, monkeypatch):
    monkeypatch.setattr("cloudgrpc.actions.files.rewinds.STEPS_PER_CALL", STEPS_AT_ONCE)
    rewinds = rewinds_of(database)
    moment = database.run(now)
    for number in range(STEPS_AT_ONCE + 1):
        database.put(alice, str(number), 1)

    first = asyncio.run(rewinds.rewind(alice, "", moment))
    assert (first.left_count, first.is_finished) == (1, False)
    second = asyncio.run(rewinds.resume(alice, first.rewind_id))
    assert (second.left_count, second.is_finished) == (0, True)
    assert tree_of(database, alice.root_id) == {}


def test_photos_that_were_added_since_stay_unless_their_owner_says_otherwise(database: Meta, alice: Caller) -> None:
    moment = database.run(now)
    month = database.mkdir(alice, "May", database.mkdir(alice, "Photos"))
    for name in ("a.jpg", "b.mp4", "a.jpg.locked"):
        database.put(alice, name, 10, parent_id=month)
    assert rewind(database, alice, "", moment) == {
        "kept": ["/Photos/May/a.jpg", "/Photos/May/b.mp4"],
        "trashed": ["/Photos/May/a.jpg.locked"],
    }
    assert list(tree_of(database, month)) == ["/a.jpg", "/b.mp4"]
    (change,) = previewed_rewind(database, alice, "", moment, trashes_photos=True).changes
    assert (change.path, change.amount.file_count, change.amount.size_bytes) == ("/Photos", 2, 20)
    assert tree_of(database, alice.root_id) == {}


@pytest.mark.parametrize(
    ("trashes_photos", "kept", "paths"), [(False, ["/Trip/a.jpg"], ["/Trip", "/Trip/a.jpg"]), (True, None, ["/Trip"])]
)
def test_a_new_photo_that_would_return_with_its_folder_is_named_and_can_be_left_in_the_trash(
    database, alice, trashes_photos, kept, paths
):
    trip = database.mkdir(alice, "Trip")
    moment = database.run(now)
    database.put(alice, "a.jpg", 10, parent_id=trip)
    database.run(changes.trash, alice, trip)

    preview = rewind(database, alice, "", moment, trashes_photos=trashes_photos)
    assert preview["restored"] == ["/Trip"]
    assert preview.get("kept") == kept
    assert list(tree_of(database, alice.root_id)) == paths


def test_the_preview_counts_the_unchanged_files_of_a_folder(database: Meta, alice: Caller) -> None:
    top = database.mkdir(alice, "top")
    database.put(alice, "a", 3, parent_id=top)
    database.put(alice, "b", 4, parent_id=database.mkdir(alice, "inner", top))
    moment = database.run(now)
    database.run(changes.trash, alice, top)
    assert previewed_rewind(database, alice, "", moment).amounts == {"restored": Amount(2, 7)}


def test_the_owner_is_told_of_a_rewind_by_a_device(database: Meta, alice: Caller) -> None:
    moment = database.run(now)
    database.put(alice, "a", 1)
    rewind(database, replace(alice, key=KeyScope("k1", "Laptop", is_confined=False, is_read_only=False)), "", moment)
    rewind(database, alice, "", None)
    ((line,),) = database.rows("SELECT line FROM notice")
    assert line.startswith("Laptop: / was rewound to")


def test_a_rewind_protects_what_it_has_trashed_until_its_hold_ends(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.run(auto_free.choose, ada, is_on=True)
    moment = database.run(now)
    database.put(ada, "a", 100)
    rewind(database, ada, "", moment)
    assert database.rows("SELECT key_id FROM deleting_key") == []
    with pytest.raises(QuotaExceeded):
        database.put(ada, "b", 100)
    database.age("rewind_hold", "until_at", 48 * HOUR)
    asyncio.run(rewinds_of(database).round())
    database.put(ada, "b", 100)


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
    plan = database.read(rewinding.plan, job)
    database.run(rewinding.take, plan, plan.steps[:1], LIMITS)
    changed = min(tree_of(database, alice.root_id))
    database.put(alice, changed[1:], 2)
    database.put(alice, "later", 1)
    database.age("job", "due_at", rewinding.ABANDONED_US)
    with caplog.at_level("DEBUG", logger="peewee"):
        asyncio.run(rewinds_of(database).round())
    assert set(tree_of(database, alice.root_id)) == {changed, "/later"}
    transactions = caplog.text.split('INSERT INTO "job"')[1:]
    assert [one.count('UPDATE "entry"') for one in transactions] == [25, 25]
    assert database.rows("SELECT * FROM job") == []


def test_the_jobs_that_a_backup_has_without_their_rewind_or_device_are_dropped(database: Meta, alice: Caller) -> None:
    database.run(queue.add, jobs.REWIND, alice.account_id)
    database.run(queue.add, jobs.MASS_CHANGE, mass_changes.job_subject(alice.account_id, "k1"))
    asyncio.run(rewinds_of(database).round())
    assert database.rows("SELECT * FROM job") == []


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
    rewind(database, alice, "", moment)
    assert [one.size_bytes for one in database.read(versions.page, bob, file_id, None, 9)[0]] == [1]


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("steps_ahead", [1, 1000])
def test_a_step_that_another_worker_has_taken_does_not_count_as_failed(
    database: Meta, alice: Caller, seed: int, steps_ahead: int
) -> None:
    """If planning takes more than a minute, the job queue starts working on the same rewind."""
    chance = random.Random(seed)
    for _ in range(15):
        stir(database, alice, chance, "pppfffd")
    before = tree_of(database, alice.root_id)
    moment = database.run(now)
    for _ in range(25):
        stir(database, alice, chance, "pppfmmmmdr")
    after = tree_of(database, alice.root_id)

    job = database.read(rewinding.job_for, alice, "", moment)
    plan = database.read(rewinding.plan, job)
    for start in range(0, len(plan.steps), steps_ahead):
        steps = plan.steps[start : start + steps_ahead]
        for _worker in range(2):
            assert database.run(rewinding.take, plan, steps, LIMITS) == rewinding.Progress(len(steps))
    assert tree_of(database, alice.root_id) == before

    rewind(database, alice, "", None)
    assert tree_of(database, alice.root_id) == after
    database.check_books(alice)


def test_a_second_worker_does_not_number_a_name_again(database: Meta, alice: Caller) -> None:
    for name in "ab":
        database.put(alice, name, 1)
    before = tree_of(database, alice.root_id)
    moment = database.run(now)
    for path, name in [("/a", "aside"), ("/b", "a"), ("/a", "b")]:
        database.run(changes.move, alice, before[path][0], changes.Move(None, name), LIMITS)

    plan = database.read(rewinding.plan, database.read(rewinding.job_for, alice, "", moment))
    database.run(rewinding.take, plan, plan.steps, LIMITS)
    database.run(rewinding.take, plan, plan.steps[:1], LIMITS)
    assert tree_of(database, alice.root_id) == before


@pytest.mark.parametrize("name", ["added", "overwritten"])
def test_a_file_saved_during_a_rewind_is_not_trashed_with_its_new_folder(
    database: Meta, alice: Caller, name: str
) -> None:
    moment = database.run(now)
    database.mkdir(alice, "new", "")
    database.mkdir(alice, "inner", tree_of(database, alice.root_id)["/new"][0])
    inner_id, _ = tree_of(database, alice.root_id)["/new/inner"]
    database.put(alice, "overwritten", 1, parent_id=inner_id)
    plan = database.read(rewinding.plan, database.read(rewinding.job_for, alice, "", moment))

    database.put(alice, name, 2, parent_id=inner_id)
    database.run(rewinding.take, plan, plan.steps, LIMITS)
    outcome = asyncio.run(rewinds_of(database).rewind(alice, "", moment))
    assert (outcome.left_count, outcome.is_finished) == (0, True)
    assert set(tree_of(database, alice.root_id)) == {"/new", "/new/inner", f"/new/inner/{name}"}
