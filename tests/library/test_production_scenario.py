"""Scenario with production defaults: a Python program stores files in a user's drive."""

import pytest

from cloudgrpc import Drive

pytestmark = pytest.mark.story


def test_program_with_key_writes_lists_and_restores_version(production):
    alice = production.enroll("alice@example.org")
    with Drive(production.address, key=alice.add_key().key) as drive:
        drive.mkdir("/reports")
        drive.write_bytes("/reports/may.csv", b"first")
        drive.write_bytes("/reports/may.csv", b"second")
        assert [entry.name for entry in drive.ls("/reports")] == ["may.csv"]
        drive.restore_version("/reports/may.csv", 1)
        assert drive.read_bytes("/reports/may.csv") == b"first"
