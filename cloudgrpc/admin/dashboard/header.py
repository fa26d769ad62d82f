"""The dashboard's header and footer: cluster state, gateway, connection, warnings and keys. No I/O."""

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

# The colour of text on a coloured background.
INK = "#10151f"

# The terminal width at which longer key descriptions are shown.
WIDE_COLUMNS = 110

PAYMENTS_KEY = "p"

# Each entry is (key, description, suffix for wide terminals).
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
    """The connection state, with its label and colour.

    The dashboard's data is only up to date while the state is LIVE.
    """

    CONNECTING = ("connecting", WARN)
    LIVE = ("live", GOOD)
    LOST = ("reconnecting …", BAD)
    PAUSED = ("PAUSED", WARN)


@dataclass(frozen=True)
class Sight:
    """The data shown in the header. `seen_at` is the time of the last update, and `clock` is the current time."""

    address: str
    link: Link
    status: pb.SystemStatusResponse | None
    seen_at: str
    clock: str


def banner(sight: Sight, width: int) -> Text:
    """Return the header: cluster state and gateway on the left, connection and clock on the right.

    While the connection is lost or paused, the header also shows when the data was last updated.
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
    """Return the footer, which lists the keyboard shortcuts."""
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
    """Return the warnings, using at most `limit` lines.

    If they don't all fit, the last line says how many more there are.
    """
    each = [fitted(Text(f"! {printable(warning)}", WARN), width) for warning in messages]
    if len(each) > limit:
        more = f"  ({len(each) - limit} more: press ?)"
        each = [*each[: limit - 1], fitted(each[limit - 1], width - len(more)) + Text(more, FAINT)]
    return lines(each)
