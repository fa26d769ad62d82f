"""Choose the certificates that a gateway presents to nodes and to clients."""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.network.rpc import Tls
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.credentials import lifetime_s
from cloudgrpc.common.trust.gateway_credentials import open_authority, open_gateway_credentials
from cloudgrpc.common.trust.watched_file import WatchedFile
from cloudgrpc.core.nodes.certificate_expiry import CertificateOwner, ExpiringCertificate, is_expiring_soon
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
    from cloudgrpc.common.trust.credentials import Credentials
    from cloudgrpc.config import Config

MICROS = 1_000_000


class GatewayCertificates:
    """A gateway's certificates.

    `own` returns the certificate from [tls] certificate_file, which clients trust without --ca. If `own` is None,
    clients get the same certificate as nodes. `authority` is None if the CA is on another machine.
    """

    def __init__(
        self, credentials: Credentials, own: Callable[[], Tls] | None, authority: CertificateAuthority | None
    ) -> None:
        self.credentials = credentials
        self._own = own
        self._authority = authority

    @classmethod
    def open(cls, config: Config) -> GatewayCertificates | None:
        """Return the gateway's certificates, or None if none were created and the cluster uses plaintext.

        Raises: SettingsWrong, LocalFile.
        """
        credentials = open_gateway_credentials(config)
        settings = config.tls
        if credentials is None:
            if settings.certificate_file:
                raise SettingsWrong(
                    faults=(
                        "[tls] certificate_file: is only used for client connections; first create certificates "
                        f"for the cluster's machines with: {format_command('certs init')}"
                    )
                )
            return None
        own = (
            _watch_certificate_files(settings.certificate_file, settings.key_file)
            if settings.certificate_file
            else None
        )
        return cls(credentials, own, open_authority(config))

    def tls(self) -> Tls:
        """Return the certificate and key that the gateway presents to nodes."""
        return self.credentials.tls

    def people(self) -> Tls:
        """Return the certificate and key that the gateway presents to clients."""
        return self._own() if self._own else self.credentials.tls

    def list_expiring(self) -> list[ExpiringCertificate]:
        """Return any of this gateway's certificates that are about to expire."""
        now = int(time.time() * MICROS)
        validities = [(CertificateOwner.GATEWAY, "", *_read_validity(self.credentials.tls))]
        if self._own:
            validities.append((CertificateOwner.PEOPLE, "", *_read_validity(self._own())))
        known = self._authority.trusted_cas if self._authority else []
        validities += [
            (CertificateOwner.AUTHORITY, ca.authority_id, 0, ca.expires_at * MICROS) for ca in known if ca.signs
        ]
        return [
            ExpiringCertificate(owner, name, expires_at)
            for owner, name, issued_at, expires_at in validities
            if is_expiring_soon(owner, issued_at, expires_at, now)
        ]


def _read_validity(tls: Tls) -> tuple[int, int]:
    """Return the certificate's issue and expiry times, in microseconds since the Unix epoch."""
    from cryptography import x509

    certificate = x509.load_pem_x509_certificates(tls.certificate)[0]
    expires_at = int(certificate.not_valid_after_utc.timestamp())
    return int((expires_at - lifetime_s(certificate)) * MICROS), expires_at * MICROS


def _watch_certificate_files(certificate_file: str, key_file: str) -> Callable[[], Tls]:
    """Return a function that provides the configured certificate and key.

    Both files are reloaded when the certificate file changes, so the admin must replace the key first.

    Raises: SettingsWrong.
    """
    certificate = Path(certificate_file).expanduser()
    key = Path(key_file).expanduser()

    def read() -> Tls:
        certificate_pem = private_files.read(certificate, is_secret=False)
        key_pem = private_files.read(key)
        for path, content in ((certificate, certificate_pem), (key, key_pem)):
            if not content:
                raise SettingsWrong(faults=f"[tls] {path}: is missing or empty")
        tls = Tls(key_pem or b"", certificate_pem or b"", b"")
        if not _has_matching_key(tls):
            raise SettingsWrong(faults=f"[tls] {key}: doesn't match {certificate}, or one of the files is damaged")
        return tls

    watched = WatchedFile(certificate, read)
    return lambda: watched.value


def _has_matching_key(tls: Tls) -> bool:
    """Return whether the private key matches the first certificate, or False if either is unreadable."""
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        public_key = x509.load_pem_x509_certificates(tls.certificate)[0].public_key()
        return load_pem_private_key(tls.key, None).public_key() == public_key
    except ValueError, TypeError:
        return False
