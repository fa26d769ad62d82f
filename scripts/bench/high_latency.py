"""Measure large file transfers over a high-latency, lossy connection with curl, the shell and the web app.

All three run concurrently on separate connections, because the bottleneck is the network, not the CPU.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import TYPE_CHECKING

from bench import peers
from bench.machines import COMMAND_TIMEOUT_S, Stopwatch
from bench.ops import check_same_size, random_file
from bench.results import CURL, OURS
from support.clients.browser_tab import launch_browser

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from playwright.sync_api import Response

    from bench.drive import Drive
    from bench.machines import BenchSite
    from bench.results import DeploymentResults
    from support.faults.namespaces import NetworkHost

ROUND_TRIP_MS = 200
MBIT_S = 20
LOSS = 0.01


class HighLatencyBenchmark:
    def __init__(self, site: BenchSite, drive: Drive, files: Path, size_bytes: int, results: DeploymentResults) -> None:
        self._site = site
        self._drive = drive
        self._files = files
        self._size_bytes = size_bytes
        self._results = results

    def measure(self) -> None:
        clients = {"curl": self._measure_curl, "shell": self._measure_shell, "page": self._measure_web_app}
        hosts = [self._site.internet.host(mbit_s=MBIT_S, round_trip_ms=ROUND_TRIP_MS, loss=LOSS) for _ in clients]
        with ThreadPoolExecutor(len(clients)) as threads:
            list(threads.map(self._attempt, clients, clients.values(), hosts))

    def _attempt(self, name: str, way: Callable[[NetworkHost, Path, Path], None], host: NetworkHost) -> None:
        # Give each client its own file, because the web app would skip uploading content that the server already has.
        source = random_file(self._files / f"far-{name}.bin", self._size_bytes)
        out = self._files / f"far-{name}"
        out.mkdir()
        with self._results.attempt(f"high latency, {name}"):
            # A browser stays in the network namespace of the thread that starts it.
            host.inside.call(lambda: way(host, source, out))

    def _measure_curl(self, host: NetworkHost, source: Path, out: Path) -> None:
        url = f"{peers.start_nginx(self._site)}/{source.name}"
        with self._timed(CURL, "shell_up", "page_up"):
            self._site.curl(host, "-T", source, url)
        with self._timed(CURL, "shell_down", "page_down"):
            self._site.curl(host, "-o", out / source.name, url)
            check_same_size(out, source)

    def _measure_shell(self, host: NetworkHost, source: Path, out: Path) -> None:
        self._drive.prepare(out.name)
        with self._timed(OURS, "shell_up"):
            self._drive.upload(host, source, out.name)
        with self._timed(OURS, "shell_down"):
            self._drive.download(host, source, out.name, out)
            check_same_size(out, source)

    def _measure_web_app(self, _host: NetworkHost, source: Path, out: Path) -> None:
        self._drive.prepare(out.name)
        with launch_browser() as chromium:
            tab = self._drive.open_page(chromium, out.name)
            tab.context.set_default_timeout(COMMAND_TIMEOUT_S * 1000)
            with tab.page.expect_response(_is_end_of_upload) as stored:
                tab.give(source)
                with self._timed(OURS, "page_up"):
                    stored.value.finished()
            tab.press("More options for {name}", name=source.name)
            with self._timed(OURS, "page_down"):
                _, saved = tab.download(lambda: tab.press("Download", "menuitem"))
                check_same_size(saved, source)

    @contextmanager
    def _timed(self, system: str, *rows: str) -> Iterator[None]:
        with (watch := Stopwatch()):
            yield
        for row in rows:
            self._results.record(row, system, self._size_bytes * 8 / 1e6 / watch.seconds)


def _is_end_of_upload(response: Response) -> bool:
    """Return whether a response completes an upload.

    The web app sends a small file in one PUT. It sends a large file in pieces, and the last response has the file ID.
    """
    return response.request.method == "PUT" or "cloudgrpc-file-id" in response.headers
