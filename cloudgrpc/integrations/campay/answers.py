"""Parse Campay's responses, which may contain arbitrary JSON or none at all. This module does no I/O."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import ROUND_FLOOR, Decimal, InvalidOperation
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.payments.payment_states import Listed, Record
from cloudgrpc.core.payments.phone import masked
from cloudgrpc.errors import AmountRefused, PaymentRefused, PaymentThrottled, PhoneWrong

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.errors import CloudError

WHOLE = re.compile(r"([0-9]{1,15})(\.0+)?")
DECIMAL = re.compile(r"[0-9]{1,15}(\.[0-9]{1,20})?")
PROVIDERS = {"mtn": "mtn_momo", "orange": "orange_money"}
CODE = re.compile(r"(?<![A-Za-z0-9])ER(101|102|201|301)(?![A-Za-z0-9])", re.IGNORECASE)

# A number with eight digits or more may be a phone number.
LONG_NUMBER = re.compile(r"\+?[0-9](?:[ .-]?[0-9]){7,}")

OUR_ID = re.compile(r"(?<![\w-])[0-9a-f]{32}(?![\w-])")
RATE_LIMIT = re.compile(r"rate.?limit|too many|throttled", re.IGNORECASE)

# The strings that Campay sends for missing values.
NOTHING = frozenset({"none", "null"})

LETTERS = 160

# Without this limit, 1e999999999 would be converted to an integer with a billion digits.
MAX_DIGITS = 15

MAX_DEPTH = 20

# Fields that may contain a message, in order of preference.
SAYING = ("message", "detail", "error", "reason", "non_field_errors")


@dataclass(frozen=True)
class Answer:
    """An HTTP response. `body` is the parsed JSON, or None. `text` is the raw body, for use in messages."""

    status: int
    body: Any
    text: str


class Unanswered(Exception):
    """Campay didn't respond. The message says why.

    `was_sent`: whether the request may have reached Campay.
    """

    def __init__(self, reason: str, *, was_sent: bool) -> None:
        super().__init__(reason)
        self.was_sent = was_sent


def whole_xaf(value: object) -> int | None:
    """Parse a whole amount such as 10, 10.0, "10" or "10.00" as an integer. Return None for anything else."""
    found = WHOLE.fullmatch(str(value).strip())
    return int(found[1]) if found else None


def floor_xaf(value: object) -> int | None:
    """Parse a balance, rounding down because fees can leave a fraction. Return None if it isn't a number."""
    try:
        amount = Decimal(str(value))
    except InvalidOperation:
        return None
    if not amount.is_finite() or amount.adjusted() >= MAX_DIGITS:
        return None
    return int(amount.to_integral_value(ROUND_FLOOR))


def error_code(body: Any, text: str) -> str:
    """Return ER101, ER102, ER201 or ER301 if it appears anywhere in the response, or "" otherwise."""
    for words in [*_strings(body), *([text] if body is None else [])]:
        found = CODE.search(words)
        if found:
            return found[0].upper()
    return ""


def refusal(code: str, saying: str) -> CloudError:
    """Convert a Campay error code, or its message if there's no code, to one of our errors."""
    match code:
        case "ER101":
            return PhoneWrong(reason="Campay doesn't recognise this as a mobile number")
        case "ER102":
            return PhoneWrong(reason="Campay only supports MTN and Orange numbers")
        case "ER201":
            return AmountRefused(reason=saying)
    if not code and RATE_LIMIT.search(saying):
        return PaymentThrottled(reason=saying)
    return PaymentRefused(reason=saying)


def text_in(body: dict[str, Any], key: str) -> str:
    """Return a field as one printable line, or "" if Campay left it empty."""
    words = printable(str(body.get(key) or ""))
    return "" if words.lower() in NOTHING else words


def saying(body: Any, text: str, secrets: Iterable[str] = ()) -> str:
    """Return a response's message as one short printable line.

    Anything that could be a phone number is masked, and `secrets` are removed.
    """
    if isinstance(body, dict):
        chosen = [words for key in SAYING for words in _strings(body.get(key))]
        words = next(iter(chosen), "") or next(_strings(list(body.values())), "")
    else:
        words = next(_strings(body), "") if body is not None else re.sub(r"<[^>]*>", " ", text)
    return printable(words, secrets) or "no reason given"


def printable(words: str, secrets: Iterable[str] = ()) -> str:
    """Return the text as one short printable line, with `secrets` removed and phone numbers masked."""
    for secret in filter(None, secrets):
        words = words.replace(secret, "…")
    words = "".join(letter if letter.isprintable() else " " for letter in words)
    words = LONG_NUMBER.sub(lambda number: masked(re.sub(r"[^0-9]", "", number[0])), words)
    return " ".join(words.split())[:LETTERS].rstrip(". ")


