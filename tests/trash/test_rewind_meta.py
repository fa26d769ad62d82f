"""Test that a rewind restores the file tree to a point in time, can be undone and uses short transactions."""

from __future__ import annotations

import asyncio
import random
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import config
from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.core.files.rewind_changes import RewindAmount, RewindChange
from cloudgrpc.core.files.rewind_planner import REWIND_DAYS, RewindOptions
from cloudgrpc.core.units import format_rfc3339, parse_timestamp_us
from cloudgrpc.errors import (
    AccessKeyConfined,
    CloudError,
    InvalidField,
    Missing,
    OwnerOnly,
    QuotaExceeded,
    RewindSuperseded,
)
from cloudgrpc.gateway.actions.files.rewinds import STEPS_PER_TRANSACTION, RewindPreview, Rewinds
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import auto_free, changes, mass_changes, rewinding, trash, versions
from cloudgrpc.gateway.meta.jobs import queue
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import HOUR, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

Tree = dict[str, tuple[str, str | None]]


def read_tree(database: Meta, top_id: str) -> Tree:
    """Map each path to its entry ID and version ID."""
    entries, tree = database.rows("SELECT entry_id, parent_id, name, version_id FROM entry ORDER BY name"), {}
    folders = [(top_id, "")]
    for folder_id, path in folders:
        for entry_id, parent_id, name, version_id in entries:
            if parent_id == folder_id:
                tree[f"{path}/{name}"] = entry_id, version_id
                folders.append((entry_id, f"{path}/{name}"))
    return tree


def make_rewinds(database: Meta) -> Rewinds:
    return Rewinds(database.database, config.Drive(), Jobs(database.database))


def preview_and_rewind(
    database: Meta, person: Caller, folder_id: str, moment: int | None, **options: bool
) -> RewindPreview:
    """Run a rewind as a client would, and return its preview. If `moment` is None, undo the last rewind."""

    async def work() -> RewindPreview:
        rewinds = make_rewinds(database)
        chosen = RewindOptions(**options)
        preview = await rewinds.preview(person, folder_id, moment, chosen)
        # Clients get an undo's timestamp from the preview, so they only know it to the protocol's precision.
        sent_timestamp = moment or parse_timestamp_us(format_rfc3339(preview.job.target_at), "moment")
        outcome = await rewinds.rewind(person, preview.job.folder_id, sent_timestamp, chosen)
        assert (outcome.left_count, outcome.is_finished) == (0, True)
        return preview

    return asyncio.run(work())


def rewind(database: Meta, person: Caller, folder_id: str, moment: int | None, **options: bool) -> dict[str, list[str]]:
    """Run a rewind, and return the paths in its preview, grouped by action."""
    preview = preview_and_rewind(database, person, folder_id, moment, **options)
    return {action: [item.path for item in preview.changes if item.action == action] for action in preview.counts}


def make_random_change(database: Meta, person: Caller, rng: random.Random, kinds: str) -> None:
    live = list(read_tree(database, person.root_id).values())
    folder_id = rng.choice(["", *(entry_id for entry_id, version_id in live if version_id is None)])
    entry_id, name, kind = rng.choice(live)[0] if live else "", rng.choice("abcd"), rng.choice(kinds)
    with suppress(CloudError):
        if kind == "p":
            database.put(person, name, 1, parent_id=folder_id)
        elif kind == "f":
            database.mkdir(person, name, folder_id)
        elif kind == "m":
            database.run(changes.move, person, entry_id, changes.MoveTarget(folder_id, name), LIMITS)
        elif kind == "d":
            database.run(changes.trash, person, entry_id)
        elif deleted := database.read(trash.list_page, person, None, 99)[0]:
            target = trash.RestoreTarget(None, resolves_conflicts=True)
            database.run(trash.restore, person, rng.choice(deleted).entry_id, target, LIMITS)


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.lengthy
def test_rewind_and_undo_restore_exact_tree_after_random_changes(database: Meta, alice: Caller, seed: int) -> None:
    rng = random.Random(seed)
    for _ in range(30):
        make_random_change(database, alice, rng, "pppfffd")
    before, restore_point = read_tree(database, alice.root_id), database.run(now)
    for _ in range(50):
        make_random_change(database, alice, rng, "pppfmmmmdr")
    after, used = read_tree(database, alice.root_id), database.used(alice.account_id)
    assert after != before
    rewind(database, alice, "", restore_point)
    assert read_tree(database, alice.root_id) == before
    assert rewind(database, alice, "", restore_point) == {}
    rewind(database, alice, "", None)
    assert (read_tree(database, alice.root_id), database.used(alice.account_id)) == (after, used)
    database.check_consistency(alice)


