"""Choose a view from the `cloudgrpc admin` options, and reject options that it doesn't support. No I/O."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    import argparse

# Options that always select a view, unlike --status and --user, which can also be filters for another view.
VIEW_ONLY_FLAGS = ("payments", "users", "nodes", "events", "monitor")
FLAGS = (*VIEW_ONLY_FLAGS, "status", "user", "search", "since", "until", "paid", "attention", "type", "lines", "json")


@dataclass(frozen=True)
class AdminView:
    """The module that implements a view, and the options that the view accepts.

    The module defines `parse_options(args)`, and `show(client, options)`, which prints the view.
    """

    module: str
    flags: frozenset[str]


VIEWS = {
    "status": AdminView("status_view", frozenset({"json"})),
    "users": AdminView("users_view", frozenset({"search", "json"})),
    "nodes": AdminView("nodes_view", frozenset({"json"})),
    "user": AdminView("user_view", frozenset({"json"})),
    "payments": AdminView(
        "payment_view", frozenset({"status", "user", "since", "until", "paid", "attention", "search", "lines", "json"})
    ),
    "events": AdminView("events_view", frozenset({"user", "since", "type", "lines", "json"})),
    "monitor": AdminView("monitor_view", frozenset({"user", "since", "type", "json"})),
}


def get_passed_flags(args: argparse.Namespace) -> set[str]:
    """Return the names of the options that the user passed."""
    # Compare by identity, because the 0 in `-n 0` equals False.
    return {flag for flag in FLAGS if vars(args)[flag] is not None and vars(args)[flag] is not False}


def choose_view(args: argparse.Namespace) -> str:
    """Return the name of the view that the options select. Raises: UsageWrong."""
    flags = get_passed_flags(args)
    name = _find_view(flags)
    if name == "status" and args.status:
        raise UsageWrong(
            reason=(
                f"--status {args.status} filters payments, so it requires --payments; for cluster status, use --status "
                "on its own"
            )
        )
    if name == "payments" and args.status == "":
        raise UsageWrong(reason="with --payments, --status requires a payment status, such as completed")
    if unsupported := sorted(flags - VIEWS[name].flags - {name}):
        raise UsageWrong(reason=f"--{name} can't be combined with --{', --'.join(unsupported)}")
    return name


def _find_view(flags: set[str]) -> str:
    names = [name for name in VIEW_ONLY_FLAGS if name in flags] or [
        name for name in ("status", "user") if name in flags
    ]
    if not names:
        raise UsageWrong(reason=f"choose a view: {', '.join(f'--{name}' for name in VIEWS)}")
    if len(names) > 1:
        raise UsageWrong(reason=f"choose only one view: --{', --'.join(names)}")
    return names[0]
