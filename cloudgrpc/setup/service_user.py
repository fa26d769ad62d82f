"""Define where `setup` installs things, and run the program as the service user."""

from __future__ import annotations

import builtins
import importlib
import os
import sys
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cloudgrpc import deployment
from cloudgrpc.system.invocation import Invocation
from cloudgrpc.terminal import language
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterator, Sequence

USER = "cloudgrpc"
HOME = Path("/var/lib/cloudgrpc")
PROGRAM = Path("/opt/cloudgrpc/bin/cloudgrpc")

# A folder that exists on every machine managed by `setup`.
RECORDS = deployment.SETUP_RECORDS

# A variable in a node service's environment, set to "yes" or "no".
UPGRADES_VARIABLE = "NODE_UPGRADES"

ADMIN_ROLES = frozenset({"admin", "certs", "secrets", "doctor"})
HOME_VARIABLES = ("HOME", "XDG_STATE_HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME")

# Subcommands that use files specified by the admin, which may only be accessible to root (on a USB disk, for example).
ROOT_SUBCOMMANDS = frozenset({("secrets", "backup"), ("secrets", "restore"), ("secrets", "code"), ("admin", "import")})

INHERITED_VARIABLES = ("PATH", "LANG", "LC_ALL", "TERM", "COLORTERM", "NO_COLOR", "TZ")


def build_process_options() -> dict[str, Any]:
    """Return the `subprocess` arguments that start a program the same way the services do."""
    return {"user": USER, "group": USER, "extra_groups": [], "cwd": HOME, "env": _build_environment(), "umask": 0o077}


@contextmanager
def as_user() -> Iterator[None]:
    """Switch root's effective user and group to the service user, the owner of `HOME`, during the block.

    The service user can replace any path in `HOME` with a symlink, so root mustn't follow those paths with its own
    privileges. This is also how a local PostgreSQL identifies the user. Nothing happens if the caller isn't root or
    `HOME` doesn't exist.

    The home folder is switched too, because the service user can't enter root's home, and `~` must mean the same as it
    does for the services.
    """
    if sys.platform == "win32" or os.geteuid() or not HOME.is_dir():
        yield
        return
    language.preload()
    saved_variables = {name: os.environ.pop(name) for name in HOME_VARIABLES if name in os.environ}
    os.environ["HOME"] = str(HOME)
    os.setegid(HOME.stat().st_gid)
    os.seteuid(HOME.stat().st_uid)
    try:
        with _import_as_root():
            yield
    finally:
        os.seteuid(0)
        os.setegid(0)
        del os.environ["HOME"]
        os.environ.update(saved_variables)


@contextmanager
def _import_as_root() -> Iterator[None]:
    """Import modules with root privileges during the block.

    `setup` usually runs from the admin's home folder, which the service user can't enter. Any call might import a
    module from there, even if it's just a codec or part of `cryptography`.
    """
    original_import = builtins.__import__

    def import_as_root(*arguments: Any, **options: Any) -> Any:
        if sys.platform == "win32":
            return original_import(*arguments, **options)
        user_id = os.geteuid()
        os.seteuid(0)
        try:
            return original_import(*arguments, **options)
        finally:
            os.seteuid(user_id)

    builtins.__import__ = import_as_root
    try:
        yield
    finally:
        builtins.__import__ = original_import


def is_for_installed_server(args: argparse.Namespace) -> bool:
    """Return whether root ran a command on a machine managed by `setup`, without specifying another server."""
    if sys.platform == "win32":
        return False
    return os.geteuid() == 0 and _is_for_this_machine(args)


def _is_for_this_machine(args: argparse.Namespace) -> bool:
    is_elsewhere = args.config or args.data_dir or vars(args).get("gateway") or os.environ.get("CLOUDGRPC_CONFIG")
    return not is_elsewhere and os.access(RECORDS, os.F_OK) and os.access(PROGRAM, os.F_OK)


def rerun_as_user(args: argparse.Namespace, argv: Sequence[str]) -> None:
    """Rerun the command as the service user, if root ran it on a machine managed by `setup`.

    This lets `sudo cloudgrpc admin` find the server's settings and secrets without leaving root-owned files behind. On
    success, this never returns. It does nothing if the command specifies its own settings, data folder or gateway.
    Commands in `ROOT_SUBCOMMANDS` continue as root instead, with an `args.invocation` that switches the user.
    """
    if sys.platform == "win32":
        return
    if _is_for_this_machine(args) and not os.access(HOME, os.R_OK):
        _suggest_sudo()
    if not is_for_installed_server(args):
        return
    if (args.role, *vars(args).get("words", ())[:1]) in ROOT_SUBCOMMANDS:
        args.invocation = _enter_home()
        return
    import pwd

    if sys.stderr.isatty():
        print(tr("Running as user {user} in {folder}:", user=USER, folder=HOME), file=sys.stderr, flush=True)
    account = pwd.getpwnam(USER)
    os.chdir(HOME)
    os.setgroups([])
    os.setgid(account.pw_gid)
    os.setuid(account.pw_uid)
    os.execve(PROGRAM, [str(PROGRAM), *argv], _build_environment())  # noqa: S606 - our own program


def _enter_home() -> Invocation:
    """Switch to the services' folder and environment, and therefore their settings, but keep root privileges."""
    # Import the parsers now, as root. The settings are parsed later as the service user, who may not be allowed to read
    # this copy of the program.
    for parser in ("tomllib", "cloudgrpc.config.env_file"):
        importlib.import_module(parser)
    owner = (int(os.environ.get("SUDO_UID", "0")), int(os.environ.get("SUDO_GID", "0")))
    invocation = Invocation(Path.cwd(), as_user, HOME, owner)
    environment = _build_environment()
    del environment["SWITCHED_TO"]
    environment[deployment.STAYS_ROOT_VARIABLE] = "yes"
    os.environ.clear()
    os.environ.update(environment)
    os.chdir(HOME)
    return invocation


def _suggest_sudo() -> None:
    """Tell an unprivileged user that they need sudo to access the server on this machine."""
    advice = tr("To access the server on this machine, run the command with sudo.")
    print(advice, file=sys.stderr, flush=True)


def _build_environment() -> dict[str, str]:
    return {
        "HOME": str(HOME),
        "SWITCHED_TO": USER,
        **language.child_environment(),
        **{name: os.environ[name] for name in INHERITED_VARIABLES if name in os.environ},
    }
