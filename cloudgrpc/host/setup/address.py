"""Ask how users will reach the server: by a public domain, on the home network, or through a tunnel or VPN.

Caddy only gets a certificate for a public domain. Otherwise it serves plain HTTP, which can't carry gRPC. Remote nodes
then join on the gateway's own port, which is opened by setting `[cluster] gateway_host`.
"""

from __future__ import annotations

import re
import socket
from enum import Enum, auto
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from msgspec.structs import replace

from cloudgrpc.client.terminal import yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import home_address
from cloudgrpc.common.network.local_addresses import get_own_address, is_own_address
from cloudgrpc.config.settings import is_home_url
from cloudgrpc.config.urls import parse_server_url
from cloudgrpc.errors import SetupFailed
from cloudgrpc.host.doctor.checks_ports import find_listening_program
from cloudgrpc.host.setup import address_change, machine, takeover
from cloudgrpc.host.setup.answers import is_yes
from cloudgrpc.host.setup.service_user import HOME as SERVICES_HOME
from cloudgrpc.host.setup.service_user import RECORDS, as_user

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.host.setup.answers import SetupAnswers
    from cloudgrpc.host.setup.settings_file import SettingsFile

HOST_NAME = re.compile(r"(?a)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{1,62}")
# The answer that means "use this machine's current address".
HOME = "home"
# The port that a tunnel forwards to. Also used on the home network if another program is using port 80.
FALLBACK_PORT = 8000
# The home address's port. A tunnel that was pointed there must keep working after that address is closed.
HOME_PORT_RECORD = RECORDS / "home-port"


class ServerAccessMode(Enum):
    PUBLIC = auto()
    HOME = auto()
    TUNNEL = auto()


def get_reach(config: Config) -> ServerAccessMode:
    if not config.cluster.gateway_host:
        return ServerAccessMode.PUBLIC
    return ServerAccessMode.HOME if config.web.public_url.startswith("http:") else ServerAccessMode.TUNNEL


def get_host(config: Config) -> str:
    return urlsplit(config.web.public_url).hostname or ""


def plain_port(config: Config) -> int:
    """Return the port that Caddy serves plain HTTP on when the server has no public domain."""
    return _get_url_port(config) or int(machine.read(HOME_PORT_RECORD) or FALLBACK_PORT)


def remember_home_port(config: Config) -> None:
    if port := _get_url_port(config):
        machine.write(HOME_PORT_RECORD, str(port).encode())


def is_home_closed(config: Config) -> bool:
    """Return whether the admin has removed the home address, whose port is now only for the tunnel."""
    return not _get_url_port(config) and bool(machine.read(HOME_PORT_RECORD))


def _get_url_port(config: Config) -> int:
    """Return the port in the server's first plain HTTP address, or 0 if it has none."""
    plain_urls = [url for url in (config.web.public_url, *config.web.other_urls) if url.startswith("http:")]
    return (urlsplit(plain_urls[0]).port or 80) if plain_urls else 0


def is_home_host(host: str) -> bool:
    """Return whether a hostname or IP address can only belong to a private network."""
    return host != "0.0.0.0" and is_home_url(f"http://{host}")


def is_stale_ip(host: str) -> bool:
    """Return whether `host` is a private IP address this machine lacks, as when the router assigns a new one."""
    return host.replace(".", "").isdigit() and is_home_host(host) and not is_own_address(host)


def update_machine_address(settings: SettingsFile) -> None:
    """If the router has given the machine a new address, save it in the settings, since the gateway uses it."""
    config = settings.load([])
    config = replace(config, data=replace(config.data, folder=str(SERVICES_HOME / config.data.folder)))
    with as_user():
        old_address = home_address.read_record(config)
        updated = home_address.with_current_address(config)
    if updated == config:
        return
    print(
        tr(
            "This machine's address has changed from {former_address} to {address}.",
            former_address=old_address,
            address=get_own_address(),
        )
    )
    settings.put("web", public_url=updated.web.public_url, other_urls=list(updated.web.other_urls))
    settings.put("cluster", gateway_host=updated.cluster.gateway_host)


