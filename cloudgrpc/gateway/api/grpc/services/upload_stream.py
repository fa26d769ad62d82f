"""Read upload streams, which consist of a message describing the file followed by messages with its data.

The messages arrive still serialized (see network/wire.py). Both request types carry the file data in field 2.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

import grpc
from google.protobuf.message import DecodeError

from cloudgrpc.common.network.wire import split_data
from cloudgrpc.core.files import paths
from cloudgrpc.core.files.mime_types import choose_type
from cloudgrpc.errors import InvalidField, PeerSilent
from cloudgrpc.gateway.api.grpc.services import serializers
from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

Context = grpc.aio.ServicerContext[Any, Any]
Request = pb.UploadFileRequest | pb.PutChunksRequest

MAX_REQUEST_ID_BYTES = 128
MAX_MIME_TYPE_BYTES = 255
# How long to wait for gRPC to cancel a broken stream. 4 ms was enough on a busy machine. This rarely delays an upload,
# because the last chunk usually takes longer than this to reach the nodes.
CANCEL_WAIT_S = 0.01


class MessageStream:
    """A stream of messages of type `kind`. Only the first message has the field named by `head`.

    Messages are read one at a time, because gRPC's iterator keeps each message in memory until the next one arrives.
    """

    def __init__(self, context: Context, silence_s: float, kind: type[Request], head: str) -> None:
        self._context = context
        self._silence_s = silence_s
        self._kind = kind
        self._head = head

    async def head(self) -> Any:
        """Return the content of the first message. Raises: InvalidField, PeerSilent."""
        try:
            async with asyncio.timeout(self._silence_s):
                packed = await self._read() or b""
        except TimeoutError as error:
            raise PeerSilent(seconds=self._silence_s) from error
        first = self._parse(packed)
        if first.WhichOneof("data") != self._head:
            raise InvalidField(field=self._head, reason="must be sent first")
        return getattr(first, self._head)

    async def data(self) -> memoryview:
        """Return the next piece of the file, or an empty one at the end of the stream. Skips empty messages.

        Raises: InvalidField.
        """
        while (packed := await self._read()) is not None:
            data, rest = split_data(packed)
            # The message has fields other than the data, so it needs a full protobuf parse.
            if rest:
                message = self._parse(packed)
                if message.WhichOneof("data") == self._head:
                    raise InvalidField(field=self._head, reason="must be sent only once")
                data = memoryview(message.chunk_data)
            if data:
                return data
        # gRPC ends a broken stream just like a complete one, and only cancels this task shortly afterwards.
        await asyncio.sleep(CANCEL_WAIT_S)
        return memoryview(b"")

    async def _read(self) -> bytes | None:
        """Return the next message, or None at the end of the stream."""
        message: object = await self._context.read()
        return message if isinstance(message, bytes) else None

    def _parse(self, packed: bytes) -> Request:
        try:
            return self._kind.FromString(packed)
        except DecodeError as error:
            raise InvalidField(field="message", reason=f"isn't a valid {self._kind.DESCRIPTOR.name}") from error


def parse_request(caller: Caller, metadata: pb.FileMetadata) -> UploadRequest:
    """Validate a file's metadata and build an `UploadRequest` from it. Raises: InvalidField."""
    paths.check_name(metadata.filename, "filename")
    if metadata.file_size < 0:
        raise InvalidField(field="file_size", reason="must not be negative")
    if len(metadata.request_id.encode()) > MAX_REQUEST_ID_BYTES or "\0" in metadata.request_id:
        raise InvalidField(
            field="request_id", reason=f"must be at most {MAX_REQUEST_ID_BYTES} bytes and contain no NUL characters"
        )
    if len(metadata.mime_type.encode()) > MAX_MIME_TYPE_BYTES or not metadata.mime_type.isprintable():
        raise InvalidField(field="mime_type", reason=f"must be printable text of at most {MAX_MIME_TYPE_BYTES} bytes")
    attributes = serializers.parse_attributes(metadata)
    attributes.check_content(metadata.file_size)
    return UploadRequest(
        principal=caller,
        parent_id=serializers.parse_folder_id(metadata.parent_folder_id),
        name=metadata.filename,
        size_bytes=metadata.file_size,
        mime_type=choose_type(metadata.filename, metadata.mime_type),
        request_id=metadata.request_id,
        expected_version=serializers.expected_version(metadata),
        attributes=attributes,
        only_if_changed=metadata.only_if_changed,
    )
