"""Helpers shared by the admin subcommands: common options, confirmation prompts and progress polling."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.errors import CareLeft, TooMany, TooSlow, Unavailable

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.admin.client import AdminClient

    # A handler returns the exit code, or None for success.
    Handler = Callable[[AdminClient, argparse.Namespace], int | None]

POLL_S = 1.0
# Errors to ignore while polling: the gateway may be restarting, and the cluster carries on with the task.
RETRYABLE_ERRORS = (Unavailable, TooSlow, TooMany)


def add_no_email(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--no-mail", action="store_true", help="don't send an email notification")


def add_json(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print as JSON")


def confirm_unless_yes(
    args: argparse.Namespace, lines: Sequence[str], question: str, *, warnings: Sequence[str] = ()
) -> bool:
    """Show `lines` and `warnings`, and ask for confirmation. Return whether to continue.

    --yes only answers the question. It skips `lines`, which repeat what the admin asked for, but `warnings` still go to
    stderr. Anything that the admin may not know, such as what will be lost, belongs in `warnings`.

    Raises: UsageWrong if there is neither --yes nor a terminal.
    """
    if args.yes:
        print_warnings(warnings)
        return True
    terminal.check_can_ask(args)
    for line in (*lines, *warnings):
        print_status(line)
    return terminal.confirm_change(question)


def print_warnings(lines: Sequence[str]) -> None:
    """Print to stderr, so that a script's JSON stays clean."""
    for line in lines:
        print(render.printable(line), file=sys.stderr)


def print_status(line: str) -> None:
    """Print a line that may contain other users' input, without its control characters."""
    print(render.printable(line))


def print_statuses(lines: Sequence[str]) -> None:
    for line in lines:
        print_status(line)


def watch(get_progress: Callable[[], str], what: str) -> None:
    """Poll a background task in the cluster and show its progress until it finishes.

    `get_progress` returns a progress message, or "" when the task is done. Its errors propagate, except those in
    `RETRYABLE_ERRORS`. Ctrl-C only stops the waiting: it raises CareLeft, which tells the user that the task named by
    `what` is still running.
    """
    line = terminal.ProgressLine()
    try:
        while progress := _poll_progress(get_progress):
            line.update(progress)
            time.sleep(POLL_S)
    except KeyboardInterrupt:
        line.end()
        raise CareLeft(what=what) from None
    finally:
        line.end()


def _poll_progress(get_progress: Callable[[], str]) -> str:
    try:
        return get_progress()
    except RETRYABLE_ERRORS as error:
        return f"{error} Retrying…"
