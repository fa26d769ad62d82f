"""Test that a simulation of Android's automatic upload loses no photos under various failures."""

from __future__ import annotations

import os
import random
from contextlib import closing
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.webdav.phones import status_for
from support.clients.admin_cli import admin, admin_json
from support.clients.android import AGENT, FOLDER, PART_BYTES, Android, Shot
from support.clients.app_client import App
from support.clients.file_transfers import MIB, someone
from support.media_files import jpeg
from support.program import free_port
from support.servers import caddy
from support.settings import CALM

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.cluster import Cluster
    from support.servers.campay_sandbox import SandboxServer

EMAIL, NUMBER = "aicha@example.org", "237670000001"
PHOTOS, VIDEO_EVERY = 200, 50
CALLS_PER_SECOND = 20


def photo(number: int, size_bytes: int) -> Shot:
    """Return a small JPEG, padded with random bytes to the file size of a real photo."""
    content = jpeg(size=(64, 48), seed=number) + random.Random(number).randbytes(size_bytes)
    return Shot(f"IMG_{number:03}.jpg", content, (64, 48))


def video(number: int, size_bytes: int) -> Shot:
    return Shot(f"VID_{number:03}.mp4", random.Random(number).randbytes(size_bytes))


def phone_of(app: App) -> closing[Android]:
    return closing(Android(app.origin, app.user.email, app.key))


def set_quota(app: App, size_bytes: int) -> None:
    app.user.cluster.change(f"UPDATE account SET quota_bytes = {size_bytes} WHERE email = '{app.user.email}'")


class BadDays:
    """A user who takes photos while things go wrong. Each method named in `DAYS` disrupts one run of the app."""

    DAYS = ("pause", "long_pause", "lost_answer", "restart", "crash", "rate_limit", "nodes_offline", "disabled")

    def __init__(self, cluster: Cluster, phone: Android, dice: random.Random) -> None:
        self.cluster, self.phone, self.dice = cluster, phone, dice
        self.taken: list[Shot] = []
        self.photos = 0

    def shoot(self, count: int) -> None:
        """Take photos and the occasional video, then run the app."""
        new = []
        for _ in range(min(count, PHOTOS - self.photos)):
            self.photos += 1
            new.append(photo(self.photos, self.dice.randrange(MIB, 3 * MIB)))
            if self.photos % VIDEO_EVERY == VIDEO_EVERY // 2:
                new.append(video(self.photos, self.dice.randrange(2 * PART_BYTES, 3 * PART_BYTES)))
        self.taken += new
        self.phone.run(*new)
        assert not self.phone.given_up

    def refused(self, count: int) -> None:
        self.shoot(count)
        assert self.phone.waiting

    def catch_up(self) -> None:
        """Run the app until its queue is empty, advancing the clock for the rate limit and restarted nodes."""
        self.cluster.wait(lambda: self.cluster.advance(15) or self.shoot(0) or not self.phone.waiting, what="backup")

    def pay(self) -> None:
        user = self.cluster.login(EMAIL)
        before = user.quota()
        user.buy(NUMBER, "month")
        self.cluster.wait(lambda: self.cluster.advance(5) or user.quota() > before, what="the payment")

    def lapse(self) -> None:
        self.cluster.set_wrong_clock(timedelta(days=60))
        self.cluster.run_round("clock check")
        assert not admin_json(self.cluster, "clock")["confirmed"]
        admin(self.cluster, "clock", "--confirm", "--force", "--yes")
        ended = "SELECT 1 FROM plan WHERE ended_at IS NOT NULL"
        self.cluster.run_round("shop")
        assert self.cluster.rows(ended)

    def pause(self, seconds: float = 45) -> None:
        def stall() -> None:
            self.cluster.wait(lambda: self.cluster.used_bytes(EMAIL)[1], what="the upload's beginning")
            self.cluster.advance(seconds)

        self.phone.midway = stall
        self.shoot(1)

    def long_pause(self) -> None:
        self.pause(400)

    def lost_answer(self) -> None:
        self.phone.loses_answer = True
        self.refused(1)

    def restart(self) -> None:
        self.phone.midway = lambda: (self.cluster.stop_gateway(), self.cluster.start_gateway())
        self.shoot(2)

    def crash(self) -> None:
        """Keep the gateway down for longer than Caddy will hold a request."""
        self.cluster.kill_gateway()
        self.refused(1)
        self.cluster.start_gateway()

    def rate_limit(self) -> None:
        for _ in range(100 * CALLS_PER_SECOND):
            if self.phone.ask("OPTIONS", self.phone.files)[0] != 200:
                break
        self.shoot(4)

    def nodes_offline(self) -> None:
        self.cluster.kill("node1", "node2")
        self.refused(3)
        self.cluster.start_nodes("node1", "node2")

    def disabled(self) -> None:
        self.cluster.change(f"UPDATE account SET disabled_at = 1 WHERE email = '{EMAIL}'")
        self.refused(3)
        self.cluster.change(f"UPDATE account SET disabled_at = NULL WHERE email = '{EMAIL}'")


