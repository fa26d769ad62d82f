"""The entry point: run the role that the command line names, report any error and return the exit code.

`arguments` parses the command line, and `about` has the version, licences, completion and man page. This folder may
import any other, but a role's module is only imported when the role runs, which keeps --help fast.
"""

from __future__ import annotations

import gc
import importlib
import logging
import os
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc.base import deployment
from cloudgrpc.cli.arguments import MODULES, UTILITY_MODULES, parse_arguments
from cloudgrpc.client.terminal import streams
from cloudgrpc.client.terminal.home_paths import resolve_setting_path
from cloudgrpc.common import language
from cloudgrpc.common.language import translate, translate_advice
from cloudgrpc.common.system import executable
from cloudgrpc.common.system.invocation import Invocation
from cloudgrpc.errors import CloudError, Exit, OutputFailed, SystemUnsupported, Unexpected
from cloudgrpc.host.serve import container_user
from cloudgrpc.host.setup import service_user

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.config import Config, Key

WINDOWS_MODULES = {MODULES["shell"], MODULES["admin"], UTILITY_MODULES["version"], UTILITY_MODULES["completion"]}
# Roles that also work on the data folder of `serve`, using the settings stored in it.
SERVED_ROLES = frozenset({"serve", "export", "doctor", *MODULES}) - {"demo-cluster"}
SERVERS = (("serve",), ("gateway",), ("node",), ("demo-cluster",), ("pay", "sandbox"))

# A hidden role that only the gateway starts.
DECODER = "decode-previews"


def main(argv: Sequence[str] | None = None) -> NoReturn:
    """Prepare the process, run the role (the subcommand, such as `gateway`) and exit with its exit code."""
    # Disable garbage collection during imports. It would find nothing, and accounts for a seventh of import time.
    gc.disable()
    # No forked child uses gRPC, and its fork handlers sometimes crash one before it can start another program.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
    try:
        executable.prepare_process()
        # Run the preview decoder before reading any settings, so that its process never holds the secrets in them.
        if sys.argv[1:] == [DECODER]:
            _resume_gc()
            sys.exit(importlib.import_module("cloudgrpc.gateway.decoder.worker").run())
        sys.exit(_run_with_streams(sys.argv[1:] if argv is None else argv))
    except KeyboardInterrupt:
        # Ctrl-C was pressed before the role started.
        sys.exit(Exit.INTERRUPTED)
    finally:
        gc.enable()


def _run_with_streams(argv: Sequence[str]) -> int:
    """Call `run`, and also report a failure to write the final output or the --help text."""
    streams.prepare(is_server=any(tuple(argv[: len(words)]) == words for words in SERVERS))
    exit_code = Exit.OK
    try:
        try:
            exit_code = run(argv)
        finally:
            # Flushing may fail if the reading process has exited, or if the output is a server's log.
            with suppress(OSError):
                sys.stdout.flush()
    except OutputFailed as error:
        _print_error(error)
        return exit_code or error.exit_code
    return exit_code


def run(argv: Sequence[str]) -> int:
    """Run the role (the subcommand, such as `gateway` or `shell`) given in the arguments and return the exit code."""
    language.select(language.detect_command_language(argv))
    args = parse_arguments(argv)
    try:
        if sys.platform == "win32" and args.module not in WINDOWS_MODULES:
            raise SystemUnsupported(role=" ".join([args.role, *getattr(args, "words", [])[:1]]))
        # How the command was started. The defaults describe a run without sudo.
        args.invocation = Invocation()
        _enter_deployment(args)
        service_user.switch_to_owner(args, argv, partial(_find_data_folder, args))
        if args.role in UTILITY_MODULES:
            # Utilities such as `doctor` must work without valid settings, so they get a loader instead.
            return importlib.import_module(args.module).run(partial(_load_config, args), args) or Exit.OK
        config = _load_config(args)
        _set_up_log(config.logging.level)
        _set_up_grpc(args)
        role = importlib.import_module(args.module)
        _resume_gc()
        return role.run(config, args) or Exit.OK
    except CloudError as error:
        return _print_error(error)
    except KeyboardInterrupt:
        return Exit.INTERRUPTED
    except BrokenPipeError:
        # The program reading our output (such as `head`) has exited. Discard the rest, so that flushing can't fail.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return Exit.OK
    except Exception as error:
        # This is a bug. Log the traceback and show the user only a message.
        logging.getLogger(__name__).exception("%s failed unexpectedly", args.role)
        return _print_error(Unexpected(fault=f"{type(error).__name__}: {error}"))


def _enter_deployment(args: argparse.Namespace) -> None:
    """Drop root privileges in the container image, and select the `serve` data folder if the command uses it.

    `cloudgrpc serve` keeps its settings in its data folder. Other subcommands (`SERVED_ROLES`) use those settings too,
    unless the user names a settings file.
    """
    starts_serve = args.role == "serve" and not (args.check or args.replace_disk)
    if deployment.is_container():
        if starts_serve or args.role in {"gateway", "node"}:
            container_user.prepare_mounts_and_drop_root(has_disks=starts_serve)
        else:
            container_user.drop_root()
    if args.role == "serve":
        deployment.select_served_folder(args.data_dir, may_be_new=True)
    elif args.role in SERVED_ROLES and not (args.config or os.environ.get("CLOUDGRPC_CONFIG")):
        deployment.select_served_folder(args.data_dir, may_be_new=False)
    else:
        return
    is_server_specified = any(getattr(args, option, None) for option in ("data_dir", "gateway", "sources"))
    if args.role in deployment.SERVER_ROLES and not (starts_serve or is_server_specified):
        from cloudgrpc.host.serve import last_folder

        # The default data folder depends on the working directory, so the user may be in the wrong one.
        last_folder.report_if_elsewhere()


