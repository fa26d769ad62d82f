"""Test the closing summary of `setup`."""

from __future__ import annotations

import json
from pathlib import Path
from subprocess import CompletedProcess

import pytest

from cloudgrpc.config import Config
from cloudgrpc.host.setup import final_summary, local_nodes, machine

pytestmark = pytest.mark.quick

NODES = json.dumps([{"node_id": "node1", "status": "online"}])


@pytest.fixture
def show(monkeypatch, capsys, tmp_path):
    """Return a function that shows the summary, given each command's output. Commands with no output fail."""
    monkeypatch.setattr(final_summary, "PENDING_ACCOUNT_FILE", tmp_path / "absent")
    monkeypatch.setattr(final_summary.recovery_sheet, "warn_if_no_code", lambda _: None)
    monkeypatch.setattr(final_summary.nightly_export, "warn_if_disabled", lambda: None)
    monkeypatch.setattr(final_summary, "diagnose_web_app", lambda _: "")
    monkeypatch.setattr(local_nodes, "read_installed", dict)
    monkeypatch.setattr(machine, "wait_for", lambda _message, poll, _timeout_s: poll() or poll())

    def run(outputs, settings=()):
        remaining = iter(outputs)

        def run_cli(words):
            output = json.dumps(settings) if "retention" in words else next(remaining, "")
            return CompletedProcess(words, 0 if output else 1, output, "")

        monkeypatch.setattr(machine, "_run_cli", run_cli)
        outcome = final_summary.SetupOutcome(
            Config(), is_first_run=False, is_recovery=False, has_new_export=False, damaged_folders=[]
        )
        final_summary.show(Config(), outcome)
        return capsys.readouterr().out

    return run


@pytest.mark.parametrize(
    ("outputs", "expected"),
    [
        (["", NODES, "JOIN"], "JOIN"),
        ([NODES, "", "JOIN"], "JOIN"),
        ([NODES], "certs invite NAME"),
        ([NODES], "couldn't create the command"),
        ([], "cloudgrpc doctor"),
    ],
)
@pytest.mark.linux
def test_summary_survives_gateway_stall(show, outputs, expected):
    output = show(outputs)
    assert expected in output
    assert "no storage nodes" not in output


@pytest.mark.linux
def test_summary_names_lowered_settings_that_have_not_applied_yet(show):
    settings = [{"name": "keep_versions", "lower_value": 10}, {"name": "trash_days", "lower_value": None}]
    assert "up to 7 days: keep_versions\n" in show([NODES, "JOIN"], settings)
    assert "up to 7 days" not in show([NODES, "JOIN"])


@pytest.mark.linux
def test_summary_confirms_disks_once_all_are_back(show, monkeypatch):
    working_ids = ["disk1"]
    monkeypatch.setattr(local_nodes, "read_installed", lambda: {"disk1": {}, "disk2": {}})
    monkeypatch.setattr(local_nodes, "working_ids", lambda: working_ids)
    monkeypatch.setattr(local_nodes.node, "get_disk", lambda name: Path("/mnt", name, "store"))
    assert "All storage disks" not in show([NODES, "JOIN"])
    working_ids.append("disk2")
    assert "All storage disks are connected: /mnt/disk1 and /mnt/disk2." in show([NODES, "JOIN"])
    monkeypatch.setattr(local_nodes.node, "get_disk", lambda _: None)  # files are on the system disk
    assert "All storage disks" not in show([NODES, "JOIN"])
