"""Build an account's `Locale` from the language and time zone that its browser last reported."""

from __future__ import annotations

from datetime import UTC
from typing import TYPE_CHECKING
from zoneinfo import ZoneInfo

from cloudgrpc.core.accounts.locales import Locale

if TYPE_CHECKING:
    from datetime import tzinfo

    from cloudgrpc.gateway.meta.accounts.models import Account


def for_account(account: Account | None, default_zone: tzinfo) -> Locale:
    """Return an account's locale. Without an account, the language is unknown and the default zone is used."""
    if account is None:
        return Locale(language="", zone=default_zone)
    return Locale(account.language, get_zone(account.time_zone, default_zone))


def is_known_zone(name: str) -> bool:
    """Return whether this machine knows the named time zone, such as "Africa/Nairobi"."""
    return get_zone(name, default=UTC) is not UTC


def get_zone(name: str, default: tzinfo) -> tzinfo:
    """Return the named time zone, such as "Africa/Douala", or `default` if this machine doesn't know it."""
    if not name:
        return default
    try:
        return ZoneInfo(name)
    except KeyError, ValueError, OSError:
        return default
