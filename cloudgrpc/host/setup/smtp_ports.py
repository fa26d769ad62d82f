"""Find a mail server port that the hosting provider doesn't block.

Many providers block the standard ports to prevent spam, so mail relays also listen on alternative ports.
"""

from __future__ import annotations

import socket
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from cloudgrpc.common.language import tr
from cloudgrpc.config.settings import is_this_machine
from cloudgrpc.errors import SetupFailed

# The encryption method for each port, in order of preference.
SECURITY_BY_PORT = {465: "ssl", 587: "starttls", 2525: "starttls", 2465: "ssl", 2587: "starttls"}
PLAIN_PORT = 25
CONNECT_S = 6.0


def security_for_port(host: str, port: int) -> str:
    """Return the `[mail] security` value for a port. Only email that stays on this machine is unencrypted."""
    if port == PLAIN_PORT and is_this_machine(host):
        return "none"
    return SECURITY_BY_PORT.get(port, "starttls")


def find_reachable(host: str, port: int) -> int:
    """Return `port` if the mail server is reachable on it, or else the first open alternative port.

    A mail server on this machine isn't checked. Raises: SetupFailed.
    """
    if is_this_machine(host) or _is_open(host, port):
        return port
    others = [other for other in SECURITY_BY_PORT if other != port]
    print(
        tr(
            "Can't reach {host} on port {port}, which hosting providers often block. Trying other ports…",
            host=host,
            port=port,
        ),
        flush=True,
    )
    # A blocked port never responds, so try all ports concurrently.
    with ThreadPoolExecutor(len(others)) as pool:
        for other, is_open in zip(others, pool.map(partial(_is_open, host), others), strict=True):
            if is_open:
                print(tr("Port {port} is open and will be used instead.", port=other))
                return other
    tried = ", ".join(map(str, [port, *others]))
    raise SetupFailed(
        reason=tr(
            "can't reach {host} on ports {ports}; ask your hosting provider to unblock outgoing email, or use a relay "
            "that supports port 2525 or 2465",
            host=host,
            ports=tried,
        )
    )


def _is_open(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), CONNECT_S).close()
    except socket.gaierror, UnicodeError:
        raise SetupFailed(reason=tr("couldn't find the mail server {host}; check the hostname", host=host)) from None
    except OSError:
        return False
    return True
