"""Store node join codes and the node certificates signed by the cluster's certificate authority (CA)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from peewee import ColumnBase, ModelDelete, ModelSelect, fn

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.clock import TOLERANCE_US
from cloudgrpc.core.monitoring.admin_warnings import from_certificate_expiry
from cloudgrpc.core.nodes.certificate_expiry import (
    REJOIN_GRACE_US,
    CertificateOwner,
    ExpiringCertificate,
    is_expiring_soon,
)
from cloudgrpc.errors import (
    CertificateRevoked,
    CertificateUnknown,
    JoinCodeExpired,
    JoinCodeForOther,
    JoinCodeUnknown,
    JoinCodeUsed,
)
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.backups import revocations
from cloudgrpc.gateway.meta.clock import uptime
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now, rows
from cloudgrpc.gateway.meta.events import events
from cloudgrpc.gateway.meta.events.models import Event
from cloudgrpc.gateway.meta.nodes.models import Certificate, Invite, Node, RemovedNode

# How long revoked certificates and join codes are kept for listings after they expire.
RETENTION_US = 30 * 86400 * 1_000_000

# A machine whose clock is up to a day behind may still accept expired certificates.
MAX_CLOCK_LAG_US = 86400 * 1_000_000

# The grace period for nodes to renew their certificates after server downtime.
RENEWAL_GRACE_US = 600 * 1_000_000


@dataclass(frozen=True)
class NewCertificate:
    """A signed certificate. Times are in microseconds since the Unix epoch, by the signing machine's clock."""

    serial: str
    node_id: str
    authority: str
    issued_at: int
    expires_at: int


# Joining


def create_join_code(digest: str, node_id: str, lifetime_us: int, operator: str, limit_bytes: int = 0) -> int:
    """Store a node's join code under the digest of its secret, and return its expiry time.

    The code is valid for `lifetime_us`. `limit_bytes` becomes the node's capacity limit when it registers (0 means no
    limit).
    """
    now_us = now()
    Invite.insert(
        digest=digest,
        node_id=node_id,
        created_by=operator,
        created_at=now_us,
        expires_at=now_us + lifetime_us,
        limit_bytes=limit_bytes,
    ).execute()
    events.record(kinds.NodeInvited(node_id=node_id), operator=operator)
    return now_us + lifetime_us


def redeem_join_code(digest: str, node_id: str, key_digest: str) -> None:
    """Mark a join code as used by the machine with this key, which can retry if the response is lost.

    Raises: JoinCodeUnknown, JoinCodeExpired, JoinCodeForOther, JoinCodeUsed.
    """
    updated = (
        Invite.update(used_by=key_digest)
        .where(
            (Invite.digest == digest)
            & (Invite.node_id == node_id)
            & (Invite.used_by << ["", key_digest])
            & (Invite.expires_at > now())
        )
        .execute()
    )
    if not updated:
        _raise_join_code_error(digest, node_id, key_digest)


def record_joined(digest: str, key_digest: str, certificate: NewCertificate) -> None:
    """Record a new node's certificate. Call this before sending the certificate to the node.

    Raises: the same errors as `redeem_join_code`, if the join code was revoked or has expired in the meantime.
    """
    redeem_join_code(digest, certificate.node_id, key_digest)
    _record(certificate, kinds.CertificateIssued)


def record_renewed(old_serial: str, certificate: NewCertificate) -> None:
    """Record a renewed certificate.

    Raises: CertificateRevoked, CertificateUnknown for the old certificate.
    """
    # The lock ensures that a concurrent revocation either happens first and is detected here, or also revokes the new
    # certificate.
    list(locked(Certificate.select().where(Certificate.serial == old_serial)))
    check(old_serial, certificate.node_id)
    _record(certificate, kinds.CertificateRenewed)


def is_known(serial: str) -> bool:
    return Certificate.select().where(Certificate.serial == serial).exists()


def is_revoked(serial: str) -> bool:
    return Certificate.select().where(Certificate.serial == serial, Certificate.revoked_at.is_null(False)).exists()


def is_last_used(serial: str) -> bool:
    """Return whether a certificate is on record and its node hasn't used a newer one since it expired.

    It isn't enough that a newer certificate exists, because the response that carried it may have been lost.
    """
    was_heard_later = Node.select().where(
        Node.node_id == Certificate.node_id, Node.last_heartbeat_at > Certificate.expires_at + TOLERANCE_US
    )
    is_replaced = _has_successor() & fn.EXISTS(was_heard_later)
    return Certificate.select().where(Certificate.serial == serial, ~is_replaced).exists()


