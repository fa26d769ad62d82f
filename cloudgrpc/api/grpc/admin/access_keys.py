"""Serve AdminService's RPCs for users' access keys."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.services.access_keys import key_info, key_terms
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.core.accounts.operators import Operator


@dataclass(kw_only=True)
class AdminAccessKeys:
    access_keys: AccessKeys

    async def AddUserKey(self, request: pb.AddUserKeyRequest, operator: Operator) -> pb.AddUserKeyResponse:
        key, listed = await self.access_keys.add(request.user, key_terms(request.options), operator.name)
        return pb.AddUserKeyResponse(success=True, key=key, info=key_info(listed))

    async def ListUserKeys(self, request: pb.ListUserKeysRequest, _operator: Operator) -> pb.ListUserKeysResponse:
        return pb.ListUserKeysResponse(success=True, keys=map(key_info, await self.access_keys.list(request.user)))

    async def EndUserKey(self, request: pb.EndUserKeyRequest, operator: Operator) -> pb.EndUserKeyResponse:
        await self.access_keys.end(request.user, request.key_id, operator.name)
        return pb.EndUserKeyResponse(success=True)
