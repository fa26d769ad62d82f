"""Run `cloudgrpc admin …`: the dashboard, a view such as --status, or a subcommand."""

from __future__ import annotations

import importlib
import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.flags import SUBCOMMANDS
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.admin.views import selection
from cloudgrpc.client.gateway_choice import validate_address
from cloudgrpc.client.terminal import render
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.errors import CloudError, Exit, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.session import Gateway
    from cloudgrpc.config import Config


def run(config: Config, args: argparse.Namespace) -> int:
    """Run the subcommand or view in `args`, or the dashboard by default. Return the exit code."""
    try:
        if args.words:
            return _run_subcommand(config, args)
        return _show_view(config, args) if selection.get_passed_flags(args) else _run_dashboard(config, args)
    except CloudError as error:
        render.print_failure(error)
        return error.exit_code


def _show_view(config: Config, args: argparse.Namespace) -> int:
    name = selection.choose_view(args)
    view = importlib.import_module(f"cloudgrpc.client.admin.views.{selection.VIEWS[name].module}")
    options = view.parse_options(args)
    with connect_to_gateway(config, args) as gateway:
        client = AdminClient(gateway, load_admin_key(config))
        # The options are already validated. Parse them again because relative times must use the cluster's clock.
        if args.since or args.until:
            options = view.parse_options(args, client.now())
        return view.show(client, options) or Exit.OK


def _run_dashboard(config: Config, args: argparse.Namespace) -> int:
    # The dashboard needs all three streams, because Textual reads keys from stdin and draws on stderr.
    if not all(stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr)):
        flags = ", ".join(f"--{name}" for name in selection.VIEWS)
        raise UsageWrong(reason=f"the dashboard requires a terminal; in scripts, use {flags} with --json")
    with connect_to_gateway(config, args) as gateway:
        client = AdminClient(gateway, load_admin_key(config))
        # Make a request first, so that errors such as a wrong key appear before the dashboard takes over the screen.
        client.status()
        from cloudgrpc.client.admin.dashboard import app

        app.run(client)
    return Exit.OK


def _run_subcommand(config: Config, args: argparse.Namespace) -> int:
    if selection.get_passed_flags(args):
        raise UsageWrong(
            reason="you can't combine a subcommand with a view; put the subcommand's options after its name"
        )
    options = parse_subcommand(args.words)
    options.settings = config
    options.invocation = args.invocation
    with connect_to_gateway(config, args) as gateway:
        with args.invocation.as_service():
            key = load_admin_key(config)
        return options.handler(AdminClient(gateway, key), options) or Exit.OK


def parse_subcommand(words: Sequence[str]) -> argparse.Namespace:
    """Parse a subcommand's arguments.

    To run the subcommand, call `options.handler(client, options)` on the result. The handler may return an exit code.

    Raises: UsageWrong; SystemExit for --help.
    """
    if words[0] not in SUBCOMMANDS:
        known = ", ".join({**selection.VIEWS, **SUBCOMMANDS})
        raise UsageWrong(reason=f"unknown subcommand {words[0]!r}; choose from: {known}")
    module = importlib.import_module(SUBCOMMANDS[words[0]])
    # A module defines its own `parse_arguments` function if it needs validation that its parser can't do.
    has_checks = hasattr(module, "parse_arguments")
    options: argparse.Namespace = (
        module.parse_arguments(words) if has_checks else module.build_parser(words[0]).parse_args(words[1:])
    )
    return options


def connect_to_gateway(config: Config, args: argparse.Namespace) -> Gateway:
    address = validate_address(args.gateway) if args.gateway else config.gateway_address
    # When running as root, don't leave any files in the service user's home folder.
    return connect(config, address, wants_system=args.tls, remembers=args.invocation.service_home is None)
