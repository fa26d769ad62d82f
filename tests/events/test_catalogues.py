"""Test the English and French text of events, notifications and payment reasons."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.api.grpc.services import payment_serializers
from cloudgrpc.core import event_kinds
from cloudgrpc.core.accounts import notices
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.payments import reasons
from cloudgrpc.errors import MobileMoneyDown, PaymentRefused
from cloudgrpc.languages.placeholders import PLACE
from cloudgrpc.meta.payments.models import Payment

if TYPE_CHECKING:
    from cloudgrpc.catalogue import Entry

pytestmark = pytest.mark.quick


def facts_in(words: str) -> set[str]:
    return {name for name, _ in PLACE.findall(words)}


@pytest.mark.parametrize("catalogue", [event_kinds.Event, notices.Notice, reasons.Failure, reasons.Attention])
def test_english_words_use_only_the_facts_of_their_entry(catalogue: type[Entry]) -> None:
    assert not [
        code
        for code, entry in catalogue.entries().items()
        if facts_in("".join([entry.words, *entry.templates()])) - set(entry.fact_names)
    ]


def test_every_notice_has_a_subject_and_a_closing_in_two_languages() -> None:
    for notice in notices.NOTICES.values():
        english = [notice.subject, notice.closing]
        assert len({*english, *map(Locale("fr").tr, english)} - {""}) == 4


def test_a_fact_that_looks_like_a_placeholder_stays_text() -> None:
    moved = event_kinds.Moved(source="/{path} [{source}]", path="/{source}", entry_id="e")
    assert str(moved) == "/{path} [{source}] was moved to /{source}"
    assert json.loads(moved.coded()["facts"]) == {"source": "/{path} [{source}]", "path": "/{source}", "entry_id": "e"}


def test_a_receipt_without_number_period_and_seller_leaves_them_out() -> None:
    facts = {"paid_at": 0, "tier_name": "Plus", "bytes": 1 << 30, "amount_xaf": 2500}
    test = notices.Receipt(number=0, from_at=0, until_at=0, seller="", **facts)
    real = notices.Receipt(number=7, from_at=60_000_000, until_at=120_000_000, seller="Shop", **facts)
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
def test_the_reason_that_campay_reports_gets_its_code(said: str, code: str) -> None:
    assert reasons.reported(said).code == code


def test_a_refused_request_gets_the_code_of_its_error() -> None:
    errors = [MobileMoneyDown(reason="low balance"), PaymentRefused(reason="low balance"), PaymentRefused(reason="no")]
    assert [reasons.of_refusal(error).code for error in errors] == ["unreached", "no_money", "refused"]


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
def test_a_payment_that_failed_before_codes_were_stored_gets_its_code(reason: str, code: str) -> None:
    assert payment_serializers.record(Payment(state="failed", reason=reason, storage_bytes=1)).failure.code == code


def test_a_payment_that_was_flagged_before_codes_were_stored_gets_code_and_facts() -> None:
    flag = reasons.Mismatch(difference=reasons.OtherCurrency(currency="EUR"))
    stored = "Campay's record does not match: it is in 'EUR', not in XAF"
    payment = Payment(state="processing", attention=stored, storage_bytes=1, email="", account_id="")
    found = payment_serializers.full_record(payment)
    assert {"code": found.attention_coded.code, "facts": found.attention_coded.facts} == flag.coded()
