"""Put folders back to an earlier moment, and report the mass changes that call for it."""

from __future__ import annotations

from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.actions.files.files import limits_of
from cloudgrpc.errors import Missing
from cloudgrpc.meta.files import former_states, mass_changes, rewinding

if TYPE_CHECKING:
    from cloudgrpc.config import Drive
    from cloudgrpc.core.files.rewinding import Step
    from cloudgrpc.meta.db import Database
    from cloudgrpc.meta.files.rewinding import Job
    from cloudgrpc.meta.files.tree import Person

STEPS_AT_ONCE = 25  # in one transaction, during which others cannot write
STEPS_PER_CALL = 10_000  # or per round of upkeep; each needs a new plan
SHOWN_STEPS = 100  # of each action
SWEPT_AT_ONCE = 1000


@dataclass(frozen=True)
class Preview:
    job: Job
    last_began_at: int  # 0 if the drive was never rewound
    counts: Counter[str]
    steps: list[Step]


class Rewinds:
    def __init__(self, database: Database, settings: Drive) -> None:
        self._db = database
        self._limits = limits_of(settings)

    async def preview(self, person: Person, folder_id: str, moment: int | None) -> Preview:
        """Count the steps of a rewind, and return the first ones. Raises: see `rewinding.job_for`."""
        job = await self._db.read(rewinding.job_for, person, folder_id, moment)
        counts = Counter[str]()
        shown = []
        for step in await self._db.read(rewinding.plan, job):
            counts[step.action] += 1
            if counts[step.action] <= SHOWN_STEPS:
                shown.append(step)
        shown.sort(key=lambda step: step.path)
        return Preview(job, await self._db.read(rewinding.last_began_at, person), counts, shown)

    async def rewind(self, person: Person, folder_id: str, moment: int) -> tuple[int, bool]:
        """Begin or continue a rewind. Return how many steps are left, and whether it is finished all the same."""
        return await self._work(await self._db.read(rewinding.job_for, person, folder_id, moment))

    async def dismiss(self, person: Person, key_id: str) -> None:
        await self._db.run(mass_changes.dismiss, person, key_id)

    async def round(self) -> None:
        """Report mass changes, continue interrupted rewinds, and delete old states. Upkeep calls this every round."""
        while due := await self._db.read(mass_changes.due):
            await self._db.run(mass_changes.check, *due)
        for job in await self._db.read(rewinding.abandoned):
            await self._work(job)
        while await self._db.run(former_states.sweep, SWEPT_AT_ONCE) == SWEPT_AT_ONCE:
            pass

    async def _work(self, job: Job) -> tuple[int, bool]:
        """Plan and take steps until none changes anything. A further plan gives back the names that were taken."""
        steps = []
        total = 0
        with suppress(Missing):  # the folder was deleted meanwhile
            while steps := [step for step in await self._db.read(rewinding.plan, job) if step.action != "lost"]:
                before = total
                for start in range(0, len(steps), STEPS_AT_ONCE):
                    if total >= STEPS_PER_CALL:
                        return len(steps) - start, False
                    total += await self._db.run(rewinding.take, job, steps[start : start + STEPS_AT_ONCE], self._limits)
                if total == before:
                    break
        await self._db.run(rewinding.finish, job)
        return len(steps), True
