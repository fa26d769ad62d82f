"""Identify the program behind a session. The shell and the library send this name, and the gateway recognises it."""

SHELL_PREFIX = "shell "

# The client name that the gateway gives an import session. A client that uses this name only restricts itself.
IMPORT_CLIENT = "cloudgrpc admin import"


def format_shell_name(version: str, host: str) -> str:
    return f"{SHELL_PREFIX}{version} on {host}"


def is_shell(client: str) -> bool:
    """Return whether the client name reported at sign-in belongs to the shell or the library."""
    return client.startswith(SHELL_PREFIX)
