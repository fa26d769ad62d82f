"""Tests for public links, over real HTTP on both database engines."""

from __future__ import annotations

import html
import http.client
import io
import json
import re
import zipfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

import pytest
import requests

from cloudgrpc.errors import Exit
from cloudgrpc.gateway.actions.transfers.access_recheck import RECHECK_S
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.file_transfers import content, new_user
from support.clients.grpc_user import rejected
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.smtp import SelfSignedCertificate, SmtpServer

DATA = content(5000)
DISABLED_TEXT = "This link no longer works"


@pytest.fixture
def owner(any_db_cluster):
    return new_user(any_db_cluster)


@pytest.fixture
def folder(owner):
    """The folder /private/photos, containing a.bin and trip/é #1.txt, with secret.txt next to it."""
    parent = owner.mkdir("private")
    owner.upload("secret.txt", b"secret", folder=parent)
    folder = owner.mkdir("photos", parent)
    owner.upload("a.bin", DATA, folder=folder)
    owner.upload("é #1.txt", b"one", folder=owner.mkdir("trip", folder))
    return folder


@pytest.fixture
def file(owner):
    return owner.upload("a.bin", DATA).file_id


@pytest.fixture
def browser():
    with requests.Session() as session:
        yield session


def fetch(url, **headers):
    return requests.get(f"{url}?download=1", headers={k.replace("_", "-"): v for k, v in headers.items()})


def send(url, name, data=b"x", **query):
    return requests.put(url, params={"name": name, **query}, data=data)


def connect(url, **options):
    return closing(http.client.HTTPConnection(urlsplit(url).netloc, **options))


def run_concurrently(count, call):
    with ThreadPoolExecutor(count) as pool:
        return sorted(pool.map(lambda _: call().status_code, range(count)))


def in_days(days):
    return (datetime.now(UTC) + timedelta(days)).isoformat()


def test_visitor_sees_localised_file_details_and_can_download(owner, file, browser):
    link = owner.link(file, label="for the bank", until="2099-01-17T18:00:00Z")
    page = browser.get(link.url, headers={"Accept-Language": "de, fr-CM;q=0.8, en;q=0.5"}).text
    for text in ("a.bin", "4,9\u00a0ko", "Test Person a partagé un fichier", "17 janv. 2099, 19:00 UTC+01:00"):
        assert text in page
    assert not [item for item in ("<script", "for the bank", owner.email, file) if item in page]
    assert "shared a file" in browser.get(link.url).text
    browser.get(f"{link.url}?lang=fr")
    assert "a partagé un fichier" in browser.get(link.url).text
    assert fetch(link.url).content == DATA
    assert fetch(link.url, Range="bytes=10-").content == DATA[10:]
    assert [(item.visits, item.downloads, item.url) for item in owner.links()] == [(1, 1, link.url)]
    assert owner.ls().files[0].is_shared


def test_folder_link_supports_browsing_zip_and_single_file_downloads(owner, folder):
    url = owner.link(folder).url
    assert f'{urlsplit(url).path}/trip"' in requests.get(url).text
    assert "private" not in requests.get(url).text
    assert "/trip/%C3%A9%20%231.txt?download=1" in requests.get(f"{url}/trip").text
    assert fetch(f"{url}/trip/%C3%A9%20%231.txt").content == b"one"
    archive = zipfile.ZipFile(io.BytesIO(fetch(url).content))
    assert sorted(archive.namelist()) == ["photos/", "photos/a.bin", "photos/trip/", "photos/trip/é #1.txt"]
    assert archive.read("photos/a.bin") == DATA


@pytest.mark.release
def test_large_folder_listing_is_paginated(idle_cluster):
    owner = new_user(idle_cluster)
    folder = owner.mkdir("many")
    for number in range(201):
        owner.mkdir(f"f{number:03}", folder)
    url = owner.link(folder).url
    first = requests.get(url).text
    second = requests.get(url + re.findall(r'href="(\?after=[^"]+)"', first)[0]).text
    assert re.findall(r'"stem">f(\d+)', first + second) == [f"{number:03}" for number in range(201)]


@pytest.mark.release
def test_folder_does_not_look_empty_if_its_first_page_has_only_system_files(idle_cluster):
    owner = new_user(idle_cluster)
    folder = owner.mkdir("from a Mac")
    for name in [*(f"._{number}.txt" for number in range(200)), "lease.txt"]:
        owner.upload(name, b"", folder=folder)
    assert re.findall(r'"stem">([^<]+)', requests.get(owner.link(folder).url).text)[-1:] == ["lease"]


