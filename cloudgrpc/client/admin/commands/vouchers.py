"""`admin voucher ...`: list, create and revoke vouchers, each of which can be redeemed for a tier."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.money import format_validity
from cloudgrpc.client.terminal.parser import CommandParser, parse_positive_int32
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import VoucherUnknown

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin voucher"


def build_parser(_subcommand: str) -> CommandParser:
    examples = f'{PROG} add basic --count 20 --note "Kiosk in Kribi"\n{PROG} add basic --gift'
    parser = CommandParser(
        PROG, "List, create or revoke vouchers. Each voucher can be redeemed for a plan.", f"{PROG}\n{examples}"
    )
    parser.set_defaults(handler=_list, search="")
    actions = SubcommandSet(parser, lambda _: None)
    add = actions.add("add", lambda _: None, "Create vouchers. The codes are only shown once.", examples)
    add.set_defaults(handler=_add)
    add.add_argument("tier", metavar="TIER", help="plan ID")
    add.add_argument(
        "--count", metavar="N", type=parse_positive_int32, default=1, help="number of vouchers to create (default: 1)"
    )
    add.add_argument(
        "--note", metavar="TEXT", default="", help="one-line note for admins, such as who sells the vouchers"
    )
    add.add_argument("--gift", action="store_true", help="don't count the vouchers as revenue when they're redeemed")
    listing = actions.add("list", lambda _: None, "List vouchers, newest first.", f"{PROG} list --json")
    listing.set_defaults(handler=_list)
    listing.add_argument("--search", metavar="TEXT", default="", help="an ID, a code, or part of a note or plan name")
    revoke = actions.add("revoke", lambda _: None, "Revoke an unused voucher.", f"{PROG} revoke 3f9c2a17b04e")
    revoke.set_defaults(handler=_revoke)
    revoke.add_argument("voucher", metavar="ID", help="voucher ID")
    revoke.add_argument("--batch", action="store_true", help="revoke all unused vouchers that were created with it")
    for subparser in (parser, add, listing):
        common.add_json(subparser)
    for subparser in (add, revoke):
        add_yes(subparser)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    vouchers = list(client.vouchers(args.search))
    if args.json:
        render.print_json_list(map(_to_json, vouchers))
    elif vouchers:
        render.print_table(
            ("ID", "Created", "Value", "Payment", "Note"), [_format_row(voucher) for voucher in vouchers]
        )
    elif args.search:
        common.print_status("No vouchers found.")
    else:
        common.print_status(f"No vouchers yet. Create some with: {format_command('admin voucher add TIER')}")


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    if not common.confirm_unless_yes(args, [], f"Create {render.count(args.count, 'voucher')} for {args.tier}?"):
        return
    reply = client.create_vouchers(args.tier, args.count, args.note, is_gift=args.gift)
    created = reply.vouchers
    if reply.shortfall_bytes:
        warning = (
            f"Your unused vouchers need {format_size(reply.shortfall_bytes)} more storage than you have left to sell. "
            "Sold vouchers can always be redeemed, so add a node before you sell them."
        )
        common.print_warnings([warning])
    if args.json:
        render.print_json_list(_to_json(voucher) | {"code": voucher.code} for voucher in created)
        return
    common.print_status(f"Each voucher is worth {_format_value(created[0])}. These codes won't be shown again.")
    render.print_table(("Code", "ID"), [(voucher.code, voucher.voucher_id) for voucher in created])


def _revoke(client: AdminClient, args: argparse.Namespace) -> None:
    if args.batch:
        _revoke_batch(client, args)
    elif common.confirm_unless_yes(args, [], f"Revoke voucher {args.voucher}?"):
        client.revoke_voucher(args.voucher)
        common.print_status(f"Voucher {args.voucher} revoked.")


def _revoke_batch(client: AdminClient, args: argparse.Namespace) -> None:
    voucher = next((found for found in client.vouchers(args.voucher) if found.voucher_id == args.voucher), None)
    if voucher is None:
        raise VoucherUnknown
    question = f"Revoke {render.count(voucher.unused_in_batch, 'unused voucher')}?"
    if common.confirm_unless_yes(args, [render.printable(f"{_format_value(voucher)}  {voucher.note}")], question):
        count = client.revoke_voucher(args.voucher, whole_batch=True)
        common.print_status(f"Revoked {render.count(count, 'voucher')}.")


def _format_value(voucher: pb.VoucherInfo) -> str:
    price = format_money(voucher.amount_xaf, voucher.currency) if voucher.amount_xaf else "a gift"
    return f"{voucher.tier_name}, {format_size(voucher.storage_bytes)} {format_validity(voucher.days)}, {price}"


def _format_row(voucher: pb.VoucherInfo) -> list[str]:
    texts = (_format_value(voucher), voucher.payment_id[:SHORT_ID_DIGITS] or "unused", voucher.note)
    return [voucher.voucher_id, render.local_time(voucher.created_at), *map(render.printable, texts)]


def _to_json(voucher: pb.VoucherInfo) -> dict[str, object]:
    names = ("voucher_id", "tier_id", "tier_name", "storage_bytes", "days", "amount_xaf", "note", "created_at")
    return {name: getattr(voucher, name) for name in names} | {
        "payment_id": voucher.payment_id or None,
        "amount": voucher.amount_xaf,
        "currency": voucher.currency,
    }
