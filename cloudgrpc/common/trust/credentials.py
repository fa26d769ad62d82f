"""The credentials of a gateway or node on this machine: its key, its certificate and the CAs it trusts.

<data folder>/certs/    mode 0700
  NAME.key              the private key, mode 0600; it never leaves this machine
  NAME.crt              the certificate
  NAME.next.key         a new key, kept here until the certificate requested for it arrives
  ca.crt                the trusted CA certificates
"""

from __future__ import annotations

import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.network.rpc import Tls
from cloudgrpc.common.system import files
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.ca_bundle import (
    CA_FILE,
    compute_bundle_digest,
    compute_key_digest,
    find_issuer,
    parse_bundle,
    to_pem,
)
from cloudgrpc.common.trust.certificate_authority import CLOCK_SKEW_S, KEY_FILE
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, RESERVED_DOMAIN, get_identity, read_dns_names, serial_hex
from cloudgrpc.errors import CloudError, PapersRefused, SettingsWrong

if TYPE_CHECKING:
    from pathlib import Path

    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
    from cryptography.x509 import Certificate

    from cloudgrpc.common.trust.identity import CertificateIdentity

log = logging.getLogger(__name__)

CERTS_FOLDER = "certs"

# A certificate is renewed when one third of its lifetime remains.
RENEWAL_DIVISOR = 3


@dataclass(frozen=True)
class _Snapshot:
    """A set of credentials that were loaded together. `trusted` lists the CAs in the bundle."""

    key_pem: bytes
    certificate: Certificate
    trusted: list[Certificate]


