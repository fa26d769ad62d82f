"""Create, check and revoke admin keys, and limit how many wrong keys a client can try."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import logging
import secrets
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.admin_roles import GATEWAY_KEY_NAME, AdminIdentity, AdminRole, check_name, parse_role
from cloudgrpc.core.accounts.anonymous_limits import build_guess_limits
from cloudgrpc.core.accounts.rate_limit import ceil_seconds
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import AdminKeyUnknown, AdminKeyWrong, AdminRoleTooLow, CloudError, TooManyTries
from cloudgrpc.gateway.meta.accounts import admin_keys, rate_limits

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.gateway.meta.accounts.models import AdminKey
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# Key names longer than this aren't looked up.
MAX_NAME_LENGTH = 100

# The ID of the admin console session making the current request, or "" for other clients.
CONSOLE_SESSION: ContextVar[str] = ContextVar("console_session", default="")


@dataclass
class _KeyChecks:
    """The key checks currently running for one host.

    Checks run concurrently until a key turns out to be wrong. After that they run one at a time, so that a host can't
    get many guesses checked in parallel before the rate limit applies.
    """

    calls: int = 0
    wrong: int = 0
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class AdminKeys:
    def __init__(self, database: Database, key: str, tries_per_hour: int) -> None:
        self._db = database
        self._digest = _hash_key(key)
        self._tries_per_hour = tries_per_hour
        self._guesses: dict[str, _KeyChecks] = {}

    async def check(self, key: str, required_role: AdminRole = AdminRole.OPERATE) -> AdminIdentity:
        """Return the admin that this key belongs to.

        A client that has made too many attempts isn't told whether the key is correct.

        Raises: AdminKeyWrong, TooManyTries, AdminRoleTooLow.
        """
        admin = await self._authenticate(key)
        if not admin.has_role(required_role):
            raise AdminRoleTooLow(name=admin.name, role=admin.role, needs=_describe_role(required_role))
        return admin

    async def check_still_valid(self, admin: AdminIdentity) -> None:
        """Check that the admin's key and console session are still valid. Raises: AdminKeyWrong."""
        await self._check_session()
        if admin.role is not AdminRole.OWN and not await self._db.read(admin_keys.is_active, admin.name):
            raise AdminKeyWrong

    async def sign_out(self, session_id: str) -> None:
        """Sign out an admin console session on all gateways."""
        await self._db.run(admin_keys.sign_out, session_id)

    async def add(self, admin: AdminIdentity, name: str, role: str) -> str:
        """Create a key and return it. Only its digest is stored, so it cannot be shown again.

        Raises: InvalidField, AdminKeyTaken.
        """
        key = secrets.token_urlsafe(32)
        await self._db.run(admin_keys.add, check_name(name), parse_role(role), _hash_key(key).hex(), admin.name)
        return key

    async def keys(self) -> list[AdminKey]:
        return await self._db.read(admin_keys.list_all)

    async def revoke(self, admin: AdminIdentity, name: str) -> bool:
        """Revoke a key. Return False if it was already revoked. Raises: AdminKeyUnknown."""
        if "\0" in name or len(name) > MAX_NAME_LENGTH:
            raise AdminKeyUnknown(name=name[:MAX_NAME_LENGTH])
        return await self._db.run(admin_keys.revoke, name, admin.name)

    async def _check_session(self) -> None:
        if session_id := CONSOLE_SESSION.get():
            await self._db.read(admin_keys.check_session, session_id)

    async def _authenticate(self, key: str) -> AdminIdentity:
        """Find the admin for a key, counting a wrong key against the client's rate limit.

        Raises: AdminKeyWrong, TooManyTries.
        """
        await self._check_session()
        peer = CURRENT_PEER.get()
        # A console session's key was accepted earlier, so it doesn't count as a guess.
        rules = [] if CONSOLE_SESSION.get() else build_guess_limits("admin tries", peer, self._tries_per_hour)
        with self._track_checks(peer.host) as checks:
            wrong_before = checks.wrong
            wait_us, admin = await self._find(key, rules)
            if not wait_us and (admin is None or checks.wrong != wrong_before):
                checks.wrong += 1
                async with checks.lock:
                    wait_us, admin = await self._find(key, rules)
                    if not wait_us and admin is None:
                        wait_us = await self._db.run(rate_limits.take, rules)
        if wait_us:
            raise TooManyTries(seconds=ceil_seconds(wait_us))
        if admin is None:
            raise AdminKeyWrong
        return admin

    async def _find(self, key: str, rules: Sequence[RateLimit]) -> tuple[int, AdminIdentity | None]:
        """Return how many microseconds the client must wait under `rules`, and the key's admin or None."""
        digest = _hash_key(key)
        lookup = await self._db.read(admin_keys.look_up, digest.hex(), rules)
        if hmac.compare_digest(digest, self._digest):
            return lookup.wait_us, AdminIdentity(GATEWAY_KEY_NAME, AdminRole.OWN)
        if lookup.admin and lookup.is_stale and not lookup.wait_us:
            await self._record_use(lookup.admin.name)
        return lookup.wait_us, lookup.admin

    async def _record_use(self, name: str) -> None:
        try:
            await self._db.run(admin_keys.record_use, name)
        except CloudError as error:
            # Admins must still be able to sign in when the disk is full.
            log.warning("couldn't record when admin key %s was last used: %s", name, error)

    @contextmanager
    def _track_checks(self, host: str) -> Iterator[_KeyChecks]:
        """Yield the state shared by a host's running key checks, and discard it when the last check finishes."""
        checks = self._guesses.setdefault(host, _KeyChecks())
        checks.calls += 1
        try:
            yield checks
        finally:
            checks.calls -= 1
            if not checks.calls:
                del self._guesses[host]


def _describe_role(required_role: AdminRole) -> str:
    return GATEWAY_KEY_NAME if required_role is AdminRole.OWN else f"the {required_role} role"


def _hash_key(key: str) -> bytes:
    """Hash the key to a fixed length, so that comparing it doesn't reveal its length."""
    return hashlib.sha256(key.encode(errors="surrogatepass")).digest()
