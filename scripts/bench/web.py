"""Benchmark the web app in a real Chromium, and compare HTTP and gRPC transfers by running them alternately."""

from __future__ import annotations

import os
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from statistics import median
from typing import TYPE_CHECKING

from bench import ops
from support.clients.browser_tab import CHROMIUM_MISSING, SCREENS, BrowserTab, find_chromium, launch_browser
from support.clients.cookie_client import CookieClient
from support.metadata.large_folder import fill
from support.processes.program import free_port

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator
    from pathlib import Path

    from playwright.sync_api import Browser as Chromium

    from bench.ops import TransferBenchmark, TransferBenchSample
    from support.clients.grpc_user import GrpcUser

LATENCY_MS = 300
BITS_PER_S = 1.6e6
# Records the time of the first frame that shows the sign-in field or a file.
USABLE_TIMER_JS = """window.usable = new Promise((done) => {
    const look = () => document.querySelector("#mail, [data-id]") ? setTimeout(() => done(performance.now()))
        : requestAnimationFrame(look);
    look();
})"""
# Scrolls at 6,000 pixels per second, like a quick flick, and returns the longest frame time.
SCROLL_JS = """async (frames) => {
    let [last, longest] = [await new Promise(requestAnimationFrame), 0];
    for (let frame = 0; frame < frames; frame++) {
        scrollBy(0, 100);
        const now = await new Promise(requestAnimationFrame);
        [last, longest] = [now, Math.max(longest, now - last)];
    }
    return longest;
}"""


@dataclass(frozen=True)
class WebBenchResult:
    what: str
    value: float
    maximum: float | None = None
    minimum: float | None = None

    def __str__(self) -> str:
        line = f"{self.what:58}{self.value:9.2f}"
        if self.minimum is not None:
            return f"{line}   {'met   ' if self.value >= self.minimum else 'MISSED'} >= {self.minimum:g}"
        if self.maximum is not None:
            return f"{line}   {'met   ' if self.value <= self.maximum else 'MISSED'} <= {self.maximum:.3g}"
        return line


def measure(disk: Path, files: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    rounds = options.rounds
    if not find_chromium():
        raise SystemExit(CHROMIUM_MISSING)
    # Postpone maintenance, which would look for chunks that the large folder's files don't have.
    with (
        ops.running(disk / "page", web_port=free_port(), upkeep_round_s=3600) as bench,
        launch_browser() as chromium,
    ):
        fill(bench.cluster, bench.user, bench.user.mkdir("big"), options.listed_files)
        figures = [
            *measure_first_visits(chromium, bench.user, rounds),
            *measure_scrolling(chromium, bench.user, options),
        ]
    with ops.running(disk / "bytes", web_port=free_port()) as bench:
        return [*figures, *measure_transfers(bench, ops.random_file(files / "big", options.size), rounds)]


def measure_first_visits(chromium: Chromium, user: GrpcUser, rounds: int) -> Iterator[WebBenchResult]:
    """Open the web app with an empty cache on a slow connection."""
    for page in ("sign-in", "files"):
        seconds = []
        sizes = list[float]()
        for _ in range(rounds):
            tab = BrowserTab(chromium, user.cluster, "phone")
            if page == "files":
                tab.sign_in_as(user)
            tab.page.add_init_script(USABLE_TIMER_JS)
            # Let the browser's own processes start first, so that they aren't measured.
            tab.page.wait_for_timeout(1000)
            tab.throttle(LATENCY_MS, BITS_PER_S)
            tab.page.goto("/", wait_until="networkidle")
            seconds.append(tab.page.evaluate("usable") / 1000)
            sizes.append(sum(tab.page.evaluate("performance.getEntries().map((one) => one.transferSize ?? 0)")))
            tab.context.close()
        yield WebBenchResult(f"first visit, {page}: kB", max(sizes) / 1000, 90)
        yield WebBenchResult(f"first visit, {page}: seconds until usable", median(seconds), 1.5)


def measure_scrolling(chromium: Chromium, user: GrpcUser, options: argparse.Namespace) -> Iterator[WebBenchResult]:
    count = options.listed_files
    for screen in SCREENS:
        tab = BrowserTab(chromium, user.cluster, screen)
        tab.sign_in_as(user)
        tab.page.add_init_script(USABLE_TIMER_JS)
        tab.page.goto("/files/big")
        yield WebBenchResult(
            f"{count:,} files, {screen}: seconds to show the first rows", tab.page.evaluate("usable") / 1000
        )
        tab.page.locator(f"[aria-rowcount='{count + 1}']").wait_for()
        yield WebBenchResult(
            f"{count:,} files, {screen}: seconds to load all rows", tab.page.evaluate("performance.now()") / 1000
        )
        tab.page.wait_for_timeout(1000)
        longest = max(tab.page.evaluate(SCROLL_JS, options.scrolled_frames) for _ in range(options.rounds))
        yield WebBenchResult(f"{count:,} files, {screen}: longest frame, ms", round(longest), 50)
        tab.context.close()


def measure_transfers(bench: TransferBenchmark, source: Path, rounds: int) -> Iterator[WebBenchResult]:
    port = bench.cluster.settings["web_port"]
    size = source.stat().st_size
    file_id = bench.run_clients([["upload", source]])[1][0]["file_id"]
    for op, target in (("upload", source), ("download", file_id)):
        jobs: dict[str, list[object]] = {"gRPC": [op, target], "HTTP": [f"{op}-http", port, target]}
        samples: dict[str, list[TransferBenchSample]] = {protocol: [] for protocol in jobs}
        for _ in range(rounds):
            for protocol, job in jobs.items():
                bench.restart()
                os.sync()
                samples[protocol].append(bench.run_clients([job])[0])
        max_cpu_s = None
        for protocol in jobs:
            row = ops.summarise(f"{protocol} {op}", size, samples[protocol])
            yield WebBenchResult(f"{row.op}: MiB/s", row.mib_s)
            yield WebBenchResult(f"{row.op}: gateway CPU, s/GiB", row.cpu_s_per_gib["gateway"], max_cpu_s)
            yield WebBenchResult(f"{row.op}: extra gateway memory, MiB", row.rss_growth_mib["gateway"], 200)
            max_cpu_s = row.cpu_s_per_gib["gateway"]
    both: list[list[object]] = [["upload-http", port, source], ["download-http", port, file_id]]
    yield WebBenchResult("small request during two transfers: median, ms", _time_small_call_s(bench, both) * 1000, 50)


def _time_small_call_s(bench: TransferBenchmark, jobs: list[list[object]]) -> float:
    """Return the median time to list a folder while all the given transfers are running."""
    # Maps each request's start time to its duration in seconds.
    calls: dict[float, float] = {}
    with ThreadPoolExecutor(1) as pool, CookieClient(bench.user) as browser:
        running = pool.submit(bench.run_clients, jobs)
        while not running.done():
            started = time.monotonic()
            browser.post("/api/FileService/ListFiles", json={}).raise_for_status()
            calls[started] = time.monotonic() - started
            time.sleep(0.02)
    sample, results = running.result()
    first = time.monotonic() - sample.seconds
    last = first + min(result["seconds"] for result in results)
    overlapping = [seconds for started, seconds in calls.items() if first <= started <= last]

    # With a tiny file, the transfers can finish before the next request starts.
    return median(overlapping or calls.values())
