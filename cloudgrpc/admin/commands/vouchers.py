"""`admin voucher ...`: list, create and revoke vouchers, each of which can be redeemed for a tier."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.admin.commands import common
from cloudgrpc.client.payments import SHOWN_ID
from cloudgrpc.core.payments.money import DEFAULT_CURRENCY, format_money
from cloudgrpc.core.units import format_size
from cloudgrpc.terminal import render
from cloudgrpc.terminal.flags import add_yes
from cloudgrpc.terminal.money import duration
from cloudgrpc.terminal.parser import Parser, small_number
from cloudgrpc.terminal.subcommands import Actions

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin voucher"


def parser_of(_subcommand: str) -> Parser:
    examples = f'{PROG} add basic --count 20 --note "Kiosk in Kribi"\n{PROG} add basic --gift'
    parser = Parser(
        PROG, "List, create or revoke vouchers. Each voucher can be redeemed for a plan.", f"{PROG}\n{examples}"
    )
    parser.set_defaults(handler=_list)
    actions = Actions(parser, lambda _: None)
    add = actions.add("add", lambda _: None, "Create vouchers. The codes are only shown once.", examples)
    add.set_defaults(handler=_add)
    add.add_argument("tier", metavar="TIER", help="tier ID")
    add.add_argument(
        "--count", metavar="N", type=small_number, default=1, help="number of vouchers to create (default: 1)"
    )
    add.add_argument(
        "--note", metavar="TEXT", default="", help="one-line note for admins, such as who sells the vouchers"
    )
    add.add_argument("--gift", action="store_true", help="don't count the vouchers as revenue when they're redeemed")
    listing = actions.add("list", lambda _: None, "List vouchers, newest first.", f"{PROG} list --json")
    listing.set_defaults(handler=_list)
    revoke = actions.add("revoke", lambda _: None, "Revoke an unused voucher.", f"{PROG} revoke 3f9c2a17b04e")
    revoke.set_defaults(handler=_revoke)
    revoke.add_argument("voucher", metavar="ID", help="voucher ID")
    for each in (parser, add, listing):
        common.add_json(each)
    for each in (add, revoke):
        add_yes(each)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    found = list(client.vouchers())
    if args.json:
        render.print_json_list(map(_facts, found))
    elif found:
        render.print_table(("ID", "Created", "Value", "Payment", "Note"), [_row(one) for one in found])
    else:
        print(f"No vouchers yet. Create some with: {PROG} add TIER")


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    if not common.confirm_unless_yes(args, [], f"Create {render.count(args.count, 'voucher')} for {args.tier}?"):
        return
    made = client.create_vouchers(args.tier, args.count, args.note, is_gift=args.gift)
    if args.json:
        render.print_json_list(_facts(one) | {"code": one.code} for one in made)
        return
    common.print_status(f"Each voucher is worth {_worth(made[0])}. These codes won't be shown again.")
    render.print_table(("Code", "ID"), [(one.code, one.voucher_id) for one in made])


def _revoke(client: AdminClient, args: argparse.Namespace) -> None:
    if common.confirm_unless_yes(args, [], f"Revoke voucher {args.voucher}?"):
        client.revoke_voucher(args.voucher)
        common.print_status(f"Voucher {args.voucher} revoked.")


def _worth(voucher: pb.VoucherInfo) -> str:
    price = format_money(voucher.amount_xaf, voucher.currency) if voucher.amount_xaf else "a gift"
    return f"{voucher.tier_name}, {format_size(voucher.storage_bytes)} {duration(voucher.days)}, {price}"


def _row(one: pb.VoucherInfo) -> list[str]:
    texts = (_worth(one), one.payment_id[:SHOWN_ID] or "unused", one.note)
    return [one.voucher_id, render.local_time(one.created_at), *map(render.printable, texts)]


def _facts(voucher: pb.VoucherInfo) -> dict[str, object]:
    names = ("voucher_id", "tier_id", "tier_name", "storage_bytes", "days", "amount_xaf", "note", "created_at")
    return {name: getattr(voucher, name) for name in names} | {
        "payment_id": voucher.payment_id or None,
        "amount": voucher.amount_xaf,
        "currency": voucher.currency or DEFAULT_CURRENCY,
    }