@pytest.mark.slow
@pytest.mark.release
def test_every_photo_arrives_once_and_cheaply_after_bad_days_behind_caddy(
    make_cluster: Callable[..., Cluster], campay: SandboxServer
) -> None:
    settings = {**CALM, **caddy.proxied(), **campay.variables(), "upkeep_round_s": 20, "drive_overcommit": 100}
    cluster = make_cluster(
        nodes=2,
        movable=True,
        drive_new_account_mb=60,
        limits_calls_per_second=CALLS_PER_SECOND,
        previews_background_workers=0,
        cluster_replication_factor=1,
        cluster_write_quorum=1,
        **settings,
    )
    admin(cluster, "price", "set", "month", "--size", "800MB", "--xaf", 500, "--days", 30, "--yes")
    key = cluster.enroll(EMAIL).add_key(for_device=True).key
    dice = random.Random(int(os.environ.get("SEED", "1")))
    with caddy.in_front_of(cluster) as proxy, closing(Android(proxy.url, EMAIL, key, proxy.ca)) as phone:
        days = BadDays(cluster, phone, dice)
        days.shoot(20)
        for _ in range(4):  # first the video exceeds the quota, then the photos do too
            days.refused(5)
        days.pay()
        for day in dice.sample([*days.DAYS, "lapse"], len(days.DAYS) + 1):
            days.catch_up()
            days.shoot(dice.randrange(8, 14))
            days.catch_up()
            getattr(days, day)()
            if day == "lapse":
                for _ in range(3):
                    days.refused(3)
                days.pay()
        days.shoot(PHOTOS)
        days.catch_up()

        assert days.photos == PHOTOS
        stored = cluster.rows("SELECT name FROM entry JOIN version ON version.entry_id = entry.entry_id")
        assert sorted(name for (name,) in stored) == sorted(shot.name for shot in days.taken)
        ratio = phone.sent_bytes / sum(len(shot.content) for shot in days.taken)
        print(f"sent {ratio:.2f} times their bytes")
        assert ratio < 1.5
        for number, shot in enumerate(days.taken):
            if not number % 100:
                cluster.advance(15)
            assert phone.ask("GET", f"{phone.files}{FOLDER}/{shot.name}") == (200, shot.content), shot.name


def test_a_video_that_does_not_fit_keeps_out_no_photo_and_is_not_sent_again(
    calm_on_either: Cluster,
) -> None:
    app, film, picture = App(someone(calm_on_either), for_device=True), video(1, 3 * PART_BYTES), photo(2, 3 * MIB)
    set_quota(app, 2 * PART_BYTES + MIB)
    with phone_of(app) as phone:
        phone.run(film, picture)
        assert (phone.waiting, phone.given_up) == ([film], {})
        assert calm_on_either.used_bytes(app.user.email) == (len(picture.content), 0)
        phone.sent_bytes = 0
        phone.run()
        assert phone.sent_bytes < PART_BYTES
        set_quota(app, 4 * PART_BYTES)
        phone.run()
    assert app.read(f"{FOLDER}/{film.name}") == film.content
    assert calm_on_either.used_bytes(app.user.email) == (len(picture.content) + len(film.content), 0)


