"""Simulate an evening of customer traffic while timing the requests of a few bystanders.

Each customer is a task that repeats the typical behaviour of its device type. The bystanders' requests are an open-loop
load: they start at fixed intervals however long earlier ones take, so a slow server can't look better by receiving
fewer requests.
"""

from __future__ import annotations

import asyncio
import io
import itertools
import json
import math
import os
import random
import time
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

import psutil

from bench import releases
from bench.crowd_server import THUMBNAILS_PER_SCREEN, unique_photo
from bench.http_load import BandwidthProfile, RequestFailed

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine

    from bench.crowd_server import CrowdServer
    from bench.http_load import SimulatedDevice

PHONE_MBIT_S = 1
FILM_MBIT_S = 4

# How often Nextcloud's desktop app polls for changes and for notifications.
DESKTOP_POLL_INTERVAL_S = 30
NOTIFICATION_POLL_INTERVAL_S = 60
NOTIFICATIONS = "/ocs/v2.php/apps/notifications/api/v2/notifications?format=json"

# Seconds since the last user interaction, assigned to the open tabs in rotation. This assumes that half the tabs are in
# use and all are visible. A hidden tab wouldn't poll at all.
PAGE_IDLE_TIMES_S = (0, 60, 0, 300, 0, 1800)

SCROLL_INTERVAL_S = 2.5
FILM_INTERVAL_S = 3
RETRY_DELAY_S = 3
PROBE_INTERVAL_S = 0.4
BURST_S = 8
PHONE_RAMP_UP_S = 2.5
SAVED_BYTES = 4000
ETAG_QUERY = b'<d:propfind xmlns:d="DAV:"><d:prop><d:getetag/></d:prop></d:propfind>'


class PhotoRef(NamedTuple):
    file_id: str
    version: int


class PhotoScreen(NamedTuple):
    """One screen of Photos, and the page token of the next screen."""

    photos: list[PhotoRef]
    next_token: str


class Bystander(NamedTuple):
    """A customer whose requests are timed, and the photos on their first screen."""

    browser: SimulatedDevice
    photos: list[PhotoRef]


class BystanderDelays(NamedTuple):
    """How long a listing took, and how much longer a thumbnail and a save took.

    A failed request is recorded as infinity.
    """

    listing_s: float
    thumbnail_s: float
    save_s: float


async def list_screen(browser: SimulatedDevice, page_token: str = "") -> PhotoScreen:
    response = await browser.call("FileService/ListPhotos", pageSize=THUMBNAILS_PER_SCREEN, pageToken=page_token)
    files = [entry["file"] for entry in response["found"]]
    photos = [PhotoRef(file["fileId"], file["version"]) for file in files]
    return PhotoScreen(photos, response.get("nextPageToken", ""))


async def load_thumbnails(browser: SimulatedDevice, photos: list[PhotoRef]) -> None:
    """Request thumbnails the same way as the web app of the release under test.

    Each thumbnail counts as one response or one failure, so that the totals are comparable with unbatched requests.

    Raises: RequestFailed.
    """
    if not browser.server.batches_thumbnails:
        urls = [f"/thumbnails/{photo.file_id}?version={photo.version}" for photo in photos]
        await asyncio.gather(*(browser.request("GET", url) for url in urls))
        return

    query = "&".join(f"id={photo.file_id}.{photo.version}" for photo in photos)
    totals = browser.server.totals
    try:
        body = io.BytesIO(await browser.request("GET", f"/thumbnails?{query}"))
    except RequestFailed:
        # The request itself has already been counted as one failure.
        totals.failures += len(photos) - 1
        raise

    # Each record is a line of JSON followed by an image. A failed thumbnail has a length of 0.
    delivered = 0
    while line := body.readline():
        if body.read(json.loads(line)["length"]):
            delivered += 1

    # The request itself has already been counted as one response.
    totals.answers += delivered - 1
    totals.failures += len(photos) - delivered
    if delivered < len(photos):
        raise RequestFailed(f"{delivered} of {len(photos)} thumbnails arrived")


async def show_screen(browser: SimulatedDevice, page_token: str = "") -> str:
    """Load one screen of Photos with its thumbnails, and return the next page token."""
    screen = await list_screen(browser, page_token)
    await load_thumbnails(browser, screen.photos)
    return screen.next_token


def page_poll_interval_s(version: tuple[int, ...], idle_s: float) -> float:
    """Return how often a release's web app polls for changes, mirroring `watchListing` in its listing.ts."""
    if version < (0, 5):
        return 15 if idle_s > 120 else 3
    return min(max(3, idle_s / 10), 60)


async def time_request(work: Awaitable[object]) -> float:
    """Return how long a request takes, or infinity if it fails."""
    began = time.monotonic()
    try:
        await work
    except RequestFailed:
        return math.inf
    return time.monotonic() - began


