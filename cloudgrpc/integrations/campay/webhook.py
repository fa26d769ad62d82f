"""Verify that a webhook call comes from Campay: it carries an HS256 JWT that is signed with the app's webhook key."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import jwt

if TYPE_CHECKING:
    from collections.abc import Mapping

# No other algorithm is accepted. If the caller could choose it, anybody could sign: with "none", or with an algorithm
# that takes our key for a public key.
ALGORITHM = "HS256"

# This is the block size of SHA-256.
BLOCK_BYTES = 64


def is_signed(signature: str, key: str) -> bool:
    """Return whether the signature was made with this key. Every fault, also an empty key, is False and never raises.

    The comparison takes constant time. A valid signature proves nothing about the call's parameters, because it does
    not cover them.
    """
    if not signature or not key:
        return False
    # `iat` and `nbf` come from another machine's clock, which may run slightly ahead of ours. The gateway expects no
    # certain audience, subject or ID.
    options: Any = dict.fromkeys(["verify_aud", "verify_iat", "verify_nbf", "verify_sub", "verify_jti"], False)
    try:
        jwt.decode(signature, _padded(key), algorithms=[ALGORITHM], options=options)
    except (jwt.PyJWTError, ValueError, TypeError, RecursionError):
        # A header with endless nesting raises RecursionError.
        return False
    return True


def signature_of(claims: Mapping[str, object], key: str) -> str:
    """Sign claims as Campay does. The sandbox uses this."""
    return jwt.encode(dict(claims), _padded(key), algorithm=ALGORITHM)


def _padded(key: str) -> bytes:
    """Pad the key with zeros, which does not change the signature, because HMAC does the same.

    Campay chooses the key. PyJWT would warn at every call that a short one is too short.
    """
    return key.encode().ljust(BLOCK_BYTES, b"\0")
