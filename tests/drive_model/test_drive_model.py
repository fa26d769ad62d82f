"""Run random histories against a whole cluster, and compare the results with the model.

Environment variables: SEED is the first history's seed, STEPS is the minimum number of steps, and CHECKOUT is the
folder of a different release to test.
"""

from __future__ import annotations

import os
import secrets
from pathlib import Path

import pytest

from drive_model.runner import STEPS_PER_HISTORY, ModelTestRunner, find_topics
from support.program import ROOT

SOAK_STEPS = 100_000


def run_histories(folder: Path, default_step_count: int) -> None:
    seed = int(os.environ.get("SEED") or secrets.randbits(32))
    step_count = int(os.environ.get("STEPS") or default_step_count)
    print(f"SEED={seed}")
    ModelTestRunner(folder, Path(os.environ.get("CHECKOUT") or ROOT)).run(seed, step_count)


# This test runs a history for every topic, which can exceed the usual timeout on a busy machine.
@pytest.mark.timeout(3600)
def test_invariants_hold_for_one_history_per_topic(tmp_path: Path) -> None:
    run_histories(tmp_path, len(find_topics()) * STEPS_PER_HISTORY)


@pytest.mark.soak
@pytest.mark.timeout(0)
def test_invariants_hold_for_many_histories(tmp_path: Path) -> None:
    run_histories(tmp_path, SOAK_STEPS)
