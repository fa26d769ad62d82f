"""Prove that a command can read the server's secrets, which means it could read every file anyway."""

from __future__ import annotations

import hmac


def for_export(digest_key: str) -> str:
    return hmac.digest(digest_key.encode(), b"cloudgrpc export", "sha256").hex()


def for_import(digest_key: str, user: str) -> bytes:
    return hmac.digest(digest_key.encode(), f"import:{user}".encode(), "sha256")
