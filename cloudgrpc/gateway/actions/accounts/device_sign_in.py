"""Let an app get an access key without ever seeing a sign-in code.

The app receives a secret and a link. The link contains the digest of a key that can only be derived from the secret.
When the user approves the device in the web app, that digest is stored as an access key. Nothing is stored before then,
so any gateway can handle any step.
"""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING

from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.core.accounts.access_keys import MAX_NAME_LENGTH, AccessKeyOptions
from cloudgrpc.core.accounts.device_links import DeviceLinks, DeviceRequest
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.webdav.phones import detect_phone
from cloudgrpc.gateway.meta.accounts import access_keys
from cloudgrpc.gateway.meta.db import now

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import DriveLimits

SECRET_BYTES = 32
DEFAULT_DEVICE_NAME = "App"


class DeviceSignIn:
    """Handles the steps of signing in an app. `digest` computes the keyed digest stored for an access key."""

    def __init__(
        self, database: Database, links: DeviceLinks, digest: Callable[[str], str], limits: DriveLimits
    ) -> None:
        self._db = database
        self._links = links
        self._digest = digest
        self._limits = limits

    async def begin(self, agent: str) -> tuple[str, str]:
        """Return the app's secret, and the token for the link."""
        secret = secrets.token_hex(SECRET_BYTES)
        name = detect_phone(agent) or "".join(filter(is_one_line, agent))[:MAX_NAME_LENGTH].strip()
        digest = self._digest(self._links.derive_access_key(secret))
        request = DeviceRequest(
            digest, name or DEFAULT_DEVICE_NAME, CURRENT_PEER.get().host, await self._db.quick_read(now)
        )
        return secret, self._links.token(request)

    async def read(self, token: str) -> DeviceRequest:
        """Return the request encoded in a link's token. Raises: DeviceLinkEnded."""
        return self._links.read(token, await self._db.quick_read(now))

    async def allow(self, caller: Caller, request: DeviceRequest) -> None:
        """Grant the device its key. Retrying has no effect. Raises: DeviceLinkEnded, TooManyAccessKeys."""
        options = AccessKeyOptions(request.name, is_for_device=True)
        peer = CURRENT_PEER.get()
        await self._db.run(access_keys.create_if_missing, caller, options, request.key_digest, self._limits, peer=peer)

    async def collect(self, secret: str) -> tuple[str, str] | None:
        """Return the account's email address and the key, if the device is approved and hasn't used the key yet."""
        key = self._links.derive_access_key(secret)
        email = await self._db.quick_read(access_keys.find_pending_owner, self._digest(key))
        return (email, key) if email else None
