"""Test that a simulation of Android's automatic upload loses no photos under various failures."""

from __future__ import annotations

import os
import random
from contextlib import closing
from datetime import timedelta
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.webdav.phones import adjust_status
from cloudgrpc.gateway.actions.accounts.rate_limiter import BURST_S
from support.clients.admin_cli import admin, admin_json
from support.clients.android import FOLDER, PART_BYTES, USER_AGENT, AndroidAppModel, CameraFile
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import MIB, new_user
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.program import free_port
from support.servers import caddy

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from support.clusters.cluster import LocalCluster
    from support.servers.campay_sandbox import SandboxServer

EMAIL, PHONE_NUMBER = "aicha@example.org", "237670000001"
PHOTO_COUNT, VIDEO_EVERY = 200, 50
CALLS_PER_SECOND = 20


def make_photo(number: int, size_bytes: int) -> CameraFile:
    """Return a small JPEG, padded with random bytes to the file size of a real photo."""
    content = jpeg(size=(64, 48), seed=number) + random.Random(number).randbytes(size_bytes)
    return CameraFile(f"IMG_{number:03}.jpg", content, (64, 48))


def make_video(number: int, size_bytes: int) -> CameraFile:
    return CameraFile(f"VID_{number:03}.mp4", random.Random(number).randbytes(size_bytes))


def open_phone(app: SyncAppClient) -> closing[AndroidAppModel]:
    return closing(AndroidAppModel(app.origin, app.user.email, app.key))


def set_quota(app: SyncAppClient, size_bytes: int) -> None:
    app.user.cluster.change(f"UPDATE account SET quota_bytes = {size_bytes} WHERE email = '{app.user.email}'")


class CameraBackupFaults:
    """A user who takes photos while things go wrong. Each method named in `DAYS` disrupts one run of the app."""

    DAYS = ("pause", "long_pause", "lost_answer", "restart", "crash", "rate_limit", "nodes_offline", "disabled")

    def __init__(self, cluster: LocalCluster, phone: AndroidAppModel, rng: random.Random) -> None:
        self.cluster, self.phone, self.dice = cluster, phone, rng
        self.taken: list[CameraFile] = []
        self.photos = 0

    def take_photos(self, count: int) -> None:
        """Take photos and the occasional video, then run the app."""
        new = []
        for _ in range(min(count, PHOTO_COUNT - self.photos)):
            self.photos += 1
            new.append(make_photo(self.photos, self.dice.randrange(MIB, 3 * MIB)))
            if self.photos % VIDEO_EVERY == VIDEO_EVERY // 2:
                new.append(make_video(self.photos, self.dice.randrange(2 * PART_BYTES, 3 * PART_BYTES)))
        self.taken += new
        self.phone.run(*new)
        assert not self.phone.given_up

    def take_blocked_photos(self, count: int) -> None:
        self.take_photos(count)
        assert self.phone.waiting

    def catch_up(self) -> None:
        """Run the app until its queue is empty, advancing the clock for the rate limit and restarted nodes."""
        self.cluster.wait(
            lambda: self.cluster.advance(15) or self.take_photos(0) or not self.phone.waiting, what="backup"
        )

    def pay(self) -> None:
        user = self.cluster.login(EMAIL)
        before = user.quota()
        user.buy(PHONE_NUMBER, "month")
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
        self.take_photos(1)

    def long_pause(self) -> None:
        self.pause(400)

    def lost_answer(self) -> None:
        self.phone.loses_answer = True
        self.take_blocked_photos(1)

    def restart(self) -> None:
        self.phone.midway = lambda: (self.cluster.stop_gateway(), self.cluster.start_gateway())
        self.take_photos(2)

    def crash(self) -> None:
        """Keep the gateway down for longer than Caddy will hold a request."""
        self.cluster.kill_gateway()
        self.take_blocked_photos(1)
        self.cluster.start_gateway()

    def rate_limit(self) -> None:
        for _ in range((BURST_S + 1) * CALLS_PER_SECOND):
            self.phone.request("OPTIONS", self.phone.files)
        self.take_photos(4)

    def nodes_offline(self) -> None:
        self.cluster.kill("node1", "node2")
        self.take_blocked_photos(3)
        self.cluster.start_nodes("node1", "node2")

    def disabled(self) -> None:
        self.cluster.change(f"UPDATE account SET disabled_at = 1 WHERE email = '{EMAIL}'")
        self.take_blocked_photos(3)
        self.cluster.change(f"UPDATE account SET disabled_at = NULL WHERE email = '{EMAIL}'")


