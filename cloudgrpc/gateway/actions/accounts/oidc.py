"""Sign in, sign up and link accounts through an OpenID Connect provider.

`begin` gives the browser a signed flow token, from which `state`, `nonce` and the PKCE verifier are derived. `finish`
only accepts the provider's response together with that token, so no one can make another person's browser complete
their own sign-in (login CSRF). It returns a single-use ticket for `log_in`, `enroll` or `link`.
"""

from __future__ import annotations

import asyncio
import hmac
import logging
import secrets
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, TypeVar
from urllib.parse import parse_qsl

from cloudgrpc.base.text.invisible_characters import sanitise_for_log
from cloudgrpc.common.system import clock
from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.core.accounts import anonymous_limits
from cloudgrpc.core.accounts.oidc import (
    REDIRECT_PATH,
    AddressPolicy,
    NextStep,
    OidcFlow,
    OidcTicket,
    is_fresh_authentication,
)
from cloudgrpc.core.accounts.rate_limit import ceil_seconds
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.errors import OidcEmailUnverified, OidcFailed, OidcUnavailable, TooManyTries
from cloudgrpc.gateway.actions.accounts.accounts import check_full_name
from cloudgrpc.gateway.meta.accounts import oidc_links, oidc_removal, oidc_reviews, rate_limits
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config.settings import Oidc
    from cloudgrpc.core.accounts.device_links import DeviceLinks
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.integrations.oidc import Authentication, OidcClient, ProviderMetadata
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.oidc_links import ListedOidcLink
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
    from cloudgrpc.gateway.meta.db import Database

T = TypeVar("T")

log = logging.getLogger(__name__)

# Requests to the provider have their own threads, so that a provider that hangs can't delay anything else.
MAX_THREADS = 8
DEADLINE_S = 25.0
# The discovery document is only cached briefly. Fetching it shows whether the provider is up, so that users get our
# message instead of being sent to a page that doesn't load.
METADATA_CACHE_S = 5.0
# Each failed attempt costs a request to the provider, which may block us if there are too many.
FAILURES_PER_HOUR = 60

UNVERIFIED_ADVICE = (
    "a user was turned away because the provider hasn't verified their email address, and this server can't email a "
    "code. Set up email or, if users can't choose their address at the provider, set [oidc] trust_emails = true."
)
NO_ADDRESS_ADVICE = (
    "a user was turned away because the provider sent no usable email address. Give them one at the provider, and "
    "allow the email scope."
)


@dataclass(frozen=True)
class OidcResult:
    """The result of signing in at the provider.

    `email` is the account's email, `full_name` a suggested name, and `identity` says who signed in at the provider.
    """

    next_step: NextStep
    ticket: str = ""
    email: str = ""
    full_name: str = ""
    identity: str = ""


