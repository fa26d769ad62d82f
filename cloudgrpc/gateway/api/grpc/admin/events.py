"""Serve AdminService's RPCs for the event stream and for admin keys."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.network import rpc
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.actions.events.event_feed import FeedRequest
from cloudgrpc.gateway.api.grpc.admin import event_serializers as views
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import grpc

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.accounts.admin_keys import AdminKeys
    from cloudgrpc.gateway.actions.events.event_feed import EventFeed
    from cloudgrpc.gateway.meta.accounts.models import AdminKey

    Context = grpc.aio.ServicerContext[Any, Any]


@dataclass(kw_only=True)
class AdminEvents:
    admins: AdminKeys
    feed: EventFeed

    async def StreamSystemEvents(
        self, request: pb.StreamEventsRequest, admin: AdminIdentity, context: Context
    ) -> AsyncIterator[pb.SystemEvent]:
        feed_request = FeedRequest(
            after_id=request.after_id if request.HasField("after_id") else None,
            since=request.since,
            types=request.types,
            user=request.user,
            stop_at_end=request.stop_at_end,
        )
        async with self.feed.follow(feed_request, partial(self.admins.check_still_valid, admin)) as subscription:
            # Tell the client that the stream has started, and where to resume if it breaks before the first event.
            await context.send_initial_metadata(((rpc.EVENT_KEY, str(subscription.after)),))
            async for event in subscription.events():
                yield views.serialize_event(event)

    async def AddAdminKey(self, request: pb.AddAdminKeyRequest, admin: AdminIdentity) -> pb.AddAdminKeyResponse:
        key = await self.admins.add(admin, request.name, request.role)
        return pb.AddAdminKeyResponse(
            success=True,
            message=f"Admin key {request.name} was created with the {request.role} role. It won't be shown again.",
            key=key,
        )

    async def ListAdminKeys(self, _request: pb.ListAdminKeysRequest, _admin: AdminIdentity) -> pb.ListAdminKeysResponse:
        return pb.ListAdminKeysResponse(success=True, keys=map(_key, await self.admins.keys()))

    async def RevokeAdminKey(
        self, request: pb.RevokeAdminKeyRequest, admin: AdminIdentity
    ) -> pb.RevokeAdminKeyResponse:
        await self.admins.revoke(admin, request.name)
        return pb.RevokeAdminKeyResponse(success=True, message=f"Admin key {request.name} was revoked.")


def _key(key: AdminKey) -> pb.AdminKeyInfo:
    return pb.AdminKeyInfo(
        name=key.name,
        role=key.role,
        created_at=format_rfc3339(key.created_at),
        created_by=key.created_by,
        last_used_at=format_rfc3339(key.last_used_at),
        revoked_at=format_rfc3339(key.revoked_at),
    )
