"""Hash and check link passwords one at a time, so that password guessing can occupy at most one core."""

from __future__ import annotations

import asyncio
import hmac
import secrets
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.core import field_errors
from cloudgrpc.core.accounts.anonymous_limits import build_guess_limits
from cloudgrpc.core.accounts.rate_limit import ceil_seconds, per_hour
from cloudgrpc.core.files.link_secrets import hash_password, normalize_password, verify_password
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import InvalidField, LinkPasswordWrong, TooManyTries
from cloudgrpc.gateway.meta.accounts import rate_limits

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.gateway.meta.db import Database

MAX_PASSWORD_CHARS = 200

# The number of clients that would have to guess at full speed to lock everyone out of a link.
GUESSERS_TO_LOCK_OUT = 100

# The limit per account. This many hashes take two minutes on one core.
HASHES_PER_HOUR = 600

# The limit per client on password checks that require hashing.
CHECKS_PER_HOUR = 120

MAX_CACHED_PASSWORDS = 10_000


class LinkPasswords:
    """Hashes and checks link passwords. `tries_per_hour` limits wrong passwords per link and client."""

    def __init__(self, database: Database, tries_per_hour: int) -> None:
        self._db = database
        self._tries = tries_per_hour
        self._turn = asyncio.Lock()
        self._link_turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        # Stored hash -> keyed digest of the correct password. A link used by 500 people then costs one hash, not 500.
        self._remembered: dict[str, bytes] = {}
        self._key = secrets.token_bytes(32)

    async def hash(self, account_id: str, password: str) -> str:
        """Return the password's hash, or "" for an empty password. Raises: InvalidField, TooManyTries."""
        if not password:
            return ""
        if len(password) > MAX_PASSWORD_CHARS or password.isspace():
            raise InvalidField(field="password", reason=field_errors.BadPassword(maximum=MAX_PASSWORD_CHARS))
        await self._consume_limits([per_hour(f"link passwords of {account_id}", HASHES_PER_HOUR)])
        async with self._turn:
            return await asyncio.to_thread(hash_password, password, secrets.token_bytes(16))

    async def check(self, link_id: str, password: str, stored: str) -> None:
        """Check the password that a visitor entered. Raises: LinkPasswordWrong, TooManyTries."""
        limit_name = f"link {link_id} tries"
        guess_limits = [
            *build_guess_limits(limit_name, CURRENT_PEER.get(), self._tries),
            per_hour(limit_name, self._tries * GUESSERS_TO_LOCK_OUT),
        ]
        # Without this lock, concurrent guesses could exceed the limit.
        async with self._link_turns.setdefault(link_id, asyncio.Lock()):
            if wait_us := await self._db.read(rate_limits.get_wait_us, guess_limits):
                raise TooManyTries(seconds=ceil_seconds(wait_us))
            if not await self._is_correct(password, stored):
                await self._consume_limits(guess_limits)
                raise LinkPasswordWrong

    async def _is_correct(self, password: str, stored: str) -> bool:
        """Compare a password with its stored hash, or with a cheap keyed digest once the correct one is known."""
        digest = hmac.digest(self._key, normalize_password(password), "sha256")
        if stored in self._remembered:
            return hmac.compare_digest(digest, self._remembered[stored])
        await self._consume_limits(build_guess_limits("link passwords", CURRENT_PEER.get(), CHECKS_PER_HOUR))
        async with self._turn:
            if not await asyncio.to_thread(verify_password, password, stored):
                return False
        if len(self._remembered) >= MAX_CACHED_PASSWORDS:
            self._remembered.clear()
        self._remembered[stored] = digest
        return True

    async def _consume_limits(self, rules: Sequence[RateLimit]) -> None:
        if wait_us := await self._db.run(rate_limits.take, rules):
            raise TooManyTries(seconds=ceil_seconds(wait_us))
