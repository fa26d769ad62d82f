"""Read and write the metadata backup file format, which is the same for SQLite and PostgreSQL.

    JSON lines, compressed with gzip, followed by 32 bytes: the BLAKE3 digest of everything before them

        {"cloudgrpc_backup":1,"program":...,"schema":["0001_first",...],"cluster_id":...,"made_at":...,"engine":...}
        {"table":"account","columns":["account_id","email",...]}
        ["5c...","alice@example.org",...]          one line for each row; each table appears once
        ...
        {"rows":{"account":12,...}}                the number of rows in each table

Each row comes after the rows it references, such as its folder, account or chunk. Truncated or damaged files are
rejected.
"""

from __future__ import annotations

import itertools
import zlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import msgspec
from blake3 import blake3

from cloudgrpc.errors import BackupUnreadable

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence


FORMAT = 1

# Takes half the time of gzip's default level 6, and produces files that are 10% larger.
COMPRESSION_LEVEL = 1

# The zlib `wbits` value for the largest window size and a gzip header.
GZIP_WBITS = 31

DIGEST_BYTES = 32

# The number of bytes to decompress at a time. Larger than a typical line.
PIECE_BYTES = 1 << 20

MAX_LINE_BYTES = 16 << 20

_ENCODER = msgspec.json.Encoder()
_DECODER = msgspec.json.Decoder(list[str | int | float | bool | None] | dict[str, Any])


class BackupHeader(msgspec.Struct):
    """The first line of a backup. `made_at` is the backup time according to the database's clock."""

    cloudgrpc_backup: int
    program: str
    schema: list[str]
    cluster_id: str
    made_at: int
    engine: str


class BackupTableHeading(msgspec.Struct):
    """The line that precedes a table's rows and lists its columns."""

    table: str
    columns: list[str]


class BackupRowCounts(msgspec.Struct):
    """The last line: the number of rows in each table."""

    rows: dict[str, int]


@dataclass(frozen=True)
class TableRows:
    """A batch of consecutive rows from one table, with the table's heading."""

    heading: BackupTableHeading
    rows: list[list[Any]]


class BackupPacker:
    """Encodes lines as the bytes of a backup file."""

    def __init__(self) -> None:
        self._zip = zlib.compressobj(COMPRESSION_LEVEL, wbits=GZIP_WBITS)
        self._digest = blake3()

    def pack(self, lines: Sequence[object]) -> bytes:
        return self._add_to_digest(self._zip.compress(_ENCODER.encode_lines(lines)))

    def finish(self) -> bytes:
        return self._add_to_digest(self._zip.flush()) + self._digest.digest()

    def _add_to_digest(self, packed: bytes) -> bytes:
        self._digest.update(packed)
        return packed


class BackupDigestCheck:
    """Incrementally verifies that a file ends with the digest of its preceding content."""

    def __init__(self) -> None:
        self._digest = blake3()
        self._last = b""

    def update(self, data: bytes) -> None:
        pending = self._last + data
        self._digest.update(pending[:-DIGEST_BYTES])
        self._last = pending[-DIGEST_BYTES:]

    def check(self) -> None:
        """Verify the digest once the whole file has been read. Raises: BackupUnreadable."""
        if self._digest.digest() != self._last:
            raise BackupUnreadable(reason="it's truncated, damaged or not a backup")


def write(parts: Iterable[BackupHeader | TableRows]) -> Iterator[bytes]:
    """Yield the bytes of a backup file with the given header and rows.

    To include a table that has no rows, pass one empty part for it.
    """
    packer = BackupPacker()
    counts = dict[str, int]()
    for part in parts:
        if isinstance(part, BackupHeader):
            yield packer.pack([part])
            continue
        if part.heading.table not in counts:
            counts[part.heading.table] = 0
            yield packer.pack([part.heading])
        counts[part.heading.table] += len(part.rows)
        yield packer.pack(part.rows)
    yield packer.pack([BackupRowCounts(rows=counts)])
    yield packer.finish()


