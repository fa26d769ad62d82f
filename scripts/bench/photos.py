"""Measure what photos cost: the server's CPU time, and the bytes on a phone's line."""

from __future__ import annotations

import time
from statistics import median
from typing import TYPE_CHECKING

import psutil

from bench import ops
from bench.web import Figure
from support import media_files
from support.clients.cookie_client import Browser
from support.program import free_port

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from bench.ops import Bench

PHOTOS_PER_ROUND = 10


def measure(disk: Path, files: Path, rounds: int) -> list[Figure]:
    with ops.running(disk / "previews", files, web_port=free_port()) as bench:
        return [*previews(bench, rounds * PHOTOS_PER_ROUND)]


def previews(bench: Bench, count: int) -> Iterator[Figure]:
    """Let the backlog make the previews of camera photos, and list a folder meanwhile."""
    user, cluster = bench.user, bench.cluster
    photo = media_files.jpeg(size=media_files.CAMERA, grain=media_files.CAMERA_GRAIN, orientation=6)
    folder = user.mkdir("camera")
    file_ids = [user.upload(f"{number}.bin", photo, folder=folder).file_id for number in range(count)]
    servers = [psutil.Process(program.pid) for program in cluster.programs.values()]
    before_s, calls_s = _cpu_s(servers), []
    for number, file_id in enumerate(file_ids):  # photos only from now on, so that their upload does not count
        user.move(file_id, folder, f"{number}.jpg")
    with Browser(user) as browser:
        while cluster.rows("SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"):
            began = time.monotonic()
            browser.post("/api/FileService/ListFiles", json={}).raise_for_status()
            calls_s.append(time.monotonic() - began)
            time.sleep(0.1)
        yield Figure("a photo's previews: CPU-s of all servers", (_cpu_s(servers) - before_s) / count, 0.3)
        yield Figure("a photo's previews: small call meanwhile, median, ms", median(calls_s) * 1000, 50)
        for size, limit_kb in (("thumbnail", 9), ("preview", 150)):
            answer = browser.get(f"/{size}s/{file_ids[0]}")
            answer.raise_for_status()
            yield Figure(f"a photo of {len(photo) / 1e6:.1f} MB: its {size}, kB", len(answer.content) / 1000, limit_kb)


def _cpu_s(servers: list[psutil.Process]) -> float:
    """Return the CPU time of these processes, of their workers, and of all their children that have ended."""
    return sum(sum(one.cpu_times()[:4]) for server in servers for one in (server, *server.children()))
