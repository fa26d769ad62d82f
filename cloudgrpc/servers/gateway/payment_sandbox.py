"""Keep the payment sandbox away from real customers, who would get storage without paying."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.errors import SettingsWrong
from cloudgrpc.network import rpc

if TYPE_CHECKING:
    from cloudgrpc.config import Config

REMEDY = "use Campay's real URL, or leave [campay] username empty"


def check(config: Config, *, has_real_payments: bool = False) -> None:
    """Reject the sandbox on a gateway that may serve real customers. Raises: SettingsWrong."""
    if config.campay.mode != "sandbox":
        return
    is_postgres = bool(config.database.host)
    if not rpc.is_loopback(config.gateway.host) or (is_postgres and _is_published(config)):
        problem = f"other machines can connect to this gateway; {REMEDY}"
    elif is_postgres and has_real_payments:
        problem = f"this database has real payments (Campay, transfers or sold vouchers); {REMEDY}"
    elif is_postgres and not config.campay.allow_sandbox:
        problem = (
            "this gateway uses PostgreSQL. To test payments, add CAMPAY_ALLOW_SANDBOX=true to .env. "
            f"Otherwise, {REMEDY}"
        )
    else:
        return
    raise SettingsWrong(faults=f"[campay] base_url: points to a local sandbox, but {problem}")


def _is_published(config: Config) -> bool:
    """Return whether other machines can reach the gateway even though `[gateway] host` is a loopback address."""
    url_hosts = [urlsplit(url).hostname for url in (config.web.public_url, *config.web.other_urls)]
    has_public_host = any(host and not rpc.is_loopback(host) for host in (config.web.host, *url_hosts))
    return has_public_host or config.gateway.has_proxy or bool(config.cluster.gateway_host)
