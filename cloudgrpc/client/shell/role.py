"""The shell's entry point: run a single command, a script from stdin, or the interactive prompt."""

from __future__ import annotations

import signal
import sys
from typing import TYPE_CHECKING

from cloudgrpc.base.text import text_files
from cloudgrpc.client.access_key import load_key
from cloudgrpc.client.gateway_choice import choose_address, validate_address
from cloudgrpc.client.session import Gateway, SessionStore, config_folder
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.system import console
from cloudgrpc.common.system.executable import debounce_signal
from cloudgrpc.errors import (
    Exit,
)

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config


def run(config: Config, args: argparse.Namespace) -> int:
    """Run the shell and return its exit code.

    If `args.words` is given, run it as a single command. Otherwise, run a script from stdin or start the prompt.
    """
    for number in console.TERMINATION_SIGNALS:
        signal.signal(number, debounce_signal(_exit_on_signal))
    store = SessionStore(config_folder().absolute())
    address = validate_address(args.gateway) if args.gateway else config.gateway_address
    key = load_key(getattr(args, "key_file", None))
    # Don't default to the last gateway used if there's an access key: signing in to another gateway must not cause the
    # key to be sent there.
    if not args.gateway and not args.is_gateway_set and not key:
        address = choose_address(store, address, is_terminal=sys.stdin.isatty())
    # `gateways` makes no requests, and must work even if connecting to the gateway isn't allowed.
    is_offline = args.words[:1] == ["gateways"]
    with Gateway(address) if is_offline else connect(config, address, wants_system=args.tls) as gateway:
        shell = Shell(gateway, store, key)
        if args.words:
            shell.run(args.words)
            return shell.exit_code
        if not sys.stdin.isatty():
            return shell.run_script(text_files.configure_stream(sys.stdin))
        # Import the prompt lazily, because cmd2 takes 0.2 s to load.
        from cloudgrpc.client.shell.prompt.line_history import CommandHistory
        from cloudgrpc.client.shell.prompt.prompt import ShellPrompt

        shell.is_prompting = True
        ShellPrompt(shell, CommandHistory(config_folder())).cmdloop()
        return Exit.OK


def _exit_on_signal(number: int, _frame: object) -> None:
    """Exit by raising an exception so that running transfers clean up their temporary files."""
    sys.exit(128 + number)