class PeakLoad:
    """One run of the simulated load. Customers ramp up for `warm_up_s` and are then measured for `seconds`."""

    def __init__(self, drive: CrowdServer, seconds: float, warm_up_s: float) -> None:
        self._drive = drive
        self._seconds = seconds
        self._warm_up_s = warm_up_s
        self._server = drive.server()
        self._random = random.Random(0)  # noqa: S311
        self._file_numbers = itertools.count()
        self._customers: list[asyncio.Task[None]] = []

    async def play(self) -> dict[str, float]:
        """Run the load and return its figures, keyed by row of the results table."""
        try:
            figures = await self._measure()
        finally:
            for task in self._customers:
                task.cancel()
            outcomes = await asyncio.gather(*self._customers, return_exceptions=True)

        # The figures are meaningless if part of the load crashed. Cancelled tasks don't match, because `CancelledError`
        # isn't an `Exception`.
        for outcome in outcomes:
            if isinstance(outcome, Exception):
                raise outcome
        return figures

    async def _measure(self) -> dict[str, float]:
        """Measure three phases: no customers, steady load, and a burst in which more phones start together.

        The CPU and throughput figures only cover the steady ("calm") phase.
        """
        drive = self._drive
        totals = self._server.totals
        bystanders = await self._load_bystanders()
        empty = await self._measure_empty(bystanders)
        self._start_customers()
        await asyncio.gather(*await self._start_probes(bystanders, self._warm_up_s))

        cpu_before = drive.cpu_s()
        gateways_before = drive.gateway_cpu_s()
        totals_before = replace(totals)

        # Start the measurement period. The next call returns the CPU usage since this one.
        psutil.cpu_percent()
        began = time.monotonic()
        calm_probes = await self._start_probes(bystanders, self._seconds)
        spent_s = time.monotonic() - began
        figures = {f"{name}_cores": (cpu_s - cpu_before[name]) / spent_s for name, cpu_s in drive.cpu_s().items()}
        figures["busy_percent"] = psutil.cpu_percent()
        if len(gateways_before) > 1:
            gateways_s = [after - before for before, after in zip(gateways_before, drive.gateway_cpu_s(), strict=True)]
            figures["busiest_cores"] = max(gateways_s) / spent_s
        figures["calm_failures"] = totals.failures
        figures["answers_s"] = (totals.answers - totals_before.answers) / spent_s
        figures["mbit_s"] = (totals.body_bytes - totals_before.body_bytes) * 8 / 1e6 / spent_s

        for key in drive.customers.late_phones:
            self._start(self._back_up(self._server.app(key), head_start=0))
        burst_probes = await self._start_probes(bystanders, min(BURST_S, self._seconds))

        for phase, probes in (("calm", calm_probes), ("burst", burst_probes)):
            delays = await asyncio.gather(*probes)
            figures[f"{phase}_listing"] = _ninetieth_percentile([delay.listing_s for delay in delays])
            figures[f"{phase}_thumbnail"] = _ninetieth_percentile([delay.thumbnail_s for delay in delays])
            figures[f"{phase}_save"] = _ninetieth_percentile([delay.save_s for delay in delays])
        figures["failures"] = totals.failures
        for name, peak_mb in drive.peak_mb().items():
            figures[f"{name}_mb"] = peak_mb
        return figures | empty

    async def _measure_empty(self, bystanders: list[Bystander]) -> dict[str, float]:
        """Return the cores used by maintenance and the bystanders, which don't depend on the customer count."""
        await asyncio.gather(*await self._start_probes(bystanders, self._warm_up_s / 3))
        before = self._drive.cpu_s()
        began = time.monotonic()
        await asyncio.gather(*await self._start_probes(bystanders, self._seconds))
        spent_s = time.monotonic() - began
        return {f"empty_{name}_cores": (cpu_s - before[name]) / spent_s for name, cpu_s in self._drive.cpu_s().items()}

    async def _load_bystanders(self) -> list[Bystander]:
        bystanders = []
        for user in self._drive.customers.bystanders:
            browser = self._server.browser(user.token)
            screen = await list_screen(browser)
            bystanders.append(Bystander(browser, screen.photos))
        return bystanders

    def _start(self, customer: Coroutine[None, None, None]) -> None:
        self._customers.append(asyncio.create_task(customer))

    def _start_customers(self) -> None:
        customers = self._drive.customers
        server = self._server
        for key in customers.desktops:
            desktop = server.app(key)
            poll = partial(desktop.request, "PROPFIND", "/remote.php/webdav/", ETAG_QUERY, {"Depth": "0"})
            self._start(self._repeat(DESKTOP_POLL_INTERVAL_S, poll))
            self._start(self._repeat(NOTIFICATION_POLL_INTERVAL_S, partial(desktop.request, "GET", NOTIFICATIONS)))
        for key in customers.watchers:
            watch = partial(server.app(key).request, "GET", "/dav/film.bin", pace=BandwidthProfile(FILM_MBIT_S))
            self._start(self._repeat(FILM_INTERVAL_S, watch))
        version = releases.read_version(self._drive.cluster.checkout)
        for user, idle_s in zip(customers.pages, itertools.cycle(PAGE_IDLE_TIMES_S)):
            self._start(self._poll_page(server.browser(user.token), page_poll_interval_s(version, idle_s)))
        for user in customers.scrollers:
            self._start(self._scroll(server.browser(user.token)))

        # Start each phone at a different point in its first photo, so that the uploads don't all finish together.
        for number, key in enumerate(customers.phones):
            self._start(self._back_up(server.app(key), head_start=number / len(customers.phones)))

        # Link visitors arrive evenly throughout the calm phase. The same number arrive beforehand to warm up the
        # servers.
        for number in range(customers.visitors):
            self._start(self._visit(after_s=self._warm_up_s * number / customers.visitors))
            self._start(self._visit(after_s=self._warm_up_s + self._seconds * number / customers.visitors))

    async def _repeat(self, interval_s: float, step: Callable[[], Awaitable[object]]) -> None:
        """Run `step` once per interval until cancelled, starting after a random delay."""
        due = time.monotonic() + self._random.uniform(0, interval_s)
        while True:
            await asyncio.sleep(due - time.monotonic())
            due = time.monotonic() + interval_s
            with suppress(RequestFailed):
                await step()

    async def _poll_page(self, browser: SimulatedDevice, interval_s: float) -> None:
        """Poll a folder for changes, like a browser tab that is already showing it."""
        stamp = ""

        async def poll() -> None:
            nonlocal stamp
            listed = await browser.call("FileService/ListFiles", pageSize=1, withStamp=True, knownStamp=stamp)
            stamp = listed.get("stamp", stamp)

        with suppress(RequestFailed):
            await poll()
        await self._repeat(interval_s, poll)

    async def _scroll(self, browser: SimulatedDevice) -> None:
        """Scroll through Photos one screen at a time, starting again after the last."""
        page_token = ""

        async def scroll() -> None:
            nonlocal page_token
            page_token = await show_screen(browser, page_token)

        await self._repeat(SCROLL_INTERVAL_S, scroll)

    async def _back_up(self, phone: SimulatedDevice, head_start: float) -> None:
        """Upload photos continuously. `head_start` is the fraction of the first photo sent at full speed."""
        photo = self._drive.photo
        await asyncio.sleep(head_start * min(self._warm_up_s, PHONE_RAMP_UP_S))
        pace = BandwidthProfile(PHONE_MBIT_S, start=int(len(photo) * head_start))
        while True:
            target = f"/remote.php/webdav/{next(self._file_numbers)}.jpg"
            headers = {"X-OC-Mtime": str(int(time.time()))}
            try:
                await phone.request("PUT", target, unique_photo(photo), headers, pace=pace)
            except RequestFailed:
                await asyncio.sleep(RETRY_DELAY_S)
            pace = BandwidthProfile(PHONE_MBIT_S)

    async def _visit(self, after_s: float) -> None:
        """Open the public link, preview its photo and download it."""
        await asyncio.sleep(after_s)
        browser = self._server.browser()
        with suppress(RequestFailed):
            for query in ("", "?preview=1", "?download=1"):
                await browser.request("GET", self._drive.customers.link + query)

    async def _start_probes(self, bystanders: list[Bystander], seconds: float) -> list[asyncio.Task[BystanderDelays]]:
        """Start probes for `seconds`, rotating through the bystanders, and return the tasks.

        Some of the tasks may still be running.
        """
        probes = []
        ends_at = time.monotonic() + seconds
        for bystander in itertools.cycle(bystanders):
            photo = self._random.choice(bystander.photos)
            probes.append(asyncio.create_task(self._probe(bystander.browser, photo)))
            await asyncio.sleep(PROBE_INTERVAL_S)
            if time.monotonic() >= ends_at:
                break
        return probes

    async def _probe(self, browser: SimulatedDevice, photo: PhotoRef) -> BystanderDelays:
        """List a folder, load a thumbnail and save a small file concurrently."""
        save_target = f"/files?name={next(self._file_numbers)}.txt"
        listing_s, thumbnail_s, save_s = await asyncio.gather(
            time_request(browser.call("FileService/ListFiles", pageSize=THUMBNAILS_PER_SCREEN)),
            time_request(load_thumbnails(browser, [photo])),
            time_request(browser.request("PUT", save_target, os.urandom(SAVED_BYTES))),
        )
        if math.isinf(listing_s):
            return BystanderDelays(math.inf, math.inf, math.inf)
        return BystanderDelays(
            listing_s, thumbnail_s=max(0, thumbnail_s - listing_s), save_s=max(0, save_s - listing_s)
        )


def _ninetieth_percentile(values: list[float]) -> float:
    rank = math.ceil(len(values) * 0.9)
    return sorted(values)[rank - 1]
