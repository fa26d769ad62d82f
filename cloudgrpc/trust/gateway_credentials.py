"""The gateway's own certificate, and what nodes that join need to recognize the gateway.

The authority on the gateway's machine signs this certificate.
"""

from __future__ import annotations

import socket
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField, LocalFile, SettingsWrong
from cloudgrpc.text.reasons import system_reason
from cloudgrpc.trust.authority import Authority, general_name
from cloudgrpc.trust.ca_bundle import authorities, issuer_among
from cloudgrpc.trust.credentials import FOLDER, Credentials
from cloudgrpc.trust.identity import THE_GATEWAY, dns_names

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.config import Config

# Values of the gateway's host setting that stand for all addresses of this machine.
EVERYWHERE = frozenset({"", "0.0.0.0", "::", "[::]"})
HERE = ("localhost", "127.0.0.1", "::1")


def authority_of(config: Config) -> Authority | None:
    """Return the authority on this machine, or None. Raises: SettingsWrong, LocalFile."""
    return Authority.open(config.data_folder / FOLDER, config.tls.certificate_days)


def open_gateway_credentials(config: Config, clock: Callable[[], float] = time.time) -> Credentials | None:
    """Return the gateway's credentials, or None if there are no certificates and every connection is plaintext.

    If its certificate is missing or due for renewal, a new one is issued. This happens after a crash of `certs init`,
    or if the gateway did not run for long.

    Raises: SettingsWrong, LocalFile.
    """
    folder = config.data_folder / FOLDER
    authority = authority_of(config)
    credentials = Credentials.open(folder, THE_GATEWAY)
    if authority is None:
        return credentials
    if credentials is None:
        credentials = Credentials(folder, THE_GATEWAY)
        certify(authority, credentials, default_names(config))
    elif credentials.is_due(clock()):
        certify(authority, credentials, credentials.names)
    return credentials


def certify(authority: Authority, credentials: Credentials, names: Iterable[str]) -> str:
    """Issue a certificate for the gateway and these names, and return its serial number. Raises: InvalidField."""
    issued = authority.issue(credentials.request(), credentials.identity, names)
    credentials.accept(issued.certificate, authority.bundle)
    return issued.serial


def default_names(config: Config) -> list[str]:
    """Return the names for the gateway's certificate if the operator has chosen none."""
    names = [*HERE, socket.gethostname(), *([config.gateway.host] if config.gateway.host not in EVERYWHERE else [])]
    return [name for name in dict.fromkeys(each.strip("[]").lower() for each in names) if _is_name(name)]


def reached_at(config: Config, credentials: Credentials) -> str:
    """Return the name or address at which other machines most probably reach the gateway."""
    if config.gateway.host not in EVERYWHERE:
        return config.gateway.host
    others = [name for name in credentials.names if name not in HERE and "*" not in name]
    given = [name for name in others if name != socket.gethostname().lower()]
    return (given or others or [socket.gethostname()])[0]


def public_certificate(config: Config, credentials: Credentials) -> tuple[bytes, str]:
    """Return the certificate (DER) by which the gateway is trusted on its main port, and a name in it.

    Raises: SettingsWrong, LocalFile.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding

    if not config.tls.certificate_file:
        certificate = x509.load_pem_x509_certificate(credentials.tls.certificate)
        signer = issuer_among(certificate, authorities(credentials.bundle))
        if signer is None:
            raise SettingsWrong(
                faults="the gateway's certificate isn't signed by a certificate authority that this machine trusts"
            )
        return signer.public_bytes(Encoding.DER), THE_GATEWAY.host
    path = Path(config.tls.certificate_file).expanduser()
    try:
        own = x509.load_pem_x509_certificate(path.read_bytes())
    except OSError as error:
        raise LocalFile(path=path, reason=system_reason(error)) from error
    except ValueError as error:
        raise SettingsWrong(faults=f"[tls] certificate_file: {path} isn't a valid certificate") from error
    # Trust the certificate itself, not its authority, because a public authority also signs certificates of others.
    name = next(iter(dns_names(own)), config.gateway.host)
    # A wildcard is no name to connect to, so an arbitrary label takes its place.
    return own.public_bytes(Encoding.DER), name.replace("*", "join")


def _is_name(name: str) -> bool:
    try:
        general_name(name)
    except InvalidField:
        return False
    return True
