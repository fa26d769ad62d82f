"""Test that a join code works for only one key, and that a revoked certificate stays rejected, even in a race."""

from __future__ import annotations

import asyncio
import json
import time
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.common.trust import key_proof
from cloudgrpc.common.trust.ca_bundle import compute_bundle_digest
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import Credentials
from cloudgrpc.common.trust.identity import PresentedCertificate, node_identity
from cloudgrpc.common.trust.secrets import SharedSecret
from cloudgrpc.core.nodes.certificate_expiry import CertificateOwner
from cloudgrpc.core.nodes.join_code import JoinCode, decode
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.errors import (
    AuthorityMissing,
    CertificateRevoked,
    CertificateUnknown,
    InvalidField,
    JoinCodeExpired,
    JoinCodeForOther,
    JoinCodeUnknown,
    JoinCodeUsed,
    PapersExpired,
    TooManyCertificates,
    TooManyTries,
)
from cloudgrpc.gateway.actions.nodes.certificate_expiry import CertificateExpiry
from cloudgrpc.gateway.actions.nodes.joining import CERTIFICATE_BURST, CODE_LIFETIME_S, JoinEndpoint, NodeCertificates
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.nodes import certificates, node_admin
from cloudgrpc.gateway.meta.nodes.certificates import NewCertificate
from cloudgrpc.gateway.meta.nodes.models import Certificate, Invite
from support.clusters.certificates import identity_from_pem, serial_from_pem
from support.metadata.meta_database import HOUR, INVALID_IDS

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from pathlib import Path

    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

DAY = 24 * HOUR
CODE, KEY, OTHER_KEY = "the digest of a code", "the digest of a key", "the digest of another key"
TRIES = 4


def new_certificate(meta: Meta, serial: str, node_id: str = "node4", life_us: int = 90 * DAY) -> NewCertificate:
    timestamp = meta.run(now)
    return NewCertificate(serial, node_id, "0a1b2c3d", timestamp, timestamp + life_us)


def invite(meta: Meta, digest: str = CODE, node_id: str = "node4") -> int:
    return meta.run(certificates.create_join_code, digest, node_id, HOUR, "bob")


def join(meta: Meta, serial: str, node_id: str = "node4", digest: str = CODE, key: str = KEY) -> None:
    meta.run(certificates.record_joined, digest, key, new_certificate(meta, serial, node_id))


def event_details(meta: Meta, kind: str) -> list[dict[str, Any]]:
    return [json.loads(raw) for (raw,) in meta.rows(f"SELECT details FROM event WHERE kind = '{kind}'")]


# Join codes


def test_join_code_is_bound_to_first_key_which_can_retry(database: Meta) -> None:
    invite(database)
    for _ in range(3):
        database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    with pytest.raises(JoinCodeUsed):
        database.run(certificates.redeem_join_code, CODE, "node4", OTHER_KEY)
    database.run(certificates.redeem_join_code, CODE, "node4", KEY)


@pytest.mark.both_databases
def test_concurrent_use_of_join_code_succeeds_for_only_one_key(database: Meta) -> None:
    invite(database)
    results = database.race(
        [partial(certificates.redeem_join_code, CODE, "node4", f"key {number}") for number in range(8)]
    )
    assert [type(result) for result in results].count(type(None)) == 1
    assert [type(result) for result in results].count(JoinCodeUsed) == 7


def test_unknown_mismatched_and_expired_join_codes_raise_specific_errors(database: Meta) -> None:
    invite(database)
    with pytest.raises(JoinCodeUnknown):
        database.run(certificates.redeem_join_code, "another code", "node4", KEY)
    with pytest.raises(JoinCodeForOther, match="node5"):
        database.run(certificates.redeem_join_code, CODE, "node5", KEY)
    database.age("invite", "expires_at", HOUR + 1)
    with pytest.raises(JoinCodeExpired, match="has expired"):
        database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    assert database.rows("SELECT used_by FROM invite") == [("",)]


def test_used_join_code_still_expires(database: Meta) -> None:
    invite(database)
    database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    database.age("invite", "expires_at", HOUR + 1)
    with pytest.raises(JoinCodeExpired):
        database.run(certificates.redeem_join_code, CODE, "node4", KEY)


