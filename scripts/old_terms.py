"""Find terms in messages that we've replaced with standard ones, so that they don't come back."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from messages import MessageOccurrence

# Only terms that are always wrong belong here. Words such as "box" and "line" also have ordinary meanings.
REPLACEMENTS = {
    "operators?": '"admin" or "mobile network"',
    "equal cop(y|ies)": '"duplicates"',
    "older versions": '"previous versions"',
    "side files?": '"sidecar file"',
    "places? to pay": '"payment number"',
    "buyers?": '"customer"',
    "upkeep": '"maintenance"',
    "whole backups?": '"full backup"',
    "somebody": '"someone"',
    "anybody": '"anyone"',
    # "A mail server" is standard English.
    "a mail(?! (server|service|provider|relay|account|app|client))|mails|e-mails?": '"email"',
}

# Released names keep their spelling.
CODE = re.compile(
    r"""
    `[^`]*` | <code>.*?</code>
    | \{[^{}]*\} | </?\w+>                      # placeholders and tags
    | (?<!\w)--[\w-]+                           # flags
    | \[\w+\]                                   # sections of the settings
    | \b\w+(?:[_./=]\w+)+                       # settings, variables, event types and paths
    | \bcloudgrpc(?:[ ]admin|[ ]shell)?[ ][\w-]+  # commands
    """,
    re.VERBOSE,
)


def find_faults(sources: Iterable[MessageOccurrence]) -> Iterator[str]:
    """Yield a line for each old term in a message."""
    for source in dict.fromkeys(sources):
        prose = CODE.sub("…", f"{source.english}\n{source.plural}")
        for term, replacement in REPLACEMENTS.items():
            if match := re.search(rf"\b(?:{term})\b", prose, re.IGNORECASE):
                yield f'{source.path}: use {replacement} instead of "{match[0]}" in {source.english!r}'
