"""Write a zip archive sequentially, in a form that programs can also read sequentially (APPNOTE 6.3).

Java's ZipInputStream, which Android apps use, has two requirements that Python's zipfile doesn't meet. First, only a
deflated entry may have its checksum after its content, so such content is wrapped in uncompressed deflate blocks.
Second, the lengths after the content must be 64-bit if, and only if, they need to be.
"""

from __future__ import annotations

import struct
import zlib
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

# Codes for the operating system that created an entry.
UNIX = 3
WINDOWS = 0

# The format's standard (DOS) date only covers the years 1980 to 2107.
MIN_DOS_TIME_S = 315_532_800
MAX_DOS_TIME_S = 4_354_819_198

# The timestamps that the 32-bit UTC field can store. The range covers both signed and unsigned values, because readers
# can tell from the DOS date which is meant.
UTC_RANGE_S = range(-(1 << 31), 1 << 32)

BLOCK_BYTES = 0xFFFF

# These values also act as markers that tell readers to look in the zip64 field.
_MAX_16 = 0xFFFF
_MAX_32 = 0xFFFF_FFFF
_STORED = 0
_DEFLATED = 8
_HAS_DESCRIPTOR = 0x8
_IS_UTF8 = 0x800
_VERSION = 20
_VERSION_64 = 45

# Fields: version, flags, method, date, CRC, stored size, original size, name length and extra field length.
_COMMON_FIELDS = struct.Struct("<HHHIIIIHH")

# Fields: comment length, disk number, internal attributes, external attributes and offset.
_DIRECTORY_FIELDS = struct.Struct("<HHHII")

# Fields: last-block flag, block length and the complement of that length.
_BLOCK_HEADER = struct.Struct("<BHH")

# Fields: type, length, flags for the timestamps that follow, and seconds since 1970.
_UTC_FIELD = struct.Struct("<HHBI")

_END_64 = struct.Struct("<4sQHHIIQQQQ")
_END_64_LOCATOR = struct.Struct("<4sIQI")
_END = struct.Struct("<4sHHHHIIH")


@dataclass(frozen=True)
class ZipEntry:
    # A folder's path ends with a slash.
    path: str
    # Seconds since 1970.
    modified_s: int
    system: int
    # File attributes, in the format used by `system`.
    attributes: int


@dataclass
class _ZipRecord:
    entry: ZipEntry
    offset: int
    size_bytes: int
    stored_bytes: int
    is_streamed: bool
    crc: int = 0

    @property
    def needs_zip64(self) -> bool:
        return self.stored_bytes >= _MAX_32


