"""Buy the cheapest tier for the admin's own account, and monitor the payment and its webhook.

The gateway handles this purchase like any other, and this process never asks Campay to collect money. The payment
therefore gets its database row, receipt and storage, and the gateway completes it even if the smoke test is killed.
"""

from __future__ import annotations

import json
from contextlib import contextmanager, suppress
from datetime import datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client import account, payments
from cloudgrpc.client.admin.client import CAMPAY_TIMEOUT_S, EventSelection, EventStreamStart, PaymentFilter
from cloudgrpc.client.session import Session
from cloudgrpc.common.language import tr
from cloudgrpc.core.event_kinds import WebhookCalled
from cloudgrpc.core.payments import phone
from cloudgrpc.core.payments.offers import is_test_mode_hidden
from cloudgrpc.core.payments.payment_states import OPEN, PaymentState
from cloudgrpc.errors import CloudError
from cloudgrpc.host.doctor.findings import make_note, make_problem
from cloudgrpc.host.doctor.live_test import campay_responses
from cloudgrpc.host.doctor.live_test.dialogue import StepFailed, StepSkipped
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue

# Payments up to this age can be reused, so that repeating the smoke test costs nothing.
MAX_REUSE_AGE = timedelta(days=1)


def try_payment(dialogue: LiveTestDialogue) -> None:
    no_campay = StepSkipped("no_campay", tr("this server doesn't use Campay"))
    if not dialogue.admin.site().settings.sells:
        raise StepSkipped("sells_nothing", tr("this server doesn't sell storage"))
    if not dialogue.config.campay.mode:
        raise no_campay
    dialogue.ask_consent(tr("Make a test payment? You'll see the price before you confirm."))
    if is_test_mode_hidden(dialogue.config, dialogue.account()):
        raise StepSkipped("no_campay", tr("test payments are only offered to the addresses in [alerts] emails"))
    with _open_session(dialogue) as session:
        catalogue = payments.tiers(dialogue.gateway, session.token)
        if not (catalogue.has_campay and catalogue.tiers):
            raise no_campay
        payment = _find_reusable_payment(dialogue, catalogue.mode) or _buy(dialogue, session, catalogue)
        payment = _wait_for_outcome(dialogue, payments.PaymentClient(session), payment)

    _show_result(dialogue, payment)
    is_final_at_campay = payment.status not in OPEN or payment.attention
    if payment.transaction_ref and is_final_at_campay:
        _check_webhook(dialogue, payment)
    campay_responses.check(dialogue, payment)
    if payment.status != PaymentState.COMPLETED:
        raise StepFailed("not_paid")


@contextmanager
def _open_session(dialogue: LiveTestDialogue) -> Iterator[Session]:
    gateway = dialogue.gateway
    link = dialogue.create_sign_in_link()
    proof = gateway.call(gateway.auth.VerifyOTP, pb.VerifyOTPRequest(email=link.email, otp=link.code))
    request = pb.LoginRequest(email=link.email, verification_token=proof.verification_token)
    session = Session(gateway, gateway.call(gateway.auth.Login, request).session_token)
    try:
        yield session
    finally:
        # The token isn't stored anywhere, so it's harmless if the session stays open.
        with suppress(CloudError):
            account.sign_out(session)


def _find_reusable_payment(dialogue: LiveTestDialogue, mode: str) -> pb.PaymentRecord | None:
    """Return the account's latest payment if it's pending, or if it's paid and the admin chooses to reuse it."""
    since = dialogue.admin.now() - MAX_REUSE_AGE
    recent = dialogue.admin.payments(PaymentFilter(user=dialogue.account(), since=since.isoformat()))
    payment = next((record for record in recent if record.mode == mode and record.provider in phone.NETWORKS), None)
    if payment is None or payment.status not in {*OPEN, PaymentState.COMPLETED}:
        return None
    name = payments.short(payment)
    if payment.status in OPEN:
        dialogue.show_message(tr("Your payment {name} is still pending.", name=name))
        return payment
    wants_another = dialogue.confirm(
        tr("You can reuse your earlier payment {name} for this test at no cost. Make a new payment instead?", name=name)
    )
    return None if wants_another else payment


def _buy(dialogue: LiveTestDialogue, session: Session, catalogue: pb.GetStorageTiersResponse) -> pb.PaymentRecord:
    """Ask for a phone number and confirmation, then start the payment.

    The gateway rejects the payment if the amount differs from the one shown.
    """
    tier = min(catalogue.tiers, key=lambda tier: (tier.amount_xaf, tier.price_xaf))
    subject = tr("MTN or Orange number to pay from")
    number, provider = dialogue.ask_valid(subject, partial(_parse_payer, catalogue))
    price = f"{tier.amount_xaf} {tier.currency}"
    dialogue.show_message(
        tr(
            "The cheapest plan is {offer}. This is a real purchase: your account will get the storage, and the money "
            "will go to your Campay balance, minus Campay's fee.",
            offer=tier.title,
        )
    )
    dialogue.ask_consent(tr("Charge {price} to +{number}?", price=price, number=number))
    dialogue.show_message(
        tr(
            "The server will keep tracking this payment even if you stop the test. To check on it, run: "
            "{cloudgrpc:admin --payments}"
        )
    )
    dialogue.record(is_requested=True)
    order = payments.build_order(session, tier, provider, number)
    payment: pb.PaymentRecord = session.call(session.gateway.payments.InitiatePayment, order, CAMPAY_TIMEOUT_S).payment
    if payment.is_unclear:
        dialogue.report_difference("collect_unclear", tr("Campay's response didn't include a payment reference"))
    return payment


