"""Add passkeys to an account, and sign in with them.

WebAuthn is a two-step challenge-response protocol: the gateway issues a random challenge, and the browser returns it
with the passkey's signature. The gateway signs each challenge instead of storing it, so the two steps can be handled by
different gateways.
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.device_links import Challenge
from cloudgrpc.core.accounts.otp import check_email
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.gateway.integrations.webauthn import RelyingParty, WebAuthnResponse
from cloudgrpc.gateway.meta.accounts import passkeys
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.device_links import DeviceLinks
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.passkeys import ListedPasskey
    from cloudgrpc.gateway.meta.db import Database


# A sign-in challenge isn't tied to an account, because the user isn't known until the passkey identifies them.
ANY_ACCOUNT = ""


class Passkeys:
    """Handles both steps of creating a passkey, and both steps of signing in with one.

    `public_url` is the setting of the same name in [web]. Browsers bind a passkey to a hostname. If the URL doesn't
    have one, passkeys are unavailable and the methods return "" instead of the browser options.
    """

    def __init__(self, database: Database, links: DeviceLinks, accounts: Accounts, public_url: str) -> None:
        self._db = database
        self._links = links
        self._accounts = accounts
        self._party = RelyingParty(public_url)

    async def list(self, caller: Caller) -> tuple[list[ListedPasskey], str]:
        """Return the caller's passkeys, and the options that a browser needs to create another."""
        existing = await self._db.read(passkeys.list_all, caller.account_id)
        if not self._party.host:
            return existing, ""
        challenge = await self._create_challenge(caller.account_id)
        credentials = [passkey.credential for passkey in existing]
        options = self._party.build_creation_options(challenge, caller.account_id, caller.email, credentials)
        return existing, options

    async def add(self, caller: Caller, text: str) -> None:
        """Verify and store a new passkey that the browser sent as JSON. Raises: PasskeyRefused, TooManyPasskeys."""
        response = WebAuthnResponse.parse(text, is_new=True)
        await self._verify_challenge(response, caller.account_id)
        credential = self._party.verify_registration(response)
        await self._db.run(
            passkeys.add, caller, response.credential_id, credential, self._party.host, CURRENT_PEER.get()
        )

    async def remove(self, caller: Caller, passkey_id: str) -> None:
        await self._db.run(passkeys.remove_own, caller, passkey_id, CURRENT_PEER.get())

    async def begin_login(self) -> str:
        """Return the options that a browser needs to prompt for a passkey."""
        if not self._party.host:
            return ""
        challenge = await self._create_challenge(ANY_ACCOUNT)
        return self._party.request_options(challenge)

    async def log_in(self, text: str, email: str, *, stays: bool) -> tuple[str, Caller]:
        """Verify a signed challenge that the browser sent as JSON, and return a new session's token and owner.

        If `email` isn't "", the passkey must belong to the account with that address. See `Accounts.log_in` for
        `stays`.

        Raises: PasskeyRefused.
        """
        response = WebAuthnResponse.parse(text, is_new=False)
        address = check_email(email) if email else ""
        challenge = await self._verify_challenge(response, ANY_ACCOUNT)
        passkey = await self._db.quick_read(passkeys.find, response.credential_id, address)
        self._party.verify(response, passkey.credential)
        account_email = await self._db.quick_read(passkeys.find_owner_email, passkey)
        token, session = self._accounts.prepare_session(account_email, stays=stays)
        caller = await self._db.run(passkeys.log_in, passkey, challenge.nonce, session)
        return token, caller

    async def _create_challenge(self, account_id: str) -> str:
        nonce = secrets.token_hex(16)
        issued_at = await self._db.quick_read(now)
        return self._links.token(Challenge(account_id, nonce, issued_at))

    async def _verify_challenge(self, response: WebAuthnResponse, account_id: str) -> Challenge:
        """Return the response's challenge, provided that a gateway issued it recently for this account.

        Raises: PasskeyRefused.
        """
        return self._links.read_challenge(response.challenge, account_id, await self._db.quick_read(now))
