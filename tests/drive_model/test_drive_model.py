"""Run random histories against a whole cluster, and compare the results with the model.

Environment variables: SEED is the first history's seed, STEPS is the minimum number of steps in a long run, and
CHECKOUT is the folder of a different release to test.
"""

from __future__ import annotations

import itertools
import os
import secrets
from pathlib import Path

import pytest

from drive_model.runner import ModelTestRunner, choose_focus, list_topic_names
from drive_model.steps import backup_keys, files, folder_transfers, scripts, teams, trash
from support.processes.program import ROOT

SOAK_STEPS = 100_000

# CI only has time for these histories and one on PostgreSQL, but each takes steps from every topic.
CI_TOPICS = {"backup_keys", "links", "payments", "rewind", "sharing", "teams", "trash"}

# The steps that a history on a topic must take.
REQUIRED_STEPS = {
    "backup_keys": [step.take.__name__ for step in backup_keys.REQUIRED_STEPS],
    "files": [step.take.__name__ for step in files.REQUIRED_STEPS],
    "folder_transfers": folder_transfers.SCENARIOS,
}


def make_runner(folder: Path) -> ModelTestRunner:
    return ModelTestRunner(folder, Path(os.environ.get("CHECKOUT") or ROOT))


def choose_first_seed() -> int:
    seed = int(os.environ.get("SEED") or secrets.randbits(32))
    print(f"SEED={seed}")
    return seed


@pytest.mark.timeout(1800)  # several recoveries can exceed the usual timeout on a busy machine
@pytest.mark.parametrize(
    "topic", [pytest.param(name, marks=() if name in CI_TOPICS else pytest.mark.release) for name in list_topic_names()]
)
def test_invariants_hold_for_history(tmp_path: Path, topic: str) -> None:
    seed = next(seed for seed in itertools.count(choose_first_seed()) if choose_focus(seed) == topic)
    runner = make_runner(tmp_path)
    if topic == "backup_keys":
        runner.required_steps = list(backup_keys.REQUIRED_STEPS)
    if topic == "files":
        runner.required_steps = list(files.REQUIRED_STEPS)
    if topic == "scripts":
        runner.required_steps = list(scripts.REQUIRED_STEPS)
    if topic == "teams":
        runner.required_steps = list(teams.REQUIRED_STEPS)
    if topic == "trash":
        runner.required_steps = list(trash.REQUIRED_STEPS)
    runner.run(seed, step_count=1)
    assert set(REQUIRED_STEPS.get(topic, ())) <= set(runner.taken)


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_invariants_hold_for_many_histories(tmp_path: Path) -> None:
    make_runner(tmp_path).run(choose_first_seed(), int(os.environ.get("STEPS") or SOAK_STEPS))
