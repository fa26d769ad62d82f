"""Receive files from visitors: one as a PUT body, or several in a form that works without JavaScript."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from typing import TYPE_CHECKING

from multipart import MultipartError, MultipartSegment, PushMultipartParser, parse_options_header  # type: ignore[import-untyped]

from cloudgrpc.core.files.mime_types import guess_type
from cloudgrpc.errors import BodyTooLarge, FormUploadTooLarge, InvalidField, LinkFull, PeerSilent
from cloudgrpc.gateway.actions.links.visits import VisitorFile
from cloudgrpc.gateway.actions.transfers.spool import open_spool
from cloudgrpc.gateway.api.http.checksum_headers import parse_declared_checksums
from cloudgrpc.gateway.api.http.request_body import RequestBody, get_content_length

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator
    from pathlib import Path

    from starlette.requests import Request

    from cloudgrpc.gateway.actions.links.visits import LinkVisit, LinkVisits

    # A part's headers, some of its data, or None at the end of the part.
    type Event = MultipartSegment | bytes | bytearray | None

MAX_PARTS = 1000
MAX_FIELD_BYTES = 1 << 10

# The maximum number of bytes spooled at a time across all of an account's links. The error messages quote it.
MAX_SPOOLED_BYTES = 1 << 30


class VisitorUploadReceiver:
    """Receives visitors' uploads. `folder` is where files from forms are spooled until they are complete."""

    def __init__(self, visits: LinkVisits, folder: Path, silence_s: float) -> None:
        self._visits = visits
        self._folder = folder
        self._silence_s = silence_s
        # Keyed by account ID.
        self._spooled_bytes: Counter[str] = Counter()

    async def receive_body(self, request: Request, visit: LinkVisit) -> None:
        """Store a PUT body as one file. The query string gives the filename, and the sender's name in `from`."""
        size = get_content_length(request)
        query = request.query_params
        if size is None:
            raise InvalidField(field="Content-Length", reason="is required")
        name = query.get("name", "")
        file = VisitorFile(query.get("from", ""), name, size, guess_type(name), query.get("request_id", ""))
        await self._visits.upload_file(visit, file, RequestBody(request).read, parse_declared_checksums(request))

    async def receive_form(self, request: Request, visit: LinkVisit) -> AsyncIterator[str]:
        """Store the files in a form, and yield each filename once the file is safely stored."""
        await self._visits.check_may_upload(visit)
        sender = ""
        async with contextlib.aclosing(self._iter_events(request)) as events:
            async for part in events:
                if not isinstance(part, MultipartSegment):
                    continue
                if part.filename:
                    await self._store(visit, sender, part.filename, events)
                    yield part.filename
                else:
                    text = await _read_text_field(events)
                    if text and part.name == "from":
                        sender = text

    async def _store(self, visit: LinkVisit, sender: str, name: str, events: AsyncIterator[Event]) -> None:
        """Store one file from a form.

        The file is spooled to disk first, because an upload needs the size up front and a form doesn't provide it.

        Raises: LinkFull if the file exceeds the link's remaining upload allowance, and FormUploadTooLarge if the
        owner's links have spooled too much in total.
        """
        owner = visit.link.guest.account_id
        size_bytes = 0
        try:
            with open_spool(self._folder) as spool:
                async for data in _iter_part_data(events):
                    size_bytes += len(data)
                    self._spooled_bytes[owner] += len(data)
                    if size_bytes > visit.link.upload_left_bytes:
                        raise LinkFull
                    if self._spooled_bytes[owner] > MAX_SPOOLED_BYTES:
                        raise FormUploadTooLarge
                    await spool.write(data)
                await self._visits.upload_file(
                    visit, VisitorFile(sender, name, size_bytes, guess_type(name)), spool.read
                )
        finally:
            self._spooled_bytes -= Counter({owner: size_bytes})

    async def _iter_events(self, request: Request) -> AsyncGenerator[Event]:
        """Yield the multipart parser's events. Raises: PeerSilent, InvalidField (including for a truncated form)."""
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


async def _iter_part_data(events: AsyncIterator[Event]) -> AsyncIterator[bytes | bytearray]:
    while isinstance(data := await anext(events), bytes | bytearray):
        yield data


async def _read_text_field(events: AsyncIterator[Event]) -> str:
    text = b""
    async for data in _iter_part_data(events):
        text += data
        if len(text) > MAX_FIELD_BYTES:
            raise BodyTooLarge(most="1 KiB")
    return text.decode(errors="replace")