def predict_tree(before: Tree, listed: list[RewindChange]) -> dict[str, str]:
    """Return the entry ID expected at each path if the rewind does exactly what the preview says."""
    placed = {item.entry_id: item.path for item in listed if item.action in {"moved", "restored"}}
    trashed = {item.entry_id for item in listed if item.action == "trashed"}
    paths = {"": ""}
    for path, (entry_id, _) in sorted(before.items()):
        folder, _, name = path.rpartition("/")
        if entry_id in placed:
            paths[path] = placed[entry_id]
        elif folder in paths and entry_id not in trashed:
            paths[path] = f"{paths[folder]}/{name}"
    entries = {new: before[old][0] for old, new in paths.items() if old}
    return entries | {path: entry_id for entry_id, path in placed.items()}


def check_preview(before: Tree, listed: list[RewindChange], after: Tree) -> None:
    """Check that a rewind made exactly the changes listed in its preview, and that the file counts match."""
    expected = predict_tree(before, listed)
    restored = tuple(f"{item.path}/" for item in listed if item.action == "restored")
    old = dict(before.values())
    new = dict(after.values())
    named_or_old = {path: item for path, (item, _) in after.items() if item in old or path in expected}
    assert named_or_old == expected
    assert all(path.startswith(restored) for path in after.keys() - expected.keys())
    reverted = {item.entry_id for item in listed if item.action == "reverted"}
    assert {item for item in old.keys() & new.keys() if old[item] != new[item]} == reverted & old.keys()
    for action, these, others in (("trashed", old, new), ("restored", new, old)):
        files = [item for item, version_id in these.items() if version_id and item not in others]
        assert sum(item.amount.file_count for item in listed if item.action == action) == len(files)


@pytest.mark.parametrize("seed", [0, 3])
@pytest.mark.lengthy
@pytest.mark.timeout(3600)
def test_folder_rewind_matches_preview_and_can_be_fully_undone(database: Meta, seed: int, is_soak: bool) -> None:
    for number in range(500 if is_soak else 15):
        rng = random.Random(f"{seed} {number}")
        ada = database.enroll()
        for _ in range(12):
            make_random_change(database, ada, rng, "ppfffd")
        restore_point = database.run(now)
        for _ in range(25):
            make_random_change(database, ada, rng, "ppfmmmmddr")
        before = read_tree(database, ada.root_id)
        folders = [entry_id for path, (entry_id, version_id) in sorted(before.items()) if version_id is None]
        preview = preview_and_rewind(database, ada, rng.choice(folders or [""]), restore_point)
        after = read_tree(database, ada.root_id)
        check_preview(before, preview.changes, after)
        if after != before:
            check_preview(after, preview_and_rewind(database, ada, "", None).changes, before)
            assert read_tree(database, ada.root_id) == before


def test_file_moved_into_deleted_folder_is_previewed_and_moved_back_by_undo(database: Meta, alice: Caller) -> None:
    work = database.mkdir(alice, "Work")
    inner = database.mkdir(alice, "Sub", work)
    file_id = database.put(alice, "a", 1)
    restore_point = database.run(now)
    database.run(changes.move, alice, file_id, changes.MoveTarget(inner), LIMITS)
    database.run(changes.trash, alice, inner)
    assert rewind(database, alice, work, restore_point) == {"restored": ["/Work/Sub", "/a"]}
    rewind(database, alice, "", None)
    assert list(read_tree(database, alice.root_id)) == ["/Work"]


