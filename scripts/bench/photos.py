"""Measure the cost of photos in server CPU time and in a phone's data usage."""

from __future__ import annotations

import sqlite3
import time
import timeit
from contextlib import closing, contextmanager
from functools import partial
from statistics import median
from typing import TYPE_CHECKING, Any

import psutil

from bench import ops
from bench.web import BITS_PER_S, LATENCY_MS, WebBenchResult
from cloudgrpc.common.network.rpc import BATCH_FILES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.browser_tab import NO_FOLDER_HANDLES, BrowserTab, launch_browser
from support.clients.cookie_client import CookieClient
from support.clients.grpc_user import small_file
from support.files import media_files
from support.processes.program import free_port
from support.servers.tcp_proxy import TcpProxy

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from playwright.sync_api import Browser as Chromium

    from bench.ops import TransferBenchmark
    from support.clients.grpc_user import GrpcUser

BACKUP_TIMEOUT_MS = 600_000
CPU_SLOWDOWN = 4
# The photos are dated in the five years before the last second of 2025.
NEW_YEAR_S = 1_767_225_599
YEARS_S = 5 * 365 * 86_400
ALL_IMAGES_LOADED = """(selector) => {
    const pictures = [...document.querySelectorAll(selector)];
    return pictures.length && pictures.every((one) => one.naturalWidth && one.complete);
}"""


def measure(disk: Path, files: Path, options: argparse.Namespace) -> list[WebBenchResult]:
    with ops.running(disk / "previews", web_port=free_port()) as bench:
        figures = [*measure_previews(bench, options.rounds * options.photos_per_round, options.idle_s)]
        with launch_browser() as chromium:
            figures += measure_backup(chromium, bench.user, files / "Camera", options.phone_photos)
    with ops.running(disk / "looking", web_port=free_port()) as bench, launch_browser() as chromium:
        figures += measure_first_screens(bench, chromium, options.distinct_photos, options.timeline_steps)
        return [*figures, *measure_viewer(bench, chromium)]


def measure_previews(bench: TransferBenchmark, count: int, idle_period_s: float) -> Iterator[WebBenchResult]:
    """Measure background preview generation for camera photos while repeatedly listing a folder."""
    user = bench.user
    cluster = bench.cluster
    photo = media_files.jpeg(size=media_files.CAMERA_SIZE, grain=media_files.CAMERA_GRAIN, orientation=6)
    folder = user.mkdir("camera")
    file_ids = [user.upload(f"{number}.bin", photo, folder=folder).file_id for number in range(count)]
    # The first photo starts the worker, which keeps running for the rest.
    user.upload("first.jpg", photo)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM media WHERE state = 'ready'"))
    servers = [psutil.Process(program.pid) for program in cluster.programs.values()]
    with CookieClient(user) as browser:
        idle_from = time.monotonic()
        before_s = _cpu_s(servers)
        _list_while(browser, lambda: time.monotonic() < idle_from + idle_period_s)
        began = time.monotonic()
        idle_s = _cpu_s(servers) - before_s
        # Only now rename the files to .jpg, so that their upload isn't measured.
        for number, file_id in enumerate(file_ids):
            user.move(file_id, folder, f"{number}.jpg")
        calls_s = _list_while(browser, lambda: cluster.rows("SELECT 1 FROM media WHERE state = 'waiting' LIMIT 1"))
        # Subtract the baseline cost of the servers and the listing requests.
        spent_s = _cpu_s(servers) - before_s - idle_s * (time.monotonic() - idle_from) / (began - idle_from)
        yield WebBenchResult("generating one photo's previews: total server CPU s", spent_s / count, 0.3)
        yield WebBenchResult("small request while generating previews: median, ms", median(calls_s) * 1000, 50)
        for size, limit_kb in (("thumbnail", 9), ("preview", 150)):
            response = browser.get(f"/{size}s/{file_ids[0]}")
            response.raise_for_status()
            yield WebBenchResult(
                f"{size} of a {len(photo) / 1e6:.1f} MB photo: kB", len(response.content) / 1000, limit_kb
            )


