"""Add passkeys, and sign in with them. Challenges are signed instead of stored, so any gateway can take any step."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.device_links import Challenge
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.nodes.peers import VISITOR
from cloudgrpc.integrations.webauthn import RelyingParty, Response
from cloudgrpc.meta.accounts import passkeys
from cloudgrpc.meta.db import now

if TYPE_CHECKING:
    from cloudgrpc.actions.accounts.accounts import Accounts
    from cloudgrpc.core.accounts.device_links import DeviceLinks
    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.accounts.passkeys import ListedPasskey
    from cloudgrpc.meta.db import Database


class Passkeys:
    """`public_url`: as in [web]. Without a host name in it there are no passkeys, and options are ""."""

    def __init__(self, database: Database, links: DeviceLinks, sessions: Accounts, public_url: str) -> None:
        self._db = database
        self._links = links
        self._sessions = sessions
        self._party = RelyingParty(public_url)

    async def list(self, caller: Caller) -> tuple[list[ListedPasskey], str]:
        """Return the caller's passkeys, and the options with which a browser creates another one."""
        found = await self._db.read(passkeys.list_all, caller.account_id)
        host = self._party.host
        challenge = await self._challenge(caller.account_id)
        held = [one.credential for one in found]
        return found, host and self._party.creation_options(challenge, caller.account_id, caller.email, held)

    async def add(self, caller: Caller, text: str) -> None:
        """Raises: PasskeyRefused, TooManyPasskeys."""
        response = Response.parse(text, is_new=True)
        self._links.read_challenge(response.challenge, caller.account_id, await self._db.look(now))
        credential = self._party.new_credential(response)
        host = self._party.host
        await self._db.run(passkeys.add, caller, response.credential_id, credential, host, VISITOR.get())

    async def remove(self, caller: Caller, passkey_id: str) -> None:
        await self._db.run(passkeys.remove_own, caller, passkey_id, VISITOR.get())

    async def begin_login(self) -> str:
        """Return the options with which a browser asks for a passkey."""
        return self._party.host and self._party.request_options(await self._challenge(""))

    async def log_in(self, text: str, email: str, *, stays: bool) -> tuple[str, Caller]:
        """Do as `Accounts.log_in` with a passkey. `email`: "" for any account. Raises: PasskeyRefused."""
        response = Response.parse(text, is_new=False)
        address = email and check_email(email)
        challenge = self._links.read_challenge(response.challenge, "", await self._db.look(now))
        passkey = await self._db.look(passkeys.find, response.credential_id, address)
        self._party.verify(response, passkey.credential)
        token, session = self._sessions.new_session(stays=stays)
        return token, await self._db.run(passkeys.log_in, passkey, challenge.nonce, session)

    async def _challenge(self, account_id: str) -> str:
        return self._links.token(Challenge(account_id, secrets.token_hex(16), await self._db.look(now)))
