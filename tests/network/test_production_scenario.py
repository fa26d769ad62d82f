"""Scenario with production defaults: a customer's program recovers from a dropped connection."""

import pytest

from cloudgrpc import Drive
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.story


def test_program_recovers_from_dropped_connection(production):
    alice = production.enroll("alice@example.org")
    with TcpProxy(production.port) as proxy, Drive(proxy.address, key=alice.add_key().key) as drive:
        drive.write_bytes("/notes.txt", b"notes")
        proxy.cut()
        assert drive.read_bytes("/notes.txt") == b"notes"
