"""Serve AdminService's RPCs for statements, incoming transactions and the SMS forwarder."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.admin_roles import AdminRole
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.incoming.forwarder import ForwarderRules
from cloudgrpc.core.payments.statements import statement_parser
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.grpc.services import payment_serializers as views
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Collection
    from decimal import Decimal

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.core.payments.incoming.balances import BalanceChange
    from cloudgrpc.core.payments.incoming.matching import ClaimMatch, UnlistedConfirmation
    from cloudgrpc.core.payments.incoming.transactions import ReportedTransaction
    from cloudgrpc.core.payments.statements.entries import Entry
    from cloudgrpc.gateway.actions.payments.incoming_transactions import IncomingTransactions
    from cloudgrpc.gateway.meta.payments.claim_lists import OpenClaim
    from cloudgrpc.gateway.meta.payments.models import Payment

# How much of a statement row the admin sees: enough to recognise the payer and the amount.
MAX_ROW_LENGTH = 400

# The admin console polls these lists, often over mobile data.
MAX_LISTED = 50


@dataclass(kw_only=True)
class AdminTransactions:
    incoming: IncomingTransactions

    async def ImportTransactions(
        self, request: pb.ImportTransactionsRequest, admin: AdminIdentity
    ) -> pb.ImportTransactionsResponse:
        entries = await self.incoming.read(request.statement, request.password)
        added = await self.incoming.import_entries(admin, entries)
        return pb.ImportTransactionsResponse(success=True, added=added, comparison=await self._compare_entries(entries))

    async def _compare_entries(self, entries: list[Entry]) -> pb.MatchStatementResponse:
        return pb.MatchStatementResponse(
            success=True,
            findings=[_serialize_finding(claim, match) for claim, match in await self.incoming.compare(entries)],
            transactions=sum(bool(entry.transaction_id) for entry in entries),
            rounded_ids=statement_parser.count_rounded_ids(entries),
        )

    async def ListTransactions(
        self, request: pb.ListTransactionsRequest, admin: AdminIdentity
    ) -> pb.ListTransactionsResponse:
        listing = await self.incoming.list_transactions(request.search)
        debits = listing.unconfirmed_debits if admin.has_role(AdminRole.OPERATE) else []
        return pb.ListTransactionsResponse(
            success=True,
            transactions=[
                serialize_transaction(
                    item,
                    balance_gap=listing.balance_gaps.get(item.transaction_key),
                    first_keys=listing.first_keys,
                    earlier_use=matching.find_earlier_use(item, listing.unlisted_confirmations),
                )
                for item in listing.unused[:MAX_LISTED]
            ],
            has_more=len(listing.unused) > MAX_LISTED,
            alarms=[
                serialize_transaction(item, payment, disputed_by=listing.disputing_emails.get(item.transaction_key, ""))
                for item, payment in listing.alarms[:MAX_LISTED]
            ],
            unchecked=[serialize_transaction(*used) for used in listing.unchecked[-MAX_LISTED:]],
            unchecked_count=len(listing.unchecked),
            unconfirmed_balances=[_serialize_balance(sender, debit, listing.currency) for sender, debit in debits],
        )

    async def ConfirmBalance(
        self, request: pb.ConfirmBalanceRequest, admin: AdminIdentity
    ) -> pb.ConfirmBalanceResponse:
        await self.incoming.confirm_balance(admin, request.sms_id)
        return pb.ConfirmBalanceResponse(success=True)

    async def KeepPayment(self, request: pb.KeepPaymentRequest, admin: AdminIdentity) -> pb.KeepPaymentResponse:
        await self.incoming.dismiss_alarm(admin, views.parse_payment_id(request.payment_id))
        return pb.KeepPaymentResponse(success=True)

    async def ExcludeTransaction(
        self, request: pb.ExcludeTransactionRequest, admin: AdminIdentity
    ) -> pb.ExcludeTransactionResponse:
        await self.incoming.exclude(admin, request.transaction_id)
        return pb.ExcludeTransactionResponse(success=True)

    async def RemoveSmsLayout(
        self, request: pb.RemoveSmsLayoutRequest, admin: AdminIdentity
    ) -> pb.RemoveSmsLayoutResponse:
        await self.incoming.remove_layout(admin, request.layout_id)
        return pb.RemoveSmsLayoutResponse(success=True)

    async def GetForwarder(self, _request: pb.GetForwarderRequest, _admin: AdminIdentity) -> pb.GetForwarderResponse:
        state = await self.incoming.get_forwarder_state()
        forwarder = pb.Forwarder(
            has_key=state.has_key,
            senders=state.rules.senders,
            confirms=state.rules.confirms,
            max_payment=state.rules.max_payment,
            max_day=state.rules.max_day,
            currency=state.rules.currency,
            is_silent=state.is_silent,
            max_overpayment=state.rules.max_overpayment,
            is_storage_only=state.rules.is_storage_only,
        )
        for layout in state.layouts:
            forwarder.layouts.add(
                layout_id=layout.layout_id,
                sender=layout.sender,
                pattern=layout.pattern,
                learned_at=format_rfc3339(layout.learned_at),
            )
        for delivery in state.deliveries:
            forwarder.deliveries.add(
                outcome=delivery.outcome, delivered_at=format_rfc3339(delivery.delivered_at), sender=delivery.sender
            )
        return pb.GetForwarderResponse(success=True, forwarder=forwarder)

    async def SetForwarder(self, request: pb.SetForwarderRequest, admin: AdminIdentity) -> pb.SetForwarderResponse:
        senders = tuple(sender.strip() for sender in request.senders)
        rules = ForwarderRules(
            senders,
            request.confirms,
            request.max_payment,
            request.max_day,
            max_overpayment=request.max_overpayment,
            is_storage_only=request.is_storage_only,
        )
        url = await self.incoming.set_forwarder(admin, rules, new_key=request.new_key)
        return pb.SetForwarderResponse(success=True, url=url)

    async def DisconnectForwarder(
        self, _request: pb.DisconnectForwarderRequest, admin: AdminIdentity
    ) -> pb.DisconnectForwarderResponse:
        await self.incoming.disconnect_forwarder(admin)
        return pb.DisconnectForwarderResponse(success=True)


def serialize_transaction(
    transaction: ReportedTransaction,
    payment: Payment | None = None,
    balance_gap: Decimal | None = None,
    first_keys: Collection[str] = (),
    *,
    disputed_by: str = "",
    earlier_use: UnlistedConfirmation | None = None,
) -> pb.IncomingTransaction:
    return pb.IncomingTransaction(
        transaction_id=transaction.transaction_id,
        amount=_format_decimal(transaction.amount),
        currency=transaction.currency,
        payer=f"{transaction.payer_name} {transaction.payer_number}".strip(),
        occurred_at=format_rfc3339(transaction.moment),
        source=transaction.source,
        sender=transaction.sender,
        hold=transaction.hold,
        is_reversed=transaction.is_reversed,
        alarm=transaction.alarm,
        payment_id=transaction.payment_id,
        email=payment.email if payment else "",
        balance_gap=_format_decimal(balance_gap),
        is_before_first_balance=transaction.transaction_key in first_keys,
        disputed_by=disputed_by,
        maybe_counted_payment_id=earlier_use.payment_id if earlier_use else "",
        maybe_counted_email=earlier_use.email if earlier_use else "",
    )


def _serialize_balance(sender: str, debit: BalanceChange, currency: str) -> pb.UnconfirmedBalance:
    return pb.UnconfirmedBalance(
        sms_id=debit.sms_id,
        sender=sender,
        sent_at=format_rfc3339(debit.sent_at),
        amount=_format_decimal(debit.spent),
        fee=_format_decimal(debit.unnamed_fee),
        balance=_format_decimal(debit.after),
        currency=currency,
    )


def _format_decimal(number: Decimal | None) -> str:
    return "" if number is None else f"{number.normalize():f}"


def _serialize_finding(claim: OpenClaim, match: ClaimMatch) -> pb.StatementFinding:
    message = pb.StatementFinding(payment=views.serialize_admin_record(claim.payment), verdict=match.verdict)
    if match.entry:
        message.line_number = match.entry.line_number
        message.row = match.entry.text[:MAX_ROW_LENGTH]
    return message
