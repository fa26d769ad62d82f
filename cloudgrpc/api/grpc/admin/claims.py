"""Serve AdminService's RPCs for money transfers: payment numbers, and claims awaiting a decision."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.admin.incoming import transaction_message
from cloudgrpc.api.grpc.services import payment_serializers as views
from cloudgrpc.core.payments.incoming import matching
from cloudgrpc.core.payments.places import Place
from cloudgrpc.meta.payments.claims import Confirmation
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.payments.claims import Claims
    from cloudgrpc.core.accounts.operators import Operator
    from cloudgrpc.meta.payments.claim_lists import Claim


@dataclass(kw_only=True)
class AdminClaims:
    claims: Claims
    # Whether the gateway has an email address or webhook to send alerts to.
    has_alerts: bool

    async def ListClaims(self, _request: pb.ListClaimsRequest, _operator: Operator) -> pb.ListClaimsResponse:
        return pb.ListClaimsResponse(success=True, claims=map(claim_message, await self.claims.list_open()))

    async def ConfirmPayment(self, request: pb.ConfirmPaymentRequest, operator: Operator) -> pb.ConfirmPaymentResponse:
        payment_id = views.payment_id(request.payment_id)
        claimed_id = request.claimed_id if request.attach else None
        confirmation = Confirmation(
            payment_id, request.transaction_id, request.received_amount, request.difference, claimed_id
        )
        payment = await self.claims.confirm(operator, confirmation)
        return pb.ConfirmPaymentResponse(success=True, payment=views.full_record(payment))

    async def RefusePayment(self, request: pb.RefusePaymentRequest, operator: Operator) -> pb.RefusePaymentResponse:
        payment_id = views.payment_id(request.payment_id)
        payment = await self.claims.refuse(
            operator, payment_id, request.reason, request.returned_amount, request.transaction_id
        )
        return pb.RefusePaymentResponse(success=True, payment=views.full_record(payment))

    async def GetPaymentPlaces(
        self, _request: pb.GetPaymentPlacesRequest, _operator: Operator
    ) -> pb.GetPaymentPlacesResponse:
        places = map(views.place, await self.claims.places())
        return pb.GetPaymentPlacesResponse(success=True, places=places, has_alerts=self.has_alerts)

    async def SetPaymentPlaces(
        self, request: pb.SetPaymentPlacesRequest, operator: Operator
    ) -> pb.SetPaymentPlacesResponse:
        await self.claims.set_places(operator, [_place_of(message) for message in request.places])
        return pb.SetPaymentPlacesResponse(success=True)


def claim_message(claim: Claim) -> pb.PaymentClaim:
    return pb.PaymentClaim(
        payment=views.full_record(claim.payment),
        full_name=claim.claimed.full_name,
        rival_payment_ids=claim.rival_ids,
        was_refused=claim.was_refused,
        resembled_id=claim.resembled_id,
        verdict=claim.verdict,
        transaction=transaction_message(claim.transaction) if claim.transaction else None,
        proposals=map(transaction_message, claim.proposals),
        are_proposals_of_payer=any(matching.is_of_payer(claim.claimed, one) for one in claim.proposals),
    )


def _place_of(message: pb.PaymentPlace) -> Place:
    return Place(message.name.strip(), message.number.strip(), message.holder.strip(), message.instruction.strip())
