"""Test a cluster of real processes whose clock is temporarily 35 days ahead."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import cli, config
from cloudgrpc.client.session import SessionStore, SignIn, config_folder
from cloudgrpc.errors import ClockDiffers
from cloudgrpc.host.doctor import checks_database
from support.clients.admin_cli import admin, admin_json
from support.faults.backdating import move_postgres_clock
from support.faults.wrong_clock import AHEAD, wait_for_clock_checks

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_clock_temporarily_ahead_deletes_nothing_and_blocks_nothing(
    make_cluster: Callable[..., LocalCluster],
    request: pytest.FixtureRequest,
    engine: str,
    capsys: pytest.CaptureFixture[str],
) -> None:
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    cluster = make_cluster(
        start=False, movable=not database, database=database, upkeep_round_s=0.1, cluster_write_quorum=1
    )

    def set_clock(ahead: timedelta) -> None:
        if database:  # only the database's clock is wrong
            move_postgres_clock(cluster, ahead.total_seconds())
        else:
            cluster.set_wrong_clock(ahead)

    set_clock(timedelta())
    cluster.start_gateway()
    cluster.start_nodes("node1")
    alice = cluster.enroll("alice@example.org")
    alice.mkdir("shared")
    alice.delete(alice.upload("trashed", b"").file_id)
    trash = "SELECT name FROM entry WHERE trashed_at IS NOT NULL"

    set_clock(AHEAD)
    wait_for_clock_checks(cluster, 3)
    assert cluster.rows(trash) == [("trashed",)]
    cluster.wait(lambda: not admin_json(cluster, "clock")["confirmed"])
    assert "! Expired items aren't being deleted" in admin(cluster, "--status")
    recent = admin(cluster, "--events", "--since", "1h")
    assert "jumped forward 35 days" in recent
    assert "signed up" not in recent
    settings = config.load(environment=cluster.environment(data_folder=cluster.data), folder=cluster.logs)
    assert any(
        finding.status == "wrong" and "jumped forward 35 days" in finding.words
        for finding in checks_database.run_checks(settings)
    )

    new_session = cluster.login(alice.email)
    SessionStore(config_folder()).remember(cluster.address, SignIn(new_session.email, new_session.token))
    shell = ["shell", "--gateway", cluster.address]
    assert cli.run([*shell, "find", "--newer", "1h"]) == 0
    assert "shared" not in capsys.readouterr().out
    assert cli.run([*shell, "share", "bob@example.org", "shared", "--until", "1h"]) == 0
    remaining = datetime.fromisoformat(new_session.shares()[0].until) - AHEAD - datetime.now(UTC)
    assert timedelta(minutes=50) < remaining <= timedelta(hours=1)
    cluster.wait(lambda: cluster.rows("SELECT last_heartbeat_at FROM node")[0][0] > (time.time() + 86400) * 1e6)
    cluster.kill("node1")

    set_clock(timedelta())
    cluster.wait(lambda: admin_json(cluster, "clock")["confirmed"] and not cluster.online(), what="node1 offline")
    assert alice.storage().success
    cluster.send_code(alice.email)

    set_clock(AHEAD)
    cluster.wait(lambda: not admin_json(cluster, "clock")["confirmed"])
    admin(cluster, "clock", "--confirm", "--yes", exit_code=ClockDiffers.exit_code)
    assert cluster.rows(trash)
    admin(cluster, "clock", "--confirm", "--force", "--yes")
    cluster.wait(lambda: not cluster.rows(trash), what="the trash expiring")
