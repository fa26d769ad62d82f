"""Record that someone's access was revoked or changed, so that restoring an earlier backup can't undo it.

A revocation is a timestamped tombstone that only identifies its subject, such as a link. The change log ships it along
with the subject's current row. A missing row means that the subject was deleted. After a restore, `revocation_replay`
applies both.

A restore signs everyone out, but a database that is only slightly behind keeps its sessions. So a session that's signed
out from another device needs a revocation too. A named admin key keeps its row when it's revoked.
"""

from __future__ import annotations

from peewee import ColumnBase, ModelDelete, ModelSelect, Value, fn

from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts.models import Session
from cloudgrpc.meta.backups.models import Revocation
from cloudgrpc.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.links.models import Link
from cloudgrpc.meta.models import ID_LENGTH

# How long revocations are kept. Backups include them, so the newest backup can be used to correct a restore from a much
# older one.
RETENTION_US = 90 * DAY_US


def record(kind: RevocationKind, subject: str) -> None:
    """Record a change to a subject's access, in the same transaction. This includes undoing a revocation."""
    # The timestamp must increase with each change, even if the clock was set back.
    timestamp = max(now(), get_recorded_at(kind, subject) + 1)
    store(kind, subject, timestamp)


def record_sessions(condition: ColumnBase) -> None:
    """Record that the matching sessions are being signed out. Call this before deleting them."""
    for (session_id,) in rows(Session.select(Session.session_id).where(condition)):
        record(RevocationKind.PASSKEY, session_id)


def store(kind: RevocationKind, subject: str, moment: int) -> None:
    """Record a revocation with the given timestamp."""
    insertion = Revocation.insert(kind=kind.value, subject=subject, recorded_at=moment)
    key = [Revocation.subject, Revocation.kind]
    insertion.on_conflict(conflict_target=key, update={"recorded_at": moment}).execute()


def get_recorded_at(kind: RevocationKind, subject: str) -> int:
    """Return the time of a subject's last revocation, or 0."""
    return _select_recorded_at(kind.value, subject) or 0


def get_retention_cutoff() -> int:
    return confirmed_now() - RETENTION_US


def sweep() -> None:
    _sweep(get_retention_cutoff())


@prepared.row(int)
def _select_recorded_at(kind: str, subject: str) -> ModelSelect[Revocation]:
    return Revocation.select(Revocation.recorded_at).where(Revocation.subject == subject, Revocation.kind == kind)


@prepared.change
def _sweep(before: int) -> ModelDelete:
    # An invitation limit lasts as long as its link. Its subject is the link's ID, followed by a space and more.
    # PostgreSQL would answer an EXISTS by reading every link.
    link_count = Link.select(fn.COUNT(Link.link_id)).where(Link.link_id == fn.SUBSTR(Revocation.subject, 1, ID_LENGTH))
    is_limit = (Revocation.kind == RevocationKind.LINK.value) & (fn.LENGTH(Revocation.subject) > ID_LENGTH)
    return Revocation.delete().where(Revocation.recorded_at < before, ~(is_limit & (Value(0) < link_count)))
