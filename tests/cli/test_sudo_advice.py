"""Test that suggested commands include sudo only on a server that `setup` installed."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from cloudgrpc.admin.commands import common
from cloudgrpc.admin.views import status_view
from cloudgrpc.deployment import with_sudo
from cloudgrpc.doctor import findings, role
from cloudgrpc.pb import cloud_storage_pb2 as pb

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
