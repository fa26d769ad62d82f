"""An admin keeps a spare copy of all files, with the production defaults."""

import pytest

from cloudgrpc.gateway.actions.export import schedule
from support.clients.admin_cli import warning_codes
from support.clusters.exports import export, tree

pytestmark = pytest.mark.story

DAY_S = 86_400


def test_nightly_export_notifies_owner_once_and_warns_when_overdue(production, tmp_path):
    export_dir = tmp_path / "drawer"
    alice = production.enroll("alice@example.org")
    alice.upload("letter", b"Dear heirs")
    schedule.renew(production.data, export_dir)
    set_up_at = schedule.read(production.data).since_at
    notifications_query = "SELECT 1 FROM listed_notice WHERE kind = 'files_exported'"

    assert export(production, export_dir, "--dry-run")["files_to_write"] == 1
    assert not export_dir.exists()
    assert not production.rows(notifications_query)

    export(production, export_dir, "--user", alice.email)
    assert schedule.read(production.data).since_at == set_up_at
    assert export(production, export_dir)["written_files"] == 0
    assert schedule.read(production.data).since_at > set_up_at
    assert tree(export_dir / alice.email) == {"letter": b"Dear heirs"}
    assert len(production.rows(notifications_query)) == 1
    assert sum("unencrypted copy" in entry.message for entry in alice.history()) == 1

    assert "export_overdue" not in warning_codes(production)
    production.advance(9 * DAY_S)
    production.wait(lambda: "export_overdue" in warning_codes(production))