def measure_backup(chromium: Chromium, user: GrpcUser, camera: Path, count: int) -> Iterator[WebBenchResult]:
    """Measure backing up photos that are already in the user's drive.

    The photos were uploaded another way, so the first backup has to compute their digests.
    """
    camera.mkdir()
    scene = media_files.jpeg()
    photos = [scene + bytes(number) for number in range(count)]
    for number, photo in enumerate(photos):
        (camera / f"IMG_{number:05}.jpg").write_bytes(photo)
    # Files with this extension don't get previews.
    renamed = [small_file(f"{number}.bin", photo) for number, photo in enumerate(photos)]
    for start in range(0, count, BATCH_FILES):
        user.upload_small(*renamed[start : start + BATCH_FILES])
    used_bytes = user.storage().used_bytes
    with TcpProxy(int(str(user.cluster.settings["web_port"]))) as line:
        tab = BrowserTab(chromium, user.cluster, "phone", base_url=f"http://{line.address}")
        tab.sign_in_as(user)
        for when, limit_kb in (("by digest", None), ("again", 500)):
            tab.page.goto("/backup")
            tab.page.evaluate(NO_FOLDER_HANDLES)
            tab.page.evaluate("navigator.serviceWorker.ready.then(() => true)")
            tab.throttle(LATENCY_MS, BITS_PER_S)
            tab.devtools.send("Emulation.setCPUThrottlingRate", {"rate": CPU_SLOWDOWN})
            with tab.page.expect_file_chooser() as chooser:
                tab.press("Choose camera folder")
            before = line.up.count + line.down.count
            began = time.monotonic()
            chooser.value.set_files(camera, timeout=0)
            result = f"{count:,} items were already in your drive. 0 added."
            tab.page.get_by_text(result).wait_for(timeout=BACKUP_TIMEOUT_MS)
            label = f"backing up {count:,} unchanged photos {when}"
            yield WebBenchResult(f"{label}: kB", (line.up.count + line.down.count - before) / 1000, limit_kb)
            yield WebBenchResult(f"{label}: seconds", time.monotonic() - began)
        tab.context.close()
    yield WebBenchResult(
        f"backing up {count:,} unchanged photos: quota used, bytes", user.storage().used_bytes - used_bytes, 0
    )


def _list_while(browser: CookieClient, is_running: Callable[[], object]) -> list[float]:
    """List a folder at least once, repeating while `is_running`, and return each request's duration."""
    calls_s: list[float] = []
    while not calls_s or is_running():
        began = time.monotonic()
        browser.post("/api/FileService/ListFiles", json={}).raise_for_status()
        calls_s.append(time.monotonic() - began)
        time.sleep(0.25)
    return calls_s


