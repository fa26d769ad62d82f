"""Record user traffic through this gateway for each half hour of the last day.

The statistics are stored in a file because they're specific to one gateway and don't need to be backed up.
"""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from pathlib import Path

log = logging.getLogger(__name__)

BUCKET_S = 1800
BUCKETS_PER_DAY = 48

# Bytes uploaded and bytes downloaded.
TransferredBytes = tuple[int, int]


class TrafficLog:
    """Traffic statistics for one of the gateways that use a data folder. `now_s` is always a Unix timestamp in
    seconds.
    """

    def __init__(self, folder: Path, number: int = 1) -> None:
        self._path = folder / f"traffic{number if number > 1 else ''}.json"
        self._saved = _read(self._path)
        self._moved = self._saved

    def day(self, now_s: float) -> dict[int, TransferredBytes]:
        """Return traffic per half hour, keyed by start time, including what other gateways have saved.

        The current half hour comes last.
        """
        others = [_read(path) for path in self._path.parent.glob("traffic*.json") if path != self._path]
        return _sum_last_day([self._moved, *others], now_s)

    def add(self, now_s: float, up_bytes: int, down_bytes: int) -> None:
        if up_bytes or down_bytes:
            day = _sum_last_day([self._moved], now_s)
            start, (up, down) = day.popitem()
            self._moved = day | {start: (up + up_bytes, down + down_bytes)}

    def save(self) -> None:
        """Write the file if there is new traffic. Errors are logged, not raised."""
        transferred = self._moved
        temp_path = self._path.with_suffix(".new")
        if transferred is self._saved:
            return
        try:
            temp_path.write_bytes(msgspec.json.encode(transferred))
            temp_path.replace(self._path)
        except OSError as error:
            log.warning("couldn't save traffic statistics for the last 24 hours: %s", error)
        self._saved = transferred


def _sum_last_day(records: list[dict[int, TransferredBytes]], now_s: float) -> dict[int, TransferredBytes]:
    last = int(now_s) // BUCKET_S * BUCKET_S
    starts = range(last - (BUCKETS_PER_DAY - 1) * BUCKET_S, last + 1, BUCKET_S)
    buckets = {start: [record[start] for record in records if start in record] for start in starts}
    return {
        start: (sum(up for up, _ in transferred), sum(down for _, down in transferred))
        for start, transferred in buckets.items()
    }


def _read(path: Path) -> dict[int, TransferredBytes]:
    try:
        return msgspec.json.decode(path.read_bytes(), type=dict[int, TransferredBytes])
    except OSError, ValueError, msgspec.DecodeError:
        return {}
