"""Table-driven tests of what an amount buys, and of when an incoming transaction pays for a claim."""

from __future__ import annotations

from dataclasses import replace
from decimal import Decimal

import pytest

from cloudgrpc.config import Tier
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.incoming.balances import REORDERING_US, BalanceChange, RunningBalance
from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules
from cloudgrpc.core.payments.incoming.matching import (
    ClaimedPayment,
    UnlistedConfirmation,
    evaluate_claim,
    find_earlier_use,
    propose,
)
from cloudgrpc.core.payments.incoming.sms_meaning import list_steps
from cloudgrpc.core.payments.incoming.transactions import ReportedReversal, ReportedTransaction, merge
from cloudgrpc.core.payments.offers import build_offer
from cloudgrpc.core.payments.payment_states import CampayRecord, ExpectedCampayRecord, find_mismatch
from cloudgrpc.core.payments.statements.sms_readings import scan
from cloudgrpc.core.payments.transfers import AmountDifferenceAction, SaleTerms, calculate_sale
from cloudgrpc.errors import CannotProrate, InvalidField
from support.metadata.purchases import MONTH

pytestmark = pytest.mark.quick

NOW = 1000 * DAY_US
CLAIM = ClaimedPayment("ID", 500, "KES", ordered_at=NOW, claimed_at=NOW, account_id="buyer")


def received(days_ago=0, **changes):
    timestamp = NOW - days_ago * DAY_US
    facts = {
        "source": "sms",
        "amount": Decimal(500),
        "currency": "KES",
        "occurred_at": timestamp,
        "created_at": timestamp,
    }
    payer = {"payer_name": "JOHN OTIENO", "payer_number": "0733000222"}
    return ReportedTransaction("ID", "ID", **facts | payer | changes)


def test_quantity_multiplies_storage_and_price_but_not_days():
    tier = Tier(tier_id="month", name="Month", storage_mb=1024, price_xaf=500, days=30)
    offer = build_offer(tier, quantity=3, amount_xaf=1500, currency="XAF")
    assert (offer.storage_bytes, offer.price_xaf, offer.days) == (3 << 30, 1500, 30)


def test_prorated_amount_buys_whole_days_from_one_day_to_ten_years():
    def days_for(amount):
        return calculate_sale(
            SaleTerms(amount=300, price=300, days=30), amount, AmountDifferenceAction.PRORATE, "KES"
        ).days

    assert [days_for(amount) for amount in (10, 159, 36_600)] == [1, 15, 3660]
    for amount in (9, 36_610):
        with pytest.raises(CannotProrate):
            days_for(amount)


@pytest.mark.parametrize(
    ("is_demo", "amount_xaf", "is_accepted"), [(True, 0, True), (True, 1, False), (False, 0, False)]
)
def test_zero_amount_from_campay_is_accepted_only_in_demo_mode(is_demo, amount_xaf, is_accepted):
    record = CampayRecord("reference", "payment", amount_xaf, "XAF", "SUCCESSFUL")
    assert (find_mismatch(ExpectedCampayRecord("reference", "payment", 500, is_demo), record) is None) == is_accepted


def test_gift_payment_id_does_not_match_non_gift_offer():
    gift = replace(MONTH, is_gift=True)
    payment_id = payment_ids.generate("0" * 32, "cluster", "buyer@example.org", gift)
    assert payment_ids.matches_offer(payment_id, gift)
    assert not payment_ids.matches_offer(payment_id, MONTH)


@pytest.mark.parametrize(
    ("of_claim", "transaction", "verdict"),
    [
        ({}, received(days_ago=7, currency=""), "matched"),
        ({}, received(days_ago=8), "too_old"),
        ({"is_in_former_currency": True}, received(), "matched"),
        ({"is_in_former_currency": True}, received(currency=""), "ambiguous_amount"),
        ({"resembles_used_id": True}, received(), "maybe_counted"),
        ({}, received(payment_id="earlier"), "maybe_counted"),
        ({}, received(hold="balance"), "unverified"),
        ({}, received(hold="balance", source="statement"), "matched"),
    ],
)
def test_claim_matches_only_if_there_is_no_doubt(of_claim, transaction, verdict):
    assert evaluate_claim(replace(CLAIM, **of_claim), transaction) == verdict


@pytest.mark.parametrize(
    ("confirmation", "verdict"),
    [
        (UnlistedConfirmation("buyer", "", 100, confirmed_at=NOW - 2 * DAY_US), "matched"),
        (UnlistedConfirmation("buyer", "", 100, confirmed_at=NOW + 1), "maybe_counted"),
        (UnlistedConfirmation("other", "", 100, confirmed_at=NOW - 1), "matched"),
        (UnlistedConfirmation("other", "", 500, confirmed_at=NOW - 1), "maybe_counted"),
        (UnlistedConfirmation("other", "", 500, confirmed_at=NOW + 1), "matched"),
        (UnlistedConfirmation("other", "Otieno", 500, confirmed_at=NOW + 1), "maybe_counted"),
    ],
)
def test_transaction_possibly_confirmed_under_another_id_does_not_match(confirmation, verdict):
    assert evaluate_claim(replace(CLAIM, unlisted_confirmations=[confirmation]), received(days_ago=1)) == verdict


