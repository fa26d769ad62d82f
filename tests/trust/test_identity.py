"""Tests for reading the holder's identity from a certificate, which must have exactly one cluster DNS name."""

from __future__ import annotations

import datetime as dt
import ipaddress

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from cloudgrpc.common.trust.certificate_authority import to_general_name
from cloudgrpc.common.trust.identity import GATEWAY, GATEWAY_IDENTITY, NODE, CertificateIdentity, node_identity
from cloudgrpc.core.nodes.node_registration import NODE_ID
from cloudgrpc.errors import InvalidField
from support.clusters.certificates import identity_from_pem, serial_from_pem

pytestmark = pytest.mark.quick

KEY = ec.generate_private_key(ec.SECP256R1())
SERIAL = 0xABCDEF


def make_certificate(*names: str, subject: str = "", address: str = "") -> bytes:
    """Create a certificate with only the given names.

    If `names` and `address` are both empty, it has no subject alternative name extension.
    """
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)] if subject else [])
    alt_names: list[x509.GeneralName] = [x509.DNSName(hostname) for hostname in names]
    if address:
        alt_names.append(x509.IPAddress(ipaddress.ip_address(address)))
    builder = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(KEY.public_key())
        .serial_number(SERIAL)
        .not_valid_before(dt.datetime(2026, 1, 1, tzinfo=dt.UTC))
        .not_valid_after(dt.datetime(2027, 1, 1, tzinfo=dt.UTC))
    )
    if alt_names:
        builder = builder.add_extension(x509.SubjectAlternativeName(alt_names), critical=False)
    return builder.sign(KEY, SHA256()).public_bytes(Encoding.PEM)


def test_identity_hostnames_have_expected_format() -> None:
    assert node_identity("node4").host == "node4.node.cloudgrpc"
    assert GATEWAY_IDENTITY.host == "gateway.gateway.cloudgrpc"


@pytest.mark.parametrize(
    "identity", [GATEWAY_IDENTITY, node_identity("node4"), node_identity("gateway"), CertificateIdentity(NODE, "a-")]
)
def test_identity_round_trips_through_certificate(identity: CertificateIdentity) -> None:
    assert identity_from_pem(make_certificate("drive.example.org", identity.host, address="192.0.2.5")) == identity


@pytest.mark.parametrize(
    "names",
    [
        [],
        ["drive.example.org"],
        ["node4.node.cloudgrpc.example.org"],
        ["x.node4.node.cloudgrpc"],
        ["node4.nodes.cloudgrpc"],
        ["node4.gateway"],
        ["*.node.cloudgrpc"],
        ["-node4.node.cloudgrpc"],
        ["NODE4.node.cloudgrpc"],
        [".node.cloudgrpc"],
        ["node4.node.cloudgrpc."],
        ["node4.node.cloudgrpc", "node5.node.cloudgrpc"],
        ["node4.node.cloudgrpc", "gateway.gateway.cloudgrpc"],
        ["node4.node.cloudgrpc", "node4.node.cloudgrpc"],
    ],
)
def test_malformed_or_multiple_cluster_names_give_no_identity(names: list[str]) -> None:
    assert identity_from_pem(make_certificate(*names, subject="node4.node.cloudgrpc")) is None


def test_serial_is_formatted_as_lowercase_hex() -> None:
    assert serial_from_pem(make_certificate("a.node.cloudgrpc")) == "abcdef"


def test_longest_node_id_fits_in_certificate_name() -> None:
    longest = "n" + "4" * 62
    assert NODE_ID.match(longest)
    assert identity_from_pem(make_certificate(node_identity(longest).host)) == CertificateIdentity(NODE, longest)
    assert {GATEWAY, NODE} == {"gateway", "node"}


@pytest.mark.parametrize("told", [f"{'a' * 60}.example.org:50051", "a" * 64, f"{'a.' * 120}!", "-a.b", "a..b", "*"])
def test_invalid_hostname_is_rejected_immediately(told: str) -> None:
    with pytest.raises(InvalidField, match="isn't a valid hostname"):
        to_general_name(told)


@pytest.mark.parametrize(
    "told", ["drive", "drive.example.org", "Drive.Example.org.", "*.example.org", "a_b.c-d", "a" * 63]
)
def test_hostnames_are_normalised_to_lowercase(told: str) -> None:
    assert to_general_name(told) == x509.DNSName(told.lower().rstrip("."))
