"""Run `cloudgrpc secrets …`: list, rotate, back up and restore the secrets of this machine's data folder."""

from __future__ import annotations

import importlib
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.common import language
from cloudgrpc.errors import CloudError, Exit

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.config import Config

PROG = "cloudgrpc secrets"
SECRET_NAMES = ["cluster", "master"]


def run(config: Config, args: argparse.Namespace) -> int:
    """Run the subcommand in `args.words`. Return the exit code."""
    try:
        options = build_parser().parse_args(args.words or ["--help"])
        # Each subcommand's parser specifies its module and function, so we only import the module we need.
        module = importlib.import_module(f"cloudgrpc.client.admin.secrets.{options.module}")
        code: int | None = getattr(module, options.handler)(config, options, args)
    except CloudError as error:
        render.print_failure(error)
        return error.exit_code
    return code or Exit.OK


def build_parser() -> CommandParser:
    parser = CommandParser(
        PROG,
        "List, back up, restore and rotate the secrets in this machine's data folder.",
        f"""
        {PROG} list
        {PROG} code
        {PROG} backup /media/stick/drive-secrets.tar
        {PROG} add cluster
        """,
    )
    actions = SubcommandSet(parser, lambda _: parser.print_help())
    actions.added.required = True
    _add_list(actions)
    _add_code(actions)
    _add_rotation(actions)
    _add_backup_and_restore(actions)
    return parser


def _add_list(actions: SubcommandSet) -> None:
    help_text = "List secrets with their locations and fingerprints. Their values aren't shown."
    list_parser = actions.add("list", lambda _: None, help_text, f"{PROG} list\n{PROG} list --json")
    list_parser.set_defaults(module="listing", handler="show")
    common.add_json(list_parser)


def _add_code(actions: SubcommandSet) -> None:
    help_text = (
        "Get a recovery code that unlocks the encrypted recovery kit on each node. Once confirmed, it replaces the "
        "previous code."
    )
    code = actions.add(
        "code",
        lambda _: None,
        help_text,
        f"{PROG} code\n{PROG} code --sheet /media/stick/sheet.txt\n{PROG} code --json --confirm",
    )
    code.set_defaults(module="code", handler="create")
    code.add_argument("--sheet", metavar="FILE", type=Path, help="save the code to a new file for printing")
    help_text = "with --sheet or --json, also confirm the code; your script must store it on another machine"
    code.add_argument("--confirm", action="store_true", help=help_text)
    common.add_json(code)
    help_text = "Confirm a new recovery code, or check your recovery sheet. The code is read from standard input."
    confirm = actions.add("confirm", lambda _: None, help_text, f"{PROG} confirm\n{PROG} confirm --language fr")
    confirm.set_defaults(module="code", handler="confirm")
    for parser in (code, confirm):
        language.add_flag(parser)


def _add_rotation(actions: SubcommandSet) -> None:
    help_text = "Accept another secret alongside the current one. Generates a new secret unless you use --from."
    add = actions.add("add", lambda _: None, help_text, f"{PROG} add cluster\n{PROG} add cluster --from -")
    add.set_defaults(module="rotation", handler="add")
    _add_name(add)
    add.add_argument(
        "--from",
        dest="source",
        metavar="PATH",
        help=(
            "file containing the secret, or - to enter it at a prompt or read it from standard input; master keys "
            "can also come from a recovery kit file or a node's folder"
        ),
    )
    help_text = "Switch to an accepted secret. The previous secret will still be accepted."
    use = actions.add("use", lambda _: None, help_text, f"{PROG} use cluster 1f0c88d2")
    use.set_defaults(module="rotation", handler="use")
    help_text = "Stop accepting an old secret. A master key is only removed once the gateway confirms that it's unused."
    remove = actions.add("remove", lambda _: None, help_text, f"{PROG} remove cluster 9b1de340")
    remove.set_defaults(module="rotation", handler="remove")
    for parser in (use, remove):
        _add_name(parser)
        parser.add_argument(
            "fingerprint", metavar="FINGERPRINT", help=f"the secret's fingerprint, as shown by: {PROG} list"
        )
    add_yes(remove)


def _add_backup_and_restore(actions: SubcommandSet) -> None:
    help_text = (
        "Save the secrets, settings and certificate authority (if any) to an unencrypted file. Store it somewhere else."
    )
    backup = actions.add("backup", lambda _: None, help_text, f"{PROG} backup /media/stick/drive-secrets.tar")
    backup.set_defaults(module="backup", handler="back_up")
    backup.add_argument("file", metavar="FILE", type=Path, help="file to create; only you will be able to read it")
    help_text = "Restore secrets to a data folder that has none. Do this before you start the gateway there."
    restore = actions.add("restore", lambda _: None, help_text, f"{PROG} restore /media/stick/drive-secrets.tar")
    restore.set_defaults(module="backup", handler="restore")
    restore.add_argument(
        "file",
        metavar="FILE",
        type=Path,
        help="a recovery kit file, or a node's folder or recovery.sealed file (these two require the recovery code)",
    )


def _add_name(parser: CommandParser) -> None:
    parser.add_argument(
        "name", choices=SECRET_NAMES, help="cluster (authenticates the gateway and nodes) or master (encrypts files)"
    )
