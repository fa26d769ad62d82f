"""Change the address of a server that has no public domain of its own, for `setup`, `serve` and the container."""

from __future__ import annotations

from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.common.language import tr
from cloudgrpc.config.settings import is_home_url

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.host.setup.settings_file import SettingsFile


def put_url(settings: SettingsFile, url: str, *, is_home_open: bool) -> None:
    """Make `url` the server's address. Remote nodes follow it, unless the admin gave them a host of their own.

    Apps and links keep their first address, and a tunnel needs the internet. So an HTTPS address doesn't replace a home
    address that other machines can already reach (`is_home_open`). Nodes then keep using that too, because a tunnel
    only forwards the web app.
    """
    before = settings.load([])
    old_url = before.web.public_url
    node_host = before.cluster.gateway_host
    urls = list(before.web.other_urls)
    replaced_urls = [old_url]
    if url.startswith("http:") and not is_home_url(old_url):
        # The tunnel is going, and the new address also replaces the home address that was kept beside it.
        replaced_urls += [other for other in urls if is_home_url(other) and _get_host(other) == node_host]
    elif url.startswith("https:") and is_home_url(old_url) and is_home_open:
        urls.insert(0, replaced_urls.pop())
    urls = [other for other in urls if other not in replaced_urls and _get_host(other) != _get_host(url)]

    settings.put("web", public_url=url)
    if tuple(urls) != before.web.other_urls:
        settings.put("web", other_urls=urls)
    if node_host in {"", *map(_get_host, replaced_urls)}:
        settings.put("cluster", gateway_host=_get_host(url))


def describe_kept_home_url(config: Config) -> list[str]:
    """Return a line about the home address of a server whose main address is HTTPS, if it has one."""
    home_url = next(filter(is_home_url, config.web.other_urls), "")
    if not (home_url and config.web.public_url.startswith("https:")):
        return []
    return [tr("At home, it's also available at {address}. {remedy:close_home_url}", address=home_url)]


def _get_host(url: str) -> str:
    return urlsplit(url).hostname or ""
