"""Steps that buy storage through Campay, by transfer or with a voucher, and steps that refund it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from grpc import StatusCode

from drive_model.drive import FOR_EVER, MONTHLY
from drive_model.history import step
from drive_model.invariants import require
from drive_model.model import DAY_S, NEVER, Purchase

if TYPE_CHECKING:
    from drive_model.history import History

MIB = 1 << 20
GUESS_INTERVAL_S = 600
PAYING_PHONE = "237670000001"
EMPTY_PHONE = "237670000020"
TILL = {"name": "Till", "number": "5123456", "holder": "The shop"}


@dataclass
class Gift:
    """A gift that has been paid for. Its `purchase` adds no storage, and `redemption` is the recipient's purchase."""

    buyer: str
    tier: dict[str, Any]
    purchase: Purchase
    code: str
    redemption: Purchase | None = None


@step(0.1, focused=3)
def buy(history: History) -> None:
    """Buy storage, then retry the same request as if the response had been lost."""
    buyer = history.pick(history.model.active())
    tier = history.pick([FOR_EVER, MONTHLY])
    history.say(f"{buyer} buys {tier['name']}, and repeats the request")
    user = history.users[buyer]
    request_id = f"purchase-{history.serial()}"
    history.drive.pace_payment()
    payment_id = user.buy(PAYING_PHONE, tier["tier_id"], request_id).payment_id
    user.buy(PAYING_PHONE, tier["tier_id"], request_id)
    history.drive.eventually(lambda: user.payment(payment_id).status == "completed", "the payment is completed")
    credit(history, buyer, tier, payment_id)
    history.check()


@step(0.05, focused=1)
def buy_without_money(history: History) -> None:
    buyer = history.owner()
    history.say(f"{buyer} tries to buy with an empty wallet")
    history.drive.pace_payment()
    history.attempt(lambda: history.users[buyer].buy(EMPTY_PHONE, FOR_EVER["tier_id"]), StatusCode.FAILED_PRECONDITION)
    history.check(is_full=True)


@step(0.3, focused=3)
def redeem_voucher(history: History) -> None:
    buyer = history.pick(history.model.active())
    other = history.other_person(buyer)
    tier = history.pick([FOR_EVER, MONTHLY])
    history.say(f"{buyer} redeems a voucher for {tier['name']} twice")
    (voucher,) = history.drive.operate("CreateVouchers", tier_id=tier["tier_id"], count=1).vouchers
    preview = history.call(buyer, "PreviewVoucher", code=voucher.code)
    payment = history.call(buyer, "RedeemVoucher", code=voucher.code).payment
    is_as_previewed = (payment.storage_bytes, payment.days) == (preview.storage_bytes, preview.days)
    require(is_as_previewed, 4, "the voucher gave other storage than its preview showed")
    credit(history, buyer, tier, payment.payment_id)
    history.call(buyer, "RedeemVoucher", code=voucher.code)
    # The gateway rate-limits wrong codes per connection, and all histories share one connection.
    if history.drive.now_s > history.drive.guessed_at_s + GUESS_INTERVAL_S:
        history.drive.guessed_at_s = history.drive.now_s
        history.add_words(f", and {other} tries it too")
        refusals = (StatusCode.NOT_FOUND, StatusCode.FAILED_PRECONDITION)
        second = history.attempt(lambda: history.call(other, "RedeemVoucher", code=voucher.code), *refusals)
        require(second is None, 3, "a voucher was redeemed by two people")
    history.check()


@step(0.05, focused=1)
def sell_in_another_currency(history: History) -> None:
    """Create a voucher while the site sells in shillings, and redeem it after switching back to francs."""
    buyer = history.pick(history.model.active())
    history.say(f"{buyer} redeems a voucher from a time in which the drive sold in KES")
    drive = history.drive
    francs_before = drive.operate("GetPaymentStats").total_revenue_xaf
    drive.operate("SetSite", settings={"currency": "KES"}, change=["currency"])
    require(not history.call(buyer, "GetStorageTiers").tiers, 3, "prices in XAF are offered in KES")
    drive.operate("SetSite", settings={"tiers": [FOR_EVER]}, change=["tiers"])
    (voucher,) = drive.operate("CreateVouchers", tier_id=FOR_EVER["tier_id"], count=1).vouchers
    drive.operate("SetSite", reset=["currency", "tiers"])
    payment = history.call(buyer, "RedeemVoucher", code=voucher.code).payment
    credit(history, buyer, FOR_EVER, payment.payment_id)
    require(payment.currency == "KES", 3, "a voucher that was sold in KES got a receipt in another currency")
    require(drive.operate("GetPaymentStats").total_revenue_xaf == francs_before, 3, "shillings were added to francs")
    history.check()


