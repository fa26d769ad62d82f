"""Choose the certificates that a gateway presents to nodes and to clients."""

from __future__ import annotations

import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.certificate_expiry import Ending, Whose, is_ending
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.network.rpc import Tls
from cloudgrpc.trust import private_files
from cloudgrpc.trust.credentials import lifetime_s
from cloudgrpc.trust.gateway_credentials import authority_of, open_gateway_credentials
from cloudgrpc.trust.watched_file import WatchedFile

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Config
    from cloudgrpc.trust.authority import Authority
    from cloudgrpc.trust.credentials import Credentials

MICROS = 1_000_000


class GatewayTrust:
    """A gateway's certificates.

    `own` returns the certificate from [tls] certificate_file, which clients trust without --ca. If `own` is None,
    clients get the same certificate as nodes. `authority` is None if the CA is on another machine.
    """

    def __init__(self, credentials: Credentials, own: Callable[[], Tls] | None, authority: Authority | None) -> None:
        self.credentials = credentials
        self._own = own
        self._authority = authority

    @classmethod
    def open(cls, config: Config) -> GatewayTrust | None:
        """Return the gateway's certificates, or None if none were created and the cluster uses plaintext.

        Raises: SettingsWrong, LocalFile.
        """
        credentials = open_gateway_credentials(config)
        settings = config.tls
        if credentials is None:
            if settings.certificate_file:
                raise SettingsWrong(
                    faults=(
                        "[tls] certificate_file: is only used for client connections; first create certificates for "
                        "the cluster's machines with: cloudgrpc certs init"
                    )
                )
            return None
        own = _from_files(settings.certificate_file, settings.key_file) if settings.certificate_file else None
        return cls(credentials, own, authority_of(config))

    def tls(self) -> Tls:
        """Return the certificate and key that the gateway presents to nodes."""
        return self.credentials.tls

    def people(self) -> Tls:
        """Return the certificate and key that the gateway presents to clients."""
        return self._own() if self._own else self.credentials.tls

    def endings(self) -> list[Ending]:
        """Return any of this gateway's certificates that are about to expire."""
        moment = int(time.time() * MICROS)
        validities = [(Whose.GATEWAY, "", *_validity(self.credentials.tls))]
        if self._own:
            validities.append((Whose.PEOPLE, "", *_validity(self._own())))
        known = self._authority.known if self._authority else []
        validities += [
            (Whose.AUTHORITY, each.authority_id, 0, each.expires_at * MICROS) for each in known if each.signs
        ]
        return [
            Ending(whose, name, ends_at)
            for whose, name, issued_at, ends_at in validities
            if is_ending(whose, issued_at, ends_at, moment)
        ]


def _validity(tls: Tls) -> tuple[int, int]:
    """Return the certificate's issue and expiry times, in microseconds since the Unix epoch."""
    from cryptography import x509

    certificate = x509.load_pem_x509_certificates(tls.certificate)[0]
    ends_at = int(certificate.not_valid_after_utc.timestamp())
    return int((ends_at - lifetime_s(certificate)) * MICROS), ends_at * MICROS


def _from_files(certificate_file: str, key_file: str) -> Callable[[], Tls]:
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
        if not _match(tls):
            raise SettingsWrong(faults=f"[tls] {key}: doesn't match {certificate}, or one of the files is damaged")
        return tls

    watched = WatchedFile(certificate, read)
    return lambda: watched.value


def _match(tls: Tls) -> bool:
    """Return whether the private key matches the first certificate, or False if either is unreadable."""
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        public_key = x509.load_pem_x509_certificates(tls.certificate)[0].public_key()
        return load_pem_private_key(tls.key, None).public_key() == public_key
    except (ValueError, TypeError):
        return False
