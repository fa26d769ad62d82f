"""Store the retention settings in effect, and the lower values that are waiting. `core.retention` has the rule."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core import retention
from cloudgrpc.core.retention import Reduction, RetentionSetting, RetentionState
from cloudgrpc.errors import PreconditionFailed
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.clock import uptime
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.models import Cluster, Columns
from cloudgrpc.gateway.meta.nodes import live_gateways
from cloudgrpc.gateway.meta.retention.models import GatewayRetention, RetentionReduction

if TYPE_CHECKING:
    from collections.abc import Mapping

COLUMNS: dict[RetentionSetting, Any] = {
    retention.KEEP_VERSIONS: Cluster.keep_versions,
    retention.TRASH_DAYS: Cluster.trash_us,
    retention.EVENT_DAYS: Cluster.event_us,
    retention.CLOSED_ACCOUNT_S: Cluster.closed_account_us,
    retention.GRACE_S: Cluster.grace_us,
    retention.REPLICATION_FACTOR: Cluster.replication_factor,
}


@dataclass(frozen=True)
class GatewayValues:
    """The values that this gateway is configured with."""

    values: Mapping[RetentionSetting, int]
    # Empty if the database only supports one gateway.
    process_id: str


@dataclass(frozen=True)
class SettingReview:
    """A setting's stored state, and the state that it should have."""

    setting: RetentionSetting
    stored: RetentionState | None
    decided: RetentionState
    # The different values that the running gateways are configured with, in ascending order.
    configured: list[int]


def get_values() -> dict[RetentionSetting, int]:
    """Return the values in effect. There are none until a gateway has stored its own."""
    (row,) = _select_values()
    return {setting: value for setting, value in zip(COLUMNS, row, strict=True) if value is not None}


def review(gateway: GatewayValues) -> list[SettingReview]:
    """Compare each setting's stored state with the values of the running gateways."""
    configured = defaultdict[str, set[int]](set)
    if gateway.process_id:
        serving_ids = live_gateways.list_process_ids()
        for process_id, key, value in _list_reports():
            if process_id in serving_ids:
                configured[key].add(value)
    values = get_values()
    reductions = {
        key: Reduction(value, applies_at=now() + retention.WAIT_US - uptime.measure_since(noticed_at))
        for key, value, noticed_at in _list_reductions()
    }
    trusted_now = confirmed_now() if reductions else 0
    reviews = []
    for setting, own_value in gateway.values.items():
        all_values = sorted({own_value, *configured[setting.key]})
        stored = RetentionState(values[setting], reductions.get(setting.key)) if setting in values else None
        reviews.append(
            SettingReview(setting, stored, retention.decide(stored, all_values, now(), trusted_now), all_values)
        )
    return reviews


def is_up_to_date(gateway: GatewayValues) -> bool:
    """Return whether `update` has nothing to store."""
    return _has_reported(gateway) and all(each.stored == each.decided for each in review(gateway))


def update(gateway: GatewayValues) -> list[SettingReview]:
    """Report this gateway's values, and store each setting's new state."""
    locked(Cluster.select(Cluster.cluster_id)).get()
    if not _has_reported(gateway):
        GatewayRetention.delete().where(GatewayRetention.process_id.not_in(live_gateways.list_process_ids())).execute()
        for setting, value in gateway.values.items():
            GatewayRetention.create(process_id=gateway.process_id, setting=setting.key, value=value)
    reviews = review(gateway)
    for each in reviews:
        if each.decided != each.stored:
            _store(each.setting, each.stored, each.decided, operator="")
    return reviews


def confirm(gateway: GatewayValues, shown: Mapping[str, tuple[str, str]], operator: str) -> None:
    """Apply lower values now. `shown` has the value in effect and the lower value that the admin saw, keyed by setting.

    Raises: PreconditionFailed, without applying any of them, if one has changed since.
    """
    reviews = {each.setting.key: each for each in update(gateway)}
    for key, (shown_value, shown_lower) in shown.items():
        if key not in reviews:
            raise PreconditionFailed(name="")
        setting = reviews[key].setting
        state = reviews[key].decided
        if setting.format(state.value) == shown_lower:
            # A retried request.
            continue
        is_same_value = setting.format(state.value) == shown_value
        if not (is_same_value and state.reduction and setting.format(state.reduction.value) == shown_lower):
            raise PreconditionFailed(name=setting.label)
        _store(setting, state, RetentionState(state.reduction.value), operator)


def _store(setting: RetentionSetting, before: RetentionState | None, after: RetentionState, operator: str) -> None:
    columns: Columns = {COLUMNS[setting]: after.value}
    Cluster.update(columns).execute()
    RetentionReduction.delete().where(RetentionReduction.setting == setting.key).execute()
    if after.reduction:
        RetentionReduction.create(setting=setting.key, value=after.reduction.value, noticed_at=now())
    if before and after.value < before.value:
        lowered = kinds.RetentionLowered(
            setting=setting.key, old_value=setting.format(before.value), new_value=setting.format(after.value)
        )
        events.record(lowered, operator=operator)


def _has_reported(gateway: GatewayValues) -> bool:
    return not gateway.process_id or any(process_id == gateway.process_id for process_id, _, _ in _list_reports())


@prepared.rows(tuple[int | None, int | None, int | None, int | None, int | None, int | None])
def _select_values() -> Any:
    return Cluster.select(*COLUMNS.values())


@prepared.rows(tuple[str, int, int])
def _list_reductions() -> Any:
    return RetentionReduction.select(
        RetentionReduction.setting, RetentionReduction.value, RetentionReduction.noticed_at
    )


@prepared.rows(tuple[str, str, int])
def _list_reports() -> Any:
    return GatewayRetention.select(GatewayRetention.process_id, GatewayRetention.setting, GatewayRetention.value)
