"""Verify that a webhook request comes from Campay, by checking its HS256 JWT against the app's webhook key."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import jwt

if TYPE_CHECKING:
    from collections.abc import Mapping

# The only accepted algorithm. If the sender could choose, anyone could forge a signature by using "none", or an
# algorithm that treats our key as a public key.
ALGORITHM = "HS256"

# The block size of SHA-256.
BLOCK_BYTES = 64


def is_signed(signature: str, key: str) -> bool:
    """Return whether the signature was made with this key.

    Never raises: any problem, including an empty key, returns False. The comparison runs in constant time. The
    signature doesn't cover the request's parameters, so a valid signature proves nothing about them.
    """
    if not signature or not key:
        return False
    # `iat` and `nbf` come from another machine's clock, which may be slightly ahead of ours. The gateway doesn't expect
    # any particular audience, subject or ID.
    options: Any = dict.fromkeys(["verify_aud", "verify_iat", "verify_nbf", "verify_sub", "verify_jti"], False)
    try:
        jwt.decode(signature, _load_key(key), options=options)
    except jwt.PyJWTError, ValueError, TypeError, RecursionError:
        # A very deeply nested header raises RecursionError.
        return False
    return True


def sign_claims(claims: Mapping[str, object], key: str) -> str:
    """Sign claims the way Campay does. Used by the sandbox."""
    return jwt.encode(dict(claims), _load_key(key))


def _load_key(key: str) -> jwt.Key:
    """Pad the key with zeros. HMAC does the same, so the signature doesn't change.

    Campay chooses the key, and without padding PyJWT would warn about a short key on every call.
    """
    return jwt.Key.from_secret(key.encode().ljust(BLOCK_BYTES, b"\0"), ALGORITHM)
