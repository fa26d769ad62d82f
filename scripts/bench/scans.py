"""Measure reading scans: the share of words found, the CPU time added to a photo, and the server's memory.

The pages are simulated 12-megapixel photos of a full page of 11-point text, half in French and half in English.
"""

from __future__ import annotations

import re
import sys
import textwrap
import time
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

import psutil

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from bench.web import WebBenchResult
from cloudgrpc.core.search.readable_files import MAX_SCANNED_PAGES
from cloudgrpc.gateway.decoder import programs
from support.clusters.cluster import LocalCluster
from support.clusters.search_index import index_everything, search_contents
from support.files import media_files, printed_pages

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

CONDITIONS: dict[str, dict[str, Any]] = {
    "straight": {},
    "tilted by 9 degrees": {"tilt": 9},
    "sideways": {"turn": 90},
    "dim": {"is_dim": True},
}
FULL_PAGE_LINES = 46
LINE_LETTERS = 95
DOUALA = (4.05, 9.7)
MIN_FOUND_PERCENT = 90
MAX_PHOTO_CPU_S = 0.1
MAX_MEMORY_MB = 1000
PATIENCE_S = 900
SAMPLE_INTERVAL_S = 0.25


def measure(disk: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    _require_tesseract()
    with closing(LocalCluster(disk / "server", 2, production=True, search_contents=False)) as cluster:
        cluster.start()
        return [_measure_photos(cluster, options.files), *_measure_pages(cluster, options.page_lines)]


def start_backlog(user: GrpcUser, file_count: int) -> None:
    """Upload scans that each take minutes to read, and wait until OCR has started."""
    _require_tesseract()
    page = printed_pages.photograph(_build_text(FULL_PAGE_LINES), points=11, font="Times-Roman", height=2000)
    for number in range(file_count):
        user.upload(f"Scan {number}.pdf", printed_pages.build_pdf([f"Scan {number}", *[page] * MAX_SCANNED_PAGES]))
    running = "SELECT 1 FROM job WHERE kind = 'ocr' AND lease_id IS NOT NULL"
    user.cluster.wait(lambda: user.cluster.rows(running), PATIENCE_S, "OCR to start")


def _require_tesseract() -> None:
    tesseract = programs.find_tesseract()
    if tesseract is None or tesseract.missing_languages:
        raise SystemExit("this benchmark needs tesseract: apt-get install tesseract-ocr tesseract-ocr-fra")


def _measure_photos(cluster: LocalCluster, count: int) -> WebBenchResult:
    """Make the previews while content search is off, so that only its own work is timed once it's on."""
    say(f"uploading {count} photos …")
    user = cluster.enroll("photos@example.org")
    photo = media_files.jpeg(size=(4000, 3000), grain=media_files.CAMERA_GRAIN, position=DOUALA)
    for number in range(count):
        user.upload(f"{number}.jpg", photo + str(number).encode())
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'preview'"), PATIENCE_S, "the previews")
    cluster.stop_gateway()
    cluster.start_gateway(search_contents=True)

    def count_read() -> int:
        return len(cluster.rows("SELECT 1 FROM search_row WHERE kind = 'place'"))

    # The first photo also starts the decoder.
    first_count = cluster.wait(count_read, PATIENCE_S, "the first photo")
    before_s = _measure_cpu_s(cluster)
    cluster.wait(lambda: count_read() == count, PATIENCE_S, "the other photos")
    cpu_s = (_measure_cpu_s(cluster) - before_s) / max(1, count - first_count)
    return WebBenchResult("looking for a paper and a place: CPU ms per photo", cpu_s * 1000, MAX_PHOTO_CPU_S * 1000)


def _measure_pages(cluster: LocalCluster, line_count: int) -> Iterator[WebBenchResult]:
    say("reading photographed pages …")
    user = cluster.enroll("papers@example.org")
    text = _build_text(line_count)
    for number, conditions in enumerate(CONDITIONS.values()):
        user.upload(
            f"{number}.jpg", printed_pages.photograph(text, points=11, font="Times-Roman", height=4000, **conditions)
        )
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM job WHERE kind = 'preview'"), PATIENCE_S, "the previews")
    index_everything(cluster)
    before_s = _measure_cpu_s(cluster)
    samples_mb = []

    def is_done() -> bool:
        samples_mb.append(_measure_memory_mb(cluster))
        time.sleep(SAMPLE_INTERVAL_S)
        return not cluster.rows("SELECT 1 FROM job WHERE kind = 'ocr'")

    cluster.wait(is_done, PATIENCE_S, "OCR")
    yield WebBenchResult("OCR: CPU s per page", (_measure_cpu_s(cluster) - before_s) / len(CONDITIONS))
    yield WebBenchResult("gateway, decoders and two nodes during OCR: peak MB", max(samples_mb), MAX_MEMORY_MB)
    words = printed_pages.list_words(text)
    names = [hit.file.filename for word in words for hit in search_contents(user, word).found]
    for number, condition in enumerate(CONDITIONS):
        percent = 100 * names.count(f"{number}.jpg") / len(words)
        yield WebBenchResult(f"words found, {condition}: %", percent, minimum=MIN_FOUND_PERCENT)


def _build_text(line_count: int) -> str:
    """Return the web app's longer messages with their French translations."""
    catalogue = ROOT / "cloudgrpc/base/languages/fr/customers.po"
    sentences = re.findall(r'(?m)^msg(?:id|str) "([\w ,.]{50,})"$', catalogue.read_text(encoding="utf-8"))
    return "\n".join(textwrap.wrap(" ".join(sentences), LINE_LETTERS)[:line_count])


def _list_processes(cluster: LocalCluster) -> list[psutil.Process]:
    servers = [psutil.Process(program.pid) for program in cluster.programs.values()]
    return [process for server in servers for process in (server, *server.children(recursive=True))]


def _measure_cpu_s(cluster: LocalCluster) -> float:
    cpu_s = 0.0
    for process in _list_processes(cluster):
        with suppress(psutil.NoSuchProcess):
            cpu_s += sum(process.cpu_times()[:4])
    return cpu_s


def _measure_memory_mb(cluster: LocalCluster) -> float:
    """Add up resident memory, which counts shared pages once for each process."""
    total_bytes = 0
    for process in _list_processes(cluster):
        with suppress(psutil.NoSuchProcess):
            total_bytes += process.memory_info().rss
    return total_bytes / 1e6
