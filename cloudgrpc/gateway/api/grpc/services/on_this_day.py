"""Serve the FileService RPCs for photos taken on this day in previous years."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.photos.on_this_day import OnThisDayPhotos
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.photos.on_this_day import OnThisDayPreferences


class OnThisDayRpcs:
    _on_this_day: OnThisDayPhotos

    async def ListOnThisDay(self, request: pb.ListOnThisDayRequest, caller: Caller) -> pb.ListOnThisDayResponse:
        days = [
            pb.EarlierDay(day=earlier.day.isoformat(), photos=map(serializers.serialize_found_entry, earlier.photos))
            for earlier in await self._on_this_day.list_earlier_days(caller, request.today)
        ]
        return pb.ListOnThisDayResponse(success=True, days=days)

    async def GetOnThisDayChoices(
        self, _request: pb.GetOnThisDayChoicesRequest, caller: Caller
    ) -> pb.GetOnThisDayChoicesResponse:
        preferences = await self._on_this_day.choices(caller)
        return pb.GetOnThisDayChoicesResponse(success=True, choices=_serialize_preferences(preferences))

    async def SetOnThisDayChoices(
        self, request: pb.SetOnThisDayChoicesRequest, caller: Caller
    ) -> pb.SetOnThisDayChoicesResponse:
        is_enabled = request.enabled if request.HasField("enabled") else None
        preferences = await self._on_this_day.update_preferences(
            caller, is_enabled=is_enabled, hide_day=request.hide_day, show_day=request.show_day
        )
        return pb.SetOnThisDayChoicesResponse(success=True, choices=_serialize_preferences(preferences))


def _serialize_preferences(preferences: OnThisDayPreferences) -> pb.OnThisDayChoices:
    hidden_days = [day.isoformat() for day in preferences.hidden_days]
    return pb.OnThisDayChoices(enabled=preferences.is_enabled, hidden_days=hidden_days)
