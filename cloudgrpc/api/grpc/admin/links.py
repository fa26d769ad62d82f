"""Serve AdminService's RPCs for public links. Operators never get a link's address, which would open its files."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.api.grpc.services.links import link_info
from cloudgrpc.core.accounts.operators import Role
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import AdminServiceServicer

if TYPE_CHECKING:
    import grpc

    from cloudgrpc.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.actions.links.links import Links

    Context = grpc.aio.ServicerContext[Any, Any]


class AdminLinks(AdminServiceServicer):
    _admins: AdminKeys
    _links: Links

    async def ListAllLinks(self, request: pb.ListAllLinksRequest, _context: Context) -> pb.ListAllLinksResponse:
        await self._admins.check(request.admin_key, Role.VIEW)
        found, token = await self._links.everybodys(request.user, request.link, request.page_size, request.page_token)
        return pb.ListAllLinksResponse(success=True, links=map(link_info, found), next_page_token=token)

    async def EndLinks(self, request: pb.EndLinksRequest, _context: Context) -> pb.EndLinksResponse:
        operator = await self._admins.check(request.admin_key)
        ended = await self._links.end_as_operator(request.user, request.link, operator.name)
        return pb.EndLinksResponse(success=True, ended=ended)