def read(pieces: Iterable[bytes], *, with_empty: bool = False) -> Iterator[BackupHeader | TableRows]:
    """Yield a backup's header, then its rows. With `with_empty`, each table starts with an empty part.

    `pieces` is the file's content without the trailing digest, which the caller must already have verified.

    Raises: BackupUnreadable, possibly after some rows have been yielded.
    """
    checker = _BackupLineChecker()
    for lines in _read_lines(pieces):
        for is_rows, group in itertools.groupby(lines, lambda line: isinstance(line, list)):
            if is_rows:
                yield checker.rows(list(group))
                continue
            for line in group:
                part = checker.read_control_line(line)
                if part and (with_empty or isinstance(part, BackupHeader)):
                    yield part
    checker.end()


class _BackupLineChecker:
    """Checks that the lines of a backup are in a valid order."""

    def __init__(self) -> None:
        self._header: BackupHeader | None = None
        self._heading: BackupTableHeading | None = None
        self._counts: dict[str, int] = {}
        self._stated: BackupRowCounts | None = None

    def rows(self, rows: list[list[Any]]) -> TableRows:
        if self._heading is None or self._stated is not None:
            raise BackupUnreadable(reason="it contains rows that don't belong to any table")
        if any(len(row) != len(self._heading.columns) for row in rows):
            raise BackupUnreadable(reason=f"a row in {self._heading.table} doesn't match the table's columns")
        self._counts[self._heading.table] += len(rows)
        return TableRows(self._heading, rows)

    def read_control_line(self, line: dict[str, Any]) -> BackupHeader | TableRows | None:
        """Process a line that isn't a row. Return the header, a table's initial empty part, or None at the end.

        The first such line is the header, and the last contains the row counts, which `end` verifies. Each line in
        between starts a table.

        Raises: BackupUnreadable.
        """
        if self._header is None:
            self._header = _parse_header(line)
            return self._header
        if self._stated is not None:
            raise BackupUnreadable(reason="it contains unexpected data after the end of the backup")
        if "rows" in line:
            self._stated = _convert(line, BackupRowCounts)
            return None
        self._heading = _convert(line, BackupTableHeading)
        if self._heading.table in self._counts:
            raise BackupUnreadable(reason=f"it contains the table {self._heading.table} twice")
        self._counts[self._heading.table] = 0
        return TableRows(self._heading, [])

    def end(self) -> None:
        if self._stated is None or self._stated.rows != self._counts:
            raise BackupUnreadable(reason="the number of rows doesn't match the count recorded in the backup")


def _parse_header(line: dict[str, Any]) -> BackupHeader:
    if "cloudgrpc_backup" not in line:
        raise BackupUnreadable(reason="it isn't a CloudGrpc metadata backup")
    if line["cloudgrpc_backup"] != FORMAT:
        raise BackupUnreadable(
            reason="its format isn't recognised; use the version of CloudGrpc that created it, or a newer one"
        )
    return _convert(line, BackupHeader)


def _convert[T](line: dict[str, Any], kind: type[T]) -> T:
    try:
        return msgspec.convert(line, kind)
    except msgspec.ValidationError as error:
        raise BackupUnreadable(reason=f"it contains an invalid line: {error}") from error


def _read_lines(pieces: Iterable[bytes]) -> Iterator[list[Any]]:
    """Decompress a backup and yield its decoded JSON lines in batches.

    Each step decompresses at most `PIECE_BYTES`, so memory use stays low even for a huge file. `rest` carries an
    incomplete line over to the next step.

    Raises: BackupUnreadable.
    """
    decompressor = zlib.decompressobj(wbits=GZIP_WBITS)
    rest = b""
    for piece in pieces:
        remaining = piece
        while remaining:
            try:
                data = decompressor.decompress(remaining, PIECE_BYTES)
            except zlib.error as error:
                raise BackupUnreadable(reason=f"it can't be decompressed: {error}") from error
            remaining = decompressor.unconsumed_tail
            complete, _, rest = (rest + data).rpartition(b"\n")
            if len(rest) > MAX_LINE_BYTES:
                raise BackupUnreadable(reason="it contains a line that is too long")
            yield _decode_lines(complete)
    if rest or not decompressor.eof:
        raise BackupUnreadable(reason="it ends unexpectedly")


def _decode_lines(data: bytes) -> list[Any]:
    try:
        lines: list[Any] = _DECODER.decode_lines(data)
    except msgspec.DecodeError as error:
        raise BackupUnreadable(reason=f"it contains an unreadable line: {error}") from error
    return lines
