"""Table-driven tests for link permissions, which requests count as downloads, and which tokens open a link."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.link_downloads import ARCHIVE, Portion, Sent, is_continued
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.core.files.link_terms import LinkPolicy, LinkTerms, dropped_name
from cloudgrpc.errors import InvalidField, LinkTooLong

pytestmark = pytest.mark.quick

TERMS = LinkTerms("read", label="", password_hash="", max_downloads=0, max_upload_bytes=1, notify=True, until_at=None)
NOW = 1000 * DAY_US


def is_accepted(check, *arguments, **options):
    try:
        check(*arguments, **options)
    except (InvalidField, LinkTooLong):
        return False
    return True


@pytest.mark.parametrize(
    ("access", "may_read", "may_upload"),
    [("read", True, False), ("upload", True, True), ("drop", False, True), ("join_write", False, False)],
)
def test_each_access_gives_a_visitor_only_its_rights(access, may_read, may_upload):
    terms = replace(TERMS, access=access)
    assert (terms.may_read, terms.may_upload) == (may_read, may_upload)


@pytest.mark.parametrize(
    ("chosen", "targets"),
    [
        ({"label": "x" * 200, "password_hash": "hash"}, ["file", "folder", "album"]),
        ({"access": "drop"}, ["folder", "album"]),
        ({"access": "join_read"}, ["folder"]),
        ({"access": "join_read", "password_hash": "hash"}, []),
        ({"access": "join_read", "max_downloads": 1}, []),
        ({"access": "join_read", "hide_position": True}, []),
        ({"access": "own"}, []),
        ({"label": "x" * 201}, []),
        ({"label": "two\nlines"}, []),
        ({"max_downloads": -1}, []),
        ({"max_upload_bytes": 0}, []),
    ],
)
def test_terms_are_accepted_only_for_these_targets(chosen, targets):
    check = replace(TERMS, **chosen).check
    for target in ("file", "folder", "album"):
        assert is_accepted(check, is_folder=target == "folder", is_album=target == "album") == (target in targets)


@pytest.mark.parametrize(
    ("default_days", "max_days", "until_at"),
    [(0, 0, None), (7, 0, NOW + 7 * DAY_US), (0, 3, NOW + 3 * DAY_US), (7, 3, NOW + 3 * DAY_US)],
)
def test_a_new_link_ends_after_the_shorter_of_the_operators_periods(default_days, max_days, until_at):
    assert LinkPolicy(default_days, max_days, upload_bytes=1).defaults(NOW) == replace(TERMS, until_at=until_at)


@pytest.mark.parametrize(
    ("max_days", "until_at", "is_allowed"),
    [(0, None, True), (0, NOW, False), (3, None, False), (3, NOW + 3 * DAY_US, True), (3, NOW + 3 * DAY_US + 1, False)],
)
def test_a_chosen_end_lies_between_now_and_the_operators_limit(max_days, until_at, is_allowed):
    assert is_accepted(LinkPolicy(0, max_days, upload_bytes=1).check_end, until_at, NOW) == is_allowed


@pytest.mark.parametrize(
    ("sender", "name", "stored"),
    [
        ("", "bill.pdf", "bill.pdf"),
        ("", ".bashrc", "_bashrc"),
        ("-rf", "bill.pdf", "_rf - bill.pdf"),
        (" Jean/\0Paul ", "bill.pdf", "Jean Paul - bill.pdf"),
        pytest.param("Jean", "a." + "x" * 249 + ".pdf", "Jean - a." + "x" * 242 + ".pdf", id="long"),
        pytest.param("Jean", "a." + "x" * 253, "Jean - a." + "x" * 246, id="long without an ending"),
    ],
)
def test_a_visitors_file_gets_a_harmless_name_that_fits(sender, name, stored):
    assert dropped_name(sender, name) == stored


def rest_from(start):
    return Portion(start, length=1000 - start, size_bytes=1000)


@pytest.mark.parametrize(
    ("downloads", "portion", "may_restart", "max_sent_bytes"),
    [
        (1, rest_from(64), False, 2064),
        (2, rest_from(500), True, 5500),
        (1, rest_from(0), True, 1000),
        (1, rest_from(1), False, 936),
        (1, ARCHIVE, True, 2),
    ],
)
def test_a_request_continues_a_download_until_too_much_was_sent(downloads, portion, may_restart, max_sent_bytes):
    assert is_continued(Sent(downloads, max_sent_bytes), portion, may_restart=may_restart)
    assert not is_continued(Sent(downloads, max_sent_bytes + 1), portion, may_restart=may_restart)


@pytest.mark.parametrize("portion", [rest_from(0), ARCHIVE])
def test_another_browser_that_starts_at_the_first_byte_continues_no_download(portion):
    assert not is_continued(Sent(downloads=1, sent_bytes=0), portion, may_restart=False)


def test_only_the_gateways_key_unseals_a_token():
    sealed = LinkKey("ours").seal(bytes(16))
    assert LinkKey("ours").token(sealed) == "A" * 22
    assert LinkKey("another").token(sealed) == ""


def test_a_review_token_opens_only_its_link_until_its_time():
    key = LinkKey("ours")
    token = key.review_token("link", 5)
    assert key.reviewed(token) == ("link", 5)
    for wrong in (token.replace("link", "other"), token.replace(".5.", ".6."), LinkKey("x").review_token("link", 5)):
        assert key.reviewed(wrong) == ("", 0)
