"""Patterns for phrases that are common to the mobile networks' SMS messages, in English, French and Swahili.

The patterns match text returned by `entries.simplify`. Only the start of a message determines its direction, because
later words may be a note typed by the payer.
"""

from __future__ import annotations

import re

from cloudgrpc.core.payments.statements.amounts import MONEY, MONEY_WITH_CURRENCY
from cloudgrpc.core.payments.statements.dates import DATETIME
from cloudgrpc.core.payments.transaction_ids import ID_IN_SENTENCE

# An ID either contains a digit or has the length of an M-Pesa or Wave ID.
ID = (
    r"(?=[a-z_.-]{0,16}\d|t_|(?:[a-z]{10,11}|[a-z]{17})\b)(?!transaction|successful|financiere)"
    rf"(?=[\w.-]{{6}})(?i:{ID_IN_SENTENCE})"
)
_ID_LABEL = (
    r"(?:(?:id|identifiant|no)(?: de)?(?: la)? trans(?:action)?(?: financiere)?|(?:t|tx|txn|trx|trans)?id|ref"
    r"|muamala no|kumbukumbu(?: no)?|avec wdf)"
)
LABELLED_ID = re.compile(rf"(?<!external )(?<!external transaction )\b{_ID_LABEL}(?:[ :.]{{1,3}}|(?=\d{{9}}))({ID})")

# Matches an ID label followed by a statement row rather than by the SMS's own ID. A row starts with a date, or with its
# ID and a date, and no known SMS has either after the label.
ROW_AFTER_LABEL = re.compile(rf"\b{_ID_LABEL}[ :.]{{1,3}}(?={ID})(?:{ID}[ ,;|])?{DATETIME}")

# Text that can come before the sentence describing the transaction. MTN Rwanda wraps some messages in "*165*S*".
_CONFIRMED = r"(?:confirmed|confirme|imethibitishwa)\b"
_CONFIRMED_ID = re.compile(rf"\b{ID} {_CONFIRMED}")
_PREFACE = re.compile(
    r"(?:\*\d{3}\*(?:[a-z]\*)?)?(?:(?:y'?ello|dear customer|cher client)[.,! ]{0,2})?"
    rf"(?:(?P<confirmed>{ID}) {_CONFIRMED}|(?:tid|txid|trans\.? id)[: ]{{0,2}}(?P<labelled>{ID})(?:\*s\*)?"
    rf"|(?P<bare>[a-z0-9]{{11}})\.(?= (?:ksh|you have))|{_CONFIRMED})?[., ]{{0,2}}(?:on {DATETIME}[., ]{{0,2}})?"
)

# A number without a currency could be points or megabytes, so it only counts if the payer comes right after it.
_AMOUNT = rf"({MONEY_WITH_CURRENCY}|{MONEY}(?= (?:from|de|du)\b))"
RECEIVED = re.compile(
    r"(?:you have received(?: a payment of)?|(?:payment|cash in) received for|umepokea"
    rf"|received(?:\. ?tid ?\d+\.?)?|vous avez recu(?: un (?:transfert|paiement|depot) de)?) {_AMOUNT}"
    rf"|({MONEY}) received from|(?:transfert|paiement) de ({MONEY}) recu"
)
PAID_OUT = re.compile(
    r"(?:you(?: have)?(?: successfully)? (?:sent|paid|transferred|withdrawn|bought|purchased)"
    r"|your (?:payment|transfer) of|(?:payment|cash out) (?:made )?for|a transaction of|umetuma|umelipa"
    r"|(?:sent|paid|withdrawn?)(?=\. ?tid| [a-z]{3} ?\d)"
    r"|vous avez (?:envoye|paye|transfere|retire)|votre (?:transfert|paiement|retrait) de|une transaction de"
    r"|(?:transfert|paiement) effectue|retrait d'argent|le retrait de|paiement de .{1,60}? (?:reussi|en succes) par"
    rf"|(?:transfert|paiement) de {MONEY_WITH_CURRENCY} (?:vers|a)"
    rf"|{MONEY} (?:successfully )?(?:sent|paid|transferred) to)\b"
)
_OTHER_BEGINNING = re.compile(
    r"(?:failed(?! -?\d)|echec|sorry|desole|reversal of|annulation|vous avez|you have|successful transfer"
    r"|(?:transfert|paiement|payment|depot) (?:de|of|received|effectue)|(?:your|votre|la) transaction)\b"
)

