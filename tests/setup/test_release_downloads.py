"""Test which release files `setup` copies for remote nodes to download."""

from __future__ import annotations

import pytest

from cloudgrpc.host.setup.releases import Releases

pytestmark = pytest.mark.quick


def test_rerun_copies_archive_that_was_missing_at_install(tmp_path, monkeypatch):
    machine = pytest.importorskip("cloudgrpc.host.setup.machine")
    source = tmp_path / "cloudgrpc-9.0-linux-x86_64"
    source.mkdir()
    (source / "cloudgrpc").write_text("program")
    releases = Releases(tmp_path / "opt")
    monkeypatch.setattr("os.sync", lambda: None)
    monkeypatch.setattr(machine, "RELEASES", releases)
    monkeypatch.setattr(machine, "PROGRAM", releases.root / "bin/cloudgrpc")
    monkeypatch.setattr(machine, "running_release", lambda: source)
    releases.switch(machine.add_release(source))
    archive = tmp_path / f"{source.name}.tar.gz"
    archive.write_text("archive")

    def plan_copies():
        # Never apply the whole plan, because its other steps would change this machine.
        plan = machine.SetupPlan()
        plan.add_program()
        return [step for description, step in plan.steps if archive.name in description]

    (copy,) = plan_copies()
    copy()
    assert (releases.root / "current/offered" / archive.name).read_text() == "archive"
    assert not plan_copies()
