"""Recognize the addresses that lead to one mailbox."""

from __future__ import annotations

import hashlib

SAME_DOMAINS = {"googlemail.com": "gmail.com", "protonmail.com": "proton.me", "pm.me": "proton.me"}


def mailbox_digest(email: str) -> str:
    """Ignore dots, and all after a plus sign. At worst, that costs somebody the free storage, but never the account."""
    name, _, domain = email.lower().rpartition("@")
    mailbox = f"{name.partition('+')[0].replace('.', '')}@{SAME_DOMAINS.get(domain, domain)}"
    return hashlib.sha256(mailbox.encode()).hexdigest()
