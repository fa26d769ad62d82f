"""Keep the payment sandbox away from a shared database, whose other gateways may have real customers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from cloudgrpc.config import Config

REMEDY = "use Campay's real URL, or leave [campay] username empty"


def check(config: Config, *, has_real_payments: bool = False) -> None:
    """Reject the sandbox on PostgreSQL, unless the database is only for testing. Raises: SettingsWrong."""
    if config.campay.mode != "sandbox" or not config.database.host:
        return
    if has_real_payments:
        problem = f"this database has real payments (Campay, transfers or sold vouchers); {REMEDY}"
    elif not config.campay.allow_sandbox:
        problem = (
            "this gateway uses PostgreSQL. To test payments, add CAMPAY_ALLOW_SANDBOX=true to .env. "
            f"Otherwise, {REMEDY}"
        )
    else:
        return
    raise SettingsWrong(faults=f"[campay] base_url: points to a local sandbox, but {problem}")
