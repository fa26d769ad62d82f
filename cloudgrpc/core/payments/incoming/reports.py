"""Reduce statement or SMS entries to what the server stores: incoming transactions and their reversals.

The admin's own spending and the text of the entries are discarded.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from dataclasses import dataclass
from datetime import UTC, time
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import DAY_US, SECOND_US
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming.transactions import MINUTE_US, Reversal, Source, Transaction
from cloudgrpc.core.payments.statements.entries import PENDING, REVERSAL, Kind, words_of

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from cloudgrpc.core.payments.statements.entries import Entry

FIELD_LETTERS = 60
MAX_NAMED_KEYS = 30


@dataclass(frozen=True)
class Report:
    """The data extracted from one pasted text, file or forwarded SMS."""

    transactions: list[Transaction]
    reversals: list[Reversal]
    # The time range that a statement covers, from the midnight before its first row to its last row. Empty for SMS
    # messages.
    period: range = range(0)
    # Keys that the statement lists as failed or cancelled, regardless of what an earlier report said.
    failed_keys: frozenset[str] = frozenset()

    def lacking(self, unchecked: Collection[Transaction], senders: Collection[str]) -> list[Transaction]:
        """Return the transactions in `unchecked` that should have appeared in the statement.

        `senders` are the SMS senders that reported some of the statement's rows. They show which of the admin's
        accounts the statement is for.
        """
        in_period = [one for one in unchecked if one.moment in self.period]
        if senders:
            return [one for one in in_period if one.sender in senders]
        networks = {one.network for one in self.transactions} - {""}
        return [one for one in in_period if not networks or one.network in networks]


def of_entries(entries: Sequence[Entry], now: int, utc_offset_s: int = 0) -> Report:
    """Build a report from entries whose local times have the given UTC offset."""
    offset_us = utc_offset_s * SECOND_US
    by_key: dict[str, list[Entry]] = defaultdict(list)
    for entry in entries:
        if entry.key and len(entry.transaction_id) <= transaction_ids.MAX_ID_LETTERS:
            by_key[entry.key].append(entry)

    received = {}
    for key, own in by_key.items():
        kinds = {entry.kind for entry in own}
        if Kind.RECEIVED in kinds and kinds.isdisjoint({Kind.FAILED, Kind.UNCLEAR}):
            received[key] = _transaction([entry for entry in own if entry.kind == Kind.RECEIVED], now, offset_us)

    undoing = [entry for entry in entries if entry.kind == Kind.REVERSAL or _takes_back(entry, received)]
    reversals = [_reversal(entry, now, offset_us) for entry in undoing]
    failed_keys = frozenset(key for key, own in by_key.items() if any(map(_has_failed_permanently, own)))
    return Report(list(received.values()), reversals, _period(entries, offset_us), failed_keys)


def _has_failed_permanently(entry: Entry) -> bool:
    """Return whether a row says that its money will never arrive.

    A failed reversal doesn't count, because it leaves the money in the account.
    """
    if not entry.is_row or entry.kind != Kind.FAILED:
        return False
    words = words_of(entry.text)
    return not PENDING.search(words) and not REVERSAL.search(words)


def _transaction(receipts: list[Entry], now: int, offset_us: int) -> Transaction:
    first = receipts[0]
    # Overlapping statements list a transaction twice, which is harmless as long as they agree.
    is_agreed = len({entry.amount for entry in receipts}) == 1
    return Transaction(
        transaction_key=first.key,
        transaction_id=_field(first.transaction_id),
        source=Source.STATEMENT if first.is_row else Source.SMS,
        amount=first.amount if is_agreed else None,
        currency=_field(first.currency),
        other_key=next(filter(_is_key, map(transaction_ids.key, first.other_ids)), ""),
        payer_number=_field(first.party_number),
        payer_name=_field(first.party_name),
        network=first.network,
        occurred_at=_moment(first, offset_us),
        created_at=now,
    )


def _takes_back(entry: Entry, received: dict[str, Transaction]) -> bool:
    """Return whether an entry is a debit that mentions an incoming payment and is too large to be its fee."""
    if entry.kind != Kind.PAID_OUT:
        return False
    amounts = [received[key].amount for key in {entry.key, *entry.named_keys} if key in received]
    return any(entry.amount is None or entry.amount >= amount for amount in amounts if amount is not None)


def _reversal(entry: Entry, now: int, offset_us: int) -> Reversal:
    named_ids = [entry.transaction_id, *entry.other_ids, *transaction_ids.possible_ids(entry.text)]
    keys = dict.fromkeys(map(transaction_ids.key, named_ids))
    named_keys = " ".join(list(filter(_is_key, keys))[:MAX_NAMED_KEYS])
    facts = f"{named_keys} {entry.amount} {entry.local_time}"
    reversal_id = hashlib.sha256(facts.encode()).hexdigest()

    has_time_of_day = entry.local_time is not None and entry.local_time.time() != time.min
    latest_at = (_moment(entry, offset_us) or now) + (MINUTE_US if has_time_of_day else DAY_US)
    if entry.other_ids:
        return Reversal(reversal_id, named_keys, latest_at)
    payer_number = _field(entry.party_number)
    return Reversal(reversal_id, named_keys, latest_at, entry.amount, payer_number, _field(entry.party_name))


def _period(entries: Sequence[Entry], offset_us: int) -> range:
    local_moments = list(filter(None, (_moment(entry, offset_us=0) for entry in entries if entry.is_row and entry.key)))
    if not local_moments:
        return range(0)
    midnight = min(local_moments) // DAY_US * DAY_US
    return range(midnight - offset_us, max(local_moments) - offset_us)


def _moment(entry: Entry, offset_us: int) -> int | None:
    if entry.local_time is None:
        return None
    # A date before 1970 would give a timestamp that is treated as missing, or that can't be displayed.
    return max(1, int(entry.local_time.replace(tzinfo=UTC).timestamp()) * SECOND_US - offset_us)


def _is_key(key: str) -> bool:
    return transaction_ids.MIN_KEY_LETTERS <= len(key) <= transaction_ids.MAX_ID_LETTERS


def _field(text: str) -> str:
    return "".join(filter(str.isprintable, text[:FIELD_LETTERS]))
