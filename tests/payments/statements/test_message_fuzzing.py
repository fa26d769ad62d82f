"""Fuzz mobile network messages and statements. No parser may crash, hang or read an outgoing payment as incoming."""

from __future__ import annotations

import contextlib
import time

import pytest

from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.statements import amounts
from cloudgrpc.core.payments.statements.entries import StatementEntryKind
from cloudgrpc.core.payments.statements.statement_parser import read_message, read_statement
from cloudgrpc.errors import TransactionIdUnclear
from support.clusters.acknowledged_files import seeded_rng
from support.payments.network_messages import OWN_NUMBERS, PAYMENTS, RECEIPTS, SAMPLES

pytestmark = pytest.mark.quick

STATEMENTS = [
    "ULTAB7Q290 2026-12-28 09:12:00 Customer Transfer to -\n0712***222 SHOP Completed -1,500.00 9,500.00",
    (
        "Receipt No.,Completion Time,Details,Transaction Status,Paid In,Withdrawn,Balance\n"
        'ULTAB7Q291,28-Dec-2026 09:12,Pay Bill to 888880 - SHOP,Completed,,"-1,500.00","9,500.00"'
    ),
    "Date;Heure;Référence;Statut;Débit;Crédit\n28/12/2026;09:12;PP261228.0912.B40592;Succès;-1.500;",
]
TEXTS = [*(sample.text() for sample in SAMPLES), *STATEMENTS * 8]

# The CSV tables are excluded, because losing a sign or moving a delimiter turns their rows into valid incoming
# payments.
OUTGOING_IDS = {"ULTAB7Q290", *(sample.transaction_id for sample in PAYMENTS)}
NOISE = [*" \n\r\t\0\f.,;:\"'-*/(019aF²٣ßİé\u200e\u202f\ufdfa", "99999999999999", "E+10", "PM"]

# Parsing a message takes about a millisecond. A regex with catastrophic backtracking takes far longer than this limit.
STALL_CPU_S = 0.5


def damage(text, random):
    """Return the text with a few short pieces removed, replaced or repeated."""
    for _ in range(random.randint(1, 4)):
        start = random.randint(0, len(text))
        end = start + random.choice([0, 1, 1, 2, 5, 20])
        piece = random.choice(["", random.choice(NOISE), text[start:end]])
        text = text[:start] + piece * random.choice([1, 1, 1, 2, 30, 300]) + text[end:]
    return text


def run_all_parsers(text, currency):
    started = time.thread_time()
    with contextlib.suppress(TransactionIdUnclear):
        transaction_ids.extract_all(text)
    amounts.parse_typed(text[-12:], currency)
    entries = [read_message(text, currency, OWN_NUMBERS), *read_statement(text, currency, OWN_NUMBERS)]
    return entries, time.thread_time() - started


@pytest.mark.lengthy
@pytest.mark.parametrize("rounds", [80, pytest.param(15_000, marks=[pytest.mark.soak, pytest.mark.timeout(3600)])])
def test_fuzzed_text_is_parsed_quickly_and_outgoing_never_becomes_incoming(rounds):
    random = seeded_rng()
    for _ in range(rounds):
        first, second = random.choices(TEXTS, k=2)
        receipt = random.choice(RECEIPTS).text()
        cut_off = receipt[: random.randint(0, len(receipt))]
        payment = random.choice(PAYMENTS)
        for text in (
            damage(first, random),
            f"{damage(first, random)}\n{second}",
            f"{cut_off}\n{payment.text()}",
            payment.text(**{random.choice(["name", "note"]): " ".join(cut_off.split())}),
        ):
            entries, cpu_s = run_all_parsers(text, payment.currency)
            # Try twice, because the first attempt may include regex compilation or garbage collection.
            assert cpu_s < STALL_CPU_S or run_all_parsers(text, payment.currency)[1] < STALL_CPU_S, repr(text)
            received_ids = {entry.transaction_id for entry in entries if entry.kind == StatementEntryKind.RECEIVED}
            assert not received_ids & OUTGOING_IDS, repr(text)
