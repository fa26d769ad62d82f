"""`admin payment claims|confirm|attach|refuse`: review the transfers that customers say they have sent.

`confirm` takes the transaction ID and amount from a line of the admin's statement, and looks up the claim itself. This
lets a script pass in every line of a statement, and safely do so again.
"""

from __future__ import annotations

import sys
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.client.admin.client import PaymentFilter
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal import receipt, render
from cloudgrpc.client.terminal.flags import add_yes
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.money import format_money
from cloudgrpc.core.payments.offers import MAX_PRICE_XAF, TRANSFER
from cloudgrpc.core.payments.payment_ids import SHORT_ID_DIGITS
from cloudgrpc.core.payments.payment_states import PaymentState
from cloudgrpc.core.payments.statements import amounts
from cloudgrpc.core.payments.transfers import AmountDifferenceAction
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import PaymentUnknown, RivalClaims, UsageWrong

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.client.terminal.subcommands import SubcommandSet
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin payment"
STATEMENT_WARNING = "Check your own statement. Never rely on the customer's SMS, because anyone can forge one."


def add_subcommands(actions: SubcommandSet) -> None:
    listing = actions.add(
        "claims", lambda _: None, "List the transfers waiting for your review.", f"{PROG} claims --json"
    )
    listing.set_defaults(handler=_list)
    listing.add_argument(
        "--unclaimed", action="store_true", help="with --json, also list unclaimed orders that may have been paid"
    )

    description = "Confirm a transfer that appears on your statement, and add the storage."
    confirm = actions.add("confirm", lambda _: None, description, f"{PROG} confirm SGH7K2LM9P --amount 100 --yes")
    confirm.description = f"{confirm.description}\n{STATEMENT_WARNING}"
    confirm.set_defaults(handler=_confirm)
    confirm.add_argument(
        "--payment",
        metavar="ID",
        help="payment to confirm, if several claim the transaction or the payment was rejected",
    )

    description = (
        "Pay an order with a transaction that the customer didn't enter. Both transaction IDs will be marked as used."
    )
    attach = actions.add("attach", lambda _: None, description, f"{PROG} attach 3f9c2a17 SGH7K2LM9P --amount 100")
    attach.set_defaults(handler=partial(_confirm, attach=True))
    attach.add_argument("payment", metavar="ID", help="payment ID, or its first few characters")
    for subparser in (confirm, attach):
        subparser.add_argument("transaction", metavar="TRANSACTION", help="transaction ID on your statement")
        subparser.add_argument("--amount", metavar="N", required=True, help="amount as shown on your statement")
        subparser.add_argument(
            "--difference",
            choices=[str(choice) for choice in AmountDifferenceAction],
            default="",
            help="if the amount differs: give the customer what they ordered and return any excess (as_ordered) or "
            "keep it (keep), or give as many days as the amount covers (prorate)",
        )

    description = "Reject a claimed transfer. The customer will see the reason."
    reject = actions.add("refuse", lambda _: None, description, f"{PROG} refuse 3f9c2a17")
    reject.set_defaults(handler=_reject)
    reject.add_argument("payment", metavar="ID", help="payment ID, or its first few characters")
    reject.add_argument(
        "--reason", metavar="TEXT", default="", help="reason shown to the customer (default: not on the statement)"
    )
    reject.add_argument("--returned", metavar="N", help="amount you received and are sending back")
    reject.add_argument(
        "--transaction", metavar="ID", default="", help="transaction ID on your statement, if different"
    )
    for subparser in (listing, confirm, attach, reject):
        common.add_json(subparser)
    for subparser in (confirm, attach, reject):
        add_yes(subparser)