def _find_data_folder(args: argparse.Namespace) -> Path | None:
    """Return the command's data folder, or None if it depends on settings that can't be read."""
    if served_folder := deployment.get_serve_folder():
        return served_folder
    try:
        if chosen := args.data_dir or os.environ.get("CLOUDGRPC_DATA_FOLDER"):
            return Path(resolve_setting_path(chosen)).absolute()
        return _load_config(args, tolerated=[]).data_folder.absolute()
    except CloudError, OSError:
        return None


def _resume_gc() -> None:
    """Re-enable garbage collection, excluding all existing objects.

    Most of them were created by imports and live as long as the process, so scanning them would waste time.
    """
    if not gc.isenabled():
        gc.freeze()
        # A batch of small files creates thousands of short-lived objects. By default, Python would collect after every
        # 700.
        gc.set_threshold(20_000)
        gc.enable()


def _print_error(error: CloudError) -> int:
    """Print an error and its advice in the user's language, and return its exit code."""
    print(f"{translate(error)}\n{translate_advice(error)}", file=sys.stderr)
    return error.exit_code


def _load_config(args: argparse.Namespace, tolerated: list[str] | None = None) -> Config:
    """Load the settings and apply command-line overrides.

    Also sets `args.is_gateway_set` to whether they specify a gateway. If they don't, the shell uses the gateway from
    the last sign-in.

    `tolerated`: a list to collect settings errors in, for roles that must run regardless. If None, errors are raised.
    """
    from cloudgrpc import config
    from cloudgrpc.config import scopes

    served_folder = deployment.get_serve_folder()
    flags = _collect_setting_overrides(args, served_folder)
    path = vars(args).get("config") or (
        Path(os.environ["CLOUDGRPC_CONFIG"]) if os.environ.get("CLOUDGRPC_CONFIG") else None
    )
    # Clients read only the settings they need, as config.toml may belong to another project. None means all settings.
    scope = {MODULES["shell"]: scopes.SHELL, MODULES["admin"]: scopes.ADMIN}.get(args.module)
    given_keys: set[Key] = set()
    # Under sudo on an installed server, read the files with the service user's permissions instead of root's.
    with args.invocation.as_service():
        loaded = config.load(
            path, flags=flags, folder=served_folder, tolerated=tolerated, given=given_keys, scope=scope
        )
    args.is_gateway_set = bool(given_keys & {("gateway", "host"), ("gateway", "port")})
    return loaded


def _collect_setting_overrides(args: argparse.Namespace, served_folder: Path | None) -> dict[Key, object]:
    """Return the settings that the command line overrides, keyed by (section, name).

    `served_folder` is the data folder of `cloudgrpc serve`, or None if this command doesn't use one.
    """
    flags: dict[Key, object] = {}
    options = vars(args)
    if served_folder or args.data_dir:
        flags["data", "folder"] = str(served_folder) if served_folder else resolve_setting_path(args.data_dir)
    if options.get("log_level"):
        flags["logging", "level"] = args.log_level
    if options.get("ca"):
        flags["tls", "ca_file"] = resolve_setting_path(args.ca)
    if args.role == "gateway":
        flags |= {("gateway", key): options[key] for key in ("host", "port") if options[key] is not None}
    if args.role == "node" and "," in (args.gateway or ""):
        flags["node", "gateways"] = args.gateway
    elif args.role == "node" and args.gateway:
        # Without a colon, the whole value ends up in `port`, and is used as the host too.
        host, _, port = args.gateway.rpartition(":")
        # Clear any configured list of gateways, which would take priority over this address.
        flags |= {("gateway", "host"): host or port, ("gateway", "port"): port, ("node", "gateways"): ""}
    return flags


def _set_up_grpc(args: argparse.Namespace) -> None:
    """Choose which messages gRPC's C core writes to stderr.

    gRPC reads its environment variables only once, when a role imports it.
    """
    # A server would otherwise log every failed handshake, which anyone can cause. Clients explain their own failures.
    is_server = args.role in {"gateway", "node", "demo-cluster"}
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR" if is_server else "NONE")


def _set_up_log(level: str) -> None:
    logging.basicConfig(
        level=level.upper(),
        stream=sys.stderr,
        format="%(asctime)s %(levelname)-7s %(message)s",
        datefmt="%H:%M:%S",
    )
    # Debug messages from these libraries can contain query values, which may be secret.
    for library in ("asyncio", "fido2", "peewee", "peewee.pool", "grpc"):
        logging.getLogger(library).setLevel(max(logging.WARNING, logging.getLogger().level))
