"""Tests for the certificate authority (CA), and for certificates and keys on disk.

Other users can't read the keys, a crash leaves every file usable, and a certificate is only valid for its holder.
"""

from __future__ import annotations

import asyncio
import datetime as dt
import os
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

from cloudgrpc.config import Config, Data, Gateway, Tls
from cloudgrpc.errors import (
    AuthorityInUse,
    AuthorityMissing,
    AuthorityUnknown,
    InvalidField,
    PapersRefused,
    SettingsWrong,
)
from cloudgrpc.servers.renewal import by_authority, keep_renewed
from cloudgrpc.trust import private_files
from cloudgrpc.trust.authority import CA_DAYS, Authority
from cloudgrpc.trust.ca_bundle import authorities, bundle_digest
from cloudgrpc.trust.credentials import FOLDER, Credentials
from cloudgrpc.trust.gateway_credentials import certify, open_gateway_credentials, public_certificate, reached_at
from cloudgrpc.trust.identity import THE_GATEWAY, Identity, node_identity
from cloudgrpc.trust.join_record import JoinRecord, Use, read_joined, write_joined
from support.certificates import identity_of_pem, serial_of_pem
from support.waiting import until

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

DAY_S = 86400
NODE4 = node_identity("node4")


class Clock:
    """A fake clock that the test advances manually."""

    def __init__(self) -> None:
        self.now = time.time()

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority.create(tmp_path / "authority")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    return tmp_path / "node" / FOLDER


def join(authority: Authority, folder: Path, identity: Identity = NODE4) -> Credentials:
    credentials = Credentials(folder, identity)
    credentials.accept(authority.issue(credentials.request(), identity).certificate, authority.bundle)
    return credentials


def snapshot(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.suffix != ".lock"}


def verify(authority: Authority, pem: bytes, name: str, moment: float | None = None) -> None:
    """Verify a certificate for both server and client use, with a third-party verifier.

    Raises: VerificationError.
    """
    store = Store(authorities(authority.bundle))
    builder = PolicyBuilder().store(store).time(dt.datetime.fromtimestamp(moment or time.time(), dt.UTC))
    leaf = x509.load_pem_x509_certificate(pem)
    builder.build_server_verifier(x509.DNSName(name)).verify(leaf, [])
    builder.build_client_verifier().verify(leaf, [])


def request_of(key: ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey) -> bytes:
    names = x509.SubjectAlternativeName([x509.DNSName("gateway.gateway.cloudgrpc")])
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([])).add_extension(names, critical=False)
    return builder.sign(key, SHA256()).public_bytes(Encoding.PEM)


# The certificate authority


def test_an_authority_is_made_once_and_its_files_are_its_owners_alone(tmp_path: Path) -> None:
    folder = tmp_path / "data" / FOLDER
    assert Authority.open(folder) is None
    first = Authority.create(folder).bundle
    assert Authority.create(folder).bundle == first
    again = Authority.open(folder)
    assert again is not None
    assert again.bundle == first
    assert stat.S_IMODE(folder.stat().st_mode) == stat.S_IMODE(folder.parent.stat().st_mode) == 0o700
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}
    (known,) = again.known
    assert known.signs
    assert known.expires_at == pytest.approx(time.time() + CA_DAYS * DAY_S, abs=60)


def test_what_was_signed_stays_good_when_only_the_key_is_left(tmp_path: Path, authority: Authority) -> None:
    """This is also the state after a crash between writing a new CA's two files."""
    issued = authority.issue(Credentials(tmp_path / "node", NODE4).request(), NODE4)
    (tmp_path / "authority" / "ca.crt").unlink()
    again = Authority.create(tmp_path / "authority")
    assert again.known[0].authority_id == issued.issuer
    verify(again, issued.certificate, NODE4.host)


def test_an_authority_without_its_key_is_not_replaced(tmp_path: Path, authority: Authority) -> None:
    (tmp_path / "authority" / "ca.key").unlink()
    with pytest.raises(SettingsWrong, match=r"private key .* is missing"):
        Authority.create(tmp_path / "authority")
    assert authority.bundle


@pytest.mark.parametrize("name", ["ca.key", "."])
def test_a_key_that_others_can_read_is_refused(tmp_path: Path, authority: Authority, name: str) -> None:
    path = tmp_path / "authority" / name
    path.chmod(0o755 if path.is_dir() else 0o640)
    with pytest.raises(SettingsWrong, match=r"other users can .* chmod"):
        Authority.open(tmp_path / "authority")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
