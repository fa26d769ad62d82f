"""Follow a real payment SMS from the admin's phone through the SMS forwarder, and ask whether it was parsed
correctly.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.common.language import tr
from cloudgrpc.core.payments.incoming.forwarder import ForwardedSmsOutcome
from cloudgrpc.host.doctor.live_test.dialogue import StepSkipped

if TYPE_CHECKING:
    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue
    from cloudgrpc.pb import cloud_storage_pb2 as pb


def try_forwarder(dialogue: LiveTestDialogue) -> None:
    if not dialogue.admin.get_forwarder().has_key:
        raise StepSkipped("no_forwarder", tr("no phone is set up to forward SMS messages to this server"))
    dialogue.ask_consent(
        tr("Test the SMS forwarder? You'll need a second phone to send yourself a small amount of money.")
    )
    before = dialogue.admin.get_forwarder()
    known_ids = {transaction.transaction_id for transaction in dialogue.admin.transactions().transactions}
    # Test with the phone locked: Android stops background apps while the screen is off, as it will be overnight.
    dialogue.ask(tr("Lock your phone, then send the money to your payment number. Press Enter once you've sent it: "))

    delivery = dialogue.wait_for(
        tr("The server hasn't received a payment SMS."), partial(_find_new_payment_sms, dialogue, before)
    )
    if delivery is None:
        _report_missing_sms(dialogue, before)
        return
    if delivery.outcome == ForwardedSmsOutcome.UNLISTED_SENDER:
        dialogue.report_difference(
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
    if delivery.outcome == ForwardedSmsOutcome.UNKNOWN_LAYOUT:
        message = tr(
            "the payment SMS is in an unknown format, so you'll need to confirm the first few payments manually"
        )
        dialogue.report_difference("unknown_layout", message, _bug_report_advice())
    else:
        dialogue.show_success(tr("the payment SMS arrived and its format was recognised"))
    _check_parsed_transaction(dialogue, known_ids)


def _find_new_payment_sms(dialogue: LiveTestDialogue, before: pb.Forwarder) -> pb.ForwarderDelivery | None:
    return next(
        (sms for sms in _list_new_deliveries(dialogue, before) if sms.outcome != ForwardedSmsOutcome.OTHER), None
    )


def _list_new_deliveries(dialogue: LiveTestDialogue, before: pb.Forwarder) -> list[pb.ForwarderDelivery]:
    return [delivery for delivery in dialogue.admin.get_forwarder().deliveries if delivery not in before.deliveries]


def _report_missing_sms(dialogue: LiveTestDialogue, before: pb.Forwarder) -> None:
    if _list_new_deliveries(dialogue, before):
        dialogue.report_difference(
            "not_a_receipt", tr("an SMS arrived, but it wasn't recognised as a payment SMS"), _bug_report_advice()
        )
    else:
        advice = tr(
            "Check the server address in the forwarding app, and make sure the phone is online and allows the app to "
            "run in the background."
        )
        dialogue.report_difference("forwarder_silent", tr("the phone hasn't forwarded any messages"), advice)


def _check_parsed_transaction(dialogue: LiveTestDialogue, known_ids: set[str]) -> None:
    """Have the admin compare the new transaction with the SMS on both phones.

    A transaction that has already paid for an order isn't listed.
    """
    unused = dialogue.admin.transactions().transactions
    transaction = next((candidate for candidate in unused if candidate.transaction_id not in known_ids), None)
    if transaction is None:
        return
    question = tr(
        "Does your SMS show {amount} and transaction ID {transaction_id}?",
        amount=f"{transaction.amount} {transaction.currency}",
        transaction_id=render.printable(transaction.transaction_id),
    )
    if dialogue.ask_yes_no(question):
        dialogue.record(has_payer_same_id=dialogue.ask_yes_no(tr("Does the payer's SMS show the same transaction ID?")))
    else:
        dialogue.report_difference("misread", tr("the payment SMS was read incorrectly"), _bug_report_advice())


def _bug_report_advice() -> str:
    return tr("Send the SMS text to the CloudGrpc maintainers, with the names and numbers replaced by made-up ones.")
