"""Load-test this checkout and an earlier commit with many slow clients behind Caddy. Requires root.

There are three parts. `measure_evening` runs all customer types concurrently. `measure_units` measures individual
transfers, one type at a time. `measure_home` measures how much longer a customer waits when the nodes are on home
connections.
"""

from __future__ import annotations

import asyncio
import math
import os
import shutil
import subprocess
import time
from contextlib import ExitStack, suppress
from typing import TYPE_CHECKING, NamedTuple

import environment
from bench import log_monitor, peers, releases, scans
from bench.crowd_server import CrowdServer, unique_photo
from bench.crowd_table import CUSTOMERS, MAX_WAIT_S, estimate_cores
from bench.http_load import FAST, BandwidthProfile
from bench.machines import Stopwatch
from bench.ops import COPIES, NODES
from bench.peak_load import FILM_MBIT_S, PHONE_MBIT_S, PeakLoad, show_screen, time_request
from bench.results import BEFORE, MINIO, OURS, DeploymentResults

# isort: split
from support.files import media_files

if TYPE_CHECKING:
    import argparse
    from collections.abc import Awaitable, Sequence
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.faults.namespaces import NetworkHost

HOME_MBIT_S = 2
UNLIMITED_MBIT_S = 1000
SLOW_READ_S = 8
# Enough for the longest evening.
BACKLOG_SCANS = 5
SERVERS = ("gateway", "database", "decoders", "caddy", "nodes")

# A release supports the change log if it contains this file.
CHANGE_LOG = "cloudgrpc/**/actions/*/log_shipping.py"

# MinIO stores two data shards and one parity shard.
MINIO_COPIES = 1.5


class BaselineUnusable(Exception):
    """The baseline commit can't run the load test with the given options."""


class CpuCost(NamedTuple):
    """The CPU seconds used by each type of server, and the elapsed time."""

    cpu_s: dict[str, float]
    seconds: float

    def subtract_idle(self, idle: CpuCost) -> dict[str, float]:
        """Return the CPU seconds minus what idle servers would have used in the same time."""
        idle_periods = self.seconds / idle.seconds
        return {name: cpu_s - idle.cpu_s[name] * idle_periods for name, cpu_s in self.cpu_s.items()}


class CustomerWaitTimes(NamedTuple):
    """How long a customer waited for the first screen of Photos and for the first byte of a video."""

    screen_s: float
    video_s: float