def _parse_payer(catalogue: pb.GetStorageTiersResponse, typed: str) -> tuple[str, str]:
    """Return the normalised phone number and its mobile network. Raises: PhoneWrong."""
    number = phone.normalise(typed)
    prefixes = {"mtn_momo": catalogue.mtn_prefixes, "orange_money": catalogue.orange_prefixes}
    return number, phone.get_network(number, prefixes)


def _wait_for_outcome(
    dialogue: LiveTestDialogue, user_payments: payments.PaymentClient, payment: pb.PaymentRecord
) -> pb.PaymentRecord:
    """Wait until the payment finishes or needs attention, or until the admin stops waiting.

    Return the admin view of the payment.
    """

    def poll_outcome() -> pb.PaymentRecord | None:
        # This makes the gateway check the status with Campay.
        user_payments.check(payment.payment_id)
        current = dialogue.admin.payment(payment.payment_id)
        return current if current.status not in OPEN or current.attention else None

    if payment.status in OPEN:
        code = payment.ussd_code or phone.USSD[payment.provider]
        dialogue.show_message(
            tr("Confirm the payment on your phone. If you don't see a prompt, dial {code}", code=code)
        )
    waiting_message = tr("The payment is still pending.")
    return dialogue.wait_for(waiting_message, poll_outcome) or dialogue.admin.payment(payment.payment_id)


def _show_result(dialogue: LiveTestDialogue, payment: pb.PaymentRecord) -> None:
    dialogue.record(
        mode=payment.mode,
        provider=payment.provider,
        status=payment.status,
        has_ussd_code=bool(payment.ussd_code),
        needs_operator=bool(payment.attention),
    )
    name = payments.short(payment)
    if payment.status == PaymentState.COMPLETED:
        dialogue.record(completed_after_s=_seconds_since_start(payment, payment.completed_at))
        dialogue.show_success(tr("payment {name} succeeded and the storage was added", name=name))
        return
    detail = payment.attention or payment.reason or payment.status
    message = tr("payment {name} hasn't completed: {detail}", name=name, detail=detail)
    advice = tr(
        "If the money arrives later, it will be credited or reported to you. To check, run: "
        "{cloudgrpc:admin --payments}"
    )
    dialogue.show([make_problem("payment", message, advice)])


def _check_webhook(dialogue: LiveTestDialogue, payment: pb.PaymentRecord) -> None:
    config = dialogue.config
    has_webhook = bool(config.campay.webhook_key and config.http.port)
    dialogue.record(has_webhook=has_webhook)
    if not has_webhook:
        dialogue.show([make_note("webhook", tr("turned off, so it wasn't tested"))])
        return
    waiting_message = tr("Campay hasn't called the webhook yet.")
    event = dialogue.wait_for(waiting_message, partial(_find_webhook_event, dialogue, payment))
    if event is None:
        dialogue.report_difference(
            "webhook_not_called",
            tr("no webhook call was received for this payment"),
            tr("Check the webhook URL in Campay, then run: {cloudgrpc:doctor --production}"),
        )
        return
    call = json.loads(event.details)
    dialogue.record(
        webhook_method=call["method"],
        webhook_fields=call["field_names"],
        webhook_after_s=_seconds_since_start(payment, event.timestamp),
    )
    if call["is_refused"]:
        dialogue.report_difference(
            "webhook_signature_refused",
            tr("the webhook signature is missing or invalid"),
            tr("Check that [campay] webhook_key matches your app's key in Campay."),
        )
    else:
        dialogue.show_success(tr("Campay called the webhook with a valid signature"))


def _find_webhook_event(dialogue: LiveTestDialogue, payment: pb.PaymentRecord) -> pb.SystemEvent | None:
    """Return the webhook event for this payment, preferring an accepted call to a rejected one."""
    events = dialogue.admin.events(
        EventSelection([WebhookCalled.code]), EventStreamStart(since=payment.created_at), stop_at_end=True
    )
    calls = [event for event in events if json.loads(event.details)["payment_id"] == payment.payment_id]
    return min(calls, key=lambda event: json.loads(event.details)["is_refused"], default=None)


def _seconds_since_start(payment: pb.PaymentRecord, moment: str) -> int:
    elapsed = datetime.fromisoformat(moment) - datetime.fromisoformat(payment.created_at)
    return round(elapsed.total_seconds())
