"""Choose the language for a visitor without an account, using content negotiation (RFC 9110, section 12.5.4)."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.base import languages
from cloudgrpc.core.accounts.locales import Locale

if TYPE_CHECKING:
    from starlette.requests import Request

# An Accept-Language item: a language tag with an optional weight, such as "fr-CM;q=0.8".
WEIGHTED_TAG = re.compile(r"([a-z0-9-]+)(?:\s*;\s*q=([01](?:\.[0-9]*)?))?", re.IGNORECASE)

# Browsers only list a few languages. Anything beyond this length is ignored.
MAX_HEADER_CHARS = 500


def get_locale(request: Request) -> Locale:
    """Return the locale that the visitor selected, falling back to their browser's language."""
    chosen = [request.query_params.get("lang", ""), request.cookies.get("lang", "")]
    return Locale(languages.best_match(chosen) or get_browser_language(request))


def get_browser_language(request: Request) -> str:
    """Return the supported language that the browser ranks highest, falling back to English."""
    accepted = _parse_accept_language(request.headers.get("accept-language", ""))
    return languages.best_match(accepted) or languages.ENGLISH


def _parse_accept_language(header: str) -> list[str]:
    """Return the Accept-Language tags in order of preference. A weight of 0 excludes a language."""
    weights = {tag: float(weight or 1) for tag, weight in WEIGHTED_TAG.findall(header[:MAX_HEADER_CHARS])}
    accepted = [tag for tag, weight in weights.items() if weight > 0]
    return sorted(accepted, key=weights.__getitem__, reverse=True)