def test_visitor_cannot_access_outside_files_or_previous_versions(owner, folder):
    url = owner.link(folder).url
    secret = owner.resolve("/private/secret.txt").file.file_id
    for path in ("../secret.txt", "%2e%2e%2fsecret.txt", "/private/secret.txt", secret, "%00", "%ff"):
        with connect(url) as conn:
            conn.request("GET", f"{urlsplit(url).path}/{path}?download=1")
            assert conn.getresponse().status in {400, 404}
    owner.upload("a.bin", b"corrected", folder=folder)
    assert requests.get(f"{url}/a.bin?download=1&version=1").content == b"corrected"
    assert send(url, "new").status_code == 404
    assert requests.post(url, files={"files": ("new", b"x")}).status_code == 404


def test_visitor_uploads_cannot_run_scripts_and_link_token_is_not_leaked(owner, folder):
    url = owner.link(folder, access="upload").url
    script = b"<script>alert(1)</script>"
    elements = {"png": "<img src", "mp4": "<video", "mp3": "<audio", "pdf": "<iframe", "html": "&lt;script", "svg": ""}
    responses = [requests.get(f"{url}x")]
    for extension, element in elements.items():
        name = f'\u202b"><u onclick=x>.{extension}'
        responses.append(send(url, name, script))
        page, view = requests.get(f"{url}/{name}"), requests.get(f"{url}/{name}?view=1")
        assert element in page.text
        assert not re.search('<script(?! type="module" src="[^"]*/(video|pdf)\\.js)|<u |\u202b', page.text)
        assert view.content == script
        assert view.headers["Content-Security-Policy"].startswith(
            "default-src 'none';" if extension == "pdf" else "sandbox;"
        )
        assert "html" not in view.headers["Content-Type"]
        responses += [page, view]
    assert "<u " not in requests.get(url).text
    assert owner.links()[0].downloads == 0
    for response in [*responses, fetch(url)]:
        assert response.headers["Referrer-Policy"] == "no-referrer"
        assert response.headers["Cache-Control"] == "private, no-store"
        assert "noindex" in response.headers["X-Robots-Tag"]
    cluster, token = owner.cluster, url.rpartition("/")[2]
    stored = [cluster.rows(f"SELECT * FROM {table}") for table in ("link", "link_download", "event", "notice", "pace")]
    assert (
        token not in f"{stored}{cluster.gateway.err.read_text()}{cluster.gateway.output}{admin_json(cluster, 'links')}"
    )
    for value in cluster.rows(f"SELECT link_id, digest, sealed_token FROM link WHERE entry_id = '{folder}'")[0]:
        assert requests.get(url.replace(token, value)).status_code == 404


def test_trashed_expired_and_inactive_account_links_look_like_unknown_link(owner, folder):
    cluster, link = owner.cluster, owner.link(folder, access="upload")
    unknown = requests.get(f"{link.url}x").text
    assert DISABLED_TEXT in unknown

    def stopped_until(undo):
        assert requests.get(link.url).text == fetch(f"{link.url}/a.bin").text == unknown
        assert send(link.url, "new").status_code == 404
        undo()
        assert fetch(f"{link.url}/a.bin").content == DATA

    parent = owner.resolve("/private").folder.folder_id
    owner.delete(parent)
    assert owner.links()[0].state == "trashed"
    stopped_until(lambda: cluster.history.RestoreFile(pb.RestoreFileRequest(session_token=owner.token, file_id=parent)))
    cluster.change(f"UPDATE link SET until_at = 1 WHERE link_id = '{link.link_id}'", owner=owner)
    assert owner.links()[0].state == "expired"
    stopped_until(lambda: owner.change_link(link.link_id, until=""))
    account = f"UPDATE account SET %s WHERE email = '{owner.email}'"
    for column in ("closes_at", "disabled_at"):
        cluster.change(account % f"{column} = 4000000000000000")
        stopped_until(lambda column=column: cluster.change(account % f"{column} = NULL"))
    owner.delete(parent, permanent=True)
    assert requests.get(link.url).text == unknown
    assert not owner.links()