class OidcSignIn:
    """Handles each step of signing in through the provider. `public_url` is the setting of the same name in [web]."""

    def __init__(
        self,
        database: Database,
        links: DeviceLinks,
        accounts: Accounts,
        settings: Oidc,
        *,
        public_url: str,
        policy: OvercommitPolicy,
        site: SiteSettings,
        gives_codes: bool,
    ) -> None:
        self._db = database
        self._links = links
        self._accounts = accounts
        self._settings = settings
        self._redirect_uri = public_url.rstrip("/") + REDIRECT_PATH
        self._policy = policy
        self._site = site
        self._addresses = AddressPolicy(settings.is_google, settings.trust_emails, gives_codes)
        self._threads = ThreadPoolExecutor(MAX_THREADS, thread_name_prefix="oidc")
        self._discovery = SingleFlight(self._discover, 2 * DEADLINE_S)
        self._metadata: ProviderMetadata | None = None
        self._metadata_expires_s = 0.0

    async def begin(self, account_id: str, *, reauthenticate: bool) -> tuple[str, str]:
        """Return the provider's sign-in URL and the flow token, or two empty strings if there's no provider.

        `account_id` is the account to link, or "" for a sign-in. Linking always implies `reauthenticate`.

        Raises: OidcUnavailable.
        """
        if not self._settings.issuer:
            return "", ""
        metadata = await self._get_metadata()
        asked_at = await self._db.quick_read(now)
        flow = OidcFlow(secrets.token_hex(16), account_id, asked_at, reauthenticate or bool(account_id))
        flow_secrets = self._links.derive_flow_secrets(flow)
        url = self._client.build_authorization_url(metadata, flow_secrets, reauthenticate=flow.reauthenticates)
        return url, self._links.token(flow)

    async def finish(self, flow_token: str, query: str) -> OidcResult:
        """Verify the provider's response, which is the query string of its redirect.

        Raises: OidcFailed, OidcUnavailable, OidcEmailUnverified, OidcNotReauthenticated, NotInvited, TooManyTries.
        """
        response = dict(parse_qsl(query))
        if response.get("error") == "access_denied":
            return OidcResult(NextStep.CANCELLED)
        flow = self._links.read_oidc_flow(flow_token, await self._db.quick_read(now))
        flow_secrets = self._links.derive_flow_secrets(flow)
        issuer = self._settings.issuer
        is_own_flow = hmac.compare_digest(response.get("state", "").encode(), flow_secrets.state.encode())
        # Providers that support RFC 9207 name themselves in the response.
        if not issuer or not is_own_flow or response.get("iss", issuer) != issuer:
            raise OidcFailed

        limits = anonymous_limits.build_guess_limits("oidc", CURRENT_PEER.get(), FAILURES_PER_HOUR)
        if wait_us := await self._db.run(rate_limits.take, limits):
            raise TooManyTries(seconds=ceil_seconds(wait_us))
        if "code" not in response:
            log.warning("OpenID Connect provider: no code: %s", sanitise_for_log(response.get("error", ""), []))
            raise OidcUnavailable(provider=self._settings.display_name)
        metadata = await self._get_metadata()
        if metadata.authorization_response_iss_parameter_supported and "iss" not in response:
            log.warning("OpenID Connect provider: its response has no iss parameter, although it advertises one")
            raise OidcFailed
        authentication = await self._ask(lambda: self._client.redeem_code(metadata, response["code"], flow_secrets))
        await self._db.run(rate_limits.refund, limits)
        return await self._plan_next_step(flow, authentication)

    async def _plan_next_step(self, flow: OidcFlow, authentication: Authentication) -> OidcResult:
        identity = authentication.identity
        if authentication.userinfo_fault:
            log.warning("OpenID Connect provider: %s", authentication.userinfo_fault)
            # The ID token is enough to recognise a linked identity, but any other step needs to know whose it is.
            if flow.account_id or not await self._db.quick_read(oidc_links.find_account_email, identity):
                raise OidcUnavailable(provider=self._settings.display_name)
        now_us = await self._db.quick_read(now)
        is_fresh = is_fresh_authentication(flow, authentication.age_s, now_us)
        try:
            plan = await self._db.read(
                oidc_links.plan_sign_in,
                identity,
                self._addresses,
                self._site,
                is_fresh=is_fresh,
                link_to=flow.account_id,
            )
        except OidcEmailUnverified:
            log.warning("OpenID Connect provider: %s", UNVERIFIED_ADVICE if identity.email else NO_ADDRESS_ADVICE)
            raise
        if plan.next_step is NextStep.REAUTHENTICATE:
            return OidcResult(plan.next_step)
        # Reusing the flow's seed as the nonce rejects a replay even if the provider accepts a code twice.
        ticket = OidcTicket(identity, plan.account_id, flow.seed, now_us, is_fresh)
        return OidcResult(plan.next_step, self._links.token(ticket), plan.email, identity.full_name, identity.label)

    async def log_in(self, token: str, *, stays: bool) -> tuple[str, Caller]:
        """Start a session, and return its token and its owner. Raises: OidcFailed, AccountDisabled."""
        ticket = await self._read_ticket(token)
        email = await self._db.quick_read(oidc_links.find_account_email, ticket.identity)
        session_token, session = self._accounts.prepare_session(email, stays=stays)
        return session_token, await self._db.run(oidc_links.log_in, ticket, session)

    async def enroll(self, token: str, full_name: str, verification_token: str, *, stays: bool) -> tuple[str, Caller]:
        """Create an account, and return its first session token and its owner. Raises: see `oidc_links.enroll`."""
        ticket = await self._read_ticket(token)
        name = check_full_name(full_name)
        session_token, session = self._accounts.prepare_session(ticket.identity.email, stays=stays)
        proof = self._accounts.hash_proof(verification_token)
        caller = await self._db.run(
            oidc_links.enroll, ticket, name, session, self._policy, self._site, addresses=self._addresses, proof=proof
        )
        return session_token, caller

    async def link(self, caller: Caller, token: str) -> None:
        """Link the ticket's identity to the caller's account. Raises: see `oidc_links.add`."""
        ticket = await self._read_ticket(token)
        await self._db.run(
            oidc_links.add, caller, ticket, self._addresses, self._settings.display_name, CURRENT_PEER.get()
        )

    async def is_review_due(self, caller: Caller) -> bool:
        return caller.key is None and await self._db.quick_read(oidc_reviews.is_due, caller)

    async def confirm_link(self, caller: Caller) -> None:
        await self._db.run(oidc_reviews.confirm, caller)

    async def get_link(self, caller: Caller) -> tuple[ListedOidcLink | None, bool]:
        """Return the caller's link, and whether it's to the provider that the server currently uses."""
        link = await self._db.quick_read(oidc_links.find, caller.account_id)
        return link, link is not None and link.issuer == self._settings.issuer

    async def unlink(self, caller: Caller, *, revokes_all_access: bool) -> None:
        await self._db.run(
            oidc_removal.remove, caller, self._addresses, CURRENT_PEER.get(), revokes_all_access=revokes_all_access
        )

    async def _read_ticket(self, token: str) -> OidcTicket:
        ticket = self._links.read_oidc_ticket(token, await self._db.quick_read(now))
        if ticket.identity.issuer != self._settings.issuer:
            raise OidcFailed
        return ticket

    @cached_property
    def _client(self) -> OidcClient:
        # Imported lazily, because requests and PyJWT are slow to load and most servers have no provider.
        from cloudgrpc.gateway.integrations.oidc import OidcClient

        return OidcClient(self._settings, self._redirect_uri)

    async def _get_metadata(self) -> ProviderMetadata:
        if self._metadata and clock.monotonic() < self._metadata_expires_s:
            return self._metadata
        return await self._discovery.get_result()

    async def _discover(self) -> ProviderMetadata:
        metadata = await self._ask(self._client.discover)
        self._metadata = metadata
        self._metadata_expires_s = clock.monotonic() + METADATA_CACHE_S
        return metadata

    async def _ask(self, request: Callable[[], T]) -> T:
        """Run a blocking request to the provider, and log any failure. Raises: OidcFailed, OidcUnavailable."""
        from cloudgrpc.gateway.integrations.oidc import FaultKind, ProviderFault

        try:
            async with asyncio.timeout(DEADLINE_S):
                return await asyncio.get_running_loop().run_in_executor(self._threads, request)
        except TimeoutError as error:
            log.warning("OpenID Connect provider: no response in %d s", DEADLINE_S)
            raise OidcUnavailable(provider=self._settings.display_name) from error
        except ProviderFault as fault:
            log.warning("OpenID Connect provider: %s", fault)
            if fault.kind in {FaultKind.CODE_REJECTED, FaultKind.TOKEN_INVALID}:
                raise OidcFailed from fault
            raise OidcUnavailable(provider=self._settings.display_name) from fault