# Orange Cameroon sends the same text to both parties, so only the numbers show the direction.
BETWEEN_NUMBERS = re.compile(
    r"(?:transfert de|successful transfer from|depot effectue par) (?P<payer>\d{8,13}\b.{0,80}?) (?:vers|to) "
    r"(?P<payee>\d{8,13})\b"
)
SUCCEEDED = re.compile(r"(?<!non )(?<!pas )\b(?:successful|reussi|effectue)\b")
RECIPIENT = re.compile(r"\b(?:vers|to) \d{8}")

PAYER = re.compile(
    r" ?(?:from|de|du|venant du|kutoka(?: kwa)?|,)? (.{1,80}?)"
    r"(?:\.| (?:on|at|le|sur|tarehe|new|current|nouveau|ref)\b|$)"
)
BALANCE = re.compile(
    r"\b(?:bal(?:ance)?|solde|salio)(?: (?:is|now|est|de|votre compte|courant|jipya|lako|la|m-pesa|ni)\b){0,4}"
    rf"[ :]{{0,3}}({MONEY})"
)
FEE = re.compile(
    rf"\b(?:fee|cost|charges?|tax|frais|ada)(?: (?:was|charged|d'envoi|s'elevaient a))?[ :,]{{0,3}}({MONEY})"
)
LABELLED_AMOUNT = re.compile(rf"\b(?:montant(?:(?: de)? transaction)?|transaction amount) ?: ?({MONEY})")
ANY_AMOUNT = re.compile(rf"(?<![\w.,])(?!(?:[a-z]{{1,3}} )?(?:\d{{8}}|\d+[-/:]\d)){MONEY_WITH_CURRENCY}")
REVERSED_ID = re.compile(rf"\btransaction ({ID})")
NOTE = re.compile(r"\b(?:reference|reason|motif|message(?: from sender| de l'expediteur)?) ?:")

# A line that starts like this is another field of the message above it.
FIELD = re.compile(
    r"(?:(?:your|votre|new|nouveau|current|available|financial|transaction|trans|m-pesa|account|utility) ){0,3}"
    rf"(?:{_ID_LABEL}|bal|balance|solde|fee|frais|cost|reference|reason|message|details|number)\b"
)


def find_leading_id(message: str) -> str:
    """Return the ID at the start of a message, or "". A payer can't have typed an ID in this position."""
    preface = _PREFACE.match(message)
    return preface[preface.lastgroup] if preface and preface.lastgroup else ""


def strip_preface(message: str) -> str:
    """Return a message without its leading greeting, ID and time, if it has any."""
    return _PREFACE.sub("", message, count=1)


def is_message_start(line: str) -> bool:
    preface = _PREFACE.match(line)
    if preface and preface.lastgroup in ("confirmed", "bare"):
        return True
    body = strip_preface(line)
    return any(pattern.match(body) for pattern in (RECEIVED, PAID_OUT, _OTHER_BEGINNING))


def ends_in_note(message: str) -> bool:
    """Return whether a partial message ends in the payer's note, with its ID or balance still to come."""
    note = NOTE.search(message)
    if note is None or find_leading_id(message) or LABELLED_ID.search(message, note.end()):
        return False
    return not (LABELLED_ID.search(message) and BALANCE.search(message))


def mentions_transaction(text: str) -> bool:
    """Return whether any part of the text looks like an incoming or outgoing payment."""
    if _CONFIRMED_ID.search(text):
        return True
    starts = [word.start() for word in re.finditer(r"\w+", text)]
    return any(pattern.match(text, start) for pattern in (RECEIVED, PAID_OUT, BETWEEN_NUMBERS) for start in starts)