def measure_first_screens(
    bench: TransferBenchmark, chromium: Chromium, distinct_photos: int, steps: int
) -> Iterator[WebBenchResult]:
    """Measure opening Photos with an empty cache.

    The drive contains copies of a few photos, dated across five years. The number of photos grows tenfold at each step,
    and the last two steps are measured.
    """
    user = bench.user
    cluster = bench.cluster
    folder = user.mkdir(str(distinct_photos))
    for seed in range(distinct_photos):
        photo = media_files.jpeg(size=(512, 384), seed=seed, grain=media_files.CAMERA_GRAIN)
        user.upload(f"IMG_{seed:04}.jpg", photo, folder=folder)
    cluster.wait(lambda: not cluster.rows("SELECT 1 FROM media WHERE state = 'waiting'"), what="the previews")
    counts = [distinct_photos * 10**step for step in range(1, steps + 1)]
    for count in counts:
        larger = user.mkdir(str(count))
        for number in range(9):
            copy = pb.CopyFileRequest(file_id=folder, target_folder_id=larger, new_name=str(number))
            copy.session_token = user.token
            cluster.files.CopyFile(copy, timeout=120)
        user.move(folder, larger, "9")
        folder = larger
        if count not in counts[-2:]:
            continue
        with closing(sqlite3.connect(cluster.data / "metadata.sqlite3", timeout=60)) as database, database:
            database.execute("UPDATE media SET taken_at = (? - abs(random()) % ?) * 1000000", (NEW_YEAR_S, YEARS_S))
        with _phone(chromium, bench) as (tab, received):
            tab.page.goto("/photos", wait_until="commit")
            tab.page.wait_for_function(ALL_IMAGES_LOADED, arg=".photo img")
            yield WebBenchResult(
                f"opening Photos with {count:,} photos: seconds", tab.page.evaluate("performance.now()") / 1000
            )
            tab.page.wait_for_load_state("networkidle")
            yield WebBenchResult(
                f"opening Photos with {count:,} photos: kB excluding web app", sum(received) / 1000, 300
            )
        for method in ("ListPhotoMonths", "ListPhotos"):
            request = getattr(pb, f"{method}Request")(session_token=user.token)
            call = partial(getattr(cluster.files, method), request, timeout=60)
            yield WebBenchResult(
                f"{method} with {count:,} photos: ms", min(timeit.repeat(call, number=1, repeat=5)) * 1000
            )


def measure_viewer(bench: TransferBenchmark, chromium: Chromium) -> Iterator[WebBenchResult]:
    """Open a camera photo from Photos, and wait for its preview."""
    photo = media_files.jpeg("2026:06:01 12:00:00", size=media_files.CAMERA_SIZE, grain=media_files.CAMERA_GRAIN)
    bench.user.upload("camera.jpg", photo)
    bench.cluster.wait(lambda: not bench.cluster.rows("SELECT 1 FROM media WHERE state = 'waiting'"), what="a preview")
    with _phone(chromium, bench) as (tab, received):
        tab.page.goto("/photos", wait_until="networkidle")
        tab.page.wait_for_function(ALL_IMAGES_LOADED, arg=".photo img")
        received.clear()
        began = time.monotonic()
        tab.link("camera.jpg").tap()
        tab.page.wait_for_function(ALL_IMAGES_LOADED, arg=".frame img")
        yield WebBenchResult(f"viewing a {len(photo) / 1e6:.1f} MB photo: seconds", time.monotonic() - began)
        # Give the viewer time to make any further requests.
        tab.page.wait_for_timeout(2000)
        yield WebBenchResult(f"viewing a {len(photo) / 1e6:.1f} MB photo: kB", sum(received) / 1000, 200)


@contextmanager
def _phone(chromium: Chromium, bench: TransferBenchmark) -> Iterator[tuple[BrowserTab, list[int]]]:
    """Yield a slow phone on a slow connection, and the sizes of its responses excluding the web app's files."""
    tab = BrowserTab(chromium, bench.cluster, "phone", service_workers="block", bypass_csp=True)
    received = list[int]()
    app_request_ids = set[str]()

    def requested(event: dict[str, Any]) -> None:
        if event["type"] == "Document" or "/static/" in event["request"]["url"]:
            app_request_ids.add(event["requestId"])

    def finished(event: dict[str, Any]) -> None:
        if event["requestId"] not in app_request_ids:
            received.append(event["encodedDataLength"])

    tab.sign_in_as(bench.user)
    tab.throttle(LATENCY_MS, BITS_PER_S)
    tab.devtools.send("Emulation.setCPUThrottlingRate", {"rate": CPU_SLOWDOWN})
    tab.devtools.on("Network.requestWillBeSent", requested)
    tab.devtools.on("Network.loadingFinished", finished)
    with closing(tab.context):
        yield tab, received


def _cpu_s(servers: list[psutil.Process]) -> float:
    """Return the CPU time of these processes, their workers and all their finished children."""
    return sum(sum(proc.cpu_times()[:4]) for server in servers for proc in (server, *server.children()))
