"""Look up a payment in Campay and compare each response with what the gateway expects. This never moves money."""

from __future__ import annotations

import asyncio
import uuid
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.core.payments.payment_states import ExpectedCampayRecord, PaymentState, PaymentVerdict, evaluate_record
from cloudgrpc.errors import CampayDown
from cloudgrpc.gateway.integrations.campay.client import CampayClient
from cloudgrpc.host.doctor.live_test.allow_list import describe_json_shape

if TYPE_CHECKING:
    from cloudgrpc.core.payments.payment_states import CampayHistoryEntry
    from cloudgrpc.gateway.integrations.campay.responses import CampayResponse
    from cloudgrpc.host.doctor.live_test.allow_list import Fact
    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue
    from cloudgrpc.pb import cloud_storage_pb2 as pb

DAY = timedelta(days=1)

# Campay may timestamp a transaction when it finishes. A larger offset from the start time means that Campay isn't using
# UTC.
MAX_OFFSET_MINUTES = 30


def check(dialogue: LiveTestDialogue, payment: pb.PaymentRecord) -> None:
    """Request the payment's record, an unknown record, the history and the balance.

    The shape of each response is saved in the report.
    """
    shapes: dict[str, Fact] = {}

    def keep_shape(path: str, response: CampayResponse) -> None:
        endpoint = path.split("/")[1]
        is_unknown_record = endpoint == "transaction" and payment.transaction_ref not in path
        name = "error" if is_unknown_record else endpoint
        # The history is requested one day at a time, and a day with no entries doesn't reveal an entry's fields.
        if name not in shapes or payment.transaction_ref in response.text:
            shapes[name] = {"status": response.status, "response": describe_json_shape(response.body)}

    campay = CampayClient(dialogue.config.campay, keep_shape)
    try:
        if payment.transaction_ref:
            _check_record(dialogue, campay, payment)
        _check_unknown_record(dialogue, campay)
        _check_history(dialogue, campay, payment)
        _check_balance(dialogue, campay)
    finally:
        campay.close()
        dialogue.record(campay_answers=shapes)


def _check_record(dialogue: LiveTestDialogue, campay: CampayClient, payment: pb.PaymentRecord) -> None:
    try:
        record = asyncio.run(campay.get_transaction(payment.transaction_ref))
    except CampayDown as error:
        dialogue.report_difference("record_unreadable", tr("couldn't get the payment details: {reason}", reason=error))
        return
    if record is None:
        dialogue.report_difference("record_unknown", tr("Campay doesn't recognise the payment's reference"))
        return
    dialogue.record(campay_status=record.status, campay_currency=record.currency)
    expected = ExpectedCampayRecord(
        payment.transaction_ref, payment.payment_id, payment.amount_xaf, is_demo=payment.mode == "demo"
    )
    verdict, difference = evaluate_record(expected, record)
    if difference:
        dialogue.record(is_same_amount=record.amount_xaf == payment.amount_xaf)
        dialogue.record(names_payment=record.external_reference == payment.payment_id)
        dialogue.report_difference(
            "record_mismatch", tr("Campay's record doesn't match this payment: {difference}", difference=difference)
        )
    if verdict is not PaymentVerdict.COMPLETE:
        return
    dialogue.show_success(tr("Campay's record matches the payment"))
    if record.fee_cents is None:
        message = tr("Campay's payment record has no app_amount, so the fees are unknown")
        dialogue.report_difference("record_without_fee", message)
    if not record.operator_reference:
        message = tr(
            "Campay's payment record has no operator_reference, so you can't look up a payment by the transaction ID "
            "in a customer's SMS"
        )
        dialogue.report_difference("record_without_operator_reference", message)


def _check_unknown_record(dialogue: LiveTestDialogue, campay: CampayClient) -> None:
    """Check that Campay's response to an unknown reference can be distinguished from an outage."""
    try:
        asyncio.run(campay.get_transaction(str(uuid.uuid4())))
    except CampayDown as error:
        dialogue.report_difference(
            "unknown_reference_looks_like_outage",
            tr(
                "Campay didn't return a usable response when asked about an unknown payment reference: {reason}",
                reason=error,
            ),
        )


def _check_history(dialogue: LiveTestDialogue, campay: CampayClient, payment: pb.PaymentRecord) -> None:
    """Check the history, which the gateway uses to find payments after a lost response or a restore."""
    started_at = datetime.fromisoformat(payment.created_at)

    def find() -> CampayHistoryEntry | None:
        history = asyncio.run(campay.list_transactions(started_at - DAY, started_at + DAY))
        return next((entry for entry in history if entry.payment_id == payment.payment_id), None)

    is_paid = payment.status == PaymentState.COMPLETED
    waiting_message = tr("The payment isn't in Campay's history.")
    try:
        entry = dialogue.wait_for(waiting_message, find) if is_paid else find()
    except CampayDown as error:
        dialogue.report_difference("history_unreadable", tr("couldn't get the payment history: {reason}", reason=error))
        return
    dialogue.record(is_in_history=entry is not None)
    if entry and is_paid:
        _compare_entry(dialogue, entry, payment)
    elif is_paid:
        message = tr(
            "the payment isn't in Campay's history, so the server couldn't recover it from there after a restore"
        )
        dialogue.report_difference("history_lacks_payment", message)


def _compare_entry(dialogue: LiveTestDialogue, entry: CampayHistoryEntry, payment: pb.PaymentRecord) -> None:
    started_s = datetime.fromisoformat(payment.created_at).timestamp()
    offset_minutes = round((entry.at / 1_000_000 - started_s) / 60) if entry.at else None
    is_demo_amount = payment.mode == "demo" and entry.amount_xaf == 0
    matches = {
        "reference": entry.reference == payment.transaction_ref,
        "amount": entry.amount_xaf == payment.amount_xaf or is_demo_amount,
        "status": entry.status == "SUCCESSFUL",
        "operator": entry.provider == payment.provider,
        "phone_number": bool(entry.phone),
        "datetime": offset_minutes is not None and abs(offset_minutes) <= MAX_OFFSET_MINUTES,
    }
    dialogue.record(history_matches=matches, history_status=entry.status, history_offset_minutes=offset_minutes)
    fields = ", ".join(name for name, is_match in matches.items() if not is_match)
    if fields:
        message = tr("these fields in Campay's history don't match the payment: {fields}", fields=fields)
        dialogue.report_difference("history_mismatch", message)
    else:
        dialogue.show_success(tr("the payment is in Campay's history"))


def _check_balance(dialogue: LiveTestDialogue, campay: CampayClient) -> None:
    try:
        balance_xaf = asyncio.run(campay.get_balance())
    except CampayDown as error:
        dialogue.report_difference("balance_unreadable", tr("couldn't get the balance: {reason}", reason=error))
    else:
        dialogue.show_success(tr("your Campay balance is {amount} XAF", amount=balance_xaf))
