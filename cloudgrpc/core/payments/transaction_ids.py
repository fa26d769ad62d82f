"""Extract the transaction ID from text that a customer types or pastes, and normalise it.

Mobile networks give each transfer an ID, which appears in the payer's SMS and in the payee's statement. Two IDs are the
same if their keys are equal. Only the ID is taken from an SMS, because anyone can forge a message.
"""

from __future__ import annotations

import re
import textwrap
import unicodedata
from typing import TYPE_CHECKING

from cloudgrpc.errors import TransactionIdUnclear

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

# The shortest known IDs have 8 characters. The longest are UUIDs, with 36.
MIN_KNOWN_ID_LENGTH = 8
MIN_KEY_LENGTH = 6
MAX_ID_LENGTH = 40

# The maximum group size when people type an ID with spaces.
MAX_GROUP_LENGTH = 4

# The length of a six-part SMS.
MAX_TEXT_LENGTH = 1000

# People confuse these letters with digits, so a variant of a used ID could otherwise pass for a new one.
LOOKALIKES = str.maketrans("OI", "01")

# An ID consists of letters and digits. Single dots, hyphens or underscores may join its parts.
ID = r"[A-Z0-9]+(?:[._-][A-Z0-9]+)*"

# Matches an ID inside a sentence. Mobile networks omit the space after a full stop, so a dot may be the end of the
# sentence. It only counts as part of the ID if what follows starts like a number, and never after a complete Orange ID
# or a long number.
ID_IN_SENTENCE = (
    r"(?>[A-Z]{2}[0-9]{6}\.[0-9]{4}\.(?:[0-9]{7,12}|[A-Z0-9]{6})|[0-9]{9,40}(?=\.)"
    r"|[A-Z0-9]{1,40}(?:(?:[_-]|\.(?=[A-Z]?[0-9]))[A-Z0-9]{1,40}){0,5})"
)

# M-Pesa and Wave IDs are drawn from both letters and digits, so some happen to have no digits.
MPESA_LETTERS = re.compile(r"(?!TRANSACTION|SUCCESSFUL)[A-Z]{10,11}")
WAVE_LETTERS = re.compile(r"T[A-Z]{16}")

# The following patterns find an ID by the words next to it. They match upper-case text without accents.
_AFTER_LABEL = rf"(?:[\s.:#]+|(?=[0-9]{{9}}))({ID_IN_SENTENCE})"

# For a payment to another network, Airtel Kenya also gives the ID that the payee sees.
PAYEE_ID = re.compile(rf"\b(?:RECEIVING\s+(?:TXN\s+ID|TID)|M-?PESA\s+ID){_AFTER_LABEL}")

# Ordered from most to least reliable.
LABELLED_IDS = (
    # M-Pesa: "SGH7K2LM9P Confirmed. Ksh100.00 sent to …". Airtel Kenya: "X4HEY21MH7L. Ksh 100 sent to …".
    re.compile(rf"\b({ID_IN_SENTENCE})(?:\s+(?:CONFIRMED|CONFIRME|IMETHIBITISHWA)\b|(?<=^\w{{11}})\.\s+KSH)"),
    # MTN: "Financial Transaction Id: 1234567890". Airtel: "Trans. ID: PP240101.1200.A12345", "TID 123456789012".
    re.compile(rf"(?<!EXTERNAL )\b(?:TRANSACTION|TRANS|TXN?|TRX|T|MUAMALA)[\s.]*(?:ID|NO|NUMBER){_AFTER_LABEL}"),
    # Orange and MTN: "ID de la transaction : PP240101.1200.A12345".
    re.compile(
        rf"\b(?:ID|IDENTIFIANT|NO|NUMERO)(?:\s+DE)?(?:\s+LA)?\s+TRANS(?:ACTION)?(?:\s+FINANCIERE)?{_AFTER_LABEL}"
    ),
    # Wave messages end with the ID, after "Avec WDF".
    re.compile(rf"\b(?:ID|WDF){_AFTER_LABEL}"),
    # A reference may also be the payer's own note, so it counts only if nothing better is found.
    re.compile(rf"\b(?:REF|REFERENCE|TRANSACTION|KUMBUKUMBU(?:\s+NO)?){_AFTER_LABEL}"),
)

# An amount with its currency, such as "KSH1000.00" or "15000FCFA", also mixes letters and digits.
AMOUNT = re.compile(r"[A-Z]{1,4}[0-9]{1,7}(\.[0-9]{1,2})?|[0-9.]+[A-Z]{1,4}")

# Some networks put no space between a value and the next label, as in "Solde:21500FID:19100000005Frais:0F".
_JOINED_LABEL = re.compile(
    r"(?<=[0-9A-Z]{2})(?=(?:Frais|Fee|Solde|Bal|Balance|Montant|Amount|Date|Ref) ?:|(?:Nouveau|New|Votre|Your) )"
    r"|(?<=[0-9]{9})(?=[A-Za-z]{3,12} ?:|[A-Z][a-z]{3})"
    r"|(?:(?<=[0-9])|(?<=[0-9]F)|(?<=CFA|XAF|XOF))(?=I[Dd] ?:)"
)


def separate_labels(message: str) -> str:
    return _JOINED_LABEL.sub(" ", message)


def make_key(text: str) -> str:
    """Normalise an ID to the key used for comparisons.

    The key ignores case, spaces, punctuation, lookalike characters and leading zeros (which spreadsheets drop).
    """
    letters_and_digits = re.sub(r"[^A-Z0-9]", "", _normalise(text))
    return letters_and_digits.translate(LOOKALIKES).lstrip("0")


