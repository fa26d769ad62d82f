"""Test that suggested commands include sudo only on a server that `setup` installed."""

from __future__ import annotations

import json
import os
from types import SimpleNamespace

import pytest

from cloudgrpc.admin.commands import common, folder_import
from cloudgrpc.admin.secrets import backup, code
from cloudgrpc.admin.views import payment_view, status_view
from cloudgrpc.deployment import with_sudo
from cloudgrpc.doctor import findings, role
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.setup import service_user

pytestmark = pytest.mark.quick


def test_suggested_command_gets_sudo_after_switch_to_service_user(monkeypatch):
    assert with_sudo("Run: cloudgrpc doctor") == "Run: cloudgrpc doctor"
    monkeypatch.setenv("SWITCHED_TO", "cloudgrpc")
    assert with_sudo("Run: cloudgrpc doctor") == "Run: sudo cloudgrpc doctor"
    assert with_sudo("Run: sudo cloudgrpc doctor") == "Run: sudo cloudgrpc doctor"


@pytest.mark.parametrize(
    "expected",
    [
        "a recovery kit:  sudo cloudgrpc secrets backup FILE",
        "Run sudo cloudgrpc certs ca add",
        "sudo cloudgrpc certs init",
        "Start it with: cloudgrpc gateway",
        "Lost: /notes/cloudgrpc admin guide.txt",
    ],
)
def test_status_line_adds_sudo_only_to_admin_commands(monkeypatch, capsys, expected):
    monkeypatch.setenv("SWITCHED_TO", "cloudgrpc")
    common.print_status(expected.replace("sudo ", ""))
    assert capsys.readouterr().out == f"{expected}\n"


def test_warnings_and_doctor_hints_get_sudo_except_in_json(monkeypatch, capsys):
    monkeypatch.setenv("SWITCHED_TO", "cloudgrpc")
    hint = "Run: cloudgrpc secrets code"
    now = "2026-01-01T00:00:00Z"
    status = pb.SystemStatusResponse(warnings=[hint], asked_at=now, started_at=now)
    client = SimpleNamespace(status=lambda: status, address="gateway")
    status_view.show(client, is_json=False)
    role._print_findings([findings.note("secrets", "not saved", hint)])
    assert capsys.readouterr().out.count("Run: sudo cloudgrpc secrets code") == 2
    status_view.show(client, is_json=True)
    assert json.loads(capsys.readouterr().out)["warnings"] == [hint]


def test_hints_get_sudo_in_commands_that_stay_root(monkeypatch, capsys, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {})
    monkeypatch.setattr(service_user, "HOME", tmp_path)
    service_user._enter_home()
    hint = "Run: cloudgrpc secrets code"
    backup._print_line(hint)
    code._print_stderr(hint)
    folder_import._print_lines(SimpleNamespace(json=False), [hint])
    assert "".join(capsys.readouterr()).count("Run: sudo cloudgrpc secrets code") == 3
    assert "SWITCHED_TO" not in os.environ, "file errors would blame the service user"


def test_hints_get_sudo_in_payment_totals(monkeypatch, capsys):
    monkeypatch.setenv("SWITCHED_TO", "cloudgrpc")
    payment_view._show_totals(pb.PaymentTotalsResponse(other_currencies=["KES"]))
    assert "see: sudo cloudgrpc admin sales" in capsys.readouterr().out
