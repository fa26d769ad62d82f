"""Recognise email addresses that deliver to the same mailbox."""

from __future__ import annotations

import hashlib

DOMAIN_ALIASES = {"googlemail.com": "gmail.com", "protonmail.com": "proton.me", "pm.me": "proton.me"}

# Providers that say they ignore dots. Everywhere else, j.oe and joe are different people.
DOMAINS_IGNORING_DOTS = {"gmail.com", "proton.me"}


def normalize_mailbox(email: str) -> str:
    """Return the canonical form shared by all of a mailbox's addresses, such as those with a +tag."""
    name, _, domain = email.lower().rpartition("@")
    name = name.partition("+")[0]
    domain = DOMAIN_ALIASES.get(domain, domain)
    return f"{name.replace('.', '') if domain in DOMAINS_IGNORING_DOTS else name}@{domain}"


def hash_mailbox(email: str) -> str:
    return hashlib.sha256(normalize_mailbox(email).encode()).hexdigest()


def hash_email(email: str) -> str:
    """Hash one exact address. Unlike `hash_mailbox`, this tells a mailbox's addresses apart."""
    return hashlib.sha256(email.encode()).hexdigest()
