"""Test one-time code verification and email address validation."""

from __future__ import annotations

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from cloudgrpc.core.accounts.otp import MAX_ATTEMPTS, MAX_EMAIL_BYTES, CodeVerdict, SentCode, check_code, check_email
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

DIGESTS = st.text("0123456789abcdef", min_size=1, max_size=8)
TIMES = st.integers(0, 1 << 60)
EXPIRES = 1_000_000


@given(DIGESTS, TIMES, st.integers(0, 2 * MAX_ATTEMPTS), TIMES)
def test_only_correct_unexpired_code_within_attempt_limit_is_accepted(
    digest: str, expires_at: int, attempts: int, now: int
) -> None:
    alive = now < expires_at and attempts < MAX_ATTEMPTS
    sent = SentCode(digest, expires_at, attempts)
    assert check_code(sent, digest, now) is (CodeVerdict.OK if alive else CodeVerdict.SPENT)
    assert check_code(sent, digest + "0", now) is (CodeVerdict.WRONG if alive else CodeVerdict.SPENT)


@pytest.mark.parametrize(
    ("now", "verdict"), [(EXPIRES - 1, CodeVerdict.OK), (EXPIRES, CodeVerdict.SPENT), (EXPIRES + 1, CodeVerdict.SPENT)]
)
def test_code_is_spent_exactly_at_expiry_time(now: int, verdict: CodeVerdict) -> None:
    assert check_code(SentCode("d", EXPIRES, 0), "d", now) is verdict


@given(DIGESTS, st.integers(MAX_ATTEMPTS, 1000), TIMES)
def test_code_is_spent_after_max_attempts(digest: str, attempts: int, now: int) -> None:
    assert check_code(SentCode(digest, now + 1, attempts), digest, now) is CodeVerdict.SPENT


@given(DIGESTS, TIMES)
def test_code_that_was_never_sent_is_spent(typed: str, now: int) -> None:
    assert check_code(None, typed, now) is CodeVerdict.SPENT


@pytest.mark.parametrize(
    ("typed", "stored"),
    [
        ("a@b.co", "a@b.co"),
        ("  Alice.B+tag@Example.ORG\n", "alice.b+tag@example.org"),
        ("o'neil_1@mail.example-site.cm", "o'neil_1@mail.example-site.cm"),
        ("zoë@example.org", "zoë@example.org"),
        ("x" * 64 + "@example.org", "x" * 64 + "@example.org"),
    ],
)
def test_email_address_is_normalised(typed: str, stored: str) -> None:
    assert check_email(typed) == stored


@pytest.mark.parametrize(
    "typed",
    [
        "",
        "alice",
        "alice@",
        "@example.org",
        "alice@example",
        "alice@@example.org",
        "alice@exam ple.org",
        "ali ce@example.org",
        "alice@example..org",
        "alice@-example.org",
        "alice@example-.org",
        "alice@.org",
        "alice@example.o",
        "alice,bob@example.org",
        '"alice"@example.org',
        "Alice <alice@example.org>",
        "alice@example.org\nBcc: bob@example.org",
        "ali\0ce@example.org",
        "ali\x1bce@example.org",
        "ali\u202ece@example.org",
        "ali\ud800ce@example.org",
        "x" * 65 + "@example.org",
        "x@" + "abc." * 63 + "org",
    ],
)
def test_invalid_email_address_is_rejected_with_field_name(typed: str) -> None:
    with pytest.raises(InvalidField, match=r"^recipient: isn't a valid email address"):
        check_email(typed, "recipient")


@settings(max_examples=50)
@given(st.text() | st.from_regex(r"\A\s*[^@]{1,70}@[A-Za-z0-9.-]{1,40}\s*\Z"))
@example("İ@example.org")
@pytest.mark.lengthy
def test_accepted_email_address_is_printable_short_and_normalised(typed: str) -> None:
    try:
        stored = check_email(typed)
    except InvalidField:
        return
    assert stored.count("@") == 1
    assert stored.isprintable()
    assert " " not in stored
    assert len(stored.encode()) <= MAX_EMAIL_BYTES
    assert check_email(stored) == stored
    assert check_email(stored.upper()) == stored or stored.upper().lower() != stored
