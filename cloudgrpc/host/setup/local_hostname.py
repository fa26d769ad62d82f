"""Give a server on a home network the machine's `.local` hostname, which Avahi announces over multicast DNS.

The hostname survives an IP address change, and so do sessions that were signed in through it. The IP address is kept as
well, because older phones can't resolve the hostname. The server starts without the hostname if Avahi fails, or if the
admin has masked its service.
"""

from __future__ import annotations

import shutil
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.common.language import tr
from cloudgrpc.common.network import avahi, home_address
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.setup import address, machine, settings_file

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.host.setup.settings_file import SettingsFile

AVAHI = "avahi-daemon"
SERVICE = f"{AVAHI}.service"
START_TIMEOUT_S = 20


def add_step(plan: machine.SetupPlan, settings: SettingsFile) -> None:
    """Plan to start Avahi and save its hostname, if needed. This must come after the step that saves settings."""
    config = settings.load()
    if address.get_reach(config) is not address.ServerAccessMode.HOME or machine.is_masked(SERVICE):
        return
    name = avahi.get_hostname()
    if not name or _build_other_urls(config, name) != list(config.web.other_urls):
        description = tr(
            "use the {package} package to give the server a permanent hostname on your home network", package=AVAHI
        )
        plan.add(description, partial(_publish, settings))
    if not shutil.which(AVAHI):
        plan.package_names.append(AVAHI)
    for change in home_address.get_hostname_warnings(config):
        plan.announce(tr("try to reclaim the hostname {name}", name=change.former))


def _publish(settings: SettingsFile) -> None:
    try:
        # A spurious hostname conflict persists until Avahi is restarted (https://github.com/avahi/avahi/issues/117).
        if home_address.get_hostname_warnings(settings.load()):
            machine.run("systemctl", "restart", SERVICE)
        name = _start_avahi()
    except SetupFailed as error:
        print(tr("Warning: couldn't give the server a permanent hostname: {reason}.", reason=error.reason))
        return
    for change in home_address.get_hostname_warnings(settings.load()):
        print(
            tr(
                "Warning: this machine's hostname is no longer {former}. Use {present} in your browsers and apps.",
                former=change.former,
                present=change.present,
            )
        )
    settings.put("web", other_urls=_build_other_urls(settings.load(), name))
    machine.write(settings_file.PATH, settings.text.encode(), is_private=True)


def _start_avahi() -> str:
    """Start Avahi, and return the hostname that it claimed. Raises: SetupFailed."""
    if not shutil.which(AVAHI):
        machine.install_packages([AVAHI])
    machine.run("systemctl", "enable", "--now", SERVICE)
    name = machine.wait_for(tr("Waiting for {program}…", program="Avahi"), avahi.get_hostname, START_TIMEOUT_S)
    if not name:
        raise SetupFailed(reason=tr("Avahi isn't responding"))
    return name


def _build_other_urls(config: Config, name: str) -> list[str]:
    """Return the server's additional URLs, with `name` replacing any previous `.local` hostname."""
    urls = [url for url in config.web.other_urls if not home_address.is_local_url(url)]
    url = address.parse_home_url(f"{name}:{address.plain_port(config)}")
    taken = {urlsplit(existing).hostname for existing in (config.web.public_url, *urls)}
    return [*urls, url] if url and name not in taken else urls
