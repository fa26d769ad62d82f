"""Scenario: commands report their outcome to scripts through exit codes, with production defaults."""

import pytest

from cloudgrpc.errors import Exit

pytestmark = pytest.mark.story


def test_commands_end_with_the_documented_exit_codes(production):
    place = ["--gateway", production.address]
    status = ["admin", *place, "--data-dir", str(production.data), "status"]
    assert production.run(*status).returncode == Exit.OK
    assert production.run("shell", *place, "ls").returncode == 11

    production.kill_gateway()
    unreachable = production.run(*status)
    assert unreachable.returncode == 10
    assert "Can't reach a gateway" in unreachable.stderr
