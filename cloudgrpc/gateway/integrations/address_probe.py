"""Request the server's own address as a visitor would. `setup`, `doctor` and the alerts all use this probe.

Some servers can't reach their own public address, so a failure only proves something if the address has worked before.
The data folder therefore records the last address that did.
"""

from __future__ import annotations

import secrets
import socket
import ssl
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.common.network import system_cas
from cloudgrpc.core.nodes.proxy_check import CHECK_PATH, ProxyCheck
from cloudgrpc.gateway.integrations.http_transport import HttpFailure, HttpTransport

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config import Config

TIMEOUT_S = 5.0
MAX_BYTES = 1 << 20
RECORD_FILENAME = "reached-url"


@dataclass(frozen=True)
class ProbeResult:
    """The response from `url`. If there was none, `status` is 0, and `cause` and `reason` say why."""

    url: str
    status: int = 0
    body: bytes = b""
    certificate: Mapping[str, Any] | None = None
    cause: BaseException | None = None
    reason: str = ""

    @property
    def proxy_check(self) -> ProxyCheck | None:
        """The gateway's response to `probe`, or None if the request didn't reach a gateway."""
        try:
            return msgspec.json.decode(self.body, type=ProxyCheck)
        except msgspec.DecodeError, UnicodeDecodeError:
            return None

    @property
    def is_dead(self) -> bool:
        """Whether the hostname doesn't resolve, or a proxy reports that it can't reach the gateway."""
        return isinstance(self.cause, socket.gaierror) or self.status >= HTTPStatus.INTERNAL_SERVER_ERROR

    @property
    def validity(self) -> tuple[float, float]:
        """When the certificate was issued and when it expires, in Unix time. Both are 0 without a certificate."""
        if not self.certificate:
            return 0, 0
        parse = ssl.cert_time_to_seconds
        return parse(self.certificate["notBefore"]), parse(self.certificate["notAfter"])

    @property
    def issuer(self) -> str:
        """The organisation that issued the certificate, or ""."""
        names = dict(pair for part in (self.certificate or {}).get("issuer", ()) for pair in part)
        return str(names.get("organizationName", ""))


def probe(config: Config, origin: str = "", timeout_s: float = TIMEOUT_S) -> ProbeResult:
    """Ask for the gateway at `origin`, which defaults to the public URL."""
    # A new name can't be in any cache. The extension invites a cache to store the response, which `doctor` looks for.
    path = f"{CHECK_PATH}{secrets.token_hex(8)}.jpg"
    return fetch(config, (origin or config.web.public_url).rstrip("/") + path, timeout_s=timeout_s)


def fetch(config: Config, url: str, body: bytes | None = None, timeout_s: float = TIMEOUT_S) -> ProbeResult:
    """Send a GET request, or POST `body`, without following redirects."""
    try:
        trusted_cas: str | ssl.SSLContext = _create_tls_context(config) if url.startswith("https:") else ""
    except OSError as error:
        return ProbeResult(url, cause=error, reason=str(error))
    # A visitor doesn't use this machine's outgoing proxy.
    transport = HttpTransport(
        timeout_s=timeout_s, max_response_bytes=MAX_BYTES, trusted_cas=trusted_cas, use_proxy=False
    )
    try:
        response = transport.send("GET" if body is None else "POST", url, data=body)
    except HttpFailure as failure:
        if failure.partial_response is None:
            return ProbeResult(url, cause=failure.cause, reason=str(failure))
        response = failure.partial_response
    return ProbeResult(url, response.status, response.body, response.certificate)


def has_worked(config: Config) -> bool:
    """Return whether the gateway has ever reached its current public URL."""
    try:
        return (config.data_folder / RECORD_FILENAME).read_bytes() == config.web.public_url.encode()
    except OSError:
        return False


def record_success(config: Config) -> None:
    if not has_worked(config):
        # The disk may be full. The next success will try again.
        with suppress(OSError):
            (config.data_folder / RECORD_FILENAME).write_bytes(config.web.public_url.encode())


def _create_tls_context(config: Config) -> ssl.SSLContext:
    """Trust the system's CAs and `[tls] ca_file`. Raises: OSError."""
    context = system_cas.create_default_context()
    if config.tls.ca_file:
        context.load_verify_locations(Path(config.tls.ca_file).expanduser())
    return context
