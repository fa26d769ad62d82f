"""Run random histories of a team, and check that going back never shows anyone something new.

The oracle knows nothing of the rule. It only watches what the team folder and each link or share has shown.
"""

from __future__ import annotations

import itertools
import random
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.teams import TeamRole
from cloudgrpc.core.files.exposure import Audiences, Exposure
from cloudgrpc.core.files.rewind_planner import RewindContext, RewindOptions, RewindPlanner
from cloudgrpc.errors import CloudError, Missing
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, rewinding, trash, tree, undo_log, versions
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.design_team import DesignTeam
from support.metadata.meta_database import LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

# Far more than any of these rewinds needs.
MAX_PLANS = 200


@dataclass(frozen=True)
class Row:
    parent_id: str | None
    name: str
    # Unique for each upload, and None for a folder.
    size: int | None


def plan_blindly(job: rewinding.RewindJob, failed_ids: set[str]) -> rewinding.RewindPlan:
    """Plan a rewind as if the drive had no team, shares or links."""
    tree.resolve_folder(job, job.folder_id)
    context = RewindContext(
        exposure=Exposure(Audiences(), {}, {}),
        new_photo_ids=set(),
        created_by_backup_keys={},
        has_quota_for_kept=True,
        failed_ids=failed_ids,
        child_id=lambda folder_id, name: (child := tree.find_live_child(folder_id, name)) and child.entry_id,
    )
    timeline = undo_log.load_timeline(job.account_id, job.root_id, job.target_at)
    steps = RewindPlanner(timeline, job, context).simulate().steps
    return rewinding.RewindPlan(job, steps, withholds=False, was_rewinding=False)


