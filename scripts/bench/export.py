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
from bench.web import Figure
from cloudgrpc.network.rpc import BATCH_FILES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import media_files
from support.clients.grpc_user import small_file

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from bench.ops import Bench
    from support.cluster import Cluster

MB = 1_000_000
FOLDER_FILES = 1000
SAMPLE_INTERVAL_S = 0.1
PREVIEWS_S = 900


class Run(NamedTuple):
    seconds: float
    peak_bytes: int


def measure(disk: Path, options: argparse.Namespace) -> list[Figure]:
    with ops.running(disk / "photos") as bench:
        figures = [*photos(bench, options.files)]
    with ops.running(disk / "many") as bench:
        return [*figures, *many_files(bench, options.rows)]


def photos(bench: Bench, count: int) -> Iterator[Figure]:
    """Copy, import and export camera photos.

    Each command reads from the page cache, and its time includes flushing to disk.
    """
    cluster = bench.cluster
    source = cluster.folder / "Camera"
    source.mkdir()
    photo = media_files.jpeg(size=media_files.CAMERA, grain=media_files.CAMERA_GRAIN)
    for number in range(count):
        # Append random bytes to prevent deduplication.
        (source / f"IMG_{number:05}.jpg").write_bytes(photo + os.urandom(16))
    size_mb = count * len(photo) / MB

    copied = _timed(cluster, "cp", "-a", source, cluster.folder / "copied")
    runs = {"import": _own(cluster, "admin", "import", source, "--to", bench.user.email, "--yes")}
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"), PREVIEWS_S)
    runs["export"] = _own(cluster, "export", cluster.folder / "running", "--yes")
    _own(cluster, "admin", "backups", "--now")
    runs["export --from"] = _own(cluster, "export", cluster.folder / "disks", "--from", cluster.data, "--yes")

    yield Figure(f"cp -a of {count} photos, {size_mb:,.0f} MB: MB/s", size_mb / copied.seconds)
    for name, run in runs.items():
        aim = 0.25 if name == "import" else 0.5
        yield Figure(f"{name}: MB/s", size_mb / run.seconds)
        yield Figure(f"{name}: share of the speed of cp -a", copied.seconds / run.seconds, minimum=aim)


def many_files(bench: Bench, count: int) -> Iterator[Figure]:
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

    first = _own(cluster, "export", cluster.folder / "out", "--yes")
    unchanged = _own(cluster, "export", cluster.folder / "out", "--yes")
    yield Figure(f"first export of {exported_count:,} small files: s", first.seconds)
    yield Figure("the same unchanged: s", unchanged.seconds, maximum=60 * max(1, exported_count / 100_000))
    yield Figure("highest memory of both: MB", max(first.peak_bytes, unchanged.peak_bytes) / MB, maximum=300)


def _own(cluster: Cluster, role: str, *words: str | Path) -> Run:
    return _timed(cluster, sys.executable, "-m", "cloudgrpc", role, "--data-dir", cluster.data, *words)


def _timed(cluster: Cluster, *command: str | Path) -> Run:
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
    return Run(time.monotonic() - began, peak_bytes)
