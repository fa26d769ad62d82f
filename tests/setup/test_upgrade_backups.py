"""Test the gateway's part in `upgrade`: admitting the smoke test account and deleting backups on time."""

from __future__ import annotations

import pytest

from cloudgrpc.config import Config
from cloudgrpc.errors import PoolPromised, SetupFailed
from cloudgrpc.host.setup import smoke_test
from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.processes.program import free_port

DAY_S = 86_400


@pytest.mark.slow
def test_sold_out_cluster_only_admits_smoke_test_account(make_cluster):
    cluster = make_cluster(nodes=1, capacity_gb=0.0001, **IDLE)
    flags = ["--no-mail", "--yes"]
    admin(cluster, "user", "add", "anna@example.org", "Anna", *flags, exit_code=PoolPromised.exit_code)
    admin(cluster, "user", "add", "check-1@upgrade.invalid", "Check", "--quota", "1MB", *flags)


@pytest.mark.slow
def test_smoke_test_stores_and_reads_back_a_file_despite_proxy_variable(make_cluster, monkeypatch):
    cluster = make_cluster(nodes=2, web_port=free_port(), **IDLE)
    user = new_user(cluster)
    credentials = user.email, user.add_key().key
    site = f"http://127.0.0.1:{cluster.settings['web_port']}"
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{free_port()}")
    monkeypatch.setenv("no_proxy", "example.org")
    assert smoke_test._check_gateway(Config(), f"{site}/dav/check", credentials, should_retry=lambda: True)
    assert smoke_test._request("GET", f"{site}/").is_success


@pytest.mark.quick
def test_smoke_test_stops_waiting_for_a_gateway_when_told_to():
    answers = [True, False]
    url = f"http://127.0.0.1:{free_port()}/dav/check"
    with pytest.raises(SetupFailed, match="couldn't store"):
        smoke_test._check_gateway(Config(), url, ("anna@example.org", "key"), should_retry=lambda: answers.pop(0))
    assert not answers


@pytest.mark.slow
def test_upgrade_backup_is_deleted_after_eight_days_as_terms_promise(make_cluster):
    cluster = make_cluster(nodes=0, movable=True, **IDLE)
    backup = cluster.logs / "before-upgrade" / "0018_bad_days.backup"  # in the gateway's working folder
    backup.parent.mkdir()
    backup.write_text("erased accounts")

    cluster.advance(7.9 * DAY_S)
    cluster.run_round("upgrade backups")
    assert backup.exists()

    cluster.advance(0.2 * DAY_S)
    cluster.wait(lambda: cluster.run_round("upgrade backups") or not backup.exists(), what="the backup deleted")


def test_upgrade_waits_for_probe_response_from_idle_nodes_not_just_heartbeat(make_production):
    cluster = make_production(nodes=1)

    def list_nodes():
        return admin_json(cluster, "--nodes")

    # After these heartbeats the node is idle, and its next regular probe is two minutes away.
    for _ in range(3):
        cluster.advance_to_heartbeat()
    earlier = list_nodes()
    only_heartbeat = [{**node, "last_heartbeat": "later"} for node in earlier]
    assert not smoke_test.have_all_reported(earlier, only_heartbeat)
    assert smoke_test.have_all_reported(earlier, [{**node, "status": "offline"} for node in earlier])

    cluster.advance_to_heartbeat()
    cluster.advance_to_heartbeat()
    cluster.wait(lambda: smoke_test.have_all_reported(earlier, list_nodes()), what="an answer to a probe")
