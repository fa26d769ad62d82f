"""Tests for link traffic metering, abuse reports and moderation, over real HTTP on both database engines."""

from __future__ import annotations

import html
import http.client
import io
import itertools
import re
import socket
import zipfile
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime, timedelta
from urllib.parse import urljoin, urlsplit

import grpc
import pytest
import requests

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import DirectServiceStub
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.app_client import SyncAppClient
from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import content, new_user
from support.clients.grpc_user import rejected, small_file
from support.clients.s3_client import S3Client
from support.clusters.settings import IDLE
from support.files.media_files import heic, jpeg
from support.processes.program import free_port

MB, DAY_S = 1 << 20, 86400
BAD, LARGE = b"Enter your PIN here", content(2 * MB)
ADDRESSES = (f"198.18.{number // 256}.{number % 256}" for number in itertools.count(1))


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def server(request, make_shared_cluster):
    """A cluster with a 40 MB quota and 41 MB of daily link traffic per account, just after midnight."""
    settings = {"links_daily_mb": 1, "links_daily_quotas": 1, "drive_new_account_mb": 40, "gateway_behind_proxy": True}
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    settings |= {**IDLE, "cluster_offline_after_s": 7 * DAY_S}  # longer than all clock advances combined
    cluster = make_shared_cluster(nodes=1, movable=True, database=database, web_port=free_port(), **settings)
    cluster.advance(DAY_S - cluster.rows("SELECT created_at FROM cluster")[0][0] // 10**6 % DAY_S + 60)
    return cluster


@pytest.fixture
def owner(server):
    return new_user(server)


def fetch(url, **headers):
    return requests.get(f"{url}?download=1", headers=headers)


def report(url, note="phishing", address=None):
    return requests.post(f"{url}?report=1", {"note": note}, headers={"X-Forwarded-For": address or next(ADDRESSES)})


def report_queue(owner):
    return admin_json(owner.cluster, "reports", "--user", owner.email)


def moderate(owner, action, link, *options):
    reason = ["--reason", "It asks for PINs"] if action in {"take-down", "suspend"} else []
    return admin(owner.cluster, "reports", action, link.link_id, *reason, *options).strip()


def notifications(owner):
    return str(owner.cluster.history.ListNotices(pb.ListNoticesRequest(session_token=owner.token)))


def wait_for_traffic(owner, min_bytes):
    """Wait until the account's links have sent `min_bytes`, then return today's and total bytes sent."""
    owner.cluster.wait(lambda: int(report_queue(owner)["busiest"][0]["sent_bytes"]) >= min_bytes, what="the count")
    (figures,) = report_queue(owner)["busiest"]
    return int(figures["today_bytes"]), int(figures["sent_bytes"])


def test_ranges_zips_pages_and_images_count_towards_link_and_account_traffic(owner):
    folder = owner.mkdir("all")
    file_id = owner.upload("large", LARGE, folder=folder).file_id
    owner.upload_small(small_file("a.jpg", jpeg(size=(160, 120)), folder=folder))
    file_link, folder_link = owner.link(file_id), owner.link(folder)
    assert requests.head(f"{file_link.url}?download=1").ok
    ranges = sum(len(fetch(file_link.url, Range="bytes=1-").content) for _ in range(3))
    suffixes = ("", "?download=1", "/a.jpg?thumbnail=1", "/a.jpg?preview=1", "/a.jpg?view=1")
    responses = [requests.get(folder_link.url + suffix, headers={"Accept-Encoding": "identity"}) for suffix in suffixes]
    assert all(responses)
    others = sum(len(response.content) for response in responses)
    assert wait_for_traffic(owner, ranges + others) == (ranges + others,) * 2
    assert [link.sent_bytes for link in owner.links()] == [others, 3 * (2 * MB - 1)]
    owner.end_link(file_link.link_id)
    assert wait_for_traffic(owner, 0) == (ranges + others,) * 2


@contextmanager
def start_download(address):
    """Start a download that only progresses as the response is read."""
    url = urlsplit(address)
    with closing(http.client.HTTPConnection(url.netloc)) as connection:
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
        connection.request("GET", f"{url.path}?download=1")
        with connection.getresponse() as response:
            yield response


def test_aborted_download_counts_towards_traffic(owner):
    with start_download(owner.link(owner.upload("film", content(30 * MB)).file_id).url) as response:
        response.read(MB)
    assert MB <= wait_for_traffic(owner, MB)[0] < 30 * MB


@pytest.mark.release
def test_exceeding_allowance_pauses_links_until_quota_increase_or_next_day(server, owner):
    file_id = owner.upload("film", content(21 * MB)).file_id
    link, drop = owner.link(file_id), owner.link(owner.mkdir("in"), access="drop")
    assert [fetch(link.url, Range="bytes=1-").status_code for _ in range(2)] == [206, 206]
    wait_for_traffic(owner, 42 * MB - 2)
    rejection = fetch(owner.link(file_id).url, **{"Accept-Language": "fr"})
    assert (rejection.status_code, "limite quotidienne de trafic" in rejection.text) == (429, True)
    assert 3600 < int(rejection.headers["Retry-After"]) <= DAY_S
    assert notifications(owner).count("MB downloaded today. Paused until") == 1
    assert all([requests.get(drop.url), report(link.url), owner.download(file_id)])
    neighbour = new_user(server)
    assert fetch(neighbour.link(neighbour.upload("a", b"a").file_id).url).ok
    admin(server, "quota", owner.email, "60MB", "--yes")
    assert fetch(link.url).ok
    wait_for_traffic(owner, 63 * MB - 2)
    assert fetch(link.url).status_code == 429
    server.advance(DAY_S)
    assert wait_for_traffic(owner, 0)[0] == 0
    assert fetch(link.url).ok


def test_visitor_who_exhausts_allowance_does_not_pause_links_for_others(owner):
    def status(address):
        return fetch(url, **{"X-Forwarded-For": address}).status_code

    url = owner.link(owner.upload("film", content(21 * MB)).file_id).url
    assert [status("198.51.100.1") for _ in range(2)] == [200, 200]
    wait_for_traffic(owner, 42 * MB)
    assert [status("198.51.100.1"), status("198.51.100.2")] == [429, 200]
    wait_for_traffic(owner, 63 * MB)
    assert status("198.51.100.2") == 429
    with suppress(requests.RequestException):  # the last few megabytes may be cut off
        status("198.51.100.3")
    wait_for_traffic(owner, 82 * MB)
    assert status("198.51.100.4") == 429  # twice the allowance has been used


def test_many_visitors_exhausting_allowance_pause_links_for_everyone(owner):
    url = owner.link(owner.upload("photo", content(3 * MB)).file_id).url
    assert all(fetch(url, **{"X-Forwarded-For": f"198.51.100.{number}"}) for number in range(14))
    wait_for_traffic(owner, 42 * MB)
    assert fetch(url, **{"X-Forwarded-For": "198.51.100.99"}).status_code == 429


def test_concurrent_downloads_are_cut_off_at_twice_the_allowance(server, owner):
    url = owner.link(owner.upload("film", content(39 * MB)).file_id).url
    with start_download(url) as first, start_download(url) as second:
        server.change(f"UPDATE account SET quota_bytes = {17 * MB} WHERE email = '{owner.email}'")
        with suppress(http.client.IncompleteRead, ConnectionError):
            first.read()
        wait_for_traffic(owner, 36 * MB)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            second.read()


def test_traffic_is_counted_but_not_limited_without_allowance(user):
    url = user.link(user.upload("large", LARGE).file_id).url
    user.cluster.change(f"UPDATE account SET quota_bytes = 0 WHERE email = '{user.email}'")
    assert fetch(url).ok
    wait_for_traffic(user, 2 * MB)
    assert fetch(url).ok
    assert "paused" not in notifications(user).lower()


def test_report_is_offered_on_every_page_and_stays_queued_until_dismissed(server, owner):
    folder = owner.mkdir("Bank")
    owner.upload("a.txt", BAD, folder=folder)
    link, *others = (owner.link(folder, **terms) for terms in ({}, {"password": "secret"}, {"access": "drop"}))
    for url in (link.url, f"{link.url}/a.txt", *(other.url for other in others)):
        assert 'href="?report=1' in requests.get(url).text
        assert "<script" not in requests.get(f"{url}?report=1").text
    assert "Thanks for your report" in report(f"{link.url}/a.txt", "<b>It\r\nasks\0 for\x1b my PIN").text
    (found,) = report_queue(owner)["reports"]
    assert (found["name"], found["notes"], found["is_open"]) == ("/Bank", ["<b>It asks for my PIN (/a.txt)"], True)
    assert "reports" in warning_codes(server)
    for item in admin_json(server, "reports")["reports"]:
        admin(server, "reports", "dismiss", item["link_id"])
    assert "reports" not in warning_codes(server)
    assert fetch(link.url).ok
    assert report(link.url).ok
    owner.end_link(link.link_id)
    assert "/Bank (open, 2 reports)" in admin(server, "reports")
    assert report(link.url).status_code == 404
    moderate(owner, "suspend", link)
    assert not requests.get(others[1].url).ok


def test_reports_are_rate_limited_per_sender_and_keep_earliest_notes(owner):
    file_id = owner.upload("a", BAD).file_id
    url, address = owner.link(file_id).url, next(ADDRESSES)
    assert [report(url, f"n{n}", address).status_code for n in range(7)] == [200] * 5 + [429] * 2
    assert report(url, "x" * 9000).status_code == 413
    assert all(report(url, f"{n}" * 2000) for n in range(8))
    (item,) = report_queue(owner)["reports"]
    assert (item["count"], len(item["notes"]), item["notes"][0]) == (13, 10, "7" * 800)
    assert item["notes"][-2:] == ["n1", "n0"]


def test_owner_reporting_own_links_cannot_block_or_bury_other_reports(server, owner):
    other, file_id = new_user(server), owner.upload("a", BAD).file_id
    older, links = other.link(other.upload("a", BAD).file_id), [owner.link(file_id) for _ in range(22)]
    assert all(report(link.url) for link in (older, *links))
    index_of = [item["link_id"] for item in admin_json(server, "reports")["reports"]].index
    assert index_of(older.link_id) < index_of(links[-2].link_id)
    moderate(owner, "suspend", links[0])
    assert [item["is_open"] for item in report_queue(owner)["reports"] + report_queue(other)["reports"]] == [
        False
    ] * 22 + [True]


def test_review_url_requires_report_expires_in_an_hour_and_is_not_counted(server, owner):
    link = owner.link(owner.upload("a.bin", LARGE).file_id, password="secret", max_downloads=1)
    admin(server, "reports", "review", link.link_id, exit_code=Exit.BAD_INPUT)
    report(link.url)
    url = moderate(owner, "review", link)
    assert link.url.rpartition("/")[2] not in url + requests.get(url).text
    moderate(owner, "take-down", link)
    assert [fetch(url).content == LARGE for _ in range(2)] == [True, True]
    assert [(listed.visits, listed.downloads, listed.sent_bytes) for listed in owner.links()] == [(0, 0, 0)]
    link_id, until_at, signature = url.rsplit(".", 2)
    assert not fetch(f"{link_id}.{int(until_at) + 1}.{signature}").ok
    assert f"{owner.email}'s link {link.link_id}: review" in admin(server, "--events", "--type", "link.handled")
    server.advance(3601)
    assert not fetch(url).ok
    moderate(owner, "restore", link)
    admin(server, "reports", "review", link.link_id, exit_code=Exit.BAD_INPUT)


def test_review_url_hides_drop_box_trash_and_files_outside_link(owner):
    folder = owner.mkdir("in")
    owner.upload("private", BAD)
    owner.upload("inside", BAD, folder=folder)
    drop, link = owner.link(folder, access="drop"), owner.link(folder)
    assert all([report(drop.url), report(link.url)])
    drop_review, link_review = moderate(owner, "review", drop), moderate(owner, "review", link)
    assert "inside" not in requests.get(drop_review).text
    assert not any(map(fetch, (drop_review, f"{drop_review}/inside", f"{link_review}/..%2Fprivate")))
    assert fetch(f"{link_review}/inside").content == BAD
    owner.delete(folder)
    assert not any(map(fetch, (link_review, f"{link_review}/inside")))


@pytest.mark.parametrize("bad", [BAD, LARGE], ids=["small", "large"])
def test_takedown_blocks_content_on_all_links_of_account_until_restored(server, owner, bad):
    folder, innocent = owner.mkdir("all"), bytes(len(bad))
    file_id, later = owner.upload("bad", bad).file_id, owner.upload("later", innocent, folder=folder).file_id
    album = owner.album("trip", owner.upload("good", innocent, folder=folder).file_id).album_id
    link, second_link, later_link, folder_link = map(owner.link, (file_id, file_id, later, folder))
    album_link, invitation = owner.link_several(album_id=album), owner.link(folder, access="join_read")
    admin(server, "reports", "take-down", link.url, "--reason", " ", exit_code=Exit.BAD_INPUT)
    for _ in range(2):
        moderate(owner, "take-down", link)
    assert notifications(owner).count("/bad: It asks for PINs") == 1
    assert owner.change_link(link.link_id, label="again").state == "taken_down"
    assert owner.download(file_id) == bad

    request = pb.CopyFileRequest(session_token=owner.token, file_id=file_id, target_folder_id=folder, new_name="copy")
    server.files.CopyFile(request)
    again = owner.upload("again", bad, folder=folder).file_id
    for data in (bad, innocent):
        owner.upload("later", data, folder=folder)
    assert fetch(later_link.url).content == innocent
    server.history.RestoreVersion(
        pb.RestoreVersionRequest(session_token=owner.token, file_id=later, version=2, reveal=True)
    )
    owner.change_album(album, added_ids=[again])
    owner.end_link(link.link_id)
    for entry_id in (file_id, owner.resolve("/all/copy").file.file_id, again, later, folder):
        with rejected("PERMISSION_DENIED", "content_taken_down"):
            owner.link(entry_id)
    with rejected("PERMISSION_DENIED", "content_taken_down"):
        owner.link_several(album_id=album)
    with rejected("PERMISSION_DENIED", "content_taken_down"):
        new_user(server).join(invitation.url)
    urls = [
        second_link.url,
        later_link.url,
        f"{folder_link.url}/copy",
        f"{folder_link.url}/again",
        f"{album_link.url}/2",
    ]
    assert {requests.get(url + suffix).status_code for url in urls for suffix in ("", "?view=1", "?download=1")} == {
        403
    }
    for url, names in ((folder_link.url, ["all/", "all/good"]), (album_link.url, ["good"])):
        assert zipfile.ZipFile(io.BytesIO(fetch(url).content)).namelist() == names
        assert "again" not in requests.get(url).text
    other = new_user(server)
    assert fetch(other.link(other.upload("bad", bad).file_id).url).ok

    moderate(owner, "restore", link)
    assert all(fetch(url).content == bad for url in [*urls, owner.link(file_id).url])


@pytest.mark.parametrize("liar", ["first", "second"])
def test_takedown_cannot_be_bypassed_with_false_digest(server, owner, liar):
    ids = {"first": owner.upload("first", BAD).file_id, "second": owner.upload("second", BAD).file_id}
    lie = owner.upload("lie", bytes(len(BAD))).file_id
    claim = f"claimed_by = '{owner.user_id}', entry_id = '{ids[liar]}', number = 2"
    server.change(f"UPDATE version SET {claim} WHERE entry_id = '{lie}'")
    newest = f"SELECT version_id FROM version WHERE entry_id = '{ids[liar]}' AND number = 2"
    server.change(f"UPDATE entry SET version_id = ({newest}) WHERE entry_id = '{ids[liar]}'")
    moderate(owner, "take-down", owner.link(ids["first"]))
    with rejected("PERMISSION_DENIED", "content_taken_down"):
        owner.link(ids["second"])


def test_takedown_of_trashed_folder_blocks_all_contents_except_empty_files(owner):
    folder = owner.mkdir("kit")
    owner.upload("page", BAD, folder=owner.mkdir("deep", folder))
    owner.upload("empty", b"", folder=folder)
    link = owner.link(folder)
    owner.delete(folder)
    moderate(owner, "take-down", link)
    with rejected("PERMISSION_DENIED", "content_taken_down"):
        owner.link(owner.upload("again", BAD).file_id)
    assert fetch(owner.link(owner.upload("empty", b"").file_id).url).ok


def can_link(owner, data):
    """Return whether the owner can upload this content under a new name and create a link to it."""
    try:
        owner.link(owner.upload(f"again {next(ADDRESSES)}", data).file_id)
    except grpc.RpcError as error:
        assert "taken down" in error.details()  # noqa: PT017 - success is allowed, too
        return False
    return True


@pytest.mark.parametrize("is_reported", [True, False])
def test_takedown_blocks_every_version_that_link_exposed(owner, is_reported):
    for data in (b"a private draft", BAD):
        file_id = owner.upload("page", data).file_id
    link = owner.link(file_id)
    if is_reported:
        report(link.url)
    owner.upload("page", b"harmless")
    moderate(owner, "take-down", link)
    owner.cluster.history.RestoreVersion(
        pb.RestoreVersionRequest(session_token=owner.token, file_id=file_id, version=2, reveal=True)
    )
    with rejected("PERMISSION_DENIED", "content_taken_down"):
        owner.link(file_id)
    assert can_link(owner, b"a private draft")


@pytest.mark.parametrize("path", ["", "/page"])
@pytest.mark.parametrize("escape", ["move", "delete", "end the link"])
def test_takedown_blocks_reported_file_even_after_it_leaves_link(owner, escape, path):
    folder = owner.mkdir("kit")
    file_id = owner.upload("page", BAD, folder=folder).file_id
    link = owner.link(folder)
    report(link.url + path)
    if escape == "move":
        owner.move(file_id, owner.mkdir("elsewhere"))
    elif escape == "delete":
        owner.delete(file_id, permanent=True)
    else:
        owner.end_link(link.link_id)
    moderate(owner, "take-down", link)
    assert not can_link(owner, BAD)


def test_takedown_also_blocks_replacement_file_at_reported_path(owner):
    folder = owner.mkdir("kit")
    reported_id = owner.upload("page", BAD, folder=folder).file_id
    link = owner.link(folder)
    report(link.url + "/page")
    owner.delete(reported_id, permanent=True)
    owner.upload("page", BAD + b"!", folder=folder)
    moderate(owner, "take-down", link)
    assert not can_link(owner, BAD + b"!")


@pytest.mark.parametrize("kind", ["folder", "album"])
def test_takedown_does_not_block_unreported_files(owner, kind):
    folder = owner.mkdir("all")
    bad = owner.upload("bad", BAD, folder=folder).file_id
    good = owner.upload("good", b"a wedding", folder=folder).file_id
    link = owner.link(folder) if kind == "folder" else owner.link_several(bad, good)
    path = "/bad" if kind == "folder" else "/1"
    report(link.url + path)
    moderate(owner, "take-down", link)
    assert not fetch(link.url).ok
    assert not can_link(owner, BAD)
    assert fetch(owner.link(good).url).content == b"a wedding"
    assert report_queue(owner)["reports"][0]["paths"] == [path]


def test_admin_can_narrow_folder_takedown_to_named_files(server, owner):
    folder = owner.mkdir("all")
    owner.upload("bad", BAD, folder=owner.mkdir("kit", folder))
    owner.upload("good", b"a wedding", folder=folder)
    link = owner.link(folder)
    # An owner could report a harmless file in their own folder. That must not narrow the takedown when someone else
    # reports the whole folder.
    report(f"{link.url}/good")
    report(link.url)
    assert "(2 unique files)" in moderate(owner, "take-down", link)
    assert not can_link(owner, b"a wedding")

    mistyped = ["--reason", "PINs", "--file", "kit/bat"]
    assert "kit/bat" in admin(server, "reports", "take-down", link.link_id, *mistyped, exit_code=Exit.BAD_INPUT)
    assert "(1 unique file)" in moderate(owner, "take-down", link, "--file", "kit/bad")
    assert can_link(owner, b"a wedding")
    assert not can_link(owner, BAD)
    assert notifications(owner).count("/all: It asks for PINs") == 1


def test_takedown_is_rejected_for_disabled_link_without_open_report(server, owner):
    link = owner.link(owner.upload("a", BAD).file_id)
    report(link.url)
    moderate(owner, "dismiss", link)
    owner.end_link(link.link_id)
    admin(server, "reports", "take-down", link.link_id, "--reason", "late", exit_code=Exit.BAD_INPUT)


def player_url(app, path):
    return app.ocs("POST", "/apps/dav/api/v1/direct", fileId=app.details(path)["oc:fileid"])["url"]


def test_player_url_does_not_serve_draft_restored_by_rewind(owner):
    app = SyncAppClient(owner, for_device=True)
    owner.upload("song.mp3", b"a draft")
    later_id = owner.mkdir("later")
    ((moment,),) = owner.cluster.rows(f"SELECT created_at FROM entry WHERE entry_id = '{later_id}'")
    owner.upload("song.mp3", b"the song")
    address = player_url(app, "/song.mp3")
    assert requests.get(address).content == b"the song"

    target = datetime.fromtimestamp(0, UTC) + timedelta(microseconds=moment)
    owner.cluster.history.Rewind(pb.RewindRequest(session_token=owner.token, moment=target.isoformat()))

    assert owner.names() == ["song.mp3"]
    assert requests.get(address).status_code == 404
    assert requests.get(player_url(app, "/song.mp3")).content == b"a draft"


def test_player_url_respects_takedowns_and_suspensions(owner):
    link = owner.link(owner.upload("bad.mp3", BAD).file_id)
    owner.upload("good.mp3", b"a song")
    app = SyncAppClient(owner, for_device=True)
    bad, good = player_url(app, "/bad.mp3"), player_url(app, "/good.mp3")
    moderate(owner, "take-down", link)
    assert [fetch(bad).status_code, fetch(good).status_code] == [403, 200]
    moderate(owner, "suspend", link)
    assert fetch(good).status_code == 403
    assert app.read("/bad.mp3") == BAD
    moderate(owner, "resume", link)
    assert fetch(good).content == b"a song"


def test_player_url_counts_against_allowance(owner):
    owner.upload("film.mp4", content(21 * MB))
    address = player_url(SyncAppClient(owner, for_device=True), "/film.mp4")
    assert [fetch(address).status_code for _ in range(2)] == [200, 200]
    assert wait_for_traffic(owner, 42 * MB) == (42 * MB, 42 * MB)
    assert fetch(address).status_code == 429


def test_presigned_url_respects_takedowns_suspensions_and_allowance(owner):
    s3 = S3Client(owner, "data")
    bucket = owner.mkdir("data")
    owner.upload("bad", BAD, folder=bucket)
    owner.upload("film", content(21 * MB), folder=bucket)
    link = owner.link(owner.upload("bad.mp3", BAD).file_id)
    bad, film = (s3.presign(key, expires_s=7 * DAY_S) for key in ("bad", "film"))  # the server's clock is ahead
    moderate(owner, "take-down", link)
    assert [requests.get(bad).status_code, requests.get(film).status_code] == [403, 200]
    moderate(owner, "suspend", link)
    assert requests.get(film).status_code == 403
    moderate(owner, "resume", link)
    assert requests.get(film).status_code == 200
    assert wait_for_traffic(owner, 42 * MB) == (42 * MB, 42 * MB)
    assert requests.get(film).status_code == 503


@pytest.mark.parametrize("version", ["s3", "s3v4"])
def test_owner_of_presigned_url_can_be_suspended_without_having_a_link(owner, version):
    s3 = S3Client(owner, "data")
    owner.upload("bad", BAD, folder=owner.mkdir("data"))
    url = s3.presign("bad", version=version, expires_s=7 * DAY_S)
    admin(owner.cluster, "reports", "suspend", url, "--reason", "It asks for PINs")
    assert requests.get(url).status_code == 403
    assert "It asks for PINs" in notifications(owner)

    # The URL names no one once its key has been revoked.
    owner.revoke_key(s3.key_name)
    admin(owner.cluster, "reports", "resume", owner.email)
    assert requests.get(S3Client(owner, "data").presign("bad", expires_s=7 * DAY_S)).status_code == 200


class InvitedMember:
    """A user who joined a folder through an invitation link, with helpers to fetch its photo in every possible way."""

    def __init__(self, owner):
        self.folder = owner.mkdir("club")
        self.file_id = owner.upload("a.heic", heic(), folder=self.folder).file_id
        self.invitation = owner.link(self.folder, access="join_read")
        self.user = new_user(owner.cluster)
        self.user.join(self.invitation.url)
        self.browser = CookieClient(self.user)
        self.app = SyncAppClient(self.user, for_device=True)
        self.path = f"/shared/{owner.email}/club/a.heic"
        (self.number,) = owner.cluster.rows(f"SELECT entry_number FROM entry WHERE entry_id = '{self.file_id}'")[0]
        self.address = self.app.ocs("POST", "/apps/dav/api/v1/direct", fileId=self.number)["url"]

    def received_bytes(self):
        """Try every download method, and return the number of bytes received from each."""
        pages = {
            "file": f"/files/{self.file_id}/a",
            "thumbnail": f"/thumbnails/{self.file_id}",
            "preview": f"/previews/{self.file_id}",
            "JPEG": f"/jpegs/{self.file_id}",
        }
        for_apps = {"WebDAV": f"/dav{self.path}", "app's preview": f"/index.php/core/preview?fileId={self.number}"}
        credentials = (self.user.email, self.app.key)
        responses = {name: self.browser.get(page) for name, page in pages.items()}
        responses |= {name: requests.get(self.app.origin + path, auth=credentials) for name, path in for_apps.items()}
        responses["player"] = requests.get(self.address)
        received = {name: len(response.content) if response.ok else 0 for name, response in responses.items()}

        received["thumbnails"] = len(self.browser.thumbnails(self.file_id)[self.file_id].content)
        received |= {"zip": 0, "gRPC": 0, "batch": 0}
        archive = self.browser.get("/zip", params={"id": self.folder})
        if archive.ok:
            received["zip"] = sum(file.file_size for file in zipfile.ZipFile(io.BytesIO(archive.content)).infolist())
        with suppress(grpc.RpcError):
            received["gRPC"] = len(self.user.download(self.file_id))
        with suppress(grpc.RpcError):
            request = pb.DownloadFilesRequest(session_token=self.user.token, file_ids=[self.file_id])
            received["batch"] = sum(len(file.content) for file in self.user.cluster.files.DownloadFiles(request).files)
        return received

    def working_methods(self):
        methods = {name for name, size_bytes in self.received_bytes().items() if size_bytes}
        for name, entry_id in (("copy", self.file_id), ("folder's copy", self.folder)):
            request = pb.CopyFileRequest(session_token=self.user.token, file_id=entry_id, new_name=next(ADDRESSES))
            with suppress(grpc.RpcError):
                self.user.cluster.files.CopyFile(request)
                methods.add(name)
        return methods


def test_invited_member_downloads_count_against_owner_allowance(server, owner):
    member = InvitedMember(owner)
    received = member.received_bytes()
    assert all(received.values()), received
    total = sum(received.values())
    assert wait_for_traffic(owner, total) == (total, total)
    assert owner.links()[0].sent_bytes == total

    server.change(f"UPDATE account SET link_day_bytes = {90 * MB} WHERE email = '{owner.email}'")
    assert not any(member.received_bytes().values())
    with rejected("RESOURCE_EXHAUSTED", "link_paused"):
        member.user.download(member.file_id)


def test_invited_member_copies_to_own_drive_count_against_owner_allowance(server, owner):
    def copy(entry_id, name, target_id=""):
        request = pb.CopyFileRequest(
            session_token=member.token, file_id=entry_id, new_name=name, target_folder_id=target_id
        )
        server.files.CopyFile(request)

    def by_webdav(method, name):
        source = f"{app.origin}/dav/shared/{owner.email}/club/large"
        headers = {"Destination": f"{app.origin}/dav/{name}"}
        return requests.request(method, source, headers=headers, auth=(member.email, app.key)).status_code

    folder = owner.mkdir("club")
    file_id = owner.upload("large", LARGE, folder=folder).file_id
    member = new_user(server)
    member.join(owner.link(folder, access="join_write").url)
    app = SyncAppClient(member, for_device=True)
    copy(folder, "the folder")
    copy(file_id, "the file")
    copy(file_id, "a copy that stays with the owner", folder)
    assert [by_webdav("COPY", "copied"), by_webdav("COPY", "copied")] == [201, 204]
    assert wait_for_traffic(owner, 8 * MB) == (8 * MB, 8 * MB)

    server.change(f"UPDATE account SET link_day_bytes = {90 * MB} WHERE email = '{owner.email}'")
    with rejected("RESOURCE_EXHAUSTED", "link_paused"):
        copy(file_id, "too late")
    assert [by_webdav("COPY", "too late"), by_webdav("MOVE", "too late")] == [429, 429]
    copy(file_id, "another copy that stays with the owner", folder)


@pytest.mark.parametrize("decision", ["suspension", "takedown of the invitation", "takedown of the content"])
def test_invited_member_cannot_download_after_takedown_or_suspension(server, owner, decision):
    member = InvitedMember(owner)
    friend = new_user(server)
    owner.share(member.folder, friend.email)
    link = owner.link(member.file_id) if decision == "takedown of the content" else member.invitation
    stop, undo = ("suspend", "resume") if decision == "suspension" else ("take-down", "restore")
    moderate(owner, stop, link)
    assert member.working_methods() == set()
    assert member.user.names(member.folder) == ["a.heic"]
    assert friend.download(member.file_id) == owner.download(member.file_id)
    moderate(owner, undo, link)
    assert len(member.working_methods()) == 13


def test_invited_member_gets_download_tickets_only_after_direct_share(server, owner):
    def tickets():
        request = pb.GetDownloadTicketsRequest(session_token=member.user.token, file_id=film, length=9 * MB)
        return DirectServiceStub(server.channel).GetDownloadTickets(request).chunks

    member = InvitedMember(owner)
    film = owner.upload("film", content(9 * MB), folder=member.folder).file_id
    assert not tickets()
    owner.share(member.folder, member.user.email)
    moderate(owner, "suspend", member.invitation)
    assert tickets()


def test_takedown_through_another_link_stops_download_in_progress(owner):
    file_id = owner.upload("film", content(39 * MB)).file_id
    with start_download(owner.link(file_id).url) as response:
        moderate(owner, "take-down", owner.link(file_id))
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            response.read()


def test_suspension_blocks_all_account_links_until_resumed(server, owner):
    folder = owner.mkdir("all")
    link, drop, invitation = (owner.link(folder, access=access) for access in ("read", "drop", "join_read"))
    assert report(link.url.rpartition("/")[0] + "/" + invitation.url.rpartition("#")[2]).ok
    moderate(owner, "suspend", invitation)
    assert "It asks for PINs" in notifications(owner)
    assert owner.change_link(link.link_id, label="again").state == "all_suspended"
    assert "no longer works" in html.unescape(fetch(link.url).text)
    assert not requests.put(drop.url, params={"name": "a"}, data=b"a").ok
    with rejected("NOT_FOUND", "link_ended"):
        new_user(server).join(invitation.url)
    with rejected("PERMISSION_DENIED", "links_suspended"):
        owner.link(folder)
    assert requests.get(moderate(owner, "review", invitation)).ok
    moderate(owner, "resume", invitation)
    assert "All links" in notifications(owner)
    assert all([fetch(link.url), owner.link(folder)])


def test_terms_are_served_as_plain_text_without_javascript(owner):
    cluster, url = owner.cluster, owner.link(owner.upload("a.txt", b"a").file_id).url
    admin(cluster, "site", "set", "--terms-fr", "<b>Nos règles", "--terms-en", "Our rules", "--yes")
    try:
        for language, label, text in (("fr", "Conditions", "<b>Nos règles"), ("en", "Terms", "Our rules")):
            (address,) = re.findall(rf'href="([^"]+)"[^>]*>{label}<', requests.get(url, {"lang": language}).text)
            response = requests.get(urljoin(url, address))
            assert (response.text, response.headers["Content-Type"]) == (text, "text/plain; charset=utf-8")
    finally:
        admin(cluster, "site", "reset", "terms_en", "terms_fr", "--yes")
