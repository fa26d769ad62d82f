"""`admin transactions ...`: list the money received on the admin's payment numbers, and import statements."""

from __future__ import annotations

import getpass
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.base.text import text_files
from cloudgrpc.client.admin.commands import common
from cloudgrpc.client.admin.commands.claims import describe_hold, print_earlier_uses
from cloudgrpc.client.payments import short
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.client.terminal.parser import CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet
from cloudgrpc.errors import LocalFile, StatementLocked

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from cloudgrpc.client.admin.client import AdminClient
    from cloudgrpc.pb import cloud_storage_pb2 as pb

PROG = "cloudgrpc admin transactions"

# Higher than the gateway's limit, so that the gateway rejects an oversized file and reports its own limit.
MAX_READ_BYTES = 800 << 10

TEXT_FIELDS = (
    "transaction_id amount currency payer occurred_at source sender hold alarm payment_id email balance_gap "
    "disputed_by maybe_counted_payment_id"
)


def build_parser(_subcommand: str) -> CommandParser:
    example = f"{PROG} add statement.pdf --confirm"
    parser = CommandParser(
        PROG, "List unused transactions on your payment numbers, and payments that need checking.", f"{PROG}\n{example}"
    )
    parser.set_defaults(handler=_list)
    parser.add_argument(
        "--search", metavar="TEXT", default="", help="search by part of an ID, payer name or payer number"
    )
    common.add_json(parser)
    actions = SubcommandSet(parser, lambda _: None)

    add = actions.add(
        "add", lambda _: None, "Import transactions from a statement or your payment SMS messages.", example
    )
    add.set_defaults(handler=_add)
    add.add_argument(
        "file",
        metavar="FILE",
        help="text, CSV, spreadsheet or PDF file; if it needs a password, enter it at the prompt or pass it on stdin",
    )
    add.add_argument("--confirm", action="store_true", help="confirm claims that match exactly")
    common.add_json(add)

    keep = actions.add("keep", lambda _: None, "Keep a payment and dismiss its alert.", f"{PROG} keep 3f9c2a17")
    keep.set_defaults(handler=_keep)
    keep.add_argument("payment", metavar="ID", help="payment ID, or its first few characters")

    description = "Mark an unused transaction as not for storage, so that no claim matches it."
    exclude = actions.add("exclude", lambda _: None, description, f"{PROG} exclude SGH7K2LM9P")
    exclude.set_defaults(handler=_exclude)
    exclude.add_argument("transaction", metavar="TRANSACTION", help="transaction ID")
    return parser


def _list(client: AdminClient, args: argparse.Namespace) -> None:
    listing = client.transactions(args.search)
    if args.json:
        unused = [_to_json(transaction) for transaction in listing.transactions]
        render.print_json({"unused": unused, "has_more": listing.has_more, **_unverified_to_json(listing)})
        return
    if listing.transactions:
        _print_table(listing.transactions)
        print_earlier_uses(listing.transactions)
    else:
        print("No unused transactions found.")
    if listing.has_more:
        print("Use --search to find older transactions.")
    _print_unverified(listing)


def _add(client: AdminClient, args: argparse.Namespace) -> None:
    reply = _import(client, _read_statement(args.file))
    matched = [claim.payment for claim in client.list_claims() if claim.verdict == "matched"]
    if args.confirm:
        for payment in matched:
            client.confirm_payment(payment.payment_id, payment.operator_reference, payment.amount, difference="")
    listing = client.transactions()
    recognised = reply.comparison.transactions
    if args.json:
        counts = {"recognised": recognised, "added": reply.added, "matched": len(matched)}
        render.print_json({**counts, **_unverified_to_json(listing)})
        return
    print(f"Transactions recognised: {recognised}. New incoming transactions: {reply.added}.")
    if reply.comparison.rounded_ids:
        print("A spreadsheet app rounded some IDs or phone numbers. Use the original file you downloaded.")
    print(f"Claims {'confirmed' if args.confirm else 'that --confirm would confirm'}: {len(matched)}.")
    _print_unverified(listing)


def _read_statement(path: str) -> bytes:
    try:
        with Path(path).open("rb") as file:
            return file.read(MAX_READ_BYTES)
    except OSError as error:
        raise LocalFile(path=path, reason=error.strerror or str(error)) from error


def _import(client: AdminClient, statement: bytes) -> pb.ImportTransactionsResponse:
    try:
        return client.import_transactions(statement, password="")
    except StatementLocked:
        password = getpass.getpass("Statement password: ") if terminal.can_ask() else text_files.read_line(sys.stdin)
        return client.import_transactions(statement, password.strip())


def _keep(client: AdminClient, args: argparse.Namespace) -> None:
    payment = client.payment(args.payment)
    client.keep_payment(payment.payment_id)
    common.print_status(f"Kept payment {short(payment)} from {payment.email} unchanged.")


def _exclude(client: AdminClient, args: argparse.Namespace) -> None:
    client.exclude_transaction(args.transaction)
    common.print_status(render.printable(f"Marked transaction {args.transaction} as not for storage."))


def _print_unverified(listing: pb.ListTransactionsResponse) -> None:
    if listing.unchecked:
        print(f"\nRecent payments confirmed by SMS but not in a statement yet: {listing.unchecked_count}. The oldest:")
        _print_table(listing.unchecked)
    if listing.alarms:
        print("\nThese confirmed payments were reversed or are missing from your statement, or are disputed:")
        _print_table(listing.alarms)
        common.print_status(
            f"Resolve each one with: {format_command('admin payment refund ID --reason TEXT')}   or: "
            f"{format_command('admin transactions keep ID')}"
        )


def _print_table(transactions: Sequence[pb.IncomingTransaction]) -> None:
    render.print_table(
        ("Time", "Transaction", "Amount", "Payer", "Note"), list(map(_format_row, transactions)), ["Amount"]
    )


def _format_row(transaction: pb.IncomingTransaction) -> list[str]:
    notes = [transaction.source, "reversed" if transaction.is_reversed else transaction.alarm]
    if transaction.payment_id:
        notes.append(f"payment {transaction.payment_id[:8]} from {transaction.email}")
    elif transaction.hold:
        notes.append(describe_hold(transaction))
    if transaction.disputed_by:
        notes.append(f"claimed by {transaction.disputed_by}")
    cells = [
        render.local_time(transaction.occurred_at),
        transaction.transaction_id,
        f"{transaction.amount or '?'} {transaction.currency}".strip(),
        transaction.payer,
        ", ".join(filter(None, notes)),
    ]
    return [render.printable(cell) for cell in cells]


def _to_json(transaction: pb.IncomingTransaction) -> dict[str, object]:
    texts = {name: getattr(transaction, name) or None for name in TEXT_FIELDS.split()}
    return {**texts, "is_reversed": transaction.is_reversed}


def _unverified_to_json(listing: pb.ListTransactionsResponse) -> dict[str, object]:
    return {
        "alarms": [_to_json(transaction) for transaction in listing.alarms],
        "unchecked": [_to_json(transaction) for transaction in listing.unchecked],
        "unchecked_count": listing.unchecked_count,
    }
