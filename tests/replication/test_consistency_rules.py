"""Test that comparing the metadata with the files on the nodes reports real differences and no false positives."""

from __future__ import annotations

import pytest

from cloudgrpc.core.replication.consistency import (
    ChunkIdRange,
    FindingLevel,
    RecordedChunk,
    find_under_replicated,
    find_unknown_files,
)

pytestmark = pytest.mark.quick

NOTHING: frozenset[str] = frozenset()


def make_id_range(**chunks: RecordedChunk) -> ChunkIdRange:
    return ChunkIdRange("", chunks, frozenset(), frozenset())


def needed_chunk(**copies: str) -> RecordedChunk:
    return RecordedChunk(is_needed=True, copies=copies)


def check_chunk(known: RecordedChunk, wanted: int = 2, **files: set[str]) -> tuple[FindingLevel, str] | None:
    findings = find_under_replicated(make_id_range(c=known), files, wanted)
    return (findings[0].level, findings[0].message) if findings else None


def test_fully_replicated_chunk_is_not_reported() -> None:
    assert check_chunk(needed_chunk(n1="good", n2="good"), n1={"c"}, n2={"c"}) is None
    assert check_chunk(needed_chunk(n1="good"), wanted=1, n1={"c"}, n2=set()) is None
    assert check_chunk(RecordedChunk(is_needed=False, copies={"n1": "good"}), n1=set()) is None


def test_copy_without_file_is_reported_missing_even_with_enough_other_copies() -> None:
    assert check_chunk(needed_chunk(n1="good", n2="good"), n1={"c"}, n2=set()) == (
        FindingLevel.MISSING,
        "1 of 2 copies, missing from n2",
    )
    assert check_chunk(needed_chunk(n1="good", n2="good", n3="good"), n1={"c"}, n2={"c"}, n3=set()) == (
        FindingLevel.MISSING,
        "2 of 2 copies, missing from n3",
    )
    assert check_chunk(needed_chunk(n1="good", n2="bad"), n1={"c"}, n2={"c"}) == (FindingLevel.MISSING, "1 of 2 copies")
    assert check_chunk(needed_chunk(n1="good", n2="doomed"), n1={"c"}, n2={"c"}) == (
        FindingLevel.MISSING,
        "1 of 2 copies",
    )


def test_chunk_is_reported_lost_only_if_no_node_could_have_it() -> None:
    assert check_chunk(needed_chunk(n1="good"), wanted=1, n1=set()) == (
        FindingLevel.LOST,
        "0 of 1 copies, missing from n1",
    )
    assert check_chunk(needed_chunk(n1="bad"), wanted=1, n1={"c"}) == (FindingLevel.LOST, "0 of 1 copies")
    assert check_chunk(needed_chunk(n1="good"), wanted=1) == (FindingLevel.MISSING, "0 of 1 copies, n1 is unreachable")


def test_file_is_unknown_if_no_row_or_upload_references_it() -> None:
    known = ChunkIdRange(
        "", {"c": needed_chunk(n1="bad"), "d": RecordedChunk(is_needed=False)}, frozenset("u"), frozenset({("x", "n2")})
    )
    findings = find_unknown_files(known, {"n1": {"c", "u", "x"}, "n2": {"c", "d", "u", "x", "y"}})
    assert [(finding.chunk_id, finding.message.split()[3].rstrip(":")) for finding in findings] == [
        ("x", "n1"),
        ("c", "n2"),
        ("d", "n2"),
        ("y", "n2"),
    ]