@step(0.2, focused=8)
def pay_by_transfer(history: History) -> None:
    """Let another user claim the payer's transaction first, then have the admin confirm the payer's claim twice."""
    buyer = history.pick(history.model.active())
    stranger = history.other_person(buyer)
    tier = history.pick([FOR_EVER, MONTHLY])
    transaction_id = f"TX{history.dice.getrandbits(40):013}"
    history.say(f"{stranger} and then {buyer} claim the transfer {transaction_id} for {tier['name']}")
    false_id = claim_transfer(history, stranger, FOR_EVER, transaction_id.lower())
    payment_id = claim_transfer(
        history, buyer, tier, f"{transaction_id} Confirmed. {tier['price_xaf']} paid to The shop."
    )
    if payment_id:
        for _ in range(2):
            _confirm(history, payment_id, transaction_id, tier)
        credit(history, buyer, tier, payment_id)
        history.memory.setdefault("used transactions", []).append((transaction_id, false_id))
    elif false_id:
        history.drive.operate("RefusePayment", payment_id=false_id)
    history.check()


@step(0.2, focused=4)
def use_transaction_again(history: History) -> None:
    """Check that a transaction can't be reused by a new claim or by confirming an old one.

    This must hold even after a recovery.
    """
    transaction_id, false_id = history.pick(history.memory.get("used transactions", []))
    stranger = history.pick(history.model.active())
    history.say(f"{stranger} claims the used transaction {transaction_id}, and the operator confirms its rival")
    require(not claim_transfer(history, stranger, FOR_EVER, transaction_id), 3, "a used transaction was claimed again")
    if false_id:
        second = history.attempt(
            lambda: _confirm(history, false_id, transaction_id, FOR_EVER), StatusCode.ALREADY_EXISTS
        )
        require(second is None, 3, "a transaction was confirmed twice")
    history.check()


@step(0.2, focused=3)
def buy_gift(history: History) -> None:
    buyer = history.pick(history.model.active())
    tier = history.pick([FOR_EVER, MONTHLY])
    is_transfer = history.pick([False, True])
    history.say(f"{buyer} buys {tier['name']} as a gift, {'by a transfer' if is_transfer else 'through Campay'}")
    if is_transfer:
        transaction_id = f"GI{history.dice.getrandbits(40):013}"
        payment_id = claim_transfer(history, buyer, tier, transaction_id, is_gift=True)
        if not payment_id:
            return
        _confirm(history, payment_id, transaction_id, tier)
    else:
        history.drive.pace_payment()
        order = {"tier_id": tier["tier_id"], "provider": "mtn_momo", "phone_number": PAYING_PHONE, "is_gift": True}
        payment_id = history.call(buyer, "InitiatePayment", **order).payment_id
        user = history.users[buyer]
        history.drive.eventually(lambda: user.payment(payment_id).status == "completed", "the gift is paid")
    purchase = Purchase(payment_id, storage_bytes=0, begins_at_s=0, ends_at_s=0)
    history.model.accounts[buyer].purchases.append(purchase)
    code = history.call(buyer, "IssueGiftVoucher", payment_id=payment_id).code
    history.memory.setdefault("gifts", []).append(Gift(buyer, tier, purchase, code))
    history.check()


@step(0.3, focused=4)
def redeem_gift(history: History) -> None:
    """Redeem a gift as any user, including its buyer, even after a recovery or after the buyer is erased."""
    gift = history.pick([one for one in history.memory.get("gifts", []) if _is_redeemable(one)])
    recipient = history.pick(history.model.active())
    history.say(f"{recipient} redeems the gift of {gift.buyer} twice")
    for _ in range(2):
        payment_id = history.call(recipient, "RedeemVoucher", code=gift.code).payment.payment_id
    credit(history, recipient, gift.tier, payment_id)
    gift.redemption = history.model.accounts[recipient].purchases[-1]
    if gift.buyer in history.model.active():
        is_used = history.users[gift.buyer].payment(gift.purchase.payment_id).payment.is_gift_used
        require(is_used, 3, f"{gift.buyer} does not see that the gift was used")
    history.check()


