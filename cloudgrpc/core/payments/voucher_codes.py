"""Write and read the codes of vouchers. They have 80 bits, and no letters that look like others."""

from __future__ import annotations

import hashlib
import unicodedata

LETTERS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
LENGTH = 16
GROUP = 4

# Operators name a voucher by so many characters of its digest.
ID_LENGTH = 12

_MISREAD = str.maketrans("OIL", "011")


def written(random_bytes: bytes) -> str:
    code = "".join(LETTERS[byte % len(LETTERS)] for byte in random_bytes[:LENGTH])
    return "-".join(code[start : start + GROUP] for start in range(0, LENGTH, GROUP))


def digest(typed: str) -> str:
    """Return the digest under which a code is stored. Case, spaces and dashes do not matter."""
    letters = "".join(filter(str.isalnum, unicodedata.normalize("NFKC", typed[:200]))).upper().translate(_MISREAD)
    return hashlib.sha256(letters.encode()).hexdigest()