def test_disabling_link_stops_download_in_progress(movable_cluster):
    owner = new_user(movable_cluster)
    link = owner.link(owner.upload("big", bytes(24 << 20)).file_id)
    with requests.get(f"{link.url}?download=1", stream=True) as response:
        owner.end_link(link.link_id)
        movable_cluster.advance(RECHECK_S)
        pieces = response.iter_content(64 << 10)
        with pytest.raises(requests.RequestException):
            b"".join(pieces)


@pytest.mark.both_databases
def test_download_limit_holds_under_concurrency_and_allows_resume(owner, file):
    link = owner.link(file, max_downloads=1)
    # Warm up with HEAD requests, so that the gateway has all its database connections open for the race below. They
    # don't count as downloads.
    assert run_concurrently(50, lambda: requests.head(f"{link.url}?download=1")) == [200] * 50
    with ExitStack() as stack:
        conns = [stack.enter_context(connect(link.url)) for _ in range(50)]
        owner.cluster.pause("gateway")
        try:
            for conn in conns:
                conn.request("GET", f"{urlsplit(link.url).path}?download=1")
        finally:
            owner.cluster.resume("gateway")
        assert sorted(conn.getresponse().status for conn in conns) == [200] + [410] * 49
    assert fetch(link.url, Range="bytes=100-").content == DATA[100:]
    for whole in ({"Range": "bytes=0-"}, {"Range": "bytes=-9999"}, {"Range": "bytes=1-", "If_Range": '"other"'}):
        assert fetch(link.url, **whole).status_code == 410
    assert "reached its download limit" in requests.get(link.url).text
    assert [(listed.state, listed.downloads) for listed in owner.links()] == [("used_up", 1)]
    assert owner.history()[0].message == "a public link to /a.bin reached its download limit"


def test_used_up_link_serves_only_the_browser_that_started_download(owner, folder, browser):
    link = owner.link(folder, max_downloads=1, access="upload")
    send(link.url, "note.txt", b"for one reader")
    url = f"{link.url}/note.txt"
    assert "for one reader" not in browser.get(url).text
    assert browser.get(f"{url}?view=1", headers={"Range": "bytes=1-"}).ok
    assert browser.get(f"{link.url}/a.bin?download=1").content == DATA
    assert fetch(url, Range="bytes=1-").status_code == requests.get(f"{url}?view=1").status_code == 410
    for (visitor,) in owner.cluster.rows(f"SELECT visitor FROM link_download WHERE link_id = '{link.link_id}'"):
        owner.cluster.change(f"UPDATE link_download SET began_at = began_at - 90000000000 WHERE visitor = '{visitor}'")
    assert browser.get(f"{link.url}/a.bin?download=1").status_code == 410
    assert browser.get(f"{link.url}/a.bin?download=1", headers={"Range": "bytes=99-"}).content == DATA[99:]


def test_forged_cookie_or_range_cannot_bypass_download_limit(owner, file):
    for headers in ({"Cookie": "visitor=abc"}, {"Cookie": f"visitor={'a' * 64}"}, {"Range": "bytes=1-"}):
        url = owner.link(file, max_downloads=1).url
        assert [fetch(url, **headers).ok for _ in range(3)] == [True, False, False]


@pytest.mark.both_databases
def test_single_download_sends_content_at_most_three_times(owner, folder, browser):
    url = owner.link(folder, max_downloads=1).url
    cookie = f"visitor={browser.get(url).cookies['visitor']}"
    assert run_concurrently(6, lambda: fetch(f"{url}/a.bin", Cookie=cookie)) == [200] * 2 + [410] * 4
    assert run_concurrently(6, lambda: fetch(f"{url}/a.bin", Cookie=cookie, Range="bytes=100-")) == [206] + [410] * 5
    assert run_concurrently(6, lambda: fetch(url, Cookie=cookie)) == [200] * 3 + [410] * 3
    other = owner.link(folder, max_downloads=1).url
    assert [fetch(f"{other}/a.bin", Cookie=cookie).ok for _ in range(2)] == [True, False]


def test_parallel_requests_share_byte_limit_of_one_download(idle_cluster, browser):
    owner, size = new_user(idle_cluster), 24 << 20
    url = owner.link(owner.upload("big", bytes(size)).file_id, max_downloads=1).url
    browser.get(url)
    received = 0
    for response in [browser.get(f"{url}?download=1", headers={"Range": "bytes=99-"}, stream=True) for _ in range(5)]:
        with response, suppress(requests.RequestException):
            for piece in response.iter_content(1 << 20):
                received += len(piece)
    assert size <= received <= 3 * size


