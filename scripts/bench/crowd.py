"""Measure a crowd on slow lines behind Caddy, for this checkout and for an earlier commit. It needs root."""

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
from bench import peers
from bench.crowd_drive import FILM_BYTES, CrowdDrive, photo_like
from bench.evening import FILM_MBIT_S, PHONE_MBIT_S, Evening, seconds_of, show_screen
from bench.http_load import FAST, Pace
from bench.machines import Stopwatch
from bench.ops import COPIES, MIB, NODES
from bench.results import MINIO, OURS, Results

# isort: split
from support import media_files

if TYPE_CHECKING:
    import argparse
    from collections.abc import Awaitable
    from pathlib import Path

    from support.clients.grpc_user import User
    from support.faults.namespaces import Host

BEFORE = "before"
HOME_MBIT_S = 2
HOME_ROUND_TRIP_MS = 300
MINIO_COPIES = 1.5  # two data shards and one for parity
IDLE_S = 5.0  # one round of upkeep
SLOW_READ_S = 8
SIGHT_S = 15  # nobody waits longer for a screen or a video
VIDEO_BYTES = 6 * MIB
BUSY_SHARE = 0.6  # of a core that a server should plan to use
SYSTEM_MB = 300


class Row(NamedTuple):
    """`limit`: the aim, for the figure itself or for its ratio to that of `of`."""

    title: str
    digits: int
    limit: float | None = None
    of: str = ""


ROWS = {
    "gateway_cores": Row("the evening: cores of the gateway", 2, 1 / 3, BEFORE),
    "whole_cores": Row("cores of gateway, decoders, Caddy and nodes", 2, 1 / 2, BEFORE),
    "decoders_cores": Row("of these, decoders", 2),
    "caddy_cores": Row("Caddy", 2),
    "nodes_cores": Row("nodes", 2),
    "load_cores": Row("apart from these, the load generator", 2),
    "answers_s": Row("answers a second", 0),
    "mbit_s": Row("Mbit/s to and from customers", 0),
    "failures": Row("requests that failed or were refused", 0),
    "calm_listing": Row("a bystander's listing, s, nine times in ten", 2),
    "calm_thumbnail": Row("her thumbnail, s longer than the listing", 2, 0.2),
    "calm_save": Row("her save of 4 kB, likewise", 2, 0.2),
    "burst_listing": Row("her listing while a tenth of all accounts begin a photo at once", 2),
    "burst_thumbnail": Row("her thumbnail meanwhile, s longer", 2, 0.2),
    "burst_save": Row("her save meanwhile, s longer", 2, 0.2),
    "gateway_mb": Row("the gateway's memory at most, MB", 0, 400),
    "others_mb": Row("memory of decoders and Caddy, MB", 0),
    "slow_bytes": Row("bytes from the nodes for a slow download, times the file", 2, 1.1),
    "link_bytes": Row("the same for all visitors of one link", 2, 1.1),
    "fast_ms": Row("a fast photo, ms of the gateway's CPU", 0),
    "slow_photo": Row("a slow photo, times that", 2, 1.5),
    "copy_ms": Row("photo up and down by WebDAV, servers' CPU ms for each stored copy", 0, 1, MINIO),
    "home_screen": Row("nodes at home: first screen of Photos beside a download, s longer than with fast nodes", 2, 1),
    "home_video": Row(f"the same for a recent video's first byte; {SIGHT_S} means that or more", 2, 1),
}


