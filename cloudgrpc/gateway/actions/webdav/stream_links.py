"""Give a phone's media player a URL for a single file, because the player can't send the app's password.

The URL is signed. Its token identifies the access key, the file and the time, so nothing needs to be stored. It works
for a few hours, and only while the key is valid. Anyone can pass it on, so the access check treats its holder as a
visitor.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.system.fair_semaphore import ACCOUNT, visitor_queue_name
from cloudgrpc.core.accounts.device_links import StreamRequest
from cloudgrpc.errors import SessionNeeded
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.links.access_check import PlayerPrincipal

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.device_links import DeviceLinks
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database


class StreamLinks:
    def __init__(self, database: Database, links: DeviceLinks) -> None:
        self._db = database
        self._links = links

    def token(self, caller: Caller, file_id: str) -> str:
        """Return a token for a file that the caller is accessing with an access key. Raises: SessionNeeded."""
        if caller.key is None:
            raise SessionNeeded
        request = StreamRequest(caller.key.key_id, file_id, caller.read_at)
        return self._links.token(request)

    async def open(self, token: str) -> tuple[PlayerPrincipal, StreamRequest]:
        """Return a token's holder and the request it encodes.

        Raises: Missing, and anything `access_key_auth.find` raises.
        """
        timestamp = await self._db.quick_read(now)
        request = self._links.read_stream(token, timestamp)
        issuer = await self._db.quick_read(access_key_auth.find_by_id, request.key_id)

        # Players are scheduled together with visitors to the account's links, so that they can't slow down the owner.
        ACCOUNT.set(visitor_queue_name(issuer.account_id))
        return PlayerPrincipal.from_caller(issuer), request
