"""Ask the kernel which IP addresses this machine has, without sending any packets."""

from __future__ import annotations

import socket
from contextlib import suppress

# An address reserved for documentation. It's only used to select the default route, and nothing is sent to it.
ANY_OUTSIDE_ADDRESS = "192.0.2.1"


def get_own_address() -> str:
    """Return this machine's IPv4 address on its network, or "" if it isn't connected to one."""
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        # Connecting a datagram socket sends nothing. It only makes the system choose the local address.
        probe.connect((ANY_OUTSIDE_ADDRESS, 9))
        return str(probe.getsockname()[0])
    return ""


def is_own_address(host: str) -> bool:
    """Return whether `host` is one of this machine's IP addresses."""
    try:
        family, kind, *_, address = socket.getaddrinfo(host.strip("[]"), 0, flags=socket.AI_NUMERICHOST)[0]
        with socket.socket(family, kind) as probe:
            probe.bind(address)
    except OSError:
        return host == "localhost"
    return True
