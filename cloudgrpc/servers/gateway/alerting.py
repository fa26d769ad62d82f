"""Connect the alerts to their channels, and to the outside services that they watch."""

from __future__ import annotations

import asyncio
import socket
import ssl
import time
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.actions.cached import Cached
from cloudgrpc.actions.monitoring.alerts import Alerts
from cloudgrpc.core.monitoring.cluster_health import Concern
from cloudgrpc.errors import CloudError
from cloudgrpc.servers.gateway.self_backup import is_own_address

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.actions.monitoring.alerts import Send, Watcher
    from cloudgrpc.actions.monitoring.overview import Overviews
    from cloudgrpc.config import Config
    from cloudgrpc.integrations.campay.client import Campay
    from cloudgrpc.meta.db import Database
    from cloudgrpc.servers.gateway.external import ExternalServices

PROBE_DELAYS = 5  # an outside service is asked once in this many of the alerts' delays
CALL_S = 10.0
# Automatic renewal begins when a third of the lifetime is left. So it has failed when only this share is.
ENDING_SHARE = 1 / 6


def build_alerts(
    config: Config, database: Database, overviews: Overviews, accounts: Accounts, external: ExternalServices
) -> Alerts:
    settings, name = config.alerts, config.site.name or urlsplit(config.web.public_url).hostname or "CloudGrpc"
    channels: dict[str, Send] = {f"mail to {email}": partial(_mail, external, name, email) for email in settings.emails}
    ping = None
    if settings.webhook_url or settings.ping_url:
        from cloudgrpc.integrations import alert_hooks  # importing requests takes 0.1 s

        if settings.webhook_url:
            channels["webhook"] = lambda subject, text: asyncio.to_thread(
                alert_hooks.post, settings, f"{name}: {subject}", text
            )
        if settings.ping_url:
            ping = partial(asyncio.to_thread, alert_hooks.ping, settings)
    probes: list[Watcher] = []
    if external.campay:
        probes.append(partial(_of_campay, external.campay))
    if config.gateway.behind_proxy and config.web.public_url.startswith("https:"):
        probes.append(partial(asyncio.to_thread, _of_public_certificate, config))
    watchers = [partial(_seldom, Cached(probe, PROBE_DELAYS * settings.delay_s, initial=[])) for probe in probes]
    mail = partial(_of_mail, external, accounts)
    return Alerts(database, overviews, channels, [mail, *watchers], delay_s=settings.delay_s, ping=ping)


async def _seldom(probe: Cached[list[Concern]]) -> list[Concern]:
    """Ask a failing service again at every look, so that one failure does not pass for a lasting one."""
    return await (probe.refresh() if probe.value else probe.get())


async def _mail(external: ExternalServices, name: str, email: str, subject: str, text: str) -> None:
    await external.notify(email, f"{name}: {subject}", text)


async def _of_mail(external: ExternalServices, accounts: Accounts) -> list[Concern]:
    concerns = [Concern("mail_budget", words) for words in await accounts.warnings()]
    if fault := external.mail_fault():
        concerns.append(Concern("mail", f"Mail fails, so nobody can sign in. {fault}. Check it with: cloudgrpc doctor"))
    return concerns


async def _of_campay(campay: Campay) -> list[Concern]:
    try:
        await campay.balance()
    except CloudError as error:
        return [Concern("campay", f"Campay fails, so nobody can buy. {error} Check it with: cloudgrpc doctor")]
    return []


def _of_public_certificate(config: Config) -> list[Concern]:
    """Look at the proxy's certificate as a browser does. A server often cannot reach its own public address."""
    place, context = urlsplit(config.web.public_url), ssl.create_default_context()
    advice = "Look at the proxy's log, and check that port 80 is open."
    try:
        if config.tls.ca_file:
            context.load_verify_locations(config.tls.ca_file)
        with (
            socket.create_connection((place.hostname, place.port or 443), CALL_S) as line,
            context.wrap_socket(line, server_hostname=place.hostname) as secured,
        ):
            shown = secured.getpeercert() or {}
    except ssl.SSLCertVerificationError as error:
        return [Concern("proxy", f"Browsers do not trust {place.hostname}: {error.verify_message}. {advice}")]
    except ConnectionRefusedError:
        words = "Nobody can open the drive, because its proxy does not run. Start it, as with: systemctl restart caddy"
        return [Concern("proxy_down", words)] if _is_here(place.hostname or "") else []  # or a router refused
    except (OSError, ValueError):
        return []
    begins_s, ends_s = (ssl.cert_time_to_seconds(str(shown[end])) for end in ("notBefore", "notAfter"))
    if ends_s - time.time() > (ends_s - begins_s) * ENDING_SHARE:
        return []
    return [Concern("proxy", f"The certificate of {place.hostname} ends on {shown['notAfter']}. {advice}")]


def _is_here(host: str) -> bool:
    try:
        return any(is_own_address(str(found[4][0])) for found in socket.getaddrinfo(host, None))
    except OSError:
        return False
