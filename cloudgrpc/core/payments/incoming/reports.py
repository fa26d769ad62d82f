"""Reduce statement or SMS entries to what the server stores: incoming transactions and their reversals.

The admin's own spending is only used to find money that they sent back. The text of the entries is discarded.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from dataclasses import dataclass, field, replace
from datetime import UTC, time
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US, SECOND_US
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming.returns import OutgoingTransfer
from cloudgrpc.core.payments.incoming.transactions import (
    MINUTE_US,
    ReportedReversal,
    ReportedTransaction,
    TransactionSource,
)
from cloudgrpc.core.payments.statements import parties
from cloudgrpc.core.payments.statements.entries import PENDING, REVERSAL, StatementEntryKind, normalise_words

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from decimal import Decimal

    from cloudgrpc.core.payments.statements.entries import Entry
    from cloudgrpc.core.payments.statements.sms_readings import ScannedSms

MAX_FIELD_LENGTH = 60
MAX_NAMED_KEYS = 30


@dataclass(frozen=True)
class TransactionReport:
    """The data extracted from one pasted text, file or forwarded SMS."""

    transactions: list[ReportedTransaction]
    reversals: list[ReportedReversal]
    # The time range that a statement covers, from the midnight before its first row to its last row. Empty for SMS
    # messages.
    period: range = range(0)
    # Keys that the statement lists as failed or cancelled, regardless of what an earlier report said.
    failed_keys: frozenset[str] = frozenset()
    transfers: list[OutgoingTransfer] = field(default_factory=list)

    def find_missing(
        self, unchecked: Collection[ReportedTransaction], senders: Collection[str]
    ) -> list[ReportedTransaction]:
        """Return the transactions in `unchecked` that should have appeared in the statement.

        `senders` are the SMS senders that reported some of the statement's rows. They show which of the admin's
        accounts the statement is for.
        """
        in_period = [transaction for transaction in unchecked if transaction.moment in self.period]
        if senders:
            return [transaction for transaction in in_period if transaction.sender in senders]
        networks = {transaction.network for transaction in self.transactions} - {""}
        return [transaction for transaction in in_period if not networks or transaction.network in networks]


def from_entries(entries: Sequence[Entry], now: int, utc_offset_s: int = 0) -> TransactionReport:
    """Build a report from entries whose local times have the given UTC offset."""
    offset_us = utc_offset_s * SECOND_US
    by_key: dict[str, list[Entry]] = defaultdict(list)
    for entry in entries:
        if entry.key and len(entry.transaction_id) <= transaction_ids.MAX_ID_LENGTH:
            by_key[entry.key].append(entry)

    received = {}
    for key, group in by_key.items():
        kinds = {entry.kind for entry in group}
        if StatementEntryKind.RECEIVED in kinds and kinds.isdisjoint(
            {StatementEntryKind.FAILED, StatementEntryKind.UNCLEAR}
        ):
            received[key] = _build_transaction(
                [entry for entry in group if entry.kind == StatementEntryKind.RECEIVED], now, offset_us
            )

    reversing = [
        entry for entry in entries if entry.kind == StatementEntryKind.REVERSAL or _is_reversing_debit(entry, received)
    ]
    reversals = [_build_reversal(entry, now, offset_us) for entry in reversing]
    failed_keys = frozenset(key for key, group in by_key.items() if any(map(_has_failed_permanently, group)))
    # A debit with a payment's own ID is its fee or its reversal.
    debits = [entry for entry in entries if entry.kind == StatementEntryKind.PAID_OUT and entry.key not in received]
    transfers = [_build_transfer(entry, now, offset_us) for entry in debits]
    period = _compute_covered_period(entries, offset_us)
    return TransactionReport(list(received.values()), reversals, period, failed_keys, transfers)


def _build_transfer(entry: Entry, now: int, offset_us: int) -> OutgoingTransfer:
    numbers = [number for number in parties.find_numbers(entry.text) if transaction_ids.make_key(number) != entry.key]
    return OutgoingTransfer(
        frozenset() if entry.amount is None else frozenset([entry.amount, entry.amount + entry.fee]),
        _compute_latest_time(entry, now, offset_us),
        tuple(numbers),
        frozenset(normalise_words(entry.text).split()),
        is_spending=True,
    )


def parse_transfer_sms(sms: ScannedSms, sent_at: int, utc_offset_s: int) -> OutgoingTransfer:
    """Read a forwarded SMS that isn't a payment as money that the admin sent."""
    return OutgoingTransfer(
        frozenset(reading.amount + fee for reading in sms.readings for fee in (0, sms.fee)),
        max(sent_at, min(find_timestamp(sms.entry, utc_offset_s) or 0, sent_at + DAY_US)) + MINUTE_US,
        (sms.party_number,) if sms.party_number else (),
        frozenset(normalise_words(sms.entry.text).split()),
        is_spending=sms.entry.kind == StatementEntryKind.PAID_OUT,
        payee_number=sms.party_number,
        payee_name=sms.party_name,
    )