def parse_amount(text: str, currency: str) -> int:
    """Parse an amount in the currency's notation, dropping any cents because prices are whole numbers.

    Raises: UsageWrong.
    """
    amount = amounts.parse_typed(text, currency)
    if amount is None or not (amount == 0 or 1 <= amount <= MAX_PRICE_XAF):
        raise UsageWrong(reason=f"{text!r} isn't a valid amount in {currency}; enter a number such as 1500")
    return int(amount)


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    claims = client.list_claims()
    if args.unclaimed or not args.json:
        claims += client.list_unclaimed_orders()
    if args.json:
        render.print_json_list(map(_claim_to_json, claims))
    elif claims:
        titles = ("ID", "Claimed", "Transaction", "Amount", "To", "Customer", "Note")
        render.print_table(titles, [_format_row(claim) for claim in claims], right=["Amount"])
        print_earlier_uses(item for claim in claims for item in (claim.transaction, *claim.proposals))
        print(f"\n{STATEMENT_WARNING}")
        if any(claim.proposals for claim in claims):
            common.print_status(
                f"To accept a possible match, run: {format_command('admin payment attach ID TRANSACTION --amount N')}"
            )
        if any(claim.transaction.balance_gap for claim in claims):
            print(
                "An SMS may be missing. Confirm the oldest payment that is on hold for its balance to release the rest."
            )
    else:
        print("There are no transfers to confirm.")


def _confirm(client: AdminClient, args: argparse.Namespace, *, attach: bool = False) -> None:
    claimed = client.payment(args.payment) if args.payment else _find_claimed_payment(client, args.transaction)
    received = parse_amount(args.amount, claimed.currency)
    amount = format_money(received, claimed.currency)
    _warn_of_earlier_use(client, args.transaction, claimed.payment_id)
    lines = [f"{claimed.email}  {receipt.format_summary(claimed)}"]
    if not common.confirm_unless_yes(
        args,
        lines,
        f"Does your statement show transaction {args.transaction} for {amount}?",
        warnings=[STATEMENT_WARNING],
    ):
        return
    claimed_id = claimed.operator_reference if attach else None
    payment = client.confirm_payment(claimed.payment_id, args.transaction, received, args.difference, claimed_id)
    if args.json:
        render.print_json(_payment_to_json(payment))
        return
    if payment.status != PaymentState.COMPLETED:
        common.print_status(f"Linked {args.transaction} to payment {short(payment)}. No storage was added.")
        return
    state = "was already confirmed" if claimed.status == PaymentState.COMPLETED else "has been confirmed"
    size = format_size(payment.storage_bytes)
    common.print_status(f"Payment {short(payment)} from {payment.email} {state}. The customer bought {size}.")
    if payment.received_amount > payment.amount_xaf:
        print(f"Send {format_money(payment.received_amount - payment.amount_xaf, payment.currency)} back to the payer.")


def _warn_of_earlier_use(client: AdminClient, transaction_id: str, payment_id: str) -> None:
    """Warn on stderr, so that the admin also sees it with --yes or --json."""
    for item in client.transactions(transaction_id).transactions:
        is_named = transaction_ids.make_key(item.transaction_id) == transaction_ids.make_key(transaction_id)
        if is_named and item.maybe_counted_payment_id not in {"", payment_id}:
            print(_describe_earlier_use(item), file=sys.stderr)


def print_earlier_uses(transactions: Iterable[pb.IncomingTransaction]) -> None:
    lines = dict.fromkeys(_describe_earlier_use(item) for item in transactions if item.maybe_counted_payment_id)
    if lines:
        command = format_command("admin payment attach ID TRANSACTION --amount N")
        print("", *lines, f"If so, link it to that payment, which adds no storage: {command}", sep="\n")


def _describe_earlier_use(transaction: pb.IncomingTransaction) -> str:
    return render.printable(
        f"{transaction.transaction_id} may already have been counted for payment "
        f"{transaction.maybe_counted_payment_id[:SHORT_ID_DIGITS]} from {transaction.maybe_counted_email}."
    )