@pytest.mark.slow
@pytest.mark.release
def test_camera_backup_behind_caddy_survives_failures_with_little_resending(
    make_cluster: Callable[..., LocalCluster], campay: SandboxServer
) -> None:
    settings = {**IDLE, **caddy.proxied(), **campay.variables(), "upkeep_round_s": 20, "drive_overcommit": 100}
    settings["alerts_emails"] = f'["{EMAIL}"]'  # behind a proxy, only these addresses may use the sandbox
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
    rng = random.Random(int(os.environ.get("SEED", "1")))
    with caddy.in_front_of(cluster) as proxy, closing(AndroidAppModel(proxy.url, EMAIL, key, proxy.ca)) as phone:
        days = CameraBackupFaults(cluster, phone, rng)
        days.take_photos(20)
        for _ in range(4):  # first the video exceeds the quota, then the photos do too
            days.take_blocked_photos(5)
        days.pay()
        for day in rng.sample([*days.DAYS, "lapse"], len(days.DAYS) + 1):
            days.catch_up()
            days.take_photos(rng.randrange(8, 14))
            days.catch_up()
            getattr(days, day)()
            if day == "lapse":
                for _ in range(3):
                    days.take_blocked_photos(3)
                days.pay()
        days.take_photos(PHOTO_COUNT)
        days.catch_up()

        assert days.photos == PHOTO_COUNT
        stored = cluster.rows("SELECT name FROM entry JOIN version ON version.entry_id = entry.entry_id")
        assert sorted(name for (name,) in stored) == sorted(shot.name for shot in days.taken)
        ratio = phone.sent_bytes / sum(len(shot.content) for shot in days.taken)
        print(f"sent {ratio:.2f} times their bytes")
        assert ratio < 1.5
        for number, shot in enumerate(days.taken):
            if not number % 100:
                cluster.advance(15)
            assert phone.request("GET", f"{phone.files}{FOLDER}/{shot.name}") == (200, shot.content), shot.name


def test_over_quota_video_does_not_block_photos_and_is_not_resent(
    any_db_cluster: LocalCluster,
) -> None:
    app, film, picture = (
        SyncAppClient(new_user(any_db_cluster), for_device=True),
        make_video(1, 3 * PART_BYTES),
        make_photo(2, 3 * MIB),
    )
    set_quota(app, 2 * PART_BYTES + MIB)
    with open_phone(app) as phone:
        phone.run(film, picture)
        assert (phone.waiting, phone.given_up) == ([film], {})
        assert any_db_cluster.used_bytes(app.user.email) == (len(picture.content), 0)
        phone.sent_bytes = 0
        phone.run()
        assert phone.sent_bytes < PART_BYTES
        set_quota(app, 4 * PART_BYTES)
        phone.run()
    assert app.read(f"{FOLDER}/{film.name}") == film.content
    assert any_db_cluster.used_bytes(app.user.email) == (len(picture.content) + len(film.content), 0)


@pytest.fixture
def app_and_phone(make_cluster: Callable[..., LocalCluster]) -> Iterator[tuple[SyncAppClient, AndroidAppModel]]:
    cluster = make_cluster(nodes=1, movable=True, cluster_write_quorum=1, web_port=free_port(), **IDLE)
    app = SyncAppClient(new_user(cluster), for_device=True)
    with open_phone(app) as phone:
        yield app, phone


def test_upload_survives_long_pause_and_is_requeued_after_longer_one(
    app_and_phone: tuple[SyncAppClient, AndroidAppModel],
) -> None:
    app, phone = app_and_phone
    cluster = app.user.cluster

    def reserved() -> int:
        return cluster.used_bytes(app.user.email)[1]

    phone.midway = lambda: (cluster.wait(reserved), [cluster.advance(20) or app("HEAD", "/", 200) for _ in range(8)])
    phone.run(make_photo(1, 2 * MIB))
    assert (phone.waiting, phone.given_up) == ([], {})
    phone.midway = lambda: (cluster.wait(reserved), cluster.wait(lambda: cluster.advance(100) or not reserved()))
    phone.run(late := make_photo(2, 2 * MIB))
    assert (phone.waiting, phone.given_up) == ([late], {})


def test_first_photo_in_new_folder_waits_while_restored_cluster_is_read_only(
    app_and_phone: tuple[SyncAppClient, AndroidAppModel],
) -> None:
    app, phone = app_and_phone
    cluster, first = app.user.cluster, make_photo(1, 1000)
    cluster.change("UPDATE cluster SET restored_at = 1")
    cluster.advance(2)
    phone.run(first)
    assert (phone.waiting, phone.given_up) == ([first], {})
    cluster.change("UPDATE cluster SET restored_at = NULL")
    cluster.advance(2)
    phone.run()
    assert app.read(f"{FOLDER}/{first.name}") == first.content


def test_only_android_gets_503_for_exceeded_quota_or_malformed_request(idle_cluster: LocalCluster) -> None:
    app = SyncAppClient(new_user(idle_cluster), for_device=True)
    set_quota(app, 1)
    assert "quota_exceeded" in app("PUT", "/a", 503, b"ab", User_Agent=USER_AGENT).text
    app("PUT", "/a", 507, b"ab", User_Agent="Mozilla/5.0 (iOS) Nextcloud-iOS/7.0")
    with open_phone(app) as phone:  # the HTTP listener itself rejects these headers
        assert phone.request("PUT", f"{phone.files}/a", headers={"Transfer-Encoding": "chunked"})[0] == 503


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
def test_error_status_is_mapped_so_android_keeps_photo_queued(method: str, path: str, status: int, sent: int) -> None:
    assert adjust_status(USER_AGENT, method, f"/remote.php/dav/{path}", status, has_condition=False) == sent
    assert adjust_status("mirall/3.7", method, f"/remote.php/dav/{path}", status, has_condition=False) == status


def test_android_gets_412_for_conflicting_edit(idle_cluster: LocalCluster) -> None:
    app = SyncAppClient(new_user(idle_cluster), for_device=True)
    app("PUT", "/a", 201, b"theirs")
    app("PUT", "/a", 412, b"hers", User_Agent=USER_AGENT, If_Match='"older"')
