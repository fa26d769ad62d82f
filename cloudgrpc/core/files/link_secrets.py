"""Protect public link tokens and passwords, so that the database alone isn't enough to open a link."""

from __future__ import annotations

import base64
import hashlib
import hmac
import unicodedata

from cryptography.hazmat.primitives.keywrap import InvalidUnwrap, aes_key_unwrap, aes_key_wrap

TOKEN_BYTES = 16


class LinkKey:
    """Encrypts tokens and signs cookies, using keys derived from the gateway's digest key."""

    def __init__(self, digest_key: str) -> None:
        self._sealing = hmac.digest(digest_key.encode(), b"link tokens", "sha256")
        self._signing = hmac.digest(digest_key.encode(), b"link visitors", "sha256")

    def encrypt_token(self, random_bytes: bytes) -> str:
        """Encrypt a token's random bytes for storage."""
        return aes_key_wrap(self._sealing, random_bytes).hex()

    def token(self, sealed: str) -> str:
        """Return the decrypted token, or "" if it was encrypted with a different key."""
        try:
            return base64.urlsafe_b64encode(aes_key_unwrap(self._sealing, bytes.fromhex(sealed))).decode().rstrip("=")
        except InvalidUnwrap, ValueError:
            return ""

    def make_review_token(self, link_id: str, until_at: int) -> str:
        """Return a token that lets an admin open a link. No other kind of token contains a dot."""
        return f"{link_id}.{until_at}.{self.sign('review', link_id, str(until_at))}"

    def parse_review_token(self, token: str) -> tuple[str, int]:
        """Return the link ID and expiry time from a `make_review_token`, or "" and 0 for any other token."""
        link_id, until_at, signature, *_ = f"{token}..".split(".")
        is_valid = hmac.compare_digest(signature.encode(), self.sign("review", link_id, until_at).encode())
        return (link_id, int(until_at)) if is_valid else ("", 0)

    def sign(self, *parts: str) -> str:
        return hmac.digest(self._signing, ascii(parts).encode(), "sha256").hex()


def hash_token(token: str) -> str:
    """Return the digest used to look up a link.

    The token has 128 random bits, so the hash doesn't need a key, and links keep working when keys change.
    """
    return hashlib.sha256(token.encode(errors="replace")).hexdigest()


def normalize_password(password: str) -> bytes:
    # Strip surrounding spaces, because phone keyboards add them.
    return unicodedata.normalize("NFKC", password).strip().encode()


def hash_password(password: str, salt: bytes) -> str:
    """Hash a password for storage. This takes 0.2 s and 16 MiB."""
    encoded = normalize_password(password)
    return f"scrypt:{salt.hex()}:{hashlib.scrypt(encoded, salt=salt, n=1 << 14, r=8, p=5, dklen=32).hex()}"


def verify_password(password: str, stored: str) -> bool:
    return hmac.compare_digest(hash_password(password, bytes.fromhex(stored.split(":")[1])), stored)