def test_join_code_is_listed_with_creator_until_used(database: Meta) -> None:
    until = invite(database)
    (waiting,) = database.run(certificates.list_all).invites
    assert (waiting.node_id, waiting.created_by, waiting.expires_at) == ("node4", "bob", until)
    assert event_details(database, "node.invited") == [{"by": "operator", "operator": "bob"}]
    database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    assert database.run(certificates.list_all).invites == []


# Certificates


def test_issued_certificates_are_listed_and_logged_as_events(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    database.run(certificates.record_renewed, "a1", new_certificate(database, "b2"))
    listing = database.run(certificates.list_all)
    assert [(cert.serial, cert.node_id, listing.is_valid(cert)) for cert in listing.certificates] == [
        ("a1", "node4", True),
        ("b2", "node4", True),
    ]
    assert sorted(event["serial"] for event in event_details(database, "certificate.issued")) == ["a1", "b2"]
    database.age("certificate", "expires_at", 91 * DAY)
    listing = database.run(certificates.list_all)
    assert not any(listing.is_valid(cert) for cert in listing.certificates)


def test_revoked_node_cannot_renew_or_join_with_old_code(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    invite(database, "unused", "node4")
    invite(database, "of another", "node5")
    join(database, "c3", "node5", "of another")
    assert database.run(certificates.revoke, "node4", "bob") == (["a1"], 1)
    assert database.run(certificates.list_revoked_serials) == ["a1"]
    with pytest.raises(CertificateRevoked):
        database.run(certificates.record_renewed, "a1", new_certificate(database, "b2"))
    for code in (CODE, "unused"):
        with pytest.raises(JoinCodeUnknown):
            join(database, "d4", digest=code)
    database.run(certificates.record_renewed, "c3", new_certificate(database, "e5", "node5"))
    (event,) = event_details(database, "certificate.revoked")
    assert event == {"by": "operator", "operator": "bob", "serials": ["a1"]}
    with pytest.raises(CertificateUnknown):
        database.run(certificates.revoke, "node4", "bob")
    assert database.events("certificate.revoked") == 1


def test_revoking_certificate_takes_node_offline_immediately(database: Meta) -> None:
    for node_id in ("node4", "node5"):
        database.add_node(node_id)
    invite(database, "a code alone", "node5")
    database.run(certificates.revoke, "node5", "bob")
    invite(database)
    join(database, "a1")
    database.run(certificates.revoke, "node4", "bob")
    rows = database.rows(
        "SELECT node_id, is_online, offline_since_at IS NULL FROM node WHERE substr(node_id, 1, 4) = 'node'"
    )
    assert sorted((node_id, bool(online), bool(null)) for node_id, online, null in rows) == [
        ("node4", False, False),
        ("node5", True, True),
    ]
    assert database.events("node.offline") == 1


def test_removing_node_revokes_certificate_atomically_and_marks_it_removed(database: Meta) -> None:
    database.add_node("node4")
    invite(database)
    join(database, "a1")
    invite(database, "unused", "node4")
    database.run(node_admin.remove, "node4", "bob", is_lost=False)
    assert database.run(certificates.list_revoked_serials) == ["a1"]
    assert database.run(certificates.is_removed, "a1")
    with pytest.raises(CertificateRevoked):
        database.run(certificates.record_renewed, "a1", new_certificate(database, "b2"))
    with pytest.raises(JoinCodeUnknown):
        join(database, "b2", digest="unused", key=OTHER_KEY)
    (event,) = event_details(database, "node.removed")
    assert event["serials"] == ["a1"]
    # A new node with the same name gets a new certificate. Revoking that certificate doesn't mark it as belonging to a
    # removed node.
    invite(database, "another code")
    join(database, "c3", digest="another code")
    database.run(certificates.revoke, "node4", "bob")
    assert not database.run(certificates.is_removed, "c3")


def test_revoked_certificate_stays_listed_after_expiry_to_allow_for_clock_skew(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    database.run(certificates.revoke, "node4", "bob")
    database.age("certificate", "expires_at", 90 * DAY + HOUR)
    assert database.run(certificates.list_revoked_serials) == ["a1"]
    database.age("certificate", "expires_at", DAY)
    assert database.run(certificates.list_revoked_serials) == []


def test_revoked_node_can_be_invited_again(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    database.run(certificates.revoke, "node4", "bob")
    invite(database, "another code")
    join(database, "b2", digest="another code")
    assert database.run(certificates.list_revoked_serials) == ["a1"]
    database.run(certificates.check, "b2", "node4")


def test_join_fails_if_code_is_revoked_during_signing(database: Meta) -> None:
    invite(database)
    database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    assert database.run(certificates.revoke, "node4", "bob") == ([], 0)
    with pytest.raises(JoinCodeUnknown):
        join(database, "a1")
    assert database.run(Certificate.select().count) == 0


@pytest.mark.both_databases
def test_concurrent_revocation_and_renewal_leave_no_valid_certificate(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    renewals = [
        partial(certificates.record_renewed, "a1", new_certificate(database, f"b{number}")) for number in range(6)
    ]
    results = database.race([*renewals[:3], partial(certificates.revoke, "node4", "bob"), *renewals[3:]])
    assert all(result is None or isinstance(result, (CertificateRevoked, tuple)) for result in results), results
    listing = database.run(certificates.list_all)
    assert listing.certificates
    assert not any(listing.is_valid(cert) for cert in listing.certificates)


@pytest.mark.both_databases
def test_concurrent_revocation_and_join_leave_no_valid_certificate(database: Meta) -> None:
    invite(database)
    database.run(certificates.redeem_join_code, CODE, "node4", KEY)
    joins = [
        partial(certificates.record_joined, CODE, KEY, new_certificate(database, f"a{number}")) for number in range(6)
    ]
    results = database.race([*joins[:3], partial(certificates.revoke, "node4", "bob"), *joins[3:]])
    assert all(result is None or isinstance(result, (JoinCodeUnknown, tuple)) for result in results), results
    listing = database.run(certificates.list_all)
    assert not any(listing.is_valid(cert) for cert in listing.certificates)


@pytest.mark.parametrize("serial", ["unknown", "c3"])
def test_node_can_only_renew_its_own_certificate(database: Meta, serial: str) -> None:
    invite(database)
    join(database, "a1")
    invite(database, "of another", "node5")
    join(database, "c3", "node5", "of another")
    with pytest.raises(CertificateUnknown):
        database.run(certificates.record_renewed, serial, new_certificate(database, "b2"))


def test_sweep_deletes_long_expired_certificates_and_invites(database: Meta) -> None:
    invite(database)
    join(database, "a1")
    invite(database, "unused")
    database.run(certificates.revoke, "node4", "bob")
    invite(database, "unused")
    database.run(certificates.delete_expired)
    assert database.run(Certificate.select().count) == database.run(Invite.select().count) == 1
    database.age("certificate", "expires_at", 90 * DAY + certificates.RETENTION_US)
    database.age("invite", "expires_at", HOUR + certificates.RETENTION_US)
    database.run(certificates.delete_expired)
    assert database.run(Certificate.select().count) == database.run(Invite.select().count) == 0


# Joining through the gateway


class NodeJoinHarness:
    """The part of a gateway that lets nodes join. `run` runs a request as if it came from the given host."""

    def __init__(self, meta: Meta, folder: Path, *, has_authority: bool = True) -> None:
        meta.run(schema.cluster_id)
        self.meta = meta
        self.folder = folder
        self.days_ahead = 0
        self.authority = CertificateAuthority.create(folder / "authority", clock=self._now) if has_authority else None
        self.joining = NodeCertificates(
            meta.database,
            self.authority,
            lambda: JoinEndpoint("192.0.2.1", 50051, "gateway.gateway.cloudgrpc", b"a root"),
            SharedSecret.from_values("the secret of now", "the secret of before"),
            cluster_place=("", 50052),
            tries_per_hour=TRIES,
        )

    def _now(self) -> float:
        return time.time() + self.days_ahead * 86400

    def run(self, coroutine: Coroutine[Any, Any, Any], host: str = "192.0.2.9") -> Any:
        async def call() -> Any:
            CURRENT_PEER.set(PeerInfo("", host, "a test"))
            return await coroutine

        return asyncio.run(call())

    def invite(self, node_id: str = "node4", address: str = "") -> JoinCode:
        return decode(self.run(self.joining.invite("bob", node_id, address)).code)

    def credentials(self, name: str = "node4") -> Credentials:
        return Credentials(self.folder / name, node_identity(name))

    def join(self, code: JoinCode, credentials: Credentials, host: str = "192.0.2.9", secret: str = "") -> Any:
        return self.run(
            self.joining.join(secret or code.secret, credentials.identity.name, credentials.create_csr()), host
        )


@pytest.fixture
def office(database: Meta, tmp_path: Path) -> NodeJoinHarness:
    return NodeJoinHarness(database, tmp_path)


def test_join_returns_certificate_endpoint_and_cluster_secrets(office: NodeJoinHarness) -> None:
    code, credentials = office.invite(), office.credentials()
    assert (code.host, code.port, code.node_id, code.root) == ("192.0.2.1", 50051, "node4", b"a root")
    issued, endpoint, secrets = office.join(code, credentials)
    assert endpoint == ("", 50052)
    assert secrets == ["the secret of now", "the secret of before"]
    credentials.accept(issued.certificate, issued.authorities)
    assert identity_from_pem(credentials.tls.certificate) == node_identity("node4")
    office.meta.run(certificates.check, credentials.serial, "node4")


def test_join_can_be_retried_only_with_same_key(office: NodeJoinHarness) -> None:
    code, credentials = office.invite(), office.credentials()
    first, second = office.join(code, credentials)[0], office.join(code, credentials)[0]
    thief = Credentials(office.folder / "thief", node_identity("node4"))
    with pytest.raises(JoinCodeUsed):
        office.join(code, thief)
    credentials.accept(second.certificate, second.authorities)
    assert serial_from_pem(first.certificate) != credentials.serial
    assert office.meta.run(Certificate.select().count) == 2  # both are recorded, so that both can be revoked


def test_join_code_secret_is_not_stored_in_database(office: NodeJoinHarness) -> None:
    code = office.invite()
    office.join(code, office.credentials())
    assert code.secret not in str(office.meta.digest())


def test_join_code_uses_validated_address_given_by_admin(office: NodeJoinHarness) -> None:
    code = office.invite(address="drive.example.org:7000")
    assert (code.host, code.port) == ("drive.example.org", 7000)
    for address in ("x", "x:", ":7", "x:0", "x:65536", "a b:7", "x:7x", "\0:7", "x:" + "9" * 5000):
        with pytest.raises(InvalidField, match="address"):
            office.invite(address=address)


def test_invite_rejects_zero_padded_port_out_of_range(office: NodeJoinHarness) -> None:
    with pytest.raises(InvalidField, match="address"):
        office.invite(address="x:00000000199999")


@pytest.mark.parametrize("node_id", [*INVALID_IDS[2:], "", "-a", "Node4", "node4.node"])
def test_invalid_node_ids_are_rejected(office: NodeJoinHarness, node_id: str) -> None:
    for coroutine in (
        office.joining.invite("bob", node_id),
        office.joining.revoke("bob", node_id),
        office.joining.join("secret", node_id, office.credentials().create_csr()),
        office.joining.renew(node_id, "a1", office.credentials().create_csr()),
    ):
        with pytest.raises(InvalidField, match="node_id"):
            office.run(coroutine)


def test_wrong_join_codes_are_rate_limited_per_host(office: NodeJoinHarness) -> None:
    code, credentials = office.invite(), office.credentials()
    for _ in range(TRIES):
        with pytest.raises(JoinCodeUnknown):
            office.join(code, credentials, secret="a guess")
    with pytest.raises(TooManyTries):
        office.join(code, credentials)
    assert office.join(code, credentials, host="192.0.2.10")


def test_invalid_csr_does_not_consume_join_code(office: NodeJoinHarness) -> None:
    code = office.invite()
    for request in (b"", b"nonsense", b"x" * 100_000):
        with pytest.raises(InvalidField, match="csr"):
            office.run(office.joining.join(code.secret, "node4", request))
    assert office.join(code, office.credentials())


def test_node_renews_with_new_key_until_revoked(office: NodeJoinHarness) -> None:
    credentials = office.credentials()
    issued, _, _ = office.join(office.invite(), credentials)
    credentials.accept(issued.certificate, issued.authorities)
    before = credentials.tls
    renewed = office.run(office.joining.renew("node4", credentials.serial, credentials.create_csr()))
    credentials.accept(renewed.certificate, renewed.authorities)
    assert credentials.tls.key != before.key
    assert len(office.run(office.joining.revoke("bob", "node4"))[0]) == 2
    assert set(office.run(office.joining.list_revoked_serials())) == {
        credentials.serial,
        serial_from_pem(before.certificate),
    }
    with pytest.raises(CertificateRevoked):
        office.run(office.joining.renew("node4", credentials.serial, credentials.create_csr()))


def test_new_ca_is_sent_to_nodes_and_outdated_nodes_are_listed(office: NodeJoinHarness) -> None:
    credentials = office.credentials()
    issued, _, _ = office.join(office.invite(), credentials)
    credentials.accept(issued.certificate, issued.authorities)
    assert office.authority is not None
    assert office.joining.get_ca_update("node4", compute_bundle_digest(credentials.bundle)) == b""
    assert office.run(office.joining.get_overview()).behind == []
    office.authority.add_ca()
    assert office.run(office.joining.get_overview()).behind == ["node4"]
    assert credentials.update_bundle(office.joining.get_ca_update("node4", compute_bundle_digest(credentials.bundle)))
    assert office.run(office.joining.get_overview()).behind == ["node4"]  # the node hasn't reported the new CAs yet
    assert office.joining.get_ca_update("node4", compute_bundle_digest(credentials.bundle)) == b""
    assert office.run(office.joining.get_overview()).behind == []
    assert office.joining.get_ca_update("node9", "") == b""  # a node that does not use TLS


def test_invite_join_and_renew_require_certificate_authority(database: Meta, tmp_path: Path) -> None:
    office = NodeJoinHarness(database, tmp_path, has_authority=False)
    request = office.credentials().create_csr()
    for coroutine in (
        office.joining.invite("bob", "node4"),
        office.joining.join("secret", "node4", request),
        office.joining.renew("node4", "a1", request),
    ):
        with pytest.raises(AuthorityMissing):
            office.run(coroutine)
    assert office.run(office.joining.get_overview()).authorities == []
    assert office.joining.get_ca_update("node4", "something") == b""


def test_join_code_expires_after_15_minutes(office: NodeJoinHarness) -> None:
    code = office.invite()
    office.meta.age("invite", "expires_at", (CODE_LIFETIME_S - 30) * 1_000_000)
    office.join(code, office.credentials())
    office.meta.age("invite", "expires_at", 60 * 1_000_000)
    with pytest.raises(JoinCodeExpired, match="15 minutes"):
        office.join(code, office.credentials())


@pytest.mark.parametrize("node_id", ["ca", "gateway"])
def test_invite_rejects_node_ids_reserved_for_cluster_credentials(office: NodeJoinHarness, node_id: str) -> None:
    with pytest.raises(InvalidField, match="own files"):
        office.invite(node_id)


@pytest.mark.lengthy
def test_certificate_limit_is_per_node_and_does_not_block_replacement(office: NodeJoinHarness) -> None:
    for node_id in ("node4", "node5"):
        credentials = office.credentials(node_id)
        issued = office.join(office.invite(node_id), credentials)[0]
        credentials.accept(issued.certificate, issued.authorities)
        request = credentials.create_csr()
        for _ in range(CERTIFICATE_BURST - 1):
            office.run(office.joining.renew(node_id, credentials.serial, request))
        with pytest.raises(TooManyCertificates, match=node_id):
            office.run(office.joining.renew(node_id, credentials.serial, request))
    assert office.meta.run(Certificate.select().count) == 2 * CERTIFICATE_BURST
    # Reaching the certificate limit doesn't stop a replacement for the stolen node from joining.
    office.run(office.joining.revoke("bob", "node4"))
    assert office.join(office.invite("node4"), office.credentials("node4"))[0].certificate


def test_certificate_issued_after_backup_is_recorded_when_presented_and_revocable(office: NodeJoinHarness) -> None:
    office.meta.enroll()
    timestamp = office.meta.run(now) // 1_000_000
    presented = PresentedCertificate(node_identity("node4"), "a1", "0a1b2c3d", timestamp, timestamp + 86400)
    for _ in range(2):
        assert office.run(office.joining.refusal(presented)) is None
    (listed,) = office.meta.run(certificates.list_all).certificates
    assert (listed.node_id, listed.serial, listed.authority) == ("node4", "a1", "0a1b2c3d")
    assert office.meta.events("certificate.found") == 1
    assert office.run(office.joining.revoke("bob", "node4")) == (["a1"], 0)
    assert isinstance(office.run(office.joining.refusal(presented)), CertificateRevoked)


def test_unrenewed_certificate_is_reported_once(database: Meta) -> None:
    for node_id in ("node4", "node5"):
        database.add_node(node_id)
        invite(database, f"code of {node_id}", node_id)
        join(database, f"a of {node_id}", node_id, f"code of {node_id}")
    expiry = CertificateExpiry(database.database, list)
    assert asyncio.run(expiry.list_expiring()) == []
    database.age("certificate", "expires_at", 73 * DAY)
    database.age("certificate", "issued_at", 73 * DAY)
    database.run(certificates.record_renewed, "a of node5", new_certificate(database, "b", "node5"))
    for _ in range(2):
        (expiring,) = asyncio.run(expiry.list_expiring())
        assert (expiring.whose, expiring.name) == (CertificateOwner.NODE, "node4")
        asyncio.run(expiry.record_warnings())
    assert database.events("certificate.unrenewed") == 1
    assert asyncio.run(CertificateExpiry(database.database, None).list_expiring()) == []  # ignored without TLS
    database.set_offline("node4")  # offline nodes are already reported separately
    assert asyncio.run(expiry.list_expiring()) == []


def join_node(office: NodeJoinHarness, name: str = "node4") -> Credentials:
    credentials = office.credentials(name)
    issued, _, _ = office.join(office.invite(name), credentials)
    credentials.accept(issued.certificate, issued.authorities)
    return credentials


def rejoin(office: NodeJoinHarness, node: Credentials, signer: Credentials | None = None) -> Any:
    request = node.create_csr()
    signature = key_proof.sign((signer or node).tls.key, request)
    return office.run(office.joining.rejoin(node.tls.certificate, request, signature))


def test_expired_certificate_only_renews_with_its_key_and_our_ca(office: NodeJoinHarness, tmp_path: Path) -> None:
    node, neighbour = join_node(office), join_node(office, "node5")
    stranger = join_node(NodeJoinHarness(office.meta, tmp_path / "another CA"))
    office.days_ahead = 100
    with pytest.raises(InvalidField, match="certificate's key"):
        rejoin(office, node, signer=neighbour)
    with pytest.raises(InvalidField, match="any node in this cluster"):
        rejoin(office, stranger)
    assert identity_from_pem(rejoin(office, node).certificate) == node_identity("node4")


def test_expired_certificate_does_not_renew_if_too_old_replaced_or_revoked(office: NodeJoinHarness) -> None:
    node, revoked = join_node(office), join_node(office, "node5")
    office.days_ahead = 500
    with pytest.raises(PapersExpired):
        rejoin(office, node)

    office.days_ahead = 100
    rejoin(office, node)
    office.meta.add_node("node4")
    office.meta.sql(f"UPDATE node SET last_heartbeat_at = {office.meta.run(now) + 100 * DAY}")
    with pytest.raises(PapersExpired):
        rejoin(office, node)

    office.run(office.joining.revoke("bob", "node5"))
    with pytest.raises(CertificateRevoked):
        rejoin(office, revoked)
