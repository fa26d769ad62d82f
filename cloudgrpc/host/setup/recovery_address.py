"""Replace a lost machine's IP address in the settings from its recovery kit."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.client.terminal import terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import home_address
from cloudgrpc.host.setup import address

if TYPE_CHECKING:
    from cloudgrpc.host.setup.settings_file import SettingsFile


def replace_lost_address(settings: SettingsFile, current: str, *, is_asking: bool) -> None:
    """Put `current`, this machine's home network address or "", in place of the lost machine's.

    An address on another network may be a VPN's, or that of a host that forwards a port. Only the admin knows.
    """
    config = settings.load([])
    # An HTTPS address belongs to a proxy, which may be on another machine.
    urls = [url for url in (config.web.public_url, *config.web.other_urls) if url.startswith("http:")]
    hosts = {urlsplit(url).hostname or "" for url in urls}
    if not current or current in hosts:
        return
    for lost in sorted(filter(address.is_stale_ip, hosts)):
        question = tr("Replace the server's address {old} with this machine's, {new}?", old=lost, new=current)
        if not (_is_same_network(lost, current) or (is_asking and terminal.confirm(question))):
            continue
        print(
            tr(
                "This machine's address has changed from {former_address} to {address}.",
                former_address=lost,
                address=current,
            )
        )
        config = home_address.with_replaced_host(config, lost, current)
        settings.put("web", public_url=config.web.public_url, other_urls=list(config.web.other_urls))
        settings.put("cluster", gateway_host=config.cluster.gateway_host)


def _is_same_network(first: str, second: str) -> bool:
    """Compare two IPv4 addresses, assuming a home router's usual /24 network."""
    return first.split(".")[:3] == second.split(".")[:3]
