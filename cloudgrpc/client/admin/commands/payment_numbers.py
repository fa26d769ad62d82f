"""`admin places ...`: list, add and remove the payment numbers that customers send money to."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.money import format_payment_number, payment_number_to_json
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.errors import PlaceUnknown
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient

PROG = "cloudgrpc admin places"
NO_ALERTS_WARNING = (
    "You won't be notified when a customer pays. Set [alerts] emails or webhook_url, then restart the gateway."
)


def build_parser(_subcommand: str) -> CommandParser:
    example = f'{PROG} add "M-Pesa till" 5123456 --holder "Wanjiru Shop" --instruction "Choose Buy Goods"'
    description = (
        "List or change the numbers that customers send money to. Changes require the gateway's own admin key."
    )
    parser = CommandParser(PROG, description, f"{PROG}\n{example}")
    parser.set_defaults(handler=_list)
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)
    add = actions.add("add", lambda _: None, "Add a payment number, or replace one with the same name.", example)
    add.set_defaults(handler=_add)
    add.add_argument("place", metavar="NAME", help="name that customers see when choosing where to pay")
    add.add_argument("number", metavar="NUMBER", help="phone, till or account number")
    add.add_argument(
        "--holder", metavar="NAME", required=True, help="account holder's name, as shown on the customer's phone"
    )
    add.add_argument("--instruction", metavar="TEXT", default="", help="one-line instruction for sending the money")
    remove = actions.add("remove", lambda _: None, "Remove a payment number.", f'{PROG} remove "M-Pesa till"')
    remove.set_defaults(handler=_remove)
    remove.add_argument("place", metavar="NAME", help="name of the payment number")
    for subparser in (add, remove):
        add_yes(subparser)
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    reply = client.places()
    if args.json:
        render.print_json_list(map(payment_number_to_json, reply.places))
    else:
        _show(reply)


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    new = pb.PaymentPlace(name=args.place, number=args.number, holder=args.holder, instruction=args.instruction)
    if client.places(check_number=args.number).looks_mistyped:
        common.print_status(f"{args.number} looks like a mobile number with a missing or extra digit. Please check it.")
    if common.confirm_unless_yes(args, [], f"Let customers send money to {format_payment_number(new)}?"):
        others = [number for number in client.places().places if not _has_name(number, args.place)]
        client.set_payment_numbers([*others, new])
        _show(client.places())


def _remove(client: AdminClient, args: argparse.Namespace) -> None:
    numbers = client.places().places
    others = [number for number in numbers if not _has_name(number, args.place)]
    if len(others) == len(numbers):
        raise PlaceUnknown.with_message(f"There's no payment number named {args.place!r}.")
    if common.confirm_unless_yes(args, [], f"Remove {args.place}? Its open claims will be kept."):
        client.set_payment_numbers(others)
        _show(client.places())


def _has_name(number: pb.PaymentPlace, name: str) -> bool:
    return number.name.casefold() == name.strip().casefold()


def _show(reply: pb.GetPaymentPlacesResponse) -> None:
    if not reply.places:
        common.print_status(
            f"No payment numbers. To add one, run: {format_command('admin places add NAME NUMBER --holder NAME')}"
        )
        return
    rows = [[render.printable(text) for text in payment_number_to_json(number).values()] for number in reply.places]
    render.print_table(("Name", "Number", "Holder", "Instructions"), rows)
    if not reply.has_alerts:
        print(f"\n{NO_ALERTS_WARNING}")
