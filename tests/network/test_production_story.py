"""Scenario with production defaults: a customer's program recovers from a dropped connection."""

import pytest

from cloudgrpc import Drive
from support.servers.tcp_proxy import Line

pytestmark = pytest.mark.story


def test_a_program_goes_on_after_its_connection_was_cut(production):
    alice = production.enroll("alice@example.org")
    with Line(production.port) as line, Drive(line.address, key=alice.add_key().key) as drive:
        drive.write_bytes("/notes.txt", b"notes")
        line.cut()
        assert drive.read_bytes("/notes.txt") == b"notes"
