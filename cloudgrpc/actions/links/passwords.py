"""Hash and check the passwords of links one at a time, so that guessing occupies at most one core."""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.rate_limit import in_seconds, per_hour
from cloudgrpc.core.files.link_secrets import hash_password, is_password
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.errors import InvalidField, LinkPasswordWrong, TooManyTries
from cloudgrpc.meta.accounts import rate_limits

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.rate_limit import RateLimit
    from cloudgrpc.meta.db import Database

LETTERS_MOST = 200
ADDRESSES = 100  # that must guess at full speed to lock everybody out of a link
HASHES_PER_HOUR = 600  # for one address or account, right passwords included: two minutes of a core


class Passwords:
    """`tries_per_hour`: wrong passwords for one link from one address."""

    def __init__(self, database: Database, tries_per_hour: int) -> None:
        self._db = database
        self._tries = tries_per_hour
        self._turn = asyncio.Lock()

    async def hash(self, account_id: str, password: str) -> str:
        """Return the stored form of a password, "" for none. Raises: InvalidField, TooManyTries."""
        if not password:
            return ""
        if len(password) > LETTERS_MOST or password.isspace():
            raise InvalidField(field="password", reason=f"must be 1 to {LETTERS_MOST} characters, not only spaces")
        await self._take([per_hour(f"link passwords of {account_id}", HASHES_PER_HOUR)])
        async with self._turn:
            return await asyncio.to_thread(hash_password, password, secrets.token_bytes(16))

    async def check(self, link_id: str, password: str, stored: str) -> None:
        """Check what a visitor typed. Raises: LinkPasswordWrong, TooManyTries."""
        host = VISITOR.get().host
        guesses = [
            per_hour(f"link {link_id} tries by {host}", self._tries),
            per_hour(f"link {link_id} tries", self._tries * ADDRESSES),
        ]
        # Counted before the check, so that parallel guesses count, too.
        await self._take([*guesses, per_hour(f"link passwords by {host}", HASHES_PER_HOUR)])
        async with self._turn:
            if not await asyncio.to_thread(is_password, password, stored):
                raise LinkPasswordWrong
        await self._db.run(rate_limits.refund, guesses)

    async def _take(self, rules: Sequence[RateLimit]) -> None:
        if wait_us := await self._db.run(rate_limits.take, rules):
            raise TooManyTries(seconds=in_seconds(wait_us))