class TeamHistory:
    def __init__(self, database: Meta, seed: int) -> None:
        self._db = database
        self._rng = random.Random(seed)
        self._manager = database.enroll()
        self._team = DesignTeam(database, self._manager, f"Team{seed}")
        self._owner = self._team.owner
        self._viewer = database.enroll()
        self._team.set_role(self._viewer.email, TeamRole.VIEWER)
        self._sizes = itertools.count(1)
        self._log = [f"seed {seed}"]
        self._rows: dict[str, Row] = {}
        # The names and sizes that each top has shown, each paired with its entry's ID.
        self._seen: dict[str, set[tuple[str, object]]] = {self._team.folder_id: set()}
        self._readers: dict[str, Caller] = {}
        self.refused_count = 0
        self._observe()

    def run(self, *, is_blind: bool, race_chance: float) -> None:
        rng, team = self._rng, self._team
        self._change(10, upload=2, mkdir=3, overwrite=1, link=0.4, share=0.4)
        restore_point = self._db.run(now)
        self._log.append("restore point")
        usual = {"upload": 1, "overwrite": 3, "mkdir": 1, "move": 6, "delete": 2, "purge": 0.5, "link": 1, "share": 0.5}
        self._change(rng.randint(4, 14), **usual, restore=1, restore_version=1, join=0.5)
        folder_id = rng.choice([team.folder_id, team.folder_id, team.managers_folder_id, self._pick_folder()])
        for moment in (restore_point, None):
            with suppress(Missing):
                self._rewind(folder_id, moment, is_blind=is_blind, race_chance=race_chance)
            self._check_previous_versions()
            self._change(rng.randint(0, 3), **usual)

    # People's changes

    def _change(self, count: int, **weights: float) -> None:
        for kind in self._rng.choices(list(weights), list(weights.values()), k=count):
            self._log.append(kind)
            # The choice may be impossible, or have nothing to choose from.
            with suppress(CloudError, IndexError):
                getattr(self, f"_{kind}")()
            self._observe()

    def _upload(self) -> None:
        self._db.put(self._manager, self._pick_name(), next(self._sizes), parent_id=self._pick_folder())

    def _overwrite(self) -> None:
        row = self._rows[self._pick_file()]
        self._db.put(self._manager, row.name, next(self._sizes), parent_id=row.parent_id)

    def _mkdir(self) -> None:
        self._db.mkdir(self._manager, self._pick_name(), self._pick_folder())

    def _move(self) -> None:
        target = changes.MoveTarget(self._pick_folder(), self._rng.choice(["", self._pick_name()]))
        self._db.run(changes.move, self._owner, self._pick_item(), target, LIMITS)

    def _delete(self) -> None:
        self._db.run(changes.trash, self._owner, self._pick_item())

    def _purge(self) -> None:
        self._db.run(changes.purge, self._owner, self._pick_deleted())

    def _link(self) -> None:
        top_id = self._pick([each for each in self._list_items() if each not in self._seen])
        self._team.link(self._owner, top_id)
        self._seen[top_id] = set()

    def _share(self) -> None:
        top_id = self._pick([each for each in self._list_items() if each not in self._seen])
        outsider = self._db.enroll()
        self._db.run(sharing.share, self._owner, top_id, outsider.email, sharing.Terms("read", None))
        self._seen[top_id] = set()
        self._readers[top_id] = outsider

    def _join(self) -> None:
        self._team.set_role(f"new{next(self._sizes)}@example.org", TeamRole.VIEWER)

    def _restore(self) -> None:
        target = trash.RestoreTarget(None, resolves_conflicts=True)
        self._db.run(trash.restore, self._owner, self._pick_deleted(), target, LIMITS)
        self._check(reveals=False)

    def _restore_version(self) -> None:
        # These uploads all have the same digest, and restoring the same content would do nothing.
        self._db.sql(f"UPDATE version SET mode = size_bytes WHERE owner_id = '{self._owner.account_id}'")
        self._db.run(versions.restore, self._owner, self._pick_file(), self._rng.randint(1, 2), None, 10)
        self._check(reveals=False)

    def _pick(self, entry_ids: list[str]) -> str:
        entry_id = self._rng.choice(entry_ids)
        self._log[-1] += f" {self._label(entry_id)}"
        return entry_id

    def _pick_name(self) -> str:
        return self._rng.choice("abcdef")

    def _pick_folder(self) -> str:
        folder_ids = [each for each in self._list_items() if self._rows[each].size is None]
        return self._pick([self._team.folder_id, self._team.managers_folder_id, *folder_ids])

    def _pick_file(self) -> str:
        return self._pick([each for each in self._list_items() if self._rows[each].size])

    def _pick_item(self) -> str:
        return self._pick(self._list_items())

    def _pick_deleted(self) -> str:
        return self._pick([each for each in self._rows if not self._get_live_path(each)])

    # Rewinding

    def _rewind(self, folder_id: str, moment: int | None, *, is_blind: bool, race_chance: float) -> None:
        reveals = self._rng.random() < 0.5
        self._log.append(f"{'rewind' if moment else 'undo'} {self._label(folder_id)}, {reveals=}")
        job = self._db.read(rewinding.prepare_job, self._owner, folder_id, moment, RewindOptions(reveals=reveals))
        failed_ids: set[str] = set()
        for _ in range(MAX_PLANS):
            plan = self._db.read(plan_blindly if is_blind else rewinding.plan, job, failed_ids)
            if not plan.steps:
                self._db.run(rewinding.finish, job, is_complete=False)
                return
            for step in plan.steps:
                if self._rng.random() < race_chance:
                    self._change(1, upload=2, overwrite=1, move=4, delete=1, link=1)
                progress = self._db.run(rewinding.apply_steps, plan, [step], LIMITS)
                place = step.place and (self._label(step.place[0]), step.place[1])
                self._log.append(f"  step {self._label(step.entry_id)} to {place}: {progress}")
                self._check(reveals=reveals, is_rewind=True)
                if progress.failed_id:
                    self._require(is_blind or race_chance, "the planner didn't foresee a refusal")
                    failed_ids.add(progress.failed_id)
                    self.refused_count += 1
                if progress.needs_new_plan:
                    break
        self._require(False, "the rewind doesn't end")

    # The oracle

    def _check(self, *, reveals: bool, is_rewind: bool = False) -> None:
        paths_before = {each: self._get_live_path(each) for each in self._rows}
        self._read_rows()
        for top_id in [self._team.folder_id] if reveals else self._seen:
            unseen = self._find_shown(top_id) - self._seen[top_id]
            self._require(not unseen, f"{self._label(top_id)} shows {[(self._label(a), b) for a, b in unseen]}")
            for entry_id, path in paths_before.items() if is_rewind else ():
                has_entered = path and top_id not in path and top_id in self._get_live_path(entry_id)
                self._require(not has_entered, f"{self._label(entry_id)} has entered {self._label(top_id)}")
        self._observe()

    def _check_previous_versions(self) -> None:
        for top_id, reader in [(self._team.folder_id, self._viewer), *self._readers.items()]:
            for file_id, row in self._rows.items():
                if row.size and top_id in self._get_live_path(file_id):
                    # A share stops working when it arrives in Managers only.
                    with suppress(Missing):
                        listed, _ = self._db.run(versions.list_page, reader, file_id, None, 99)
                        unseen = {(file_id, version.size_bytes) for version in listed} - self._seen[top_id]
                        self._require(not unseen, f"a member opens an unseen version of {self._label(file_id)}")

    def _observe(self) -> None:
        self._read_rows()
        for top_id, seen in self._seen.items():
            seen.update(self._find_shown(top_id))

    def _read_rows(self) -> None:
        query = f"""SELECT entry.entry_id, parent_id, name, size_bytes FROM entry LEFT JOIN version USING (version_id)
            WHERE account_id = '{self._owner.account_id}' ORDER BY entry_number"""
        self._rows = {entry_id: Row(*values) for entry_id, *values in self._db.rows(query)}

    def _find_shown(self, top_id: str) -> set[tuple[str, object]]:
        """Return what a top shows now. A name is its first letter, because a number may have been added."""
        inside = {each: row for each, row in self._rows.items() if top_id in self._get_live_path(each)}
        return {(each, shown) for each, row in inside.items() for shown in (row.name[0], row.size)}

    def _get_live_path(self, entry_id: str) -> list[str]:
        upwards = [entry_id]
        while parent_id := self._rows[upwards[-1]].parent_id:
            upwards.append(parent_id)
        return upwards if upwards[-1] == self._owner.root_id else []

    def _list_items(self) -> list[str]:
        """Return what's inside the team's two folders."""
        return [each for each in self._rows if len(self._get_live_path(each)) > 2]

    def _label(self, entry_id: str) -> str:
        names = {self._team.folder_id: "team folder", self._team.managers_folder_id: "Managers only"}
        return names.get(entry_id) or f"#{list(self._rows).index(entry_id)}"

    def _require(self, condition: object, problem: str) -> None:
        assert condition, "\n".join([problem, *self._log])


@pytest.mark.lengthy
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    ("first_seed", "is_blind", "race_chance"),
    [
        pytest.param(0, False, 0, id="alone"),
        pytest.param(1000, False, 0.4, id="with other people's changes"),
        pytest.param(2000, True, 0.2, id="without the planner's check"),
    ],
)
def test_random_team_histories_reveal_nothing(
    database: Meta, is_soak: bool, first_seed: int, is_blind: bool, race_chance: float
) -> None:
    refused_count = 0
    for seed in range(first_seed, first_seed + (500 if is_soak else 8)):
        history = TeamHistory(database, seed)
        history.run(is_blind=is_blind, race_chance=race_chance)
        refused_count += history.refused_count
    assert refused_count or not is_blind