def parse_home_url(typed: str) -> str:
    """Return the web app's URL if `typed` is a private network address, or else "". Raises: SetupFailed."""
    url = parse_server_url(typed)
    if not (url and url.ascii_host) or url.scheme == "https":
        return ""
    scheme, host = url.scheme, url.ascii_host
    # A single word is more likely to be a typo than a hostname.
    if is_home_host(host) and (scheme or "." in host):
        return f"http://{url.format_host_port('http')}"
    if scheme:
        raise SetupFailed(
            reason=tr(
                "{host} isn't on a home network, and plain HTTP would expose your files to the internet", host=host
            )
        )
    return ""


class AddressQuestions:
    """The setup questions about the server's address.

    `before` is the settings before this run. If `may_follow` is true, suggest the machine's new address in place of one
    it no longer has.
    """

    def __init__(self, answers: SetupAnswers, settings: SettingsFile, before: Config, *, may_follow: bool) -> None:
        self._answer = answers.get
        self._flag = answers.get_flag
        self._settings = settings
        self._before = before
        self._may_follow = may_follow

    def ask(self) -> None:
        """Ask for the address, then test and save it. Raises: SetupFailed."""
        sells = self._settings.load([]).site.sells
        typed = self._ask_address(sells=sells).lower()
        resolved = self._suggest_home_url() if typed == HOME else typed
        url = "" if self._means_https(typed, sells=sells) else parse_home_url(resolved)
        if url and sells:
            raise SetupFailed(
                reason=tr("selling storage requires a public domain; to use your home network instead, add --sells no")
            )
        if url and self._flag("tunnel", "no") == "yes":
            raise SetupFailed(reason=tr("--tunnel requires --domain to be the HTTPS hostname of your tunnel or VPN"))
        if url:
            self._save_plain(url)
        elif self._is_tunnel(typed, sells=sells):
            self._save_plain(f"https://{_parse_host_port(typed)}")
        else:
            self._save_public(_parse_host_port(typed))

    def _means_https(self, typed: str, *, sells: bool) -> bool:
        """Return whether a hostname typed without a scheme means HTTPS, even if it's a private name.

        It does if it's already the server's HTTPS address, as when the admin has their own CA, or if the server sells
        storage.
        """
        is_current_name = f"https://{typed}" == self._before.web.public_url.rstrip("/")
        return is_current_name or (sells and bool(HOST_NAME.fullmatch(typed.rstrip("/."))))

    def _ask_address(self, *, sells: bool) -> str:
        earlier = self._before.web.public_url.removeprefix("https://").rstrip("/")
        if sells and get_reach(self._before) is ServerAccessMode.PUBLIC:
            # Suggest only the hostname. A server that was set up manually may have its own scheme and port, which Caddy
            # replaces.
            earlier = get_host(self._before)
        is_at_home = get_reach(self._before) is ServerAccessMode.HOME
        if sells:
            question = tr("Server domain, such as drive.example.org")
            return self._answer("domain", question, "" if is_at_home and self._may_follow else earlier)
        if is_at_home and is_stale_ip(get_host(self._before)):
            print(
                tr(
                    "Warning: this machine's IP address has changed, so {earlier} no longer points to it.",
                    earlier=earlier,
                )
            )
            earlier = "" if self._may_follow else earlier
        question = tr("Server address (a home network address, a public domain, or your tunnel or VPN hostname)")
        return self._answer("domain", question, earlier or self._suggest_home_url())

    def _suggest_home_url(self) -> str:
        """Return the web app's URL on the home network, or "" if this machine isn't on one."""
        host = get_own_address()
        if not (host and is_home_host(host)):
            return ""
        if get_reach(self._before) is ServerAccessMode.HOME:
            return parse_home_url(f"{host}:{plain_port(self._before)}")
        return f"http://{host}:{FALLBACK_PORT}" if _find_conflicting_program(80) else f"http://{host}"

    def _is_tunnel(self, typed: str, *, sells: bool) -> bool:
        """Return whether something other than Caddy serves this hostname over HTTPS. Only ask if it's new."""
        is_new = f"https://{_parse_host_port(typed)}" != self._before.web.public_url.rstrip("/")
        was_tunnel = get_reach(self._before) is ServerAccessMode.TUNNEL
        # Tailscale hostnames end in .ts.net.
        is_likely = was_tunnel or ".ts.net" in typed
        if sells or not is_new:
            return self._flag("tunnel", "yes" if was_tunnel else "no") == "yes"
        question = tr("Is this hostname served over HTTPS by your own tunnel or VPN? (yes, no)")
        return is_yes(self._answer("tunnel", question, yes_no.get_answer_word(is_yes=is_likely)), "--tunnel")

    def _save_plain(self, url: str) -> None:
        address_change.put_url(self._settings, url, is_home_open=get_reach(self._before) is ServerAccessMode.HOME)
        self._settings.put("cluster", gateway_host=self._choose_gateway_host())
        config = self._settings.load([])
        own_ports = {
            config.web.port,
            config.http.port,
            config.gateway.port,
            config.cluster_endpoint[1],
            config.program_port,
        }
        if plain_port(config) in own_ports:
            raise SetupFailed(
                reason=tr(
                    "port {port} is reserved for the gateway; choose another port, such as {spare_port}",
                    port=plain_port(config),
                    spare_port=FALLBACK_PORT,
                )
            )
        _check_ports(plain_port(config), config.program_port)

    def _choose_gateway_host(self) -> str:
        """Return the host that remote nodes connect to, after `put_url`. A flag overrides it."""
        config = self._settings.load([])
        is_tunnel = config.web.public_url.startswith("https:")
        default = (is_tunnel and get_own_address()) or get_host(config)
        saved = config.cluster.gateway_host
        is_kept = saved == self._before.cluster.gateway_host and not (self._may_follow and is_stale_ip(saved))
        host = self._flag("address_for_boxes", saved if is_kept else default).lower() or default
        url = parse_server_url(host)
        if not url or url.ascii_host != host:
            raise SetupFailed(reason=tr("--address-for-boxes must be a hostname or an IPv4 address, without a port"))
        return host

    def _save_public(self, domain: str) -> None:
        """Check that a public domain resolves, and save it.

        If it points to another machine, only warn, because that machine may forward its ports here.
        """
        if not HOST_NAME.fullmatch(domain):
            raise _invalid_domain_error()
        if self._flag("address_for_boxes", ""):
            raise SetupFailed(reason=tr("--address-for-boxes can only be used on a server without a public domain"))
        if not takeover.has_nginx():
            _check_ports(80, 443)
        try:
            addresses = sorted({str(info[4][0]) for info in socket.getaddrinfo(domain, 443)})
        except OSError:
            raise SetupFailed(
                reason=tr(
                    "{domain} doesn't resolve to an IP address yet; point it to this server at your domain registrar",
                    domain=domain,
                )
            ) from None
        if any(map(is_own_address, addresses)):
            print(tr("{domain} points to this server.", domain=domain))
        else:
            print(
                tr(
                    "Warning: {domain} points to another machine ({addresses}).\n"
                    "Unless that machine forwards its ports to this server, update the DNS record at your domain "
                    "registrar.",
                    domain=domain,
                    addresses=", ".join(addresses),
                )
            )
        self._settings.put("web", public_url=f"https://{domain}")
        if self._settings.load([]).cluster.gateway_host:
            self._settings.put("cluster", gateway_host="")
            # Caddy no longer serves plain HTTP.
            urls = [url for url in self._before.web.other_urls if url.startswith("https:")]
            if tuple(urls) != self._before.web.other_urls:
                self._settings.put("web", other_urls=urls)


def _parse_host_port(typed: str) -> str:
    """Return the hostname in an answer, including the port if there is one. Raises: SetupFailed."""
    url = parse_server_url(typed)
    if not (url and HOST_NAME.fullmatch(url.ascii_host)):
        raise _invalid_domain_error()
    return url.format_host_port("https")


def _invalid_domain_error() -> SetupFailed:
    return SetupFailed(
        reason=tr("--domain must be an ASCII hostname, such as drive.example.org, or a home network address")
    )


def _find_conflicting_program(port: int) -> str:
    """Return the program other than Caddy that's listening on a port, or "" if there isn't one."""
    program = find_listening_program(port)
    return "" if program.startswith("caddy ") else program


def _check_ports(*ports: int) -> None:
    for port in ports:
        if program := _find_conflicting_program(port):
            raise SetupFailed(
                reason=tr(
                    "{program} is already using port {port}; stop it, or set up the server by hand (see Deployment in "
                    "the manual)",
                    program=program,
                    port=port,
                )
            )
