"""Record whether an upload failed before its client learns of it, because the client may respond with a deletion."""

from __future__ import annotations

from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.types import Message, Scope, Send

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads


@dataclass(frozen=True)
class WatchedUpload:
    failed_uploads: FailedUploads
    key: str
    names: Names
    # Whether the other gateways need to know about a failure.
    is_shared: bool
    # False for one request of a multipart upload, whose success doesn't make up for another's failure.
    is_complete: bool = True
    ignored_statuses: tuple[int, ...] = ()

    async def run(self, scope: Scope, respond: Callable[[Send], Awaitable[None]], send: Send) -> None:
        """Run the whole request, because the gateway can be too busy for it before its key has been checked."""

        async def record_and_send(message: Message) -> None:
            if message["type"] == "http.response.start" and message["status"] not in self.ignored_statuses:
                # For a client that has stopped waiting, the upload has failed even if the file was stored.
                if message["status"] >= HTTPStatus.BAD_REQUEST or scope["cloudgrpc.is_client_gone"]():
                    await self._record_failure()
                elif self.is_complete:
                    self.failed_uploads.record_success(self.key, self.names)
            await send(message)

        with self.failed_uploads.track(self.key, self.names):
            try:
                await respond(record_and_send)
            except BaseException:
                await self._record_failure()
                raise

    async def _record_failure(self) -> None:
        self.failed_uploads.record_failure(self.key, self.names)
        if self.is_shared:
            await self.failed_uploads.share_failure(self.key, self.names)
