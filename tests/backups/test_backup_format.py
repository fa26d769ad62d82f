"""Test that rows round-trip through a backup file, and that truncated, modified or invalid files are rejected."""

from __future__ import annotations

import zlib
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.backups.backup_format import (
    DIGEST_BYTES,
    GZIP_WBITS,
    PIECE_BYTES,
    BackupDigestCheck,
    BackupHeader,
    BackupPacker,
    TableRows,
    read,
)
from cloudgrpc.errors import BackupUnreadable

pytestmark = pytest.mark.quick

HEADER = {"cloudgrpc_backup": 1, "program": "1", "schema": ["1"], "cluster_id": "c", "made_at": 1, "engine": "sqlite"}
VALUES = st.none() | st.booleans() | st.integers(-(2**63), 2**63 - 1) | st.text()


def pack_lines(*lines: Any) -> bytes:
    packer = BackupPacker()
    return packer.pack(lines) + packer.finish()


def build_backup(rows: list[list[Any]]) -> bytes:
    heading = {"table": "account", "columns": ["a", "b"]}
    return pack_lines(HEADER, heading, *rows, {"rows": {"account": len(rows)}})


def check_seal(data: bytes, piece: int = 7) -> None:
    seal = BackupDigestCheck()
    for start in range(0, len(data), piece):
        seal.update(data[start : start + piece])
    seal.check()


def read_rows(data: bytes, piece: int = 1000) -> list[list[Any]]:
    body = data[:-DIGEST_BYTES]
    parts = list(read(body[start : start + piece] for start in range(0, len(body), piece)))
    assert isinstance(parts[0], BackupHeader)
    return [row for part in parts[1:] if isinstance(part, TableRows) for row in part.rows]


@given(st.lists(st.tuples(VALUES, VALUES).map(list)), st.integers(1, 300))
@pytest.mark.lengthy
def test_packed_rows_round_trip(rows: list[list[Any]], piece: int) -> None:
    data = build_backup(rows)
    check_seal(data, piece)
    assert read_rows(data, piece) == rows


def test_large_backup_is_read_incrementally() -> None:
    rows = [["x" * 1000, number] for number in range(5 * PIECE_BYTES // 1000)]
    data = build_backup(rows)
    parts = list(read([data[:-DIGEST_BYTES]]))
    assert max(len(part.rows) for part in parts if isinstance(part, TableRows)) < len(rows) / 4
    assert read_rows(data) == rows


def test_seal_detects_any_modified_byte_or_truncation() -> None:
    data = build_backup([["alice", 1], ["bob", 2]])
    for offset in range(len(data)):
        with pytest.raises(BackupUnreadable):
            check_seal(data[:offset])
        for bit in (1, 128):
            with pytest.raises(BackupUnreadable):
                check_seal(data[:offset] + bytes([data[offset] ^ bit]) + data[offset + 1 :])
    with pytest.raises(BackupUnreadable):
        check_seal(data + b"x")


ROWS = {"rows": {"account": 1}}
HEADING = {"table": "account", "columns": ["a"]}


@pytest.mark.parametrize(
    "lines",
    [
        [],
        [HEADER],
        [HEADER, HEADING, ["x"]],
        [HEADER, HEADING, ["x"], {"rows": {"account": 2}}],
        [HEADER, HEADING, ["x"], {"rows": {}}],
        [HEADER, HEADING, ["x"], ROWS, ["y"]],
        [HEADER, HEADING, ["x"], ROWS, HEADING],
        [HEADER, HEADING, ["x"], HEADING, ["y"], {"rows": {"account": 2}}],
        [HEADER, HEADING, ["x", "y"], ROWS],
        [HEADER, HEADING, [["x"]], ROWS],
        [HEADER, HEADING, [{"x": 1}], ROWS],
        [HEADER, ["x"], ROWS],
        [HEADER, {"table": "account"}, ["x"], ROWS],
        [{**HEADER, "cloudgrpc_backup": 2}, HEADING, ["x"], ROWS],
        [{"cloudgrpc_backup": 1}, HEADING, ["x"], ROWS],
        [HEADING, ["x"], ROWS],
    ],
)
def test_backup_with_invalid_structure_is_rejected(lines: list[Any]) -> None:
    with pytest.raises(BackupUnreadable):
        list(read([pack_lines(*lines)[:-DIGEST_BYTES]]))


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"no gzip",
        zlib.compress(b"nor this"),
        zlib.compress(b"no JSON\n", wbits=GZIP_WBITS),
        zlib.compress(b"1\n", wbits=GZIP_WBITS),
        zlib.compress(b'{"unended', wbits=GZIP_WBITS),
        zlib.compress(b"x" * (18 << 20), wbits=GZIP_WBITS),
    ],
)
def test_data_in_wrong_format_is_rejected(body: bytes) -> None:
    with pytest.raises(BackupUnreadable):
        list(read([body]))


@given(st.binary(max_size=200))
def test_arbitrary_bytes_are_rejected_as_unreadable_backup(body: bytes) -> None:
    with pytest.raises(BackupUnreadable):
        list(read([body]))
