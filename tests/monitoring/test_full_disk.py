"""Tests for starting a gateway and a node on a completely full disk."""

from __future__ import annotations

import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import grpc
import pytest
import requests

from support.clients.admin_cli import admin_json
from support.clients.grpc_user import CALL_S, rejected
from support.processes.installed_programs import installed
from support.processes.program import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

PHOTO = bytes(range(256)) * 1000
MOVE_TO_SMALL_DISK = 'cd "$0"; mount -t tmpfs -o size=64m tmpfs "$0"; cp -a . "$0"; echo; exec cat'


@contextmanager
def small_disk(cluster: LocalCluster) -> Iterator[Path]:
    """Move a stopped cluster's data to a small disk, and yield a path to that disk.

    The disk is only mounted for the cluster's own processes.
    """
    command = [installed("unshare"), "--mount", "sh", "-ec", MOVE_TO_SMALL_DISK, str(cluster.data)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        for program in cluster.programs.values():
            program.prefix = [installed("nsenter"), f"--mount=/proc/{holder.pid}/ns/mnt"]
        yield Path(f"/proc/{holder.pid}/root{cluster.data}")


def fill(filler: Path) -> None:
    with suppress(OSError), filler.open("ab", buffering=0) as file:
        while file.write(bytes(1 << 20)):
            pass


def start(cluster: LocalCluster) -> None:
    for name, port in (("gateway", cluster.port), ("node1", cluster.node_port("node1"))):
        cluster.programs[name].start()
        cluster.wait_ready(cluster.programs[name], port)


@pytest.mark.parametrize("ending", ["stop", pytest.param("kill", marks=pytest.mark.release)])
def test_gateway_on_full_disk_starts_alerts_serves_downloads_and_recovers(make_cluster, httpserver, ending):
    httpserver.expect_request("/topic").respond_with_data("")
    alerts = {"alerts_webhook_url": httpserver.url_for("/topic"), "alerts_delay_s": 0.3}
    settings = {"cluster_accepted_copies": 1, "node_disk_reserve_mb": 0, "web_port": free_port()}
    cluster = make_cluster(nodes=1, **settings, **alerts)
    anna = cluster.enroll("anna@example.org")
    file_id = anna.upload("photo.bin", PHOTO).file_id
    link = anna.link(file_id).url
    cluster.stop_gateway()
    cluster.stop("node1")

    def alerts_sent() -> str:
        return "".join(request.get_data(as_text=True) for request, _ in httpserver.log)

    def downloads() -> bool:
        with suppress(grpc.RpcError):
            return anna.download(file_id) == PHOTO
        return False

    def uploads() -> bool:
        with suppress(grpc.RpcError):
            return bool(anna.upload("later.bin", PHOTO[::-1]))
        return False

    with small_disk(cluster) as disk:
        if ending == "kill":
            start(cluster)
            cluster.wait_joined("node1")
            cluster.kill("gateway", "node1")
        fill(disk / "filler")
        start(cluster)

        assert "own disk is full" in cluster.gateway.err.read_text()
        cluster.wait(lambda: "own disk is full" in alerts_sent(), what="the alert")
        status = admin_json(cluster, "--status")
        assert (status["state"], status["warning_codes"][0]) == ("disk_low", "disk_low.full")
        cluster.wait(downloads, what="a download")
        assert requests.get(link, timeout=CALL_S).ok
        assert requests.get(f"{link}?download=1", timeout=CALL_S).content == PHOTO
        if ending == "stop":
            with rejected("UNAVAILABLE", "database_unavailable"):
                anna.mkdir("holidays")

        (disk / "filler").unlink()
        cluster.wait(uploads, what="an upload")
        cluster.wait((disk / "metadata.sqlite3-shm").exists, what="a database that other programs can open")
        cluster.wait(lambda: admin_json(cluster, "--status")["state"] == "healthy", what="health")
        assert downloads()
