"""Encode and decode gRPC messages that contain file data, with fewer copies than the protobuf library makes.

The result is valid protobuf. These messages have the file data in field 2, and only small other fields. The protobuf
library copies the data three times, this module at most once. Encoding 4 MiB takes 0.14 ms instead of 0.62 ms. Before,
copying took a fifth of the gateway's CPU time.
"""

from __future__ import annotations

import ctypes
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    Buffer = bytes | memoryview
    Fill = Callable[[memoryview], object]  # must write every byte, and must not keep the view

CHECKSUM_LETTERS = 32  # length of a chunk's checksum in hex digits

_VARINT, _WITH_LENGTH = 0, 2  # protobuf's wire types
_DATA = 2 << 3 | _WITH_LENGTH
_SUCCESS = b"\x08\x01"  # field 1, `success`: true

# The C function of CPython that creates a bytes object. Its content may be written until other code sees the object.
_blank = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_ssize_t)(
    ("PyBytes_FromStringAndSize", ctypes.pythonapi)
)
_address = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object)(("PyBytes_AsString", ctypes.pythonapi))
_view = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_ssize_t, ctypes.c_int)(
    ("PyMemoryView_FromMemory", ctypes.pythonapi)
)
_WRITABLE = 0x200


class Laid(NamedTuple):
    """A piece of file data to send to a client, and the encoded message that contains it, if it exists already."""

    data: memoryview
    message: bytes | None = None

    def part(self, start: int, end: int) -> Laid:
        """Return the bytes from `start` to `end`. Keep the encoded message only if they are all of its data."""
        data = self.data[start:end]
        return self if len(data) == len(self.data) else Laid(data)

    def packed(self) -> bytes:
        return self.message or pack_data(self.data)


def filled(length: int, fill: Fill) -> bytes:
    """Return a bytes object of this length. `fill` writes the content directly into its memory.

    Otherwise Python would copy the content, or write zeros first. Either would take a tenth of the gateway's time for a
    chunk.

    Raises: what `fill` raises.
    """
    new, view = _unfilled(length)
    fill(view)
    return new


def _unfilled(length: int) -> tuple[bytes, memoryview]:
    """Return a new bytes object, and a writable view of its memory. Write only before other code sees the object."""
    new: bytes = _blank(None, length)
    return new, _view(_address(new), length, _WRITABLE)


def pack_store_request(chunk_id: str, parts: Sequence[Buffer], checksum: str) -> tuple[bytes, memoryview]:
    """Return an encoded StoreChunkRequest, and a view of the chunk's bytes in it."""
    length = sum(map(len, parts))
    head = [*_field(1, chunk_id.encode()), *(_prefix(2, length) if length else ())]
    packed = b"".join([*head, *parts, *_field(3, checksum.encode())])
    start = sum(map(len, head))
    return packed, memoryview(packed)[start : start + length]


def fill_store_request(
    chunk_id: str, length: int, fill: Fill, checksum_of: Callable[[memoryview], str]
) -> tuple[bytes, memoryview, str]:
    """Return an encoded StoreChunkRequest, a view of the chunk's bytes in it, and their checksum.

    `fill` writes the chunk's `length` bytes into the message. `checksum_of` returns their checksum, which must have
    CHECKSUM_LETTERS characters.
    """
    head = b"".join([*_field(1, chunk_id.encode()), *(_prefix(2, length) if length else ())])
    tail = b"".join(_prefix(3, CHECKSUM_LETTERS))
    start, end = len(head), len(head) + length
    checksum = ""

    def fill_all(view: memoryview) -> None:
        nonlocal checksum
        view[:start] = head
        fill(view[start:end])
        checksum = checksum_of(view[start:end])
        view[end:] = tail + checksum.encode()

    packed = filled(end + len(tail) + CHECKSUM_LETTERS, fill_all)
    return packed, memoryview(packed)[start:end], checksum


def pack_store_requests(packed: Iterable[bytes]) -> bytes:
    """Return an encoded StoreChunksRequest that contains these encoded StoreChunkRequests."""
    return b"".join(part for one in packed for part in _field(1, one))


def pack_retrieve_response(data: Buffer, checksum: str) -> bytes:
    """Return an encoded RetrieveChunkResponse with success = true."""
    return b"".join([_SUCCESS, *_field(2, data), *_field(16, checksum.encode())])


def pack_data(data: Buffer) -> bytes:
    """Return an encoded UploadFileRequest or DownloadFileResponse with `chunk_data`, which must not be empty."""
    return b"".join(_field(2, data))


def fill_data(length: int, fill: Fill) -> bytes:
    """Return a message like `pack_data`, but let `fill` write the data into it. `length`: bytes of data, at least 1."""
    head = b"".join(_prefix(2, length))

    def fill_all(view: memoryview) -> None:
        view[: len(head)] = head
        fill(view[len(head) :])

    return filled(len(head) + length, fill_all)


def lay_filled(length: int, piece_bytes: int, fill: Callable[[Sequence[memoryview]], object]) -> list[Laid]:
    """Return `length` bytes of file data, in encoded messages of up to `piece_bytes` each.

    `fill` writes the data into all messages. Raises: what `fill` raises.
    """
    messages, views = list[bytes](), list[memoryview]()
    for start in range(0, length, piece_bytes):
        size = min(piece_bytes, length - start)
        head = b"".join(_prefix(2, size))
        message, view = _unfilled(len(head) + size)
        view[: len(head)] = head
        messages.append(message)
        views.append(view[len(head) :])
    fill(views)
    return [Laid(memoryview(message)[-len(view) :], message) for message, view in zip(messages, views, strict=True)]


def lay(data: Buffer, piece_bytes: int) -> list[Laid]:
    """Split file data into pieces of up to `piece_bytes`. They have no encoded messages yet."""
    whole = memoryview(data)
    return [Laid(whole[start : start + piece_bytes]) for start in range(0, len(whole), piece_bytes)]


def split_data(message: bytes) -> tuple[memoryview, bytes]:
    """Split an encoded message into a view of the file data in field 2 and the other fields, for protobuf to decode.

    If the message is not encoded as this module does it, return no data and the whole message.
    """
    at = 0
    while at < len(message):
        tag = message[at]
        if tag & 0x80 or tag & 7 not in {_VARINT, _WITH_LENGTH}:
            break
        number, end = read_varint(message, at + 1)
        if tag & 7 == _WITH_LENGTH:
            start, end = end, end + number
        if end > len(message):
            break
        if tag == _DATA:
            return memoryview(message)[start:end], message[:at] + message[end:]
        at = end
    return memoryview(b""), message


def _field(number: int, data: Buffer) -> Iterable[Buffer]:
    """Return an encoded field, or nothing for an empty value, as proto3 requires."""
    return [*_prefix(number, len(data)), data] if data else []


def _prefix(number: int, length: int) -> list[bytes]:
    return [_varint(number << 3 | _WITH_LENGTH), _varint(length)]


def _varint(number: int) -> bytes:
    packed = bytearray()
    while number > 0x7F:
        packed.append(number & 0x7F | 0x80)
        number >>= 7
    packed.append(number)
    return bytes(packed)


def read_varint(message: bytes, at: int) -> tuple[int, int]:
    """Decode a number. Return it with the position after it.

    If the message ends within the number, the position is past the message's end.
    """
    number = shift = 0
    while at < len(message) and shift < 64:
        number |= (message[at] & 0x7F) << shift
        at += 1
        if message[at - 1] < 0x80:
            return number, at
        shift += 7
    return 0, len(message) + 1
