"""Test that a home server reports which disk has failed, and doesn't warn about time spent switched off."""

from __future__ import annotations

import json

import pytest

from cloudgrpc.core.clock import DAY_US, ClockReading
from cloudgrpc.gateway.meta.clock import uptime
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json

MOTHER = "mother@example.org"


@pytest.mark.release
def test_notifications_and_status_distinguish_stopped_node_from_failed_disk(make_cluster, tmp_path):
    alerts = {"alerts_emails": json.dumps([MOTHER]), "alerts_delay_s": 0.3}
    cluster = make_cluster(nodes=1, cluster_accepted_copies=2, **alerts)
    disk = tmp_path / "disk2"
    (disk / "node_storage_local2").mkdir(parents=True, mode=0o700)
    (cluster.data / "node_storage_local2").symlink_to(disk / "node_storage_local2")
    cluster.start_node("local2")
    mother = cluster.enroll(MOTHER)
    cluster.kill_gateway()
    cluster.start_gateway(mail_print_codes=False)

    def newest_notice():
        listed = cluster.history.ListNotices(pb.ListNoticesRequest(session_token=mother.token)).notices
        return listed[0].line if listed else ""

    cluster.wait(newest_notice, what="the notice of the unsaved key")
    cluster.kill("local2")
    disk.rename(tmp_path / "unplugged")
    cluster.wait(lambda: "stopped sending new chunks to local2" in cluster.gateway.tail(), what="failed calls")
    cluster.take_offline("local2")
    remedy = "Mount that disk or a replacement at the same path, then run: sudo cloudgrpc setup"
    expected = f"The disk at {disk} (local2) is missing or has failed. {remedy}"
    cluster.wait(lambda: newest_notice().startswith(expected), what="the notice of the disk")
    assert admin_json(cluster, "--status")["warnings"][0] == expected
    assert admin_json(cluster, "--status")["warning_codes"][0] == "offline"

    (tmp_path / "unplugged").rename(disk)
    assert "systemctl restart cloudgrpc-node@local2" in admin_json(cluster, "--status")["warnings"][0]
    assert "healthy again" not in cluster.gateway.tail()


def test_idle_node_detects_unreadable_disk(make_cluster):
    cluster = make_cluster(nodes=1)
    (cluster.data / "node_storage_node1/identity.json").unlink()
    cluster.wait(lambda: "its disk can't be read" in str(admin_json(cluster, "--status")["warnings"]), what="a warning")


@pytest.mark.release
def test_long_power_cut_causes_no_proof_or_email_warnings(make_production):
    cluster = make_production(nodes=2, mail_print_codes=False)
    # This leaves the email for the last link waiting in the queue.
    for _ in range(3):
        admin(cluster, "sign-in-link", MOTHER)
        cluster.run_round("notices")
    assert cluster.rows("SELECT 1 FROM notice")
    cluster.kill("gateway", "node1", "node2")
    cluster.advance(40 * 86400)

    cluster.start_gateway()
    assert "unproven" not in admin_json(cluster, "--status")["warning_codes"]
    cluster.run_round("notices")
    assert not {"jobs_given_up", "mail_waiting"} & set(admin_json(cluster, "--status")["warning_codes"])


def test_ages_count_only_uptime_across_multiple_outages(database):
    today = database.read(now)
    for first_day, last_day in [(-30, -20), (-15, -2)]:
        start = ClockReading(today + last_day * DAY_US, None, 0, was_gateway_off=False, witnesses={})
        database.run(uptime.record_downtime, today + first_day * DAY_US, start)
    assert [database.read(uptime.measure_since, today - days * DAY_US) // DAY_US for days in (1, 10, 40)] == [1, 2, 17]
    assert [
        (today - database.read(uptime.compute_time_before, today, days * DAY_US)) // DAY_US for days in (1, 3, 17)
    ] == [
        1,
        16,
        40,
    ]
