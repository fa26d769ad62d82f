"""Choose a view from the `cloudgrpc admin` options, and reject options that it doesn't support. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse

# Options that always select a view, unlike --status and --user, which can also be filters for another view.
ALONE = ("payments", "users", "nodes", "events", "monitor")
FLAGS = (*ALONE, "status", "user", "search", "since", "until", "attention", "type", "lines", "json")


@dataclass(frozen=True)
class View:
    """The module that implements a view, and the options that the view accepts.

    The module defines two functions: `wanted(args)` parses the options, and `show(client, options)` prints the view.
    """

    module: str
    flags: frozenset[str]


VIEWS = {
    "status": View("status_view", frozenset({"json"})),
    "users": View("users_view", frozenset({"search", "json"})),
    "nodes": View("nodes_view", frozenset({"json"})),
    "user": View("user_view", frozenset({"json"})),
    "payments": View(
        "payment_view", frozenset({"status", "user", "since", "until", "attention", "search", "lines", "json"})
    ),
    "events": View("events_view", frozenset({"user", "since", "type", "lines", "json"})),
    "monitor": View("monitor_view", frozenset({"user", "since", "type", "json"})),
}


def given(args: argparse.Namespace) -> set[str]:
    """Return the names of the options that the user passed."""
    # Compare by identity, because the 0 in `-n 0` equals False.
    return {flag for flag in FLAGS if vars(args)[flag] is not None and vars(args)[flag] is not False}


def chosen(args: argparse.Namespace) -> str:
    """Return the name of the view that the options select. Raises: UsageWrong."""
    flags = given(args)
    name = _selected_view(flags)
    if name == "status" and args.status:
        raise UsageWrong(
            reason=(
                f"--status {args.status} filters payments, so it requires --payments; for cluster status, use --status "
                "on its own"
            )
        )
    if name == "payments" and args.status == "":
        raise UsageWrong(reason="with --payments, --status requires a payment status, such as completed")
    if foreign := sorted(flags - VIEWS[name].flags - {name}):
        raise UsageWrong(reason=f"--{name} can't be combined with --{', --'.join(foreign)}")
    return name


def _selected_view(flags: set[str]) -> str:
    found = [name for name in ALONE if name in flags] or [name for name in ("status", "user") if name in flags]
    if not found:
        raise UsageWrong(reason=f"choose a view: {', '.join(f'--{name}' for name in VIEWS)}")
    if len(found) > 1:
        raise UsageWrong(reason=f"choose only one view: --{', --'.join(found)}")
    return found[0]
