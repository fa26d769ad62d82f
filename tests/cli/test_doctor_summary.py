"""Test which warnings `doctor` reports as problems, and how it counts them."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.config import Config
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
from cloudgrpc.host.doctor import checks_folder, checks_status, findings, role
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
        *checks_status.assess_warnings(warnings, [], accepts_fewer=True),
        findings.make_problem("mail", "unrelated", ""),
    ]
    role._print_summary(results, is_json=False, to_do=None)
    assert "3 problems found" in capsys.readouterr().out
    role._print_summary(results, is_json=True, to_do=None)
    assert json.loads(capsys.readouterr().out)["wrong"] == 7, "scripts get the number of failed checks"


def assess(code, gravity="warning"):
    warning = pb.Concern(kind=code.partition(".")[0], coded=pb.Coded(code=code), title=code, gravity=gravity)
    (finding,) = checks_status.assess_warnings([warning], [], accepts_fewer=False)
    assert (finding.words, finding.check in findings.LABELS) == (code, True)
    return finding.status


def test_doctor_shows_every_warning_and_fails_on_harm_to_files_backups_or_uploads():
    statuses = {code: assess(code) for code in AdminWarning.entries()}
    files = "lost unreadable keys_damaged master_key_missing gateway_lacks_key database_damaged"
    deletions = "timeline_abandoned timeline_abandoned.unreadable retention_lowered"
    backups = "backup.failed backup.money backup.missing backup.old export_overdue"
    uploads = "no_writes no_writes.disks_full disk_low.full disk_low.inodes restored moving replaced proxy_down"
    database = "database_empty database_behind database_fails database_fails.writes"
    failures = {code for code, status in statuses.items() if status == "wrong"}
    assert failures == set(f"{files} {deletions} {backups} {uploads} {database}".split())
    assert set(statuses.values()) == {"wrong", "note"}


def test_doctor_judges_warning_from_newer_gateway_by_its_gravity():
    assert (assess("new"), assess("new", "critical")) == ("note", "wrong")


def test_doctor_only_drops_repeated_notes():
    earlier = [findings.make_note("secrets", "The key is a placeholder.")]
    repeated = [make("status", "The key is a placeholder", "") for make in (findings.make_note, findings.make_problem)]
    assert findings.drop_repeats(repeated, earlier) == repeated[1:]


def test_doctor_mentions_unsaved_master_key_once():
    earlier = [findings.make_note("secrets", "The key has one copy.", warning_code="key_unsaved")]
    warnings = [pb.Concern(kind=code, title=code) for code in ("key_unsaved", "new")]
    notes = list(checks_status.assess_warnings(warnings, [], accepts_fewer=False))
    assert [note.words for note in findings.drop_repeats(notes, earlier)] == ["new"]
