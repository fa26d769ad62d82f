"""Show a rejected setting's value in its error message, unless it may be secret."""

from __future__ import annotations

import json
import re

from cloudgrpc.base.languages import Phrase

MAX_SHOWN_CHARS = 200

# A password or token in a URL, which may have been pasted into a setting that isn't meant for secrets.
_CREDENTIALS = re.compile(r"://.*[@?]|:[^/\s]*@|password\s*=", re.DOTALL)


def add_rejected_value(reason: str, value: object) -> str:
    """Return the reason followed by the value in quotes. Don't call this for a secret setting."""
    text = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, default=str)
    shown = text if len(text) <= MAX_SHOWN_CHARS else f"{text[:MAX_SHOWN_CHARS]}…"
    if _CREDENTIALS.search(text[: 20 * MAX_SHOWN_CHARS]):
        return reason
    # A list's entries already have quotes. Escapes make invisible characters visible.
    if not isinstance(value, list | tuple | dict):
        shown = json.dumps(shown, ensure_ascii=False)
    escaped = "".join(char if char.isprintable() else json.dumps(char)[1:-1] for char in shown)
    return Phrase("{reason} (got {value})", reason=reason, value=escaped)
