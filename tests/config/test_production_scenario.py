"""Scenario: an admin changes one setting on a server that uses the production defaults."""

import pytest

from support.clients.file_transfers import MIB

pytestmark = pytest.mark.story


def test_config_file_setting_takes_effect_and_misspelt_key_prevents_startup(make_production):
    cluster = make_production(start=False)
    # A test cluster's processes use its log folder as their working directory.
    settings = cluster.logs / "config.toml"
    settings.write_text("[drive]\nnew_acount_mb = 100\n")
    gateway = cluster.start_gateway(ready=False)
    assert gateway.wait() == 2
    assert "new_acount_mb" in gateway.err.read_text()

    settings.write_text("[drive]\nnew_account_mb = 100\n")
    cluster.start()
    assert cluster.enroll("alice@example.org").quota() == 100 * MIB