class CrowdBenchmark:
    """The parts of the load test.

    Each part starts a checkout on fresh data and returns its figures, keyed by row of the results table.
    """

    def __init__(self, drive: CrowdServer, options: argparse.Namespace) -> None:
        self._drive = drive
        self._options = options
        self._homes: list[NetworkHost] = []

    def measure_evening(self, checkout: Path) -> dict[str, float]:
        self._drive.start(checkout)
        if self._options.with_scans and checkout == environment.ROOT:
            scans.start_backlog(self._drive.new_user(), BACKLOG_SCANS)
        evening = PeakLoad(self._drive, self._options.seconds, self._options.warm_up_s)
        with ExitStack() as watches:
            log_figures = {}
            if any(checkout.glob(CHANGE_LOG)):
                cluster = self._drive.cluster
                log_figures = watches.enter_context(log_monitor.watching(cluster, cluster.node_folder("node1")))
            figures = self._drive.run(evening.play())
        figures |= log_figures
        figures["whole_cores"] = sum(figures.get(f"{name}_cores", 0) for name in SERVERS)
        # OCR takes any spare CPU time, so it hides how the load grows with the number of customers.
        if not self._options.with_scans:
            figures["empty_cores"] = sum(figures.get(f"empty_{name}_cores", 0) for name in SERVERS if name != "nodes")
            figures["largest_cores"] = estimate_cores(CUSTOMERS[-1], figures, self._options.accounts)
        answers_s = figures["answers_s"]
        figures["answer_ms"] = figures["gateway_cores"] * 1000 / answers_s if answers_s else math.inf
        return figures

    def measure_units(self, checkout: Path) -> dict[str, float]:
        self._drive.start(checkout)
        traffic = self._drive.run(self._measure_node_traffic())
        costs = self._drive.run(self._measure_photo_costs())
        return traffic | costs

    def measure_home(self, checkout: Path) -> dict[str, float]:
        if not self._homes:
            internet = self._drive.site.internet
            self._homes = [internet.host(round_trip_ms=self._options.home_round_trip_ms) for _ in range(NODES)]
        with_fast_nodes = self._measure_waits(checkout, homes=[])
        with_home_nodes = self._measure_waits(checkout, self._homes)
        return {
            "home_screen": _added_wait_s(with_fast_nodes.screen_s, with_home_nodes.screen_s),
            "home_video": _added_wait_s(with_fast_nodes.video_s, with_home_nodes.video_s),
        }

    def measure_minio(self, files: Path) -> float:
        """Return MinIO's CPU milliseconds per stored copy for uploading and downloading a photo."""
        site = self._drive.site
        store = peers.start_minio(site)
        photos = files / "photos"
        downloads = files / "back"
        photos.mkdir()
        downloads.mkdir()
        count = len(self._drive.customers.phones)
        for number in range(count):
            (photos / f"{number}.bin").write_bytes(unique_photo(self._drive.photo))

        def up_and_down(folder: str) -> None:
            store.upload(site.client, photos, folder)
            store.download(site.client, photos, folder, downloads)

        # The first pass opens connections and fills pools, so it is not timed.
        up_and_down("first")
        watch = Stopwatch(store.pids)
        with watch:
            up_and_down("second")
        return watch.servers_cpu_s * 1000 / count / MINIO_COPIES

    async def _measure_node_traffic(self) -> dict[str, float]:
        """Return node traffic as a multiple of the file size, for a slow download and for a popular link."""
        drive = self._drive
        customers = drive.customers
        server = drive.server()
        film_bytes = self._options.film_bytes

        # Only throttle the start of the download, or the whole film would take minutes.
        slow_s = min(SLOW_READ_S, self._options.seconds)
        pace = BandwidthProfile(PHONE_MBIT_S, end=int(slow_s * PHONE_MBIT_S * 1e6 / 8))
        before_film = drive.node_bytes()
        film = await server.app(customers.watchers[0]).request("GET", "/dav/film.bin", pace=pace)
        if len(film) != film_bytes:
            raise RuntimeError("the film is not complete")
        after_film = drive.node_bytes()

        download = f"{customers.link}?download=1"
        await _run_in_pool([server.browser().request("GET", download) for _ in range(customers.visitors)])
        after_link = drive.node_bytes()
        return {
            "slow_bytes": (after_film - before_film) / film_bytes,
            "link_bytes": (after_link - after_film) / customers.link_bytes,
        }

    async def _measure_photo_costs(self) -> dict[str, float]:
        """Return the CPU time per photo. The files are named *.bin so that they don't get previews."""
        server = self._drive.server()
        phones = [server.app(key) for key in self._drive.customers.phones]

        def uploads(name: str, pace: BandwidthProfile = FAST) -> list[Awaitable[object]]:
            photo = self._drive.photo
            return [phone.request("PUT", f"/dav/{name}.bin", unique_photo(photo), pace=pace) for phone in phones]

        # The first uploads open the connections, so they are not timed.
        await _run_in_pool(uploads("first"))
        fast_up = await self._measure(_run_in_pool(uploads("fast")))
        down = await self._measure(_run_in_pool([phone.request("GET", "/dav/fast.bin") for phone in phones]))
        slow_up = await self._measure(asyncio.gather(*uploads("slow", BandwidthProfile(PHONE_MBIT_S))))

        # The gateway isn't idle until it has cleaned up after the last uploads.
        await asyncio.sleep(min(1, self._options.idle_s))
        idle = await self._measure(asyncio.sleep(self._options.idle_s))

        fast_s = fast_up.subtract_idle(idle)["gateway"]
        slow_s = slow_up.subtract_idle(idle)["gateway"]
        if min(fast_s, slow_s) <= 0:
            environment.say("  too few photos to tell their cost from idle work; raise --accounts")
            return {}
        up_and_down_s = sum(fast_up.subtract_idle(idle).values()) + sum(down.subtract_idle(idle).values())
        return {
            "fast_ms": fast_s * 1000 / len(phones),
            "slow_photo": slow_s / fast_s,
            "copy_ms": up_and_down_s * 1000 / len(phones) / COPIES,
        }

    async def _measure(self, work: Awaitable[object]) -> CpuCost:
        before = self._drive.cpu_s()
        began = time.monotonic()
        await work
        after = self._drive.cpu_s()
        servers_cpu_s = {name: after[name] - before[name] for name in after if name != "load"}
        return CpuCost(servers_cpu_s, time.monotonic() - began)

    def _measure_waits(self, checkout: Path, homes: Sequence[NetworkHost]) -> CustomerWaitTimes:
        """Upload photos and a video as a new customer, and time how long they first take to appear.

        If `homes` is empty, the nodes have fast connections.
        """
        drive = self._drive

        # Don't throttle the connections until the files have been uploaded.
        for host in homes:
            host.limit_bandwidth(UNLIMITED_MBIT_S)
        drive.start(checkout, homes)
        user = drive.new_user(screens=1)
        video = user.upload("video.mp4", media_files.video() + os.urandom(self._options.video_bytes))
        drive.wait_for_previews()
        for host in homes:
            host.limit_bandwidth(HOME_MBIT_S)
        return drive.run(self._browse_during_download(user, video.file_id))

    async def _browse_during_download(self, user: GrpcUser, video_id: str) -> CustomerWaitTimes:
        server = self._drive.server()
        watcher = server.app(self._drive.customers.watchers[0])
        downloading = asyncio.create_task(watcher.request("GET", "/dav/film.bin", pace=BandwidthProfile(FILM_MBIT_S)))

        # Give the download a head start, so that it saturates the nodes' connections.
        await asyncio.sleep(min(1, self._options.warm_up_s))
        browser = server.browser(user.token)
        screen_s, video_s = await asyncio.gather(
            _measure_wait_s(show_screen(browser)),
            _measure_wait_s(browser.fetch_first_byte(f"/files/{video_id}/video.mp4?version=1")),
        )
        downloading.cancel()
        with suppress(asyncio.CancelledError):
            await downloading
        return CustomerWaitTimes(screen_s, video_s)


