"""Receive the files that visitors send: one as the body of a PUT, or several in a form, which needs no script."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from typing import TYPE_CHECKING, TypeAlias

from multipart import MultipartError, MultipartSegment, PushMultipartParser, parse_options_header  # type: ignore[import-untyped]

from cloudgrpc.actions.links.visits import DroppedFile
from cloudgrpc.actions.transfers.spool import spooled
from cloudgrpc.api.http.request_body import RequestBody, length_of
from cloudgrpc.api.http.stated_checksums import stated_checksums
from cloudgrpc.core.files.mime_types import type_by_name
from cloudgrpc.errors import BodyTooLarge, InvalidField, LinkFull, PeerSilent

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator
    from pathlib import Path

    from starlette.requests import Request

    from cloudgrpc.actions.links.visits import Visit, Visits

    # An event is the head of a part, some of its bytes, or None for its end.
    Event: TypeAlias = MultipartSegment | bytes | bytearray | None

MAX_PARTS = 1000
FIELD_BYTES = 1 << 10

# All links of one account may spool this many bytes together.
SPOOLED_BYTES = 1 << 30


class Receiver:
    """`folder`: where the files of forms wait until they are complete."""

    def __init__(self, visits: Visits, folder: Path, silence_s: float) -> None:
        self._visits = visits
        self._folder = folder
        self._silence_s = silence_s
        # The keys are account IDs.
        self._spooled_bytes: Counter[str] = Counter()

    async def body(self, request: Request, visit: Visit) -> None:
        """Store the body of a PUT as one file. The query gives its name, and in `from` the sender's name."""
        size = length_of(request)
        query = request.query_params
        if size is None:
            raise InvalidField(field="Content-Length", reason="is required")
        name = query.get("name", "")
        file = DroppedFile(query.get("from", ""), name, size, type_by_name(name), query.get("request_id", ""))
        await self._visits.drop(visit, file, RequestBody(request).read, stated_checksums(request))

    async def form(self, request: Request, visit: Visit) -> AsyncIterator[str]:
        """Store the files of a form, and yield the name of each once it is safe."""
        await self._visits.check_may_upload(visit)
        sender = ""
        async with contextlib.aclosing(self._events(request)) as events:
            async for part in events:
                if not isinstance(part, MultipartSegment):
                    continue
                if part.filename:
                    await self._store(visit, sender, part.filename, events)
                    yield part.filename
                else:
                    text = await _text(events)
                    if text and part.name == "from":
                        sender = text

    async def _store(self, visit: Visit, sender: str, name: str, events: AsyncIterator[Event]) -> None:
        """Store one file of a form. It is spooled to disk first, because an upload needs the size and a form omits it.

        Raises: LinkFull if the file exceeds what the link may still take, or the owner's links spool too much together.
        """
        owner = visit.link.guest.account_id
        held_bytes = 0
        try:
            with spooled(self._folder) as spool:
                async for data in _content(events):
                    held_bytes += len(data)
                    self._spooled_bytes[owner] += len(data)
                    if held_bytes > visit.link.upload_left_bytes or self._spooled_bytes[owner] > SPOOLED_BYTES:
                        raise LinkFull
                    await spool.write(data)
                await self._visits.drop(visit, DroppedFile(sender, name, held_bytes, type_by_name(name)), spool.read)
        finally:
            self._spooled_bytes -= Counter({owner: held_bytes})

    async def _events(self, request: Request) -> AsyncGenerator[Event]:
        """Yield what the parser finds. Raises: PeerSilent, InvalidField, also for a form that was cut off."""
        boundary = parse_options_header(request.headers.get("content-type", ""))[1].get("boundary", "")
        body = RequestBody(request)
        try:
            parser = PushMultipartParser(boundary, max_segment_count=MAX_PARTS)
            while not parser.closed:
                async with asyncio.timeout(self._silence_s):
                    data = await body.read()
                for event in parser.parse(bytes(data)):
                    yield event
        except TimeoutError as error:
            raise PeerSilent(seconds=self._silence_s) from error
        except MultipartError as error:
            raise InvalidField(field="form", reason="is incomplete") from error


async def _content(events: AsyncIterator[Event]) -> AsyncIterator[bytes | bytearray]:
    while isinstance(data := await anext(events), bytes | bytearray):
        yield data


async def _text(events: AsyncIterator[Event]) -> str:
    text = b""
    async for data in _content(events):
        text += data
        if len(text) > FIELD_BYTES:
            raise BodyTooLarge(most="1 KiB")
    return text.decode(errors="replace")