class Crowd:
    """Each part starts a program on fresh data, and returns its figures."""

    def __init__(self, drive: CrowdDrive, options: argparse.Namespace) -> None:
        self._drive = drive
        self._seconds = options.seconds
        self._photos = len(drive.customers.phones)
        self._homes: list[Host] = []

    def evening(self, checkout: Path) -> dict[str, float]:
        self._drive.start(checkout)
        figures = self._drive.run(Evening(self._drive, self._seconds).play())
        whole = sum(figures[f"{name}_cores"] for name in ("gateway", "decoders", "caddy", "nodes"))
        return figures | {"whole_cores": whole, "mbit_s": figures.pop("bytes_s") * 8 / 1e6}

    def units(self, checkout: Path) -> dict[str, float]:
        self._drive.start(checkout)
        return self._drive.run(self._bytes_from_nodes()) | self._drive.run(self._photo_costs())

    def home(self, checkout: Path) -> dict[str, float]:
        drive = self._drive
        internet = self._drive.site.internet
        self._homes = self._homes or [internet.host(round_trip_ms=HOME_ROUND_TRIP_MS) for _ in range(NODES)]
        video = media_files.video()
        times = []
        for homes in ([], self._homes):
            for host in homes:
                host.limit(1000)  # until the customer has stored her files
            drive.start(checkout, homes)
            user = drive.new_user(screens=1)
            video_id = user.upload("video.mp4", video + os.urandom(VIDEO_BYTES)).file_id
            drive.wait_for_previews()
            for host in homes:
                host.limit(HOME_MBIT_S)
            times.append(drive.run(self._first_sights(user, video_id)))
        rows = zip(("home_screen", "home_video"), *times, strict=True)
        return {row: SIGHT_S if max(slow, fast) >= SIGHT_S else max(0, slow - fast) for row, fast, slow in rows}

    def minio(self, files: Path) -> float:
        site = self._drive.site
        store = peers.minio(self._drive.site)
        for name in ("photos", "back"):
            (files / name).mkdir()
        for number in range(self._photos):
            (files / "photos" / f"{number}.bin").write_bytes(photo_like(self._drive.photo))
        for folder in ("first", "second"):  # the first opens connections and fills pools
            with (watch := Stopwatch(store.pids)):
                store.upload(site.client, files / "photos", folder)
                store.download(site.client, files / "photos", folder, files / "back")
        return watch.servers_cpu_s * 1000 / self._photos / MINIO_COPIES

    async def _bytes_from_nodes(self) -> dict[str, float]:
        drive = self._drive
        people = self._drive.customers
        server = self._drive.server()
        pace = Pace(PHONE_MBIT_S, end=int(min(SLOW_READ_S, self._seconds) * PHONE_MBIT_S * 1e6 / 8))

        before = drive.node_bytes()
        if len(await server.app(people.watchers[0]).request("GET", "/dav/film.bin", pace=pace)) != FILM_BYTES:
            raise RuntimeError("the film is not complete")
        between = drive.node_bytes()
        await _few_at_once(
            [server.browser().request("GET", f"{people.link}?download=1") for _ in range(people.visitors)]
        )
        link_bytes = drive.node_bytes() - between
        return {"slow_bytes": (between - before) / FILM_BYTES, "link_bytes": link_bytes / people.link_bytes}

    async def _photo_costs(self) -> dict[str, float]:
        """Store photos under names that get no previews. Each cost is without what the servers use anyway."""
        drive = self._drive
        server = self._drive.server()
        phones = [server.app(key) for key in drive.customers.phones]

        async def spent(work: Awaitable[object]) -> tuple[dict[str, float], float]:
            before = drive.cpu_s()
            began = time.monotonic()
            await work
            cpu_s = {name: after - before[name] for name, after in drive.cpu_s().items() if name != "load"}
            return cpu_s, time.monotonic() - began

        def put(name: str, pace: Pace = FAST) -> list[Awaitable[object]]:
            return [one.request("PUT", f"/dav/{name}.bin", photo_like(drive.photo), pace=pace) for one in phones]

        await _few_at_once(put("first"))
        runs = [
            await spent(_few_at_once(put("fast"))),
            await spent(_few_at_once([phone.request("GET", "/dav/fast.bin") for phone in phones])),
            await spent(asyncio.gather(*put("slow", Pace(PHONE_MBIT_S)))),
        ]
        await asyncio.sleep(1)  # the last uploads are cleared away
        idle, idle_s = await spent(asyncio.sleep(IDLE_S))
        fast, down, slow = (
            {name: (cpu_s[name] - idle[name] * seconds / idle_s) * 1000 / len(phones) for name in idle}
            for cpu_s, seconds in runs
        )
        if min(fast["gateway"], slow["gateway"]) <= 0:
            raise RuntimeError("too few photos to tell their cost from idle work; raise --accounts")
        copy_ms = (sum(fast.values()) + sum(down.values())) / COPIES
        return {"fast_ms": fast["gateway"], "slow_photo": slow["gateway"] / fast["gateway"], "copy_ms": copy_ms}

    async def _first_sights(self, user: User, video_id: str) -> list[float]:
        """Return the seconds until Photos shows a screen and until a video begins, while somebody else downloads."""
        server = self._drive.server()
        film = server.app(self._drive.customers.watchers[0]).request("GET", "/dav/film.bin", pace=Pace(FILM_MBIT_S))
        downloading = asyncio.create_task(film)
        browser = server.browser(user.token)
        await asyncio.sleep(1)
        start = browser.first_byte(f"/files/{video_id}/video.mp4?version=1")
        times = await asyncio.gather(_sight_s(show_screen(browser)), _sight_s(start))
        downloading.cancel()
        with suppress(asyncio.CancelledError):
            await downloading
        return [*times]


