"""Run every benchmark at its tiny size, so that the commands behind the manual's figures keep working."""

from __future__ import annotations

import os
import re
from pathlib import Path

import pytest

from bench.main import BENCHMARKS
from bench.sizes import MAIN_TABLE, SIZES, get_sizes
from support.processes.installed_programs import NEWER_RCLONE, installed
from support.releases.executable import RELEASE_0_6_0
from support.runs.benchmarks import run_tiny

pytestmark = pytest.mark.slow

# These benchmarks have their own tests. The test for "start" is in tests/executable because it needs the executable.
TESTED_SEPARATELY = {MAIN_TABLE, "crowd", "dav", "s3", "start"}
WITH_BROWSER = {"web", "photos"}
WITHOUT_ROOT = {
    "app-upload",
    "idle",
    "web",
    "export",
    "photos",
    "scale",
    "calls",
    "large",
    "statements",
    "latency",
    "month",
    "restore",
    "search",
    "scans",
}
FIGURE = r"\d[\d,.]*"


def require_root() -> None:
    if os.geteuid():
        pytest.skip("needs root for network namespaces")


@pytest.mark.sample
def test_every_benchmark_has_a_tiny_size() -> None:
    assert set(SIZES) == set(BENCHMARKS)
    for name in BENCHMARKS:
        assert get_sizes(name, is_tiny=True) != get_sizes(name, is_tiny=False), name


@pytest.mark.parametrize("name", sorted(set(BENCHMARKS) - TESTED_SEPARATELY))
def test_benchmark_prints_figures(name: str) -> None:
    if name in WITH_BROWSER:
        installed("chromium")
    if name == "app-upload":
        installed("nextcloudcmd")
    if name == "scans":
        installed("tesseract")
    if name not in WITHOUT_ROOT:
        require_root()
    assert re.search(r"\d\.\d", run_tiny("--only", name))


def test_crowd_benchmark_compares_with_previous_release() -> None:
    require_root()
    installed("caddy")
    installed("ffmpeg")
    table = run_tiny("--only", "crowd")
    for row in ("gateway cores", "node traffic for a slow download", "home nodes"):
        assert re.search(rf"(?m)^\| {row}[^|]*\| {FIGURE} \| {FIGURE} \|", table), table
    assert "| failed or rejected requests | 0 |" in table
    assert "| customers | cores | memory |" in table


def test_crowd_benchmark_runs_two_gateways_on_postgresql() -> None:
    require_root()
    installed("caddy")
    installed("ffmpeg")
    table = run_tiny("--only", "crowd", "--parts", "evening", "--gateways", "2", "--no-baseline")
    for row in ("busiest gateway's cores", "PostgreSQL cores", "PostgreSQL memory, MB"):
        assert re.search(rf"(?m)^\| {row} \| {FIGURE} \|", table), table
    assert "| failed or rejected requests | 0 |" in table
    assert "| customers | cores | memory | PostgreSQL's share |" in table


def test_main_table_has_our_figure_in_every_row_and_compares_with_baseline() -> None:
    require_root()
    for program in ("chromium", "nginx", "curl"):
        installed(program)
    _headings, _rule, *rows = run_tiny("--parts", "near", "zip", "far", "--baseline", RELEASE_0_6_0).splitlines()
    assert re.match(rf"\|[^|]+\| {FIGURE} \|  \|  \| {FIGURE} \| \d+\.\d\d \|", rows[0]), rows[0]
    assert any(row.startswith("| default `serve`: ") for row in rows)
    assert [row for row in rows if not re.match(rf"\|[^|]+\| {FIGURE} \|", row)] == []


def test_webdav_benchmark_compares_with_rclone_server() -> None:
    rclone = Path(installed(NEWER_RCLONE))
    installed("nextcloudcmd")
    figures = run_tiny("--only", "dav", "--no-baseline", "--peers", str(rclone.parent))
    assert "speed relative to rclone serve webdav" in figures
    assert "PostgreSQL, nextcloudcmd upload, 150 ms" in figures
    assert ("speed relative to SeaweedFS" in figures) == any(
        Path(folder, "weed").exists() for folder in (rclone.parent, *os.get_exec_path())
    )


def test_s3_benchmark_measures_uploads_listings_and_deletion() -> None:
    rclone = Path(installed(NEWER_RCLONE))
    figures = run_tiny("--only", "s3", "--peers", str(rclone.parent))
    for row in ("CloudGrpc, rclone upload", "relative to WebDAV", "GET shuffled", "last page", "PostgreSQL, deleting"):
        assert row in figures
    assert ("MinIO, 4 KiB PUT" in figures) == any(
        Path(folder, "minio").exists() for folder in (rclone.parent, *os.get_exec_path())
    )


def test_main_table_includes_peer_figures() -> None:
    require_root()
    peers = os.environ.get("TEST_PEERS")
    if not peers:
        pytest.skip("needs TEST_PEERS: the folder of programs that docs/developing/benchmarks.md installs")
    table = run_tiny("--parts", "peers", "--peers", peers)
    assert re.search(rf"(?m)^\| [^|]+ upload, MiB/s \|  \| {FIGURE} \| {FIGURE} \|", table), table
