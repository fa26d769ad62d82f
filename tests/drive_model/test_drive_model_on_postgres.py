"""Use PostgreSQL to run the histories that depend most on the database engine."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from drive_model.runner import ModelTestRunner
from drive_model.steps import folder_transfers, forwarded_sms, timelines
from support.processes.program import ROOT

if TYPE_CHECKING:
    from pathlib import Path


def test_server_recovery_keeps_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = ModelTestRunner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("backups"), step_count=1)
    assert runner.taken["lose_server"]


@pytest.mark.release
def test_damaged_backup_pieces_keep_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = ModelTestRunner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("backup_corruption"), step_count=1)
    assert runner.taken["scrub_damaged_pieces"]
    assert runner.taken["lose_server_with_damaged_pieces"]


@pytest.mark.release
@pytest.mark.timeout(1800)  # several recoveries can exceed the usual timeout on a busy machine
def test_forked_timelines_keep_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = ModelTestRunner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("timelines"), step_count=1)
    assert runner.taken["fork_timeline"] >= len(timelines.SCENARIOS)


@pytest.mark.release
@pytest.mark.timeout(1800)  # a recovery and several restarts can exceed the usual timeout on a busy machine
def test_folder_transfers_keep_invariants_on_postgres(tmp_path: Path, postgres) -> None:
    runner = ModelTestRunner(tmp_path, ROOT, postgres)
    runner.run(first_seed=sorted(runner.topics).index("folder_transfers"), step_count=1)
    assert set(folder_transfers.SCENARIOS) <= set(runner.taken)


@pytest.mark.release
def test_sms_delivery_to_two_gateways_keeps_invariants(tmp_path: Path, postgres) -> None:
    runner = ModelTestRunner(tmp_path, ROOT, postgres)
    runner.required_steps = [forwarded_sms.deliver_to_two_gateways, forwarded_sms.lose_server_between_deliveries]
    runner.run(first_seed=sorted(runner.topics).index("forwarded_sms"), step_count=1)
    assert runner.taken["deliver_to_two_gateways"]
    assert runner.taken["lose_server_between_deliveries"]
