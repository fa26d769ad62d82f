"""Table-driven tests for link permissions, which requests count as downloads, and which tokens open a link."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.link_downloads import ARCHIVE, DownloadPortion, VisitorDownloadCount, is_continuation
from cloudgrpc.core.files.link_policy import LinkOptions, LinkPolicy, name_visitor_upload
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.errors import InvalidField, LinkTooLong

pytestmark = pytest.mark.quick

TERMS = LinkOptions("read", label="", password_hash="", max_downloads=0, max_upload_bytes=1, notify=True, until_at=None)
NOW = 1000 * DAY_US


def is_accepted(check, *arguments, **options):
    try:
        check(*arguments, **options)
    except InvalidField, LinkTooLong:
        return False
    return True


@pytest.mark.parametrize(
    ("access", "may_read", "may_upload"),
    [("read", True, False), ("upload", True, True), ("drop", False, True), ("join_write", False, False)],
)
def test_link_access_level_determines_visitor_permissions(access, may_read, may_upload):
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
def test_link_terms_are_validated_per_target_type(chosen, targets):
    check = replace(TERMS, **chosen).check
    for target in ("file", "folder", "album"):
        assert is_accepted(check, is_folder=target == "folder", is_album=target == "album") == (target in targets)


@pytest.mark.parametrize(
    ("default_days", "max_days", "until_at"),
    [(0, 0, None), (7, 0, NOW + 7 * DAY_US), (0, 3, NOW + 3 * DAY_US), (7, 3, NOW + 3 * DAY_US)],
)
def test_new_link_expires_after_shorter_of_default_and_max_days(default_days, max_days, until_at):
    assert LinkPolicy(default_days, max_days, upload_bytes=1).defaults(NOW) == replace(TERMS, until_at=until_at)


@pytest.mark.parametrize(
    ("max_days", "until_at", "is_allowed"),
    [(0, None, True), (0, NOW, False), (3, None, False), (3, NOW + 3 * DAY_US, True), (3, NOW + 3 * DAY_US + 1, False)],
)
def test_link_expiry_must_be_between_now_and_admin_limit(max_days, until_at, is_allowed):
    assert is_accepted(LinkPolicy(0, max_days, upload_bytes=1).check_expiry, until_at, NOW) == is_allowed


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
def test_visitor_upload_name_is_sanitised_and_truncated(sender, name, stored):
    assert name_visitor_upload(sender, name) == stored


def rest_from(start):
    return DownloadPortion(start, length=1000 - start, size_bytes=1000)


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
def test_request_continues_download_until_byte_limit_is_exceeded(downloads, portion, may_restart, max_sent_bytes):
    assert is_continuation(VisitorDownloadCount(downloads, max_sent_bytes), portion, may_restart=may_restart)
    assert not is_continuation(VisitorDownloadCount(downloads, max_sent_bytes + 1), portion, may_restart=may_restart)


@pytest.mark.parametrize("portion", [rest_from(0), ARCHIVE])
def test_request_from_first_byte_in_another_browser_is_new_download(portion):
    assert not is_continuation(VisitorDownloadCount(downloads=1, sent_bytes=0), portion, may_restart=False)


def test_link_token_can_only_be_decrypted_with_gateway_key():
    sealed = LinkKey("ours").encrypt_token(bytes(16))
    assert LinkKey("ours").token(sealed) == "A" * 22
    assert LinkKey("another").token(sealed) == ""


def test_review_token_is_bound_to_link_expiry_and_key():
    key = LinkKey("ours")
    token = key.make_review_token("link", 5)
    assert key.parse_review_token(token) == ("link", 5)
    for wrong in (
        token.replace("link", "other"),
        token.replace(".5.", ".6."),
        LinkKey("x").make_review_token("link", 5),
    ):
        assert key.parse_review_token(wrong) == ("", 0)
