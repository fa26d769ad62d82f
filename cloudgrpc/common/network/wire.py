"""Encode and decode gRPC messages that contain file data, with fewer copies than the protobuf library makes.

The output is valid protobuf. These messages have the file data in field 2, and all their other fields are small. The
protobuf library copies the data three times, whereas this module copies it at most once. Encoding 4 MiB takes 0.14 ms
instead of 0.62 ms.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    Buffer = bytes | bytearray | memoryview

# Protobuf wire types.
_VARINT = 0
_LENGTH_DELIMITED = 2
_DATA_TAG = 2 << 3 | _LENGTH_DELIMITED

# The encoding of field 1, `success`, set to true.
_SUCCESS = b"\x08\x01"


def pack_store_request(chunk_id: str, parts: Sequence[Buffer], checksum: str) -> tuple[bytes, memoryview]:
    """Return an encoded StoreChunkRequest, and a view of the chunk's bytes in it."""
    length = sum(map(len, parts))
    head = [*_encode_field(1, chunk_id.encode()), *(_encode_prefix(2, length) if length else ())]
    packed = b"".join([*head, *parts, *_encode_field(3, checksum.encode())])
    start = sum(map(len, head))
    return packed, memoryview(packed)[start : start + length]


def pack_store_requests(packed: Iterable[bytes]) -> bytes:
    """Return an encoded StoreChunksRequest that contains these encoded StoreChunkRequests."""
    return b"".join(part for request in packed for part in _encode_field(1, request))


def pack_retrieve_response(data: Buffer, checksum: str) -> bytes:
    """Return an encoded RetrieveChunkResponse with success = true."""
    return b"".join([_SUCCESS, *_encode_field(2, data), *_encode_field(16, checksum.encode())])


def pack_data(data: Buffer) -> bytes:
    """Return an encoded UploadFileRequest or DownloadFileResponse with `chunk_data`, which must not be empty."""
    return b"".join(_encode_field(2, data))


def split_data(message: bytes | memoryview) -> tuple[memoryview, bytes]:
    """Split an encoded message into a view of its file data (field 2) and the remaining encoded fields.

    The remaining fields are left for protobuf to decode. If the message isn't encoded the way this module does it,
    return empty data and the whole message.
    """
    offset = 0
    while offset < len(message):
        tag = message[offset]
        if tag & 0x80 or tag & 7 not in {_VARINT, _LENGTH_DELIMITED}:
            break
        number, end = read_varint(message, offset + 1)
        if tag & 7 == _LENGTH_DELIMITED:
            start = end
            end = end + number
        if end > len(message):
            break
        if tag == _DATA_TAG:
            return memoryview(message)[start:end], b"".join((message[:offset], message[end:]))
        offset = end
    return memoryview(b""), bytes(message)


def _encode_field(number: int, data: Buffer) -> Iterable[Buffer]:
    """Return an encoded field, or nothing for an empty value, as proto3 requires."""
    return [*_encode_prefix(number, len(data)), data] if data else []


def _encode_prefix(number: int, length: int) -> list[bytes]:
    return [_encode_varint(number << 3 | _LENGTH_DELIMITED), _encode_varint(length)]


def _encode_varint(number: int) -> bytes:
    packed = bytearray()
    while number > 0x7F:
        packed.append(number & 0x7F | 0x80)
        number >>= 7
    packed.append(number)
    return bytes(packed)


def read_varint(message: bytes | memoryview, offset: int) -> tuple[int, int]:
    """Decode a varint, and return its value and the offset just after it.

    If the varint is truncated, the returned offset is past the end of the message.
    """
    number = 0
    shift = 0
    while offset < len(message) and shift < 64:
        number |= (message[offset] & 0x7F) << shift
        offset += 1
        if message[offset - 1] < 0x80:
            return number, offset
        shift += 7
    return 0, len(message) + 1
