"""Test how `doctor` counts problems."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.config import Config
from cloudgrpc.doctor import checks_folder, checks_ports, findings, role
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("subfolder", ["", "files"])
def test_doctor_counts_each_missing_disk_once(tmp_path, monkeypatch, capsys, subfolder):
    monkeypatch.setattr(Config, "data_folder", tmp_path)
    monkeypatch.setattr(checks_folder, "_check_disk", lambda *_: [])
    warnings = []
    for name in ("local1", "local2"):
        folder = tmp_path / name / subfolder
        (tmp_path / f"node_disk_{name}").write_text(str(tmp_path / name))
        (tmp_path / f"node_storage_{name}").symlink_to(folder / f"node_storage_{name}")
        facts = json.dumps({"node_id": name, "folder": str(folder)})
        warnings.append(pb.Concern(diagnosis=pb.Coded(code="offline.disk", facts=facts)))
    results = [
        *checks_folder.run_checks(Config()),
        *checks_ports.assess_copies(warnings, [], accepts_fewer=True),
        findings.make_problem("mail", "unrelated", ""),
    ]
    role._print_summary(results, is_json=False, to_do=None)
    assert "3 problems found" in capsys.readouterr().out
    role._print_summary(results, is_json=True, to_do=None)
    assert json.loads(capsys.readouterr().out)["wrong"] == 7, "scripts get the number of failed checks"
