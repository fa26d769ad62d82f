"""Generate and parse voucher codes. A code has 80 bits and avoids characters that are easily confused."""

from __future__ import annotations

import hashlib
import hmac
import unicodedata

ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
LENGTH = 16
GROUP_LENGTH = 4

# The length of the digest prefix that admins use to identify a voucher.
ID_LENGTH = 12

# A gift link has its code in the URL fragment. Browsers don't send the fragment, so the code never reaches a log, proxy
# or chat preview.
GIFT_PATH = "/gift#"

_LOOKALIKES = str.maketrans("OIL", "011")


def from_bytes(random_bytes: bytes) -> str:
    code = "".join(ALPHABET[byte % len(ALPHABET)] for byte in random_bytes[:LENGTH])
    return "-".join(code[start : start + GROUP_LENGTH] for start in range(0, LENGTH, GROUP_LENGTH))


def derive_gift_code(key: bytes, purchase_id: str) -> str:
    """Return the code for the gift that this payment bought. It can't be computed without `key`."""
    return from_bytes(hmac.digest(key, f"gift:{purchase_id}".encode(), "sha256"))


def hash_code(typed: str) -> str:
    """Return the digest that a code is stored under, ignoring case, spaces and dashes."""
    # People sometimes paste the whole gift link.
    code = typed.rpartition(GIFT_PATH)[2]
    letters = "".join(filter(str.isalnum, unicodedata.normalize("NFKC", code[:200]))).upper().translate(_LOOKALIKES)
    return hashlib.sha256(letters.encode()).hexdigest()
