"""The cluster's private certificate authority (CA), stored in the gateway's data folder.

<data folder>/certs/    mode 0700
  ca.crt                the trusted CA certificates; the first CA signs new certificates
  ca.key                their private keys, mode 0600
"""

from __future__ import annotations

import datetime as dt
import ipaddress
import logging
import re
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from cloudgrpc.common.system import files
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.ca_bundle import (
    CA_FILE,
    CA_ID_LENGTH,
    SUBJECT_PREFIX,
    authority_id,
    compute_key_digest,
    parse_bundle,
    to_pem,
)
from cloudgrpc.common.trust.identity import RESERVED_DOMAIN, serial_hex
from cloudgrpc.errors import AuthorityInUse, AuthorityUnknown, CloudError, InvalidField, SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable
    from pathlib import Path

    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.x509 import Certificate, CertificateSigningRequest, GeneralName

    from cloudgrpc.common.trust.identity import CertificateIdentity

log = logging.getLogger(__name__)

KEY_FILE = "ca.key"

# A CA certificate is valid for ten years.
CA_DAYS = 3652

DAY_S = 86400.0

# The allowed clock skew between machines. Certificates are backdated by this amount.
CLOCK_SKEW_S = 300.0

DNS_LABEL = r"[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?"
HOSTNAME_PATTERN = re.compile(rf"(\*\.)?{DNS_LABEL}(\.{DNS_LABEL})*\.?")
MAX_NAME_LENGTH = 253


@dataclass(frozen=True)
class SignedCertificate:
    """A newly issued certificate in PEM format, with its serial number (hex) and the ID of the CA that signed it.

    Times are Unix timestamps.
    """

    certificate: bytes
    serial: str
    issuer: str
    issued_at: int
    expires_at: int


@dataclass(frozen=True)
class TrustedCa:
    """A trusted CA.

    `signs` is true if it signs new certificates, and `is_ours` if its private key is on this machine.
    """

    authority_id: str
    expires_at: int
    signs: bool
    is_ours: bool


