"""The meter of links, reports, and what operators do about them, over real HTTP and on both engines."""

from __future__ import annotations

import html
import http.client
import io
import itertools
import re
import socket
import zipfile
from contextlib import closing, contextmanager, suppress
from urllib.parse import urljoin, urlsplit

import pytest
import requests

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.file_transfers import content, someone
from support.clients.grpc_user import refused, small_file
from support.cluster import CALM
from support.media_files import jpeg
from support.program import free_port

MB, DAY_S = 1 << 20, 86400
BAD, LARGE = b"Enter your PIN here", content(2 * MB)
ADDRESSES = (f"192.0.2.{number}" for number in itertools.count(1))


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def drive(request, make_shared_cluster):
    """A drive whose accounts have 40 MB, and whose links may send 41 MB a day. Its day has just begun."""
    settings = {"links_daily_mb": 1, "links_daily_quotas": 1, "drive_new_account_mb": 40, "gateway_behind_proxy": True}
    database = request.getfixturevalue("postgres").fresh_database() if request.param == "postgres" else None
    settings |= {**CALM, "cluster_offline_after_s": 7 * DAY_S}  # longer than all moves of the clock together
    cluster = make_shared_cluster(nodes=1, movable=True, database=database, web_port=free_port(), **settings)
    cluster.advance(DAY_S - cluster.rows("SELECT created_at FROM cluster")[0][0] // 10**6 % DAY_S + 60)
    return cluster


@pytest.fixture
def owner(drive):
    return someone(drive)


def fetch(url, **headers):
    return requests.get(f"{url}?download=1", headers=headers)


def report(url, note="phishing", address=None):
    return requests.post(f"{url}?report=1", {"note": note}, headers={"X-Forwarded-For": address or next(ADDRESSES)})


def queue(owner):
    return admin_json(owner.cluster, "reports", "--user", owner.email)


def decide(owner, action, link):
    reason = ["--reason", "It asks for PINs"] if action in {"take-down", "suspend"} else []
    return admin(owner.cluster, "reports", action, link.link_id, *reason).strip()


def told(owner):
    return str(owner.cluster.history.ListNotices(pb.ListNoticesRequest(session_token=owner.token)))


def counted(owner, min_bytes):
    """Wait until the account's links have sent this much, and return its figures."""
    owner.cluster.wait(lambda: int(queue(owner)["busiest"][0]["sent_bytes"]) >= min_bytes, what="the count")
    (figures,) = queue(owner)["busiest"]
    return int(figures["today_bytes"]), int(figures["sent_bytes"])


def test_ranges_zips_pages_and_pictures_are_counted_for_link_and_account(owner):
    folder = owner.mkdir("all")
    file_id = owner.upload("large", LARGE, folder=folder).file_id
    owner.upload_small(small_file("a.jpg", jpeg(size=(160, 120)), folder=folder))
    of_file, of_folder = owner.link(file_id), owner.link(folder)
    assert requests.head(f"{of_file.url}?download=1").ok
    ranges = sum(len(fetch(of_file.url, Range="bytes=1-").content) for _ in range(3))
    ways = ("", "?download=1", "/a.jpg?thumbnail=1", "/a.jpg?preview=1", "/a.jpg?view=1")
    answers = [requests.get(of_folder.url + way, headers={"Accept-Encoding": "identity"}) for way in ways]
    assert all(answers)
    others = sum(len(answer.content) for answer in answers)
    assert counted(owner, ranges + others) == (ranges + others,) * 2
    assert [link.sent_bytes for link in owner.links()] == [others, 3 * (2 * MB - 1)]
    owner.end_link(of_file.link_id)
    assert counted(owner, 0) == (ranges + others,) * 2


@contextmanager
def begun(address):
    """Begin a download that advances only as it is read."""
    url = urlsplit(address)
    with closing(http.client.HTTPConnection(url.netloc)) as line:
        line.connect()
        line.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
        line.request("GET", f"{url.path}?download=1")
        with line.getresponse() as answer:
            yield answer


def test_a_download_that_is_broken_off_is_counted(owner):
    with begun(owner.link(owner.upload("film", content(30 * MB)).file_id).url) as answer:
        answer.read(MB)
    assert MB <= counted(owner, MB)[0] < 30 * MB


def test_beyond_the_allowance_visitors_wait_for_more_storage_or_the_next_day(drive, owner):
    file_id = owner.upload("film", content(21 * MB)).file_id
    link, drop = owner.link(file_id), owner.link(owner.mkdir("in"), access="drop")
    assert [fetch(link.url, Range="bytes=1-").status_code for _ in range(2)] == [206, 206]
    counted(owner, 42 * MB - 2)
    refusal = fetch(owner.link(file_id).url, **{"Accept-Language": "fr"})
    assert (refusal.status_code, "Revenez dans" in refusal.text) == (429, True)
    assert 3600 < int(refusal.headers["Retry-After"]) <= DAY_S
    assert told(owner).count("MB sent today; paused until") == 1
    assert all([requests.get(drop.url), report(link.url), owner.download(file_id)])
    neighbour = someone(drive)
    assert fetch(neighbour.link(neighbour.upload("a", b"a").file_id).url).ok
    admin(drive, "quota", owner.email, "60MB", "--yes")
    assert fetch(link.url).ok
    counted(owner, 63 * MB - 2)
    assert fetch(link.url).status_code == 429
    drive.advance(DAY_S)
    assert counted(owner, 0)[0] == 0
    assert fetch(link.url).ok


def test_a_stranger_who_uses_up_the_allowance_pauses_the_links_for_nobody_else(owner):
    def status(address):
        return fetch(url, **{"X-Forwarded-For": address}).status_code

    url = owner.link(owner.upload("film", content(21 * MB)).file_id).url
    assert [status("198.51.100.1") for _ in range(2)] == [200, 200]
    counted(owner, 42 * MB)
    assert [status("198.51.100.1"), status("198.51.100.2")] == [429, 200]
    counted(owner, 63 * MB)
    assert status("198.51.100.2") == 429
    with suppress(requests.RequestException):  # its last megabytes may be cut
        status("198.51.100.3")
    counted(owner, 82 * MB)
    assert status("198.51.100.4") == 429  # twice the allowance


def test_many_small_visitors_who_use_up_the_allowance_pause_the_links_for_all(owner):
    url = owner.link(owner.upload("photo", content(3 * MB)).file_id).url
    assert all(fetch(url, **{"X-Forwarded-For": f"198.51.100.{number}"}) for number in range(14))
    counted(owner, 42 * MB)
    assert fetch(url, **{"X-Forwarded-For": "198.51.100.99"}).status_code == 429


def test_downloads_that_began_together_are_cut_at_twice_the_allowance(drive, owner):
    url = owner.link(owner.upload("film", content(39 * MB)).file_id).url
    with begun(url) as first, begun(url) as second:
        drive.change(f"UPDATE account SET quota_bytes = {17 * MB} WHERE email = '{owner.email}'")
        with suppress(http.client.IncompleteRead, ConnectionError):
            first.read()
        counted(owner, 36 * MB)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            second.read()


def test_a_drive_without_an_allowance_only_counts(user):
    url = user.link(user.upload("large", LARGE).file_id).url
    user.cluster.change(f"UPDATE account SET quota_bytes = 0 WHERE email = '{user.email}'")
    assert fetch(url).ok
    counted(user, 2 * MB)
    assert fetch(url).ok
    assert "paused" not in told(user)


def test_every_page_offers_a_report_which_reaches_the_queue_until_it_is_dismissed(drive, owner):
    folder = owner.mkdir("Bank")
    owner.upload("a.txt", BAD, folder=folder)
    link, *others = (owner.link(folder, **terms) for terms in ({}, {"password": "secret"}, {"access": "drop"}))
    for url in (link.url, f"{link.url}/a.txt", *(other.url for other in others)):
        assert 'href="?report=1' in requests.get(url).text
        assert "<script" not in requests.get(f"{url}?report=1").text
    assert "Thank you" in report(f"{link.url}/a.txt", "<b>It\r\nasks\0 for\x1b my PIN").text
    (found,) = queue(owner)["reports"]
    assert (found["name"], found["notes"], found["is_open"]) == ("/Bank", ["<b>It asks for my PIN (/a.txt)"], True)
    assert "reports" in warning_codes(drive)
    for one in admin_json(drive, "reports")["reports"]:
        admin(drive, "reports", "dismiss", one["link_id"])
    assert "reports" not in warning_codes(drive)
    assert fetch(link.url).ok
    assert report(link.url).ok
    owner.end_link(link.link_id)
    assert "/Bank (open, 2 reports)" in admin(drive, "reports")
    assert report(link.url).status_code == 404
    admin(drive, "reports", "take-down", link.link_id, "--reason", "late", exit_code=Exit.BAD_INPUT)
    decide(owner, "suspend", link)
    assert not requests.get(others[1].url).ok


def test_floods_of_reports_are_limited_by_sender_and_keep_the_first_notes(owner):
    file_id = owner.upload("a", BAD).file_id
    url, address = owner.link(file_id).url, next(ADDRESSES)
    assert [report(url, f"n{n}", address).status_code for n in range(7)] == [200] * 5 + [429] * 2
    assert report(url, "x" * 9000).status_code == 413
    assert all(report(url, f"{n}" * 2000) for n in range(8))
    (found,) = queue(owner)["reports"]
    assert (found["count"], len(found["notes"]), found["notes"][0]) == (13, 10, "7" * 800)
    assert found["notes"][-2:] == ["n1", "n0"]


def test_an_owner_who_reports_their_own_links_neither_blocks_nor_buries_a_report(drive, owner):
    other, file_id = someone(drive), owner.upload("a", BAD).file_id
    older, links = other.link(other.upload("a", BAD).file_id), [owner.link(file_id) for _ in range(22)]
    assert all(report(link.url) for link in (older, *links))
    place = [one["link_id"] for one in admin_json(drive, "reports")["reports"]].index
    assert place(older.link_id) < place(links[-2].link_id)
    decide(owner, "suspend", links[0])
    assert [one["is_open"] for one in queue(owner)["reports"] + queue(other)["reports"]] == [False] * 22 + [True]


def test_an_operator_opens_only_a_reported_link_for_an_hour_and_uses_nothing_up(drive, owner):
    link = owner.link(owner.upload("a.bin", LARGE).file_id, password="secret", max_downloads=1)
    admin(drive, "reports", "review", link.link_id, exit_code=Exit.BAD_INPUT)
    report(link.url)
    url = decide(owner, "review", link)
    assert link.url.rpartition("/")[2] not in url + requests.get(url).text
    decide(owner, "take-down", link)
    assert [fetch(url).content == LARGE for _ in range(2)] == [True, True]
    assert [(one.visits, one.downloads, one.sent_bytes) for one in owner.links()] == [(0, 0, 0)]
    link_id, until_at, signature = url.rsplit(".", 2)
    assert not fetch(f"{link_id}.{int(until_at) + 1}.{signature}").ok
    assert f"{link.link_id} of {owner.email} was handled: review" in admin(drive, "--events", "--type", "link.handled")
    drive.advance(3601)
    assert not fetch(url).ok
    decide(owner, "restore", link)
    admin(drive, "reports", "review", link.link_id, exit_code=Exit.BAD_INPUT)


def test_a_review_shows_nothing_in_a_drop_box_in_the_trash_or_beside_the_link(owner):
    folder = owner.mkdir("in")
    owner.upload("private", BAD)
    owner.upload("inside", BAD, folder=folder)
    drop, link = owner.link(folder, access="drop"), owner.link(folder)
    assert all([report(drop.url), report(link.url)])
    of_drop, of_link = decide(owner, "review", drop), decide(owner, "review", link)
    assert "inside" not in requests.get(of_drop).text
    assert not any(map(fetch, (of_drop, f"{of_drop}/inside", f"{of_link}/..%2Fprivate")))
    assert fetch(f"{of_link}/inside").content == BAD
    owner.delete(folder)
    assert not any(map(fetch, (of_link, f"{of_link}/inside")))


@pytest.mark.parametrize("bad", [BAD, LARGE], ids=["small", "large"])
def test_content_that_was_taken_down_is_given_by_no_link_of_that_account_until_that_is_undone(drive, owner, bad):
    folder, innocent = owner.mkdir("all"), bytes(len(bad))
    file_id, later = owner.upload("bad", bad).file_id, owner.upload("later", innocent, folder=folder).file_id
    album = owner.album("trip", owner.upload("good", innocent, folder=folder).file_id).album_id
    link, twin, of_later, of_folder = map(owner.link, (file_id, file_id, later, folder))
    of_album, invitation = owner.link_several(album_id=album), owner.link(folder, access="join_read")
    admin(drive, "reports", "take-down", link.url, "--reason", " ", exit_code=Exit.BAD_INPUT)
    for _ in range(2):
        decide(owner, "take-down", link)
    assert told(owner).count("/bad: It asks for PINs") == 1
    assert owner.change_link(link.link_id, label="again").state == "taken_down"
    assert owner.download(file_id) == bad

    request = pb.CopyFileRequest(session_token=owner.token, file_id=file_id, target_folder_id=folder, new_name="copy")
    drive.files.CopyFile(request)
    again = owner.upload("again", bad, folder=folder).file_id
    for data in (bad, innocent):
        owner.upload("later", data, folder=folder)
    assert fetch(of_later.url).content == innocent
    drive.history.RestoreVersion(pb.RestoreVersionRequest(session_token=owner.token, file_id=later, version=2))
    owner.change_album(album, added_ids=[again])
    owner.end_link(link.link_id)
    for entry_id in (file_id, owner.resolve("/all/copy").file.file_id, again, later, folder):
        with refused("PERMISSION_DENIED", "content_taken_down"):
            owner.link(entry_id)
    with refused("PERMISSION_DENIED", "content_taken_down"):
        owner.link_several(album_id=album)
    with refused("PERMISSION_DENIED", "content_taken_down"):
        someone(drive).join(invitation.url)
    urls = [twin.url, of_later.url, f"{of_folder.url}/copy", f"{of_folder.url}/again", f"{of_album.url}/2"]
    assert {requests.get(url + way).status_code for url in urls for way in ("", "?view=1", "?download=1")} == {403}
    for url, names in ((of_folder.url, ["all/", "all/good"]), (of_album.url, ["good"])):
        assert zipfile.ZipFile(io.BytesIO(fetch(url).content)).namelist() == names
        assert "again" not in requests.get(url).text
    other = someone(drive)
    assert fetch(other.link(other.upload("bad", bad).file_id).url).ok

    decide(owner, "restore", link)
    assert all(fetch(url).content == bad for url in [*urls, owner.link(file_id).url])


@pytest.mark.parametrize("liar", ["first", "second"])
def test_a_falsely_claimed_digest_does_not_bring_content_back(drive, owner, liar):
    ids = {"first": owner.upload("first", BAD).file_id, "second": owner.upload("second", BAD).file_id}
    lie = owner.upload("lie", bytes(len(BAD))).file_id
    claim = f"claimed_by = '{owner.user_id}', entry_id = '{ids[liar]}', number = 2"
    drive.change(f"UPDATE version SET {claim} WHERE entry_id = '{lie}'")
    newest = f"SELECT version_id FROM version WHERE entry_id = '{ids[liar]}' AND number = 2"
    drive.change(f"UPDATE entry SET version_id = ({newest}) WHERE entry_id = '{ids[liar]}'")
    decide(owner, "take-down", owner.link(ids["first"]))
    with refused("PERMISSION_DENIED", "content_taken_down"):
        owner.link(ids["second"])


def test_a_folder_in_the_trash_is_taken_down_with_all_below_it_but_empty_files(owner):
    folder = owner.mkdir("kit")
    owner.upload("page", BAD, folder=owner.mkdir("deep", folder))
    owner.upload("empty", b"", folder=folder)
    link = owner.link(folder)
    owner.delete(folder)
    decide(owner, "take-down", link)
    with refused("PERMISSION_DENIED", "content_taken_down"):
        owner.link(owner.upload("again", BAD).file_id)
    assert fetch(owner.link(owner.upload("empty", b"").file_id).url).ok


def test_suspension_stops_all_links_of_an_account_until_they_are_resumed(drive, owner):
    folder = owner.mkdir("all")
    link, drop, invitation = (owner.link(folder, access=access) for access in ("read", "drop", "join_read"))
    assert report(link.url.rpartition("/")[0] + "/" + invitation.url.rpartition("#")[2]).ok
    decide(owner, "suspend", invitation)
    assert "It asks for PINs" in told(owner)
    assert owner.change_link(link.link_id, label="again").state == "all_suspended"
    assert "no longer works" in html.unescape(fetch(link.url).text)
    assert not requests.put(drop.url, params={"name": "a"}, data=b"a").ok
    with refused("NOT_FOUND", "link_ended"):
        someone(drive).join(invitation.url)
    with refused("PERMISSION_DENIED", "links_suspended"):
        owner.link(folder)
    assert requests.get(decide(owner, "review", invitation)).ok
    decide(owner, "resume", invitation)
    assert "All links" in told(owner)
    assert all([fetch(link.url), owner.link(folder)])


def test_a_visitor_reads_the_terms_without_script_as_plain_text(owner):
    cluster, url = owner.cluster, owner.link(owner.upload("a.txt", b"a").file_id).url
    admin(cluster, "site", "set", "--terms-fr", "<b>Nos règles", "--terms-en", "Our rules", "--yes")
    try:
        for language, label, text in (("fr", "Conditions", "<b>Nos règles"), ("en", "Terms", "Our rules")):
            (address,) = re.findall(rf'href="([^"]+)"[^>]*>{label}<', requests.get(url, {"lang": language}).text)
            answer = requests.get(urljoin(url, address))
            assert (answer.text, answer.headers["Content-Type"]) == (text, "text/plain; charset=utf-8")
    finally:
        admin(cluster, "site", "reset", "terms_en", "terms_fr", "--yes")