def find_overlaps(claimed_keys: Collection[str], used_keys: Collection[str]) -> dict[str, str]:
    """Map each claimed key to a used key that it contains or is part of, omitting keys with no overlap.

    Searching a statement for part of an ID also finds the transaction, so a customer could be credited twice for one
    transfer by leaving out a character the second time. Two real IDs can also overlap, so this is only a warning.
    """
    # Searching one joined string is much faster than searching each used key. Keys never contain spaces.
    all_used = f" {' '.join(used_keys)} "
    overlapping = {}
    for claimed_key in claimed_keys:
        position = all_used.find(claimed_key)
        if position >= 0:
            start = all_used.rfind(" ", 0, position) + 1
            overlapping[claimed_key] = all_used[start : all_used.find(" ", position)]
        elif used_parts := [part for part in _iter_substrings(claimed_key) if part in used_keys]:
            overlapping[claimed_key] = used_parts[0]
    return overlapping


def _iter_substrings(whole_key: str) -> Iterator[str]:
    """Yield every substring of a key that is long enough to be a key itself."""
    for start in range(len(whole_key)):
        for end in range(start + MIN_KEY_LENGTH, len(whole_key) + 1):
            yield whole_key[start:end]


def has_usable_length(transaction_id: str) -> bool:
    return len(transaction_id) <= MAX_ID_LENGTH and len(make_key(transaction_id)) >= MIN_KEY_LENGTH


def find_possible_ids(text: str) -> list[str]:
    """Return the words in the text that look like IDs, excluding ordinary words and one-time codes."""
    words = re.findall(ID_IN_SENTENCE, _normalise(text))
    return [word for word in words if len(word) >= MIN_KNOWN_ID_LENGTH and _is_plausible(word, text)]


def extract_all(text: str) -> list[str]:
    """Return the upper-case IDs in text that a customer typed, or in an SMS that they pasted.

    There is normally one ID. A payment to another network may have two: the payee's, followed by the payer's.

    Raises: TransactionIdUnclear if the text has no ID, or several that are equally likely.
    """
    if len(text) > MAX_TEXT_LENGTH:
        raise TransactionIdUnclear
    plain = _normalise(separate_labels(text))
    payee_ids = [candidate for candidate in PAYEE_ID.findall(plain) if _is_plausible(candidate, text)]
    rest = PAYEE_ID.sub("", plain).strip()
    payer_ids = _find_ids_with_label(rest, text) or _parse_typed_id(rest) or _find_ids_without_label(rest, text)
    sides = [candidates for candidates in (payee_ids, payer_ids) if candidates]
    if not sides or any(len(set(map(make_key, candidates))) > 1 for candidates in sides):
        raise TransactionIdUnclear
    return [candidates[0] for candidates in sides]


def _normalise(text: str) -> str:
    """Convert text to upper case, and remove accents and invisible characters such as direction marks."""
    if text.isascii():
        return text.upper()
    decomposed = unicodedata.normalize("NFKD", text).upper()
    return "".join(letter for letter in decomposed if unicodedata.category(letter) not in {"Mn", "Cf"})


def _find_ids_with_label(plain: str, text: str) -> list[str]:
    """Return the IDs found by the most reliable pattern that matches."""
    for pattern in LABELLED_IDS:
        ids = [candidate for candidate in pattern.findall(plain) if _is_plausible(candidate, text)]
        if ids:
            return ids
    return []


def _parse_typed_id(plain: str) -> list[str]:
    """Return the whole text as a single ID, if it's an ID typed with or without spaces."""
    groups = plain.strip().rstrip(".").split()
    # Drop a word attached by a full stop, because a phone selects "17650000321.Nouveau" as one word when the customer
    # copies the ID.
    joined = re.sub(r"(?<=[0-9]{5})\.[A-Z]+$", "", "".join(groups))
    if _is_letters_only_id(joined):
        # Unlike words in a sentence, the groups in an ID are all the same length, except that the last may be shorter.
        is_grouped = groups == textwrap.wrap(joined, len(groups[0])) and len(groups[0]) <= MAX_GROUP_LENGTH
        return [joined] if len(groups) == 1 or is_grouped else []
    # In any other ID, few groups are all letters. If there are more such words, or longer ones, this is a sentence.
    words = [group for group in groups if group.isalpha()]
    is_sentence = len(words) > 2 or any(len(word) > MAX_GROUP_LENGTH for word in words)
    if is_sentence or not re.fullmatch(ID, joined) or not _is_code(joined):
        return []
    return [joined]


def _find_ids_without_label(plain: str, text: str) -> list[str]:
    """Return the words that look like IDs. Bare numbers are skipped: they could be phone numbers or balances."""
    words = [word for word in re.findall(ID_IN_SENTENCE, plain) if _is_plausible(word, text)]
    if text.isupper() or re.search("[0-9]", plain):
        # An SMS contains upper-case names, which can be the same length as an M-Pesa ID.
        words = [word for word in words if not MPESA_LETTERS.fullmatch(word)]
    return [word for word in words if re.search("[A-Z]", word) and not AMOUNT.fullmatch(word)]


def _is_plausible(candidate: str, text: str) -> bool:
    """Return whether a word in the text could be an ID. An ID with only letters must be in upper case."""
    return _is_code(candidate) or (_is_letters_only_id(candidate) and candidate in text)


def _is_code(candidate: str) -> bool:
    """Return whether a digit or Wave's "T_" prefix shows that this isn't an ordinary word."""
    return re.search(r"[0-9]|^T_", candidate) is not None and has_usable_length(candidate)


def _is_letters_only_id(candidate: str) -> bool:
    is_shaped = MPESA_LETTERS.fullmatch(candidate) or WAVE_LETTERS.fullmatch(candidate)
    return bool(is_shaped) and has_usable_length(candidate)
