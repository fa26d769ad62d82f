"""List each mobile network's payment SMS layouts, and match whole messages against them.

A layout fixes the position of each field, so text typed by the payer is never mistaken for the ID, amount or balance.
These layouts are trusted from the first payment. The server learns any other from the admin's confirmations (see
`sms_readings`), so a new wording doesn't need a template.

In a template, `{field}` is one of `_FIELDS`, `[text]` is optional, and `(one|other)` is a choice. Case, spaces, full
stops, commas and colons are ignored, because the networks aren't consistent about them. The message may end with an
advertisement.
"""

from __future__ import annotations

import functools
import re
from dataclasses import dataclass

from cloudgrpc.core.payments.statements import entries, wording
from cloudgrpc.core.payments.statements.amounts import MONEY, MONEY_WITH_CURRENCY
from cloudgrpc.core.payments.statements.dates import DATETIME

TEMPLATES = {
    "M-Pesa": (
        (
            "{id} Confirmed. You have received [a payment of] {amount} from {payer} on {time} "
            "New (M-PESA|business) balance is {balance}"
        ),
        (
            "{id} Confirmed. on {time} {amount} received from {payer}. [Account Number {note}] "
            "New (Account|Utility) balance is {balance}. [Transaction cost, {fee}]"
        ),
        (
            "{id} Confirmed. {amount} received from {payer} [for account {note}] on {time}. "
            "New (Account|Utility) balance is {balance}. [Transaction cost, {fee}]"
        ),
    ),
    "MTN MoMo": (
        (
            "Vous avez recu {amount} de {payer} sur votre compte Mobile Money [a] {time}. Message de l'expediteur: "
            "{note}. Votre nouveau solde [est de] {balance}. [Frais: {fee}.] [Financial] Transaction ID: {id}"
        ),
        (
            "Vous avez recu {amount} de {payer} le {time}. Transaction Id: {id}. Reference: {note}. Nouveau solde: "
            "{balance}"
        ),
        (
            "Vous avez recu un transfert de {amount} de {payer} le {time}. Reference: {note}. Nouveau solde: "
            "{balance}. ID de la transaction: {id}"
        ),
        (
            "[Yello.] You have received {amount} from {payer} on your mobile money account at {time}. "
            "Message from sender: {note}. [Your new balance: {balance}.] Financial Transaction Id: {id}"
        ),
        (
            "Payment received for {amount} from {payer} Current Balance: {balance}. [Available Balance: {money}.] "
            "Reference: {note}. Transaction ID: {id}. [(Transaction fee|Fee charged): {fee}]"
        ),
        (
            "You have received {amount} from {payer} (on|at) {time}. Fee: {fee}. (Reason|Message): {note}. "
            "New balance [is]: {balance}. [Transaction] ID: {id}"
        ),
        "You have received {amount} from {payer}. Your new MoMoPay balance: {balance}. Transaction ID: {id}",
    ),
    "Orange Money": (
        (
            "Transfert de {payer} vers {payee} reussi. [Details:] ID transaction: {id}, Montant Transaction: {amount}, "
            "Frais: {fee}, Commission: {money}, Montant Net: {money}, Nouveau Solde: {balance}"
        ),
        (
            "Successful transfer from {payer} to {payee}. Details: Transaction ID: {id}, Transaction amount: {amount}, "
            "Charges: {fee}, Commission: {money}, Net amount: {money}, New balance: {balance}"
        ),
        (
            "Depot effectue par {payer} to {payee}. Informations detaillees: Montant de transaction: {amount}, ID "
            "transaction: {id}, Frais: {fee}, Commission: {money}, Montant Net du Credit: {money}, Nouveau Solde: "
            "{balance}"
        ),
        (
            "Vous avez recu {amount} [Frais: (FCFA|{fee}), Taxe: (FCFA|{money})] du {payer}. Le solde de votre compte "
            "est de {balance} Trans ID: {id}"
        ),
    ),
    "Airtel Money": (
        "RECEIVED. TID {id}. {amount} from {payer} [reference {note}]. Bal {balance}. [Date {time}]",
        "TID: {id}. Received {amount} from {payer} on {time}. Bal: {balance} [Sender TID: {other_id}]",
        "You have received {amount} from [MPESA] {payer}. (TID|Txn ID): {id}. Fee: {fee}. Bal: {balance}",
    ),
    "Telecel Cash": (
        (
            "{id} Confirmed. You have received {amount} from [MTN MOBILE MONEY with transaction reference: Transfer "
            "From:] {payer} on {time}. Your Telecel Cash balance is {balance}. [Ref: {last_note}]"
        ),
    ),
    "Wave": ("Vous avez recu {amount} De {payer} {time} [Nouveau solde: {balance}] [+infos: {digits}] Avec WDF {id}",),
}