class Credentials:
    """The credentials of one gateway or node.

    The files are reloaded when they change, because a command or another role that shares the data folder may modify
    them.
    """

    def __init__(self, folder: Path, identity: CertificateIdentity) -> None:
        """Use the credential files in `folder`, the certs/ folder.

        The files don't have to exist yet: `create_csr` and `accept` create them.
        """
        self.identity = identity
        self._folder = folder
        self._key = folder / f"{identity.name}.key"
        self._next_key = folder / f"{identity.name}.next.key"
        self._certificate = folder / f"{identity.name}.crt"
        self._trusted = folder / CA_FILE
        # The last known state of the files. They are reloaded when their state on disk differs from this.
        self._file_state: object = None
        self._snapshot: _Snapshot | None = None

    @classmethod
    def open(cls, folder: Path, identity: CertificateIdentity) -> Credentials | None:
        """Load the credentials, or return None if there is no certificate.

        Raises: SettingsWrong if a file is corrupt, missing or accessible to other users.
        """
        credentials = cls(folder, identity)
        if not credentials.has_certificate:
            return None
        credentials._snapshot, credentials._file_state = credentials._read()
        return credentials

    @property
    def has_certificate(self) -> bool:
        return files.exists(self._certificate)

    @property
    def tls(self) -> Tls:
        """The current key, certificate and CA bundle. Cheap enough to read for every connection."""
        snapshot = self._get_current_snapshot()
        return Tls(snapshot.key_pem, to_pem([snapshot.certificate]), to_pem(snapshot.trusted))

    @property
    def bundle(self) -> bytes:
        return to_pem(self._get_current_snapshot().trusted)

    @property
    def serial(self) -> str:
        return serial_hex(self._get_current_snapshot().certificate)

    @property
    def expires_at(self) -> float:
        """The certificate's expiry time, as a Unix timestamp."""
        return self._get_current_snapshot().certificate.not_valid_after_utc.timestamp()

    @property
    def renew_at(self) -> float:
        """The Unix time to renew the certificate at, or 0 (immediately) if the signing CA has changed."""
        snapshot = self._get_current_snapshot()
        if find_issuer(snapshot.certificate, snapshot.trusted[:1]) is None:
            return 0
        return self.expires_at - lifetime_s(snapshot.certificate) / RENEWAL_DIVISOR

    def is_valid(self, now: float) -> bool:
        """Return whether `now` is within the certificate's validity period."""
        return self._get_current_snapshot().certificate.not_valid_before_utc.timestamp() <= now <= self.expires_at

    def is_renewal_due(self, now: float) -> bool:
        """Return whether the certificate is due for renewal.

        A gateway also replaces a certificate that it signed while its clock was ahead. A node doesn't, because its own
        clock says nothing about whether the certificate's dates are wrong.
        """
        is_early = now < self._get_current_snapshot().certificate.not_valid_before_utc.timestamp()
        return self.renew_at <= now or (is_early and self.identity == GATEWAY_IDENTITY)

    @property
    def names(self) -> list[str]:
        """The hostnames and IP addresses in the certificate, excluding the identity's own name."""
        return read_certificate_names(self._get_current_snapshot().certificate)

    @property
    def pending_key_digest(self) -> str:
        """The digest of the key that is waiting for a certificate, or "" if there isn't one."""
        pem = private_files.read(self._next_key)
        cert_pem = private_files.read(self._certificate, is_secret=False)
        if pem is None or (
            cert_pem is not None and _key_matches(self._next_key, pem, self._parse_certificate(cert_pem))
        ):
            return ""
        return _compute_public_key_digest(self._next_key, pem)

    def delete_certificate(self) -> None:
        """Delete the certificate, so that its holder counts as not having joined. Raises: LocalFile."""
        with private_files.lock_folder(self._folder):
            private_files.delete(self._certificate)

    def create_csr(self) -> bytes:
        """Save a new key to disk and return a certificate signing request (PEM) for it.

        Every request uses the same key until a certificate is accepted, so that a retry after a lost response can be
        recognised.

        Raises: SettingsWrong, LocalFile.
        """
        from cryptography import x509
        from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
        from cryptography.hazmat.primitives.hashes import SHA256
        from cryptography.hazmat.primitives.serialization import Encoding

        with private_files.lock_folder(self._folder):
            self._install_pending_key()
            pem = private_files.read(self._next_key)
            if pem is None:
                pem = _generate_key()
                private_files.write(self._next_key, pem)
        key = _parse_key(self._next_key, pem)
        assert isinstance(key, EllipticCurvePrivateKey)  # noqa: S101 - _fresh_key makes no others
        return (
            x509.CertificateSigningRequestBuilder()
            .subject_name(x509.Name([]))
            .sign(key, SHA256())
            .public_bytes(Encoding.PEM)
        )

    def accept(self, certificate: bytes, bundle: bytes) -> None:
        """Store the certificate that was issued for the pending request.

        A crash at any point leaves either the old or the new credentials intact.

        Raises: PapersRefused if the certificate doesn't match the request; SettingsWrong, LocalFile.
        """
        from cryptography import x509

        with private_files.lock_folder(self._folder):
            pem = private_files.read(self._next_key)
            try:
                issued = x509.load_pem_x509_certificate(certificate)
                trusted = parse_bundle(bundle)
            except ValueError as error:
                raise PapersRefused(name=self.identity.name, reason="it can't be read") from error
            for passed, reason in (
                (pem is not None and _key_matches(self._next_key, pem, issued), "it was issued for a different key"),
                (get_identity(issued) == self.identity, "it was issued for a different machine"),
                (find_issuer(issued, trusted), "it isn't signed by any of the certificate authorities sent with it"),
            ):
                if not passed:
                    raise PapersRefused(name=self.identity.name, reason=reason)
            self._store_bundle(to_pem(trusted))
            # This write activates the pending key, because readers pick whichever key matches the certificate.
            private_files.write(self._certificate, certificate)
            self._install_pending_key()
        self._get_current_snapshot()

    def update_bundle(self, bundle: bytes) -> bool:
        """Trust the CAs in `bundle` from now on, and return whether anything changed.

        Raises: PapersRefused, SettingsWrong, LocalFile.
        """
        try:
            trusted = to_pem(parse_bundle(bundle))
        except ValueError as error:
            raise PapersRefused(
                name=self.identity.name, reason=f"the CA certificates can't be read: {error}"
            ) from error
        if compute_bundle_digest(trusted) == compute_bundle_digest(self.bundle):
            return False
        with private_files.lock_folder(self._folder):
            return self._store_bundle(trusted)

    def _store_bundle(self, bundle: bytes) -> bool:
        # If the CA's key is in this folder, leave ca.crt for the CA to write, because `bundle` may be older than the
        # file.
        if (self._folder / KEY_FILE).exists() or private_files.read(self._trusted, is_secret=False) == bundle:
            return False
        private_files.write(self._trusted, bundle)
        return True

    def _install_pending_key(self) -> None:
        """Replace the old key with the pending key, if the pending key's certificate has arrived."""
        pem = private_files.read(self._next_key)
        cert_pem = private_files.read(self._certificate, is_secret=False)
        if (
            pem is not None
            and cert_pem is not None
            and _key_matches(self._next_key, pem, self._parse_certificate(cert_pem))
        ):
            private_files.rename(self._next_key, self._key)

    def _get_current_snapshot(self) -> _Snapshot:
        """Return the current credentials, reloading the files if they have changed.

        If the changed files are invalid, log a single warning and keep the previous credentials.

        Raises: SettingsWrong if valid credentials have never been loaded.
        """
        file_state = self._read_file_state()
        if self._snapshot is None:
            self._snapshot, self._file_state = self._read()
        elif file_state != self._file_state:
            self._file_state = file_state
            try:
                self._snapshot, self._file_state = self._read()
            except CloudError as error:
                log.warning("%s (still using the previous version)", error)
        return self._snapshot

    def _read_file_state(self) -> object:
        return tuple(map(private_files.change_token, (self._key, self._next_key, self._certificate, self._trusted)))

    def _read(self) -> tuple[_Snapshot, object]:
        """Return the credentials, and the state of the files just before they were read.

        Raises: SettingsWrong, LocalFile.
        """
        while True:
            file_state = self._read_file_state()
            try:
                return self._read_once(), file_state
            except SettingsWrong:
                if self._read_file_state() == file_state:
                    raise
                # Another process replaced the files while we were reading, so the key didn't match the certificate. Try
                # again.

    def _read_once(self) -> _Snapshot:
        """Read all the files, without retrying. Raises: SettingsWrong, LocalFile."""
        private_files.check_folder(self._folder)
        cert_pem, bundle = (private_files.read(path, is_secret=False) for path in (self._certificate, self._trusted))
        if cert_pem is None or bundle is None:
            missing = self._certificate if cert_pem is None else self._trusted
            raise SettingsWrong(faults=f"{missing}: file not found; {self._recovery_hint}")
        certificate = self._parse_certificate(cert_pem)
        try:
            trusted = parse_bundle(bundle)
        except ValueError as error:
            raise SettingsWrong(faults=f"{self._trusted}: file is damaged: {error}") from error
        # After a crash in `accept`, the new certificate's key may still be under its temporary name.
        for key_path in (self._key, self._next_key):
            pem = private_files.read(key_path)
            if pem is not None and _key_matches(key_path, pem, certificate):
                return _Snapshot(pem, certificate, trusted)
        raise SettingsWrong(faults=f"{self._key}: key doesn't match {self._certificate.name}; {self._recovery_hint}")

    def _parse_certificate(self, pem: bytes) -> Certificate:
        from cryptography import x509

        try:
            return x509.load_pem_x509_certificate(pem)
        except ValueError as error:
            raise SettingsWrong(faults=f"{self._certificate}: file is damaged; {self._recovery_hint}") from error

    @property
    def _recovery_hint(self) -> str:
        if self.identity == GATEWAY_IDENTITY:
            return f"to recreate it, run: {format_command('certs init')}"
        return (
            f"delete {self._certificate} and rejoin the cluster with a new invitation: "
            f"{format_command('certs invite', self.identity.name)}"
        )


