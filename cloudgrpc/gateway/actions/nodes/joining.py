"""Manage node certificates: let machines join with a code, and renew and revoke their certificates."""

from __future__ import annotations

import asyncio
import hashlib
import logging
import secrets
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.trust import key_proof
from cloudgrpc.common.trust.ca_bundle import compute_bundle_digest
from cloudgrpc.common.trust.certificate_authority import compute_csr_key_digest
from cloudgrpc.common.trust.identity import NODE, RESERVED_NODE_IDS, node_identity
from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts.anonymous_limits import build_guess_limits
from cloudgrpc.core.accounts.rate_limit import RateLimit, ceil_seconds
from cloudgrpc.core.nodes import join_code
from cloudgrpc.core.nodes.certificate_expiry import REJOIN_GRACE_US
from cloudgrpc.core.nodes.join_code import JoinCode
from cloudgrpc.core.nodes.node_registration import HOST, NODE_ID, check_capacity_limit
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.units import format_minute
from cloudgrpc.errors import (
    AuthorityMissing,
    CertificateRevoked,
    InvalidField,
    JoinCodeExpired,
    JoinCodeForOther,
    JoinCodeUnknown,
    JoinCodeUsed,
    NodeRemoved,
    PapersExpired,
    TooManyCertificates,
    TooManyTries,
)
from cloudgrpc.gateway.actions.read_cache import ReadCache
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.backups import restore_mode
from cloudgrpc.gateway.meta.nodes import certificates
from cloudgrpc.gateway.meta.nodes.certificates import NewCertificate

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.trust.certificate_authority import CertificateAuthority, SignedCertificate, TrustedCa
    from cloudgrpc.common.trust.identity import PresentedCertificate
    from cloudgrpc.core.encryption.rotation import AnySecret
    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.certificates import CertificateListing

log = logging.getLogger(__name__)

# How long a join code is valid.
CODE_LIFETIME_S = 15 * 60

CODE_ERRORS = (JoinCodeUnknown, JoinCodeExpired, JoinCodeForOther, JoinCodeUsed)
MICROS = 1_000_000

# How long the list of revoked certificates is cached.
REVOKED_CACHE_TTL_S = 1.0

# How long to assume that a certificate is on record before checking the database again.
RECORDED_CACHE_TTL_S = 60.0

RECORDED_CACHE_SIZE = 10_000
MAX_CSR_BYTES = 16 << 10
# The rate limit on new certificates per node: a burst of 20, then one an hour or six per certificate lifetime,
# whichever is more frequent. A node that renews on time only needs one every two thirds of a lifetime, plus a few more
# while the CA is being replaced.
CERTIFICATE_BURST = 20
CERTIFICATE_INTERVAL_S = 3600.0
RENEWALS_PER_LIFETIME = 6


@dataclass(frozen=True)
class JoinEndpoint:
    """The address and verification details that a machine needs to join through this gateway. Included in join codes.

    `name` is the server name in the gateway's certificate, and `root` is the certificate of the CA that issued it.
    """

    host: str
    port: int
    name: str
    # DER-encoded.
    root: bytes


@dataclass(frozen=True)
class NodeInvitation:
    code: str
    host: str
    port: int
    expires_at: int


@dataclass(frozen=True)
class IssuedCertificate:
    """A newly issued certificate and the CA bundle, both PEM-encoded."""

    certificate: bytes
    authorities: bytes


@dataclass(frozen=True)
class CertificateOverview:
    """All certificates, join codes and CAs.

    `behind` is the sorted IDs of nodes that have a valid certificate but haven't reported that they trust the current
    CAs.
    """

    found: CertificateListing
    authorities: list[TrustedCa]
    behind: list[str]


