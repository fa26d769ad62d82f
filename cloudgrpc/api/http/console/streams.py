"""Send the answers of a streaming RPC as one JSON object a line, and those of a backup as its bytes."""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Any

import msgspec
from google.protobuf import json_format
from starlette.responses import Response

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable

    from google.protobuf.message import Message
    from starlette.types import Receive, Scope, Send


class AnswerStream(Response):
    """A response that also stands in for the RPC's gRPC context.

    As with gRPC, the headers wait for the first answer. So an early error is an ordinary error response, and a later
    one cuts the connection.
    """

    def __init__(self, answers: Callable[..., AsyncGenerator[Any, None]], request: Message) -> None:
        self._answers, self._request = answers, request
        self._is_file = isinstance(request, pb.BackupMetadataRequest)
        self._has_begun = False
        kind = "application/octet-stream" if self._is_file else "application/x-ndjson"
        self.init_headers({"Content-Type": kind, "Cache-Control": "no-store", "X-Accel-Buffering": "no"})

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self._send = send
        async with contextlib.aclosing(self._answers(self._request, self)) as answers:
            async for answer in answers:
                await self._write(answer.data if self._is_file else _line(answer), has_more=True)
        await self._write(b"", has_more=False)

    async def send_initial_metadata(self, _metadata: object = ()) -> None:
        if not self._has_begun:
            self._has_begun = True
            await self._send({"type": "http.response.start", "status": 200, "headers": self.raw_headers})

    async def _write(self, data: bytes, *, has_more: bool) -> None:
        await self.send_initial_metadata()
        await self._send({"type": "http.response.body", "body": data, "more_body": has_more})


def _line(answer: Message) -> bytes:
    return msgspec.json.encode(json_format.MessageToDict(answer)) + b"\n"
