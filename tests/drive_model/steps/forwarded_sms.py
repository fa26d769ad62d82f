"""Steps in which the seller's phone forwards payment SMS messages.

These include duplicate, late, forged and reversed messages, and delivery to two gateways.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from grpc import StatusCode

from drive_model.drive import LIFETIME_TIER
from drive_model.history import step
from drive_model.invariants import require
from drive_model.steps import backups
from drive_model.steps.payments import TILL, claim_transfer, record_purchase
from support.clients.seller_phone import forward

if TYPE_CHECKING:
    from drive_model.history import ModelHistory

SENDER = "MobileMoney"
PAYER = "237670000111"
PRICE = LIFETIME_TIER["price_xaf"]


@dataclass(frozen=True)
class ModelSms:
    transaction_id: str
    text: str
    sent_at_s: float


@dataclass
class ModelSellerPhone:
    url: str = ""
    balance: int = 1
    ended_urls: list[str] = field(default_factory=list)
    # The messages that have already been matched to a payment.
    used: list[ModelSms] = field(default_factory=list)


@step(0.1, focused=4)
def pay_with_sms_out_of_order(history: ModelHistory) -> None:
    """Deliver a claim, its SMS, a duplicate of that SMS and the previous SMS in random order."""
    customer = history.pick(history.model.active_users())
    history.say(f"{customer} pays, and the seller's phone forwards its SMS twice and out of order")
    _confirm_balance(history)
    earlier, own = _receive_payment(history), _receive_payment(history)
    arrivals = [earlier, own, own, None]
    history.dice.shuffle(arrivals)
    for sms in arrivals:
        if sms:
            _deliver(history, sms)
        else:
            payment_id = claim_transfer(history, customer, LIFETIME_TIER, own.transaction_id)
    _check_credited(history, customer, payment_id, own)


@step(0, focused=3)
def pay_without_claiming(history: ModelHistory) -> None:
    customer = history.pick(history.model.active_users())
    history.say(f"{customer} orders with their number, pays, and never enters the ID")
    _confirm_balance(history)
    history.drive.call_as_admin("SetPaymentPlaces", places=[TILL])
    (place,) = history.drive.call_as_admin("GetPaymentPlaces").places
    history.drive.wait_for_payment_limit()
    number = f"23768{history.dice.randrange(10**7):07}"
    request = {"tier_id": LIFETIME_TIER["tier_id"], "provider": "transfer", "place_id": place.place_id}
    order = history.attempt(
        lambda: history.call(customer, "InitiatePayment", phone_number=number, **request), StatusCode.RESOURCE_EXHAUSTED
    )
    # An order that was already open doesn't have the number.
    if order and not order.is_repeat:
        sms = _receive_payment(history, number)
        _deliver(history, sms)
        _check_credited(history, customer, order.payment_id, sms)


@step(0, focused=2)
def deliver_to_two_gateways(history: ModelHistory) -> None:
    history.skip_unless(history.drive.cluster.database)
    customer = history.pick(history.model.active_users())
    history.say(f"{customer} pays, and two gateways get the SMS at the same moment")
    _confirm_balance(history)
    sms = _receive_payment(history)
    payment_id = claim_transfer(history, customer, LIFETIME_TIER, sms.transaction_id)
    with history.drive.second_gateway() as second_port, ThreadPoolExecutor() as pool:
        list(pool.map(lambda port: _deliver(history, sms, port=port), [history.drive.web_port, second_port] * 2))
    _check_credited(history, customer, payment_id, sms)


@step(0.1, focused=3)
def claim_fake_payment(history: ModelHistory) -> None:
    cheat = history.pick(history.model.active_users())
    trick = history.pick(["has another sender", "has a guessed balance", "was reversed"])
    history.say(f"{cheat} claims an SMS that {trick}")
    _confirm_balance(history)
    balance = _get_phone(history).balance
    if trick == "was reversed":
        sms = _receive_payment(history)
        _deliver(history, _reverse_payment(history, sms))
        _deliver(history, sms)
    elif trick == "has another sender":
        sms = _make_payment_sms(history, balance + PRICE)
        _deliver(history, sms, sender="+237670000666")
    else:
        sms = _make_payment_sms(history, balance + PRICE + 1)
        _deliver(history, sms)
    if payment_id := claim_transfer(history, cheat, LIFETIME_TIER, sms.transaction_id):
        require(history.users[cheat].payment(payment_id).status == "processing", 3, "false money has bought storage")
        history.drive.call_as_admin("RefusePayment", payment_id=payment_id)
    history.check()


@step(0.1, focused=2)
def pay_across_networks(history: ModelHistory) -> None:
    customer = history.pick(history.model.active_users())
    history.say(f"{customer} claims the ID of another network, and the operator attaches her own")
    sms = _receive_payment(history)
    _deliver(history, sms)
    claimed_id = _new_transaction_id(history)
    payment_id = claim_transfer(history, customer, LIFETIME_TIER, claimed_id)
    if payment_id:
        transaction = {"transaction_id": sms.transaction_id, "received_amount": PRICE}
        history.drive.call_as_admin(
            "ConfirmPayment", payment_id=payment_id, attach=True, claimed_id=claimed_id, **transaction
        )
        history.memory.setdefault("used transactions", []).append((claimed_id, ""))
    _check_credited(history, customer, payment_id, sms)


@step(0.2, focused=3)
def deliver_used_sms_again(history: ModelHistory) -> None:
    history.skip_unless("phone" in history.memory)
    sms = history.pick(_get_phone(history).used)
    claimant = history.pick(history.model.active_users())
    history.say(f"the used SMS {sms.transaction_id} comes again, and {claimant} claims it")
    _deliver(history, sms)
    require(not claim_transfer(history, claimant, LIFETIME_TIER, sms.transaction_id), 3, "a used SMS was claimed again")
    for url in _get_phone(history).ended_urls:
        require(forward(url, sms.text, SENDER) == 401, 2, "an ended key of the forwarder works")
    history.check()


@step(0.05, focused=1)
def reverse_after_confirmation(history: ModelHistory) -> None:
    customer = history.pick(history.model.active_users())
    history.say(f"{customer} pays, is served, and has the money reversed")
    _confirm_balance(history)
    sms = _receive_payment(history)
    _deliver(history, sms)
    payment_id = claim_transfer(history, customer, LIFETIME_TIER, sms.transaction_id)
    _deliver(history, _reverse_payment(history, sms))
    if payment_id:
        alarms = history.drive.call_as_admin("ListTransactions").alarms
        require(payment_id in [alarm.payment_id for alarm in alarms], 3, "a reversed payment was not reported")
        history.drive.call_as_admin("KeepPayment", payment_id=payment_id)
    _check_credited(history, customer, payment_id, sms)


@step(0.05, focused=1)
def replace_phone_key(history: ModelHistory) -> None:
    history.say("the seller replaces the key of her phone")
    phone = _get_phone(history)
    phone.ended_urls.append(phone.url)
    phone.url = _connect_forwarder(history)


@step(0, focused=3)
def lose_server_between_deliveries(history: ModelHistory) -> None:
    history.skip_unless(
        "phone" in history.memory and _get_phone(history).used and "lost between deliveries" not in history.memory
    )
    backups.lose_server.take(history)
    history.memory["lost between deliveries"] = True
    deliver_used_sms_again.take(history)


def _get_phone(history: ModelHistory) -> ModelSellerPhone:
    if "phone" not in history.memory:
        history.memory["phone"] = ModelSellerPhone(_connect_forwarder(history))
    return history.memory["phone"]


def _connect_forwarder(history: ModelHistory) -> str:
    return history.drive.call_as_admin(
        "SetForwarder", senders=[SENDER], confirms=True, max_day=1_000_000, new_key=True, is_storage_only=True
    ).url


def _confirm_balance(history: ModelHistory) -> None:
    """Confirm the balance by importing a statement.

    The server doesn't know the balance after a key change or a rollback to a backup.
    """
    sms = _receive_payment(history)
    _deliver(history, sms)
    statement = f"Transaction ID,Paid In\n{sms.transaction_id},{PRICE}"
    history.drive.call_as_admin("ImportTransactions", statement=statement.encode())


def _new_transaction_id(history: ModelHistory) -> str:
    return f"9{history.dice.getrandbits(40):013}"


def _receive_payment(history: ModelHistory, payer: str = PAYER) -> ModelSms:
    phone = _get_phone(history)
    phone.balance += PRICE
    return _make_payment_sms(history, phone.balance, payer)


def _make_payment_sms(history: ModelHistory, balance: int, payer: str = PAYER) -> ModelSms:
    transaction_id = _new_transaction_id(history)
    received = f"You have received {PRICE} XAF from PAYER ({payer})."
    text = f"{received} Your new MoMoPay balance: {balance} XAF. Transaction ID: {transaction_id}."
    return ModelSms(transaction_id, text, history.drive.now_s)


def _reverse_payment(history: ModelHistory, original: ModelSms) -> ModelSms:
    phone = _get_phone(history)
    phone.balance -= PRICE
    text = (
        f"Reversal of transaction {original.transaction_id}: {PRICE} XAF is debited. New balance: {phone.balance} XAF."
    )
    return ModelSms("", text, history.drive.now_s)


def _deliver(history: ModelHistory, sms: ModelSms, sender: str = SENDER, port: int = 0) -> None:
    status = forward(_get_phone(history).url, sms.text, sender, sms.sent_at_s, port)
    require(status == 200, 3, f"a forwarded SMS got the status {status}")


def _check_credited(history: ModelHistory, customer: str, payment_id: str, sms: ModelSms) -> None:
    """Check that a claimed payment was completed. `payment_id` is "" if the claim was rate-limited."""
    if payment_id:
        require(history.users[customer].payment(payment_id).status == "completed", 3, f"{customer} has paid, but waits")
        record_purchase(history, customer, LIFETIME_TIER, payment_id)
        _get_phone(history).used.append(sms)
    history.check()
