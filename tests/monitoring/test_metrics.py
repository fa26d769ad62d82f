"""Tests for the gateway's and nodes' HTTP endpoints (metrics and health checks) and the Grafana dashboard."""

from __future__ import annotations

import asyncio
import json
import re
import threading
from pathlib import Path
from typing import TYPE_CHECKING, Any

import grpc
import pytest
import requests
from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from cloudgrpc import __version__, config
from cloudgrpc.common.system.meters import ProcessMetrics
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.gateway.actions.monitoring import readiness
from cloudgrpc.gateway.actions.monitoring.cluster_totals import ClusterTotalsReader
from cloudgrpc.gateway.actions.monitoring.overview import StatusCollector
from cloudgrpc.gateway.actions.monitoring.readiness import ReadinessCheck
from cloudgrpc.gateway.actions.nodes.certificate_expiry import CertificateExpiry
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.api.http import metrics
from cloudgrpc.gateway.api.http.metrics import GatewayMetrics
from cloudgrpc.gateway.meta import db, schema
from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
from cloudgrpc.gateway.process.registry import ComponentRegistry
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.file_transfers import content
from support.clients.grpc_user import CALL_S
from support.clusters.cluster import LocalCluster
from support.docs.manual import PAGES
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.clients.grpc_user import GrpcUser

DASHBOARD = Path(__file__).parents[2] / "scripts" / "grafana-dashboard.json"
METRIC = re.compile(r"\b(?:cloudgrpc|process)_[a-z_]+\b")
MIB = 1 << 20
# Metrics that the Grafana dashboard does not show.
NOT_ON_DASHBOARD = {
    # The dashboard shows `revenue` instead, which reports the same figure per currency.
    "cloudgrpc_revenue_xaf",
    "cloudgrpc_request_seconds",  # the dashboard shows its buckets, sum and count instead
}

QUEUE = "cloudgrpc_database_queue,lane=read"

Figures = dict[str, float]  # the values from one scrape, keyed by Prometheus metric name and labels


class MetricsCluster:
    """A cluster whose gateway and nodes serve HTTP."""

    def __init__(self, folder: Path) -> None:
        self.port = free_port()
        self.cluster = LocalCluster(folder, nodes=0, capacity_gb=100, http_port=self.port)
        self.node_ports = {name: free_port() for name in ("node1", "node2")}

    def start(self) -> MetricsCluster:
        self.cluster.start()
        for name, port in self.node_ports.items():
            self.cluster.start_node(name, ready=False, node_http_port=port)
        self.cluster.wait(lambda: self.cluster.online() == list(self.node_ports), what="both nodes online")
        return self

    def get(self, path: str, node: str = "") -> requests.Response:
        port = self.node_ports[node] if node else self.port
        return requests.get(f"http://{HOST}:{port}{path}", timeout=CALL_S)

    def scrape(self, node: str = "") -> Figures:
        return parse_metrics(self.get("/metrics", node).text)

    def status(self) -> pb.SystemStatusResponse:
        request = pb.SystemStatusRequest(admin_key=admin_key(self.cluster))
        return self.cluster.admin.GetSystemStatus(request, timeout=CALL_S)


def parse_metrics(text: str) -> Figures:
    """Parse metrics, failing if they aren't in the Prometheus format."""
    return {
        sample.name + "".join(f",{name}={value}" for name, value in sorted(sample.labels.items())): sample.value
        for family in text_string_to_metric_families(text)
        for sample in family.samples
    }


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[MetricsCluster]:
    site = MetricsCluster(tmp_path_factory.mktemp("metrics"))
    try:
        yield site.start()
    finally:
        site.cluster.close()


@pytest.fixture(scope="module")
def alice(site: MetricsCluster) -> GrpcUser:
    return site.cluster.enroll("alice@example.org")


def test_requests_are_counted_by_method_and_status(site: MetricsCluster, alice: GrpcUser) -> None:
    def count(code: str) -> float:
        return site.scrape().get(f"cloudgrpc_requests_total,code={code},method=cloudstorage.FileService/DeleteFile", 0)

    done, missing = count("OK"), count("NOT_FOUND")
    file_id = alice.upload("once", b"x").file_id
    alice.delete(file_id, permanent=True)
    for _ in range(2):
        with pytest.raises(grpc.RpcError):
            alice.delete(file_id)
    assert (count("OK"), count("NOT_FOUND")) == (done + 1, missing + 2)
    scraped = site.scrape()
    assert scraped["cloudgrpc_request_seconds_count,method=cloudstorage.FileService/DeleteFile"] >= 3