def test_undo_spanning_several_requests_continues_as_same_job(database: Meta, alice: Caller) -> None:
    work = database.mkdir(alice, "Work")
    restore_point = database.run(now)
    database.put(alice, "a", 1, parent_id=work)
    rewind(database, alice, work, restore_point)
    undo = database.read(rewinding.prepare_job, alice, "", None)
    database.run(rewinding.apply_steps, database.read(rewinding.plan, undo), [], LIMITS)
    sent_timestamp = parse_timestamp_us(format_rfc3339(undo.target_at), "moment")
    assert database.read(rewinding.prepare_job, alice, work, sent_timestamp) == undo


def test_resuming_finished_rewind_changes_nothing(database, alice):
    rewinds = make_rewinds(database)
    work = database.mkdir(alice, "Work")
    restore_point = database.run(now)
    database.put(alice, "a", 1, parent_id=work)
    finished = asyncio.run(rewinds.rewind(alice, work, restore_point))
    database.put(alice, "saved meanwhile", 1, parent_id=work)

    assert asyncio.run(rewinds.resume(alice, finished.rewind_id)) == finished
    assert list(read_tree(database, work)) == ["/saved meanwhile"]
    database.run(changes.trash, alice, work)
    assert asyncio.run(rewinds.resume(alice, finished.rewind_id)) == finished


def test_rewind_cannot_be_resumed_by_others_or_after_undo(database, alice, bob):
    rewinds = make_rewinds(database)
    restore_point = database.run(now)
    database.put(alice, "a", 1)
    rewind_id = asyncio.run(rewinds.rewind(alice, "", restore_point)).rewind_id
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(bob, rewind_id))
    folder_key = replace(alice, key=KeyScope("k1", "Laptop", is_confined=True, is_read_only=False))
    with pytest.raises(AccessKeyConfined):
        asyncio.run(rewinds.resume(folder_key, rewind_id))

    rewind(database, alice, "", None)
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(alice, rewind_id))
    assert list(read_tree(database, alice.root_id)) == ["/a"]


class InterleavingDatabase:
    """A database that runs a callback between planning a rewind and its first transaction."""

    def __init__(self, database, meanwhile):
        self._database = database.database
        self._meanwhile = [meanwhile]
        self.read = self._database.read

    async def run(self, function, *arguments, **options):
        if function is rewinding.apply_steps and self._meanwhile:
            await self._meanwhile.pop()()
        return await self._database.run(function, *arguments, **options)


def start_partial_rewind(database, person):
    """Add two files, start a rewind and let it trash only one of them. Return the plan."""
    restore_point = database.run(now)
    for name in "ab":
        database.put(person, name, 1)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, person, "", restore_point))
    database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS)
    return plan


@pytest.mark.parametrize("is_finished", [False, True])
def test_undo_also_reverts_rewind_steps_taken_while_undo_was_planned(database, alice, is_finished):
    plan = start_partial_rewind(database, alice)

    async def continue_rewind():
        await database.database.run(rewinding.apply_steps, plan, plan.steps[1:], LIMITS)
        if is_finished:
            await database.database.run(rewinding.finish, plan.job, is_complete=True)

    rewinds = Rewinds(InterleavingDatabase(database, continue_rewind), config.Drive(), Jobs(database.database))
    asyncio.run(rewinds.rewind(alice, "", plan.job.began_at))
    assert list(read_tree(database, alice.root_id)) == ["/a", "/b"]


def test_resuming_rewind_fails_if_it_is_undone_concurrently(database, alice):
    began_at = start_partial_rewind(database, alice).job.began_at

    async def undo():
        await make_rewinds(database).rewind(alice, "", began_at)

    rewinds = Rewinds(InterleavingDatabase(database, undo), config.Drive(), Jobs(database.database))
    with pytest.raises(RewindSuperseded):
        asyncio.run(rewinds.resume(alice, began_at))
    assert list(read_tree(database, alice.root_id)) == ["/a", "/b"]


