"""Test the English and French text of events, notifications and payment reasons."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.base.languages.placeholders import find_names, include_remedies
from cloudgrpc.base.old_formats import messages as old_messages
from cloudgrpc.core import event_kinds
from cloudgrpc.core.accounts import notifications
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.monitoring.admin_warnings import ClaimsWaiting
from cloudgrpc.core.payments import reasons
from cloudgrpc.errors import MobileMoneyDown, PaymentRefused

if TYPE_CHECKING:
    from cloudgrpc.base.catalogue import Entry

pytestmark = pytest.mark.quick


def find_placeholders(words: str) -> set[str]:
    return find_names(include_remedies(words))


@pytest.mark.parametrize(
    "catalogue",
    [event_kinds.ClusterEvent, notifications.Notification, reasons.PaymentFailureReason, reasons.PaymentReviewReason],
)
def test_english_templates_use_only_declared_facts(catalogue: type[Entry]) -> None:
    assert not [
        code
        for code, entry in catalogue.entries().items()
        if find_placeholders("".join([entry.words, *entry.templates()])) - set(entry.fact_names)
    ]


def test_every_notification_has_subject_and_closing_in_both_languages() -> None:
    for notice in notifications.NOTIFICATION_TYPES.values():
        english = [notice.subject, notice.closing]
        assert len({*english, *map(Locale("fr").tr, english)} - {""}) == 4


def test_french_amounts_have_no_comma_that_would_read_as_decimals() -> None:
    waiting = ClaimsWaiting(count=10_000, totals={"XAF": 2500}, latest_at=0)
    assert "2,500 XAF" in str(waiting)
    assert "2\u00a0500\u00a0FCFA" in Locale("fr").say(waiting)
    assert Locale("fr").fill(waiting, "{count:,}") == "10\u00a0000"


def test_fact_that_looks_like_placeholder_is_not_substituted() -> None:
    moved = event_kinds.EntryMoved(source="/{path} [{source}]", path="/{source}", entry_id="e")
    assert str(moved) == "/{path} [{source}] was moved to /{source}"
    assert json.loads(moved.serialize()["facts"]) == {
        "source": "/{path} [{source}]",
        "path": "/{source}",
        "entry_id": "e",
    }


def test_receipt_omits_missing_number_period_and_seller() -> None:
    facts = {"paid_at": 0, "tier_name": "Plus", "bytes": 1 << 30, "amount_xaf": 2500}
    test = notifications.PaymentReceipt(number=0, from_at=0, until_at=0, seller="", **facts)
    real = notifications.PaymentReceipt(number=7, from_at=60_000_000, until_at=120_000_000, seller="Shop", **facts)
    assert str(test) == "Test · 1970-01-01 00:00 UTC · Plus, 1.0 GB · forever · 2,500\u00a0FCFA"
    assert str(real).startswith("No. 7 · ")
    assert str(real).endswith("00:01 UTC to 1970-01-01 00:02 UTC · 2,500\u00a0FCFA · Shop")


@pytest.mark.parametrize(
    ("said", "code"),
    [
        ("LOW_BALANCE", "no_money"),
        ("APPROVAL_REJECTED", "declined"),
        ("Expired", "unconfirmed"),
        ("", "unconfirmed"),
        ("The request to Campay failed", "failed"),
    ],
)
def test_campay_failure_reason_maps_to_code(said: str, code: str) -> None:
    assert reasons.from_campay_reason(said).code == code


def test_rejected_payment_request_maps_to_error_code() -> None:
    errors = [MobileMoneyDown(reason="low balance"), PaymentRefused(reason="low balance"), PaymentRefused(reason="no")]
    assert [reasons.from_error(error).code for error in errors] == ["unreached", "no_money", "refused"]


@pytest.mark.parametrize(
    ("reason", "code"),
    [
        ("LOW_BALANCE", "no_money"),
        ("Campay reports that it was not confirmed", "unconfirmed"),
        ("The request to Campay failed: no answer", "unreached"),
        ("it was never sent to Campay", "never_sent"),
        ("paid back in cash", ""),
    ],
)
def test_legacy_failed_payment_gets_code_from_its_reason(reason: str, code: str) -> None:
    coded = old_messages.parse_failure_reason(reason)
    assert (coded.code if coded else "") == code


def test_legacy_flagged_payment_gets_code_and_facts_from_its_text() -> None:
    flag = reasons.CampayRecordMismatch(difference=reasons.CurrencyMismatch(currency="EUR"))
    stored = "Campay's record does not match: it is in 'EUR', not in XAF"
    assert old_messages.serialize(old_messages.parse_review_reason(stored)) == flag.serialize()
