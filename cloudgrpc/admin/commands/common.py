"""Functions that several admin subcommands use: common options, confirmation, and waiting with a progress line."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cloudgrpc.errors import CareLeft, TooMany, TooSlow, Unavailable
from cloudgrpc.terminal import render, terminal

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Sequence

    from cloudgrpc.admin.client import AdminClient

    # A handler returns the exit code, or None for success.
    Handler = Callable[[AdminClient, argparse.Namespace], int | None]

POLL_S = 1.0
# While waiting, ignore these errors: the gateway may be restarting, and the cluster continues its work.
AWAY = (Unavailable, TooSlow, TooMany)


def add_no_mail(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--no-mail", action="store_true", help="don't send an email notification")


def add_json(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--json", action="store_true", help="print as JSON")


def confirm_unless_yes(args: argparse.Namespace, lines: Sequence[str], question: str) -> bool:
    """Show `lines` and ask for confirmation, unless --yes is given. Return whether to continue.

    Raises: UsageWrong if there is neither --yes nor a terminal.
    """
    if args.yes:
        return True
    terminal.check_can_ask(args)
    for line in lines:
        print(render.printable(line))
    return terminal.confirm_change(question)


def print_status(line: str) -> None:
    """Print a line that may contain text from other users, without control characters."""
    print(render.printable(line))


def watch(look: Callable[[], str], what: str) -> None:
    """Poll the progress of work that the cluster does in the background, and show it until the work is finished.

    `look` returns the progress in words, or "" at the end. Ctrl-C stops only the waiting, and raises CareLeft, which
    says that the work named `what` continues. Other errors of `look` are raised, except those in AWAY.
    """
    line = terminal.ProgressLine()
    try:
        while words := _look_or_retry(look):
            line.tell(words)
            time.sleep(POLL_S)
    except KeyboardInterrupt:
        line.end()
        raise CareLeft(what=what) from None
    finally:
        line.end()


def _look_or_retry(look: Callable[[], str]) -> str:
    try:
        return look()
    except AWAY as error:
        return f"{error} Retrying…"
