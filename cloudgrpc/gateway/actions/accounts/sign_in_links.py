"""Let an admin create a sign-in link for a user.

`Accounts.verify_code` accepts the link in place of an emailed code.
"""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.core.accounts import sign_in_links as rules
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.gateway.actions.accounts.accounts import check_full_name
from cloudgrpc.gateway.meta.accounts import sign_in_links

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
    from cloudgrpc.gateway.meta.db import Database


@dataclass(frozen=True)
class IssuedSignInLink:
    """A newly created sign-in link.

    `urls` contains the link for each of the server's addresses. `code` is the link's secret, for typing in by hand.
    """

    email: str
    urls: list[str]
    code: str
    expires_at: int
    is_new_account: bool
    full_name: str


class SignInLinks:
    """Creates sign-in links. `digest` computes a code's stored keyed digest; `pages` lists the web app's URLs."""

    def __init__(
        self, database: Database, digest: Callable[[str], str], policy: OvercommitPolicy, pages: Sequence[str]
    ) -> None:
        self._db = database
        self._digest = digest
        self._policy = policy
        self._pages = pages

    async def create(self, who: str, full_name: str, admin: AdminIdentity) -> IssuedSignInLink:
        """Create a link for an email address or username, creating the account too if it doesn't exist.

        Raises: InvalidField, AccountNameDiffers, AccountDisabled, PoolPromised.
        """
        email = rules.parse_address(who)
        name = full_name and check_full_name(full_name)
        code = rules.encode_secret(secrets.token_bytes(rules.SECRET_BYTES))
        store = partial(sign_in_links.create, operator=admin.name, peer=CURRENT_PEER.get())
        stored = await self._db.run(store, email, name, self._digest(code), self._policy)
        urls = [rules.build_url(page, email, code) for page in self._pages]
        return IssuedSignInLink(
            email, urls, rules.format_code(code), stored.expires_at, stored.is_new_account, stored.full_name
        )
