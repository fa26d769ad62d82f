"""Tell the user which sync apps are still connected after their other sessions were signed out."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.client import account
from cloudgrpc.client.terminal import render
from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session


def print_remaining(session: Session) -> None:
    """List the apps on standard error, so that scripts read the same output with or without them."""
    try:
        apps = [key for key in account.list_keys(session).keys if key.for_device]
    except CloudError:
        # The command itself has succeeded. A closed account, for example, can't list its keys.
        return
    if apps:
        lines = [f"  {render.printable(app.name)}" for app in apps]
        advice = "To disconnect one, run: keys end NAME"
        print("These apps are still connected and can open your files:", *lines, advice, sep="\n", file=sys.stderr)
