"""Test that suggested commands include sudo only on a server that `setup` installed."""

from __future__ import annotations

import pytest

from cloudgrpc.deployment import with_sudo

pytestmark = pytest.mark.quick


def test_suggested_command_gets_sudo_after_switch_to_service_user(monkeypatch):
    assert with_sudo("Run: cloudgrpc doctor") == "Run: cloudgrpc doctor"
    monkeypatch.setenv("SWITCHED_TO", "cloudgrpc")
    assert with_sudo("Run: cloudgrpc doctor") == "Run: sudo cloudgrpc doctor"
    assert with_sudo("Run: sudo cloudgrpc doctor") == "Run: sudo cloudgrpc doctor"
