"""The dashboard's header and footer: cluster state, gateway, connection, warnings and keys. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING

from rich.text import Text

from cloudgrpc.client.admin.dashboard.text import BAD, FAINT, GOOD, LABEL, STATE_LABELS, WARN, join_lines, truncate
from cloudgrpc.client.admin.views import status_text
from cloudgrpc.client.terminal.render import printable

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb

# The colour of text on a coloured background.
BADGE_TEXT_COLOUR = "#10151f"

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
class HeaderData:
    """The data shown in the header. `seen_at` is the time of the last update, and `clock` is the current time."""

    address: str
    link: Link
    status: pb.SystemStatusResponse | None
    seen_at: str
    clock: str


def format_header(state: HeaderData, width: int) -> Text:
    """Return the header: cluster state and gateway on the left, connection and clock on the right.

    While the connection is lost or paused, the header also shows when the data was last updated.
    """
    left = Text()
    if state.status is None:
        left.append(" CloudGrpc ", f"bold {BADGE_TEXT_COLOUR} on {FAINT}")
    else:
        label, colour = STATE_LABELS[status_text.get_state(state.status)]
        if colour == GOOD and status_text.count_failed_disks(state.status):
            label, colour = "DISK PROBLEM", WARN
        left.append(f" {label} ", f"bold {BADGE_TEXT_COLOUR} on {colour}")
    left.append(f" {state.address}", "bold")
    if state.status is not None:
        left.append(f"  {printable(state.status.version)}  {printable(state.status.mode)}", FAINT)
    label, colour = state.link.value
    right = Text(label, f"bold {colour}")
    if state.link in (Link.LOST, Link.PAUSED) and state.seen_at:
        right.append(f" as of {state.seen_at}", colour)
    right.append(f"  {state.clock} ", FAINT)
    truncate(left, width - right.cell_len - 1)
    left.pad_right(max(1, width - left.cell_len - right.cell_len))
    return left + right


def format_footer(width: int, is_paused: bool, *, has_no_sales: bool = False) -> Text:
    """Return the footer, with as many keyboard shortcuts as fit. Help and Exit are always included."""
    keys = [entry for entry in KEYS if entry[0] != PAYMENTS_KEY or not has_no_sales]
    line = _format_keys(keys, is_paused=is_paused, is_wide=True)
    *optional_keys, help_key, exit_key = keys
    for count in reversed(range(len(optional_keys) + 1)):
        if line.cell_len <= width:
            break
        line = _format_keys([*optional_keys[:count], help_key, exit_key], is_paused=is_paused, is_wide=False)
    return truncate(line, width)


def _format_keys(keys: Sequence[tuple[str, str, str]], *, is_paused: bool, is_wide: bool) -> Text:
    gap = "   " if is_wide else " "
    line = Text()
    for key, label, suffix in keys:
        description = f"{label}{suffix}" if is_wide else label
        if key == "m" and is_paused:
            description = "Resume"
        line.append(gap if line else "")
        line.append(key, f"bold {WARN if key == 'm' and is_paused else LABEL}")
        line.append(f" {description}")
    return line


def format_warnings(messages: Sequence[str], width: int, limit: int) -> Text:
    """Return the warnings, using at most `limit` lines.

    If they don't all fit, the last line says how many more there are.
    """
    rows = [truncate(Text(f"! {printable(warning)}", WARN), width) for warning in messages]
    if len(rows) > limit:
        more = f"  ({len(rows) - limit} more: press ?)"
        rows = [*rows[: limit - 1], truncate(rows[limit - 1], width - len(more)) + Text(more, FAINT)]
    return join_lines(rows)