class NodeCertificates:
    """Issues and revokes node certificates.

    `authority` signs the certificates, and is None if this gateway has no CA. `get_join_endpoint` returns the current
    join endpoint, which changes with the gateway's certificate. `cluster_place` is the host and port that nodes connect
    to after joining; an empty host means the host returned by `get_join_endpoint`.
    """

    def __init__(
        self,
        database: Database,
        authority: CertificateAuthority | None,
        get_join_endpoint: Callable[[], JoinEndpoint],
        secret: AnySecret,
        *,
        cluster_place: tuple[str, int],
        tries_per_hour: int,
    ) -> None:
        self._db = database
        self._authority = authority
        self._get_join_endpoint = get_join_endpoint
        self._secret = secret
        self._cluster_place = cluster_place
        self._tries_per_hour = tries_per_hour
        # The digest of the CA bundle that each node last reported.
        self._trusted: dict[str, str] = {}
        self._revoked = ReadCache[list[str]](
            partial(database.read, certificates.list_revoked_serials), REVOKED_CACHE_TTL_S, initial=[]
        )
        # When each certificate was last confirmed to be in the database, by serial number.
        self._recorded_at: dict[str, float] = {}
        # The serial number of the last certificate that this process issued to each node.
        self._issued_serials: dict[str, str] = {}

    async def invite(self, operator: str, node_id: str, address: str = "", limit_bytes: int = 0) -> NodeInvitation:
        """Create a join code for a node.

        `address` is the HOST:PORT that the other machine uses to reach this gateway, or "" to let the gateway choose.
        `limit_bytes` is the maximum capacity that the node may offer, or 0 for no limit.

        Raises: InvalidField, AuthorityMissing.
        """
        _check_node_id(node_id)
        check_capacity_limit(limit_bytes)
        if self._authority is None:
            raise AuthorityMissing
        endpoint = await asyncio.to_thread(self._get_join_endpoint)
        host, port = _parse_address(address) if address else (endpoint.host, endpoint.port)
        secret = secrets.token_urlsafe(32)
        expires_at = await self._db.run(
            certificates.create_join_code,
            _hash_secret(secret),
            node_id,
            CODE_LIFETIME_S * MICROS,
            operator,
            limit_bytes,
        )
        cluster_id = (await self._db.read(restore_mode.get_state)).cluster_id
        cluster_address = self._cluster_place[0] or host, self._cluster_place[1]
        code = JoinCode(node_id, cluster_id, host, port, endpoint.name, endpoint.root, secret, cluster_address)
        return NodeInvitation(join_code.encode(code), host, port, expires_at)

    async def join(
        self, secret: str, node_id: str, request: bytes
    ) -> tuple[IssuedCertificate, tuple[str, int], Sequence[str]]:
        """Issue a certificate to a machine that has a node's join code.

        Return the certificate, the host and port for nodes, and the cluster's secrets.
        Raises: JoinCodeUnknown, JoinCodeExpired, JoinCodeForOther, JoinCodeUsed, TooManyTries, TooManyCertificates,
            InvalidField, AuthorityMissing.
        """
        if self._authority is None:
            raise AuthorityMissing
        _check_node_id(node_id)
        key_digest = await _hash_public_key(request)
        rules = build_guess_limits("join tries", CURRENT_PEER.get(), self._tries_per_hour)
        if wait := await self._db.read(rate_limits.get_wait_us, rules):
            raise TooManyTries(seconds=ceil_seconds(wait))
        digest = _hash_secret(secret)
        try:
            # Mark the code as used before signing anything. A crash after this point is harmless, because a machine
            # with the same key can reuse the code.
            await self._db.run(certificates.redeem_join_code, digest, node_id, key_digest)
            await self._enforce_rate_limit(node_id)
            issued = await self._issue(node_id, request)
            await self._db.run(certificates.record_joined, digest, key_digest, _to_record(issued, node_id))
        except CODE_ERRORS as error:
            log.warning("rejected a request to join as %s from %s: %s", node_id, CURRENT_PEER.get().host, error)
            await self._db.run(rate_limits.take, rules)
            raise
        log.info("%s joined from %s and was issued certificate %s", node_id, CURRENT_PEER.get().host, issued.serial)
        result = IssuedCertificate(issued.certificate, self._authority.bundle)
        return result, self._cluster_place, list(self._secret.accepted)

    async def renew(self, node_id: str, serial: str, request: bytes) -> IssuedCertificate:
        """Issue a new certificate to the node that presented the certificate with this serial number.

        Raises: CertificateRevoked, CertificateUnknown, TooManyCertificates, InvalidField, AuthorityMissing.
        """
        if self._authority is None:
            raise AuthorityMissing
        _check_node_id(node_id)
        await _hash_public_key(request)
        await self._db.read(certificates.check, serial, node_id)
        await self._enforce_rate_limit(node_id)
        issued = await self._issue(node_id, request)
        await self._db.run(certificates.record_renewed, serial, _to_record(issued, node_id))
        log.info("%s was issued a new certificate: %s", node_id, issued.serial)
        return IssuedCertificate(issued.certificate, self._authority.bundle)

    async def rejoin(self, certificate: bytes, request: bytes, signature: bytes) -> IssuedCertificate:
        """Renew a certificate that is outside its validity period, if the request is signed with its key.

        TLS rejects such a certificate.

        Raises: PapersExpired if the node needs a join code; NodeRemoved, and the errors of `renew`.
        """
        authority = self._authority
        if authority is None:
            raise AuthorityMissing
        presented = await asyncio.to_thread(key_proof.verify, certificate, request, signature, authority.bundle)
        node_id = presented.identity.name
        now_s = authority.now()
        if presented.issued_at <= now_s <= presented.expires_at:
            raise InvalidField(
                field="certificate", reason="is still valid according to the gateway's clock; check the node's clock"
            )
        if await self._db.read(certificates.is_removed, presented.serial):
            raise NodeRemoved(node_id=node_id)

        # An expired certificate can normally only be renewed within `REJOIN_GRACE_US`. That limit would protect nothing
        # for a node on the server itself, because whoever stole its key could also take the CA's key.
        has_limit = not authority.shares_folder_with(presented.identity, certificate)
        is_too_late = has_limit and (now_s - presented.expires_at) * MICROS > REJOIN_GRACE_US
        if is_too_late or not await self._db.read(certificates.is_last_used, presented.serial):
            raise PapersExpired(node_id=node_id, when=format_minute(presented.expires_at * MICROS))
        return await self.renew(node_id, presented.serial, request)

    async def revoke(self, operator: str, node_id: str) -> tuple[list[str], int]:
        """Revoke a node's certificates and join codes.

        Return the serial numbers of the certificates that were valid until now, and the number of unused codes revoked.

        Raises: CertificateUnknown.
        """
        _check_node_id(node_id)
        revoked = await self._db.run(certificates.revoke, node_id, operator)
        self._revoked.invalidate()
        log.warning("certificates for %s were revoked by %s", node_id, operator)
        return revoked

    async def list_revoked_serials(self) -> Sequence[str]:
        """Return the serial numbers of certificates that must be rejected even though they haven't expired."""
        return await self._revoked.get()

    async def refusal(self, presented: PresentedCertificate) -> CloudError | None:
        """Return the error to reject an unexpired certificate with, or None if the certificate is accepted."""
        if presented.identity.role == NODE:
            await self._record_if_unknown(presented)
        if presented.serial not in await self.list_revoked_serials():
            return None
        if presented.identity.role == NODE and await self._db.read(certificates.is_removed, presented.serial):
            return NodeRemoved(node_id=presented.identity.name)
        return CertificateRevoked(name=presented.identity.host, serial=presented.serial)

    async def _record_if_unknown(self, presented: PresentedCertificate) -> None:
        """Record a certificate if it isn't in the database, because only recorded certificates can be revoked.

        A restored backup doesn't contain any certificates that were issued after it was made.
        """
        if clock.monotonic() - self._recorded_at.get(presented.serial, -RECORDED_CACHE_TTL_S) < RECORDED_CACHE_TTL_S:
            return
        if not await self._db.read(certificates.is_known, presented.serial):
            certificate = NewCertificate(
                presented.serial,
                presented.identity.name,
                presented.authority,
                presented.issued_at * MICROS,
                presented.expires_at * MICROS,
            )
            # During a recovery, nodes connect to an empty database, or join just before it's replaced.
            was_just_issued = self._issued_serials.get(certificate.node_id) == certificate.serial
            is_expected = was_just_issued or await self._db.read(_is_database_empty)
            await self._db.run(certificates.record_if_unknown, certificate, is_expected=is_expected)
            if not is_expected:
                log.warning(
                    "%s presented a certificate that wasn't on record: %s", certificate.node_id, presented.serial
                )
        if len(self._recorded_at) >= RECORDED_CACHE_SIZE:
            self._recorded_at.clear()
        self._recorded_at[presented.serial] = clock.monotonic()

    def get_ca_update(self, node_id: str, trusted_digest: str) -> bytes:
        """Return the PEM CA bundle that a node should trust, or b"" if it already does or reported none.

        `trusted_digest` is the digest of the CA bundle that the node currently trusts, or "" if it didn't report one.
        """
        self._trusted[node_id] = trusted_digest
        if self._authority is None or not trusted_digest:
            return b""
        bundle = self._authority.bundle
        return b"" if trusted_digest == compute_bundle_digest(bundle) else bundle

    async def get_overview(self) -> CertificateOverview:
        """Return all certificates, join codes and CAs."""
        known, digest = (
            (self._authority.trusted_cas, compute_bundle_digest(self._authority.bundle))
            if self._authority
            else ([], "")
        )
        listing = await self._db.read(certificates.list_all)
        certified = {item.node_id for item in listing.certificates if listing.is_valid(item)}
        behind = sorted(item for item in certified if self._authority and self._trusted.get(item) != digest)
        return CertificateOverview(listing, known, behind)

    async def delete_expired(self) -> None:
        """Delete certificates and join codes that expired long ago."""
        await self._db.run(certificates.delete_expired)

    async def _enforce_rate_limit(self, node_id: str) -> None:
        """Count a certificate against the node's rate limit, so that a stolen node can't flood the database.

        Raises: TooManyCertificates.
        """
        assert self._authority is not None  # noqa: S101 - the callers checked it
        interval_s = min(CERTIFICATE_INTERVAL_S, self._authority.lifetime_s / RENEWALS_PER_LIFETIME)
        rule = RateLimit(certificates.rate_limit_key(node_id), int(interval_s * MICROS), CERTIFICATE_BURST)
        if wait := await self._db.run(rate_limits.take, [rule]):
            raise TooManyCertificates(node_id=node_id, seconds=ceil_seconds(wait))

    async def _issue(self, node_id: str, request: bytes) -> SignedCertificate:
        assert self._authority is not None  # noqa: S101 - the callers checked it
        issued = await asyncio.to_thread(self._authority.issue, request, node_identity(node_id))
        self._issued_serials[node_id] = issued.serial
        return issued


