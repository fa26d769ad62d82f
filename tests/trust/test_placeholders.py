"""Tests for starting a gateway with placeholder secrets, as left by an admin who copied a template."""

from __future__ import annotations

from contextlib import closing

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

PLACEHOLDER = "your_secure_admin_key_here"
BEHIND_PROXY = {"gateway_behind_proxy": True}


@pytest.fixture
def drive(tmp_path):
    with closing(LocalCluster(tmp_path, nodes=0, cluster_allow_plaintext=True, **IDLE)) as cluster:
        yield cluster


def placeholder_warnings(cluster, key):
    status = cluster.admin.GetSystemStatus(pb.SystemStatusRequest(admin_key=key), timeout=CALL_S, wait_for_ready=True)
    return {warning.kind for warning in status.concerns if "placeholder" in warning.kind}


def test_new_public_server_rejects_placeholder_until_it_is_replaced(drive):
    # An existing installation is allowed to start with placeholders. So each rejection also proves that the previous
    # attempt didn't make the server count as one.
    public_settings = [{"gateway_host": "0.0.0.0"}, {"web_host": "0.0.0.0", "web_port": free_port()}, BEHIND_PROXY]
    for reachable in public_settings:
        result = drive.run("gateway", "--data-dir", str(drive.data), timeout_s=60, admin_key=PLACEHOLDER, **reachable)
        assert result.returncode == Exit.USAGE, result.stderr
        assert "The admin key is a placeholder" in result.stderr
        assert "ADMIN_KEY" in result.stderr

    drive.start_gateway(**BEHIND_PROXY)
    assert placeholder_warnings(drive, admin_key(drive)) == set()


def test_existing_server_with_placeholders_runs_and_alerts_admin(drive, httpserver):
    # A server that's only reachable from this machine is allowed to start with placeholders.
    secrets = {
        "admin_key": PLACEHOLDER,
        "cluster_secret": "change-me-cluster-secret",
        "gateway_digest_key": "YOUR_DIGEST_KEY_HERE",
    }
    drive.start_gateway(**secrets)
    assert "The admin key is a placeholder" in drive.gateway.tail()
    drive.stop_gateway()

    httpserver.expect_request("/alerts").respond_with_data("")
    alerts = {"alerts_webhook_url": httpserver.url_for("/alerts"), "alerts_delay_s": 0.3, "upkeep_round_s": 0.3}
    drive.start_gateway(**secrets, **alerts, **BEHIND_PROXY)
    assert placeholder_warnings(drive, PLACEHOLDER) == {
        "placeholder_admin_key",
        "placeholder_cluster_secret",
        "placeholder_digest_key",
    }

    def alerted():
        return "".join(request.get_data(as_text=True) for request, _ in httpserver.log)

    drive.wait(lambda: "The admin key is a placeholder" in alerted(), what="the alert")
    assert "Remove ADMIN_KEY" in alerted()
    assert PLACEHOLDER not in alerted()


def test_doctor_reports_placeholder(drive):
    result = drive.run("doctor", "--data-dir", str(drive.data), admin_key=PLACEHOLDER)
    assert "The admin key is a placeholder" in " ".join(result.stdout.split())
