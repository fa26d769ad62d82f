"""Serve the RPCs of AuthService for signing in through an OpenID Connect provider."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.services.credential_serializers import serialize_oidc_link
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.accounts.oidc import OidcSignIn
    from cloudgrpc.gateway.meta.accounts.accounts import Caller


class OidcRpcs:
    _oidc: OidcSignIn

    async def BeginOidc(self, request: pb.BeginOidcRequest, _caller: None) -> pb.BeginOidcResponse:
        url, flow_token = await self._oidc.begin(request.user_id, reauthenticate=request.reauthenticate)
        return pb.BeginOidcResponse(success=True, url=url, flow_token=flow_token)

    async def FinishOidc(self, request: pb.FinishOidcRequest, _caller: None) -> pb.FinishOidcResponse:
        result = await self._oidc.finish(request.flow_token, request.query)
        return pb.FinishOidcResponse(
            success=True,
            next_step=result.next_step,
            oidc_token=result.ticket,
            email=result.email,
            full_name=result.full_name,
            identity=result.identity,
        )

    async def GetOidcLink(self, _request: pb.GetOidcLinkRequest, caller: Caller) -> pb.GetOidcLinkResponse:
        link, is_usable = await self._oidc.get_link(caller)
        if link is None:
            return pb.GetOidcLinkResponse(success=True)
        return pb.GetOidcLinkResponse(success=True, link=serialize_oidc_link(link, is_usable=is_usable))

    async def AddOidcLink(self, request: pb.AddOidcLinkRequest, caller: Caller) -> pb.AddOidcLinkResponse:
        if request.confirm_current and not request.oidc_token:
            await self._oidc.confirm_link(caller)
        else:
            await self._oidc.link(caller, request.oidc_token)
        return pb.AddOidcLinkResponse(success=True)

    async def RemoveOidcLink(self, request: pb.RemoveOidcLinkRequest, caller: Caller) -> pb.RemoveOidcLinkResponse:
        await self._oidc.unlink(caller, revokes_all_access=request.revoke_all_access)
        return pb.RemoveOidcLinkResponse(success=True)