async def _run_in_pool(requests: list[Awaitable[object]]) -> None:
    """Run the requests with the same concurrency as the client for the other storage systems."""

    async def work() -> None:
        while requests:
            await requests.pop()

    await asyncio.gather(*(work() for _ in range(peers.CONCURRENCY)))


async def _measure_wait_s(work: Awaitable[object]) -> float:
    """Return how long a request takes, giving up after `MAX_WAIT_S`."""
    try:
        return await asyncio.wait_for(time_request(work), MAX_WAIT_S)
    except TimeoutError:
        return MAX_WAIT_S


def _added_wait_s(with_fast_nodes_s: float, with_home_nodes_s: float) -> float:
    """Return the extra wait caused by home nodes, or `MAX_WAIT_S` if either request timed out."""
    if max(with_fast_nodes_s, with_home_nodes_s) >= MAX_WAIT_S:
        return MAX_WAIT_S
    return max(0, with_home_nodes_s - with_fast_nodes_s)


def measure(disk: Path, options: argparse.Namespace) -> DeploymentResults:
    """Run the selected parts. On Ctrl-C, return the results so far."""
    results = DeploymentResults()
    try:
        with ExitStack() as cleanup:
            _compare(disk, options, cleanup, results)
    except (BaselineUnusable, subprocess.CalledProcessError) as error:
        results.failures.append(str(error))
    except KeyboardInterrupt:
        results.failures.append("the run was stopped")
    return results


def _unpack_baseline(commit: str, folder: Path, gateways: int) -> None:
    """Unpack the baseline commit into a new folder.

    Raises: BaselineUnusable, CalledProcessError.
    """
    releases.unpack(commit, folder)

    # Caddy is configured once, from the baseline's settings. If the baseline only supports one gateway, Caddy would
    # send every request to the first gateway, even in this checkout's run.
    if gateways > 1 and not releases.can_run_several_gateways(folder):
        raise BaselineUnusable(f"{commit} cannot run several gateways on one server; add --no-baseline")


def _compare(disk: Path, options: argparse.Namespace, cleanup: ExitStack, results: DeploymentResults) -> None:
    """Run each part with this checkout and then the baseline. Finish with MinIO if it's installed."""
    began = time.monotonic()
    checkouts = {OURS: environment.ROOT}
    if options.baseline:
        checkouts[BEFORE] = disk / "baseline"
        _unpack_baseline(options.baseline, checkouts[BEFORE], options.gateways or 1)
    oldest = checkouts.get(BEFORE, environment.ROOT)
    includes_minio = "units" in options.parts and shutil.which("minio") is not None
    if "units" in options.parts and not includes_minio:
        environment.say("minio is not installed, so its column stays empty; see --peers")
    environment.say(f"creating {options.accounts:,} accounts …")
    drive = CrowdServer(disk, cleanup, oldest, options)
    crowd = CrowdBenchmark(drive, options)

    parts = {"evening": crowd.measure_evening, "units": crowd.measure_units, "home": crowd.measure_home}
    for part, measure_part in parts.items():
        if part not in options.parts:
            continue
        for system, checkout in checkouts.items():
            environment.say(f"{part}, {system}, after {time.monotonic() - began:.0f} s …")
            with results.attempt(f"{part}, {system}"):
                for row, value in measure_part(checkout).items():
                    results.record(row, system, value)
    drive.stop()

    if includes_minio:
        with results.attempt(MINIO):
            results.record("copy_ms", MINIO, crowd.measure_minio(disk))
