"""Write the server's config.toml, with the defaults that `setup` gives a family's server."""

from __future__ import annotations

import os
from ipaddress import ip_network
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from msgspec import json

from cloudgrpc import config
from cloudgrpc.base import deployment
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import private_files
from cloudgrpc.config.settings import is_home_url
from cloudgrpc.errors import UsageWrong
from cloudgrpc.gateway.meta.accounts import locales
from cloudgrpc.host.setup import address_change, machine, region, server_defaults
from cloudgrpc.host.setup.settings_file import SettingsFile

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.host.serve.options import ServeOptions
    from cloudgrpc.host.serve.state import ServerState

FILE_NAME = "config.toml"

# In a container, the proxy connects from one of Docker's networks or from the home network.
PRIVATE_NETWORKS = ["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::1", "fc00::/7"]
LOOPBACK_NETWORKS = ["127.0.0.0/8", "::1"]


def load(data_folder: Path, tolerated: list[str] | None = None) -> Config:
    """Return the settings that the gateway uses, including those from the environment. Raises: SettingsWrong."""
    return config.load(None, None, {("data", "folder"): str(data_folder)}, data_folder, tolerated)


def read(data_folder: Path) -> SettingsFile:
    """Return the saved settings for editing. Raises: SetupFailed if they aren't Unicode; SettingsWrong if not TOML."""
    path = data_folder / FILE_NAME
    return SettingsFile(machine.read(path), machine.read(path.with_name(".env")), path)


def choose_url_and_owner(options: ServeOptions, saved: Config) -> tuple[str, str]:
    """Return the URL and owner from the options or the saved settings. Raises: UsageWrong if either is missing."""
    url = options.url or saved.web.public_url
    owner = options.owner or next(iter(saved.alerts.emails), "")
    if not (url and owner):
        raise UsageWrong(
            reason=tr("a new server needs --url and --owner, or the variables CLOUDGRPC_URL and CLOUDGRPC_OWNER")
        )
    return url, owner


def build(options: ServeOptions, state: ServerState) -> SettingsFile:
    """Return the saved settings with the options applied, and update `state` to match.

    Raises: UsageWrong, SettingsWrong.
    """
    settings = read(options.data_folder)
    before = settings.load([])
    url, owner = choose_url_and_owner(options, before)
    settings.put("alerts", emails=[owner, *before.alerts.emails[1:]])
    address = format_address(url)
    state.is_home_open |= _is_home_open(before)
    if address != state.address:
        _put_address(settings, url)
        state.address = address
    _put_time_zone(settings, is_new=not machine.read(settings.path))
    settings.put_assignments(options.assignments)
    _update_home_port(settings, state)
    current = settings.load([])
    if deployment.is_container() or not rpc.is_loopback(current.cluster.gateway_host):
        server_defaults.open_cluster_port(settings)
    # The admin may have written a config.toml before the first start.
    if not (state.disks or state.cluster_id or state.is_recovering):
        settings.put_missing("site", sells=False)
        if not current.is_reachable:
            # The owner signs in with a link here too, and a service's log is kept.
            settings.put_missing("mail", print_codes=False)
        if not settings.load([]).site.sells:
            server_defaults.put_family(settings)
    settings.load()
    return settings


def format_address(url: str) -> str:
    """Return the value of `ServerState.address` for a URL."""
    return f"{url} (container)" if deployment.is_container() else url


def save(settings: SettingsFile) -> None:
    if machine.read(settings.path) != settings.text:
        private_files.write(settings.path, settings.text.encode())


def _put_address(settings: SettingsFile, url: str) -> None:
    """Make the web app reachable at `url`. Plain HTTP is served directly, and HTTPS by the admin's proxy."""
    before = settings.load([])
    parts = urlsplit(url)
    is_direct = parts.scheme == "http"
    is_container = deployment.is_container()

    def change(section: str, **values: object) -> None:
        # Editing the file is slow, so leave out the values that already apply.
        current = json.decode(json.encode(getattr(before, section)))
        settings.put(section, **{key: value for key, value in values.items() if value != current[key]})

    is_home_open = _is_home_open(before)
    address_change.put_url(settings, url, is_home_open=is_home_open)
    if is_container or is_home_url(url):
        change("web", host="0.0.0.0")
    elif is_direct or not is_home_open:
        change("web", host="")
    # A container's port is mapped to the one in the URL.
    if is_container or is_direct:
        change("web", port=config.Web().port if is_container else parts.port or 80)
    # A recovery kit from `setup` has settings for Caddy. Without Caddy, they'd let anyone spoof X-Forwarded-For.
    change("gateway", behind_proxy=False, processes=1)
    # Replace the previous address's default, but keep a list that the admin wrote.
    if list(before.gateway.trusted_proxies) in ([], PRIVATE_NETWORKS, LOOPBACK_NETWORKS):
        if is_container:
            change("gateway", trusted_proxies=[] if is_home_url(url) else PRIVATE_NETWORKS)
        else:
            change("gateway", trusted_proxies=[] if is_direct else LOOPBACK_NETWORKS)


def _is_home_open(saved: Config) -> bool:
    return saved.web.has_home_http_url and not rpc.is_loopback(saved.web_host)


def _update_home_port(settings: SettingsFile, state: ServerState) -> None:
    """Close the port when the admin removes the home address, until they put it back. Docker opens its own ports."""
    current = settings.load([])
    was_removed = state.is_home_open and not current.web.has_home_http_url
    # A proxy on another machine still needs the port.
    if was_removed and not deployment.is_container() and _has_only_local_proxies(settings.load()):
        settings.put("web", host="")
        state.closed_host = current.web.host
    elif state.closed_host and current.web.has_home_http_url:
        settings.put("web", host=current.web.host or state.closed_host)
        state.closed_host = ""
        current = settings.load([])
    state.is_home_open = _is_home_open(current)


def _has_only_local_proxies(saved: Config) -> bool:
    proxies = saved.gateway.trusted_proxies
    return bool(proxies) and all(ip_network(proxy, strict=False).is_loopback for proxy in proxies)


def _put_time_zone(settings: SettingsFile, *, is_new: bool) -> None:
    time_zone = os.environ.get("TZ", "").removeprefix(":")
    if time_zone and locales.is_known_zone(time_zone):
        settings.put("site", time_zone=time_zone)
    elif is_new:
        region.use_system_time_zone(settings)
