"""Hash and check link passwords one at a time, so that password guessing can occupy at most one core."""

from __future__ import annotations

import asyncio
import hmac
import secrets
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from cloudgrpc.core import faults
from cloudgrpc.core.accounts.parties import wrong_guesses
from cloudgrpc.core.accounts.rate_limit import in_seconds, per_hour
from cloudgrpc.core.files.link_secrets import hash_password, is_password, normalized
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.errors import InvalidField, LinkPasswordWrong, TooManyTries
from cloudgrpc.meta.accounts import rate_limits

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.meta.db import Database

MAX_LETTERS = 200

# The number of clients that would have to guess at full speed to lock everyone out of a link.
GUESSERS = 100

# The limit per account. This many hashes take two minutes on one core.
HASHES_PER_HOUR = 600

# The limit per client on password checks that require hashing.
CHECKS_PER_HOUR = 120

MAX_REMEMBERED = 10_000


class Passwords:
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
        if len(password) > MAX_LETTERS or password.isspace():
            raise InvalidField(field="password", reason=faults.BadPassword(maximum=MAX_LETTERS))
        await self._take([per_hour(f"link passwords of {account_id}", HASHES_PER_HOUR)])
        async with self._turn:
            return await asyncio.to_thread(hash_password, password, secrets.token_bytes(16))

    async def check(self, link_id: str, password: str, stored: str) -> None:
        """Check the password that a visitor entered. Raises: LinkPasswordWrong, TooManyTries."""
        what = f"link {link_id} tries"
        guesses = [*wrong_guesses(what, VISITOR.get(), self._tries), per_hour(what, self._tries * GUESSERS)]
        # Without this lock, concurrent guesses could exceed the limit.
        async with self._link_turns.setdefault(link_id, asyncio.Lock()):
            if wait_us := await self._db.read(rate_limits.wait, guesses):
                raise TooManyTries(seconds=in_seconds(wait_us))
            if not await self._is_right(password, stored):
                await self._take(guesses)
                raise LinkPasswordWrong

    async def _is_right(self, password: str, stored: str) -> bool:
        """Compare a password with its stored hash, or with a cheap keyed digest once the correct one is known."""
        digest = hmac.digest(self._key, normalized(password), "sha256")
        if stored in self._remembered:
            return hmac.compare_digest(digest, self._remembered[stored])
        await self._take(wrong_guesses("link passwords", VISITOR.get(), CHECKS_PER_HOUR))
        async with self._turn:
            if not await asyncio.to_thread(is_password, password, stored):
                return False
        if len(self._remembered) >= MAX_REMEMBERED:
            self._remembered.clear()
        self._remembered[stored] = digest
        return True

    async def _take(self, rules: Sequence[RateLimit]) -> None:
        if wait_us := await self._db.run(rate_limits.take, rules):
            raise TooManyTries(seconds=in_seconds(wait_us))