def test_undo_stops_rewind_that_has_taken_no_steps(database, alice):
    restore_point = database.run(now)
    database.put(alice, "a", 1)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    database.run(rewinding.apply_steps, plan, [], LIMITS)

    assert rewind(database, alice, "", None) == {}
    with pytest.raises(RewindSuperseded):
        asyncio.run(make_rewinds(database).resume(alice, plan.job.began_at))
    assert list(read_tree(database, alice.root_id)) == ["/a"]
    assert database.rows("SELECT * FROM job") == []


def test_maintenance_drops_rewind_that_is_undone_concurrently(database, alice):
    began_at = start_partial_rewind(database, alice).job.began_at
    database.age("job", "due_at", rewinding.IDLE_TIMEOUT_US)

    async def undo():
        await make_rewinds(database).rewind(alice, "", began_at)

    rewinds = Rewinds(InterleavingDatabase(database, undo), config.Drive(), Jobs(database.database))
    asyncio.run(rewinds.run_maintenance())
    assert list(read_tree(database, alice.root_id)) == ["/a", "/b"]
    assert database.rows("SELECT * FROM job") == []


def test_rewind_can_be_resumed_by_id_until_finished(database, alice, monkeypatch):
    monkeypatch.setattr("cloudgrpc.gateway.actions.files.rewinds.STEPS_PER_CALL", STEPS_PER_TRANSACTION)
    rewinds = make_rewinds(database)
    restore_point = database.run(now)
    for number in range(STEPS_PER_TRANSACTION + 1):
        database.put(alice, str(number), 1)

    first = asyncio.run(rewinds.rewind(alice, "", restore_point))
    assert (first.left_count, first.is_finished) == (1, False)
    second = asyncio.run(rewinds.resume(alice, first.rewind_id))
    assert (second.left_count, second.is_finished) == (0, True)
    assert read_tree(database, alice.root_id) == {}


def test_rewind_keeps_new_photos_unless_owner_chooses_to_trash_them(database: Meta, alice: Caller) -> None:
    restore_point = database.run(now)
    month = database.mkdir(alice, "May", database.mkdir(alice, "Photos"))
    for name in ("a.jpg", "b.mp4", "a.jpg.locked"):
        database.put(alice, name, 10, parent_id=month)
    assert rewind(database, alice, "", restore_point) == {
        "kept": ["/Photos/May/a.jpg", "/Photos/May/b.mp4"],
        "trashed": ["/Photos/May/a.jpg.locked"],
    }
    assert list(read_tree(database, month)) == ["/a.jpg", "/b.mp4"]
    (change,) = preview_and_rewind(database, alice, "", restore_point, trashes_photos=True).changes
    assert (change.path, change.amount.file_count, change.amount.size_bytes) == ("/Photos", 2, 20)
    assert read_tree(database, alice.root_id) == {}


@pytest.mark.parametrize(
    ("trashes_photos", "kept", "paths"), [(False, ["/Trip/a.jpg"], ["/Trip", "/Trip/a.jpg"]), (True, None, ["/Trip"])]
)
def test_new_photo_in_restored_folder_is_previewed_and_can_stay_in_trash(database, alice, trashes_photos, kept, paths):
    trip = database.mkdir(alice, "Trip")
    restore_point = database.run(now)
    database.put(alice, "a.jpg", 10, parent_id=trip)
    database.run(changes.trash, alice, trip)

    preview = rewind(database, alice, "", restore_point, trashes_photos=trashes_photos)
    assert preview["restored"] == ["/Trip"]
    assert preview.get("kept") == kept
    assert list(read_tree(database, alice.root_id)) == paths


def test_preview_counts_unchanged_files_in_folder(database: Meta, alice: Caller) -> None:
    top = database.mkdir(alice, "top")
    database.put(alice, "a", 3, parent_id=top)
    database.put(alice, "b", 4, parent_id=database.mkdir(alice, "inner", top))
    restore_point = database.run(now)
    database.run(changes.trash, alice, top)
    assert preview_and_rewind(database, alice, "", restore_point).amounts == {"restored": RewindAmount(2, 7)}


