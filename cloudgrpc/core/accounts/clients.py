"""Identify the program behind a session. The shell and the library send this name, and the gateway recognises it."""

import re

SHELL_PREFIX = "shell "

# The client name that the gateway gives an import session. A client that uses this name only restricts itself.
IMPORT_CLIENT = "cloudgrpc admin import"


def format_shell_name(version: str, host: str) -> str:
    return f"{SHELL_PREFIX}{version} on {host}"


def parse_shell_version(client: str) -> str:
    """Return the version in a name from `format_shell_name`, or "" for another program's name."""
    match = re.match(rf"{SHELL_PREFIX}(\S+) on\b", client)
    return match[1] if match else ""


def is_shell(client: str) -> bool:
    """Return whether the client name reported at sign-in belongs to the shell or the library."""
    return client.startswith(SHELL_PREFIX)
