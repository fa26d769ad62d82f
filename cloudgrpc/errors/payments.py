"""Errors for payments, tiers and vouchers."""

from cloudgrpc.base.catalogue import Entry, Shown
from cloudgrpc.errors.base import (
    BadInput,
    Cause,
    CloudError,
    Conflict,
    Exists,
    Exit,
    Limit,
    Missing,
    NotNow,
    NotSignedIn,
    Status,
    TooMany,
    TooSlow,
    Unavailable,
)


class PhoneWrong(BadInput):
    code = "phone_wrong"
    words = "phone_number: {reason}."
    hint = "[Use a format like {example}.][{example:unless}Enter 237 followed by nine digits, such as 237670000001.]"
    customer_words = (
        "[{example:unless}That isn't an MTN or Orange number in Cameroon.][Enter a valid mobile number, such as "
        "{example}.]"
    )
    reason: Cause
    # An example number for the server's country, or "" for Cameroon.
    example: str = ""


class OperatorWrong(BadInput):
    code = "operator_wrong"
    words = "{phone} is an {right} number, not an {wrong} number. You haven't been charged."
    hint = "Choose the correct mobile network, or use a different number."
    customer_words = "This number isn't on the selected mobile network. Check the number and try again."
    phone: str
    right: str
    wrong: str


class TransactionIdUnclear(BadInput):
    code = "transaction_id_unclear"
    words = "Couldn't tell which part of this text is the transaction ID. Enter only the ID."
    hint = "You'll find it in your payment confirmation SMS."


class AmountRefused(BadInput):
    code = "amount_refused"
    words = "Campay rejected the amount: {reason}. You haven't been charged."
    hint = "Choose a different plan, or contact the admin."
    customer_words = (
        "The mobile money service didn't accept this amount. Choose a different plan, or contact the admin."
    )
    reason: Cause


class StatementLocked(BadInput):
    code = "statement_locked"
    words = "The statement password is missing or incorrect."
    hint = "Enter the PDF's password, not your PIN. M-Pesa sends the password by SMS."
    shown_in = Shown.CONSOLE
    console_words = ("The statement password is missing or incorrect. Enter the PDF's password, not your PIN.",)


class StatementNotText(BadInput):
    code = "statement_not_text"
    words = "The statement doesn't contain readable text."
    hint = "Choose a UTF-8 CSV file, a workbook without a password, or a PDF that isn't a scan."
    shown_in = Shown.CONSOLE
    console_words = (
        (
            "The statement doesn't contain readable text. Choose a UTF-8 CSV file, a workbook without a password, or a "
            "PDF that isn't a scan."
        ),
    )


class StatementTooLong(BadInput):
    code = "statement_too_long"
    words = "The statement exceeds the limit of {maximum_kb} kB or {maximum_lines} lines."
    hint = "Export a shorter date range."
    shown_in = Shown.CONSOLE
    console_words = (
        ("The statement exceeds the limit of {maximum_kb} kB or {maximum_lines} lines. Export a shorter date range."),
    )
    maximum_kb: int
    maximum_lines: int


class WorkbookEncrypted(BadInput):
    code = "workbook_encrypted"
    words = "This workbook is protected with a password. Save a copy without the password, and choose that copy."
    hint = "Only PDF statements can be unlocked here."
    shown_in = Shown.CONSOLE


class TierUnknown(Missing):
    code = "tier_unknown"
    words = "Plan {tier_id} doesn't exist. Available plans: {tiers}."
    hint = "See plans and prices with: cloudgrpc pay tiers"
    customer_words = "This plan is no longer available. Choose a different plan."
    tier_id: str
    tiers: str


class PaymentUnknown(Missing):
    code = "payment_unknown"
    words = "This payment doesn't exist."
    hint = "List payments with: cloudgrpc pay history (yours) or {cloudgrpc:admin --payments} (all)"
    customer_words = "Couldn't find this payment. If you paid and didn't get your storage, contact the admin."


class TransactionUnknown(Missing):
    code = "transaction_unknown"
    shown_in = Shown.CONSOLE
    words = "There is no incoming transaction with this ID."
    hint = "List them with: {cloudgrpc:admin transactions}"


class SmsLayoutUnknown(Missing):
    code = "sms_layout_unknown"
    shown_in = Shown.IN_ENGLISH
    words = "This SMS format doesn't exist or has already been removed."
    hint = "List the learned formats with: {cloudgrpc:admin forwarder}"


class PlaceUnknown(Missing):
    code = "place_unknown"
    words = "This payment number doesn't exist or has changed."
    hint = "List payment numbers with: cloudgrpc pay tiers"
    customer_words = "The available payment methods have changed. Choose how to pay again."


