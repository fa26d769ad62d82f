"""Test which releases `upgrade --back` asks to roll the database back themselves."""

import pytest

from cloudgrpc.setup.release_switch import backup_path, has_rollback_command

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("migration", "expected"),
    [("0021_lasting", False), ("0023_oidc", True), ("0027_places", True)],
    ids=["0.6.0", "0.7.0", "0.9.0"],
)
def test_releases_since_0_7_0_use_their_own_rollback_command(migration, expected):
    assert has_rollback_command(backup_path(migration)) == expected
