"""Serve the RPCs that let admins review and confirm lower retention settings."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.retention import RetentionGuard, SettingReport


@dataclass(kw_only=True)
class AdminRetention:
    retention: RetentionGuard

    async def GetRetention(self, request: pb.GetRetentionRequest, admin: AdminIdentity) -> pb.GetRetentionResponse:
        return pb.GetRetentionResponse(success=True, settings=map(_serialize, await self.retention.report()))

    async def ConfirmRetention(
        self, request: pb.ConfirmRetentionRequest, admin: AdminIdentity
    ) -> pb.ConfirmRetentionResponse:
        await self.retention.confirm(admin, {each.name: (each.value, each.lower_value) for each in request.settings})
        return pb.ConfirmRetentionResponse(success=True)


def _serialize(report: SettingReport) -> pb.RetentionSetting:
    setting = report.review.setting
    state = report.review.decided
    return pb.RetentionSetting(
        name=setting.key,
        value=setting.format(state.value),
        configured_values=map(setting.format, report.review.configured),
        lower_value=setting.format(state.reduction.value) if state.reduction else "",
        applies_at=format_rfc3339(state.reduction.applies_at) if state.reduction else "",
        loss_count=report.loss_count,
    )