class VoucherUnknown(Missing):
    code = "voucher_unknown"
    words = "This voucher doesn't exist."
    hint = "Check the voucher code. It should have 16 letters and digits."
    customer_words = "This voucher doesn't exist. Check the code, which has 16 letters and digits."


class ReferenceTaken(Exists):
    code = "reference_taken"
    words = "Campay reference {reference} belongs to another payment."
    hint = "Look up the correct reference in Campay's transaction list."
    shown_in = Shown.CONSOLE
    reference: str


class TransactionUsed(Exists):
    code = "transaction_used"
    words = "Transaction {transaction_id} has already been used."
    hint = "Check the transaction ID. If it's correct and you didn't get your storage, contact the admin."
    customer_words = "Transaction {transaction_id} has already been used. Check the transaction ID."
    transaction_id: str


class TransactionClaimed(Exists):
    code = "transaction_claimed"
    words = "You've already submitted transaction {transaction_id} for another purchase."
    hint = "Send a separate payment for each purchase."
    customer_words = (
        "You've already submitted transaction {transaction_id} for another purchase. Each purchase needs its own "
        "payment."
    )
    transaction_id: str


class TooManyClaims(Limit):
    code = "too_many_claims"
    words = "You have other payments waiting for the admin to review. Submit this one after they've been reviewed."
    hint = "Keep your SMS until then."
    customer_words = (
        "You have other payments waiting for the admin to review. Keep your payment SMS, and submit this one after "
        "they've been reviewed."
    )


class SoldOut(Limit):
    code = "sold_out"
    words = (
        "You can't buy another {needed} right now because the server doesn't have enough storage left ({promised} of "
        "{limit} allocated). You haven't been charged."
    )
    hint = "Choose a smaller plan, or try again later. The admins have been notified."
    customer_words = "That much storage isn't available right now. Choose a smaller amount or try again later."
    needed: Entry
    promised: Entry
    limit: Entry


class TooManyPayments(TooMany):
    code = "too_many_payments"
    words = "Too many payment attempts. Try again in {seconds} s."
    hint = "Please wait. Payments that have already started will continue."
    customer_words = "Too many attempts. Try again in {seconds:duration}."


class TooManyDeliveries(TooMany):
    code = "too_many_deliveries"
    shown_in = Shown.IN_ENGLISH
    words = "Too many SMS messages were forwarded. Try again in {seconds} s."
    hint = "If your phone didn't send them, replace its key with: {cloudgrpc:admin forwarder connect}"


class ForwarderKeyWrong(NotSignedIn):
    code = "forwarder_key_wrong"
    shown_in = Shown.IN_ENGLISH
    words = "This SMS forwarding URL is incorrect or has been replaced."
    hint = "Get a new one with: {cloudgrpc:admin forwarder connect}"


class ForwarderNeedsPage(NotNow):
    code = "forwarder_needs_page"
    shown_in = Shown.IN_ENGLISH
    words = "A phone can't forward SMS messages to this server because the web app is turned off."
    hint = "Set a port for the web app, then restart the gateway."


class PaymentEnded(NotNow):
    code = "payment_ended"
    words = "This payment is {status_} and can't be cancelled."
    hint = "Check its status with: cloudgrpc pay status --payment-id ID"
    customer_words = (
        "This payment is no longer in progress, so it can't be cancelled. Check its status before you pay again."
    )
    console_words = ("This payment is no longer in progress, so it can't be cancelled.",)
    status_: str


class PaymentRefused(NotNow):
    code = "payment_refused"
    words = "The payment was declined: {reason}. You haven't been charged."
    hint = "Check your mobile money balance, or pay from a different number."
    customer_words = "The payment was declined. Check your mobile money balance, or pay from a different number."
    reason: Cause


class NotRefundable(NotNow):
    code = "not_refundable"
    words = "This payment is {status_}. Only completed payments can be marked as refunded."
    console_words = ("Only completed payments can be marked as refunded.",)
    hint = "To close a payment that was never completed, run: {cloudgrpc:admin payment close ID --reason TEXT}"
    shown_in = Shown.CONSOLE
    status_: str


class RefundNeedsGiftPurchase(NotNow):
    code = "refund_needs_gift_purchase"
    words = "This storage was a gift, so its recipient paid nothing. Refund payment {purchase_id} instead."
    hint = "To refund the buyer, run: {cloudgrpc:admin payment refund $purchase_id --reason TEXT}"
    shown_in = Shown.CONSOLE
    purchase_id: str


