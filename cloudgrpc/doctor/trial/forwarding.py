"""Follow a real payment SMS from the admin's phone through the SMS forwarder, and ask whether it was parsed
correctly.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming.forwarder import Outcome
from cloudgrpc.doctor.trial.dialogue import Skipped
from cloudgrpc.terminal import render
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from cloudgrpc.doctor.trial.dialogue import Dialogue
    from cloudgrpc.pb import cloud_storage_pb2 as pb


def try_forwarder(dialogue: Dialogue) -> None:
    if not dialogue.admin.forwarder().has_key:
        raise Skipped("no_forwarder", tr("no phone is set up to forward SMS messages to this server"))
    dialogue.ask_consent(
        tr("Test the SMS forwarder? You'll need a second phone to send yourself a small amount of money.")
    )
    before = dialogue.admin.forwarder()
    known_ids = {one.transaction_id for one in dialogue.admin.transactions().transactions}
    # Test with the phone locked: Android stops background apps while the screen is off, as it will be overnight.
    dialogue.ask(tr("Lock your phone, then send the money to your payment number. Press Enter once you've sent it: "))

    delivery = dialogue.wait_for(
        tr("The server hasn't received a payment SMS."), partial(_new_receipt, dialogue, before)
    )
    if delivery is None:
        _explain_silence(dialogue, before)
        return
    if delivery.outcome == Outcome.UNLISTED_SENDER:
        dialogue.differs(
            "unlisted_sender",
            tr(
                "the payment SMS came from {sender}, which isn't in your list of senders",
                sender=render.printable(delivery.sender),
            ),
            tr(
                "If this sender is your mobile network, add it to the SMS forwarder's list of senders in the admin "
                "console."
            ),
        )
        return
    if delivery.outcome == Outcome.UNKNOWN_LAYOUT:
        words = tr("the payment SMS is in an unknown format, so you'll need to confirm these payments manually")
        dialogue.differs("unknown_layout", words, _advice_to_report())
    else:
        dialogue.works(tr("the payment SMS arrived and its format was recognised"))
    _check_reading(dialogue, known_ids)


def _new_receipt(dialogue: Dialogue, before: pb.Forwarder) -> pb.ForwarderDelivery | None:
    return next((one for one in _new_deliveries(dialogue, before) if one.outcome != Outcome.OTHER), None)


def _new_deliveries(dialogue: Dialogue, before: pb.Forwarder) -> list[pb.ForwarderDelivery]:
    return [one for one in dialogue.admin.forwarder().deliveries if one not in before.deliveries]


def _explain_silence(dialogue: Dialogue, before: pb.Forwarder) -> None:
    if _new_deliveries(dialogue, before):
        dialogue.differs(
            "not_a_receipt", tr("an SMS arrived, but it wasn't recognised as a payment SMS"), _advice_to_report()
        )
    else:
        advice = tr(
            "Check the server address in the forwarding app, and make sure the phone is online and allows the app to "
            "run in the background."
        )
        dialogue.differs("forwarder_silent", tr("the phone hasn't forwarded any messages"), advice)


def _check_reading(dialogue: Dialogue, known_ids: set[str]) -> None:
    """Have the admin compare the new transaction with the SMS on both phones.

    A transaction that has already paid for an order isn't listed.
    """
    unused = dialogue.admin.transactions().transactions
    transaction = next((one for one in unused if one.transaction_id not in known_ids), None)
    if transaction is None:
        return
    question = tr(
        "Does your SMS show {amount} and transaction ID {transaction_id}?",
        amount=f"{transaction.amount} {transaction.currency}",
        transaction_id=render.printable(transaction.transaction_id),
    )
    if dialogue.observe(question):
        dialogue.record(has_payer_same_id=dialogue.observe(tr("Does the payer's SMS show the same transaction ID?")))
    else:
        dialogue.differs("misread", tr("the payment SMS was read incorrectly"), _advice_to_report())


def _advice_to_report() -> str:
    return tr("Send the SMS text to the CloudGrpc maintainers, with the names and numbers replaced by made-up ones.")