@step(0.1, focused=2)
def redeem_spent_gift(history: History) -> None:
    """Check that a used or refunded gift adds no storage, even after a recovery or if its recipient is erased."""
    gift = history.pick([one for one in history.memory.get("gifts", []) if not _is_redeemable(one)])
    person = history.pick(history.model.active())
    # The gateway rate-limits wrong codes per connection, and all histories share one connection.
    history.need(history.drive.now_s > history.drive.guessed_at_s + GUESS_INTERVAL_S)
    history.drive.guessed_at_s = history.drive.now_s
    history.say(f"{person} tries the spent gift of {gift.buyer}")
    refusals = (StatusCode.NOT_FOUND, StatusCode.FAILED_PRECONDITION)
    reply = history.attempt(lambda: history.call(person, "RedeemVoucher", code=gift.code), *refusals)
    is_repeat = reply and gift.redemption and reply.payment.payment_id == gift.redemption.payment_id
    require(reply is None or is_repeat, 3, "a gift was redeemed twice, or after its refund")
    history.check()


@step(0.1, focused=2)
def refund_gift(history: History) -> None:
    paid = [one for one in history.memory.get("gifts", []) if not one.purchase.is_refunded]
    # Refunding a month shifts the months after it, which the model doesn't track.
    gift = history.pick([one for one in paid if not (one.redemption and one.tier["days"])])
    history.say(f"the operator refunds the gift of {gift.buyer}")
    history.drive.operate("RefundPayment", payment_id=gift.purchase.payment_id, reason="Bought by mistake")
    gift.purchase.is_refunded = True
    if gift.redemption:
        gift.redemption.is_refunded = True
    history.check()


def _is_redeemable(gift: Gift) -> bool:
    return gift.redemption is None and not gift.purchase.is_refunded


def claim_transfer(history: History, buyer: str, tier: dict[str, Any], text: str, *, is_gift: bool = False) -> str:
    """Order a tier to be paid by transfer, and claim the payment.

    Return the payment ID, or "" if the transaction ID was already used or the request was rate-limited.
    """
    history.drive.operate("SetPaymentPlaces", places=[TILL])
    (place,) = history.drive.operate("GetPaymentPlaces").places
    history.drive.pace_payment()

    def order_and_claim() -> Any:
        order = history.call(
            buyer,
            "InitiatePayment",
            tier_id=tier["tier_id"],
            provider="transfer",
            place_id=place.place_id,
            is_gift=is_gift,
        )
        return history.call(buyer, "ClaimPayment", payment_id=order.payment_id, text=text)

    reply = history.attempt(order_and_claim, StatusCode.ALREADY_EXISTS, StatusCode.RESOURCE_EXHAUSTED)
    return reply.payment.payment_id if reply else ""


def _confirm(history: History, payment_id: str, transaction_id: str, tier: dict[str, Any]) -> Any:
    return history.drive.operate(
        "ConfirmPayment", payment_id=payment_id, transaction_id=transaction_id, received_amount=tier["price_xaf"]
    )


@step(0.2, focused=1)
def refund(history: History) -> None:
    buyer = history.pick(history.model.active())
    purchases = history.model.accounts[buyer].purchases
    purchase = history.pick([one for one in purchases if one.ends_at_s == NEVER and not one.is_refunded])
    history.say(f"the operator refunds a purchase of {buyer}")
    history.drive.operate("RefundPayment", payment_id=purchase.payment_id, reason="Bought by mistake")
    purchase.is_refunded = True
    history.check()


def credit(history: History, buyer: str, tier: dict[str, Any], payment_id: str) -> None:
    """Record a purchase in the model.

    Lifetime purchases add up. Each additional month starts when the previous one ends.
    """
    purchases = history.model.accounts[buyer].purchases
    begins_at_s = history.drive.now_s
    ends_at_s = NEVER
    if tier["days"]:
        begins_at_s = max([begins_at_s, *(one.ends_at_s for one in purchases if one.ends_at_s != NEVER)])
        ends_at_s = begins_at_s + tier["days"] * DAY_S
    purchases.append(Purchase(payment_id, tier["storage_mb"] * MIB, begins_at_s, ends_at_s))
