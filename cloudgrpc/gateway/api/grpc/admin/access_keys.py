"""Serve AdminService's RPCs for users' access keys."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.services.access_keys import parse_key_options, serialize_key_info
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys


@dataclass(kw_only=True)
class AdminAccessKeys:
    access_keys: AccessKeys

    async def AddUserKey(self, request: pb.AddUserKeyRequest, admin: AdminIdentity) -> pb.AddUserKeyResponse:
        new = await self.access_keys.add(request.user, parse_key_options(request.options), admin.name)
        return pb.AddUserKeyResponse(
            success=True,
            key=new.key,
            info=serialize_key_info(new.listed),
            s3_access_key_id=new.s3_access_key_id,
            s3_secret_access_key=new.s3_secret_access_key,
        )

    async def ListUserKeys(self, request: pb.ListUserKeysRequest, _admin: AdminIdentity) -> pb.ListUserKeysResponse:
        return pb.ListUserKeysResponse(
            success=True, keys=map(serialize_key_info, await self.access_keys.list(request.user))
        )

    async def EndUserKey(self, request: pb.EndUserKeyRequest, admin: AdminIdentity) -> pb.EndUserKeyResponse:
        await self.access_keys.end(request.user, request.key_id, admin.name)
        return pb.EndUserKeyResponse(success=True)
