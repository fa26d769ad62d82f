"""Tests for a gateway, a node and PostgreSQL on a completely full disk."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import grpc
import pytest
import requests

from support.clients.admin_cli import admin, admin_args, admin_json, warning_codes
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


@contextmanager
def mounted(options: str) -> Iterator[Path]:
    """Yield a small disk that every process and user can reach."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        subprocess.run([installed("mount"), "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
        try:
            yield Path(folder)
        finally:
            subprocess.run([installed("umount"), "--lazy", folder], check=True)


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


def test_status_reports_full_server_disk_and_lack_of_inodes_while_node_has_space(make_cluster, tmp_path):
    cluster = make_cluster(nodes=0, start=False, cluster_accepted_copies=1)
    with mounted("size=64m,nr_inodes=2000") as disk:
        cluster.data = disk / "data"
        cluster.start_gateway()
        shutil.copytree(cluster.data / "secrets", tmp_path / "node/secrets")
        cluster.start_node("node1", data=tmp_path / "node")
        cluster.wait(lambda: admin_json(cluster, "--status")["can_write"], what="a writable node")

        fill(disk / "filler")
        status = admin_json(cluster, "--status")
        assert (status["state"], status["can_write"], status["health"]) == ("disk_low", False, 0)

        (disk / "filler").unlink()
        with suppress(OSError):
            for number in range(2000):
                (disk / str(number)).touch()
        assert "disk_low.inodes" in warning_codes(cluster)
        # SQLite needs no new files, so most uploads still work.
        cluster.wait(lambda: admin_json(cluster, "--status")["can_write"], what="a writable server")
        cluster.stop_gateway()


def test_full_postgres_disk_is_alerted_until_it_has_space(make_production, postgres, httpserver):
    httpserver.expect_request("/topic").respond_with_data("")
    database = postgres.fresh_database()
    with mounted("size=64m") as disk:
        (disk / "pages").mkdir()
        os.chown(disk / "pages", Path(f"/proc/{postgres.pid}").stat().st_uid, -1)
        postgres.move_to(database, disk / "pages")
        cluster = make_production(database=database, alerts_webhook_url=httpserver.url_for("/topic"))
        anna = cluster.enroll("anna@example.org")
        fill(disk / "filler")
        for number in range(40):
            with suppress(grpc.RpcError):
                anna.upload(f"{number:0200}", b"notes")

        def alerts_sent():
            cluster.pass_time(60)
            return "".join(request.get_data(as_text=True) for request, _ in httpserver.log)

        cluster.wait(lambda: "PostgreSQL can't write to its disk" in alerts_sent(), what="the alert")
        cluster.pass_time(600)
        status = admin_json(cluster, "--status")
        assert (status["state"], status["warning_codes"][0]) == ("no_writes", "database_fails.writes")

        (disk / "filler").unlink()
        cluster.pass_time(61)
        assert admin_json(cluster, "--status")["can_write"]
        anna.upload("later", b"notes")
        cluster.stop_gateway()
        postgres.drop(database)


@pytest.mark.parametrize("accepted_copies", [0, 2])
def test_second_disk_that_other_files_fill_stops_uploads_and_lack_of_inodes_is_named(
    make_cluster, tmp_path, accepted_copies
):
    settings = {"cluster_accepted_copies": accepted_copies, "drive_shared_space": True, "drive_new_account_mb": 0}
    cluster = make_cluster(nodes=0, node_disk_reserve_mb=0, node_disk_grows=False, **settings)
    with mounted("size=64m,nr_inodes=2000") as disk:
        cluster.start_node("node1", capacity_gb=0.05)
        shutil.copytree(cluster.data / "secrets", disk / "data/secrets")
        cluster.start_node("node2", capacity_gb=0.05, data=disk / "data")
        anna = cluster.enroll("anna@example.org")
        anna.upload("first", PHOTO)

        def uploads_stop():
            try:
                anna.upload("second", os.urandom(1 << 20))
            except grpc.RpcError:
                return True
            return False

        fill(disk / "filler")
        assert uploads_stop()
        cluster.wait(lambda: cluster.rows("SELECT 1 FROM node WHERE capacity_bytes < 1000000"), what="a heartbeat")
        assert uploads_stop()
        assert cluster.used_bytes(anna.email)[0] < 10 << 20
        assert "too_small" not in warning_codes(cluster)
        (tmp_path / "Old").mkdir()
        (tmp_path / "Old/film").write_bytes(bytes(2 << 20))
        forecast = cluster.run(*admin_args(cluster, "import", tmp_path / "Old", "--to", anna.email, "--dry-run"))
        assert "isn't enough space on the nodes" in forecast.stdout

        (disk / "filler").unlink()
        with suppress(OSError):
            for number in range(2000):
                (disk / str(number)).touch()
        cluster.wait(lambda: "run out of inodes" in admin(cluster, "--nodes"), what="the reason")
        assert uploads_stop()
        cluster.stop("node2")
