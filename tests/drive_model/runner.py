"""Run histories (random sequences of steps), and report any failure with its seed and steps.

This is swarm testing: each history focuses on one topic (a module in `steps`), whose steps are picked more often.
Expensive steps have weight 0, so they only run when their topic is the focus. A random second topic is also favoured,
so that rare steps from any two topics get combined. Histories share a cluster for speed, but each one has new users, so
its seed is enough to reproduce it.
"""

from __future__ import annotations

import importlib
import pkgutil
import shutil
from collections import Counter
from contextlib import closing, suppress
from typing import TYPE_CHECKING

from drive_model import steps
from drive_model.drive import NODE_IDS, Drive, InvariantViolation
from drive_model.history import ModelHistory, ModelStep, StepNotApplicable
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from pathlib import Path

    from support.servers.postgres import Postgres

STEPS_PER_HISTORY = 150

# A step may not be possible for the user or the file that it picks.
REQUIRED_STEP_ATTEMPTS = 20

# Events from earlier histories make the backups grow, so the cluster is replaced periodically.
HISTORIES_PER_CLUSTER = 20


def list_topic_names() -> list[str]:
    return sorted(module.name for module in pkgutil.iter_modules(steps.__path__))


def choose_focus(seed: int) -> str:
    names = list_topic_names()
    return names[seed % len(names)]


def find_topics() -> dict[str, list[ModelStep]]:
    topics = {}
    for name in list_topic_names():
        module = importlib.import_module(f"{steps.__name__}.{name}")
        topics[name] = [value for value in vars(module).values() if isinstance(value, ModelStep)]
    return topics


class ModelTestRunner:
    """Runs random histories against the program in the folder `checkout`."""

    def __init__(self, folder: Path, checkout: Path, postgres: Postgres | None = None) -> None:
        self._postgres = postgres
        self._folder = folder
        self._checkout = checkout
        self.topics = find_topics()
        # Steps that a history ends with if the seed didn't pick them. Every new topic changes what a seed picks.
        self.required_steps: list[ModelStep] = []
        self.step_count = 0
        self.taken = Counter[str]()  # by step name
        self.deliveries = Counter[str]()

    def run(self, first_seed: int, step_count: int) -> None:
        """Run histories with consecutive seeds until they total at least `step_count` steps.

        Raises: InvariantViolation.
        """
        seed = first_seed
        while self.step_count < step_count:
            folder = self._folder / f"from-seed-{seed}"
            with SandboxServer() as campay, closing(Drive(folder, campay, self._checkout, self._postgres)) as drive:
                drive.start()
                for _ in range(HISTORIES_PER_CLUSTER):
                    if self.step_count < step_count:
                        self._run_history(drive, seed, first_seed)
                        seed += 1
                        print(f"{self.step_count} steps without a finding; the next seed is {seed}", flush=True)
            shutil.rmtree(folder)
        print(f"Steps taken: {dict(self.taken.most_common())}")
        print(f"Files that others were allowed to read, by route: {dict(self.deliveries)}")

    def _run_history(self, drive: Drive, seed: int, first_seed: int) -> None:
        focus = choose_focus(seed)
        history = ModelHistory(drive, seed)
        try:
            self._take_steps(history, focus)
            _finish(history)
        except Exception as error:
            lines = [
                f"{error}",
                f"found after {self.step_count + len(history.said)} steps from SEED={first_seed}",
                f"SEED={seed} with -k 'history[{focus}]' repeats only the last history:",
                *(f"{number:4}  {description}" for number, description in enumerate(history.said, 1)),
                f"The logs are in {drive.cluster.logs}.",
            ]
            raise InvariantViolation("\n".join(lines)) from error
        self.step_count += len(history.said)
        self.deliveries += history.invariants.deliveries

    def _take_steps(self, history: ModelHistory, focus: str) -> None:
        choices = [step for topic in self.topics.values() for step in topic]
        second_topic = history.dice.choice(list(self.topics.values()))
        favoured = [*self.topics[focus], *(step for step in second_topic if step.weight)]
        weights = [step.focused_weight if step in favoured else step.weight for step in choices]
        while len(history.said) < STEPS_PER_HISTORY:
            (chosen,) = history.dice.choices(choices, weights)
            self._try_step(history, chosen)
        for step in self.required_steps:
            for _ in range(REQUIRED_STEP_ATTEMPTS):
                if not self.taken[step.take.__name__]:
                    self._try_step(history, step)

    def _try_step(self, history: ModelHistory, step: ModelStep) -> None:
        with suppress(StepNotApplicable):
            step.take(history)
            self.taken[step.take.__name__] += 1


def _finish(history: ModelHistory) -> None:
    """Run a full check and the gateway's consistency check, leaving all nodes running and no accounts."""
    drive = history.drive
    history.check(is_giving=False, is_full=True)
    drive.start_nodes(*(box for box in NODE_IDS if box not in drive.running_nodes))
    history.invariants.check_cluster_consistency()
    for user in drive.call_as_admin("ListAllUsers").users:
        drive.call_as_admin("RemoveUser", user=user.email, confirmation=user.email, permanent=True)