def test_owner_is_notified_of_rewind_by_device(database: Meta, alice: Caller) -> None:
    restore_point = database.run(now)
    database.put(alice, "a", 1)
    rewind(
        database, replace(alice, key=KeyScope("k1", "Laptop", is_confined=False, is_read_only=False)), "", restore_point
    )
    rewind(database, alice, "", None)
    ((line,),) = database.rows("SELECT line FROM notice")
    assert line.startswith("Laptop: / was rewound to")


def test_files_trashed_by_rewind_are_protected_until_hold_expires(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.run(auto_free.set_enabled, ada, is_on=True)
    restore_point = database.run(now)
    database.put(ada, "a", 100)
    rewind(database, ada, "", restore_point)
    assert database.rows("SELECT key_id FROM deleting_key") == []
    with pytest.raises(QuotaExceeded):
        database.put(ada, "b", 100)
    database.age("rewind_hold", "until_at", 48 * HOUR)
    asyncio.run(make_rewinds(database).run_maintenance())
    database.put(ada, "b", 100)


def test_folder_rewind_on_full_drive_affects_only_folder_and_lists_lost_files(database: Meta) -> None:
    ada = database.enroll(quota=100)
    work = database.mkdir(ada, "work")
    a, b, c, d = (database.put(ada, name, 10, parent_id=work) for name in "abcd")
    before, restore_point = read_tree(database, work), database.run(now)
    database.put(ada, "a", 30, parent_id=work)
    for entry_id, to in (
        (a, changes.MoveTarget(None, "x")),
        (b, changes.MoveTarget(None, "a")),
        (a, changes.MoveTarget(None, "b")),
    ):
        database.run(changes.move, ada, entry_id, to, LIMITS)
    database.run(changes.move, ada, c, changes.MoveTarget("", "c.locked"), LIMITS)
    database.run(changes.purge, ada, d)
    database.put(ada, "note", 20, parent_id=work)
    database.put(ada, "elsewhere", 20)
    database.sweep()
    after = read_tree(database, ada.root_id)
    assert rewind(database, ada, work, restore_point) == {
        "reverted": ["/work/a"],
        "moved": ["/work/a", "/work/b", "/work/c"],
        "trashed": ["/work/note"],
        "lost": ["/work/d"],
    }
    del before["/d"]
    assert read_tree(database, work) == before
    assert "/elsewhere" in read_tree(database, ada.root_id)
    rewind(database, ada, "", None)
    assert read_tree(database, ada.root_id) == after
    database.check_consistency(ada)


def test_rewind_restores_extra_version_and_reports_pruned_version_as_lost(database: Meta, alice: Caller) -> None:
    database.put(alice, "extra", 5)
    database.age("version", "created_at", 48 * HOUR)
    database.put(alice, "first", 5)
    for size in (4, 5):
        database.put(alice, "pruned", size)
    before, restore_point = read_tree(database, alice.root_id), database.run(now)
    for name in ["extra", "first", "pruned"] * 12:
        database.put(alice, name, 1)
    assert rewind(database, alice, "", restore_point) == {"reverted": ["/extra", "/first"], "lost": ["/pruned"]}
    assert read_tree(database, alice.root_id)["/extra"] == before["/extra"]
    database.check_consistency(alice)


@pytest.mark.lengthy
def test_maintenance_finishes_interrupted_rewind_and_keeps_later_changes(
    database: Meta, alice: Caller, caplog: pytest.LogCaptureFixture
) -> None:
    restore_point = database.run(now)
    for number in range(2 * STEPS_PER_TRANSACTION + 2):
        database.put(alice, str(number), 1)
    job = database.read(rewinding.prepare_job, alice, "", restore_point)
    plan = database.read(rewinding.plan, job)
    database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS)
    changed = min(read_tree(database, alice.root_id))
    database.put(alice, changed[1:], 2)
    database.put(alice, "later", 1)
    database.age("job", "due_at", rewinding.IDLE_TIMEOUT_US)
    with caplog.at_level("DEBUG", logger="peewee"):
        asyncio.run(make_rewinds(database).run_maintenance())
    assert set(read_tree(database, alice.root_id)) == {changed, "/later"}
    transactions = caplog.text.split('INSERT INTO "job"')[1:]
    assert len(transactions) == 2
    assert database.rows("SELECT * FROM job") == []


