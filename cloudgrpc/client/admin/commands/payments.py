"""`admin payment ...`: correct an individual payment.

An admin can fetch its status from Campay, set its reference, mark it as refunded or close it. The `claims` module adds
the subcommands for transfers.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import PaymentFilter
from cloudgrpc.client.admin.commands import claims, common
from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal import receipt, render, terminal
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import RefundNeedsGiftPurchase

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

    Change = Callable[[AdminClient, pb.PaymentRecord, argparse.Namespace], None]

NAME = "payment"
QUESTIONS = {
    "reconcile": "Get the status from Campay?",
    "reference": "Set the reference and get the status from Campay?",
    "refund": "Mark this payment as refunded and remove the purchased storage?",
    "close": "Close this payment without adding storage?",
    "returned": "Have you sent the money back?",
}
READ_ONLY_WARNING = "The account is over its quota, so it's read-only until some files are deleted."
REFUND_REMINDER = "This doesn't send any money. Refund the customer through the mobile network."


def _run(client: AdminClient, args: argparse.Namespace) -> None:
    """Ask for confirmation, then run the subcommand.

    Raises: UsageWrong if there is neither --yes nor a terminal; any error from the gateway.
    """
    terminal.check_can_ask(args)
    payment = client.payment(args.payment_id)
    effect = _describe_refund(client.preview_refund(payment.payment_id)) if args.name == "refund" else []
    if args.yes:
        common.print_warnings(effect)
    else:
        for line in (f"{payment.email}  {receipt.format_summary(payment)}", *effect):
            print(render.printable(line))
        if not terminal.confirm(QUESTIONS[args.name]):
            print("Nothing was changed.")
            return
    args.change(client, payment, args)


def _describe_refund(preview: pb.RefundPreview) -> list[str]:
    """Describe what a refund would leave. Raises: RefundNeedsGiftPurchase."""
    if preview.gift_purchase_id:
        raise RefundNeedsGiftPurchase(purchase_id=preview.gift_purchase_id[:SHORT_ID_DIGITS])
    if not preview.email:
        return []
    lines = [f"After the refund, {preview.email} will have {format_size(preview.quota_bytes)} of storage."]
    if preview.until:
        lines.append(f"Their plan will expire on {render.local_time(preview.until)}.")
    elif preview.former_until:
        lines.append("Their plan will expire immediately.")
    if preview.former_until not in {"", preview.until}:
        lines.append(f"Without the refund, it would expire on {render.local_time(preview.former_until)}.")
    return lines


def build_parser(_subcommand: str) -> CommandParser:
    prog = f"cloudgrpc admin {NAME}"
    parser = CommandParser(
        prog,
        "Manage a payment by its ID or ID prefix. The customer will see the changes in their history.",
        f"""
        {prog} confirm SGH7K2LM9P --amount 100
        {prog} reconcile 3f9c2a17
        {prog} reference 3f9c2a17 bcedde9b-62a7-4421-96ac-2e6179552a1a
        {prog} refund 3f9c2a17 --reason "bought twice"
        {prog} close 3f9c2a17 --reason "unknown to Campay"
        """,
    )
    actions = SubcommandSet(parser, lambda _: parser.print_help())
    actions.added.required = True
    claims.add_subcommands(actions)
    _add_action(actions, "reconcile", _reconcile, "Get a payment's current status from Campay.", "3f9c2a17")
    description = "Set the Campay reference for a payment that doesn't have one."
    reference = _add_action(
        actions, "reference", _set_reference, description, "3f9c2a17 bcedde9b-62a7-4421-96ac-2e6179552a1a"
    )
    reference.add_argument("reference", metavar="REFERENCE", help="reference from Campay's transaction list")
    description = "Mark a completed payment as refunded and remove the purchased storage."
    refund = _add_action(actions, "refund", _refund, description, '3f9c2a17 --reason "bought twice"')
    refund.description = f"{refund.description}\n{REFUND_REMINDER}"
    description = "Close a payment that won't complete. If the money arrives later, it will still be credited."
    close = _add_action(actions, "close", _close, description, '3f9c2a17 --reason "unknown to Campay"')
    description = "List the payments for which you still have to return money."
    actions.add("owed", lambda _: None, description, f"{prog} owed").set_defaults(handler=_list_owed)
    _add_action(
        actions, "returned", _mark_returned, "Mark the money that you owed on a payment as returned.", "3f9c2a17"
    )
    for subparser in (refund, close):
        subparser.add_argument("--reason", metavar="TEXT", required=True, help="reason shown to the customer")
    return parser


def _add_action(actions: SubcommandSet, name: str, change: Change, words: str, example: str) -> CommandParser:
    parser = actions.add(name, lambda _: None, words, f"cloudgrpc admin {NAME} {name} {example}")
    parser.set_defaults(handler=_run, change=change, name=name)
    parser.add_argument("payment_id", metavar="ID", help="payment ID, or its first few characters")
    add_yes(parser)
    return parser


def _reconcile(client: AdminClient, before: pb.PaymentRecord, _: argparse.Namespace) -> None:
    _print_change(before, client.reconcile_payment(before.payment_id).payment)


def _set_reference(client: AdminClient, before: pb.PaymentRecord, args: argparse.Namespace) -> None:
    payment = client.set_payment_reference(before.payment_id, args.reference).payment
    print(render.printable(f"Payment {short(payment)} now has the Campay reference {payment.transaction_ref}."))
    _print_change(before, payment)


def _refund(client: AdminClient, before: pb.PaymentRecord, args: argparse.Namespace) -> None:
    """Mark a payment as refunded and print the result.

    This doesn't transfer any money, so remind the admin to pay the customer back.
    """
    reply = client.refund_payment(before.payment_id, args.reason)
    payment = reply.payment
    removed = format_size(payment.storage_bytes)
    if payment.is_gift:
        outcome = (
            f"removed {removed} of storage from the recipient's account"
            if payment.is_gift_used
            else "revoked its gift voucher"
        )
        print(render.printable(f"Marked payment {short(payment)} from {payment.email} as refunded and {outcome}."))
        print(REFUND_REMINDER)
        return
    outcome = "cancelled its period" if payment.days else f"removed {removed} of storage"
    print(render.printable(f"Marked payment {short(payment)} from {payment.email} as refunded and {outcome}."))
    print(f"The customer's quota is now {format_size(reply.quota_bytes)}, with {format_size(reply.used_bytes)} used.")
    if reply.used_bytes > reply.quota_bytes:
        print(READ_ONLY_WARNING)
    print(REFUND_REMINDER)


def _close(client: AdminClient, before: pb.PaymentRecord, args: argparse.Namespace) -> None:
    _print_change(before, client.close_payment(before.payment_id, args.reason).payment)


def _list_owed(client: AdminClient, _: argparse.Namespace) -> None:
    rows = [
        [short(payment), format_money(payment.owed_amount, payment.currency), payment.email, payment.payer]
        for payment in client.payments(PaymentFilter(only_owed=True))
        if payment.owed_amount
    ]
    if rows:
        printable_rows = [[*map(render.printable, row)] for row in rows]
        render.print_table(("ID", "To return", "Account", "Paid from"), printable_rows, right=["To return"])
    else:
        print("You don't have any money to return.")


def _mark_returned(client: AdminClient, before: pb.PaymentRecord, _: argparse.Namespace) -> None:
    if before.owed_amount:
        client.mark_money_returned(before.payment_id)
        print(f"Marked {format_money(before.owed_amount, before.currency)} as returned.")
    else:
        print(f"You don't owe anything on payment {short(before)}.")


def _print_change(before: pb.PaymentRecord, after: pb.PaymentRecord) -> None:
    old_status = receipt.format_status(before)
    new_status = receipt.format_status(after)
    change = f"is still {new_status}" if old_status == new_status else f"was {old_status} and is now {new_status}"
    # Don't use the payment's own message, because it's addressed to the customer.
    message = ""
    if after.status == PaymentState.COMPLETED:
        purchase = "a gift voucher" if after.is_gift else f"{format_size(after.storage_bytes)} of storage"
        message = f" The customer bought {purchase}."
    elif reason := after.reason or after.refund_reason:
        message = f" Reason: {reason.rstrip('.')}."
    print(render.printable(f"Payment {short(after)} {change}.{message}"))
    if after.attention:
        print(render.printable(f"This payment needs an admin's attention: {after.attention}"))