class CertificateAuthority:
    """The cluster's certificate authorities. The first one signs new certificates.

    The files are reloaded when they change, because commands can modify them while the gateway is running.
    """

    def __init__(self, folder: Path, days: float, clock: Callable[[], float] = time.time) -> None:
        """Use `open` or `create` instead of calling this directly.

        `folder` is the certs/ folder, and `days` is the lifetime of new certificates.
        """
        self._folder = folder
        self._days = days
        self._clock = clock
        self._file_state: object = None
        self._logged = ""
        self._trusted: list[Certificate] = []
        self._keys: dict[str, EllipticCurvePrivateKey] = {}

    @classmethod
    def open(
        cls, folder: Path, days: float = 90, clock: Callable[[], float] = time.time
    ) -> CertificateAuthority | None:
        """Load the CA from `folder`, or return None if there isn't one.

        Raises: SettingsWrong if it is corrupt or accessible to other users; LocalFile.
        """
        if not files.exists(folder / KEY_FILE):
            return None
        authority = cls(folder, days, clock)
        authority._reload()
        return authority

    @classmethod
    def create(cls, folder: Path, days: float = 90, clock: Callable[[], float] = time.time) -> CertificateAuthority:
        """Load the CA from `folder`, creating it if necessary.

        If a crash interrupted its creation, this finishes the job.

        Raises: SettingsWrong, LocalFile.
        """
        authority = cls(folder, days, clock)
        with private_files.lock_folder(folder):
            keys = private_files.read(folder / KEY_FILE)
            if keys is None:
                if (folder / CA_FILE).exists():
                    raise SettingsWrong(
                        faults=f"{folder / CA_FILE}: the private key for this certificate authority is missing"
                    )
                keys = _encode_key_pem(_generate_key())
                private_files.write(folder / KEY_FILE, keys)
            if not (folder / CA_FILE).exists():
                # Reuse the existing key, so that certificates signed with it stay valid.
                roots = [
                    authority._create_root_certificate(key) for key in _parse_keys(folder / KEY_FILE, keys).values()
                ]
                private_files.write(folder / CA_FILE, to_pem(roots))
        authority._reload()
        return authority

    @property
    def lifetime_s(self) -> float:
        """The lifetime of new certificates, in seconds."""
        return self._days * DAY_S

    @property
    def bundle(self) -> bytes:
        """The trusted CA certificates in PEM format.

        If the files are missing or corrupt, the last version that was loaded is returned.
        """
        self._reload_if_valid()
        return to_pem(self._trusted)

    @property
    def trusted_cas(self) -> list[TrustedCa]:
        """All trusted CAs, starting with the one that signs new certificates."""
        self._reload_if_valid()
        return [
            TrustedCa(
                authority_id(cert),
                _to_timestamp(cert.not_valid_after_utc),
                index == 0,
                authority_id(cert) in self._keys,
            )
            for index, cert in enumerate(self._trusted)
        ]

    def issue(
        self, csr_pem: bytes, identity: CertificateIdentity, extra_names: Iterable[str] = ()
    ) -> SignedCertificate:
        """Issue a certificate for the public key in a CSR, ignoring everything else in the CSR.

        `extra_names` lists additional DNS names and IP addresses.

        Raises: InvalidField.
        """
        from cryptography import x509
        from cryptography.hazmat.primitives.hashes import SHA256
        from cryptography.x509.oid import ExtendedKeyUsageOID

        # Unlike `bundle`, don't fall back on the last loaded version: signing fails if the files are corrupt.
        self._reload()
        signer = self._trusted[0]
        request = parse_csr(csr_pem)
        key = self._load_signing_key(signer)
        now = self._clock()
        lifetime_s = self._days * DAY_S
        # A certificate never outlives its CA. The extra second compensates for `_to_datetime` rounding down.
        expires = min(_to_datetime(now + lifetime_s) + dt.timedelta(seconds=1), signer.not_valid_after_utc)
        names = [x509.DNSName(identity.host), *map(to_general_name, dict.fromkeys(extra_names))]
        certificate = (
            x509.CertificateBuilder()
            .subject_name(_build_common_name(identity.host))
            .issuer_name(signer.subject)
            .public_key(request.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(_to_datetime(now - min(CLOCK_SKEW_S, lifetime_s)))
            .not_valid_after(expires)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_build_key_usage(digital_signature=True), critical=True)
            .add_extension(
                x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]),
                critical=False,
            )
            .add_extension(x509.SubjectAlternativeName(names), critical=False)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(request.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False)  # type: ignore[arg-type]  # our keys are P-256 keys
            .sign(key, SHA256())
        )
        return SignedCertificate(
            to_pem([certificate]), serial_hex(certificate), authority_id(signer), int(now), _to_timestamp(expires)
        )

    def now(self) -> float:
        """Return the current Unix time from the clock that is used to date certificates."""
        return self._clock()

    def shares_folder_with(self, identity: CertificateIdentity, certificate_pem: bytes) -> bool:
        """Return whether this certificate is stored next to the CA key, as it is for the server's own nodes."""
        return private_files.read(self._folder / f"{identity.name}.crt", is_secret=False) == certificate_pem

    # Rotating the CA takes three steps: `add_ca`, `use_ca`, then `remove_ca`.

    def add_ca(self) -> str:
        """Create a new CA, which is trusted but doesn't sign certificates yet, and return its ID."""
        with private_files.lock_folder(self._folder):
            self._reload()
            key = _generate_key()
            certificate = self._create_root_certificate(key)
            # Write the key first: a key without its certificate is harmless, but the reverse isn't.
            self._write_keys([*self._keys.values(), key])
            self._write_trusted([*self._trusted, certificate])
        self._reload()
        return authority_id(certificate)

    def use_ca(self, ca_id: str) -> None:
        """Sign new certificates with this CA from now on. Raises: AuthorityUnknown."""
        with private_files.lock_folder(self._folder):
            self._reload()
            chosen = self._find(ca_id)
            # Fail before changing any files if the CA's private key is missing.
            self._load_signing_key(chosen)
            self._write_trusted([chosen, *(cert for cert in self._trusted if cert is not chosen)])
        self._reload()

    def remove_ca(self, ca_id: str) -> None:
        """Stop trusting this CA and delete its key. Raises: AuthorityUnknown, AuthorityInUse."""
        with private_files.lock_folder(self._folder):
            self._reload()
            chosen = self._find(ca_id)
            if chosen is self._trusted[0]:
                raise AuthorityInUse(authority_id=authority_id(chosen))
            remaining = [cert for cert in self._trusted if cert is not chosen]
            self._write_trusted(remaining)
            remaining_ids = {authority_id(cert) for cert in remaining}
            self._write_keys([key for key_id, key in self._keys.items() if key_id in remaining_ids])
        self._reload()

    def _find(self, ca_id: str) -> Certificate:
        for cert in self._trusted:
            if authority_id(cert) == ca_id.lower():
                return cert
        raise AuthorityUnknown(authority_id=ca_id)

    def _load_signing_key(self, certificate: Certificate) -> EllipticCurvePrivateKey:
        key = self._keys.get(authority_id(certificate))
        if key is None:
            path = self._folder / KEY_FILE
            raise SettingsWrong(
                faults=f"{path}: doesn't contain the key for certificate authority {authority_id(certificate)}"
            )
        return key

    def _write_keys(self, keys: Iterable[EllipticCurvePrivateKey]) -> None:
        private_files.write(self._folder / KEY_FILE, b"".join(map(_encode_key_pem, keys)))

    def _write_trusted(self, trusted: Iterable[Certificate]) -> None:
        private_files.write(self._folder / CA_FILE, to_pem(trusted))

    def _reload_if_valid(self) -> None:
        """Reload changed files, but log a warning and keep the last version if they are missing or corrupt.

        Every node heartbeat asks for the trusted CAs, and must get them no matter what has happened to the files.
        """
        try:
            self._reload()
        except CloudError as error:
            if not self._trusted:
                raise
            if str(error) != self._logged:
                log.warning("%s (certificates can't be signed until this is fixed)", error)
            self._logged = str(error)

    def _reload(self) -> None:
        """Reload the files if they have changed. Raises: SettingsWrong, LocalFile."""
        path = self._folder / CA_FILE
        key_path = self._folder / KEY_FILE
        file_state = (private_files.change_token(path), private_files.change_token(key_path))
        if file_state == self._file_state:
            return
        private_files.check_folder(self._folder)
        keys = private_files.read(key_path)
        bundle = private_files.read(path, is_secret=False)
        if keys is None or bundle is None:
            missing = key_path if keys is None else path
            raise SettingsWrong(faults=f"{missing}: file not found; restore it")
        try:
            self._trusted = parse_bundle(bundle)
        except ValueError as error:
            raise SettingsWrong(faults=f"{path}: file is damaged: {error}") from error
        self._keys = _parse_keys(key_path, keys)
        self._file_state = file_state

    def _create_root_certificate(self, key: EllipticCurvePrivateKey) -> Certificate:
        """Create a self-signed root certificate for this key, with the CA's ID in its name."""
        from cryptography import x509
        from cryptography.hazmat.primitives.hashes import SHA256

        now = self._clock()
        public_key = key.public_key()
        name = _build_common_name(f"{SUBJECT_PREFIX}{compute_key_digest(public_key)[:CA_ID_LENGTH]}")
        return (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(public_key)
            .serial_number(x509.random_serial_number())
            .not_valid_before(_to_datetime(now - CLOCK_SKEW_S))
            .not_valid_after(_to_datetime(now + CA_DAYS * DAY_S))
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(_build_key_usage(key_cert_sign=True, crl_sign=True), critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
            .sign(key, SHA256())
        )


def parse_csr(csr_pem: bytes) -> CertificateSigningRequest:
    """Parse a certificate signing request, and validate its signature and key type. Raises: InvalidField."""
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric.ec import SECP256R1, EllipticCurvePublicKey

    try:
        request = x509.load_pem_x509_csr(csr_pem)
        key = request.public_key()
        is_signed = request.is_signature_valid
    except Exception as error:
        # The parser raises several different exception types for invalid input.
        raise InvalidField(field="csr", reason="isn't a valid certificate signing request") from error
    if not is_signed or not isinstance(key, EllipticCurvePublicKey) or not isinstance(key.curve, SECP256R1):
        raise InvalidField(field="csr", reason="must be signed with its own P-256 key")
    return request


def compute_csr_key_digest(csr_pem: bytes) -> str:
    """Return the digest of the public key in a CSR. Raises: InvalidField."""
    return compute_key_digest(parse_csr(csr_pem).public_key())


def to_general_name(name: str) -> GeneralName:
    """Convert a hostname or IP address to an X.509 general name. Raises: InvalidField."""
    from cryptography import x509

    try:
        return x509.IPAddress(ipaddress.ip_address(name.strip("[]")))
    except ValueError:
        pass
    if not HOSTNAME_PATTERN.fullmatch(name) or len(name) > MAX_NAME_LENGTH:
        raise InvalidField(field="name", reason=f"{name[:MAX_NAME_LENGTH]!r} isn't a valid hostname or IP address")
    if name.lower().rstrip(".").endswith(RESERVED_DOMAIN):
        raise InvalidField(
            field="name", reason=f"{name!r} can't end with {RESERVED_DOMAIN}, which is reserved for the cluster"
        )
    return x509.DNSName(name.lower().rstrip("."))


def _build_key_usage(**allowed: bool) -> Any:
    """Build a KeyUsage extension that allows only the given uses. Its constructor requires all nine flags."""
    from cryptography import x509

    defaults = dict.fromkeys(
        [
            "digital_signature",
            "content_commitment",
            "key_encipherment",
            "data_encipherment",
            "key_agreement",
            "key_cert_sign",
            "crl_sign",
            "encipher_only",
            "decipher_only",
        ],
        False,
    )
    return x509.KeyUsage(**(defaults | allowed))


def _build_common_name(name: str) -> Any:
    from cryptography import x509
    from cryptography.x509.oid import NameOID

    # X.509 limits a common name to 64 characters.
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:64])])


def _generate_key() -> EllipticCurvePrivateKey:
    from cryptography.hazmat.primitives.asymmetric import ec

    return ec.generate_private_key(ec.SECP256R1())


def _encode_key_pem(key: EllipticCurvePrivateKey) -> bytes:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _parse_keys(path: Path, pem: bytes) -> dict[str, EllipticCurvePrivateKey]:
    """Return the private keys in a PEM file, keyed by CA ID. Raises: SettingsWrong."""
    from cryptography.hazmat.primitives.asymmetric.ec import EllipticCurvePrivateKey
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    footer = b"-----END PRIVATE KEY-----"
    try:
        keys = [load_pem_private_key(part + footer, None) for part in pem.split(footer)[:-1]]
    except (ValueError, TypeError) as error:
        raise SettingsWrong(faults=f"{path}: file is damaged: {error}") from error
    return {
        compute_key_digest(key.public_key())[:CA_ID_LENGTH]: key
        for key in keys
        if isinstance(key, EllipticCurvePrivateKey)
    }


def _to_datetime(seconds: float) -> dt.datetime:
    return dt.datetime.fromtimestamp(int(seconds), dt.UTC)


def _to_timestamp(moment: dt.datetime) -> int:
    return int(moment.timestamp())