def _has_successor() -> ColumnBase:
    later = Certificate.alias()
    return fn.EXISTS(
        later.select().where(later.node_id == Certificate.node_id, later.issued_at > Certificate.issued_at)
    )


def record_if_unknown(certificate: NewCertificate, *, is_expected: bool = False) -> None:
    """Record a presented certificate that isn't in the database. Admins are warned unless it `is_expected`."""
    if is_known(certificate.serial):
        return
    _record(certificate, kinds.CertificateIssued if is_expected else kinds.CertificateFound)


def check(serial: str, node_id: str) -> None:
    """Check that a certificate belongs to the node and hasn't been revoked.

    The caller must already have checked its validity period.

    Raises: CertificateRevoked, CertificateUnknown.
    """
    row = Certificate.get_or_none(Certificate.serial == serial)
    if row is None or row.node_id != node_id:
        raise CertificateUnknown(node_id=node_id)
    if row.revoked_at is not None:
        raise CertificateRevoked(name=node_id, serial=serial)


def _insert(certificate: NewCertificate) -> None:
    row = Certificate.insert(
        serial=certificate.serial,
        node_id=certificate.node_id,
        authority=certificate.authority,
        issued_at=certificate.issued_at,
        expires_at=certificate.expires_at,
    )
    # Another gateway may have recorded the certificate already.
    row.on_conflict_ignore().execute()


def _record(certificate: NewCertificate, kind: type[kinds.CertificateIssued]) -> None:
    _insert(certificate)
    events.record(kind(node_id=certificate.node_id, serial=certificate.serial, authority=certificate.authority))


def _raise_join_code_error(digest: str, node_id: str, key_digest: str) -> None:
    """Raise the error that explains why a join code can't be used."""
    row = Invite.get_or_none(Invite.digest == digest)
    if row is None:
        raise JoinCodeUnknown
    if row.node_id != node_id:
        raise JoinCodeForOther(node_id=node_id)
    # Check this before reporting expiry, because use by another machine is more serious.
    if row.used_by not in {"", key_digest}:
        raise JoinCodeUsed(node_id=node_id)
    raise JoinCodeExpired(node_id=node_id)


# Revoking


def revoke(node_id: str, operator: str) -> tuple[list[str], int]:
    """Revoke the node's certificates and join codes.

    Return the serial numbers of the certificates that were valid until now, and the number of unused join codes.
    Raises: CertificateUnknown if there is nothing to revoke.
    """
    now_us = now()
    # Lock the node first, to match the lock order in `node_admin.remove`.
    list(locked(Node.select().where(Node.node_id == node_id)))
    serials, codes = revoke_credentials(node_id, now_us)
    if not serials and not codes:
        raise CertificateUnknown(node_id=node_id)
    events.record(kinds.CertificatesRevoked(node_id=node_id, serials=serials), operator=operator)
    if serials:
        _mark_offline(node_id, now_us)
    # `codes` contains the digest of the key that used each join code, or "" if the code is unused.
    return serials, codes.count("")


def revoke_credentials(node_id: str, moment: int) -> tuple[list[str], list[str]]:
    """Revoke the node's certificates and join codes as of the given time.

    Return two lists: the serial numbers of the certificates that were valid until now, and for each valid join code,
    the digest of the key that used it ("" if unused).
    """
    valid_invites = Invite.select().where((Invite.node_id == node_id) & (Invite.expires_at > moment))
    codes = [row.used_by for row in valid_invites]
    # Delete used codes too, so that a concurrent join either fails or completes before this function continues.
    Invite.delete().where(Invite.node_id == node_id).execute()
    belongs_to_node = Certificate.node_id == node_id
    # Taking this lock waits for any concurrent renewal to finish.
    list(locked(Certificate.select().where(belongs_to_node)))
    # Reset the rate limit, so that the owner isn't delayed if a thief has used it up.
    rate_limits.reset(rate_limit_key(node_id))
    Certificate.update(revoked_at=moment).where(belongs_to_node & Certificate.revoked_at.is_null()).execute()
    revoked = (
        Certificate.select().where(belongs_to_node & (Certificate.revoked_at == moment)).order_by(Certificate.issued_at)
    )
    serials = [row.serial for row in revoked]
    for serial in serials:
        revocations.record(RevocationKind.CERTIFICATE, serial)
    unexpired = [row.serial for row in revoked if row.expires_at > moment]
    # Even if all its certificates have expired, the node could still have rejoined with the last one.
    return unexpired or serials[-1:], codes


def rate_limit_key(node_id: str) -> str:
    """Return the name of the rate limit on issuing certificates to a node."""
    return f"certificates of {node_id}"


