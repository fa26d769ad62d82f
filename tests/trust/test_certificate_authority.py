"""Tests for the certificate authority (CA), and for certificates and keys on disk.

Other users can't read the keys, a crash leaves every file usable, and a certificate is only valid for its holder.
"""

from __future__ import annotations

import asyncio
import datetime as dt
import os
import ssl
import stat
import threading
import time
from typing import TYPE_CHECKING

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.verification import PolicyBuilder, Store, VerificationError

from cloudgrpc.common.network.tls_contexts import create_server_context
from cloudgrpc.common.servers.renewal import keep_renewed, make_gateway_renewer
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.ca_bundle import compute_bundle_digest, parse_bundle
from cloudgrpc.common.trust.certificate_authority import CA_DAYS, CertificateAuthority
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import (
    certify,
    guess_gateway_host,
    load_public_certificate,
    open_gateway_credentials,
)
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, CertificateIdentity, node_identity
from cloudgrpc.common.trust.join_record import JoinCodeUse, JoinRecord, read_join_record, write_join_record
from cloudgrpc.config import Config, Data, Gateway, Tls
from cloudgrpc.errors import (
    AuthorityInUse,
    AuthorityMissing,
    AuthorityUnknown,
    InvalidField,
    PapersRefused,
    SettingsWrong,
)
from support.clusters.certificates import identity_from_pem, serial_from_pem
from support.runs.waiting import async_wait_until

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

DAY_S = 86400
NODE4 = node_identity("node4")


class FakeCaClock:
    """A fake clock that the test advances manually."""

    def __init__(self) -> None:
        self.now = time.time()

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> FakeCaClock:
    return FakeCaClock()


@pytest.fixture
def authority(tmp_path: Path) -> CertificateAuthority:
    return CertificateAuthority.create(tmp_path / "authority")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path / "node" / CERTS_FOLDER


def join(authority: CertificateAuthority, folder: Path, identity: CertificateIdentity = NODE4) -> Credentials:
    credentials = Credentials(folder, identity)
    credentials.accept(authority.issue(credentials.create_csr(), identity).certificate, authority.bundle)
    return credentials


def snapshot(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.suffix != ".lock"}


def verify(authority: CertificateAuthority, pem: bytes, name: str, moment: float | None = None) -> None:
    """Verify a certificate for both server and client use, with a third-party verifier.

    Raises: VerificationError.
    """
    store = Store(parse_bundle(authority.bundle))
    builder = PolicyBuilder().store(store).time(dt.datetime.fromtimestamp(moment or time.time(), dt.UTC))
    leaf = x509.load_pem_x509_certificate(pem)
    builder.build_server_verifier(x509.DNSName(name)).verify(leaf, [])
    builder.build_client_verifier().verify(leaf, [])


def make_csr(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey) -> bytes:
    names = x509.SubjectAlternativeName([x509.DNSName("gateway.gateway.cloudgrpc")])
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).add_extension(names, critical=False)
    return builder.sign(key, SHA256()).public_bytes(Encoding.PEM)


# The certificate authority


def test_ca_is_created_once_with_owner_only_permissions(tmp_path: Path) -> None:
    folder = tmp_path / "data" / CERTS_FOLDER
    assert CertificateAuthority.open(folder) is None
    first = CertificateAuthority.create(folder).bundle
    assert CertificateAuthority.create(folder).bundle == first
    reopened = CertificateAuthority.open(folder)
    assert reopened is not None
    assert reopened.bundle == first
    assert stat.S_IMODE(folder.stat().st_mode) == stat.S_IMODE(folder.parent.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}
    (known,) = reopened.trusted_cas
    assert known.signs
    assert known.expires_at == pytest.approx(time.time() + CA_DAYS * DAY_S, abs=60)


