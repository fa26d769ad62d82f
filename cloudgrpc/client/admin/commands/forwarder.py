"""`admin forwarder ...`: connect the app that forwards the admin's payment SMS messages, and set what it can
confirm.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.commands.claims import parse_amount
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.errors import SmsLayoutUnknown, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.admin.client import AdminClient

PROG = "cloudgrpc admin forwarder"
CONNECT_EXAMPLE = f"{PROG} connect --sender MPESA"
FAKE_SMS_WARNING = (
    "An SMS can be faked. Add your statement every week to check that each confirmed payment really arrived."
)
OUTCOME_LABELS = {
    "receipt": "Last payment SMS",
    "unknown_layout": "Last payment SMS in an unknown format",
    "unlisted_sender": "Last payment SMS ignored (sender not listed)",
    "other": "Last non-payment message",
}


def build_parser(_subcommand: str) -> CommandParser:
    example = f"{PROG} set --confirm yes --max-payment 500 --max-day 5000"
    parser = CommandParser(
        PROG, "Show or change how your phone forwards payment SMS messages.", f"{PROG}\n{CONNECT_EXAMPLE}\n{example}"
    )
    parser.set_defaults(handler=_show)
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)
    description = "Create a secret URL for the app on your phone. Any previous URL will stop working."
    connect = actions.add("connect", lambda _: None, description, CONNECT_EXAMPLE)
    connect.set_defaults(handler=_set, new_key=True)
    change = actions.add("set", lambda _: None, "Change the senders, limits or automatic confirmation.", example)
    change.set_defaults(handler=_set, new_key=False)
    for subparser in (connect, change):
        subparser.add_argument(
            "--sender", metavar="NAME", action="append", help="sender of your payment SMS messages; can be repeated"
        )
        subparser.add_argument("--confirm", choices=["yes", "no"], help="confirm exact matches automatically")
        subparser.add_argument(
            "--max-payment", metavar="N", help="maximum amount one SMS can confirm (initially the highest price)"
        )
        subparser.add_argument(
            "--max-day",
            metavar="N",
            help="maximum total confirmed by SMS in 24 hours (initially 20 times the highest price)",
        )
        subparser.add_argument(
            "--max-overpayment", metavar="N", help="also confirm payments up to this much over the price (initially 0)"
        )
        subparser.add_argument(
            "--storage-only",
            choices=["yes", "no"],
            help="your numbers only receive payments for storage, so the payer's number can confirm an order",
        )
        add_yes(subparser)
        common.add_json(subparser)
    description = "Forget a learned SMS format. Its payments will need manual confirmation."
    forget = actions.add("forget", lambda _: None, description, f"{PROG} forget 5d41402abc4b")
    forget.set_defaults(handler=_forget)
    forget.add_argument("layout", metavar="ID", help=f"ID of the format, as shown by {PROG}")
    common.add_json(forget)
    description = "Confirm your balance after a withdrawal whose SMS doesn't state the fee."
    balance = actions.add("confirm-balance", lambda _: None, description, f"{PROG} confirm-balance")
    balance.set_defaults(handler=_confirm_balance)
    add_yes(balance)
    disconnect = actions.add("disconnect", lambda _: None, "Disable the phone's URL immediately.", f"{PROG} disconnect")
    disconnect.set_defaults(handler=_disconnect)
    return parser


def _set(client: AdminClient, args: argparse.Namespace) -> None:
    before = client.get_forwarder()
    request = pb.SetForwarderRequest(
        senders=args.sender or before.senders,
        confirms=args.confirm == "yes" if args.confirm else before.confirms,
        max_payment=parse_amount(args.max_payment, before.currency) if args.max_payment else before.max_payment,
        max_day=parse_amount(args.max_day, before.currency) if args.max_day else before.max_day,
        new_key=args.new_key,
        is_storage_only=args.storage_only == "yes" if args.storage_only else before.is_storage_only,
        max_overpayment=parse_amount(args.max_overpayment, before.currency)
        if args.max_overpayment
        else before.max_overpayment,
    )
    if not request.senders:
        raise UsageWrong(reason="use --sender to specify who sends your payment SMS messages")
    warnings = []
    if request.confirms and not before.confirms:
        warnings.append(FAKE_SMS_WARNING)
    if request.new_key and before.has_key:
        warnings.append("The phone's current URL will stop working.")
    if not warnings or common.confirm_unless_yes(args, [], "Continue?", warnings=warnings):
        _show(client, args, client.set_forwarder(request))


def _confirm_balance(client: AdminClient, args: argparse.Namespace) -> None:
    debits = client.transactions().unconfirmed_balances
    if not debits:
        print("There's no balance to confirm.")
    for debit in debits:
        warnings = [
            render.printable(
                f"{render.local_time(debit.sent_at)} {debit.sender}: {debit.amount} {debit.currency} sent"
            ),
            "Check your mobile money account, because an SMS can be faked.",
        ]
        question = f"Was the fee {debit.fee} {debit.currency}, leaving {debit.balance} {debit.currency}?"
        if common.confirm_unless_yes(args, [], question, warnings=warnings):
            client.confirm_balance(debit.sms_id)
            print("Balance confirmed.")


def _forget(client: AdminClient, args: argparse.Namespace) -> None:
    if args.layout not in {layout.layout_id for layout in client.get_forwarder().layouts}:
        raise SmsLayoutUnknown
    client.remove_sms_layout(args.layout)
    _show(client, args)


def _disconnect(client: AdminClient, args: argparse.Namespace) -> None:
    client.disconnect_forwarder()
    _show(client, args)


def _show(client: AdminClient, args: argparse.Namespace, url: str = "") -> None:
    forwarder = client.get_forwarder()
    if args.json:
        render.print_json(_to_json(forwarder) | {"url": url or None})
        return
    if not forwarder.has_key:
        print(f"No phone is connected. To connect one, run: {CONNECT_EXAMPLE}")
        return
    if url:
        print(f"Enter this as the webhook URL in the app. Keep it secret. It won't be shown again:\n\n  {url}\n")
    print(render.printable(f"Senders: {', '.join(forwarder.senders)}"))
    _print_rules(forwarder)
    for entry in forwarder.deliveries:
        print(
            render.printable(
                f"{OUTCOME_LABELS[entry.outcome]}: {render.local_time(entry.delivered_at)} {entry.sender}".strip()
            )
        )
    if not forwarder.deliveries:
        print("Your phone hasn't forwarded any messages yet.")
    if forwarder.layouts:
        print("\nLearned SMS formats:")
    for layout in forwarder.layouts:
        print(render.printable(f"  {layout.layout_id}  {layout.sender}: {layout.pattern}"))


def _print_rules(forwarder: pb.Forwarder) -> None:
    if forwarder.confirms:
        max_payment = format_money(forwarder.max_payment, forwarder.currency)
        max_day = format_money(forwarder.max_day, forwarder.currency)
        print(f"Exact matches are confirmed automatically, up to {max_payment} per payment and {max_day} in 24 hours.")
        if forwarder.is_storage_only:
            print("Payments are also matched by the payer's number.")
        if forwarder.max_overpayment:
            excess = format_money(forwarder.max_overpayment, forwarder.currency)
            print(f"Overpayments of up to {excess} are also confirmed.")
    else:
        common.print_status(
            "You confirm each payment manually. To change this, run: "
            f"{format_command('admin forwarder set --confirm yes')}"
        )


def _to_json(forwarder: pb.Forwarder) -> dict[str, object]:
    return {
        "has_key": forwarder.has_key,
        "senders": list(forwarder.senders),
        "confirms": forwarder.confirms,
        "max_payment": forwarder.max_payment,
        "max_day": forwarder.max_day,
        "currency": forwarder.currency,
        "is_silent": forwarder.is_silent,
        "max_overpayment": forwarder.max_overpayment,
        "is_storage_only": forwarder.is_storage_only,
        "layouts": [
            {
                "layout_id": layout.layout_id,
                "sender": layout.sender,
                "pattern": layout.pattern,
                "learned_at": layout.learned_at,
            }
            for layout in forwarder.layouts
        ],
        "deliveries": [
            {"outcome": delivery.outcome, "delivered_at": delivery.delivered_at, "sender": delivery.sender or None}
            for delivery in forwarder.deliveries
        ],
    }
