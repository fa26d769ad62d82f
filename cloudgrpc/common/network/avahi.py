"""Ask Avahi which `.local` hostname it announces for this machine over multicast DNS."""

from __future__ import annotations

import json
import subprocess

SERVER = ("org.freedesktop.Avahi", "/", "org.freedesktop.Avahi.Server")
# The state in which Avahi has confirmed that no other machine uses its hostname.
RUNNING = "2"
TIMEOUT_S = 5


def get_hostname() -> str:
    """Return the hostname, or "" if Avahi isn't running. It ends in a number if Avahi detected a conflict."""
    return _call_method("GetHostNameFqdn").lower() if _call_method("GetState") == RUNNING else ""


def _call_method(method: str) -> str:
    command = ["busctl", "--json=short", "--auto-start=no", "call", *SERVER, method]
    try:
        reply = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_S, check=True)  # noqa: S603
    except OSError, subprocess.SubprocessError:
        return ""
    return str(json.loads(reply.stdout)["data"][0])
