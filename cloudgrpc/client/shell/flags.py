"""The command-line options of `shell` and `pay`. Their commands parse their own arguments."""

from __future__ import annotations

import argparse
import textwrap

from cloudgrpc.client.shell import command_table
from cloudgrpc.client.terminal.flags import add_trust_flags

GATEWAY_HELP = (
    "gateway to connect to, or a comma-separated list (default: the one in your settings, then the one you last signed "
    "in to, then 127.0.0.1:50051)"
)


def add_shell(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    shell = roles.add_parser(
        "shell",
        parents=[common],
        help="manage your files interactively or with single commands",
        usage="%(prog)s [OPTION ...] [COMMAND ...]",
        description=f"""Manage your files. Pass a COMMAND to run it and exit, or omit it to open an
interactive prompt.

commands:
{_format_shell_commands()}""",
        epilog="""examples:
  cloudgrpc shell upload holiday.jpg
  cloudgrpc ls                          you can leave out "shell"
  cloudgrpc shell help                  describes each command
  cloudgrpc upload --help               shows a command's options and examples
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    shell.add_argument("--gateway", metavar="HOST:PORT", help=GATEWAY_HELP)
    add_trust_flags(shell)
    shell.add_argument(
        "--key-file", metavar="FILE", help="use the access key in FILE instead of signing in (default: $CLOUDGRPC_KEY)"
    )
    shell.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)


def _format_shell_commands() -> str:
    """Return the shell's command names for --help, in one wrapped row for each heading."""
    rows = []
    for heading, keys in command_table.HEADINGS.items():
        names = ", ".join(name for key in keys for name in command_table.NAMES[key])
        label = f"  {heading:<22}"
        rows.append(textwrap.fill(names, width=79, initial_indent=label, subsequent_indent=" " * len(label)))
    return "\n".join(rows)


def add_pay(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    pay = roles.add_parser(
        "pay",
        parents=[common],
        help="buy storage with mobile money",
        description="""Buy storage with mobile money for the account you're signed in to in the shell.

  tiers     show the available plans and your storage
  buy       buy a plan and wait for you to confirm the payment on your phone
  renew     renew your most recent time-limited plan
  claim     submit the transaction ID for money you sent manually
  redeem    redeem a voucher
  gift      show the link and code for a gift you've paid for
  status    show a payment's status
  history   list your payments
  cancel    cancel a pending payment
  sandbox   simulate Campay on this machine to test payments without real money

Add --email WHO after a command to sign in to that account first, if needed.
""",
        epilog="""examples:
  cloudgrpc pay tiers
  cloudgrpc pay buy --tier basic --phone 237670000001
  cloudgrpc pay history --email alice@example.org
  cloudgrpc pay --gateway drive.example.org:443 --tls history
  cloudgrpc pay buy --help
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    pay.add_argument("--gateway", metavar="HOST:PORT", help=GATEWAY_HELP)
    add_trust_flags(pay)
    pay.add_argument("words", metavar="COMMAND …", nargs=argparse.REMAINDER)
