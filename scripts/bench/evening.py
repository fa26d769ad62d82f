"""Play the evening of a drive's customers, and time a bystander's calls meanwhile."""

from __future__ import annotations

import asyncio
import itertools
import math
import os
import random
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from bench.crowd_drive import SCREEN, photo_like
from bench.http_load import Pace, RequestFailed

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine

    from bench.crowd_drive import CrowdDrive
    from bench.http_load import Device

PHONE_MBIT_S = 1
FILM_MBIT_S = 4
# as the desktop app and the page do, and a screen of Photos
POLL_S = 60
LOOK_S = 3
SCROLL_S = 2.5
WARM_S = 5
BURST_S = 8
TURN_S = 0.4  # between a bystander's calls, however long the earlier ones take
ETAG = b'<d:propfind xmlns:d="DAV:"><d:prop><d:getetag/></d:prop></d:propfind>'


async def thumbnails(browser: Device, page_token: str = "") -> tuple[list[str], str]:
    """Return the addresses of one screen of Photos, and the token of the next."""
    listed = await browser.call("FileService/ListPhotos", pageSize=SCREEN, pageToken=page_token)
    files = [found["file"] for found in listed["found"]]
    return [f"/thumbnails/{one['fileId']}?version={one['version']}" for one in files], listed.get("nextPageToken", "")


async def show_screen(browser: Device, page_token: str = "") -> str:
    addresses, following = await thumbnails(browser, page_token)
    await asyncio.gather(*(browser.request("GET", address) for address in addresses))
    return following


async def seconds_of(work: Awaitable[object]) -> float:
    """Return how long a call takes, or infinity if it fails."""
    began = time.monotonic()
    try:
        await work
    except RequestFailed:
        return math.inf
    return time.monotonic() - began


class Evening:
    def __init__(self, drive: CrowdDrive, seconds: float) -> None:
        self._drive = drive
        self._seconds = seconds
        self._server = drive.server()
        self._chance = random.Random(0)  # noqa: S311
        self._names = itertools.count()

    async def play(self) -> dict[str, float]:
        """Return the figures of the evening. Then more phones begin at once, which only the bystander's include."""
        drive = self._drive
        done = self._server.done
        browsers = [self._server.browser(user.token) for user in drive.customers.bystanders]
        bystanders = [(browser, (await thumbnails(browser))[0]) for browser in browsers]
        tasks = [asyncio.create_task(one) for one in self._customers()]
        try:
            await asyncio.sleep(WARM_S)
            before = drive.cpu_s()
            done_before = done.copy()
            began = time.monotonic()
            calm = await self._stand_by(bystanders, self._seconds)
            spent_s = time.monotonic() - began
            figures = {f"{name}_cores": (cpu_s - before[name]) / spent_s for name, cpu_s in drive.cpu_s().items()}
            figures |= {f"{name}_s": (done[name] - done_before[name]) / spent_s for name in ("answers", "bytes")}
            tasks += [
                asyncio.create_task(self._back_up(self._server.app(key), 0)) for key in drive.customers.late_phones
            ]
            burst = await self._stand_by(bystanders, min(BURST_S, self._seconds))
            for when, turns in (("calm", calm), ("burst", burst)):
                for what, delays in zip(
                    ("listing", "thumbnail", "save"), zip(*await asyncio.gather(*turns), strict=True), strict=True
                ):
                    figures[f"{when}_{what}"] = sorted(delays)[math.ceil(len(delays) * 0.9) - 1]
            figures["failures"] = done["failures"]
            figures |= {f"{name}_mb": peak for name, peak in drive.peak_mb().items()}
        finally:
            for task in tasks:
                task.cancel()
            ends = await asyncio.gather(*tasks, return_exceptions=True)
        if errors := [end for end in ends if isinstance(end, Exception)]:
            raise errors[0]
        return figures

    def _customers(self) -> list[Coroutine[None, None, None]]:
        people = self._drive.customers
        server = self._server
        polls = [
            partial(server.app(key).request, "PROPFIND", "/remote.php/webdav/", ETAG, {"Depth": "0"})
            for key in people.desktops
        ]
        films = [
            partial(server.app(key).request, "GET", "/dav/film.bin", pace=Pace(FILM_MBIT_S)) for key in people.watchers
        ]
        return [
            *(self._every(POLL_S, poll) for poll in polls),
            *(self._every(LOOK_S, film) for film in films),
            *(self._look(server.browser(user.token)) for user in people.pages),
            *(self._scroll(server.browser(user.token)) for user in people.scrollers),
            *(self._back_up(server.app(key), n / len(people.phones)) for n, key in enumerate(people.phones)),
            *(self._visit(WARM_S + self._seconds * n / people.visitors) for n in range(people.visitors)),
        ]

    async def _every(self, pause_s: float, step: Callable[[], Awaitable[object]]) -> None:
        due = time.monotonic() + self._chance.uniform(0, pause_s)
        while True:
            await asyncio.sleep(due - time.monotonic())
            due = time.monotonic() + pause_s
            with suppress(RequestFailed):
                await step()

    async def _look(self, browser: Device) -> None:
        stamp = ""

        async def look() -> None:
            nonlocal stamp
            listed = await browser.call("FileService/ListFiles", pageSize=1, withStamp=True, knownStamp=stamp)
            stamp = listed.get("stamp", stamp)

        await self._every(LOOK_S, look)

    async def _scroll(self, browser: Device) -> None:
        token = ""

        async def scroll() -> None:
            nonlocal token
            token = await show_screen(browser, token)

        await self._every(SCROLL_S, scroll)

    async def _back_up(self, phone: Device, head_start: float) -> None:
        """Send one photo after the other. `head_start`: the share of the first that is sent at once."""
        photo = self._drive.photo
        await asyncio.sleep(head_start * WARM_S / 2)
        while True:
            pace = Pace(PHONE_MBIT_S, start=int(len(photo) * head_start))
            head_start = 0
            try:
                await phone.request("PUT", f"/remote.php/webdav/{next(self._names)}.jpg", photo_like(photo), pace=pace)
            except RequestFailed:
                await asyncio.sleep(LOOK_S)

    async def _visit(self, after_s: float) -> None:
        await asyncio.sleep(after_s)
        browser = self._server.browser()
        with suppress(RequestFailed):
            for query in ("", "?preview=1", "?download=1"):
                await browser.request("GET", self._drive.customers.link + query)

    async def _stand_by(
        self, bystanders: list[tuple[Device, list[str]]], seconds: float
    ) -> list[asyncio.Task[list[float]]]:
        turns = []
        ends_at = time.monotonic() + seconds
        for browser, addresses in itertools.cycle(bystanders):
            turns.append(asyncio.create_task(self._turn(browser, self._chance.choice(addresses))))
            await asyncio.sleep(TURN_S)
            if time.monotonic() >= ends_at:
                break
        return turns

    async def _turn(self, browser: Device, address: str) -> list[float]:
        """Return how long a listing takes, and how much longer a thumbnail and a save."""
        listing_s, *others = await asyncio.gather(
            seconds_of(browser.call("FileService/ListFiles", pageSize=SCREEN)),
            seconds_of(browser.request("GET", address)),
            seconds_of(browser.request("PUT", f"/files?name={next(self._names)}.txt", os.urandom(4000))),
        )
        return [listing_s, *(math.inf if math.isinf(listing_s) else max(0, one - listing_s) for one in others)]
