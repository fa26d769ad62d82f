"""Choose the gateway that a client talks to."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.errors import LocalFile, UsageWrong

if TYPE_CHECKING:
    from cloudgrpc.client.session import SessionStore


def choose_address(store: SessionStore, default: str, *, is_terminal: bool) -> str:
    """Return the gateway to use when no flag or setting specifies one: normally the last one signed in to.

    A script that is signed in at the default gateway keeps using it. Signing in elsewhere must not redirect a nightly
    `sync --delete` to another server.
    """
    try:
        last = store.last_address() or default
        if last == default or is_terminal or not store.known(default):
            return last
    except LocalFile:
        # The commands that need a session report this error themselves.
        return default
    print(f"Using {default}. To use the gateway you last signed in to, add --gateway {last}", file=sys.stderr)  # noqa: T201
    return default


def validate_address(address: str, option: str = "--gateway") -> str:
    """Validate and return an address: HOST:PORT, or a comma-separated list of them. Raises: UsageWrong."""
    addresses = address.replace(", ", ",")
    for entry in addresses.split(","):
        host, _, port = entry.rpartition(":")
        if not host or not port.isdecimal() or not 1 <= int(port) <= 65535 or any(char.isspace() for char in entry):
            raise UsageWrong(reason=f"{option} must be HOST:PORT, not {entry or address!r}")
    return addresses
