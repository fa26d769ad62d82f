"""Compare `admin import` and `export` with `cp -a` on the same photos, and time exporting many small files."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

import psutil

from bench import ops
from bench.web import WebBenchResult
from cloudgrpc.common.network.rpc import BATCH_FILES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import small_file
from support.files import media_files

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from bench.ops import TransferBenchmark
    from support.clusters.cluster import LocalCluster

MB = 1_000_000
FOLDER_FILES = 1000
SAMPLE_INTERVAL_S = 0.1
PREVIEWS_TIMEOUT_S = 900


class ExportBenchRun(NamedTuple):
    seconds: float
    peak_bytes: int


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    with ops.running(disk / "photos") as bench:
        figures = [*measure_photos(bench, options.files)]
    with ops.running(disk / "many") as bench:
        return [*figures, *measure_many_files(bench, options.rows)]


def measure_photos(bench: TransferBenchmark, count: int) -> Iterator[WebBenchResult]:
    """Copy, import and export camera photos.

    Each command reads from the page cache, and its time includes flushing to disk.
    """
    cluster = bench.cluster
    source = cluster.folder / "Camera"
    source.mkdir()
    photo = media_files.jpeg(size=media_files.CAMERA_SIZE, grain=media_files.CAMERA_GRAIN)
    for number in range(count):
        # Append random bytes to prevent deduplication.
        (source / f"IMG_{number:05}.jpg").write_bytes(photo + os.urandom(16))
    size_mb = count * len(photo) / MB

    copied = _time_command(cluster, "cp", "-a", source, cluster.folder / "copied")
    runs = {"import": _time_cli(cluster, "admin", "import", source, "--to", bench.user.email, "--yes")}
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"), PREVIEWS_TIMEOUT_S)
    runs["export"] = _time_cli(cluster, "export", cluster.folder / "running", "--yes")
    _time_cli(cluster, "admin", "backups", "--now")
    runs["export --from"] = _time_cli(cluster, "export", cluster.folder / "disks", "--from", cluster.data, "--yes")

    yield WebBenchResult(f"cp -a of {count} photos, {size_mb:,.0f} MB: MB/s", size_mb / copied.seconds)
    for name, run in runs.items():
        target = 0.25 if name == "import" else 0.5
        yield WebBenchResult(f"{name}: MB/s", size_mb / run.seconds)
        yield WebBenchResult(f"{name}: speed relative to cp -a", copied.seconds / run.seconds, minimum=target)


def measure_many_files(bench: TransferBenchmark, count: int) -> Iterator[WebBenchResult]:
    """Export many copies of a folder of small files, then export again with nothing changed."""
    cluster = bench.cluster
    user = bench.user
    folder = user.mkdir("0")
    files = [small_file(f"note-{number}", os.urandom(100), folder=folder) for number in range(min(count, FOLDER_FILES))]
    for start in range(0, len(files), BATCH_FILES):
        user.upload_small(*files[start : start + BATCH_FILES])
    folder_count = count // len(files)
    exported_count = folder_count * len(files)
    for number in range(1, folder_count):
        cluster.files.CopyFile(pb.CopyFileRequest(session_token=user.token, file_id=folder, new_name=str(number)))

    first = _time_cli(cluster, "export", cluster.folder / "out", "--yes")
    unchanged = _time_cli(cluster, "export", cluster.folder / "out", "--yes")
    yield WebBenchResult(f"first export of {exported_count:,} small files: s", first.seconds)
    yield WebBenchResult(
        "second export, with nothing changed: s", unchanged.seconds, maximum=60 * max(1, exported_count / 100_000)
    )
    yield WebBenchResult(
        "peak memory across both exports: MB", max(first.peak_bytes, unchanged.peak_bytes) / MB, maximum=300
    )


def _time_cli(cluster: LocalCluster, role: str, *words: str | Path) -> ExportBenchRun:
    return _time_command(cluster, sys.executable, "-m", "cloudgrpc", role, "--data-dir", cluster.data, *words)


def _time_command(cluster: LocalCluster, *command: str | Path) -> ExportBenchRun:
    """Time a command, including flushing its files to disk."""
    os.sync()
    began = time.monotonic()
    peak_bytes = 0
    with subprocess.Popen(command, cwd=cluster.logs, env=cluster.environment(), stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak_bytes = max(peak_bytes, psutil.Process(process.pid).memory_info().rss)
            with suppress(subprocess.TimeoutExpired):
                process.wait(SAMPLE_INTERVAL_S)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    os.sync()
    return ExportBenchRun(time.monotonic() - began, peak_bytes)
