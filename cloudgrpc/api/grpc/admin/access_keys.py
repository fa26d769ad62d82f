"""Serve AdminService's RPCs for the access keys of accounts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.api.grpc.services.access_keys import key_info, key_terms
from cloudgrpc.core.accounts.operators import Role
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.actions.accounts.admin_keys import AdminKeys

    Context = grpc.aio.ServicerContext[Any, Any]


class AdminAccessKeys(AdminServiceServicer):
    _admins: AdminKeys
    _access_keys: AccessKeys

    async def AddUserKey(self, request: pb.AddUserKeyRequest, _context: Context) -> pb.AddUserKeyResponse:
        operator = await self._admins.check(request.admin_key, Role.OWN)
        key, listed = await self._access_keys.add(request.user, key_terms(request.options), operator.name)
        return pb.AddUserKeyResponse(success=True, key=key, info=key_info(listed))

    async def ListUserKeys(self, request: pb.ListUserKeysRequest, _context: Context) -> pb.ListUserKeysResponse:
        await self._admins.check(request.admin_key, Role.VIEW)
        return pb.ListUserKeysResponse(success=True, keys=map(key_info, await self._access_keys.list(request.user)))

    async def EndUserKey(self, request: pb.EndUserKeyRequest, _context: Context) -> pb.EndUserKeyResponse:
        operator = await self._admins.check(request.admin_key)
        await self._access_keys.end(request.user, request.key_id, operator.name)
        return pb.EndUserKeyResponse(success=True)
