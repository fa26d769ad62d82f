"""Ask Avahi for the `.local` name that it announces for this machine by multicast DNS."""

from __future__ import annotations

import json
import subprocess

SERVER = ("org.freedesktop.Avahi", "/", "org.freedesktop.Avahi.Server")
# In this state, Avahi has made sure that no other machine has its name.
RUNNING = "2"
TIMEOUT_S = 5


def announced_name() -> str:
    """Return the name, or "" if Avahi isn't running. It ends in a number if Avahi has seen a conflict."""
    return _ask("GetHostNameFqdn").lower() if _ask("GetState") == RUNNING else ""


def _ask(method: str) -> str:
    command = ["busctl", "--json=short", "--auto-start=no", "call", *SERVER, method]
    try:
        reply = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_S, check=True)  # noqa: S603
    except (OSError, subprocess.SubprocessError):
        return ""
    return str(json.loads(reply.stdout)["data"][0])