def is_removed(serial: str) -> bool:
    """Return whether a certificate was revoked because its node was removed, and the node hasn't been readmitted.

    In that case, its `revoked_at` equals the node's `removed_at`.
    """
    query = Certificate.select().join(
        RemovedNode,
        on=(RemovedNode.node_id == Certificate.node_id) & (RemovedNode.removed_at == Certificate.revoked_at),
    )
    return query.where(Certificate.serial == serial, ~RemovedNode.is_readmitted).exists()


def _mark_offline(node_id: str, moment: int) -> None:
    """Mark a node offline without waiting for missed heartbeats, so that it gets no more chunks."""
    # If the node stayed marked as unreachable, a probe response would bring it back online.
    Node.update(is_unreachable=False).where(Node.node_id == node_id).execute()
    query = Node.update(is_online=False, offline_since_at=moment).where((Node.node_id == node_id) & Node.is_online)
    if query.execute():
        events.record(kinds.NodeRevoked(node_id=node_id))


def list_revoked_serials() -> list[str]:
    """Return the serials of revoked certificates, except those that expired at least `MAX_CLOCK_LAG_US` ago."""
    return _list_revoked_serials(confirmed_now() - MAX_CLOCK_LAG_US)


@prepared.rows(str)
def _list_revoked_serials(expires_after: int) -> ModelSelect[Certificate]:
    is_listed = Certificate.revoked_at.is_null(False) & (Certificate.expires_at > expires_after)
    return Certificate.select(Certificate.serial).where(is_listed).order_by(Certificate.expires_at)


# Listing


@dataclass(frozen=True)
class CertificateListing:
    """All certificates, sorted by node and issue time, and the join codes that were still usable at `read_at`."""

    certificates: list[Certificate]
    invites: list[Invite]
    read_at: int

    def is_valid(self, certificate: Certificate) -> bool:
        return certificate.revoked_at is None and certificate.expires_at > self.read_at


def list_all() -> CertificateListing:
    now_us = now()
    unused = Invite.select().where((Invite.expires_at > now_us) & (Invite.used_by == ""))
    return CertificateListing(
        sorted(Certificate.select(), key=lambda certificate: (sort_key(certificate.node_id), certificate.issued_at)),
        list(unused.order_by(Invite.expires_at)),
        now_us,
    )


def list_expiring() -> list[ExpiringCertificate]:
    """Return the certificates of online nodes that expire soon and haven't been renewed."""
    now_us = now()
    if now_us < uptime.get_resumed_at() + RENEWAL_GRACE_US:
        return []
    newest: Any = (
        Certificate.select(Certificate.node_id, fn.MAX(Certificate.issued_at), fn.MAX(Certificate.expires_at))
        .join(Node, on=(Node.node_id == Certificate.node_id))
        .where(Node.is_online & Certificate.revoked_at.is_null())
        .group_by(Certificate.node_id)
        .order_by(Certificate.node_id)
    )
    return [
        ExpiringCertificate(CertificateOwner.NODE, node_id, expires_at)
        for node_id, issued_at, expires_at in rows(newest)
        if is_expiring_soon(CertificateOwner.NODE, issued_at, expires_at, now_us)
    ]


def record_expiry_warning(expiring: ExpiringCertificate) -> bool:
    """Record an event that a certificate expires soon. Return False if it has already been recorded."""
    kind = kinds.CaExpiring if expiring.whose is CertificateOwner.AUTHORITY else kinds.CertificateExpiring
    event = kind(
        warning=from_certificate_expiry(expiring),
        node_id=expiring.name if expiring.whose is CertificateOwner.NODE else "",
    )
    if Event.select().where((Event.kind == event.kind) & (Event.message == str(event))).exists():
        return False
    events.record(event)
    return True


def delete_expired() -> None:
    """Delete certificates and join codes that expired long ago, unless a node may still rejoin with them."""
    before = confirmed_now() - RETENTION_US
    _delete_expired_certificates(before, rejoins_after=confirmed_now() - REJOIN_GRACE_US)
    _delete_expired_invites(before)


@prepared.change
def _delete_expired_certificates(before: int, rejoins_after: int) -> ModelDelete:
    is_outdated = (Certificate.expires_at < rejoins_after) & _has_successor()
    return Certificate.delete().where(
        Certificate.expires_at < before, Certificate.revoked_at.is_null(False) | is_outdated
    )


@prepared.change
def _delete_expired_invites(before: int) -> ModelDelete:
    return Invite.delete().where(Invite.expires_at < before)