def test_cancelled_request_is_counted_as_cancelled(site: MetricsCluster, alice: GrpcUser) -> None:
    cancelled = "cloudgrpc_requests_total,code=CANCELLED,method=cloudstorage.FileService/DownloadFile"
    before = site.scrape().get(cancelled, 0)
    file_id = alice.upload("long", bytes(8 * MIB)).file_id
    request = pb.DownloadFileRequest(session_token=alice.token, file_id=file_id)
    stream = site.cluster.files.DownloadFile(request, timeout=CALL_S)
    next(stream)
    stream.cancel()
    site.cluster.wait(lambda: site.scrape().get(cancelled, 0) == before + 1, what="the call is counted")


def test_unknown_methods_do_not_create_new_labels(site: MetricsCluster) -> None:
    for number in range(3):
        call: Any = site.cluster.channel.unary_unary(f"/made.Up/Name{number}")
        with pytest.raises(grpc.RpcError):
            call(b"", timeout=CALL_S)
    scraped = site.scrape()
    assert scraped["cloudgrpc_requests_total,code=UNIMPLEMENTED,method=other"] == 3
    assert not any("made.Up" in name for name in scraped)


def test_uploaded_and_downloaded_bytes_are_counted(site: MetricsCluster, alice: GrpcUser) -> None:
    names = [f"cloudgrpc_transferred_bytes_total,direction={direction}" for direction in ("in", "out")]
    before = site.scrape()
    file_id = alice.upload("counted", bytes(2 * MIB + 7)).file_id
    for _ in range(2):
        alice.download(file_id)
    after = site.scrape()
    assert [after[name] - before[name] for name in names] == [2 * MIB + 7, 2 * (2 * MIB + 7)]


def test_node_reports_transfer_and_disk_metrics(site: MetricsCluster, alice: GrpcUser) -> None:
    before = {node: site.scrape(node) for node in site.node_ports}
    file_id = alice.upload("on disks", content(MIB + 3)).file_id
    alice.download(file_id)
    after = {node: site.scrape(node) for node in site.node_ports}

    def grown(name: str) -> list[float]:
        return [after[node][name] - before[node][name] for node in site.node_ports]

    assert grown("cloudgrpc_transferred_bytes_total,direction=in") == [MIB + 3 + TAG_BYTES] * 2
    assert sum(grown("cloudgrpc_transferred_bytes_total,direction=out")) == MIB + 3 + TAG_BYTES
    assert grown("cloudgrpc_disk_used_bytes") == [MIB + 3 + TAG_BYTES] * 2
    assert grown("cloudgrpc_disk_chunks") == [1, 1]
    for scraped in after.values():
        assert scraped["cloudgrpc_disk_capacity_bytes"] == 100 << 30
        assert scraped["cloudgrpc_disk_free_bytes"] > 0
        assert (scraped["cloudgrpc_disk_read_only"], scraped["cloudgrpc_disk_quarantined_chunks"]) == (0, 0)
        assert scraped[f"cloudgrpc_build_info,version={__version__}"] == 1


def test_gateway_records_metrics_address_of_each_node(site: MetricsCluster) -> None:
    rows = dict(site.cluster.rows("SELECT node_id, metrics_address FROM node"))
    assert rows == {node: f"{HOST}:{port}" for node, port in site.node_ports.items()}


def wait_for_readiness(site: MetricsCluster, status: int, expected: dict[str, object], node: str = "") -> None:
    def is_told() -> bool:
        response = site.get("/readyz", node)
        return (response.status_code, response.json()) == (status, expected)

    site.cluster.wait(is_told, what=f"{status} {expected}")


@pytest.mark.parametrize("node", ["", "node1"])
def test_liveness_and_readiness_endpoints(site: MetricsCluster, node: str) -> None:
    assert site.get("/healthz", node).text == "ok\n"
    wait_for_readiness(site, 200, {"ready": True, "troubles": [], "version": __version__}, node)
    assert site.get("/nothing", node).status_code == 404
    assert requests.post(site.get("/metrics", node).url, timeout=CALL_S).status_code == 405


def test_the_manual_lists_exactly_the_metrics_that_gateway_and_node_report(site: MetricsCluster) -> None:
    text = site.get("/metrics").text + site.get("/metrics", "node1").text
    table = PAGES["docs/running/monitoring.md"].partition("\n## Metrics\n")[2]
    assert set(re.findall(r"(?m)^\| `(\w+)`", table)) == set(re.findall(r"(?m)^# TYPE cloudgrpc_(\S+)", text))


