"""Let a gateway tell the other gateways that it's overloaded, because only one of them sends alerts to the admin."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.monitoring.models import OverloadWarning

if TYPE_CHECKING:
    from peewee import ModelInsert, ModelSelect

# All gateways share one row, because the alert doesn't say which gateway is overloaded.
SINGLETON_ID = 1


def renew(duration_us: int) -> None:
    """Keep the warning active for `duration_us` from now. It expires even if the gateway crashes."""
    _warn_until(now() + duration_us)


def is_active() -> bool:
    """Return whether any gateway has recently reported being overloaded."""
    return _is_active(now())


@prepared.change
def _warn_until(until_at: int) -> ModelInsert:
    return OverloadWarning.insert(warning_id=SINGLETON_ID, until_at=until_at).on_conflict(
        conflict_target=[OverloadWarning.warning_id], update={OverloadWarning.until_at: until_at}
    )


@prepared.exists
def _is_active(moment: int) -> ModelSelect[OverloadWarning]:
    return OverloadWarning.select(OverloadWarning.warning_id).where(OverloadWarning.until_at >= moment)
