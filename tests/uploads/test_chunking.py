"""Property tests for splitting a file into chunks."""

from __future__ import annotations

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from cloudgrpc.core.transfers.chunking import CHUNK_BYTES, count_chunks

pytestmark = pytest.mark.quick

CHUNK_SIZES = st.integers(1, 1 << 24)


@given(st.integers(0, 1 << 50), CHUNK_SIZES)
@example(0, CHUNK_BYTES)
@example(CHUNK_BYTES, CHUNK_BYTES)
@example(CHUNK_BYTES + 1, CHUNK_BYTES)
def test_chunk_count_is_smallest_that_fits_file(size: int, chunk_bytes: int) -> None:
    count = count_chunks(size, chunk_bytes)
    assert (count - 1) * chunk_bytes < size <= count * chunk_bytes or (size == 0 and count == 0)


def test_an_empty_file_has_no_chunks() -> None:
    assert count_chunks(0) == 0