def test_dashboard_queries_match_exported_metrics(site: MetricsCluster) -> None:
    text = site.get("/metrics").text + site.get("/metrics", "node1").text
    exported = set(re.findall(r"^# TYPE (\S+)", text, re.MULTILINE))
    parts = {f"{name}{end}" for name in exported for end in ("_bucket", "_sum", "_count")}
    queried = {
        name
        for panel in json.loads(DASHBOARD.read_text(encoding="utf-8"))["panels"]
        for target in panel.get("targets", [])
        for name in METRIC.findall(target["expr"])
    }
    assert queried
    assert not queried - exported - parts
    not_shown = {name for name in exported if name.startswith("cloudgrpc")} - queried
    assert not_shown <= NOT_ON_DASHBOARD, "what there is can be seen"


def test_scrape_reports_database_down_and_still_returns_other_metrics(tmp_path: Path) -> None:
    async def scrape() -> Figures:
        figures = make_gateway_metrics(tmp_path)
        figures._db.close()
        await figures.refresh()
        assert not (await figures.look()).can_answer
        return parse_metrics(generate_latest(figures.registry).decode())

    scraped = asyncio.run(scrape())
    assert scraped["cloudgrpc_database_up"] == 0
    assert scraped["cloudgrpc_database_threads,lane=read"] == 4
    assert "process_resident_memory_bytes" in scraped
    assert not [name for name in scraped if name.startswith(("cloudgrpc_chunks", "cloudgrpc_accounts"))]


