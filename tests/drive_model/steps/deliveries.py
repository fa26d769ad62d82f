"""Steps in which the seller's phone forwards payment SMS messages.

These include duplicate, late, forged and reversed messages, and delivery to two gateways.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from drive_model.drive import FOR_EVER
from drive_model.history import step
from drive_model.invariants import require
from drive_model.steps import backups
from drive_model.steps.payments import claim_transfer, credit
from support.clients.seller_phone import forward

if TYPE_CHECKING:
    from drive_model.history import History

SENDER = "MobileMoney"
PRICE = FOR_EVER["price_xaf"]


@dataclass(frozen=True)
class Sms:
    transaction_id: str
    text: str
    sent_at_s: float


@dataclass
class Phone:
    url: str = ""
    balance: int = 1
    ended_urls: list[str] = field(default_factory=list)
    # The messages that have already been matched to a payment.
    used: list[Sms] = field(default_factory=list)


@step(0.1, focused=4)
def pay_at_night(history: History) -> None:
    """Deliver a claim, its SMS, a duplicate of that SMS and the previous SMS in random order."""
    buyer = history.pick(history.model.active())
    history.say(f"{buyer} pays, and the seller's phone forwards its SMS twice and out of order")
    _settle_balance(history)
    earlier, own = _receive(history), _receive(history)
    arrivals = [earlier, own, own, None]
    history.dice.shuffle(arrivals)
    for sms in arrivals:
        if sms:
            _deliver(history, sms)
        else:
            payment_id = claim_transfer(history, buyer, FOR_EVER, own.transaction_id)
    _expect_served(history, buyer, payment_id, own)


@step(0, focused=2)
def deliver_to_two_gateways(history: History) -> None:
    history.need(history.drive.cluster.database)
    buyer = history.pick(history.model.active())
    history.say(f"{buyer} pays, and two gateways get the SMS at the same moment")
    _settle_balance(history)
    sms = _receive(history)
    payment_id = claim_transfer(history, buyer, FOR_EVER, sms.transaction_id)
    with history.drive.second_gateway() as second_port, ThreadPoolExecutor() as pool:
        list(pool.map(lambda port: _deliver(history, sms, port=port), [history.drive.web_port, second_port] * 2))
    _expect_served(history, buyer, payment_id, sms)


@step(0.1, focused=3)
def claim_false_money(history: History) -> None:
    cheat = history.pick(history.model.active())
    trick = history.pick(["has another sender", "has a guessed balance", "was reversed"])
    history.say(f"{cheat} claims an SMS that {trick}")
    _settle_balance(history)
    balance = _phone(history).balance
    if trick == "was reversed":
        sms = _receive(history)
        _deliver(history, _reverse(history, sms))
        _deliver(history, sms)
    elif trick == "has another sender":
        sms = _receipt(history, balance + PRICE)
        _deliver(history, sms, sender="+237670000666")
    else:
        sms = _receipt(history, balance + PRICE + 1)
        _deliver(history, sms)
    if payment_id := claim_transfer(history, cheat, FOR_EVER, sms.transaction_id):
        require(history.users[cheat].payment(payment_id).status == "processing", 3, "false money has bought storage")
        history.drive.operate("RefusePayment", payment_id=payment_id)
    history.check()


@step(0.1, focused=2)
def pay_across_networks(history: History) -> None:
    buyer = history.pick(history.model.active())
    history.say(f"{buyer} claims the ID of another network, and the operator attaches her own")
    sms = _receive(history)
    _deliver(history, sms)
    claimed_id = _new_id(history)
    payment_id = claim_transfer(history, buyer, FOR_EVER, claimed_id)
    if payment_id:
        found = {"transaction_id": sms.transaction_id, "received_amount": PRICE}
        history.drive.operate("ConfirmPayment", payment_id=payment_id, attach=True, claimed_id=claimed_id, **found)
        history.memory.setdefault("used transactions", []).append((claimed_id, ""))
    _expect_served(history, buyer, payment_id, sms)


@step(0.2, focused=3)
def deliver_used_sms_again(history: History) -> None:
    history.need("phone" in history.memory)
    sms = history.pick(_phone(history).used)
    stranger = history.pick(history.model.active())
    history.say(f"the used SMS {sms.transaction_id} comes again, and {stranger} claims it")
    _deliver(history, sms)
    require(not claim_transfer(history, stranger, FOR_EVER, sms.transaction_id), 3, "a used SMS was claimed again")
    for url in _phone(history).ended_urls:
        require(forward(url, sms.text, SENDER) == 401, 2, "an ended key of the forwarder works")
    history.check()


@step(0.05, focused=1)
def reverse_after_confirmation(history: History) -> None:
    buyer = history.pick(history.model.active())
    history.say(f"{buyer} pays, is served, and has the money reversed")
    _settle_balance(history)
    sms = _receive(history)
    _deliver(history, sms)
    payment_id = claim_transfer(history, buyer, FOR_EVER, sms.transaction_id)
    _deliver(history, _reverse(history, sms))
    if payment_id:
        alarms = history.drive.operate("ListTransactions").alarms
        require(payment_id in [one.payment_id for one in alarms], 3, "a reversed payment was not reported")
        history.drive.operate("KeepPayment", payment_id=payment_id)
    _expect_served(history, buyer, payment_id, sms)


@step(0.05, focused=1)
def replace_phone(history: History) -> None:
    history.say("the seller replaces the key of her phone")
    phone = _phone(history)
    phone.ended_urls.append(phone.url)
    phone.url = _connect(history)


@step(0, focused=3)
def lose_server_between_deliveries(history: History) -> None:
    history.need("phone" in history.memory and _phone(history).used and "lost between deliveries" not in history.memory)
    backups.lose_server.take(history)
    history.memory["lost between deliveries"] = True
    deliver_used_sms_again.take(history)


def _phone(history: History) -> Phone:
    if "phone" not in history.memory:
        history.memory["phone"] = Phone(_connect(history))
    return history.memory["phone"]


def _connect(history: History) -> str:
    return history.drive.operate("SetForwarder", senders=[SENDER], confirms=True, max_day=1_000_000, new_key=True).url


def _settle_balance(history: History) -> None:
    """Confirm the balance by importing a statement.

    The server doesn't know the balance after a key change or a rollback to a backup.
    """
    sms = _receive(history)
    _deliver(history, sms)
    statement = f"Transaction ID,Paid In\n{sms.transaction_id},{PRICE}"
    history.drive.operate("ImportTransactions", statement=statement.encode())


def _new_id(history: History) -> str:
    return f"9{history.dice.getrandbits(40):013}"


def _receive(history: History) -> Sms:
    phone = _phone(history)
    phone.balance += PRICE
    return _receipt(history, phone.balance)


def _receipt(history: History, balance: int) -> Sms:
    transaction_id = _new_id(history)
    received = f"You have received {PRICE} XAF from PAYER (237670000111)."
    text = f"{received} Your new MoMoPay balance: {balance} XAF. Transaction ID: {transaction_id}."
    return Sms(transaction_id, text, history.drive.now_s)


def _reverse(history: History, original: Sms) -> Sms:
    phone = _phone(history)
    phone.balance -= PRICE
    text = (
        f"Reversal of transaction {original.transaction_id}: {PRICE} XAF is debited. New balance: {phone.balance} XAF."
    )
    return Sms("", text, history.drive.now_s)


def _deliver(history: History, sms: Sms, sender: str = SENDER, port: int = 0) -> None:
    status = forward(_phone(history).url, sms.text, sender, sms.sent_at_s, port)
    require(status == 200, 3, f"a forwarded SMS got the status {status}")


def _expect_served(history: History, buyer: str, payment_id: str, sms: Sms) -> None:
    """Check that a claimed payment was completed. `payment_id` is "" if the claim was rate-limited."""
    if payment_id:
        require(history.users[buyer].payment(payment_id).status == "completed", 3, f"{buyer} has paid, but waits")
        credit(history, buyer, FOR_EVER, payment_id)
        _phone(history).used.append(sms)
    history.check()
