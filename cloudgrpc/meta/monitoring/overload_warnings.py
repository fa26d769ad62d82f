"""Let a gateway tell the others that it is overloaded, because only one of them sends the operator's alerts."""

from __future__ import annotations

from typing import Any

from cloudgrpc.meta import prepared
from cloudgrpc.meta.db import now
from cloudgrpc.meta.monitoring.models import OverloadWarning

# All gateways renew the same row, because the alert does not say which of them is overloaded.
ONLY_ROW = 1


def renew(duration_us: int) -> None:
    """Warn for this long from now. The warning expires by itself, also if its gateway crashes."""
    _warn_until(now() + duration_us)


def is_active() -> bool:
    """Return whether any gateway has warned of its overload lately."""
    return _is_active(now())


@prepared.change
def _warn_until(until_at: int) -> Any:
    return OverloadWarning.insert(warning_id=ONLY_ROW, until_at=until_at).on_conflict(
        conflict_target=[OverloadWarning.warning_id], update={OverloadWarning.until_at: until_at}
    )


@prepared.exists
def _is_active(moment: int) -> Any:
    return OverloadWarning.select(OverloadWarning.warning_id).where(OverloadWarning.until_at >= moment)
