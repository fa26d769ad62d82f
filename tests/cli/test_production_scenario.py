"""Scenario: commands report their outcome to scripts through exit codes, with production defaults."""

import pytest

from cloudgrpc.errors import Exit

pytestmark = pytest.mark.story


def test_commands_return_documented_exit_codes(production):
    gateway_args = ["--gateway", production.address]
    status = ["admin", *gateway_args, "--data-dir", str(production.data), "status"]
    assert production.run(*status).returncode == Exit.OK
    assert production.run("shell", *gateway_args, "ls").returncode == 11

    production.kill_gateway()
    unreachable = production.run(*status)
    assert unreachable.returncode == 10
    assert "Can't reach a gateway" in unreachable.stderr