def test_orphaned_rewind_and_mass_change_jobs_from_backup_are_dropped(database: Meta, alice: Caller) -> None:
    database.run(queue.add, jobs.REWIND, alice.account_id)
    database.run(queue.add, jobs.MASS_CHANGE, mass_changes.make_job_subject(alice.account_id, "k1"))
    asyncio.run(make_rewinds(database).run_maintenance())
    assert database.rows("SELECT * FROM job") == []


def test_rewind_rejects_guest_and_out_of_range_restore_point(database: Meta, alice: Caller, bob: Caller) -> None:
    folder_id, restore_point = database.mkdir(alice, "shared"), database.run(now)
    database.run(sharing.share, alice, folder_id, bob.email, sharing.Terms("write", None))
    for person, when, error in (
        (bob, restore_point, OwnerOnly),
        (alice, restore_point + HOUR, InvalidField),
        (alice, restore_point - 31 * 24 * HOUR, InvalidField),
        (alice, None, Missing),
    ):
        with pytest.raises(error):
            rewind(database, person, folder_id, when)


@pytest.mark.lengthy
@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize("moved", ["file", "folder"])
def test_rewind_into_share_hides_versions_written_outside_it(
    database: Meta, alice: Caller, bob: Caller, moved: str, is_deleted: bool
) -> None:
    team = database.mkdir(alice, "team")
    folder_id = database.mkdir(alice, "inner", team)
    file_id = database.put(alice, "a", 1, parent_id=folder_id)
    database.run(sharing.share, alice, team, bob.email, sharing.Terms("read", None))
    restore_point, moved_id = database.run(now), file_id if moved == "file" else folder_id
    database.run(changes.move, alice, moved_id, changes.MoveTarget("", ""), LIMITS)
    database.put(alice, "a", 2, parent_id="" if moved == "file" else folder_id)
    if is_deleted:
        database.run(changes.trash, alice, moved_id)
    rewind(database, alice, "", restore_point, reveals=True)
    assert [item.size_bytes for item in database.read(versions.list_page, bob, file_id, None, 9)[0]] == [1]


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize("steps_ahead", [1, 1000])
def test_rewind_step_taken_by_another_worker_does_not_count_as_failed(
    database: Meta, alice: Caller, seed: int, steps_ahead: int
) -> None:
    """Two workers can apply the same steps, because the job queue joins in if planning takes over a minute."""
    rng = random.Random(seed)
    for _ in range(15):
        make_random_change(database, alice, rng, "pppfffd")
    before = read_tree(database, alice.root_id)
    restore_point = database.run(now)
    for _ in range(25):
        make_random_change(database, alice, rng, "pppfmmmmdr")
    after = read_tree(database, alice.root_id)

    job = database.read(rewinding.prepare_job, alice, "", restore_point)
    plan = database.read(rewinding.plan, job)
    for start in range(0, len(plan.steps), steps_ahead):
        steps = plan.steps[start : start + steps_ahead]
        for _worker in range(2):
            assert database.run(rewinding.apply_steps, plan, steps, LIMITS) == rewinding.RewindProgress(len(steps))
    assert read_tree(database, alice.root_id) == before

    rewind(database, alice, "", None)
    assert read_tree(database, alice.root_id) == after
    database.check_consistency(alice)


