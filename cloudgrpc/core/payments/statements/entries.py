"""Define a statement entry, and the English and French keywords that identify its kind.

The patterns match text returned by `normalise_words`: lower case, without accents or punctuation.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from decimal import Decimal
from enum import StrEnum
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import fold
from cloudgrpc.base.text.invisible_characters import clean_number
from cloudgrpc.core.payments import transaction_ids

if TYPE_CHECKING:
    from datetime import datetime

_WORD = re.compile(transaction_ids.ID_IN_SENTENCE, re.IGNORECASE)


class StatementEntryKind(StrEnum):
    RECEIVED = "received"
    PAID_OUT = "paid_out"
    # The transaction failed or is still pending.
    FAILED = "failed"
    # The entry reverses a transaction, or says that it was reversed.
    REVERSAL = "reversal"
    # The statement does not show whether the money has arrived.
    UNCLEAR = "unclear"


@dataclass(frozen=True)
class Entry:
    """A single statement row or message. Missing or ambiguous fields are "" or None."""

    line_number: int
    text: str
    transaction_id: str = ""
    kind: StatementEntryKind = StatementEntryKind.UNCLEAR
    # Unsigned, because `kind` gives the direction.
    amount: Decimal | None = None
    # An ISO code, or the name as written if it isn't recognised.
    currency: str = ""
    # IDs that the network gives alongside its own: the ID on the payer's network, or the ID of the reversed
    # transaction.
    other_ids: tuple[str, ...] = ()
    # The other party: the payer, or the recipient of an outgoing payment. Compare numbers with
    # `parties.is_same_number`.
    party_number: str = ""
    party_name: str = ""
    # A naive local time, or midnight if only the date is known.
    local_time: datetime | None = None
    # The balance after the transaction.
    balance: Decimal | None = None
    fee: Decimal = Decimal(0)
    network: str = ""
    # Whether the whole message is a payment SMS that matches one of the `layouts`.
    is_known_layout: bool = False
    # Whether the entry came from a table or PDF rather than an SMS.
    is_row: bool = False

    @property
    def key(self) -> str:
        return transaction_ids.make_key(self.transaction_id)

    @property
    def named_keys(self) -> set[str]:
        """The keys of every word in the text.

        They don't prove a payment, because a payer can type any ID as their reference.
        """
        return {self.key, *map(transaction_ids.make_key, _WORD.findall(self.text))} - {""}


SUCCESS = re.compile(
    r"completed?|success(ful(ly)?)?|succeeded|succes|reussie?|terminee?|effectuee?|validee?|executee?|confirmed"
    r"|confirmee?|approved|settled|paid|payee?|ok|(transaction )?success|ts"
)
FAILURE = re.compile(
    r"\b(fail(ed|ure)|unsuccessful|declined|rejected|cancell?ed|expired|pending|incomplete|not completed"
    r"|echec|echouee?|refusee?|rejetee?|annulee?|expiree?|en attente|en cours)\b"
)
# Both are subsets of `FAILURE`. A pending transaction may still succeed, and a cancelled one may have succeeded
# earlier.
PENDING = re.compile(r"\b(pending|incomplete|not completed|en attente|en cours)\b")
CANCELLED = re.compile(r"\b(cancell?ed|annulee?)\b")
REVERSAL = re.compile(r"\b(revers(al|ed)|refund(ed)?|rollback|chargeback|annulation|rembourse(ment|e)?)\b")
INCOMING = re.compile(
    r"\b(received?|recue?s?|credit|cr|paid in|money in|incoming|entrante?|encaissement"
    r"|(payment|pay bill|pay bill online|transfer) from|b2c transfer by)\b"
)
OUTGOING = re.compile(
    r"\b(sent|send|withdraw(al|n)?|out|debit|dr|outgoing|payout|disbursement|airtime|charge"
    r"|(paid|payment|pay bill|transfer) to|envoi|envoyee?|retrait|sortante?|sortie|decaissement|achat|vers)\b"
)

# M-Pesa records an overdraft as money paid in, under the ID of the payment that it covered.
LOAN = re.compile(r"\boverdraft\b")


def simplify(text: str) -> str:
    """Convert text to lower case, collapse whitespace, and remove accents and invisible characters."""
    visible = text if text.isascii() else clean_number(text)
    return " ".join(fold(visible).split())


def strip_account(details: str) -> str:
    """Remove the account number, which the payer typed, from an M-Pesa transaction description."""
    return re.split(r"(?i) acc\.", details)[0]


def normalise_words(text: str) -> str:
    return " ".join(re.findall(r"[^\W_]+", fold(text)))
