"""Detect secrets that were copied from a template and never filled in, such as your_secure_admin_key_here.

Such a secret is long enough, but it's the first thing an attacker would try. This is a dictionary check: a placeholder
consists only of words that templates use, at least one of which prompts the reader to fill it in.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring import admin_warnings

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning

# Words used in English and French templates.
PROMPT_WORDS = "your|here|change|replace|insert|example|sample|placeholder|default|todo|votre|ici|changez|remplacez"
FILLER_WORDS = (
    "admin|cluster|digest|gateway|cloudgrpc|api|key|secret|password|token|string|value|secure|strong|long|random|super"
    "|very|own|new|a|the|this|me|it|in|to|with|before|production|goes|put|enter|please"
    "|cl[eé]|secr[eè]te|motdepasse|moi"
)

# A few trailing digits, as in changeme123, don't turn a placeholder into a secret.
TEMPLATE_PATTERN = re.compile(rf"(?:{PROMPT_WORDS}|{FILLER_WORDS})+\d{{0,6}}")

# A description in angle brackets, an unexpanded variable, or a run of the letter x.
BLANK_PATTERN = re.compile(r"<[^\W\d][\w -]*>|\$\{\w+\}|x[x_-]+")


def is_placeholder(secret: str) -> bool:
    lowered = secret.strip().lower()
    if BLANK_PATTERN.fullmatch(lowered):
        return True
    joined = re.sub(r"[\W_]", "", lowered)
    return bool(re.search(PROMPT_WORDS, joined) and TEMPLATE_PATTERN.fullmatch(joined))


def list_warnings(*, admin_key: str, cluster_secrets: Iterable[str], digest_key: str) -> list[AdminWarning]:
    """Return a warning for each of the server's own secrets that is a placeholder.

    Passwords for other services aren't checked: those services reject a placeholder, and that failure is reported.
    """
    results: list[AdminWarning] = []
    if is_placeholder(admin_key):
        results.append(admin_warnings.PlaceholderAdminKey())
    if any(is_placeholder(secret) for secret in cluster_secrets):
        results.append(admin_warnings.PlaceholderClusterSecret())
    if is_placeholder(digest_key):
        results.append(admin_warnings.PlaceholderDigestKey())
    return results