def test_ca_rebuilt_from_key_keeps_issued_certificates_valid(tmp_path: Path, authority: CertificateAuthority) -> None:
    """This is also the state after a crash between writing a new CA's two files."""
    issued = authority.issue(Credentials(tmp_path / "node", NODE4).create_csr(), NODE4)
    (tmp_path / "authority" / "ca.crt").unlink()
    reopened = CertificateAuthority.create(tmp_path / "authority")
    assert reopened.trusted_cas[0].authority_id == issued.issuer
    verify(reopened, issued.certificate, NODE4.host)


def test_ca_with_missing_key_is_not_replaced(tmp_path: Path, authority: CertificateAuthority) -> None:
    (tmp_path / "authority" / "ca.key").unlink()
    with pytest.raises(SettingsWrong, match=r"private key .* is missing"):
        CertificateAuthority.create(tmp_path / "authority")
    assert authority.bundle


@pytest.mark.parametrize("name", ["ca.key", "."])
def test_ca_key_readable_by_others_is_rejected(tmp_path: Path, authority: CertificateAuthority, name: str) -> None:
    path = tmp_path / "authority" / name
    path.chmod(0o755 if path.is_dir() else 0o640)
    with pytest.raises(SettingsWrong, match=r"other users can .* chmod"):
        CertificateAuthority.open(tmp_path / "authority")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
@pytest.mark.parametrize("name", ["ca.key", "."])
def test_ca_key_owned_by_another_user_is_rejected(tmp_path: Path, authority: CertificateAuthority, name: str) -> None:
    os.chown(tmp_path / "authority" / name, 12345, 12345)
    with pytest.raises(SettingsWrong, match="owned by another user"):
        CertificateAuthority.open(tmp_path / "authority")


@pytest.mark.parametrize("name", ["ca.key", "ca.crt"])
@pytest.mark.parametrize(
    "content", [b"", b"nonsense", b"-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n"]
)
def test_damaged_ca_files_raise_settings_error(
    tmp_path: Path, authority: CertificateAuthority, name: str, content: bytes
) -> None:
    (tmp_path / "authority" / name).write_bytes(content)
    request = Credentials(tmp_path / "node", NODE4).create_csr()
    with pytest.raises(SettingsWrong):
        open_and_issue(tmp_path / "authority", request)
    assert authority.trusted_cas  # a running process still trusts its CAs, but can't sign anything
    with pytest.raises(SettingsWrong):
        authority.issue(request, NODE4)


def open_and_issue(folder: Path, request: bytes) -> None:
    authority = CertificateAuthority.open(folder)
    assert authority is not None
    authority.issue(request, NODE4)


def test_certificate_is_valid_only_for_its_holder_as_server_and_client(
    authority: CertificateAuthority, folder: Path
) -> None:
    credentials = join(authority, folder)
    verify(authority, credentials.tls.certificate, NODE4.host)
    assert identity_from_pem(credentials.tls.certificate) == NODE4
    for name in ("node5.node.cloudgrpc", GATEWAY_IDENTITY.host):
        with pytest.raises(VerificationError):
            verify(authority, credentials.tls.certificate, name)


def test_certificate_is_valid_from_just_before_issue_until_expiry(
    authority: CertificateAuthority, folder: Path
) -> None:
    credentials = join(authority, folder)
    now = time.time()
    for moment in (now - 200, now + 89.9 * DAY_S):
        verify(authority, credentials.tls.certificate, NODE4.host, moment)
    for moment in (now - 400, now + 90.1 * DAY_S):
        with pytest.raises(VerificationError):
            verify(authority, credentials.tls.certificate, NODE4.host, moment)


