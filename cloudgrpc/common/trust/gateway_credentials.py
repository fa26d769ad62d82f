"""The gateway's certificate, and the details that joining nodes need to recognise the gateway.

The certificate is signed by the CA on the gateway's machine.
"""

from __future__ import annotations

import socket
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.trust.ca_bundle import find_issuer, parse_bundle
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority, to_general_name
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, read_dns_names
from cloudgrpc.errors import InvalidField, LocalFile, SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.config import Config

# Values of the gateway's host setting that mean "all of this machine's addresses".
WILDCARD_HOSTS = frozenset({"", "0.0.0.0", "::", "[::]"})
LOOPBACK_NAMES = ("localhost", "127.0.0.1", "::1")


def open_authority(config: Config) -> CertificateAuthority | None:
    """Load the CA on this machine, or return None if there isn't one. Raises: SettingsWrong, LocalFile."""
    return CertificateAuthority.open(config.data_folder / CERTS_FOLDER, config.tls.certificate_days)


def open_gateway_credentials(config: Config, clock: Callable[[], float] = time.time) -> Credentials | None:
    """Return the gateway's credentials, or None if there are no certificates and connections are plaintext.

    A new certificate is issued if the gateway's is missing or due for renewal. This happens if `certs init` crashed, or
    if the gateway hasn't run for a long time.

    Raises: SettingsWrong, LocalFile.
    """
    folder = config.data_folder / CERTS_FOLDER
    authority = open_authority(config)
    credentials = Credentials.open(folder, GATEWAY_IDENTITY)
    if authority is None:
        return credentials
    if credentials is None:
        credentials = Credentials(folder, GATEWAY_IDENTITY)
        certify(authority, credentials, list_default_names(config))
    elif credentials.is_renewal_due(clock()):
        certify(authority, credentials, credentials.names)
    return credentials


def certify(authority: CertificateAuthority, credentials: Credentials, names: Iterable[str]) -> str:
    """Issue a gateway certificate for `names` and return its serial number. Raises: InvalidField."""
    issued = authority.issue(credentials.create_csr(), credentials.identity, names)
    credentials.accept(issued.certificate, authority.bundle)
    return issued.serial


def list_default_names(config: Config) -> list[str]:
    """Return the names to put in the gateway's certificate if the admin hasn't chosen any."""
    names = [
        *LOOPBACK_NAMES,
        socket.gethostname(),
        *([config.gateway.host] if config.gateway.host not in WILDCARD_HOSTS else []),
    ]
    return [name for name in dict.fromkeys(host.strip("[]").lower() for host in names) if _is_valid_name(name)]


def guess_gateway_host(config: Config, credentials: Credentials) -> str:
    """Return the hostname or address at which other machines are most likely to reach the gateway."""
    if config.gateway.host not in WILDCARD_HOSTS:
        return config.gateway.host
    external_names = [name for name in credentials.names if name not in LOOPBACK_NAMES and "*" not in name]
    custom_names = [name for name in external_names if name != socket.gethostname().lower()]
    return (custom_names or external_names or [socket.gethostname()])[0]


def load_public_certificate(config: Config, credentials: Credentials) -> tuple[bytes, str]:
    """Return the certificate (DER) to trust on the gateway's main port, and the hostname to expect.

    Raises: SettingsWrong, LocalFile.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding

    if not config.tls.certificate_file:
        certificate = x509.load_pem_x509_certificate(credentials.tls.certificate)
        signer = find_issuer(certificate, parse_bundle(credentials.bundle))
        if signer is None:
            raise SettingsWrong(
                faults="the gateway's certificate isn't signed by a certificate authority that this machine trusts"
            )
        return signer.public_bytes(Encoding.DER), GATEWAY_IDENTITY.host
    path = Path(config.tls.certificate_file).expanduser()
    try:
        custom_certificate = x509.load_pem_x509_certificate(path.read_bytes())
    except OSError as error:
        raise LocalFile(path=path, reason=describe_os_error(error)) from error
    except ValueError as error:
        raise SettingsWrong(faults=f"[tls] certificate_file: {path} isn't a valid certificate") from error
    # Trust the certificate itself rather than its CA, because a public CA also signs other people's certificates.
    name = next(iter(read_dns_names(custom_certificate)), config.gateway.host)
    # Clients can't connect to a wildcard name, so substitute an arbitrary label.
    return custom_certificate.public_bytes(Encoding.DER), name.replace("*", "join")


def _is_valid_name(name: str) -> bool:
    try:
        to_general_name(name)
    except InvalidField:
        return False
    return True