class ZipWriter:
    """A streaming zip writer. Each method returns the next bytes of the archive.

    `utc_offset_s` is the offset of the time zone used for DOS dates. Windows treats these dates as local time, and
    ignores the UTC timestamps.
    """

    def __init__(self, utc_offset_s: int) -> None:
        self._utc_offset_s = utc_offset_s
        self._offset = 0
        self._count = 0
        # The number of bytes added so far for the file being streamed.
        self._streamed_bytes = 0
        # The length of the central directory, which is the table of contents at the end of the archive.
        self._directory_bytes = 0
        # The central directory is compressed in memory, because each entry repeats its folder's path of up to 4 KiB.
        self._packer = zlib.compressobj(memLevel=4)
        self._directory: list[bytes] = []
        self._streamed: _ZipRecord

    def add_entry(self, entry: ZipEntry, content: bytes) -> bytes:
        """Add a folder or a small file."""
        record = _ZipRecord(entry, self._offset, len(content), len(content), is_streamed=False, crc=zlib.crc32(content))
        self._add_to_directory(record)
        return self._emit(self._build_local_header(record), content)

    def begin(self, entry: ZipEntry, size_bytes: int) -> bytes:
        """Start streaming a file. Pass exactly `size_bytes` bytes to `add` before calling `end`."""
        stored_bytes = size_bytes + (-(-size_bytes // BLOCK_BYTES) + 1) * _BLOCK_HEADER.size
        # Readers disagree on whether a stored length of exactly _MAX_32 needs zip64, so add an empty block to get past
        # that length.
        padding = _pack_block_header(0) if stored_bytes == _MAX_32 else b""
        self._streamed = _ZipRecord(entry, self._offset, size_bytes, stored_bytes + len(padding), is_streamed=True)
        self._streamed_bytes = 0
        return self._emit(self._build_local_header(self._streamed), padding)

    def add(self, piece: memoryview) -> bytes:
        """Return the next piece of the current file, framed as uncompressed deflate blocks.

        The block size is BLOCK_BYTES regardless of the size of the pieces, because `begin` has already used it to
        calculate the stored length.
        """
        self._streamed.crc = zlib.crc32(piece, self._streamed.crc)
        parts: list[bytes | memoryview] = []
        while piece:
            filled = self._streamed_bytes % BLOCK_BYTES
            if not filled:
                parts.append(_pack_block_header(min(BLOCK_BYTES, self._streamed.size_bytes - self._streamed_bytes)))
            parts.append(piece[: BLOCK_BYTES - filled])
            self._streamed_bytes += len(parts[-1])
            piece = piece[len(parts[-1]) :]
        return self._emit(*parts)

    def end(self) -> bytes:
        record = self._streamed
        self._add_to_directory(record)
        lengths = struct.pack(
            "<IQQ" if record.needs_zip64 else "<III", record.crc, record.stored_bytes, record.size_bytes
        )
        return self._emit(_pack_block_header(0, is_last=True), b"PK\x07\x08", lengths)

    def finish(self, piece_bytes: int) -> Iterator[bytes]:
        """Yield the central directory and the end records, which complete the archive.

        The directory was kept compressed to save memory, and is decompressed here in pieces of up to `piece_bytes`. The
        zip64 end records are only added if a count or an offset doesn't fit in the classic end record.
        """
        decompressor = zlib.decompressobj()
        self._directory.append(self._packer.flush())
        for packed in self._directory:
            while piece := decompressor.decompress(packed, piece_bytes):
                yield piece
                packed = decompressor.unconsumed_tail  # noqa: PLW2901 - the rest of it
        count = self._count
        length = self._directory_bytes
        start = self._offset
        if count >= _MAX_16 or max(length, start) >= _MAX_32:
            # The record's length field excludes the 12 bytes of the signature and of the field itself.
            rest = _END_64.size - 12
            yield _END_64.pack(b"PK\x06\x06", rest, _VERSION_64, _VERSION_64, 0, 0, count, count, length, start)
            yield _END_64_LOCATOR.pack(b"PK\x06\x07", 0, start + length, 1)
        count = min(count, _MAX_16)
        yield _END.pack(b"PK\x05\x06", 0, 0, count, count, min(length, _MAX_32), min(start, _MAX_32), 0)

    def _emit(self, *parts: bytes | memoryview) -> bytes:
        data = b"".join(parts)
        self._offset += len(data)
        return data

    def _build_local_header(self, record: _ZipRecord) -> bytes:
        if record.needs_zip64:
            return b"PK\x03\x04" + b"".join(self._pack_fields(record, _MAX_32, _MAX_32, [0, 0]))
        length = 0 if record.is_streamed else record.size_bytes
        return b"PK\x03\x04" + b"".join(self._pack_fields(record, length, length, []))

    def _add_to_directory(self, record: _ZipRecord) -> None:
        """Add a finished entry to the central directory, which is kept compressed until `finish` writes it.

        Values that go in the 64-bit zip64 field have _MAX_32 as a marker in their 32-bit fields.
        """
        lengths = (record.stored_bytes, record.size_bytes)
        zip64 = []
        # Always write the lengths along with the offset, because unzip misreads a lone offset after certain lengths.
        if record.needs_zip64 or record.offset >= _MAX_32:
            lengths = (_MAX_32, _MAX_32)
            zip64 = [record.size_bytes, record.stored_bytes, record.offset]
        fields, names = self._pack_fields(record, *lengths, zip64)
        directory_fields = _DIRECTORY_FIELDS.pack(0, 0, 0, record.entry.attributes, _MAX_32 if zip64 else record.offset)
        header = b"PK\x01\x02" + bytes([_VERSION_64, record.entry.system]) + fields + directory_fields + names
        if packed := self._packer.compress(header):
            self._directory.append(packed)
        self._directory_bytes += len(header)
        self._count += 1

    def _pack_fields(
        self, record: _ZipRecord, stored_bytes: int, size_bytes: int, zip64: list[int]
    ) -> tuple[bytes, bytes]:
        """Return the parts that an entry's local header and its central directory record have in common.

        The first part is the fixed fields, and the second is the name followed by the extra fields. `zip64` contains
        the 64-bit values for the zip64 extra field (type 1), or is empty. Extra field 0x5455 stores the time in UTC,
        because the DOS date has no time zone.
        """
        name = record.entry.path.encode()
        seconds = record.entry.modified_s
        extra = struct.pack(f"<HH{len(zip64)}Q", 1, 8 * len(zip64), *zip64) if zip64 else b""
        if seconds in UTC_RANGE_S:
            extra += _UTC_FIELD.pack(0x5455, _UTC_FIELD.size - 4, 1, seconds % (1 << 32))
        flags, method = (_IS_UTF8 | _HAS_DESCRIPTOR, _DEFLATED) if record.is_streamed else (_IS_UTF8, _STORED)
        version = _VERSION_64 if zip64 else _VERSION
        date = _to_dos_date(seconds + self._utc_offset_s)
        fields = _COMMON_FIELDS.pack(
            version, flags, method, date, record.crc, stored_bytes, size_bytes, len(name), len(extra)
        )
        return fields, name + extra


def _pack_block_header(length: int, *, is_last: bool = False) -> bytes:
    return _BLOCK_HEADER.pack(is_last, length, length ^ 0xFFFF)


def _to_dos_date(seconds: int) -> int:
    year, month, day, hour, minute, second = datetime.fromtimestamp(
        min(max(seconds, MIN_DOS_TIME_S), MAX_DOS_TIME_S), UTC
    ).timetuple()[:6]
    return (year - 1980) << 25 | month << 21 | day << 16 | hour << 11 | minute << 5 | second // 2
