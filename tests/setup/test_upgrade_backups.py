"""Test the gateway's part in `upgrade`: admitting the smoke test account and deleting backups on time."""

from __future__ import annotations

import pytest

from cloudgrpc.errors import PoolPromised
from cloudgrpc.setup import trial
from support.clients.admin_cli import admin, admin_json
from support.settings import CALM

DAY_S = 86_400


@pytest.mark.slow
def test_a_drive_that_is_sold_out_admits_only_the_account_of_a_trial(make_cluster):
    cluster = make_cluster(nodes=1, capacity_gb=0.0001, **CALM)
    flags = ["--no-mail", "--yes"]
    admin(cluster, "user", "add", "anna@example.org", "Anna", *flags, exit_code=PoolPromised.exit_code)
    admin(cluster, "user", "add", "check-1@upgrade.invalid", "Check", "--quota", "1MB", *flags)


@pytest.mark.slow
def test_the_backup_of_an_upgrade_is_deleted_after_the_eight_days_that_the_terms_promise(make_cluster):
    cluster = make_cluster(nodes=0, movable=True, **CALM)
    backup = cluster.logs / "before-upgrade" / "0018_bad_days.backup"  # in the gateway's working folder
    backup.parent.mkdir()
    backup.write_text("erased accounts")

    cluster.advance(7.9 * DAY_S)
    cluster.run_round("upgrade backups")
    assert backup.exists()

    cluster.advance(0.2 * DAY_S)
    cluster.wait(lambda: cluster.run_round("upgrade backups") or not backup.exists(), what="the backup deleted")


def test_an_upgrade_waits_for_an_answer_of_each_idle_node_and_not_only_for_its_heartbeat(make_production):
    cluster = make_production(nodes=1)

    def list_nodes():
        return admin_json(cluster, "--nodes")

    # After these heartbeats the node is idle, and its next regular probe is two minutes away.
    for _ in range(3):
        cluster.pass_heartbeat()
    earlier = list_nodes()
    only_heartbeat = [{**node, "last_heartbeat": "later"} for node in earlier]
    assert not trial.have_all_reported(earlier, only_heartbeat)
    assert trial.have_all_reported(earlier, [{**node, "status": "offline"} for node in earlier])

    cluster.pass_heartbeat()
    cluster.pass_heartbeat()
    cluster.wait(lambda: trial.have_all_reported(earlier, list_nodes()), what="an answer to a probe")