class NotClosable(NotNow):
    code = "not_closable"
    words = "This payment is {status_} and can't be closed."
    console_words = ("This payment can't be closed.",)
    hint = "Check its status with: {cloudgrpc:admin --payments}"
    shown_in = Shown.CONSOLE
    status_: str


class NotClaimable(NotNow):
    code = "not_claimable"
    words = (
        "You can't add a transaction ID to this payment. It has already been processed, is too old, or isn't a "
        "transfer."
    )
    hint = "Start a new purchase and submit the transaction ID for that purchase instead."
    customer_words = (
        "This order has already been processed or is too old. If you paid and didn't get your storage, don't pay "
        "again: start a new purchase and enter the same transaction ID."
    )


class SecondPayment(NotNow):
    code = "second_payment"
    words = "This order was already paid, and {transaction_id} is a second payment that hasn't been used."
    hint = "Don't pay again. To use it, start a new purchase and enter the same transaction ID."
    customer_words = (
        "This order was already paid, and we've received a second payment. Don't pay again. To use it, start a new "
        "purchase and enter the transaction ID {transaction_id}."
    )
    transaction_id: str


class NotClaimed(NotNow):
    code = "not_claimed"
    words = "The customer hasn't submitted this transaction ID for this payment."
    hint = "List open claims with: {cloudgrpc:admin payment claims}"
    shown_in = Shown.CONSOLE


class PaymentIsTransfer(NotNow):
    code = "payment_is_transfer"
    words = (
        "This payment is a direct transfer to your payment number. Check your statement to see whether the money "
        "arrived."
    )
    hint = "Confirm or reject the payment. See: {cloudgrpc:admin payment claims}"
    console_words = (
        (
            "This payment is a direct transfer to your payment number. Check your statement to see whether the money "
            "arrived. Then confirm or reject the payment."
        ),
    )
    shown_in = Shown.CONSOLE


class RivalClaims(NotNow):
    code = "rival_claims"
    words = "This transaction ID was submitted for more than one payment: {claims}. Nothing was changed."
    hint = "Check your statement to see who paid, then specify that payment with --payment ID."
    shown_in = Shown.IN_ENGLISH
    claims: str


class AmountDiffers(NotNow):
    code = "amount_differs"
    words = "You received {received:,} {currency}, but the order is for {expected:,} {currency}. Nothing was changed."
    hint = "Use --difference to choose what the customer gets, or reject the payment with --returned."
    shown_in = Shown.CONSOLE
    received: int
    expected: int
    currency: str


class CannotProrate(NotNow):
    code = "cannot_prorate"
    words = (
        "This payment can't be prorated. The amount received must cover between 1 and 3,660 days of the plan. Nothing "
        "was changed."
    )
    hint = "Confirm the payment as ordered, or reject it and send the money back."
    shown_in = Shown.CONSOLE


class BuyerGone(NotNow):
    code = "buyer_gone"
    words = "The customer's account no longer exists. Nothing was changed."
    hint = "Reject the payment and send the money back."
    console_words = (
        ("The customer's account no longer exists. Nothing was changed. Reject the payment and send the money back."),
    )
    shown_in = Shown.CONSOLE


class ReferenceWrong(NotNow):
    code = "reference_wrong"
    words = "Campay transaction {reference} doesn't match this payment: {reason}."
    hint = "Look up the correct reference in Campay's transaction list."
    shown_in = Shown.CONSOLE
    reference: str
    reason: Cause


class ReferenceKnown(NotNow):
    code = "reference_known"
    words = "This payment already has the reference {reference}."
    hint = "Get its status from Campay with: {cloudgrpc:admin payment reconcile ID}"
    shown_in = Shown.CONSOLE
    reference: str


class PaymentOpen(NotNow):
    code = "payment_open"
    words = "{user} has a payment in progress, so money may still arrive."
    hint = (
        "Wait for the payment to finish, or close it with: {cloudgrpc:admin payment close ID --reason TEXT} (for a "
        "transfer, use refuse instead of close)"
    )
    shown_in = Shown.CONSOLE
    user: str


class NoGiftToSend(NotNow):
    code = "no_gift_to_send"
    words = "This payment has no voucher. It isn't a gift, hasn't been paid yet, or was refunded."
    hint = "Check its status with: cloudgrpc pay status --payment-id ID"


class VoucherUsed(NotNow):
    code = "voucher_used"
    words = "This voucher has already been redeemed."
    hint = "Contact the person who gave it to you."
    customer_words = (
        "This voucher has already been redeemed. If that wasn't you, contact the person who gave it to you."
    )