def _reject(client: AdminClient, args: argparse.Namespace) -> None:
    claimed = client.payment(args.payment)
    returned = parse_amount(args.returned, claimed.currency) if args.returned else 0
    question = f"Reject transaction {claimed.operator_reference or 'without an ID'}?"
    if not common.confirm_unless_yes(args, [f"{claimed.email}  {receipt.format_summary(claimed)}"], question):
        return
    payment = client.reject_payment(claimed.payment_id, args.reason, returned, args.transaction)
    if args.json:
        render.print_json(_payment_to_json(payment))
    else:
        common.print_status(f"Payment {short(payment)} from {payment.email} was rejected: {payment.reason}.")


def _find_claimed_payment(client: AdminClient, transaction_id: str) -> pb.PaymentRecord:
    """Return the payment that already used a transaction, or else the only open claim for it.

    Raises: PaymentUnknown, RivalClaims.
    """
    key = transaction_ids.make_key(transaction_id)
    transfers = (
        [payment for payment in client.payments(PaymentFilter(reference=key)) if payment.mode == TRANSFER]
        if key
        else []
    )
    used = [payment for payment in transfers if payment.received_amount]
    candidates = used or [payment for payment in transfers if payment.status == PaymentState.PROCESSING]
    if not candidates:
        raise PaymentUnknown.with_message(f"No open claim matches transaction {transaction_id}.")
    if len(candidates) > 1:
        raise RivalClaims(claims=", ".join(f"{short(payment)} from {payment.email}" for payment in candidates))
    return candidates[0]


def _format_row(claim: pb.PaymentClaim) -> list[str]:
    """Return a claim's table row. Cells are sanitised for the terminal, as some contain customer input."""
    payment = claim.payment
    notes = [f"paid from {payment.payer}"] if payment.payer else []
    if claim.rival_payment_ids:
        notes.append("MULTIPLE CLAIMS")
    if claim.resembled_id:
        notes.append(f"SIMILAR TO USED ID {claim.resembled_id}")
    if claim.was_refused:
        notes.append("previously rejected")
    if claim.HasField("transaction"):
        notes.append(claim.verdict.replace("_", " "))
    if claim.transaction.hold:
        notes.append(describe_hold(claim.transaction))
    notes += [f"possible match: {match.transaction_id} from {match.payer or 'someone'}" for match in claim.proposals]
    cells = [
        short(payment),
        render.local_time(payment.claimed_at) if payment.claimed_at else "not yet",
        payment.operator_reference,
        format_money(payment.amount_xaf, payment.currency),
        payment.place_name,
        f"{claim.full_name} {payment.email}",
        ", ".join(notes),
    ]
    return [render.printable(cell) for cell in cells]


def describe_hold(transaction: pb.IncomingTransaction) -> str:
    if transaction.hold == "balance" and transaction.is_before_first_balance:
        return "on hold: no balance to compare with yet"
    gap = transaction.balance_gap
    difference = f" is {gap.lstrip('-')} {'lower' if gap.startswith('-') else 'higher'} than expected" if gap else ""
    return f"on hold: {transaction.hold.replace('_', ' ')}{difference}"


def _payment_to_json(payment: pb.PaymentRecord) -> dict[str, object]:
    return receipt.to_json(payment) | {"email": payment.email}


def _claim_to_json(claim: pb.PaymentClaim) -> dict[str, object]:
    return _payment_to_json(claim.payment) | {
        "full_name": claim.full_name,
        "payer": claim.payment.payer or None,
        "claimed_at": claim.payment.claimed_at or None,
        "rival_payment_ids": list(claim.rival_payment_ids),
        "was_refused": claim.was_refused,
        "resembled_id": claim.resembled_id or None,
        "verdict": claim.verdict,
        "proposed_ids": [proposal.transaction_id for proposal in claim.proposals],
        "maybe_counted": {
            item.transaction_id: item.maybe_counted_payment_id
            for item in (claim.transaction, *claim.proposals)
            if item.maybe_counted_payment_id
        },
    }
