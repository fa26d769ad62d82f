"""Connect admin alerts to their delivery channels and to the external services they monitor."""

from __future__ import annotations

import asyncio
import shutil
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.common.network import home_address
from cloudgrpc.common.system.durable_io import lacks_inodes
from cloudgrpc.core.accounts import notifications
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.monitoring import admin_warnings
from cloudgrpc.core.monitoring.alerts import AlertChanges
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.monitoring.alerts import AlertSender
from cloudgrpc.gateway.actions.read_cache import ReadCache
from cloudgrpc.gateway.actions.transfers.spool import LOW_DISK_FRACTION
from cloudgrpc.gateway.meta.accounts import notification_lists
from cloudgrpc.gateway.process.address_monitor import AddressMonitor
from cloudgrpc.gateway.process.full_disk import FULL_BYTES

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cloudgrpc.config import Config
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.core.monitoring.alerts import AlertMessage
    from cloudgrpc.gateway.actions.monitoring.alerts import Send
    from cloudgrpc.gateway.actions.monitoring.overview import StatusCollector
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.process.external_services import ExternalServices

# The interval between probes of an external service, as a multiple of the alert delay.
PROBE_INTERVAL_FACTOR = 5

LANGUAGE_LOOKUP_S = 2.0
# How long a status request waits for a proxy on this machine.
RECHECK_TIMEOUT_S = 2.0
# Disk space is low when it's below both thresholds. The cache stops growing at 2 GiB of free space, so it never
# triggers the warning.
LOW_DISK_BYTES = 1536 << 20


class AlertProbes:
    """Monitors the disk, the server's address, email, Campay and the proxy.

    Only `refresh` contacts other machines. Status requests use its cached results, so that they stay fast.
    """

    def __init__(self, config: Config, external: ExternalServices) -> None:
        self._config = config
        self._external = external
        self._folder = config.data_folder.resolve()
        fresh_s = PROBE_INTERVAL_FACTOR * config.alerts.delay_s
        self._probes: list[ReadCache[list[AdminWarning]]] = []
        if external.campay:
            self._probes.append(ReadCache(partial(_probe_campay, external.campay), fresh_s, initial=[]))
        self._address = AddressMonitor(config)
        self._address_probe: ReadCache[list[AdminWarning]] = ReadCache(
            partial(asyncio.to_thread, self._address.check), fresh_s, initial=[]
        )
        if config.gateway.has_proxy and config.web.public_url.startswith("https:"):
            self._probes.append(self._address_probe)
        if config.cluster.gateway_host:
            # Avahi runs on this machine, so it can be queried more often.
            self._probes.append(ReadCache(partial(_probe_local_name, config), config.alerts.delay_s, initial=[]))

    async def refresh(self) -> None:
        """Update the probes, always retrying failed ones so that a one-off failure doesn't look persistent."""
        if self._address.is_unconfirmed and not self._address_probe.value:
            self._address_probe.invalidate()
        await asyncio.gather(*(probe.refresh() if probe.value else probe.get() for probe in self._probes))

    async def get_warnings(self) -> list[AdminWarning]:
        await self._recheck_fixable()
        warnings = [warning for probe in self._probes if probe.is_fresh for warning in probe.value]
        warnings += home_address.get_warnings(self._config)
        if (disk := shutil.disk_usage(self._folder)).free < min(LOW_DISK_BYTES, disk.total * LOW_DISK_FRACTION):
            warning = admin_warnings.ServerDiskFull if disk.free < FULL_BYTES else admin_warnings.ServerDiskLow
            warnings.insert(0, warning(free_bytes=disk.free, folder=str(self._folder)))
        elif lacks_inodes(self._folder):
            warnings.insert(0, admin_warnings.ServerInodesExhausted(free_bytes=disk.free, folder=str(self._folder)))
        return (
            [admin_warnings.EmailFailing(error=error), *warnings]
            if (error := self._external.mail_fault())
            else warnings
        )

    async def _recheck_fixable(self) -> None:
        """Recheck a stopped proxy or changed hostname, in case `setup` or a reboot has just fixed it."""
        for probe in self._probes:
            if any(
                isinstance(warning, admin_warnings.ProxyDown | admin_warnings.LocalHostnameChanged)
                for warning in probe.value
            ):
                with suppress(TimeoutError):
                    await asyncio.wait_for(probe.refresh(), RECHECK_TIMEOUT_S)


def build_alerts(
    config: Config,
    database: Database,
    collector: StatusCollector,
    probes: AlertProbes,
    external: ExternalServices,
    *,
    figures: Callable[[], Awaitable[list[str]]],
) -> AlertSender:
    """Create the admin alerts, with one channel per email address and one for the webhook, if configured.

    On a server without email, alerts are delivered as notifications to the account with each address.
    """
    settings = config.alerts
    name = config.site.name or urlsplit(config.web.public_url).hostname or "CloudGrpc"
    # The channel names are keys in the database, so they must not be reworded.
    channels: dict[str, Send]
    if config.mail.can_send_codes:
        channels = {
            f"mail to {email}": partial(_send_email, external, database, name, email) for email in settings.emails
        }
    else:
        channels = {f"notice to {email}": partial(_add_notification, database, email) for email in settings.emails}
    ping = None
    if settings.webhook_url or settings.ping_url:
        # Imported lazily, because loading `requests` takes 0.1 s.
        from cloudgrpc.gateway.integrations import alert_hooks

        if settings.webhook_url:
            channels["webhook"] = lambda message: asyncio.to_thread(
                alert_hooks.post, settings, f"{name}: {message.subject}", message.text
            )
        if settings.ping_url:
            ping = partial(asyncio.to_thread, alert_hooks.ping, settings)
    return AlertSender(
        database, collector, channels, probes.refresh, delay_s=settings.delay_s, ping=ping, figures=figures
    )


async def _send_email(
    external: ExternalServices, database: Database, name: str, email: str, message: AlertMessage
) -> None:
    """Email an alert, using the recipient's language if they have an account."""
    # The alert may be about a database failure, in which case it's sent in English.
    with suppress(CloudError, TimeoutError):
        account = await asyncio.wait_for(database.read(notification_lists.find_recipient, email), LANGUAGE_LOOKUP_S)
        if account and message.content:
            message = message.content.message(Locale(account.language))

    # Alerts have no unsubscribe link, because their recipients are configured in the settings.
    unsubscribe_url = ""
    await external.notify(email, f"{name}: {message.subject}", message.text, unsubscribe_url)


async def _add_notification(database: Database, email: str, message: AlertMessage) -> None:
    # Skip the weekly report, which is there to show that alerts still get through. As a notification, it would just be
    # a false alarm.
    if isinstance(message.content, AlertChanges):
        changes = message.content.to_json()
        await database.run(
            notification_lists.add, email, notifications.AlertNotification(text=message.summary, changes=changes)
        )


async def _probe_local_name(config: Config) -> list[AdminWarning]:
    return [*await asyncio.to_thread(home_address.get_hostname_warnings, config)]


async def _probe_campay(campay: CampayClient) -> list[AdminWarning]:
    try:
        await campay.get_balance()
    except CloudError as error:
        return [admin_warnings.CampayFailing(error=str(error))]
    return []
