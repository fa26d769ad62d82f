"""Bytes that wait on the gateway's disk never fill it."""

from __future__ import annotations

from typing import TYPE_CHECKING

import pytest

from cloudgrpc.actions.transfers.spool import MEMORY_BYTES, spooled
from cloudgrpc.errors import BodyTooLarge

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick


def test_a_full_disk_takes_not_even_the_first_bytes_that_leave_the_memory(tmp_path: Path) -> None:
    with spooled(tmp_path, min_reserve_bytes=1 << 60) as spool:
        spool.write_now(bytes(MEMORY_BYTES))
        with pytest.raises(BodyTooLarge):
            spool.write_now(b"x")