def test_download_manager_without_cookies_can_take_over_and_resume_repeatedly(idle_cluster, browser):
    owner, data = new_user(idle_cluster), content(24 << 20)
    url = owner.link(owner.upload("big", data).file_id, max_downloads=1).url
    assert "ETag" not in requests.head(f"{url}?download=1").headers
    button = url + html.unescape(re.findall(r'href="[^"?]+(\?download=1[^"]*)"', browser.get(url).text)[0])
    browser.get(button, stream=True).close()
    with requests.get(button, stream=True) as response:
        received, tag = response.raw.read(4 << 20), response.headers["ETag"]
    assert fetch(url, Range=f"bytes={len(received)}-").status_code == 410  # someone else on the same IP address
    while len(received) < len(data):
        headers = {"Range": f"bytes={len(received)}-", "If-Match": tag}
        with requests.get(f"{url}?download=1", headers=headers, stream=True) as response:
            assert response.status_code == 206
            received += response.raw.read(7 << 20)
    assert received == data
    assert owner.links()[0].downloads == 1


def test_password_protects_every_route_and_changing_it_locks_visitors_out(owner, folder, browser):
    link = owner.link(folder, password="été", access="upload")
    url = link.url
    responses = [requests.get(url), requests.get(f"{url}/none"), fetch(url), fetch(f"{url}/a.bin"), send(url, "new")]
    responses += [requests.post(url, files={"files": ("new", b"x")}), browser.post(url, data={"password": "ete"})]
    assert {
        (response.status_code, "photos" in response.text, "Test Person" in response.text) for response in responses
    } == {(403, False, False)}
    assert "Incorrect password" in responses[-1].text
    assert "é #1" in browser.post(f"{url}/trip", data={"password": "e\u0301te\u0301 "}).text
    assert browser.get(f"{url}/a.bin?download=1").content == DATA
    owner.change_link(link.link_id, password="new")
    assert browser.get(url).status_code == 403
    assert requests.get(f"{url}/a.bin?download=1", auth=("", "new")).content == DATA


@pytest.mark.both_databases
def test_drop_box_never_reveals_or_overwrites_files(owner, folder):
    url = owner.link(folder, access="drop").url
    assert "a.bin" not in requests.get(url).text
    assert requests.get(f"{url}/a.bin").text == requests.get(f"{url}/none").text
    assert {item.status_code for item in (fetch(url), fetch(f"{url}/a.bin"), send(f"{url}/trip", "x"))} == {404}
    assert run_concurrently(3, lambda: send(url, "a.bin")) == [201] * 3
    assert send(url, "trip").content == send(url, "once", request_id="1").content == b""
    assert send(url, "once", request_id="1").ok
    assert send(url, "../out").status_code == 400
    large = content(5 << 20)
    files = [("files", ("reçu.pdf", large)), ("files", ("é" * 125 + ".txt", b""))]
    assert "2 files sent" in requests.post(url, data={"from": " Jean/Fotso\n"}, files=files).text
    assert {item.filename: owner.download(item.file_id) for item in owner.ls(folder).files} == {
        "a.bin": DATA,
        **dict.fromkeys(["a (2).bin", "a (3).bin", "a (4).bin", "trip (2)", "once"], b"x"),
        "Jean Fotso - reçu.pdf": large,
        f"Jean Fotso - {'é' * 119}.txt": b"",
    }


def test_visitor_upload_cannot_have_hidden_or_option_like_name(idle_cluster):
    owner = new_user(idle_cluster)
    folder = owner.mkdir("in")
    url = owner.link(folder, access="drop").url
    for sender, name in (("", ".cloudgrpcignore"), (" ", "-rf"), (".Jean", "a")):
        assert send(url, name, **{"from": sender}).ok
    assert set(owner.names(folder)) == {"_cloudgrpcignore", "_rf", "_Jean - a"}


@pytest.mark.both_databases
def test_concurrent_uploads_count_against_quota_and_respect_link_limit(owner):
    folder = owner.mkdir("in")
    link = owner.link(folder, access="drop", max_upload_bytes=3 * len(DATA) + 1)
    assert run_concurrently(12, lambda: send(link.url, "a", DATA)) == [201] * 3 + [413] * 9
    assert owner.cluster.used_bytes(owner.email) == (3 * len(DATA), 0)
    half = requests.post(link.url, files=[("files", ("fits", b"x")), ("files", ("too-much", b"x"))])
    assert (half.status_code, "fits" in half.text, "too-much" in half.text) == (413, True, False)
    full = send(link.url, "a").text
    assert owner.change_link(link.link_id, max_upload_bytes=1 << 30).uploads == 4
    owner.cluster.change(f"UPDATE account SET quota_bytes = 1 WHERE email = '{owner.email}'")
    assert send(link.url, "a").text == full


