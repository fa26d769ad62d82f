"""Tidy the settings that admins usually paste, before they're validated.

No library can do this, because what may be removed depends on the setting.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base.text.invisible_characters import clean_text, trim
from cloudgrpc.config.urls import clean_server_url

if TYPE_CHECKING:
    from collections.abc import Callable

# The function for each setting's value, or for each entry of its list.
CLEANERS: dict[tuple[str, str], Callable[[str], str]] = {
    ("web", "public_url"): clean_server_url,
    ("web", "other_urls"): clean_server_url,
    ("web", "security_contact"): trim,
    ("gateway", "trusted_proxies"): trim,
    # Only trimmed, because the issuer must match the provider's spelling exactly, including a final slash.
    ("oidc", "issuer"): trim,
    ("oidc", "client_id"): trim,
    ("oidc", "client_secret"): trim,
    ("sms", "url"): trim,
    ("sms", "token_url"): trim,
    ("alerts", "webhook_url"): trim,
    ("alerts", "ping_url"): trim,
    ("campay", "base_url"): trim,
    ("store", "endpoint"): trim,
    ("site", "terms_url"): trim,
}


def clean_value(section: str, key: str, value: object) -> object:
    """Return a setting's value without the mistakes that come from pasting. An invalid value stays invalid."""
    # Site text is often pasted from a word processor.
    if section == "site" and isinstance(value, str):
        value = clean_text(value)
    clean = CLEANERS.get((section, key))
    if clean is None:
        return value
    if isinstance(value, str) and key in {"other_urls", "trusted_proxies"}:
        value = _parse_list(trim(value), allow_commas=key == "trusted_proxies")
    if isinstance(value, list | tuple):
        return [clean(entry) if isinstance(entry, str) else entry for entry in value]
    return clean(value) if isinstance(value, str) else value


def _parse_list(text: str, *, allow_commas: bool) -> list[str] | str:
    """Parse a JSON list, or a comma-separated one if that's allowed. Return any other text unchanged."""
    with suppress(msgspec.DecodeError):
        return msgspec.json.decode(text, type=list[str])
    if allow_commas and not text.startswith("["):
        return [entry for entry in text.split(",") if trim(entry)]
    return text
