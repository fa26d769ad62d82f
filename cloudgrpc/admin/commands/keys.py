"""`admin key ...`: create, list and revoke admin keys.

Each key has a name, which appears in events, and a role, which limits what it can do.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.core.accounts.operators import OWN_KEY, Role
from cloudgrpc.errors import AdminKeyUnknown
from cloudgrpc.terminal import render, terminal
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.parser import Parser
from cloudgrpc.terminal.subcommands import Actions
from cloudgrpc.terminal.terminal import shell_quoted

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin key"
MAY = {Role.VIEW: "view everything", Role.OPERATE: "view and change everything"}
TITLES = ["Name", "Role", "Created", "By", "Last used", "Status"]


def parser_of(_subcommand: str) -> Parser:
    parser = Parser(
        PROG,
        "Create and revoke keys for admins. Requires the gateway's own admin key.",
        f"""
        {PROG} add bob --role operate > bob.key
        {PROG} list
        {PROG} revoke bob
        """,
    )
    actions = Actions(parser, lambda _: parser.print_help())
    actions.added.required = True
    words = "Create an admin key and print it to standard output. It won't be shown again."
    add = actions.add("add", lambda _: None, words, f"{PROG} add bob --role operate > bob.key")
    add.set_defaults(handler=_add)
    add.add_argument("name", metavar="NAME", help="admin's name, as shown in events")
    add.add_argument("--role", choices=[*MAY], required=True, help="view: read-only; operate: can also make changes")
    add_yes(add)
    listed = actions.add(
        "list", lambda _: None, "List all active and revoked keys, without their values.", f"{PROG} list"
    )
    listed.set_defaults(handler=_list)
    common.add_json(listed)
    revoke = actions.add(
        "revoke", lambda _: None, "Revoke a key immediately. Its name can't be reused.", f"{PROG} revoke bob"
    )
    revoke.set_defaults(handler=_revoke)
    revoke.add_argument("name", metavar="NAME", help="key name, as shown in the list")
    add_yes(revoke)
    return parser


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    # Prompt on stderr and print only the key to stdout, so that it can be redirected to a file.
    if not common.confirm_unless_yes(args, [], f"Create a key named {args.name} that can {MAY[Role(args.role)]}?"):
        return
    key = client.add_key(args.name, args.role)
    for line in [
        f"Here's the key for {args.name}. It can {MAY[Role(args.role)]}, and won't be shown again:",
        (
            "Set it as ADMIN_KEY, or save it in a file with mode 0600 and set CLOUDGRPC_ADMIN_KEY_FILE or [admin] "
            "key_file."
        ),
        f"To revoke it, run: {PROG} revoke {shell_quoted(args.name)}",
    ]:
        print(render.printable(line), file=sys.stderr)
    print(key)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    keys = client.admin_keys()
    if args.json:
        render.print_json([_facts(key) for key in keys])
        return
    if keys:
        render.print_table(TITLES, [_row(key) for key in keys])
    else:
        print(f"The only key is {OWN_KEY}.")
        print(f"To create another, run: {PROG} add NAME --role operate")


def _row(key: pb.AdminKeyInfo) -> list[str]:
    return [
        render.printable(key.name),
        key.role,
        render.local_time(key.created_at),
        render.printable(key.created_by),
        render.local_time(key.last_used_at) if key.last_used_at else "never",
        f"revoked {render.local_time(key.revoked_at)}" if key.revoked_at else "active",
    ]


def _facts(key: pb.AdminKeyInfo) -> dict[str, object]:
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
    found = next((key for key in client.admin_keys() if key.name == args.name), None)
    if found is None:
        raise AdminKeyUnknown(name=args.name)
    if found.revoked_at:
        common.print_status(f"The key {found.name} was already revoked on {render.local_time(found.revoked_at)}.")
        return
    used = f"last used {render.local_time(found.last_used_at)}" if found.last_used_at else "never used"
    lines = [f"{found.name}: {found.role}, created {render.local_time(found.created_at)} by {found.created_by}, {used}"]
    if not common.confirm_unless_yes(args, lines, "Revoke this key?"):
        return
    client.revoke_key(args.name)
    common.print_status(f"Revoked the key {args.name}. Its name can't be reused, because events refer to it.")
    print(f"To create a new key, run: {PROG} add NAME --role {found.role}")
