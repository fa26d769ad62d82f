"""`admin key ...`: create, list and revoke admin keys.

Each key has a name, which appears in events, and a role, which limits what it can do.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.accounts.admin_roles import GATEWAY_KEY_NAME, AdminRole
from cloudgrpc.errors import AdminKeyUnknown

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin key"
ROLE_PERMISSIONS = {AdminRole.VIEW: "view everything", AdminRole.OPERATE: "view and change everything"}
COLUMNS = ["Name", "Role", "Created", "By", "Last used", "Status"]


def build_parser(_subcommand: str) -> CommandParser:
    parser = CommandParser(
        PROG,
        "Create and revoke keys for admins. Requires the gateway's own admin key.",
        f"""
        {PROG} add bob --role operate > bob.key
        {PROG} list
        {PROG} revoke bob
        """,
    )
    actions = SubcommandSet(parser, lambda _: parser.print_help())
    actions.added.required = True
    description = "Create an admin key and print it to standard output. It won't be shown again."
    add = actions.add("add", lambda _: None, description, f"{PROG} add bob --role operate > bob.key")
    add.set_defaults(handler=_add)
    add.add_argument("name", metavar="NAME", help="admin's name, as shown in events")
    add.add_argument(
        "--role", choices=[*ROLE_PERMISSIONS], required=True, help="view: read-only; operate: can also make changes"
    )
    add_yes(add)
    listing = actions.add(
        "list", lambda _: None, "List all active and revoked keys, without their values.", f"{PROG} list"
    )
    listing.set_defaults(handler=_list)
    common.add_json(listing)
    revoke = actions.add(
        "revoke", lambda _: None, "Revoke a key immediately. Its name can't be reused.", f"{PROG} revoke bob"
    )
    revoke.set_defaults(handler=_revoke)
    revoke.add_argument("name", metavar="NAME", help="key name, as shown in the list")
    add_yes(revoke)
    return parser


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    # Prompt on stderr and print only the key to stdout, so that it can be redirected to a file.
    if not common.confirm_unless_yes(
        args, [], f"Create a key named {args.name} that can {ROLE_PERMISSIONS[AdminRole(args.role)]}?"
    ):
        return
    key = client.add_key(args.name, args.role)
    for line in [
        f"Here's the key for {args.name}. It can {ROLE_PERMISSIONS[AdminRole(args.role)]}, and won't be shown again:",
        (
            "Set it as ADMIN_KEY, or save it in a file with mode 0600 and set CLOUDGRPC_ADMIN_KEY_FILE or [admin] "
            "key_file."
        ),
        f"To revoke it, run: {format_command('admin key revoke', args.name)}",
    ]:
        print(render.printable(line), file=sys.stderr)
    print(key)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    keys = client.list_admin_keys()
    if args.json:
        render.print_json([_to_json(key) for key in keys])
        return
    if keys:
        render.print_table(COLUMNS, [_format_row(key) for key in keys])
    else:
        print(f"The only key is {GATEWAY_KEY_NAME}.")
        common.print_status(f"To create another, run: {format_command('admin key add NAME --role operate')}")


def _format_row(key: pb.AdminKeyInfo) -> list[str]:
    return [
        render.printable(key.name),
        key.role,
        render.local_time(key.created_at),
        render.printable(key.created_by),
        render.local_time(key.last_used_at) if key.last_used_at else "never",
        f"revoked {render.local_time(key.revoked_at)}" if key.revoked_at else "active",
    ]


def _to_json(key: pb.AdminKeyInfo) -> dict[str, object]:
    """Return an admin key as JSON data. Times are in UTC, and null means never."""
    return {
        "name": key.name,
        "role": key.role,
        "created_at": key.created_at,
        "created_by": key.created_by,
        "last_used_at": key.last_used_at or None,
        "revoked_at": key.revoked_at or None,
    }


def _revoke(client: AdminClient, args: argparse.Namespace) -> None:
    terminal.check_can_ask(args)
    info = next((key for key in client.list_admin_keys() if key.name == args.name), None)
    if info is None:
        raise AdminKeyUnknown(name=args.name)
    if info.revoked_at:
        common.print_status(f"The key {info.name} was already revoked on {render.local_time(info.revoked_at)}.")
        return
    used = f"last used {render.local_time(info.last_used_at)}" if info.last_used_at else "never used"
    lines = [f"{info.name}: {info.role}, created {render.local_time(info.created_at)} by {info.created_by}, {used}"]
    if not common.confirm_unless_yes(args, lines, "Revoke this key?"):
        return
    client.revoke_key(args.name)
    common.print_status(f"Revoked the key {args.name}. Its name can't be reused, because events refer to it.")
    common.print_status(f"To create a new key, run: {format_command('admin key add NAME --role', info.role)}")
