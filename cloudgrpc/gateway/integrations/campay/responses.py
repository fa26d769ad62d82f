"""Parse Campay's responses, which may contain arbitrary JSON or none at all. This module does no I/O."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import ROUND_FLOOR, Decimal, InvalidOperation
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.payments import payment_ids
from cloudgrpc.core.payments.payment_states import CampayHistoryEntry, CampayRecord
from cloudgrpc.core.payments.phone import mask
from cloudgrpc.errors import AmountRefused, PaymentRefused, PaymentThrottled, PhoneWrong

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.errors import CloudError

WHOLE_AMOUNT = re.compile(r"([0-9]{1,15})(\.0+)?")
DECIMAL = re.compile(r"[0-9]{1,15}(\.[0-9]{1,20})?")
PROVIDERS = {"mtn": "mtn_momo", "orange": "orange_money"}
ERROR_CODE = re.compile(r"(?<![A-Za-z0-9])ER(101|102|201|301)(?![A-Za-z0-9])", re.IGNORECASE)

# A number with eight digits or more may be a phone number.
LONG_NUMBER = re.compile(r"\+?[0-9](?:[ .-]?[0-9]){7,}")

PAYMENT_ID = re.compile(r"(?<![\w-])[0-9a-f]{32}(?![\w-])")
# What precedes the payment ID in the descriptions that we send.
ID_PREFIX = ", payment "

RATE_LIMIT = re.compile(r"rate.?limit|too many|throttled", re.IGNORECASE)

# The strings that Campay sends for missing values.
NULL_STRINGS = frozenset({"none", "null"})

MAX_TEXT_LENGTH = 160

# Without this limit, 1e999999999 would be converted to an integer with a billion digits.
MAX_DIGITS = 15

MAX_DEPTH = 20

# Fields that may contain a message, in order of preference.
MESSAGE_FIELDS = ("message", "detail", "error", "reason", "non_field_errors")


@dataclass(frozen=True)
class CampayResponse:
    """An HTTP response. `body` is the parsed JSON, or None. `text` is the raw body, for use in messages."""

    status: int
    body: Any
    text: str


class NoCampayResponse(Exception):
    """Campay didn't respond. The message says why.

    `was_sent`: whether the request may have reached Campay.
    """

    def __init__(self, reason: str, *, was_sent: bool) -> None:
        super().__init__(reason)
        self.was_sent = was_sent


def parse_whole_xaf(value: object) -> int | None:
    """Parse a whole amount such as 10, 10.0, "10" or "10.00" as an integer. Return None for anything else."""
    match = WHOLE_AMOUNT.fullmatch(str(value).strip())
    return int(match[1]) if match else None


def parse_rounded_down(value: object) -> int | None:
    """Parse a number and round it down, or return None if it's invalid. Fees can leave a fraction in a balance."""
    try:
        amount = Decimal(str(value))
    except InvalidOperation:
        return None
    # `adjusted` is the power of ten. Without a limit, 1e999999999 would become an integer with a billion digits.
    if not amount.is_finite() or amount.adjusted() >= MAX_DIGITS:
        return None
    return int(amount.to_integral_value(ROUND_FLOOR))


def find_error_code(body: Any, text: str) -> str:
    """Return the first known Campay error code, such as ER101, or "" if there is none.

    The raw `text` is only searched if the response isn't JSON.
    """
    candidates = [text] if body is None else list(_iter_strings(body))
    for candidate in candidates:
        match = ERROR_CODE.search(candidate)
        if match:
            return match[0].upper()
    return ""


def to_error(code: str, message: str) -> CloudError:
    """Convert a Campay error code, or its message if there's no code, to one of our errors."""
    match code:
        case "ER101":
            return PhoneWrong(reason="Campay doesn't recognise this as a mobile number")
        case "ER102":
            return PhoneWrong(reason="Campay only supports MTN and Orange numbers")
        case "ER201":
            return AmountRefused(reason=message)
    if not code and RATE_LIMIT.search(message):
        return PaymentThrottled(reason=message)
    return PaymentRefused(reason=message)


def get_text(body: dict[str, Any], key: str) -> str:
    """Return a field as one printable line, or "" if Campay left it empty."""
    text = sanitise_text(str(body.get(key) or ""))
    return "" if text.lower() in NULL_STRINGS else text


def extract_message(body: Any, text: str, secrets: Iterable[str] = ()) -> str:
    """Return a response's message as one short printable line.

    Anything that could be a phone number is masked, and `secrets` are removed.
    """
    if isinstance(body, dict):
        candidates = [message for key in MESSAGE_FIELDS for message in _iter_strings(body.get(key))]
        message = next(iter(candidates), "") or next(_iter_strings(list(body.values())), "")
    elif body is not None:
        message = next(_iter_strings(body), "")
    else:
        # The response isn't JSON, so remove any HTML tags.
        message = re.sub(r"<[^>]*>", " ", text)
    return sanitise_text(message, secrets) or "no reason given"


def sanitise_text(text: str, secrets: Iterable[str] = ()) -> str:
    """Return the text as one short printable line, with `secrets` removed and phone numbers masked."""
    for secret in filter(None, secrets):
        text = text.replace(secret, "…")
    text = "".join(char if char.isprintable() else " " for char in text)
    text = LONG_NUMBER.sub(lambda number: mask(re.sub(r"[^0-9]", "", number[0])), text)
    return " ".join(text.split())[:MAX_TEXT_LENGTH].rstrip(". ")


def parse_reference(body: Any) -> str:
    """Return the new transaction's reference, or "" if the response doesn't have a usable one."""
    return _get_string(body, "reference") if isinstance(body, dict) else ""