@pytest.mark.slow
def test_form_upload_over_1_gib_suggests_javascript_and_stores_nothing(idle_cluster):
    owner = new_user(idle_cluster)
    idle_cluster.change(f"UPDATE account SET quota_bytes = {4 << 30} WHERE email = '{owner.email}'")
    folder = owner.mkdir("in")
    url = owner.link(folder, access="drop", max_upload_bytes=2 << 30).url
    header = b'--form\r\nContent-Disposition: form-data; name="files"; filename="film.mp4"\r\n\r\n'
    body = iter([header, *[bytes(1 << 20)] * 1024, b"x\r\n--form--\r\n"])
    response = requests.post(url, data=body, headers={"Content-Type": "multipart/form-data; boundary=form"})
    assert response.status_code == 413
    assert "1 GB at a time. Turn on JavaScript" in response.text
    assert requests.post(url, files={"files": ("small", DATA)}).ok
    assert list(owner.names(folder)) == ["small"]


def test_truncated_form_upload_stores_nothing(owner):
    folder = owner.mkdir("in")
    form = requests.Request("POST", owner.link(folder, access="drop").url, files={"files": ("a", DATA)}).prepare()
    for kind in (form.headers["Content-Type"], "multipart/form-data"):
        assert requests.post(form.url, form.body[:3000], headers={"Content-Type": kind}).status_code == 400
    assert not owner.names(folder)


@pytest.mark.parametrize("change", ["ended", "moved out"])
def test_upload_in_progress_is_discarded_when_link_loses_access_to_folder(owner, change):
    folder = owner.mkdir("in")
    inner, link = owner.mkdir("inner", folder), owner.link(folder, access="upload")
    with connect(link.url) as conn:
        conn.request("PUT", f"{urlsplit(link.url).path}/inner?name=late", b"a", {"Content-Length": "2"})
        owner.cluster.wait(lambda: owner.cluster.used_bytes(owner.email) == (0, 2))
        owner.end_link(link.link_id) if change == "ended" else owner.move(inner)
        conn.send(b"b")
        assert conn.getresponse().status == 404
    assert owner.cluster.used_bytes(owner.email) == (0, 0)


def test_invalid_link_options_change_nothing(owner, file):
    link = owner.link(file)
    wrong = {"access": "drop", "until": in_days(-1), "max_downloads": -1, "label": "a\0", "max_upload_bytes": 0}
    for name, value in wrong.items():
        with rejected("INVALID_ARGUMENT"):
            owner.link(file, **{name: value})
        with rejected("INVALID_ARGUMENT"):
            owner.change_link(link.link_id, **{name: value})
    assert owner.links() == [link]


def test_shell_creates_lists_changes_and_disables_links(owner, folder, tmp_path):
    person = ShellUser(owner.cluster, tmp_path)
    person.use_session(owner)
    url = person.run_in_process("link", "/private/photos/a.bin").strip()
    assert fetch(url).content == DATA
    args = ["--upload-only", "--upload-limit", "2MB", "--until", "7d", "--name", "bills", "--no-notify", "--password"]
    created = json.loads(person.shell("link", "/private/photos", *args, "--json", said="pw\n"))
    expected = {"access": "drop", "max_upload_bytes": 2 << 20, "label": "bills", "notify": False, "has_password": True}
    assert created.items() >= expected.items()
    changed = person.run_in_process(
        "links", "change", created["link_id"][:8], "--no-password", "--until", "never", "--json"
    )
    assert json.loads(changed) == created | {"has_password": False, "until": None}
    assert f"a.bin\n  {url}\n  download, no expiry, location hidden; 0 visits, 1 download" in person.run_in_process(
        "links"
    )
    person.run_in_process("links", "end", url)
    person.run_in_process("links", "end", "/private/photos")
    person.run_in_process("links", "end", url, exit_code=Exit.NOT_FOUND)
    assert json.loads(person.run_in_process("links", "--json")) == []


