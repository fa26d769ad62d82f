"""Record that someone's access was revoked or changed, so that restoring an earlier backup can't undo it.

A revocation is a timestamped tombstone that only identifies its subject, such as a link. The change log ships it along
with the subject's current row. A missing row means that the subject was deleted. After a restore, `revocation_replay`
applies both.

A restore signs everyone out, but a database that is only slightly behind keeps its sessions. So a session that's signed
out from another device needs a revocation too. A named admin key keeps its row when it's revoked.

Invitation limits and retired shares are stored, replayed and expired in the same way, but a replay only copies them.
"""

from __future__ import annotations

import functools

from peewee import ColumnBase, ModelDelete, ModelInsert, ModelSelect, Value, fn

from cloudgrpc.core.accounts.mailboxes import hash_email
from cloudgrpc.core.backups.revocations import RevocationKind
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Session
from cloudgrpc.gateway.meta.backups import team_placements
from cloudgrpc.gateway.meta.backups.models import InvitationLimit, RetiredShare, Revocation
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now, rows
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import get_primary_key

# How long revocations are kept. Backups include them, so the newest backup can be used to correct a restore from a much
# older one.
RETENTION_US = 90 * DAY_US


def record(kind: RevocationKind, subject: str, entry_id: str = "") -> None:
    """Record a change to a subject's access, in the same transaction. This includes undoing a revocation."""
    # The timestamp must increase with each change, even if the clock was set back.
    timestamp = max(now(), get_recorded_at(kind, subject, entry_id) + 1)
    store(Revocation, kind=kind.value, subject=subject, entry_id=entry_id, recorded_at=timestamp)


def record_sessions(condition: ColumnBase) -> None:
    """Record that the matching sessions are being signed out. Call this before deleting them."""
    for (session_id,) in rows(Session.select(Session.session_id).where(condition)):
        record(RevocationKind.SESSION, session_id)


def record_address(email: str) -> None:
    """Record that an account has given up an address. Only a hash is stored, because the account may be erased."""
    record(RevocationKind.ADDRESS, hash_email(email))


def store(table: type[Revocation | InvitationLimit | RetiredShare], *, recorded_at: int, **key: str) -> None:
    """Add a row, or move its timestamp forward to `recorded_at`."""
    _prepare_store(table, *key)(recorded_at, *key.values())


@functools.cache
def _prepare_store(
    table: type[Revocation | InvitationLimit | RetiredShare], *columns: str
) -> prepared.PreparedQuery[..., int]:
    def build(recorded_at: int, *values: str) -> ModelInsert:
        return table.insert(recorded_at=recorded_at, **dict(zip(columns, values, strict=True))).on_conflict(
            conflict_target=get_primary_key(table),
            update={table.recorded_at: recorded_at},
            where=table.recorded_at < recorded_at,
        )

    return prepared.change(build)


def get_recorded_at(kind: RevocationKind, subject: str, entry_id: str = "") -> int:
    """Return the time of a subject's last revocation, or 0."""
    return _select_recorded_at(kind.value, subject, entry_id) or 0


def get_retention_cutoff() -> int:
    return confirmed_now() - RETENTION_US


def sweep() -> None:
    before = get_retention_cutoff()
    _sweep_revocations(before)
    _sweep_retired_shares(before)
    team_placements.sweep(before)
    _sweep_invitation_limits(before)


@prepared.row(int)
def _select_recorded_at(kind: str, subject: str, entry_id: str) -> ModelSelect[Revocation]:
    is_match = (Revocation.subject == subject) & (Revocation.kind == kind) & (Revocation.entry_id == entry_id)
    return Revocation.select(Revocation.recorded_at).where(is_match)


@prepared.change
def _sweep_revocations(before: int) -> ModelDelete:
    return Revocation.delete().where(Revocation.recorded_at < before)


@prepared.change
def _sweep_retired_shares(before: int) -> ModelDelete:
    return RetiredShare.delete().where(RetiredShare.recorded_at < before)


@prepared.change
def _sweep_invitation_limits(before: int) -> ModelDelete:
    # A limit lasts at least as long as its folder. PostgreSQL would answer an EXISTS by reading every entry.
    folder_count = Entry.select(fn.COUNT(Entry.entry_id)).where(Entry.entry_id == InvitationLimit.folder_id)
    return InvitationLimit.delete().where(InvitationLimit.recorded_at < before, Value(0) == folder_count)