def test_certificate_from_another_ca_is_rejected(tmp_path: Path, authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(CertificateAuthority.create(tmp_path / "stranger"), folder)
    with pytest.raises(VerificationError):
        verify(authority, credentials.tls.certificate, NODE4.host)


def test_identity_claimed_in_csr_is_ignored(authority: CertificateAuthority) -> None:
    issued = authority.issue(make_csr(ec.generate_private_key(ec.SECP256R1())), NODE4)
    assert identity_from_pem(issued.certificate) == NODE4


def test_invalid_csr_is_rejected(authority: CertificateAuthority) -> None:
    good = make_csr(ec.generate_private_key(ec.SECP256R1()))
    damaged = x509.load_pem_x509_csr(good).public_bytes(Encoding.DER)
    forged = damaged[:-1] + bytes([damaged[-1] ^ 1])
    for request in (
        b"",
        b"nonsense",
        good[:-60],
        x509.load_der_x509_csr(forged).public_bytes(Encoding.PEM),
        make_csr(rsa.generate_private_key(65537, 2048)),
        make_csr(ec.generate_private_key(ec.SECP384R1())),
    ):
        with pytest.raises(InvalidField, match="csr"):
            authority.issue(request, NODE4)


@pytest.mark.parametrize(
    "name", ["", "a b", "node5.node.cloudgrpc", "X.CloudGrpc", "x.cloudgrpc.", "a/b", "é.org", "a" * 300, "a..b", "*"]
)
def test_issue_rejects_invalid_and_reserved_hostnames(authority: CertificateAuthority, folder: Path, name: str) -> None:
    with pytest.raises(InvalidField):
        authority.issue(Credentials(folder, GATEWAY_IDENTITY).create_csr(), GATEWAY_IDENTITY, [name])


# Machine certificates and keys


def test_csr_reuses_pending_key_until_certificate_arrives(authority: CertificateAuthority, folder: Path) -> None:
    credentials = Credentials(folder, NODE4)
    first = x509.load_pem_x509_csr(credentials.create_csr()).public_key()
    assert x509.load_pem_x509_csr(Credentials(folder, NODE4).create_csr()).public_key() == first
    assert not credentials.has_certificate
    assert credentials.pending_key_digest
    join(authority, folder)
    assert credentials.pending_key_digest == ""
    assert x509.load_pem_x509_csr(credentials.create_csr()).public_key() != first


def test_credentials_are_private_and_rejected_if_readable_by_others(
    authority: CertificateAuthority, folder: Path
) -> None:
    join(authority, folder)
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}
    (folder / "node4.key").chmod(0o604)
    with pytest.raises(SettingsWrong, match="chmod 600"):
        Credentials.open(folder, NODE4)


def test_credentials_do_not_exist_before_joining(authority: CertificateAuthority, folder: Path) -> None:
    assert Credentials.open(folder, NODE4) is None
    Credentials(folder, NODE4).create_csr()
    assert Credentials.open(folder, NODE4) is None
    join(authority, folder)
    assert Credentials.open(folder, node_identity("node5")) is None


def test_accept_rejects_mismatched_certificate_and_changes_nothing(
    tmp_path: Path, authority: CertificateAuthority, folder: Path
) -> None:
    credentials = join(authority, folder)
    request, stranger = credentials.create_csr(), CertificateAuthority.create(tmp_path / "stranger")
    other_key = Credentials(tmp_path / "other", NODE4).create_csr()
    before = snapshot(folder)
    for certificate, bundle in (
        (authority.issue(other_key, NODE4).certificate, authority.bundle),
        (authority.issue(request, node_identity("node5")).certificate, authority.bundle),
        (authority.issue(request, GATEWAY_IDENTITY).certificate, authority.bundle),
        (stranger.issue(request, NODE4).certificate, authority.bundle),
        (authority.issue(request, NODE4).certificate, stranger.bundle),
        (authority.issue(request, NODE4).certificate, credentials.tls.certificate),
        (b"", authority.bundle),
        (authority.issue(request, NODE4).certificate, b""),
    ):
        with pytest.raises(PapersRefused):
            credentials.accept(certificate, bundle)
        assert snapshot(folder) == before


def test_crash_before_certificate_keeps_old_credentials_and_pending_csr(
    authority: CertificateAuthority, folder: Path
) -> None:
    credentials = join(authority, folder)
    serial, request = credentials.serial, credentials.create_csr()
    reopened = Credentials.open(folder, NODE4)
    assert reopened is not None
    assert reopened.serial == serial
    reopened.accept(authority.issue(request, NODE4).certificate, authority.bundle)
    assert reopened.serial != serial