def test_admin_lists_links_and_disables_one_or_all_for_account(owner, file):
    cluster, other = owner.cluster, new_user(owner.cluster)
    links, kept = [owner.link(file) for _ in range(4)], other.link(other.mkdir("kept"))
    first = cluster.sharing.ListLinks(pb.ListLinksRequest(session_token=owner.token, page_size=3))
    rest = cluster.sharing.ListLinks(pb.ListLinksRequest(session_token=owner.token, page_token=first.next_page_token))
    assert [*first.links, *rest.links] == links[::-1]
    assert admin(cluster, "links", "--user", owner.email).count("/a.bin") == 4
    admin(cluster, "links", "end", "--yes", exit_code=Exit.USAGE)
    admin(cluster, "links", "end", f"{links[0].url}?download=1", "--yes")
    admin(cluster, "links", "end", links[1].link_id, "--yes")
    assert [fetch(link.url).ok for link in links] == [False, False, True, True]
    assert admin(cluster, "links", "end", "--user", owner.email, "--yes") == "Disabled 2 links.\n"
    assert [fetch(link.url).ok for link in (links[3], kept)] == [False, True]
    assert admin(cluster, "--events", "--type", "link.ended").count("a public link to /a.bin was disabled") >= 4


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_admin_link_settings_and_notification_emails(make_cluster, tmp_path, request, engine):
    database = request.getfixturevalue("postgres_database") if engine == "postgres" else None
    settings = {**IDLE, "links_default_days": 7, "links_max_days": 30, "links_abuse_email": "abuse@example.org"}
    settings |= {"links_password_tries_per_hour": 2, "gateway_behind_proxy": True}
    cluster = make_cluster(nodes=2, database=database, web_port=free_port(), **settings)
    owner = new_user(cluster)
    folder = owner.mkdir("Dépôt")
    link = owner.link(folder, access="drop")
    assert in_days(6.9) < link.until < in_days(7.1)
    for until in ("", in_days(31)):
        with rejected("INVALID_ARGUMENT", "link_too_long"):
            owner.change_link(link.link_id, until=until)
    assert f"mailto:abuse@example.org?subject=Link%20{link.link_id}" in requests.get(f"{link.url}?report=1").text

    def guess(url, password, address):
        return requests.post(url, {"password": password}, headers={"X-Forwarded-For": address})

    locked, other = (owner.link(folder, password="right").url for _ in range(2))
    assert guess(locked, "right", "192.0.2.1").ok
    assert run_concurrently(8, lambda: guess(locked, "wrong", "192.0.2.1")) == [403] * 2 + [429] * 6
    assert "Try again in 30 min" in guess(locked, "right", "192.0.2.1").text
    with connect(locked) as conn:  # some proxies add their own header line after the visitor's
        conn.putrequest("POST", urlsplit(locked).path)
        for address in ("192.0.2.9", "192.0.2.1"):
            conn.putheader("X-Forwarded-For", address)
        conn.endheaders()
        assert conn.getresponse().status == 429
    assert guess(locked, "right", "192.0.2.1:50001").status_code == 429
    assert guess(locked, "right", "192.0.2.2").ok
    assert guess(other, "right", "192.0.2.1").ok

    for name, url in {
        "a": link.url,
        "b": link.url,
        "quiet": owner.link(folder, access="drop", notify=False).url,
    }.items():
        assert send(url, name).ok
    owner.share(folder, "untold@example.org")
    share = pb.ShareFileRequest(
        session_token=owner.token, file_id=folder, share_with_email="b@example.org", notify=True
    )
    cluster.files.ShareFile(share)
    cluster.kill_gateway()
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server:
        cluster.start_gateway(links_enabled=False, upkeep_round_s=0.3, **server.variables())
        # once per language
        assert re.findall(r"/Dépôt/(\w+)", server.mail_to(owner.email).part("plain")) == ["a", "b"] * 2
        assert owner.email in server.mail_to("b@example.org").part("plain")
        cluster.wait(lambda: not cluster.rows("SELECT * FROM notice"))
        assert len(server.received) == 2
    assert DISABLED_TEXT in requests.get(link.url).text
    with rejected("PERMISSION_DENIED", "links_off"):
        owner.link(folder)


@pytest.mark.parametrize("size", [0, 1])
def test_download_limit_applies_to_empty_and_one_byte_files(owner, size):
    link = owner.link(owner.upload("small", bytes(size)).file_id, max_downloads=1)
    assert [fetch(link.url).ok for _ in range(2)] == [True, False]
