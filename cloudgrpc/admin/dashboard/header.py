"""The first and last lines of the dashboard: cluster state, gateway, connection, warnings and keys. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.admin.dashboard.text import BAD, FAINT, GOOD, LABEL, STATES, WARN, fitted, lines
from cloudgrpc.admin.views import status_text
from cloudgrpc.terminal.render import printable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

# Text on a coloured background has this colour.
INK = "#10151f"

# A wider terminal explains the keys in more words.
WIDE_COLUMNS = 110

PAYMENTS_KEY = "p"

# Key, its meaning, and what wide terminals add to the meaning.
KEYS = [
    ("s", "Status", ""),
    ("u", "Users", ""),
    ("n", "Nodes", ""),
    ("d", "User", " details"),
    (PAYMENTS_KEY, "Payments", ""),
    ("e", "Events", ""),
    ("m", "Pause", ""),
    ("r", "Now", ": refresh"),
    ("?", "Help", ""),
    ("q", "Exit", ""),
]


class Link(Enum):
    """The state of the connection, with its name and colour.

    The dashboard's figures are current only while it is LIVE.
    """

    CONNECTING = ("connecting", WARN)
    LIVE = ("live", GOOD)
    LOST = ("reconnecting …", BAD)
    PAUSED = ("PAUSED", WARN)


@dataclass(frozen=True)
class Sight:
    """The data in the first line. `seen_at`: the time of the newest figures. `clock`: the current time."""

    address: str
    link: Link
    status: pb.SystemStatusResponse | None
    seen_at: str
    clock: str


def banner(sight: Sight, width: int) -> Text:
    """Return the first line: the cluster's state and the gateway at the left, connection and clock at the right.

    While the connection is lost or paused, the line also says how old the figures are.
    """
    left = Text()
    if sight.status is None:
        left.append(" CloudGrpc ", f"bold {INK} on {FAINT}")
    else:
        words, colour = STATES[status_text.state(sight.status)]
        left.append(f" {words} ", f"bold {INK} on {colour}")
    left.append(f" {sight.address}", "bold")
    if sight.status is not None:
        left.append(f"  {printable(sight.status.version)}  {printable(sight.status.mode)}", FAINT)
    words, colour = sight.link.value
    right = Text(words, f"bold {colour}")
    if sight.link in (Link.LOST, Link.PAUSED) and sight.seen_at:
        right.append(f" as of {sight.seen_at}", colour)
    right.append(f"  {sight.clock} ", FAINT)
    fitted(left, width - right.cell_len - 1)
    left.pad_right(max(1, width - left.cell_len - right.cell_len))
    return left + right


def keys(width: int, is_paused: bool, *, has_no_sales: bool = False) -> Text:
    """Return the last line of the dashboard: each key and its meaning."""
    gap = "   " if width >= WIDE_COLUMNS else " "
    line = Text()
    for key, words, more in KEYS:
        if key == PAYMENTS_KEY and has_no_sales:
            continue
        does = f"{words}{more}" if width >= WIDE_COLUMNS else words
        if key == "m" and is_paused:
            does = "Resume"
        line.append(gap if line else "")
        line.append(key, f"bold {WARN if key == 'm' and is_paused else LABEL}")
        line.append(f" {does}")
    return fitted(line, width)


def warnings(messages: Sequence[str], width: int, limit: int) -> Text:
    """Return the warnings in at most `limit` lines.

    If there are more, the last line ends with the number of the others.
    """
    each = [fitted(Text(f"! {printable(warning)}", WARN), width) for warning in messages]
    if len(each) > limit:
        more = f"  ({len(each) - limit} more: press ?)"
        each = [*each[: limit - 1], fitted(each[limit - 1], width - len(more)) + Text(more, FAINT)]
    return lines(each)
