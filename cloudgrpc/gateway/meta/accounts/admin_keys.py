"""Store admin key digests and admin console sign-outs.

A key's name is never reused, because events refer to it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.admin_roles import CONSOLE_SESSION_S, AdminIdentity, AdminRole
from cloudgrpc.errors import AdminKeyTaken, AdminKeyUnknown, AdminKeyWrong
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import rate_limits
from cloudgrpc.gateway.meta.accounts.models import AdminKey, ConsoleSignOut
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import locked, now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.accounts.rate_limit import RateLimit

MINUTE_US = 60_000_000


@dataclass(frozen=True)
class KeyLookup:
    """The result of looking up an admin key.

    `wait_us` is the time until the next attempt is allowed, or 0 if it's allowed now. `admin` is None if there's no
    such key. `is_stale` is whether the key's recorded last-used time is out of date.
    """

    wait_us: int
    admin: AdminIdentity | None
    is_stale: bool


def look_up(digest: str, rules: Sequence[RateLimit]) -> KeyLookup:
    """Look up the admin whose key has this digest, and how long the rate limits make the caller wait."""
    wait_us = rate_limits.get_wait_us(rules)
    row = _find_active(digest)
    if row is None:
        return KeyLookup(wait_us, None, is_stale=False)
    name, role, last_used_at = row
    is_stale = last_used_at is None or now() - last_used_at >= 60 * MINUTE_US
    return KeyLookup(wait_us, AdminIdentity(name, AdminRole(role)), is_stale)


def is_active(name: str) -> bool:
    return bool(AdminKey.select().where((AdminKey.name == name) & AdminKey.revoked_at.is_null()).exists())


def sign_out(session_id: str) -> None:
    """Record an admin console sign-out, and delete old sign-outs whose cookies have expired."""
    # Sign-outs are kept for twice the session length, because the gateways' clocks may differ.
    is_old = ConsoleSignOut.ended_at < confirmed_now() - 2 * CONSOLE_SESSION_S * 1_000_000
    ConsoleSignOut.delete().where(is_old).execute()
    ConsoleSignOut.insert(session_id=session_id, ended_at=now()).on_conflict_ignore().execute()


def check_session(session_id: str) -> None:
    """Check that this admin console session hasn't been signed out. Raises: AdminKeyWrong."""
    if ConsoleSignOut.select().where(ConsoleSignOut.session_id == session_id).exists():
        raise AdminKeyWrong


def record_use(name: str) -> None:
    now_us = now()
    AdminKey.update(last_used_at=now_us - now_us % MINUTE_US).where(AdminKey.name == name).execute()


def add(name: str, role: AdminRole, digest: str, operator: str) -> None:
    """Store a new key. `operator` is the name of the key used to create it. Raises: AdminKeyTaken."""
    if AdminKey.get_or_none(AdminKey.name == name) is not None:
        raise AdminKeyTaken(name=name)
    AdminKey.insert(name=name, role=role, digest=digest, created_at=now(), created_by=operator).execute()
    events.record(kinds.AdminKeyAdded(name=name, role=role), operator=operator)


def revoke(name: str, operator: str) -> bool:
    """Revoke a key. Return False if it was already revoked. Raises: AdminKeyUnknown."""
    key = locked(AdminKey.select().where(AdminKey.name == name)).first()
    if key is None:
        raise AdminKeyUnknown(name=name)
    if key.revoked_at is not None:
        return False
    AdminKey.update(revoked_at=now()).where(AdminKey.name == name).execute()
    events.record(kinds.AdminKeyRevoked(name=name), operator=operator)
    return True


def list_all() -> list[AdminKey]:
    """Return all keys, including revoked ones, in natural sort order by name."""
    return sorted(AdminKey.select(), key=lambda key: sort_key(key.name))


@prepared.row(tuple[str, str, int | None])
def _find_active(digest: str) -> ModelSelect[AdminKey]:
    query = AdminKey.select(AdminKey.name, AdminKey.role, AdminKey.last_used_at)
    return query.where((AdminKey.digest == digest) & AdminKey.revoked_at.is_null())
