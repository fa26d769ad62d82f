"""Process a forwarded SMS: track the balance, record incoming payments, and put returned payments on hold."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cloudgrpc.core.accounts.rate_limit import ceil_seconds, per_day
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.payments import transaction_ids
from cloudgrpc.core.payments.incoming import reports, sms_meaning
from cloudgrpc.core.payments.incoming.forwarder import DELIVERIES_PER_DAY, ForwardedSmsOutcome
from cloudgrpc.core.payments.incoming.reports import TransactionReport
from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction, TransactionHoldReason, TransactionSource
from cloudgrpc.core.payments.statements.sms_readings import MAX_FEE_OF_AMOUNT
from cloudgrpc.errors import ForwarderKeyWrong, TooManyDeliveries
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.payments import claims
from cloudgrpc.gateway.meta.payments.incoming import forwarder, recording, reversals, transactions, wallets
from cloudgrpc.gateway.meta.payments.matching import auto_confirm

if TYPE_CHECKING:
    from cloudgrpc.core.payments.incoming.balances import BalanceChange
    from cloudgrpc.core.payments.incoming.forwarder import SmsEnvelope
    from cloudgrpc.core.payments.statements.sms_readings import ScannedSms
    from cloudgrpc.gateway.meta.payments.incoming.wallets import LoadedWallet


def deliver(key: str, envelope: SmsEnvelope, sms: ScannedSms) -> None:
    """Store the financial details from a forwarded SMS, and confirm the claims that it settles.

    Raises: ForwarderKeyWrong, TooManyDeliveries, DriveRestored.
    """
    claims.lock_decisions()
    settings = forwarder.load()
    if not settings.accepts(key):
        raise ForwarderKeyWrong
    if envelope.sender not in settings.rules.senders:
        outcome = ForwardedSmsOutcome.UNLISTED_SENDER if sms.entry.is_known_layout else ForwardedSmsOutcome.OTHER
        forwarder.record_delivery(outcome, envelope.sender)
        return
    if wait_us := rate_limits.take([per_day("forwarded SMS", DELIVERIES_PER_DAY)]):
        raise TooManyDeliveries(seconds=ceil_seconds(wait_us))

    current_time = now()
    sent_at = envelope.sent_at if 0 < envelope.sent_at < current_time else current_time
    wallet = wallets.load(envelope.sender, envelope.sim)
    learned_ids = settings.list_layout_ids(envelope.sender)
    delivery = _Delivery(sms.apply_layouts(learned_ids), wallet, learned_ids, sent_at, Cluster.get().utc_offset_s)
    forwarder.record_delivery(delivery.process(), envelope.sender)


@dataclass(frozen=True)
class _Delivery:
    sms: ScannedSms
    wallet: LoadedWallet
    learned_ids: set[str]
    sent_at: int
    utc_offset_s: int

    def process(self) -> ForwardedSmsOutcome:
        balance = self.wallet.balance
        is_repeated = balance.has_seen(self.sms.sms_id)
        meaning = sms_meaning.interpret(self.sms, self.sent_at, balance, self.learned_ids)
        new_changes = [] if is_repeated else self._drop_known_credits(meaning.steps)
        chain = balance.add(new_changes) if new_changes else []

        # A repeated SMS is stored again, because a restore may have kept its step and lost its transaction.
        payment = self._build_payment(meaning.credit, has_steps=bool(meaning.steps))
        if payment:
            recording.store(TransactionReport([payment], reversals=[]))
        self.wallet.list_payments([*self._list_following(), *chain], self.learned_ids)
        released_keys = wallets.release(chain, self.learned_ids)
        if meaning.is_reversal:
            reversal = reports.parse_reversal_sms(self.sms, meaning.reversed_amount, now(), self.utc_offset_s)
            reversals.apply([reversal], saved=[])
        if meaning.credit and not is_repeated:
            self._hold_after_payment(meaning.credit, chain)
        names_payee = bool(self.sms.party_number or self.sms.party_name)
        if (meaning.may_be_debit or (meaning.is_reversal and names_payee)) and not is_repeated:
            self._hold_after_debit(chain, payment)
        # An advertisement may mention a balance, but has no ID or phone number.
        if chain or (new_changes and self.sms.has_code):
            reversals.hold_before_drops(balance.list_drops(self.sms.sms_id, chain), self.wallet.sender)

        if payment:
            balance.delivered_at = now()
        if payment or new_changes:
            self.wallet.save()
        auto_confirm.confirm_matches(released_keys)
        if payment is None:
            return ForwardedSmsOutcome.OTHER
        is_unknown = payment.hold == TransactionHoldReason.UNKNOWN_LAYOUT
        return ForwardedSmsOutcome.UNKNOWN_LAYOUT if is_unknown else ForwardedSmsOutcome.RECEIPT

    def _drop_known_credits(self, changes: list[BalanceChange]) -> list[BalanceChange]:
        """Only take the balance from the first SMS for a transaction ID.

        Confirming a payment makes its SMS balance trusted, so a second SMS with the same ID must not introduce another.
        """
        known = transactions.get_by_keys({change.transaction_key for change in changes} - {""})
        forwarded_keys = {key for key, transaction in known.items() if transaction.sender}
        return [change for change in changes if change.transaction_key not in forwarded_keys]

    def _build_payment(self, credit: BalanceChange | None, *, has_steps: bool) -> ReportedTransaction | None:
        sms = self.sms
        entry = sms.entry
        if credit:
            transaction = credit.to_transaction(self.wallet.sender, self.learned_ids, now())
        elif (
            sms.seems_incoming
            and (sms.transaction_id or sms.possible_id or entry.transaction_id)
            and sms.readings
            and not has_steps
        ):
            transaction_id = sms_meaning.choose_transaction_id(sms)
            transaction = ReportedTransaction(
                transaction_ids.make_key(transaction_id),
                transaction_id,
                TransactionSource.SMS,
                sms.readings[0].amount,
                sms.readings[0].currency,
                sender=self.wallet.sender,
                created_at=now(),
            ).with_holds(
                TransactionHoldReason.BALANCE, "" if entry.is_known_layout else TransactionHoldReason.UNKNOWN_LAYOUT
            )
        else:
            return None
        occurred_at = reports.find_timestamp(entry, self.utc_offset_s)
        # A future date would keep a forged SMS outside the period covered by any statement.
        has_valid_date = occurred_at is not None and occurred_at < self.sent_at + DAY_US
        return replace(
            transaction,
            other_key=reports.find_other_key(entry) if entry.is_known_layout else "",
            payer_number=reports.clean_field(sms.party_number),
            payer_name=reports.clean_field(sms.party_name),
            network=entry.network,
            occurred_at=occurred_at if has_valid_date else self.sent_at,
        )

    def _list_following(self) -> list[BalanceChange]:
        """Return the waiting steps that continue from this SMS's balance but arrived before it."""
        waiting = self.wallet.balance.waiting
        own_changes = [change for change in waiting if change.sms_id == self.sms.sms_id and not change.is_excused]
        return [
            change for change in waiting if any(map(change.follows, own_changes)) and change.sent_at >= self.sent_at
        ]

    def _hold_after_payment(self, credit: BalanceChange, chain: list[BalanceChange]) -> None:
        """Put a payment on hold if an SMS that arrived out of order may have already reported its refund."""
        if self.wallet.balance.may_have_returned(credit, chain, self.learned_ids):
            listed = transactions.get_by_keys([credit.transaction_key]).values()
            transactions.hold(listed, TransactionHoldReason.RETURNED)

    def _hold_after_debit(self, chain: list[BalanceChange], payment: ReportedTransaction | None) -> None:
        """Put payments on hold if this SMS may report their refund."""
        sms = self.sms
        transfer = reports.parse_transfer_sms(sms, self.sent_at, self.utc_offset_s)
        is_verified = any(change.sms_id == sms.sms_id and not change.transaction_key for change in chain)
        own_key = payment.transaction_key if payment else ""
        named = transactions.get_by_keys(sms.entry.named_keys - {own_key}).values()
        undone = [item for item in named if not item.is_reversed and item.amount in transfer.amounts]
        # A small debit that names a payment is its fee.
        suspects = [item for item in named if max(transfer.amounts, default=0) > (item.amount or 0) * MAX_FEE_OF_AMOUNT]
        transactions.hold(suspects, TransactionHoldReason.REVERSAL)
        if is_verified:
            transactions.save([item.as_reversed() for item in undone])
        reversals.hold_returned([transfer], except_key=own_key)