def reference_in(body: Any) -> str:
    """Return the new transaction's reference, or "" if the response doesn't have a usable one."""
    return _word(body, "reference") if isinstance(body, dict) else ""


def record_in(body: Any) -> Record | None:
    """Parse a transaction record. Return None if the response isn't one."""
    if not isinstance(body, dict) or not _word(body, "reference") or not _word(body, "status"):
        return None
    return Record(
        reference=_word(body, "reference"),
        external_reference=_word(body, "external_reference"),
        amount_xaf=whole_xaf(body.get("amount")),
        currency=_word(body, "currency"),
        status=_word(body, "status"),
        reason=text_in(body, "reason"),
        operator_reference="" if (sms_id := _word(body, "operator_reference")).lower() in NOTHING else sms_id.upper(),
        fee_cents=_fee_cents(body),
    )


def history_in(body: Any) -> list[dict[str, Any]] | None:
    """Return the entries in a history response, or None if the response isn't a history."""
    entries = body.get("data") if isinstance(body, dict) else None
    return [entry for entry in entries if isinstance(entry, dict)] if isinstance(entries, list) else None


def listed_reference(entry: dict[str, Any]) -> str:
    """Return the Campay reference of a history entry, or "" if it has none."""
    return _word(entry, "reference_uuid") or _word(entry, "reference")


def find_payment(entries: Iterable[dict[str, Any]], payment_id: str) -> str | None:
    """Return the reference of the transaction in Campay's history that matches our payment, or None.

    Look for the payment ID in `external_reference` first, then as a whole word in `description`.
    """
    # An empty ID would match every entry that has no external reference.
    if not payment_id:
        return None
    entries = list(entries)
    whole_word = re.compile(rf"(?<![\w-]){re.escape(payment_id)}(?![\w-])")
    by_external_reference = [entry for entry in entries if _word(entry, "external_reference") == payment_id]
    by_description = [entry for entry in entries if whole_word.search(str(entry.get("description")))]
    for entry in by_external_reference + by_description:
        reference = listed_reference(entry)
        if reference:
            return reference
    return None


def told_in(entries: Iterable[dict[str, Any]]) -> list[Listed]:
    """Return every transaction in the history that has a reference.

    Our payment ID is taken from `external_reference`, falling back to the description. It's "" if neither contains one.
    """
    transactions = []
    for entry in entries:
        ours = OUR_ID.search(_word(entry, "external_reference")) or OUR_ID.search(str(entry.get("description")))
        if reference := listed_reference(entry):
            listed = Listed(
                reference,
                ours[0] if ours else "",
                whole_xaf(entry.get("amount")),
                _word(entry, "status"),
                at=_moment(_word(entry, "datetime")),
                phone=text_in(entry, "phone_number"),
                provider=PROVIDERS.get(_word(entry, "operator").lower(), ""),
                description=printable(_word(entry, "description").partition(", payment ")[0]),
            )
            transactions.append(listed)
    return transactions


def _moment(text: str) -> int:
    """Parse a timestamp as microseconds since 1970, or 0 if it's invalid. Assume UTC if there's no time zone."""
    try:
        at = datetime.fromisoformat(text)
    except ValueError:
        return 0
    return max(0, int(at.replace(tzinfo=at.tzinfo or UTC).timestamp() * 1_000_000))


def _fee_cents(body: dict[str, Any]) -> int | None:
    """Return the fee: the amount minus `app_amount`, the net amount that's added to the balance."""
    amount_xaf = whole_xaf(body.get("amount"))
    net = DECIMAL.fullmatch(str(body.get("app_amount")))
    fee = amount_xaf * 100 - round(Decimal(net[0]) * 100) if amount_xaf is not None and net else -1
    return fee if fee >= 0 else None


def _word(body: dict[str, Any], key: str) -> str:
    """Return the field's value if it's a short printable string, or "" otherwise."""
    value = body.get(key)
    return value if isinstance(value, str) and value.isprintable() and len(value) <= LETTERS else ""


def _strings(body: Any, depth: int = 0) -> Iterator[str]:
    """Yield every string in the JSON, including keys, but skip values that mean "missing"."""
    if isinstance(body, str) and body.strip().lower() not in NOTHING:
        yield body
    elif isinstance(body, dict) and depth < MAX_DEPTH:
        for key, value in body.items():
            yield key
            yield from _strings(value, depth + 1)
    elif isinstance(body, list) and depth < MAX_DEPTH:
        for value in body:
            yield from _strings(value, depth + 1)