def parse_record(body: Any) -> CampayRecord | None:
    """Parse a transaction record. Return None if the response isn't one."""
    if not isinstance(body, dict) or not _get_string(body, "reference") or not _get_string(body, "status"):
        return None
    # To Campay, the "operator" is the mobile network. This is the ID in its SMS to the payer.
    sms_transaction_id = _get_string(body, "operator_reference")
    return CampayRecord(
        reference=_get_string(body, "reference"),
        external_reference=_get_payment_id(body),
        amount_xaf=parse_whole_xaf(body.get("amount")),
        currency=_get_string(body, "currency"),
        status=_get_string(body, "status"),
        reason=get_text(body, "reason"),
        operator_reference="" if sms_transaction_id.lower() in NULL_STRINGS else sms_transaction_id.upper(),
        fee_cents=_parse_fee_cents(body),
    )


def parse_history(body: Any) -> list[dict[str, Any]] | None:
    """Return the entries in a history response, or None if the response isn't a history."""
    entries = body.get("data") if isinstance(body, dict) else None
    return [entry for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else None


def get_entry_reference(entry: dict[str, Any]) -> str:
    """Return the Campay reference of a history entry, or "" if it has none."""
    return _get_string(entry, "reference_uuid") or _get_string(entry, "reference")


def find_payment(entries: Iterable[dict[str, Any]], payment_id: str) -> str | None:
    """Return the reference of the transaction in Campay's history that matches our payment, or None.

    Look for the payment ID in `external_reference` first, then as a whole word in `description`.
    """
    # An empty ID would match every entry that has no external reference.
    if not payment_id:
        return None
    entries = list(entries)
    whole_word = re.compile(rf"(?<![\w-]){re.escape(payment_id)}(?![\w-])")
    by_external_reference = [entry for entry in entries if _get_payment_id(entry) == payment_id]
    # Campay's history doesn't always show the external reference, so our descriptions contain the ID too.
    by_description = [entry for entry in entries if whole_word.search(str(entry.get("description")))]
    for entry in by_external_reference + by_description:
        reference = get_entry_reference(entry)
        if reference:
            return reference
    return None


def parse_transactions(entries: Iterable[dict[str, Any]]) -> list[CampayHistoryEntry]:
    """Return every transaction in the history that has a reference."""
    transactions = []
    for entry in entries:
        if reference := get_entry_reference(entry):
            transaction = CampayHistoryEntry(
                reference,
                _find_our_payment_id(entry),
                parse_whole_xaf(entry.get("amount")),
                _get_string(entry, "status"),
                at=_parse_timestamp(_get_string(entry, "datetime")),
                phone=get_text(entry, "phone_number"),
                provider=PROVIDERS.get(_get_string(entry, "operator").lower(), ""),
                # Drop the payment ID that we append to our descriptions.
                description=sanitise_text(_get_string(entry, "description").partition(ID_PREFIX)[0]),
            )
            transactions.append(transaction)
    return transactions


def _get_payment_id(body: dict[str, Any]) -> str:
    """Return the transaction's external reference, converted to our payment ID format if it's a UUID."""
    return payment_ids.from_external_reference(_get_string(body, "external_reference"))


def _find_our_payment_id(entry: dict[str, Any]) -> str:
    """Return the payment ID in a history entry's external reference or description, or "" if it isn't our payment.

    Payouts and other shops on the same Campay account use UUIDs too, so one only counts if the description could be
    ours.
    """
    description = str(entry.get("description"))
    could_be_ours = ID_PREFIX in description or not get_text(entry, "description")
    # Someone else's UUID keeps its hyphens, so it won't match `PAYMENT_ID`.
    reference = _get_payment_id(entry) if could_be_ours else _get_string(entry, "external_reference")
    match = PAYMENT_ID.search(reference) or PAYMENT_ID.search(description)
    return match[0] if match else ""


def _parse_timestamp(text: str) -> int:
    """Parse a timestamp as microseconds since 1970, or 0 if it's invalid. Assume UTC if there's no time zone."""
    try:
        at = datetime.fromisoformat(text)
    except ValueError:
        return 0
    return max(0, int(at.replace(tzinfo=at.tzinfo or UTC).timestamp() * 1_000_000))


def _parse_fee_cents(body: dict[str, Any]) -> int | None:
    """Return the fee: the amount minus `app_amount`, the net amount that's added to the balance."""
    amount_xaf = parse_whole_xaf(body.get("amount"))
    net = DECIMAL.fullmatch(str(body.get("app_amount")))
    if amount_xaf is None or net is None:
        return None
    fee_cents = amount_xaf * 100 - round(Decimal(net[0]) * 100)
    return fee_cents if fee_cents >= 0 else None


def _get_string(body: dict[str, Any], key: str) -> str:
    """Return the field's value if it's a short printable string, or "" otherwise."""
    value = body.get(key)
    return value if isinstance(value, str) and value.isprintable() and len(value) <= MAX_TEXT_LENGTH else ""


def _iter_strings(body: Any, depth: int = 0) -> Iterator[str]:
    """Yield every string in the JSON, including keys, but skip values that mean "missing"."""
    if isinstance(body, str) and body.strip().lower() not in NULL_STRINGS:
        yield body
    elif isinstance(body, dict) and depth < MAX_DEPTH:
        for key, value in body.items():
            yield key
            yield from _iter_strings(value, depth + 1)
    elif isinstance(body, list) and depth < MAX_DEPTH:
        for value in body:
            yield from _iter_strings(value, depth + 1)