def lifetime_s(certificate: Certificate) -> float:
    """Return a certificate's lifetime in seconds, counted from when it was issued.

    Certificates are backdated by `CLOCK_SKEW_S` to allow for clock skew. That period isn't included.
    """
    span_s = (certificate.not_valid_after_utc - certificate.not_valid_before_utc).total_seconds()
    # `CertificateAuthority.issue` backdates a very short-lived certificate by its own lifetime instead, which doubles
    # the span.
    return span_s - CLOCK_SKEW_S if span_s > 2 * CLOCK_SKEW_S else span_s / 2


def read_certificate_names(certificate: Certificate) -> list[str]:
    """Return the hostnames and IP addresses in a certificate, excluding names reserved for the cluster."""
    from cryptography import x509

    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    addresses = [str(address) for address in names.get_values_for_type(x509.IPAddress)]
    return [*(name for name in read_dns_names(certificate) if not name.endswith(RESERVED_DOMAIN)), *addresses]


def _key_matches(path: Path, key_pem: bytes, certificate: Certificate) -> bool:
    return _compute_public_key_digest(path, key_pem) == compute_key_digest(certificate.public_key())


def _compute_public_key_digest(path: Path, key_pem: bytes) -> str:
    return compute_key_digest(_parse_key(path, key_pem).public_key())  # type: ignore[arg-type]  # other kinds of keys cannot sign


def _generate_key() -> bytes:
    from cryptography.hazmat.primitives.asymmetric import ec
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    return ec.generate_private_key(ec.SECP256R1()).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _parse_key(path: Path, pem: bytes) -> PrivateKeyTypes:
    """Parse a private key. Raises: SettingsWrong."""
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        return load_pem_private_key(pem, None)
    except (ValueError, TypeError) as error:
        raise SettingsWrong(faults=f"{path}: file is damaged") from error
