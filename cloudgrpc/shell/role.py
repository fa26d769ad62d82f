"""Start the shell: a single command from the command line, a script from stdin, or an interactive prompt."""

from __future__ import annotations

import signal
import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.access_key import given_key
from cloudgrpc.client.gateway_choice import gateway_address, usual_address
from cloudgrpc.client.session import Gateway, SessionStore, config_folder
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.errors import (
    Exit,
)
from cloudgrpc.shell.shell import Shell
from cloudgrpc.system import console
from cloudgrpc.system.executable import once
from cloudgrpc.text import text_files

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config


def run(config: Config, args: argparse.Namespace) -> int:
    """Run `args.words` as one command. Without words, run a script from stdin or the prompt. Return the exit code."""
    for number in console.ENDING_SIGNALS:
        signal.signal(number, once(_end_on_signal))
    store = SessionStore(config_folder().absolute())
    address = gateway_address(args.gateway) if args.gateway else config.gateway_address
    key = given_key(getattr(args, "key_file", None))
    # A sign-in elsewhere must not send the key to that gateway.
    if not args.gateway and not args.is_gateway_set and not key:
        address = usual_address(store, address, is_terminal=sys.stdin.isatty())
    # `gateways` makes no call, and must also work for a gateway to which no connection is allowed.
    is_offline = args.words[:1] == ["gateways"]
    with Gateway(address) if is_offline else connect(config, address, wants_system=args.tls) as gateway:
        shell = Shell(gateway, store, key)
        if args.words:
            shell.run(args.words)
            return shell.exit_code
        if not sys.stdin.isatty():
            return shell.run_script(text_files.adapted(sys.stdin))
        # Import the prompt only here, because its library cmd2 takes 0.2 s to load.
        from cloudgrpc.shell.prompt.line_history import PastLines
        from cloudgrpc.shell.prompt.prompt import Prompt

        shell.is_prompting = True
        Prompt(shell, PastLines(config_folder())).cmdloop()
        return Exit.OK


def _end_on_signal(number: int, _frame: object) -> None:
    """Exit by an exception, so that running transfers delete their temporary files."""
    sys.exit(128 + number)