async def _few_at_once(requests: list[Awaitable[object]]) -> None:
    async def work() -> None:
        while requests:
            await requests.pop()

    await asyncio.gather(*(work() for _ in range(peers.AT_ONCE)))


async def _sight_s(work: Awaitable[object]) -> float:
    with suppress(TimeoutError):
        return await asyncio.wait_for(seconds_of(work), SIGHT_S)
    return SIGHT_S


def measure(disk: Path, options: argparse.Namespace) -> Results:
    """Measure the chosen parts. After Ctrl-C, return what is known so far."""
    results = Results()
    earlier = disk / "baseline"
    began = time.monotonic()
    archive = ["git", "-C", str(environment.ROOT), "archive", "--end-of-options", options.baseline]
    earlier.mkdir()
    try:
        subprocess.run(["tar", "-x"], input=subprocess.check_output(archive), cwd=earlier, check=True)
        with ExitStack() as closing:
            environment.say(f"creating {options.accounts:,} accounts …")
            drive = CrowdDrive(disk, closing, earlier, options.accounts)
            crowd = Crowd(drive, options)
            parts = {"evening": crowd.evening, "units": crowd.units, "home": crowd.home}
            for part in [part for part in parts if part in options.parts]:
                for name, checkout in ((OURS, environment.ROOT), (BEFORE, earlier)):
                    environment.say(f"{part}, {name}, after {time.monotonic() - began:.0f} s …")
                    with results.attempt(f"{part}, {name}"):
                        for row, value in parts[part](checkout).items():
                            results.note(row, name, value)
            drive.stop()
            if "units" in options.parts and shutil.which("minio"):
                with results.attempt(MINIO):
                    results.note("copy_ms", MINIO, crowd.minio(disk))
    except subprocess.CalledProcessError as error:
        results.failures.append(str(error))
    except KeyboardInterrupt:
        results.failures.append("the run was stopped")
    return results


def tables(figures: dict[str, dict[str, float]], options: argparse.Namespace) -> str:
    lines = [[f"{options.accounts:,} accounts", OURS, options.baseline, MINIO, "aim"], ["---"] * 5]
    for key, row in ROWS.items():
        if found := figures[key]:
            shown = [f"{found[name]:,.{row.digits}f}" if name in found else "" for name in (OURS, BEFORE, MINIO)]
            lines.append(
                [row.title, *(one.replace("inf", "failed") for one in shown), _verdict(row, found, options.baseline)]
            )
    ours = {key: found[OURS] for key, found in figures.items() if OURS in found}
    parts = [lines, _sizes(ours, options.accounts)] if "gateway_cores" in ours else [lines]
    return "\n\n".join("\n".join(f"| {' | '.join(cells)} |" for cells in part) for part in parts)


def _verdict(row: Row, found: dict[str, float], baseline: str) -> str:
    if row.limit is None:
        return ""
    reference = baseline if row.of == BEFORE else row.of
    aim = f"≤ {row.limit:.3g}" + (f" of {reference}" if row.of else "")
    if OURS not in found or (row.of and not found.get(row.of)):
        return f"{aim}, not measured"
    value = found[OURS] / found.get(row.of, 1)
    return aim + (f": {value:.2f}" if row.of else "") + ("" if value <= row.limit else ", **missed**")


def _sizes(ours: dict[str, float], accounts: int) -> list[list[str]]:
    """Return the server that more customers need, in proportion to the evening. The nodes are elsewhere."""
    lines = [["customers", "cores", "memory"], ["---"] * 3]
    for customers in (500, 1000, 2000, 5000, 10_000):
        scale = customers / accounts / BUSY_SHARE
        gateways = math.ceil(ours["gateway_cores"] * scale)
        cores = math.ceil((ours["whole_cores"] - ours["nodes_cores"]) * scale)
        memory_gb = math.ceil((gateways * (ours["gateway_mb"] + ours["others_mb"]) + SYSTEM_MB) / 1000)
        several = f", with PostgreSQL and {gateways} gateways" if gateways > 1 else ""
        lines.append([f"{customers:,}", f"{cores}{several}", f"{max(memory_gb, gateways)} GB"])
    return lines
