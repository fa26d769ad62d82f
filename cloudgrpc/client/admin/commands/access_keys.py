"""`admin access-key ...`: create access keys for service accounts, and list or revoke any account's keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import key_text
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient

PROG = "cloudgrpc admin access-key"
ADD_EXAMPLE = f"{PROG} add scanner@example.org office --folder /scans"
LIST_EXAMPLE = f"{PROG} list scanner@example.org"
REVOKE_EXAMPLE = f"{PROG} end scanner@example.org office"


def build_parser(_subcommand: str) -> CommandParser:
    parser = CommandParser(
        PROG,
        "Manage the access keys that let apps use an account's files.",
        f"{ADD_EXAMPLE}\n{LIST_EXAMPLE}\n{REVOKE_EXAMPLE}",
    )
    actions = SubcommandSet(parser, lambda _: None)
    actions.added.required = True

    def action(name: str, handler: common.Handler, description: str, example: str) -> CommandParser:
        add = actions.add(name, lambda _: None, description, example)
        add.set_defaults(handler=handler)
        add.add_argument("who", metavar="WHO", help="account email address or ID")
        return add

    key_text.add_options(
        action("add", _add, "Create an access key for an account that no one has signed in to.", ADD_EXAMPLE)
    )
    common.add_json(action("list", _list, "List an account's access keys and when they were last used.", LIST_EXAMPLE))
    revoke = action("end", _revoke, "Revoke an access key immediately. This can't be undone.", REVOKE_EXAMPLE)
    revoke.add_argument("name", metavar="NAME", help="key name or ID")
    add_yes(revoke)
    return parser


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    key_text.print_added(client.add_user_key(args.who, key_text.parse_options(args, client.now)), is_json=args.json)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    key_text.print_all(client.list_user_keys(args.who), "This account has no access keys.", is_json=args.json)


def _revoke(client: AdminClient, args: argparse.Namespace) -> None:
    effect = f"Apps that use the key {args.name} for {args.who} will lose access. Its links will be suspended."
    if common.confirm_unless_yes(args, [effect], "Revoke this key?"):
        client.revoke_user_key(args.who, args.name)
        common.print_status(f"Revoked access key {args.name}.")
