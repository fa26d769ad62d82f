"""Connect admin alerts to their delivery channels and to the external services they monitor."""

from __future__ import annotations

import asyncio
import shutil
import socket
import ssl
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.actions.cached import Cached
from cloudgrpc.actions.monitoring.alerts import Alerts
from cloudgrpc.core.accounts import notices
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.monitoring import concerns
from cloudgrpc.core.monitoring.alerts import Changes
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.accounts import notice_lists
from cloudgrpc.network import home_address
from cloudgrpc.network.own_addresses import is_own_address
from cloudgrpc.servers.gateway.full_disk import FULL_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.actions.monitoring.alerts import Send
    from cloudgrpc.actions.monitoring.overview import Overviews
    from cloudgrpc.config import Config
    from cloudgrpc.core.monitoring.alerts import Message
    from cloudgrpc.core.monitoring.concerns import Concern
    from cloudgrpc.integrations.campay.client import Campay
    from cloudgrpc.meta.db import Database
    from cloudgrpc.servers.gateway.external import ExternalServices

# The interval between probes of an external service, as a multiple of the alert delay.
PROBE_DELAYS = 5

CALL_S = 10.0
LANGUAGE_LOOKUP_S = 2.0
# How long a status request waits for a proxy on this machine.
RECHECK_S = 2.0
# Automatic renewal starts when a third of the certificate's lifetime is left, so renewal must have failed if only this
# fraction remains.
ENDING_SHARE = 1 / 6
# Disk space is low when it's below both thresholds. The cache stops growing at 2 GiB of free space, so it never
# triggers the warning.
LOW_BYTES = 1536 << 20
LOW_SHARE = 1 / 5


class Probes:
    """Monitors the disk, the server's address, email, Campay and the proxy.

    Only alerting contacts other machines, so that status requests stay fast.
    """

    def __init__(self, config: Config, external: ExternalServices) -> None:
        self._config = config
        self._external = external
        self._folder = config.data_folder.resolve()
        probes: list[Callable[[], Awaitable[list[Concern]]]] = []
        if external.campay:
            probes.append(partial(_of_campay, external.campay))
        if config.gateway.behind_proxy and config.web.public_url.startswith("https:"):
            probes.append(partial(asyncio.to_thread, _of_public_certificate, config))
        fresh_s = PROBE_DELAYS * config.alerts.delay_s
        self._probes = [Cached[list[concerns.Concern]](probe, fresh_s, initial=[]) for probe in probes]
        if config.cluster.gateway_host:
            # Avahi runs on this machine, so it can be queried more often.
            self._probes.append(Cached(partial(_of_local_name, config), config.alerts.delay_s, initial=[]))

    async def refresh(self) -> None:
        """Update the probes, always retrying failed ones so that a one-off failure doesn't look persistent."""
        await asyncio.gather(*(probe.refresh() if probe.value else probe.get() for probe in self._probes))

    async def concerns(self) -> list[Concern]:
        await self._recheck_fixable()
        found = [concern for probe in self._probes if probe.is_fresh for concern in probe.value]
        found += home_address.concerns(self._config)
        if (disk := shutil.disk_usage(self._folder)).free < min(LOW_BYTES, disk.total * LOW_SHARE):
            warning = concerns.DiskFull if disk.free < FULL_BYTES else concerns.DiskLow
            found.insert(0, warning(free_bytes=disk.free, folder=str(self._folder)))
        return [concerns.MailFails(error=fault), *found] if (fault := self._external.mail_fault()) else found

    async def _recheck_fixable(self) -> None:
        """Recheck a stopped proxy or changed hostname, in case `setup` or a reboot has just fixed it."""
        for probe in self._probes:
            if any(isinstance(concern, concerns.ProxyDown | concerns.LocalNameChanged) for concern in probe.value):
                with suppress(TimeoutError):
                    await asyncio.wait_for(probe.refresh(), RECHECK_S)


