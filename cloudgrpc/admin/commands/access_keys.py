"""`admin access-key ...`: create access keys for service accounts, and list or revoke any account's keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.terminal import key_text
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.subcommands import Actions

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient

PROG = "cloudgrpc admin access-key"
ADD = f"{PROG} add scanner@example.org office --folder /scans"
LIST = f"{PROG} list scanner@example.org"
END = f"{PROG} end scanner@example.org office"


def parser_of(_subcommand: str) -> Parser:
    parser = Parser(PROG, "Manage the access keys that let apps use an account's files.", f"{ADD}\n{LIST}\n{END}")
    actions = Actions(parser, lambda _: None)
    actions.added.required = True

    def action(name: str, handler: common.Handler, description: str, example: str) -> Parser:
        added = actions.add(name, lambda _: None, description, example)
        added.set_defaults(handler=handler)
        added.add_argument("who", metavar="WHO", help="account email address or ID")
        return added

    key_text.add_options(action("add", _add, "Create an access key for an account that no one has signed in to.", ADD))
    common.add_json(action("list", _list, "List an account's access keys and when they were last used.", LIST))
    end = action("end", _end, "Revoke an access key immediately. This can't be undone.", END)
    end.add_argument("name", metavar="NAME", help="key name or ID")
    add_yes(end)
    return parser


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    key_text.print_added(client.add_user_key(args.who, key_text.options(args, client.now)), is_json=args.json)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    key_text.print_all(client.user_keys(args.who), "This account has no access keys.", is_json=args.json)


def _end(client: AdminClient, args: argparse.Namespace) -> None:
    if common.confirm_unless_yes(
        args, [f"Apps that use the key {args.name} for {args.who} will lose access."], "Revoke this key?"
    ):
        client.end_user_key(args.who, args.name)
        common.print_status(f"Revoked access key {args.name}.")