def test_second_rewind_worker_does_not_add_number_to_name_again(database: Meta, alice: Caller) -> None:
    for name in "ab":
        database.put(alice, name, 1)
    before = read_tree(database, alice.root_id)
    restore_point = database.run(now)
    for path, name in [("/a", "aside"), ("/b", "a"), ("/a", "b")]:
        database.run(changes.move, alice, before[path][0], changes.MoveTarget(None, name), LIMITS)

    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS)
    assert read_tree(database, alice.root_id) == before


@pytest.mark.parametrize("name", ["added", "overwritten"])
def test_file_saved_during_rewind_is_not_trashed_with_its_new_folder(database: Meta, alice: Caller, name: str) -> None:
    restore_point = database.run(now)
    database.mkdir(alice, "new", "")
    database.mkdir(alice, "inner", read_tree(database, alice.root_id)["/new"][0])
    inner_id, _ = read_tree(database, alice.root_id)["/new/inner"]
    database.put(alice, "overwritten", 1, parent_id=inner_id)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))

    database.put(alice, name, 2, parent_id=inner_id)
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    outcome = asyncio.run(make_rewinds(database).rewind(alice, "", restore_point))
    assert (outcome.left_count, outcome.is_finished) == (0, True)
    assert set(read_tree(database, alice.root_id)) == {"/new", "/new/inner", f"/new/inner/{name}"}


@pytest.mark.parametrize(("device", "hours"), [("", 23), ("Laptop", 6 * 24)])
def test_version_limit_keeps_what_undo_needs_while_rewind_is_recent(
    database: Meta, alice: Caller, device: str, hours: int
) -> None:
    file_id = database.put(alice, "plan", 1)
    restore_point = database.run(now)
    database.put(alice, "plan", 2)
    before = read_tree(database, alice.root_id)
    key = KeyScope("k1", device, is_confined=False, is_read_only=False) if device else None
    rewind(database, replace(alice, key=key), "", restore_point)
    database.age("rewind_hold", "until_at", hours * HOUR)
    asyncio.run(make_rewinds(database).run_maintenance())
    database.run(versions.prune_over_limit, [(file_id, alice.account_id)], keep=1)
    rewind(database, alice, "", None)
    assert read_tree(database, alice.root_id) == before


def test_full_drive_keeps_versions_since_restore_point_for_another_rewind(database: Meta) -> None:
    ada = database.enroll(quota=100)
    database.run(auto_free.set_enabled, ada, is_on=True)
    database.put(ada, "plan", 1)
    restore_point = database.run(now)
    database.put(ada, "plan", 90)
    database.put(ada, "plan", 2)
    rewind(database, ada, "", restore_point)
    with pytest.raises(QuotaExceeded):
        database.put(ada, "film", 50)


def test_rewind_reaches_oldest_restore_point_after_maintenance(database: Meta, alice: Caller) -> None:
    file_id = database.put(alice, "plan", 1)
    before = read_tree(database, alice.root_id)
    restore_point = database.run(now)
    database.run(changes.move, alice, file_id, changes.MoveTarget("", "renamed"), LIMITS)
    age_us = REWIND_DAYS * 24 * HOUR - HOUR
    for table in ("entry", "version", "former_state"):
        database.age(table, "created_at", age_us)
    database.age("former_state", "ended_at", age_us)
    asyncio.run(make_rewinds(database).run_maintenance())
    rewind(database, alice, "", restore_point - age_us)
    assert read_tree(database, alice.root_id) == before


def test_last_rewind_is_named_by_its_folder_while_that_exists(database: Meta, alice: Caller) -> None:
    folder_id = database.mkdir(alice, "2024", database.mkdir(alice, "Work"))
    assert database.read(rewinding.find_last_folder_path, alice) == ""
    for rewound_id, path in (("", "/"), (folder_id, "/Work/2024")):
        moment = database.run(now)
        database.put(alice, "added", 1, parent_id=folder_id)
        rewind(database, alice, rewound_id, moment)
        assert database.read(rewinding.find_last_folder_path, alice) == path
    database.run(changes.trash, alice, folder_id)
    assert database.read(rewinding.find_last_folder_path, alice) == ""