def build_alerts(
    config: Config,
    database: Database,
    overviews: Overviews,
    probes: Probes,
    external: ExternalServices,
    *,
    figures: Callable[[], Awaitable[list[str]]],
) -> Alerts:
    """Create the admin alerts, with one channel per email address and one for the webhook, if configured.

    On a server without email, alerts are delivered as notifications to the account with each address.
    """
    settings = config.alerts
    name = config.site.name or urlsplit(config.web.public_url).hostname or "CloudGrpc"
    # The channel names are keys in the database, so they must not be reworded.
    channels: dict[str, Send]
    if config.mail.gives_codes:
        channels = {f"mail to {email}": partial(_mail, external, database, name, email) for email in settings.emails}
    else:
        channels = {f"notice to {email}": partial(_list_notice, database, email) for email in settings.emails}
    ping = None
    if settings.webhook_url or settings.ping_url:
        # Imported lazily, because loading `requests` takes 0.1 s.
        from cloudgrpc.integrations import alert_hooks

        if settings.webhook_url:
            channels["webhook"] = lambda message: asyncio.to_thread(
                alert_hooks.post, settings, f"{name}: {message.subject}", message.text
            )
        if settings.ping_url:
            ping = partial(asyncio.to_thread, alert_hooks.ping, settings)
    return Alerts(database, overviews, channels, probes.refresh, delay_s=settings.delay_s, ping=ping, figures=figures)


async def _mail(external: ExternalServices, database: Database, name: str, email: str, message: Message) -> None:
    """Email an alert, using the recipient's language if they have an account."""
    # The alert may be about a database failure, in which case it's sent in English.
    with suppress(CloudError, TimeoutError):
        account = await asyncio.wait_for(database.read(notice_lists.reader, email), LANGUAGE_LOOKUP_S)
        if account and message.content:
            message = message.content.message(Locale(account.language))

    # Alerts have no unsubscribe link, because their recipients are configured in the settings.
    unsubscribe_url = ""
    await external.notify(email, f"{name}: {message.subject}", message.text, unsubscribe_url)


async def _list_notice(database: Database, email: str, message: Message) -> None:
    # Skip the weekly report, which is there to show that alerts still get through. As a notification, it would just be
    # a false alarm.
    if isinstance(message.content, Changes):
        changes = message.content.to_json()
        await database.run(notice_lists.add, email, notices.Alerted(text=message.summary, changes=changes))


async def _of_local_name(config: Config) -> list[Concern]:
    return [*await asyncio.to_thread(home_address.name_concerns, config)]


async def _of_campay(campay: Campay) -> list[Concern]:
    try:
        await campay.balance()
    except CloudError as error:
        return [concerns.CampayFails(error=str(error))]
    return []


def _of_public_certificate(config: Config) -> list[Concern]:
    """Check the proxy's certificate the way a browser would.

    Note that a server often can't reach its own public address.
    """
    place = urlsplit(config.web.public_url)
    context = ssl.create_default_context()
    host = place.hostname or ""
    try:
        if config.tls.ca_file:
            context.load_verify_locations(config.tls.ca_file)
        with (
            socket.create_connection((host, place.port or 443), CALL_S) as line,
            context.wrap_socket(line, server_hostname=host) as secured,
        ):
            shown = secured.getpeercert() or {}
    except ssl.SSLCertVerificationError as error:
        return [concerns.ProxyUntrusted(host=host, error=error.verify_message)]
    except ConnectionRefusedError:
        # If the address doesn't belong to this machine, a router may have refused the connection.
        return [concerns.ProxyDown()] if _is_here(host) else []
    except (OSError, ValueError):
        return []
    begins_s, ends_s = (ssl.cert_time_to_seconds(str(shown[end])) for end in ("notBefore", "notAfter"))
    if ends_s - time.time() > (ends_s - begins_s) * ENDING_SHARE:
        return []
    return [concerns.ProxyEnding(host=host, ends_at=int(ends_s) * 1_000_000)]


def _is_here(host: str) -> bool:
    try:
        return any(is_own_address(str(found[4][0])) for found in socket.getaddrinfo(host, None))
    except OSError:
        return False
