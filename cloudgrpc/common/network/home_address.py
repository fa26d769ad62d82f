"""Switch to the machine's new IP address when a home router assigns it a different one from the one in the settings.

The gateway records the configured address while the machine still has it. Only that recorded address is ever replaced,
because an address that the machine never had may reach it through a proxy or port forwarding.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from msgspec.structs import replace

from cloudgrpc.base import deployment
from cloudgrpc.common.network import avahi
from cloudgrpc.common.network.local_addresses import get_own_address, is_own_address
from cloudgrpc.config.settings import is_home_url
from cloudgrpc.core.monitoring.admin_warnings import LocalHostnameChanged, ServerAddressChanged

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning

log = logging.getLogger(__name__)

# The name of the file, in the data folder, that stores the recorded address.
RECORD_FILENAME = "home-address"
POLL_INTERVAL_S = 2.0


def remember(configured: Config) -> None:
    """Record the machine's address if it's in the settings, and forget a recorded one that no longer is."""
    hosts = _list_configured_hosts(configured)
    if read_record(configured) in hosts:
        return
    record = configured.data_folder / RECORD_FILENAME
    current = get_current_address()
    # The gateway must be able to start even on a full disk. The next call will try again.
    with suppress(OSError):
        record.unlink(missing_ok=True)
        if current in hosts:
            record.write_text(current, encoding="ascii")


def read_record(config: Config) -> str:
    """Return the configured address that the machine has or once had, or ""."""
    try:
        return (config.data_folder / RECORD_FILENAME).read_text(encoding="ascii")
    except OSError, ValueError:
        return ""


def with_current_address(configured: Config) -> Config:
    """Return the settings with the machine's current address substituted for one it no longer has."""
    previous = read_record(configured)
    if previous not in _list_configured_hosts(configured) or is_own_address(previous):
        return configured
    current = get_current_address()
    return with_replaced_host(configured, previous, current) if current else configured


def with_replaced_host(configured: Config, previous: str, current: str) -> Config:
    def replace_host(url: str) -> str:
        return url.replace(previous, current, 1) if urlsplit(url).hostname == previous else url

    # Remove duplicates, because the settings may already list the current address as an additional URL.
    public_url, *other_urls = dict.fromkeys(map(replace_host, (configured.web.public_url, *configured.web.other_urls)))
    web = replace(configured.web, public_url=public_url, other_urls=tuple(other_urls))
    cluster = configured.cluster
    if cluster.gateway_host == previous:
        cluster = replace(cluster, gateway_host=current)
    return replace(configured, web=web, cluster=cluster)


async def wait_for_change(configured: Config, running: Config) -> None:
    """Wait until the address in the running settings is out of date. An unplugged cable doesn't count."""
    while with_current_address(configured) == running or not get_current_address():
        remember(configured)
        await asyncio.sleep(POLL_INTERVAL_S)
    log.warning(
        "this machine's address changed to %s; restarting the gateway so that its links use the new address",
        get_own_address(),
    )


def get_warnings(running: Config) -> list[AdminWarning]:
    """Return a warning if the running settings use a different address from the configured one."""
    previous = read_record(running)
    if not previous or previous in _list_configured_hosts(running):
        return []
    current = get_current_address()
    return [ServerAddressChanged(former=previous, present=current)] if current else []


def get_hostname_warnings(config: Config) -> list[LocalHostnameChanged]:
    """Return a warning if Avahi announces a `.local` hostname that isn't in the settings. Runs a subprocess."""
    urls = (config.web.public_url, *config.web.other_urls) if config.cluster.gateway_host else ()
    names = [urlsplit(url).hostname or "" for url in urls if is_local_url(url)]
    current = avahi.get_hostname() if names else ""
    # `setup` adds Avahi's hostname last.
    return [LocalHostnameChanged(former=names[-1], present=current)] if current and current not in names else []


def is_local_url(url: str) -> bool:
    return url.startswith("http:") and (urlsplit(url).hostname or "").endswith(".local")


def get_current_address() -> str:
    """Return the machine's address if it's on a home network, or "" otherwise."""
    # A container only sees its address on Docker's network, which no one else can reach.
    if deployment.is_container():
        return ""
    address = get_own_address()
    # A machine assigns itself a link-local address when the router isn't responding.
    is_link_local = address.startswith("169.254.")
    return address if is_home_url(f"http://{address}") and not is_link_local else ""


def _list_configured_hosts(config: Config) -> set[str]:
    """Return the hosts that users and remote nodes use to reach a server that has no public domain.

    For any other server, the set is empty.
    """
    if not config.cluster.gateway_host:
        return set()
    hosts = (urlsplit(url).hostname for url in (config.web.public_url, *config.web.other_urls))
    return {config.cluster.gateway_host, *filter(None, hosts)}
