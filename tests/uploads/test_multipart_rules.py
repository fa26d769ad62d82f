"""Tests for assembling parts of any size, sent in any order, into a file's chunks."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks
from cloudgrpc.core.transfers.multipart import ChunkAssembly, PartAttempt, arrange_chunks, find_lead_slot, guess_start

pytestmark = pytest.mark.quick

UNIT = CHUNK_BYTES // 4
Units = list[tuple[int, int]]  # for each unit: the attempt that sent it, and its index in that attempt


def send_parts(tries: list[tuple[int, int]]) -> tuple[list[ChunkAssembly], dict[int, tuple[int, Units]], Units]:
    """Send parts given as (part number, size in units).

    Return the file's chunks, the contents of each slot, and the file's content.
    """
    parts, slots, contents = dict[int, PartAttempt](), dict[int, tuple[int, Units]](), dict[int, Units]()
    for count, (number, units) in enumerate(tries):
        start = guess_start(number, units * UNIT, parts.values())
        lead = find_lead_slot(start, units * UNIT, parts.values())
        part = PartAttempt(number, "", units * UNIT, start, "" if lead is None else f"id{lead}", count * 100)
        contents[number] = [(count, unit) for unit in range(units)]
        sent = ([] if lead is None else slots[lead][1]) + contents[number]
        first = (start - part.lead_bytes) // UNIT
        for slot, position in zip(part.slots, part.positions, strict=True):
            slots[slot] = position, sent[max(0, position * 4 - first) : position * 4 + 4 - first]
        parts[number] = replace(part, is_whole=True)
    chunks = arrange_chunks([parts[number] for number in sorted(parts)], {slot: f"id{slot}" for slot in slots})
    return chunks, slots, [unit for number in sorted(contents) for unit in contents[number]]


@pytest.mark.lengthy
@settings(max_examples=500)
@given(st.lists(st.tuples(st.integers(0, 5), st.integers(0, 11)), max_size=10))
def test_chunks_have_correct_bytes_for_any_part_order_and_size(tries: list[tuple[int, int]]) -> None:
    chunks, slots, content = send_parts(tries)
    assert len(chunks) == count_chunks(len(content) * UNIT)
    for position, chunk in enumerate(chunks):
        expected = content[position * 4 : position * 4 + 4]
        assert [
            unit for cut in chunk.cuts for unit in slots[cut.slot][1][cut.start // UNIT : cut.stop // UNIT]
        ] == expected
        assert chunk.ready_slot is None or slots[chunk.ready_slot] == (position, expected)


@given(st.lists(st.integers(4, 11), max_size=8), st.integers(0, 11), st.integers(0, 1))
def test_sequential_parts_leave_at_most_one_chunk_to_assemble(sizes: list[int], last: int, first: int) -> None:
    chunks, _, _ = send_parts(list(enumerate([*sizes, last], first)))
    assert sum(chunk.ready_slot is None for chunk in chunks) <= 1


@given(st.permutations(range(1, 7)))
def test_equal_chunk_aligned_parts_need_no_assembly_in_any_order(numbers: list[int]) -> None:
    chunks, _, _ = send_parts([(number, 8) for number in numbers])
    assert all(chunk.ready_slot is not None for chunk in chunks)