def test_hanging_database_does_not_block_scrape(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(metrics, "PATIENCE_S", 0.1)
    monkeypatch.setattr(readiness, "PATIENCE_S", 0.1)
    release = threading.Event()

    async def scrape(figures: GatewayMetrics) -> Figures:
        await figures.refresh()
        return parse_metrics(generate_latest(figures.registry).decode())

    async def scrapes() -> list[Figures]:
        figures = make_gateway_metrics(tmp_path)
        hanging = [asyncio.create_task(figures._db.read(release.wait, CALL_S)) for _ in range(db.SQLITE_READER_THREADS)]
        async with asyncio.timeout(CALL_S):
            while figures._db.lanes["read"].busy < db.SQLITE_READER_THREADS:
                await asyncio.sleep(0.001)
        results = [await scrape(figures) for _ in range(2)]
        release.set()
        await asyncio.gather(*hanging)
        async with asyncio.timeout(CALL_S):  # a busy machine may need longer than the short timeout set above
            while (last := await scrape(figures))["cloudgrpc_database_up"] == 0 or last[QUEUE] > 0:
                pass
        await figures.close()
        figures._db.close()
        return results

    first, second = asyncio.run(scrapes())
    assert [result["cloudgrpc_database_up"] for result in (first, second)] == [0, 0]
    assert first["cloudgrpc_database_busy_threads,lane=read"] == db.SQLITE_READER_THREADS
    # Only two reads are queued: one for the metrics and one for readiness. The second scrape reuses them.
    assert second[QUEUE] == 2


def make_gateway_metrics(folder: Path) -> GatewayMetrics:
    """Return the metrics of a gateway with an empty database, without starting a server."""
    database = db.open_database(config.Database(), folder)
    database.call(schema.migrate)
    cluster_id = database.call(schema.cluster_id)

    def connect(_node: object) -> None:
        raise AssertionError("there is no node")

    nodes = NodeRegistry(database, config.Cluster(), cluster_id, NodeStats(), connect)  # type: ignore[arg-type]
    overviews = StatusCollector(
        database,
        nodes,
        ClusterTotalsReader(database, config.Cluster()),
        OvercommitPolicy(1, 2, 4.0),
        get_warnings=ComponentRegistry().get_warnings,
        certificate_expiry=CertificateExpiry(database, list),
        is_key_unsaved=lambda: False,
        settings=config.Database(),
        configured_site=SiteSettings(),
    )
    return GatewayMetrics(ProcessMetrics(), database, overviews, ReadinessCheck(nodes, list), {})


# Compare every source that reports the same figures. This test must run last, because it stops a node.


def test_status_and_metrics_match_recount_after_changes_and_node_failure(site: MetricsCluster, alice: GrpcUser) -> None:
    bob = site.cluster.enroll("bob@example.org")
    for number in range(4):
        bob.upload(f"f{number}", bytes(1000 + number))
    bob.upload("f0", b"second version")
    bob.delete(bob.upload("trashed", b"12345").file_id)
    folder = bob.mkdir("folder")
    bob.upload("inner", bytes(5 * MIB), folder=folder)
    bob.delete(bob.upload("purged", b"123").file_id, permanent=True)
    bob.begin("resting", 77)
    site.cluster.wait(lambda: find_mismatches(site) == [], what="agreement")
    site.cluster.take_offline("node2")
    troubles = ["Nothing can be stored: only 1 of the 2 required nodes can accept new chunks."]
    wait_for_readiness(site, 503, {"ready": False, "troubles": troubles, "version": __version__})
    alice.delete(alice.upload("meanwhile", b"").file_id)
    site.cluster.wait(lambda: find_mismatches(site) == [], what="agreement after a node went")
    assert site.status().chunks.missing > 5
    assert site.get("/healthz").status_code == 200


def find_mismatches(site: MetricsCluster) -> list[str]:
    """Return the figures that differ between the status, the metrics and a recount."""
    recounted = recount(site)
    status, scraped = site.status(), site.scrape()
    by_status = {
        "chunks,state=whole": status.chunks.whole,
        "chunks,state=missing": status.chunks.missing,
        "chunks,state=lost": status.chunks.lost,
        "copies_missing": status.chunks.copies_missing,
        "copies_missing_bytes": status.chunks.bytes_missing,
        "unsealed_chunks": status.chunks.unsealed,
        "unsealed_bytes": status.chunks.bytes_unsealed,
        "compression_saved_bytes": status.disk.saved_bytes,
        "files": status.total_files,
        "accounts": status.total_users,
        "sessions": status.sessions,
        "uploads": status.uploads,
        "used_bytes": status.global_used_bytes,
        "allocated_bytes": status.global_allocated_bytes,
        "capacity_bytes": status.global_capacity_bytes,
        "nodes,state=online": status.online_nodes,
    }
    return [
        f"{name}: {by_status[name]}, {scraped[f'cloudgrpc_{name}']}, {value}"
        for name, value in recounted.items()
        if not by_status[name] == scraped[f"cloudgrpc_{name}"] == value
    ]


def recount(site: MetricsCluster) -> Figures:
    rows = site.cluster.rows
    online = site.cluster.online()
    copies = rows("SELECT chunk_id, node_id FROM copy WHERE state = 'good'")
    online_copies: dict[str, int] = {}
    for chunk_id, node_id in copies:
        online_copies[chunk_id] = online_copies.get(chunk_id, 0) + (node_id in online)
    needed = dict(rows("SELECT chunk_id, length FROM chunk WHERE chunk_id IN (SELECT chunk_id FROM extent)"))
    lacking = {chunk_id: 2 - online_copies[chunk_id] for chunk_id in needed if online_copies.get(chunk_id, 2) < 2}
    unsealed = needed.keys() & {chunk_id for (chunk_id,) in rows("SELECT chunk_id FROM chunk WHERE NOT is_sealed")}
    saved = dict(rows("SELECT chunk_id, saved_bytes FROM chunk"))
    parents = dict(rows("SELECT entry_id, parent_id FROM entry"))
    roots = {root_id for (root_id,) in rows("SELECT root_id FROM account")}

    def is_live(entry_id: str) -> bool:
        return entry_id in roots or (parents[entry_id] is not None and is_live(parents[entry_id]))

    return {
        "chunks,state=whole": sum(online_copies.get(chunk_id, 0) >= 2 for chunk_id in needed),
        "chunks,state=missing": len(lacking),
        "chunks,state=lost": sum(chunk_id not in online_copies for chunk_id in needed),
        "copies_missing": sum(lacking.values()),
        "copies_missing_bytes": sum(needed[chunk_id] * copies for chunk_id, copies in lacking.items()),
        "unsealed_chunks": len(unsealed),
        "unsealed_bytes": sum(needed[chunk_id] for chunk_id in unsealed),
        "compression_saved_bytes": sum(saved[chunk_id] for chunk_id, _ in copies if chunk_id in needed),
        "files": sum(is_live(entry_id) for (entry_id,) in rows("SELECT entry_id FROM entry WHERE kind = 'file'")),
        "accounts": len(roots),
        "sessions": len(rows("SELECT session_id FROM session")),
        "uploads": len(rows("SELECT upload_id FROM upload WHERE state = 'open'")),
        "used_bytes": sum(used for (used,) in rows("SELECT used_bytes FROM account")),
        "allocated_bytes": sum(quota for (quota,) in rows("SELECT quota_bytes FROM account")),
        "capacity_bytes": sum(capacity for (capacity,) in rows("SELECT capacity_bytes FROM node")),
        "nodes,state=online": len(online),
    }