@pytest.fixture
def patient(make_cluster: Callable[..., Cluster]) -> Iterator[tuple[App, Android]]:
    cluster = make_cluster(nodes=1, movable=True, cluster_write_quorum=1, web_port=free_port(), **CALM)
    app = App(someone(cluster), for_device=True)
    with phone_of(app) as phone:
        yield app, phone


def test_a_photo_outlasts_a_long_pause_and_is_tried_again_after_a_longer_one(
    patient: tuple[App, Android],
) -> None:
    app, phone = patient
    cluster = app.user.cluster

    def reserved() -> int:
        return cluster.used_bytes(app.user.email)[1]

    phone.midway = lambda: (cluster.wait(reserved), [cluster.advance(20) or app("HEAD", "/", 200) for _ in range(8)])
    phone.run(photo(1, 2 * MIB))
    assert (phone.waiting, phone.given_up) == ([], {})
    phone.midway = lambda: (cluster.wait(reserved), cluster.wait(lambda: cluster.advance(100) or not reserved()))
    phone.run(late := photo(2, 2 * MIB))
    assert (phone.waiting, phone.given_up) == ([late], {})


def test_the_first_photo_of_a_new_folder_waits_while_a_restored_drive_is_read_only(
    patient: tuple[App, Android],
) -> None:
    app, phone = patient
    cluster, first = app.user.cluster, photo(1, 1000)
    cluster.change("UPDATE cluster SET restored_at = 1")
    cluster.advance(2)
    phone.run(first)
    assert (phone.waiting, phone.given_up) == ([first], {})
    cluster.change("UPDATE cluster SET restored_at = NULL")
    cluster.advance(2)
    phone.run()
    assert app.read(f"{FOLDER}/{first.name}") == first.content


def test_only_android_hears_503_for_a_full_drive_and_for_a_broken_request(calm: Cluster) -> None:
    app = App(someone(calm), for_device=True)
    set_quota(app, 1)
    assert "quota_exceeded" in app("PUT", "/a", 503, b"ab", User_Agent=AGENT).text
    app("PUT", "/a", 507, b"ab", User_Agent="Mozilla/5.0 (iOS) Nextcloud-iOS/7.0")
    with phone_of(app) as phone:  # the HTTP listener itself rejects these headers
        assert phone.ask("PUT", f"{phone.files}/a", headers={"Transfer-Encoding": "chunked"})[0] == 503


@pytest.mark.parametrize(
    ("method", "path", "status", "sent"),
    [
        *(("PUT", "files/u/a", one, 503) for one in (400, 403, 405, 408, 409, 412, 413, 423, 429, 500, 507)),
        *(("MOVE", "uploads/u/x/.file", one, 503) for one in (400, 409, 507)),
        *(("HEAD", "files/u/Camera/", one, 200) for one in (401, 403, 429, 503)),
        *(("HEAD", path, one, 401) for one in (401, 403) for path in ("files/u/", "files/u/a")),
        *(("MKCOL", "files/u/Camera/", one, one) for one in (400, 405, 409)),
        ("HEAD", "files/u/Camera/", 404, 404),
        ("MKCOL", "files/u/Camera/", 429, 503),
        ("PUT", "files/u/a", 401, 401),
        ("MOVE", "files/u/a", 412, 412),
    ],
)
def test_a_failure_gets_the_status_after_which_android_keeps_the_photo(
    method: str, path: str, status: int, sent: int
) -> None:
    assert status_for(AGENT, method, f"/remote.php/dav/{path}", status, has_condition=False) == sent
    assert status_for("mirall/3.7", method, f"/remote.php/dav/{path}", status, has_condition=False) == status


def test_android_learns_that_its_edit_conflicts_with_another(calm: Cluster) -> None:
    app = App(someone(calm), for_device=True)
    app("PUT", "/a", 201, b"theirs")
    app("PUT", "/a", 412, b"hers", User_Agent=AGENT, If_Match='"older"')
