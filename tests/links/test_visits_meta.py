"""Table-driven tests for opening links, stopping transfers in progress, and enforcing download limits."""

from __future__ import annotations

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.link_downloads import DownloadPortion
from cloudgrpc.core.files.link_policy import LinkPolicy
from cloudgrpc.errors import LinkEnded, LinkUsedUp
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.links import links, visits
from cloudgrpc.gateway.meta.links.models import Link
from cloudgrpc.gateway.meta.links.visits import VisitorFingerprint

pytestmark = pytest.mark.quick

POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
WHOLE = DownloadPortion(start=0, length=1000, size_bytes=1000)
REST = DownloadPortion(start=500, length=500, size_bytes=1000)


def make_link(database, owner, name, **terms):
    subject = links.LinkTarget(database.mkdir(owner, name))
    terms.setdefault("hide_position", False)
    return database.run(links.create, owner, subject, terms, POLICY, digest=name, sealed_token="").link_id


@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("change", "continuing"),
    [
        ("link SET password_hash = ''", {"download", "upload", "review"}),
        ("link SET downloads = 1", {"download", "upload", "review"}),
        ("link SET access = 'read'", {"download", "review"}),
        ("link SET access = 'drop'", {"upload"}),
        ("link SET hide_position = TRUE", {"upload"}),
        ("link SET password_hash = 'new'", {"review"}),
        ("link SET until_at = 1", {"review"}),
        ("link SET is_suspended = TRUE", {"review"}),
        ("link SET is_taken_down = TRUE", {"review"}),
        ("account SET are_links_suspended = TRUE", {"review"}),
        ("account SET disabled_at = 1", {"review"}),
        ("account SET closes_at = 1", {"review"}),
    ],
)
def test_link_or_account_change_stops_only_affected_transfers(database, alice, change, continuing):
    link_id = make_link(database, alice, "trip", access="upload", password_hash="old", max_downloads=1)
    guest = database.run(visits.find, "trip").guest
    admin = database.run(visits.find_for_review, link_id).guest
    database.sql(f"UPDATE {change}")
    allowed = set()
    for transfer, person in {"download": guest, "upload": guest, "review": admin}.items():
        try:
            database.run(visits.check_still_open, person, is_upload=transfer == "upload")
        except LinkEnded:
            continue
        allowed.add(transfer)
    assert allowed == continuing


def test_unknown_and_invitation_tokens_do_not_open_link(database, alice):
    make_link(database, alice, "public")
    make_link(database, alice, "invitation", access="join_read")
    for digest in ("unknown", "invitation"):
        with pytest.raises(LinkEnded):
            database.run(visits.find, digest)


def browser(cookie, content="film"):
    return VisitorFingerprint(cookie, resumer=f"{cookie} {content}", content=content)


def download_manager(content, *, has_tag):
    return VisitorFingerprint("", resumer=f"address {content}", content=content, has_tag=has_tag)


# The browser "first" has already downloaded the film. The requests are made `days` days later.
@pytest.mark.lengthy
@pytest.mark.parametrize(
    ("limit", "days", "requests", "downloads"),
    [
        (9, 0, [(browser("first", "photo"), WHOLE), (browser("first"), WHOLE)], 1),
        (9, 0, [(browser("first"), WHOLE)] * 3, 2),
        (9, 0, [(browser("first"), WHOLE)] * 2, 2),
        (9, 0, [(browser("second"), WHOLE), (browser("first"), REST)], 2),
        (9, 2, [(browser("first"), WHOLE)], 2),
        (9, 6, [(browser("first"), REST), (download_manager("film", has_tag=True), REST)], 1),
        (9, 8, [(download_manager("film", has_tag=True), REST)], 2),
        (9, 0, [(download_manager("photo", has_tag=True), REST), (download_manager("film", has_tag=False), REST)], 3),
        (0, 0, [(browser("first"), WHOLE), (browser("second"), REST), (browser("third"), WHOLE)], 2),
    ],
)
def test_link_counts_new_downloads_but_not_resumed_ones(database, alice, limit, days, requests, downloads):
    link_id = make_link(database, alice, "trip", max_downloads=limit)
    database.run(visits.count_download, link_id, browser("first"), WHOLE, "host", WHOLE.length)
    database.age("link_download", "began_at", days * DAY_US)
    for downloader, portion in requests:
        database.run(visits.count_download, link_id, downloader, portion, "host", portion.length)
    assert database.run(Link.get_by_id, link_id).downloads == downloads


def test_used_up_link_serves_only_counted_download_up_to_byte_limit(database, alice):
    link_id = make_link(database, alice, "trip", max_downloads=1)
    other_id = make_link(database, alice, "other", max_downloads=2)
    database.run(visits.count_download, other_id, browser("second"), WHOLE, "host", 1000)
    name = database.run(visits.count_download, link_id, browser("first"), WHOLE, "host", 1000)
    assert database.events("link.used_up") == 1
    assert database.run(visits.can_resume, link_id, browser("first", "photo"))
    with pytest.raises(LinkUsedUp):
        database.run(visits.count_download, link_id, browser("second"), REST, "host", 500)
    database.run(visits.count_sent, link_id, name, more_bytes=2000, size_bytes=1000)
    with pytest.raises(LinkUsedUp):
        database.run(visits.count_sent, link_id, name, more_bytes=1, size_bytes=1000)


def test_link_limits_count_uploads_and_only_todays_traffic(database, alice):
    make_link(database, alice, "trip", access="upload")
    day = database.run(now) // DAY_US
    for counted_day in (day, day - 1):
        database.sql(f"UPDATE account SET link_day = {counted_day}, link_day_bytes = 70")
        payer = database.run(visits.find, "trip").payer
        # Midnight may pass during the test.
        assert payer.today_bytes == (70 if payer.read_at // DAY_US == counted_day else 0)
    database.sql("UPDATE link SET uploaded_bytes = max_upload_bytes")
    assert database.run(visits.find, "trip").upload_left_bytes == 0


def test_download_from_another_link_does_not_unlock_used_up_link(database, alice):
    link_id, other_id = (make_link(database, alice, name, max_downloads=1) for name in ("trip", "other"))
    database.run(visits.count_download, link_id, browser("first", "photo"), WHOLE, "host", 1000)
    database.run(visits.count_download, other_id, browser("second"), WHOLE, "host", 500)
    for downloader in (browser("second"), download_manager("film", has_tag=True)):
        assert not database.run(visits.can_resume, link_id, downloader)
    review = database.run(visits.find_for_review, link_id)
    assert not review.is_used_up


def test_repeated_download_has_same_byte_limit_as_first(database, alice):
    link_id = make_link(database, alice, "trip", max_downloads=2)
    for _ in range(2):
        name = database.run(visits.count_download, link_id, browser("first"), WHOLE, "host", 1000)
        database.run(visits.count_sent, link_id, name, more_bytes=2000, size_bytes=1000)
    with pytest.raises(LinkUsedUp):
        database.run(visits.count_sent, link_id, name, more_bytes=1, size_bytes=1000)