class PriceChanged(Conflict):
    code = "price_changed"
    words = "The price is now {now} {currency} instead of {expected} {currency}. You haven't been charged."
    hint = "See the new prices with: cloudgrpc pay tiers"
    customer_words = "The price has changed. Check the new price before you pay."
    now: str
    expected: str
    currency: str


class PlanChanged(Conflict):
    code = "plan_changed"
    words = "This plan's size or duration has changed. You haven't been charged."
    hint = "See the current plans with: cloudgrpc pay tiers"
    customer_words = "This plan's size or duration has changed. Check it before you pay."


class CurrencyChanged(Conflict):
    code = "currency_changed"
    words = "Prices are now in {currency}. Nothing was charged or changed."
    hint = "See the new prices with: cloudgrpc pay tiers"
    customer_words = "The price has changed. Check the new price before you pay."
    currency: str


class CurrencyUnsupported(NotNow):
    code = "currency_unsupported"
    words = "This server uses {currency}, which your app doesn't support. Use the web app. You haven't been charged."
    hint = "If you wrote your own client, include the currency in the request."
    shown_in = Shown.IN_ENGLISH
    currency: str


class ClaimChanged(Conflict):
    code = "claim_changed"
    words = "The customer has since submitted a different transaction ID: {transaction_id}. Nothing was changed."
    hint = "Look for that transaction in your statement."
    shown_in = Shown.CONSOLE
    transaction_id: str


class PaymentPending(TooSlow):
    code = "payment_pending"
    words = "Payment {short} hasn't been confirmed yet. Once it is, the storage will be added automatically."
    hint = "Check it later with: cloudgrpc pay status --payment-id {short}   or cancel it with: cloudgrpc pay cancel"
    shown_in = Shown.IN_ENGLISH
    short: str


class PaymentUnclear(TooSlow):
    code = "payment_unclear"
    words = "It isn't clear yet whether you were charged for payment {short}. Don't pay again."
    hint = "Check it later with: cloudgrpc pay status --payment-id {short}"
    shown_in = Shown.IN_ENGLISH
    short: str


class NotSelling(NotNow):
    code = "not_selling"
    words = "This server doesn't sell storage."
    hint = "Ask the admin for more storage. Admins can turn on sales with: {cloudgrpc:admin site set --sells yes}"
    customer_words = "This server doesn't sell storage. Ask the admin if you need more."


class QuotasShared(NotNow):
    code = "quotas_shared"
    # The admin console doesn't show hints, so the message includes the fix.
    words = (
        "You can't sell storage yet because every new account can use all of the server's storage for free. "
        "{remedy:end_shared_space}"
    )
    hint = "To sell storage, you also need a mail server and a public hostname."
    shown_in = Shown.CONSOLE


class PaymentsOff(Unavailable):
    code = "payments_off"
    words = "You can't buy storage right now because this payment method isn't available."
    hint = "Ask the admin how to pay, or ask for a voucher."
    customer_words = "This payment method isn't available right now. Ask the admin how to pay."


class MobileMoneyDown(Unavailable):
    code = "mobile_money_down"
    words = "The request to Campay failed: {reason}. You haven't been charged."
    hint = "Try again in a few minutes."
    customer_words = "Couldn't reach the mobile money service. Try again in a few minutes."
    reason: Cause


class PaymentThrottled(Unavailable):
    code = "payment_throttled"
    words = "Campay isn't accepting more payment requests right now: {reason}. You haven't been charged."
    hint = "Wait a few minutes, then try again."
    customer_words = "The mobile money service is busy. Try again in a few minutes."
    reason: Cause


class CampayDown(Unavailable):
    code = "campay_down"
    words = "Couldn't get the payment status from Campay: {reason}."
    hint = "Try again later. The gateway will keep checking automatically."
    shown_in = Shown.CONSOLE
    reason: Cause


class PaymentLost(Unavailable):
    code = "payment_lost"
    words = "The gateway didn't respond, but the payment may still have started."
    hint = "Before you pay again, check your payments with: cloudgrpc pay history"
    shown_in = Shown.IN_ENGLISH


class PaymentLeft(CloudError):
    code = "payment_left"
    words = "Interrupted; {how}."
    status = Status.ABORTED
    exit_code = Exit.INTERRUPTED
    hint = "Check it later with: cloudgrpc pay status{which}   or cancel it with: cloudgrpc pay cancel"
    shown_in = Shown.IN_ENGLISH
    how: str
    # Either " --payment-id ID" or "".
    which: str