def parse_reversal_sms(sms: ScannedSms, amount: Decimal | None, now: int, utc_offset_s: int) -> ReportedReversal:
    name = sms.party_name or sms.entry.party_name
    entry = replace(sms.entry, amount=amount, party_number=sms.party_number, party_name=name)
    return _build_reversal(entry, now, utc_offset_s * SECOND_US)


def find_timestamp(entry: Entry, utc_offset_s: int) -> int | None:
    return _to_timestamp(entry, utc_offset_s * SECOND_US)


def find_other_key(entry: Entry) -> str:
    return next(filter(_is_key, map(transaction_ids.make_key, entry.other_ids)), "")


def _has_failed_permanently(entry: Entry) -> bool:
    """Return whether a row says that its money will never arrive.

    A failed reversal doesn't count, because it leaves the money in the account.
    """
    if not entry.is_row or entry.kind != StatementEntryKind.FAILED:
        return False
    words = normalise_words(entry.text)
    return not PENDING.search(words) and not REVERSAL.search(words)


def _build_transaction(receipts: list[Entry], now: int, offset_us: int) -> ReportedTransaction:
    first = receipts[0]
    # Overlapping statements list a transaction twice, which is harmless as long as they agree.
    amounts_agree = len({entry.amount for entry in receipts}) == 1
    return ReportedTransaction(
        transaction_key=first.key,
        transaction_id=clean_field(first.transaction_id),
        source=TransactionSource.STATEMENT if first.is_row else TransactionSource.SMS,
        amount=first.amount if amounts_agree else None,
        currency=clean_field(first.currency),
        other_key=find_other_key(first),
        payer_number=clean_field(first.party_number),
        payer_name=clean_field(first.party_name),
        network=first.network,
        occurred_at=_to_timestamp(first, offset_us),
        created_at=now,
    )


def _is_reversing_debit(entry: Entry, received: dict[str, ReportedTransaction]) -> bool:
    """Return whether an entry is a debit that mentions an incoming payment and is too large to be its fee."""
    if entry.kind != StatementEntryKind.PAID_OUT:
        return False
    amounts = [received[key].amount for key in {entry.key, *entry.named_keys} if key in received]
    return any(entry.amount is None or entry.amount >= amount for amount in amounts if amount is not None)


def _build_reversal(entry: Entry, now: int, offset_us: int) -> ReportedReversal:
    named_ids = [entry.transaction_id, *entry.other_ids, *transaction_ids.find_possible_ids(entry.text)]
    keys = dict.fromkeys(map(transaction_ids.make_key, named_ids))
    named_keys = " ".join(list(filter(_is_key, keys))[:MAX_NAMED_KEYS])
    facts = f"{named_keys} {entry.amount} {entry.local_time}"
    reversal_id = hashlib.sha256(facts.encode()).hexdigest()

    latest_at = _compute_latest_time(entry, now, offset_us)
    # The payer is only needed to find a transaction that the entry doesn't name.
    payer = ("", "") if entry.other_ids else (clean_field(entry.party_number), clean_field(entry.party_name))
    return ReportedReversal(reversal_id, named_keys, latest_at, entry.amount, *payer, created_at=now)


def _compute_latest_time(entry: Entry, now: int, offset_us: int) -> int:
    has_time_of_day = entry.local_time is not None and entry.local_time.time() != time.min
    return (_to_timestamp(entry, offset_us) or now) + (MINUTE_US if has_time_of_day else DAY_US)


def _compute_covered_period(entries: Sequence[Entry], offset_us: int) -> range:
    local_times = list(
        filter(None, (_to_timestamp(entry, offset_us=0) for entry in entries if entry.is_row and entry.key))
    )
    if not local_times:
        return range(0)
    midnight = min(local_times) // DAY_US * DAY_US
    return range(midnight - offset_us, max(local_times) - offset_us)


def _to_timestamp(entry: Entry, offset_us: int) -> int | None:
    if entry.local_time is None:
        return None
    # A date before 1970 would give a timestamp that is treated as missing, or that can't be displayed.
    return max(1, int(entry.local_time.replace(tzinfo=UTC).timestamp()) * SECOND_US - offset_us)


def _is_key(key: str) -> bool:
    return transaction_ids.MIN_KEY_LENGTH <= len(key) <= transaction_ids.MAX_ID_LENGTH


def clean_field(text: str) -> str:
    return "".join(filter(str.isprintable, text[:MAX_FIELD_LENGTH]))