def test_crash_after_certificate_keeps_new_credentials(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    old_key = (folder / "node4.key").read_bytes()
    credentials.create_csr()
    new_key = (folder / "node4.next.key").read_bytes()
    credentials.accept(authority.issue(credentials.create_csr(), NODE4).certificate, authority.bundle)
    serial = credentials.serial
    # Put the files back as they were before the new key was moved into place.
    (folder / "node4.key").write_bytes(old_key)
    private_files.write(folder / "node4.next.key", new_key)
    reopened = Credentials.open(folder, NODE4)
    assert reopened is not None
    assert reopened.serial == serial
    assert reopened.tls.key == new_key
    assert reopened.pending_key_digest == ""
    reopened.create_csr()  # the next request completes the move
    assert (folder / "node4.key").read_bytes() == new_key


def test_credentials_are_reloaded_when_changed(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    before = credentials.tls
    join(authority, folder)  # simulates another process
    assert credentials.tls != before
    assert credentials.serial == serial_from_pem(credentials.tls.certificate)


@pytest.mark.lengthy
def test_credentials_stay_consistent_while_another_process_replaces_them(
    authority: CertificateAuthority, folder: Path
) -> None:
    join(authority, folder)
    done = threading.Event()

    def exchange() -> None:
        for _ in range(30):
            join(authority, folder)
        done.set()

    other = threading.Thread(target=exchange)
    other.start()
    while not done.is_set():
        credentials = Credentials.open(folder, NODE4)
        assert credentials is not None
        tls = credentials.tls
        key = load_pem_private_key(tls.key, None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        assert key.public_key() == x509.load_pem_x509_certificate(tls.certificate).public_key()
    other.join()


def test_loaded_credentials_stay_in_use_when_files_are_damaged(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    before = credentials.tls
    (folder / "node4.crt").write_bytes(b"nonsense")
    assert credentials.tls == before
    with pytest.raises(SettingsWrong, match="certs invite node4"):
        Credentials.open(folder, NODE4)
    (folder / "node4.crt").unlink()
    assert credentials.tls == before


@pytest.mark.parametrize("name", ["node4.key", "ca.crt"])
def test_credentials_with_missing_file_are_rejected(authority: CertificateAuthority, folder: Path, name: str) -> None:
    join(authority, folder)
    (folder / name).unlink()
    with pytest.raises(SettingsWrong):
        Credentials.open(folder, NODE4)


def test_key_that_does_not_match_certificate_is_rejected(authority: CertificateAuthority, folder: Path) -> None:
    join(authority, folder)
    key = ec.generate_private_key(ec.SECP256R1())
    private_files.write(folder / "node4.key", key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    with pytest.raises(SettingsWrong, match="key doesn't match"):
        Credentials.open(folder, NODE4)


def test_private_key_is_hidden_from_repr(authority: CertificateAuthority, folder: Path) -> None:
    assert b"PRIVATE KEY" in join(authority, folder).tls.key
    assert "PRIVATE KEY" not in repr(join(authority, folder).tls)


@pytest.mark.parametrize("days", [90, 1, 300 / DAY_S, 3 / DAY_S])
def test_renewal_is_due_when_a_third_of_lifetime_is_left(
    tmp_path: Path, folder: Path, days: float, clock: FakeCaClock
) -> None:
    credentials = join(CertificateAuthority.create(tmp_path / "a", days, clock), folder)
    assert credentials.expires_at == pytest.approx(clock.now + days * DAY_S, abs=2)
    assert credentials.renew_at == pytest.approx(clock.now + days * DAY_S * 2 / 3, abs=2)


# Multiple CAs


def test_ca_rotation_keeps_certificates_trusted_throughout(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    old, old_certificate = authority.trusted_cas[0].authority_id, credentials.tls.certificate
    new = authority.add_ca()
    assert [(ca.authority_id, ca.signs) for ca in authority.trusted_cas] == [(old, True), (new, False)]
    assert credentials.update_bundle(authority.bundle)
    assert not credentials.update_bundle(authority.bundle)
    assert credentials.renew_at > time.time()
    assert join(authority, folder / "x").serial  # the old CA is still signing
    authority.use_ca(new)
    assert credentials.update_bundle(authority.bundle)
    assert credentials.renew_at == 0
    verify(authority, old_certificate, NODE4.host)
    renewed = authority.issue(credentials.create_csr(), NODE4)
    assert renewed.issuer == new
    credentials.accept(renewed.certificate, authority.bundle)
    assert credentials.renew_at > time.time()
    with pytest.raises(AuthorityInUse):
        authority.remove_ca(new)
    authority.remove_ca(old)
    assert credentials.update_bundle(authority.bundle)
    assert [ca.authority_id for ca in authority.trusted_cas] == [new]
    verify(authority, credentials.tls.certificate, NODE4.host)
    with pytest.raises(VerificationError):
        verify(authority, old_certificate, NODE4.host)
    for step in (authority.use_ca, authority.remove_ca):
        with pytest.raises(AuthorityUnknown):
            step(old)


def test_running_ca_picks_up_changes_made_by_command(
    tmp_path: Path, authority: CertificateAuthority, folder: Path
) -> None:
    command = CertificateAuthority.open(tmp_path / "authority")
    assert command is not None
    new = command.add_ca()
    command.use_ca(new)
    assert authority.issue(Credentials(folder, NODE4).create_csr(), NODE4).issuer == new
    assert compute_bundle_digest(authority.bundle) == compute_bundle_digest(command.bundle)


def test_removing_ca_deletes_its_key(tmp_path: Path, authority: CertificateAuthority) -> None:
    old_key = (tmp_path / "authority" / "ca.key").read_bytes()
    new = authority.add_ca()
    assert old_key in (tmp_path / "authority" / "ca.key").read_bytes()
    authority.use_ca(new)
    authority.remove_ca(next(ca.authority_id for ca in authority.trusted_cas if not ca.signs))
    assert old_key not in (tmp_path / "authority" / "ca.key").read_bytes()


def test_invalid_ca_bundle_is_rejected(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    for junk in (b"", b"nonsense", credentials.tls.certificate, credentials.tls.certificate + authority.bundle):
        with pytest.raises(PapersRefused):
            credentials.update_bundle(junk)
    assert compute_bundle_digest(credentials.bundle) == compute_bundle_digest(authority.bundle)


def test_node_in_gateway_folder_never_overwrites_ca_bundle(tmp_path: Path, authority: CertificateAuthority) -> None:
    credentials = join(authority, tmp_path / "authority")
    stale = authority.bundle
    authority.add_ca()
    assert not credentials.update_bundle(stale)
    assert len(authority.trusted_cas) == 2


# The gateway's own certificate


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return Config(data=Data(folder=str(tmp_path / "data")), gateway=Gateway(host="0.0.0.0"))


def test_gateway_without_ca_uses_plaintext(config: Config) -> None:
    assert open_gateway_credentials(config) is None


def test_gateway_issues_missing_certificate_and_renews_when_due(config: Config, clock: FakeCaClock) -> None:
    authority = CertificateAuthority.create(config.data_folder / CERTS_FOLDER)
    credentials = open_gateway_credentials(config, clock)
    assert credentials is not None
    assert {"localhost", "127.0.0.1"} <= set(credentials.names)
    serial = certify(authority, credentials, ["drive.example.org", "192.0.2.5"])
    clock.now = credentials.renew_at - 60
    reopened = open_gateway_credentials(config, clock)
    assert reopened is not None
    assert reopened.serial == serial
    clock.now = credentials.expires_at + 60
    renewed = open_gateway_credentials(config, clock)
    assert renewed is not None
    assert renewed.serial != serial
    assert renewed.names == ["drive.example.org", "192.0.2.5"]


def test_joining_nodes_get_gateway_hostname_and_ca_certificate(config: Config) -> None:
    authority = CertificateAuthority.create(config.data_folder / CERTS_FOLDER)
    credentials = Credentials(config.data_folder / CERTS_FOLDER, GATEWAY_IDENTITY)
    certify(authority, credentials, ["localhost", "127.0.0.1", "drive.example.org"])
    assert guess_gateway_host(config, credentials) == "drive.example.org"
    root, name = load_public_certificate(config, credentials)
    assert name == GATEWAY_IDENTITY.host
    (known,) = parse_bundle(authority.bundle)
    assert root == known.public_bytes(Encoding.DER)


def test_public_certificate_is_the_custom_one_if_configured(config: Config, tmp_path: Path) -> None:
    certify(
        CertificateAuthority.create(config.data_folder / CERTS_FOLDER),
        Credentials(config.data_folder / CERTS_FOLDER, GATEWAY_IDENTITY),
        ["x.org"],
    )
    world = CertificateAuthority.create(tmp_path / "world")
    own = world.issue(Credentials(tmp_path / "own", NODE4).create_csr(), NODE4, ["*.example.org"]).certificate
    (tmp_path / "own.crt").write_bytes(own + world.bundle)
    other = Config(data=config.data, tls=Tls(certificate_file=str(tmp_path / "own.crt")))
    root, _name = load_public_certificate(other, Credentials(config.data_folder / CERTS_FOLDER, GATEWAY_IDENTITY))
    assert root == x509.load_pem_x509_certificate(own).public_bytes(Encoding.DER)


def test_due_certificate_is_renewed_in_background(tmp_path: Path) -> None:
    authority, credentials = (
        CertificateAuthority.create(tmp_path / CERTS_FOLDER, 1 / DAY_S),
        Credentials(tmp_path / CERTS_FOLDER, GATEWAY_IDENTITY),
    )
    serial = certify(authority, credentials, ["drive.example.org"])

    async def renewed() -> None:
        task = asyncio.create_task(keep_renewed(credentials, make_gateway_renewer(authority, credentials)))
        await async_wait_until(lambda: credentials.serial != serial or task.done())
        assert not task.done()
        task.cancel()

    asyncio.run(asyncio.wait_for(renewed(), 20))
    assert credentials.names == ["drive.example.org"]


def test_certificate_renewal_is_retried_after_any_error(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    authority, credentials = (
        CertificateAuthority.create(tmp_path / CERTS_FOLDER, 1 / DAY_S),
        Credentials(tmp_path / CERTS_FOLDER, GATEWAY_IDENTITY),
    )
    certify(authority, credentials, [])
    failures = [OSError(28, "No space left on device"), ValueError("not foreseen"), AuthorityMissing()]
    attempts = []

    async def renew() -> None:
        attempts.append(len(attempts))
        if failures:
            raise failures.pop(0)

    async def until_it_went() -> None:
        task = asyncio.create_task(keep_renewed(credentials, renew))
        await async_wait_until(lambda: len(attempts) >= 4 or task.done())
        assert not task.done()
        task.cancel()

    asyncio.run(asyncio.wait_for(until_it_went(), 20))
    (failure,) = (message for message in caplog.messages if "Errno 28" in message)
    assert failure.startswith("couldn't renew the certificate")
    assert failure.endswith(": OSError: [Errno 28] No space left on device")


# The record of which cluster a machine joined


def test_join_record_round_trips_and_damage_is_detected(folder: Path) -> None:
    private_files.make_folder(folder)
    assert read_join_record(folder) is None
    joined = JoinRecord("c" * 32, "192.0.2.5", 50051, "192.0.2.5", 50052, {"node4": JoinCodeUse("code", "key")})
    write_join_record(folder, joined)
    assert read_join_record(folder) == joined
    (folder / "joined.json").write_text("{")
    with pytest.raises(SettingsWrong, match="damaged"):
        read_join_record(folder)


def test_https_needs_tls_1_2_or_newer(authority: CertificateAuthority, folder: Path) -> None:
    credentials = join(authority, folder)
    # A failed handshake would prove nothing, because many systems' OpenSSL rejects older versions by itself.
    assert create_server_context(lambda: credentials.tls).minimum_version == ssl.TLSVersion.TLSv1_2
