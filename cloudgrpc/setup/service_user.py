"""Say where `setup` puts things, and run the program as the user of its services."""

from __future__ import annotations

import os
import sys
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator, Sequence

USER = "cloudgrpc"
HOME = Path("/var/lib/cloudgrpc")
PROGRAM = Path("/opt/cloudgrpc/bin/cloudgrpc")

# This folder exists on a machine that `setup` manages.
RECORDS = Path("/etc/cloudgrpc/setup")

# In the environment of a node's service, this variable is "yes" or "no".
UPGRADES = "NODE_UPGRADES"

OPERATORS_ROLES = frozenset({"admin", "certs", "secrets", "doctor"})
PASSED_ON = ("PATH", "LANG", "LC_ALL", "TERM", "COLORTERM", "NO_COLOR", "TZ")


def process_options() -> dict[str, Any]:
    """Return the arguments with which `subprocess` starts a program as the services do."""
    return {"user": USER, "group": USER, "extra_groups": [], "cwd": HOME, "env": _environment(), "umask": 0o077}


@contextmanager
def as_user() -> Iterator[None]:
    """Let root open files and PostgreSQL as the owner of HOME, who decides where the names in it lead."""
    if sys.platform == "win32" or os.geteuid() or not HOME.is_dir():
        yield
        return
    os.setegid(HOME.stat().st_gid)
    os.seteuid(HOME.stat().st_uid)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def take_over(args: argparse.Namespace, argv: Sequence[str]) -> None:
    """Replace this process by one of that user, if root gives an operator's command on a machine of `setup`."""
    is_elsewhere = args.config or args.data_dir or vars(args).get("gateway") or os.environ.get("CLOUDGRPC_CONFIG")
    if sys.platform == "win32":
        return
    if is_elsewhere or os.geteuid() or not RECORDS.is_dir() or not PROGRAM.exists():
        return
    import pwd

    if sys.stderr.isatty():
        print(f"As the user {USER}, in {HOME}:", file=sys.stderr, flush=True)
    account = pwd.getpwnam(USER)
    os.chdir(HOME)
    os.setgroups([])
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)
    os.execve(PROGRAM, [str(PROGRAM), *argv], _environment())  # noqa: S606 - our own program


def _environment() -> dict[str, str]:
    return {
        "HOME": str(HOME),
        "SWITCHED_TO": USER,
        **{name: os.environ[name] for name in PASSED_ON if name in os.environ},
    }