def _is_database_empty() -> bool:
    return restore_mode.is_awaiting_backup() or not restore_mode.describe_contents()


def _to_record(issued: SignedCertificate, node_id: str) -> NewCertificate:
    return NewCertificate(issued.serial, node_id, issued.issuer, issued.issued_at * MICROS, issued.expires_at * MICROS)


def _check_node_id(node_id: str) -> None:
    if not NODE_ID.match(node_id):
        raise InvalidField(field="node_id", reason=field_errors.BadNodeId())
    if node_id in RESERVED_NODE_IDS:
        raise InvalidField(field="node_id", reason=f"can't be {node_id}, which is reserved for the cluster's own files")


async def _hash_public_key(request: bytes) -> str:
    """Return the digest of the public key in a certificate request. Raises: InvalidField."""
    if len(request) > MAX_CSR_BYTES:
        raise InvalidField(field="csr", reason="is too long")
    return await asyncio.to_thread(compute_csr_key_digest, request)


def _parse_address(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    is_valid_port = port.isascii() and port.isdigit() and len(port) <= 9 and 1 <= int(port) <= 65535
    if not HOST.match(host) or not is_valid_port:
        raise InvalidField(field="address", reason="must be in the format HOST:PORT")
    return host, int(port)


def _hash_secret(secret: str) -> str:
    """Return an unkeyed digest, which is sufficient because the secret is long and random."""
    return hashlib.sha256(secret.encode(errors="surrogatepass")).hexdigest()