# Every free-text pattern has a bounded length, which keeps matching fast.
_FIELDS = {
    "id": rf"(?P<id>{wording.ID})",
    "other_id": rf"(?P<other_id>{wording.ID})",
    "amount": rf"(?P<amount>{MONEY_WITH_CURRENCY})",
    "balance": rf"(?P<balance>{MONEY})",
    "fee": rf"(?P<fee>{MONEY})",
    "money": MONEY,
    "digits": r"\d+",
    "time": rf"(?P<time>{DATETIME})",
    "payer": r"(?P<payer>[^:]{1,120}?)",
    "payee": r"\d{8,13}\b[^:]{0,80}?",
    "note": r"(?P<note>.{0,160}?)",
    "last_note": r"(?P<note>.{0,160})",
}
_SYNTAX = {"[": "(?:", "]": ")?", "(": "(?:", ")": ")", "|": "|"}
_TOKEN = re.compile(r"\{\w+\}|[][()|]|[\w'+-]+")
_GAP = r"[ .,:]{0,4}+"


@dataclass(frozen=True)
class PaymentSms:
    """The raw fields of a payment SMS with a known layout. Missing fields are empty."""

    network: str
    id: str
    amount: str
    payer: str
    other_id: str = ""
    balance: str = ""
    fee: str = ""
    time: str = ""
    note: str = ""
    advertisement: str = ""


def find(message: str) -> PaymentSms | None:
    """Return the fields of a simplified message, or None unless it unambiguously matches a known layout."""
    for network, pattern in _compile_patterns():
        if match := pattern.match(message):
            payment_sms = PaymentSms(network, **match.groupdict(""))
            return None if _is_suspicious(payment_sms) else payment_sms
    return None


def is_imitated(message: str) -> bool:
    """Return whether a simplified message matches a built-in layout but contains text that `find` doesn't trust."""
    return find(message) is None and any(pattern.match(message) for _, pattern in _compile_patterns())


def _is_suspicious(payment_sms: PaymentSms) -> bool:
    """Return whether the free text imitates the network's own fields, or casts doubt on the payment.

    If a payer's note imitates the rest of the layout, the real fields end up in `advertisement`.
    """
    free_text = f"{payment_sms.payer} | {payment_sms.note} | {payment_sms.advertisement}"
    if wording.LABELLED_ID.search(free_text) or wording.BALANCE.search(free_text):
        return True
    words = entries.normalise_words(f"{payment_sms.payer} {payment_sms.advertisement}")
    return wording.mentions_transaction(free_text) or bool(
        entries.FAILURE.search(words) or entries.REVERSAL.search(words)
    )


@functools.cache
def _compile_patterns() -> list[tuple[str, re.Pattern[str]]]:
    return [(network, _compile(template)) for network, templates in TEMPLATES.items() for template in templates]


def _compile(template: str) -> re.Pattern[str]:
    parts = []
    for token in _TOKEN.findall(template.lower()):
        if token in _SYNTAX:
            parts.append(_SYNTAX[token])
        elif token.startswith("{"):
            parts.append(_FIELDS[token.strip("{}")] + _GAP)
        else:
            parts.append(re.escape(token) + _GAP)
    return re.compile("".join(parts) + "(?P<advertisement>.*)")
