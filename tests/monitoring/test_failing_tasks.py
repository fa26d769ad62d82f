"""Test that the admin hears about maintenance tasks that really fail on a real gateway."""

from __future__ import annotations

import shutil

import pytest

from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clusters.settings import IDLE
from support.faults.failing_tasks import PRIVATE_DETAIL, allow_updates, fail_for_minutes, reject_updates

DAY_S = 86_400


def task_errors(cluster):
    return {record["task"]: record for record in admin_json(cluster, "--status")["task_errors"]}


@pytest.mark.release
def test_failing_tasks_reach_status_and_alert_survive_restart_and_clear(make_production, httpserver):
    httpserver.expect_request("/topic").respond_with_data("")
    cluster = make_production(nodes=2, alerts_webhook_url=httpserver.url_for("/topic"))

    def wait_for_alert(*, section, task):
        def is_sent():
            cluster.advance(120)
            texts = [request.get_data(as_text=True) for request, _ in httpserver.log]
            return any(f"“{task}” keeps failing" in text.partition(section)[2].partition("\n\n")[0] for text in texts)

        cluster.wait(is_sent, what=f"{task} under {section!r}")

    alice = cluster.enroll("alice@example.org")
    alice.delete(alice.upload("old.txt", b"old").file_id)
    cluster.enroll("bob@example.org")
    assert task_errors(cluster) == {}
    reject_updates(cluster, "entry", "purged_at")
    cluster.change("UPDATE account SET closes_at = 1 WHERE email = 'bob@example.org'")
    cluster.pass_time(31 * DAY_S)
    fail_for_minutes(cluster, "old trash", "closed accounts")

    status = admin(cluster, "--status")
    assert "! The maintenance task “old trash” keeps failing. Last error: IntegrityError." in status
    assert "closed accounts: failing since" in status
    count = task_errors(cluster)["old trash"]["error_count"]
    assert count >= 3
    wait_for_alert(section="New:\n", task="old trash")
    wait_for_alert(section="New:\n", task="closed accounts")

    cluster.kill_gateway()
    cluster.start_gateway()
    assert task_errors(cluster)["old trash"]["consecutive_errors"] >= count

    allow_updates(cluster, "entry")
    cluster.run_round("old trash", "closed accounts")
    assert "task_failing" not in warning_codes(cluster)
    recovered = task_errors(cluster)["old trash"]
    assert (recovered["failing_since"], recovered["last_error"]) == (None, "IntegrityError")
    wait_for_alert(section="Resolved:\n", task="old trash")
    alerts = "".join(request.get_data(as_text=True) for request, _ in httpserver.log)
    assert PRIVATE_DETAIL not in status + alerts


@pytest.mark.slow
def test_key_that_one_gateway_cannot_rewrap_is_reported_by_another(make_cluster, postgres_database):
    leader = make_cluster(nodes=0, database=postgres_database, movable=True, **IDLE)
    other = make_cluster(nodes=0, database=postgres_database, start=False, **IDLE)
    shutil.copytree(leader.data / "secrets", other.data / "secrets")
    other.start()
    leader.start_nodes("node1")
    leader.enroll("alice@example.org").upload("notes.txt", b"notes")
    ((wrapped_key,),) = leader.rows("SELECT wrapped_key FROM account")
    leader.change("UPDATE account SET wrapped_key = '00000000' || substr(wrapped_key, 9)")
    fail_for_minutes(leader, "key rewrapping")
    assert "task_failing" in warning_codes(other)

    leader.change(f"UPDATE account SET wrapped_key = '{wrapped_key}'")
    leader.advance(60)
    leader.run_round("key rewrapping")
    assert "task_failing" not in warning_codes(other)
