"""Serve AdminService's RPCs for money transfers: payment numbers, and claims awaiting a decision."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.payment_numbers import PaymentNumber
from cloudgrpc.gateway.api.grpc.admin.incoming_transactions import serialize_transaction
from cloudgrpc.gateway.api.grpc.services import payment_serializers as views
from cloudgrpc.gateway.meta.payments.claims import ClaimConfirmation
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.payments.claims import PaymentClaims
    from cloudgrpc.gateway.meta.payments.claim_lists import OpenClaim


@dataclass(kw_only=True)
class AdminClaims:
    claims: PaymentClaims
    # Whether the gateway has an email address or webhook to send alerts to.
    has_alerts: bool

    async def ListClaims(self, _request: pb.ListClaimsRequest, _admin: AdminIdentity) -> pb.ListClaimsResponse:
        return pb.ListClaimsResponse(
            success=True,
            claims=map(claim_message, await self.claims.list_open()),
            unclaimed_orders=map(claim_message, await self.claims.list_unclaimed_orders()),
        )

    async def ConfirmPayment(
        self, request: pb.ConfirmPaymentRequest, admin: AdminIdentity
    ) -> pb.ConfirmPaymentResponse:
        payment_id = views.parse_payment_id(request.payment_id)
        claimed_id = request.claimed_id if request.attach else None
        confirmation = ClaimConfirmation(
            payment_id, request.transaction_id, request.received_amount, request.difference, claimed_id
        )
        payment = await self.claims.confirm(admin, confirmation)
        return pb.ConfirmPaymentResponse(success=True, payment=views.serialize_admin_record(payment))

    async def RefusePayment(self, request: pb.RefusePaymentRequest, admin: AdminIdentity) -> pb.RefusePaymentResponse:
        payment_id = views.parse_payment_id(request.payment_id)
        payment = await self.claims.reject(
            admin, payment_id, request.reason, request.returned_amount, request.transaction_id
        )
        return pb.RefusePaymentResponse(success=True, payment=views.serialize_admin_record(payment))

    async def GetPaymentPlaces(
        self, request: pb.GetPaymentPlacesRequest, _admin: AdminIdentity
    ) -> pb.GetPaymentPlacesResponse:
        numbers = map(views.serialize_payment_number, await self.claims.list_payment_numbers())
        looks_mistyped = await self.claims.looks_mistyped(request.check_number)
        return pb.GetPaymentPlacesResponse(
            success=True, places=numbers, has_alerts=self.has_alerts, looks_mistyped=looks_mistyped
        )

    async def SetPaymentPlaces(
        self, request: pb.SetPaymentPlacesRequest, admin: AdminIdentity
    ) -> pb.SetPaymentPlacesResponse:
        await self.claims.set_payment_numbers(admin, [_parse_payment_number(message) for message in request.places])
        return pb.SetPaymentPlacesResponse(success=True)


def claim_message(claim: OpenClaim) -> pb.PaymentClaim:
    unlisted = claim.claimed.unlisted_confirmations
    transaction = None
    if claim.transaction:
        earlier_use = matching.find_earlier_use(claim.transaction, unlisted, claim.claimed)
        transaction = serialize_transaction(
            claim.transaction, balance_gap=claim.balance_gap, first_keys=claim.first_keys, earlier_use=earlier_use
        )
    return pb.PaymentClaim(
        payment=views.serialize_admin_record(claim.payment),
        full_name=claim.claimed.full_name,
        rival_payment_ids=claim.rival_ids,
        was_refused=claim.was_refused,
        resembled_id=claim.resembled_id,
        verdict=claim.verdict,
        transaction=transaction,
        proposals=[
            serialize_transaction(
                item, first_keys=claim.first_keys, earlier_use=matching.find_earlier_use(item, unlisted)
            )
            for item in claim.proposals
        ],
        are_proposals_of_payer=any(matching.is_from_payer(claim.claimed, proposal) for proposal in claim.proposals),
    )


def _parse_payment_number(message: pb.PaymentPlace) -> PaymentNumber:
    return PaymentNumber(
        message.name.strip(), message.number.strip(), message.holder.strip(), message.instruction.strip()
    )