@pytest.mark.parametrize(
    ("payer", "amount", "days_later", "is_named"),
    [("", 500, 0, True), ("Otieno", 450, 0, True), ("", 450, 0, False), ("", 500, -2, False), ("", 500, 8, False)],
)
def test_unclaimed_money_names_similar_confirmation(payer, amount, days_later, is_named):
    moment = NOW + days_later * DAY_US
    confirmation = UnlistedConfirmation("other", payer, amount, confirmed_at=moment, ordered_at=moment)
    assert bool(find_earlier_use(received(), [confirmation])) == is_named


def test_unclaimed_money_names_confirmation_of_its_payer_first():
    nearest, own = UnlistedConfirmation("a", "", 500, NOW), UnlistedConfirmation("b", "Otieno", 500, NOW + DAY_US)
    assert find_earlier_use(received(), [nearest, own]) == own


def test_suggestions_match_by_payer_or_else_by_amount_and_time():
    today, yesterday, earlier = (received(days_ago) for days_ago in (0, 1, 2))
    smaller = received(amount=Decimal(100))
    unused = [received(is_reversed=True), received(currency="XAF"), smaller, earlier, yesterday, today]
    assert propose(CLAIM, unused) == [today, yesterday]
    assert propose(replace(CLAIM, payer="Otieno"), unused) == [today, yesterday, earlier]


@pytest.mark.parametrize(
    ("days_ago", "undone_days_ago"), [([8, 7, 0, -1], [7, 0]), ([30, 20, 10], [10]), ([35], [35]), ([36], [])]
)
def test_reversal_without_id_undoes_payers_last_week_or_else_last_payment(days_ago, undone_days_ago):
    reversal = ReportedReversal("R", "", NOW, Decimal(500), payer_number="0733000222", payer_name="John Otieno")
    others = [received(amount=Decimal(100)), received(payer_number="0700000333")]
    transactions = [received(days, payer_number="") for days in days_ago]
    assert reversal.find_reversed(others + transactions) == [
        received(days, payer_number="") for days in undone_days_ago
    ]


USED = {"payment_id": "payment"}
STATEMENT = {"source": "statement"}
LESS = {"amount": Decimal(100)}
UNREADABLE = {"amount": None}
MISSING = {"alarm": "missing"}
WITHOUT_DETAILS = {"currency": "", "occurred_at": None, "payer_name": "", "payer_number": ""}


@pytest.mark.parametrize(
    ("known", "reported", "result"),
    [
        ({}, {"currency": ""}, {}),
        ({}, {"currency": "XAF"}, UNREADABLE),
        ({}, LESS, UNREADABLE),
        (USED, LESS, USED),
        (STATEMENT, LESS, STATEMENT),
        ({}, STATEMENT | UNREADABLE, STATEMENT | UNREADABLE),
        (WITHOUT_DETAILS, STATEMENT, STATEMENT),
        (USED, STATEMENT | LESS, USED | STATEMENT | LESS | MISSING),
        (USED | {"source": "typed"}, UNREADABLE, USED),
        (USED | MISSING, STATEMENT, USED | STATEMENT),
        (USED | {"alarm": "reversed"}, STATEMENT, USED | STATEMENT | {"alarm": "reversed"}),
    ],
)
def test_statement_corrects_sms_but_second_sms_only_casts_doubt(known, reported, result):
    assert merge(received(**known), received(**reported)) == received(**result)


def step(key, before, after, sent_at):
    return BalanceChange(frozenset([Decimal(before)]), Decimal(after), sent_at, key)


def keys(steps):
    return [item.transaction_key for item in steps]


def test_balance_step_needs_balance_and_allows_fee_on_either_side():
    sms = "You have received UGX 100 from JANE. Fee: 5. ID: 17650000001."
    (with_balance,) = list_steps(scan(f"{sms} Balance: 500", "UGX"), NOW)
    assert with_balance.before == {400, 405}
    assert not list_steps(scan(sms, "UGX"), NOW)


def test_statement_verifies_all_its_steps_and_duplicate_sms_is_not_held():
    steps = [step("first", 0, 100, NOW), step("after a gap", 300, 400, NOW + 1)]
    balance = RunningBalance(waiting=list(steps))
    assert keys(balance.trust_balances(["first", "after a gap"])) == ["first", "after a gap"]
    balance.add(steps[-1:])
    assert not balance.waiting


def test_early_guess_or_old_confirmation_does_not_change_trusted_balance():
    balance = RunningBalance(trusted=step("first", 0, 100, NOW))
    assert keys(balance.add([step("guess", 100, 600, NOW - REORDERING_US - 1)])) == []
    assert keys(balance.add([step("old", 40, 50, NOW - DAY_US)])) == []
    assert keys(balance.trust_balances(["old"])) == ["old"]
    assert keys(balance.add([step("reordered", 100, 200, NOW - REORDERING_US)])) == ["reordered"]
    assert keys(balance.add([step("next", 200, 300, NOW)])) == ["next"]


@pytest.mark.parametrize(
    "change", [{"senders": ()}, {"senders": ("",)}, {"senders": ("a\nb",)}, {"confirms": True}, {"max_day": -1}]
)
def test_forwarder_rules_require_sender_and_caps_for_automatic_confirmation(change):
    valid = {"senders": ("M",), "max_payment": 0}
    ForwarderRules(**valid).check()
    with pytest.raises(InvalidField):
        ForwarderRules(**valid | change).check()
