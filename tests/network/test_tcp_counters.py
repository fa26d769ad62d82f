"""Test the byte counters that tell a slow connection from a dead one."""

from __future__ import annotations

import socket

import pytest

from cloudgrpc.common.system.tcp_counters import TcpCounters

pytestmark = pytest.mark.quick


@pytest.mark.linux
def test_overlong_hostname_is_never_resolved(monkeypatch):
    """Encoding a megabyte of combining marks would freeze the node for minutes."""
    resolved = []
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, _port: resolved.append(host) or [])
    for host in ("node.example.org", "\u0301\u0327" * 500_000):
        assert TcpCounters(host, 9001).moved() is None
    assert resolved == ["node.example.org"]