@pytest.mark.parametrize("name", ["ca.key", "."])
def test_a_key_of_somebody_else_is_refused(tmp_path: Path, authority: Authority, name: str) -> None:
    os.chown(tmp_path / "authority" / name, 12345, 12345)
    with pytest.raises(SettingsWrong, match="owned by another user"):
        Authority.open(tmp_path / "authority")


@pytest.mark.parametrize("name", ["ca.key", "ca.crt"])
@pytest.mark.parametrize(
    "content", [b"", b"nonsense", b"-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n"]
)
def test_a_damaged_authority_is_told(tmp_path: Path, authority: Authority, name: str, content: bytes) -> None:
    (tmp_path / "authority" / name).write_bytes(content)
    request = Credentials(tmp_path / "node", NODE4).request()
    with pytest.raises(SettingsWrong):
        sign_there(tmp_path / "authority", request)
    assert authority.known  # a running process still trusts its CAs, but can't sign anything
    with pytest.raises(SettingsWrong):
        authority.issue(request, NODE4)


def sign_there(folder: Path, request: bytes) -> None:
    authority = Authority.open(folder)
    assert authority is not None
    authority.issue(request, NODE4)


def test_a_certificate_is_good_for_its_holder_as_server_and_as_client(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    verify(authority, credentials.tls.certificate, NODE4.host)
    assert identity_of_pem(credentials.tls.certificate) == NODE4
    for name in ("node5.node.cloudgrpc", THE_GATEWAY.host):
        with pytest.raises(VerificationError):
            verify(authority, credentials.tls.certificate, name)


def test_a_certificate_is_good_for_its_days_and_a_little_before(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    now = time.time()
    for moment in (now - 200, now + 89.9 * DAY_S):
        verify(authority, credentials.tls.certificate, NODE4.host, moment)
    for moment in (now - 400, now + 90.1 * DAY_S):
        with pytest.raises(VerificationError):
            verify(authority, credentials.tls.certificate, NODE4.host, moment)


def test_a_strangers_certificate_is_not_good_here(tmp_path: Path, authority: Authority, folder: Path) -> None:
    credentials = join(Authority.create(tmp_path / "stranger"), folder)
    with pytest.raises(VerificationError):
        verify(authority, credentials.tls.certificate, NODE4.host)


def test_what_a_request_says_of_itself_is_not_believed(authority: Authority) -> None:
    issued = authority.issue(request_of(ec.generate_private_key(ec.SECP256R1())), NODE4)
    assert identity_of_pem(issued.certificate) == NODE4


def test_requests_that_are_none_are_refused(authority: Authority) -> None:
    good = request_of(ec.generate_private_key(ec.SECP256R1()))
    damaged = x509.load_pem_x509_csr(good).public_bytes(Encoding.DER)
    forged = damaged[:-1] + bytes([damaged[-1] ^ 1])
    for request in (
        b"",
        b"nonsense",
        good[:-60],
        x509.load_der_x509_csr(forged).public_bytes(Encoding.PEM),
        request_of(rsa.generate_private_key(65537, 2048)),
        request_of(ec.generate_private_key(ec.SECP384R1())),
    ):
        with pytest.raises(InvalidField, match="csr"):
            authority.issue(request, NODE4)


@pytest.mark.parametrize(
    "name", ["", "a b", "node5.node.cloudgrpc", "X.CloudGrpc", "x.cloudgrpc.", "a/b", "é.org", "a" * 300, "a..b", "*"]
)
def test_no_name_is_given_that_is_the_clusters_or_none(authority: Authority, folder: Path, name: str) -> None:
    with pytest.raises(InvalidField):
        authority.issue(Credentials(folder, THE_GATEWAY).request(), THE_GATEWAY, [name])


# Machine certificates and keys


def test_a_key_is_asked_for_until_its_answer_came(authority: Authority, folder: Path) -> None:
    credentials = Credentials(folder, NODE4)
    first = x509.load_pem_x509_csr(credentials.request()).public_key()
    assert x509.load_pem_x509_csr(Credentials(folder, NODE4).request()).public_key() == first
    assert not credentials.is_certified
    assert credentials.pending
    join(authority, folder)
    assert credentials.pending == ""
    assert x509.load_pem_x509_csr(credentials.request()).public_key() != first


def test_credentials_are_closed_to_others_and_refused_when_they_are_not(authority: Authority, folder: Path) -> None:
    join(authority, folder)
    assert {stat.S_IMODE(path.stat().st_mode) for path in folder.iterdir()} == {0o600}
    (folder / "node4.key").chmod(0o604)
    with pytest.raises(SettingsWrong, match="chmod 600"):
        Credentials.open(folder, NODE4)


def test_who_did_not_join_has_no_credentials(authority: Authority, folder: Path) -> None:
    assert Credentials.open(folder, NODE4) is None
    Credentials(folder, NODE4).request()
    assert Credentials.open(folder, NODE4) is None
    join(authority, folder)
    assert Credentials.open(folder, node_identity("node5")) is None


def test_an_answer_to_somebody_else_changes_nothing(tmp_path: Path, authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    request, stranger = credentials.request(), Authority.create(tmp_path / "stranger")
    other_key = Credentials(tmp_path / "other", NODE4).request()
    before = snapshot(folder)
    for certificate, bundle in (
        (authority.issue(other_key, NODE4).certificate, authority.bundle),
        (authority.issue(request, node_identity("node5")).certificate, authority.bundle),
        (authority.issue(request, THE_GATEWAY).certificate, authority.bundle),
        (stranger.issue(request, NODE4).certificate, authority.bundle),
        (authority.issue(request, NODE4).certificate, stranger.bundle),
        (authority.issue(request, NODE4).certificate, credentials.tls.certificate),
        (b"", authority.bundle),
        (authority.issue(request, NODE4).certificate, b""),
    ):
        with pytest.raises(PapersRefused):
            credentials.accept(certificate, bundle)
        assert snapshot(folder) == before


def test_a_crash_before_the_certificate_leaves_the_old_credentials_and_the_same_request(
    authority: Authority, folder: Path
) -> None:
    credentials = join(authority, folder)
    serial, request = credentials.serial, credentials.request()
    again = Credentials.open(folder, NODE4)
    assert again is not None
    assert again.serial == serial
    again.accept(authority.issue(request, NODE4).certificate, authority.bundle)
    assert again.serial != serial


def test_a_crash_after_the_certificate_leaves_the_new_credentials(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    old_key = (folder / "node4.key").read_bytes()
    credentials.request()
    new_key = (folder / "node4.next.key").read_bytes()
    credentials.accept(authority.issue(credentials.request(), NODE4).certificate, authority.bundle)
    serial = credentials.serial
    # Put the files back as they were before the new key was moved into place.
    (folder / "node4.key").write_bytes(old_key)
    private_files.write(folder / "node4.next.key", new_key)
    again = Credentials.open(folder, NODE4)
    assert again is not None
    assert again.serial == serial
    assert again.tls.key == new_key
    assert again.pending == ""
    again.request()  # the next request completes the move
    assert (folder / "node4.key").read_bytes() == new_key


def test_credentials_that_change_are_read_again(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    before = credentials.tls
    join(authority, folder)  # simulates another process
    assert credentials.tls != before
    assert credentials.serial == serial_of_pem(credentials.tls.certificate)


def test_credentials_are_whole_however_often_another_process_exchanges_them(authority: Authority, folder: Path) -> None:
    join(authority, folder)
    is_over = threading.Event()

    def exchange() -> None:
        for _ in range(30):
            join(authority, folder)
        is_over.set()

    other = threading.Thread(target=exchange)
    other.start()
    while not is_over.is_set():
        credentials = Credentials.open(folder, NODE4)
        assert credentials is not None
        tls = credentials.tls
        key = load_pem_private_key(tls.key, None)
        assert isinstance(key, ec.EllipticCurvePrivateKey)
        assert key.public_key() == x509.load_pem_x509_certificate(tls.certificate).public_key()
    other.join()


def test_credentials_that_break_while_a_role_runs_stay_as_they_were(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    before = credentials.tls
    (folder / "node4.crt").write_bytes(b"nonsense")
    assert credentials.tls == before
    with pytest.raises(SettingsWrong, match="certs invite node4"):
        Credentials.open(folder, NODE4)
    (folder / "node4.crt").unlink()
    assert credentials.tls == before


@pytest.mark.parametrize("name", ["node4.key", "ca.crt"])
def test_credentials_of_which_a_part_is_missing_are_refused(authority: Authority, folder: Path, name: str) -> None:
    join(authority, folder)
    (folder / name).unlink()
    with pytest.raises(SettingsWrong):
        Credentials.open(folder, NODE4)


def test_a_key_that_is_not_the_certificates_is_refused(authority: Authority, folder: Path) -> None:
    join(authority, folder)
    key = ec.generate_private_key(ec.SECP256R1())
    private_files.write(folder / "node4.key", key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    with pytest.raises(SettingsWrong, match="key doesn't match"):
        Credentials.open(folder, NODE4)


def test_a_key_is_not_shown_by_accident(authority: Authority, folder: Path) -> None:
    assert b"PRIVATE KEY" in join(authority, folder).tls.key
    assert "PRIVATE KEY" not in repr(join(authority, folder).tls)


@pytest.mark.parametrize("days", [90, 1, 300 / DAY_S, 3 / DAY_S])
def test_credentials_are_due_when_a_third_of_their_time_is_left(
    tmp_path: Path, folder: Path, days: float, clock: Clock
) -> None:
    credentials = join(Authority.create(tmp_path / "a", days, clock), folder)
    assert credentials.expires_at == pytest.approx(clock.now + days * DAY_S, abs=2)
    assert credentials.renew_at == pytest.approx(clock.now + days * DAY_S * 2 / 3, abs=2)


# Multiple CAs


def test_the_authority_is_exchanged_without_a_moment_of_distrust(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    old, old_certificate = authority.known[0].authority_id, credentials.tls.certificate
    new = authority.add_ca()
    assert [(each.authority_id, each.signs) for each in authority.known] == [(old, True), (new, False)]
    assert credentials.learn(authority.bundle)
    assert not credentials.learn(authority.bundle)
    assert credentials.renew_at > time.time()
    assert join(authority, folder / "x").serial  # the old CA is still signing
    authority.use_ca(new)
    assert credentials.learn(authority.bundle)
    assert credentials.renew_at == 0
    verify(authority, old_certificate, NODE4.host)
    renewed = authority.issue(credentials.request(), NODE4)
    assert renewed.issuer == new
    credentials.accept(renewed.certificate, authority.bundle)
    assert credentials.renew_at > time.time()
    with pytest.raises(AuthorityInUse):
        authority.remove_ca(new)
    authority.remove_ca(old)
    assert credentials.learn(authority.bundle)
    assert [each.authority_id for each in authority.known] == [new]
    verify(authority, credentials.tls.certificate, NODE4.host)
    with pytest.raises(VerificationError):
        verify(authority, old_certificate, NODE4.host)
    for step in (authority.use_ca, authority.remove_ca):
        with pytest.raises(AuthorityUnknown):
            step(old)


def test_an_authority_that_runs_sees_what_a_command_changed(tmp_path: Path, authority: Authority, folder: Path) -> None:
    command = Authority.open(tmp_path / "authority")
    assert command is not None
    new = command.add_ca()
    command.use_ca(new)
    assert authority.issue(Credentials(folder, NODE4).request(), NODE4).issuer == new
    assert bundle_digest(authority.bundle) == bundle_digest(command.bundle)


def test_the_key_of_a_removed_authority_is_gone(tmp_path: Path, authority: Authority) -> None:
    old_key = (tmp_path / "authority" / "ca.key").read_bytes()
    new = authority.add_ca()
    assert old_key in (tmp_path / "authority" / "ca.key").read_bytes()
    authority.use_ca(new)
    authority.remove_ca(next(each.authority_id for each in authority.known if not each.signs))
    assert old_key not in (tmp_path / "authority" / "ca.key").read_bytes()


def test_what_is_no_list_of_authorities_is_not_believed(authority: Authority, folder: Path) -> None:
    credentials = join(authority, folder)
    for junk in (b"", b"nonsense", credentials.tls.certificate, credentials.tls.certificate + authority.bundle):
        with pytest.raises(PapersRefused):
            credentials.learn(junk)
    assert bundle_digest(credentials.bundle) == bundle_digest(authority.bundle)


def test_a_node_in_the_gateways_folder_never_writes_the_authoritys_file(tmp_path: Path, authority: Authority) -> None:
    credentials = join(authority, tmp_path / "authority")
    stale = authority.bundle
    authority.add_ca()
    assert not credentials.learn(stale)
    assert len(authority.known) == 2


# The gateway's own certificate


@pytest.fixture
def config(tmp_path: Path) -> Config:
    return Config(data=Data(folder=str(tmp_path / "data")), gateway=Gateway(host="0.0.0.0"))


def test_a_gateway_without_an_authority_speaks_plaintext(config: Config) -> None:
    assert open_gateway_credentials(config) is None


def test_a_gateway_finishes_what_init_began_and_renews_what_is_due(config: Config, clock: Clock) -> None:
    authority = Authority.create(config.data_folder / FOLDER)
    credentials = open_gateway_credentials(config, clock)
    assert credentials is not None
    assert {"localhost", "127.0.0.1"} <= set(credentials.names)
    serial = certify(authority, credentials, ["drive.example.org", "192.0.2.5"])
    clock.now = credentials.renew_at - 60
    again = open_gateway_credentials(config, clock)
    assert again is not None
    assert again.serial == serial
    clock.now = credentials.expires_at + 60
    renewed = open_gateway_credentials(config, clock)
    assert renewed is not None
    assert renewed.serial != serial
    assert renewed.names == ["drive.example.org", "192.0.2.5"]


def test_those_who_join_find_the_gateway_by_its_name_and_know_it(config: Config) -> None:
    authority = Authority.create(config.data_folder / FOLDER)
    credentials = Credentials(config.data_folder / FOLDER, THE_GATEWAY)
    certify(authority, credentials, ["localhost", "127.0.0.1", "drive.example.org"])
    assert reached_at(config, credentials) == "drive.example.org"
    root, name = public_certificate(config, credentials)
    assert name == THE_GATEWAY.host
    (known,) = authorities(authority.bundle)
    assert root == known.public_bytes(Encoding.DER)


def test_where_people_are_shown_another_certificate_that_one_is_known(config: Config, tmp_path: Path) -> None:
    certify(
        Authority.create(config.data_folder / FOLDER), Credentials(config.data_folder / FOLDER, THE_GATEWAY), ["x.org"]
    )
    world = Authority.create(tmp_path / "world")
    own = world.issue(Credentials(tmp_path / "own", NODE4).request(), NODE4, ["*.example.org"]).certificate
    (tmp_path / "own.crt").write_bytes(own + world.bundle)
    other = Config(data=config.data, tls=Tls(certificate_file=str(tmp_path / "own.crt")))
    root, _name = public_certificate(other, Credentials(config.data_folder / FOLDER, THE_GATEWAY))
    assert root == x509.load_pem_x509_certificate(own).public_bytes(Encoding.DER)


def test_a_certificate_that_is_due_renews_itself_while_its_role_runs(tmp_path: Path) -> None:
    authority, credentials = Authority.create(tmp_path / FOLDER, 1 / DAY_S), Credentials(tmp_path / FOLDER, THE_GATEWAY)
    serial = certify(authority, credentials, ["drive.example.org"])

    async def renewed() -> None:
        task = asyncio.create_task(keep_renewed(credentials, by_authority(authority, credentials)))
        await until(lambda: credentials.serial != serial or task.done())
        assert not task.done()
        task.cancel()

    asyncio.run(asyncio.wait_for(renewed(), 20))
    assert credentials.names == ["drive.example.org"]


def test_whatever_keeps_a_certificate_from_being_renewed_it_is_tried_again(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    authority, credentials = Authority.create(tmp_path / FOLDER, 1 / DAY_S), Credentials(tmp_path / FOLDER, THE_GATEWAY)
    certify(authority, credentials, [])
    failures = [OSError(28, "No space left on device"), ValueError("not foreseen"), AuthorityMissing()]
    tried = []

    async def renew() -> None:
        tried.append(len(tried))
        if failures:
            raise failures.pop(0)

    async def until_it_went() -> None:
        task = asyncio.create_task(keep_renewed(credentials, renew))
        await until(lambda: len(tried) >= 4 or task.done())
        assert not task.done()
        task.cancel()

    asyncio.run(asyncio.wait_for(until_it_went(), 20))
    (failure,) = (message for message in caplog.messages if "Errno 28" in message)
    assert failure.startswith("couldn't renew the certificate")
    assert failure.endswith(": OSError: [Errno 28] No space left on device")


# The record of which cluster a machine joined


def test_what_a_machine_joined_is_kept(folder: Path) -> None:
    private_files.make_folder(folder)
    assert read_joined(folder) is None
    joined = JoinRecord("c" * 32, "192.0.2.5", 50051, "192.0.2.5", 50052, {"node4": Use("code", "key")})
    write_joined(folder, joined)
    assert read_joined(folder) == joined
    (folder / "joined.json").write_text("{")
    with pytest.raises(SettingsWrong, match="damaged"):
        read_joined(folder)
