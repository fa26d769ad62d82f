"""Run random histories of a whole drive against its model.

In the environment, SEED is the first history's seed, and STEPS the minimum number of steps. CHECKOUT names the folder
of another release of the program to test.
"""

from __future__ import annotations

import os
import secrets
from pathlib import Path

import pytest

from drive_model.runner import STEPS_PER_HISTORY, Runner, find_topics
from drive_model.steps import timelines
from support.program import ROOT

SOAK_STEPS = 100_000


def run_histories(folder: Path, default_step_count: int) -> None:
    seed = int(os.environ.get("SEED") or secrets.randbits(32))
    step_count = int(os.environ.get("STEPS") or default_step_count)
    print(f"SEED={seed}")
    Runner(folder, Path(os.environ.get("CHECKOUT") or ROOT)).run(seed, step_count)


# This is a dozen histories in one test, and a busy machine can need more than the usual limit for them.
@pytest.mark.timeout(1800)
def test_a_history_of_each_topic_keeps_the_invariants(tmp_path: Path) -> None:
    run_histories(tmp_path, len(find_topics()) * STEPS_PER_HISTORY)


@pytest.mark.slow
def test_a_history_with_lost_servers_keeps_the_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = Runner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("backups"), step_count=1)
    assert runner.taken["lose_server"]


@pytest.mark.slow
def test_a_history_with_damaged_backup_pieces_keeps_the_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = Runner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("worn_disks"), step_count=1)
    assert runner.taken["scrub_damaged_pieces"]
    assert runner.taken["lose_server_with_damaged_pieces"]


@pytest.mark.slow
def test_history_with_timelines_keeps_the_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = Runner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("timelines"), step_count=1)
    assert runner.taken["fork_timeline"] >= len(timelines.SCENARIOS)


@pytest.mark.release
def test_a_history_of_deliveries_to_two_gateways_keeps_the_invariants(tmp_path: Path, postgres) -> None:
    runner = Runner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("deliveries"), step_count=1)
    assert runner.taken["deliver_to_two_gateways"]
    assert runner.taken["lose_server_between_deliveries"]


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_many_histories_keep_the_invariants(tmp_path: Path) -> None:
    run_histories(tmp_path, SOAK_STEPS)
