"""Define each benchmark's workload, at full size and with `--tiny`.

A full run takes many minutes, so a broken benchmark could go unnoticed for a long time. The tests therefore run every
benchmark at its tiny size, which follows the same steps but gives meaningless results.

Each parameter becomes an attribute of the parsed options. A flag with the same name overrides it.
"""

from __future__ import annotations

from typing import NamedTuple

MIB = 1 << 20
GIB = 1 << 30
MAIN_TABLE = "deployed"


class WorkloadSize(NamedTuple):
    full: object
    tiny: object


BIG_FILE = WorkloadSize(full=GIB, tiny=32 * MIB)
SMALL_FILES = WorkloadSize(full=1000, tiny=4)
ROUNDS = WorkloadSize(full=3, tiny=1)
ROWS = WorkloadSize(full=100_000, tiny=200)

SIZES: dict[str, dict[str, WorkloadSize]] = {
    MAIN_TABLE: {
        "size": BIG_FILE,
        "files": SMALL_FILES,
        "rounds": ROUNDS,
        # The long-distance benchmark divides the big file's size by this number.
        "far_divisor": WorkloadSize(full=8, tiny=32),
    },
    "crowd": {
        "accounts": WorkloadSize(full=1000, tiny=10),
        "seconds": WorkloadSize(full=30, tiny=0.5),
        # At full size, long enough for every desktop app to connect once.
        "warm_up_s": WorkloadSize(full=30, tiny=0.2),
        # At full size, the interval between maintenance runs.
        "idle_s": WorkloadSize(full=5, tiny=0.1),
        "photo_pixels": WorkloadSize(full=(4000, 3000), tiny=(320, 240)),
        "film_bytes": WorkloadSize(full=32 * MIB, tiny=100_000),
        "video_bytes": WorkloadSize(full=6 * MIB, tiny=0),
        "screens": WorkloadSize(full=2, tiny=1),
        "home_round_trip_ms": WorkloadSize(full=300, tiny=10),
    },
    "month": {"customers": WorkloadSize(full=300, tiny=5), "days": WorkloadSize(full=30, tiny=1)},
    "start": {"rounds": ROUNDS},
    "web": {
        "size": BIG_FILE,
        "rounds": ROUNDS,
        "listed_files": WorkloadSize(full=10_000, tiny=200),
        "scrolled_frames": WorkloadSize(full=300, tiny=5),
    },
    "app-upload": {"size": BIG_FILE, "rounds": WorkloadSize(full=3, tiny=1)},
    "dav": {"size": BIG_FILE, "files": SMALL_FILES, "rounds": WorkloadSize(full=1, tiny=1)},
    "s3": {
        "size": WorkloadSize(full=512 * MIB, tiny=32 * MIB),
        "files": SMALL_FILES,
        "rounds": ROUNDS,
        "rows": ROWS,
        "page_size": WorkloadSize(full=1000, tiny=10),
        "repeats": WorkloadSize(full=11, tiny=1),
    },
    "scale": {
        "rows": ROWS,
        "rounds": ROUNDS,
        # The duration of each kind of load, and of the idle measurement. Both are multiplied by the number of rounds.
        "load_s": WorkloadSize(full=1, tiny=0.05),
        "idle_s": WorkloadSize(full=12, tiny=0.1),
        # At full size, the interval between maintenance runs.
        "warm_up_s": WorkloadSize(full=5, tiny=0),
        "transfers_at_once": WorkloadSize(full=(8, 64), tiny=(2,)),
        "transfer_mib": WorkloadSize(full=8, tiny=1),
        "repair_batches": WorkloadSize(full=9, tiny=1),
        "status_calls": WorkloadSize(full=100, tiny=2),
        "view_calls": WorkloadSize(full=11, tiny=1),
    },
    "large": {
        "rows": WorkloadSize(full=100_000, tiny=300),
        "marked_photos": WorkloadSize(full=80, tiny=2),
        "copies_of_each": WorkloadSize(full=256, tiny=3),
        "similar_names": WorkloadSize(full=1000, tiny=3),
        "members": WorkloadSize(full=2000, tiny=3),
    },
    "calls": {"rows": ROWS, "repeats": WorkloadSize(full=21, tiny=1)},
    "latency": {
        "files": WorkloadSize(full=60, tiny=2),
        "rounds": WorkloadSize(full=3, tiny=1),
        "repeats": WorkloadSize(full=15, tiny=1),
    },
    "statements": {
        "rest_s": WorkloadSize(full=60, tiny=0.1),
        "active_s": WorkloadSize(full=20, tiny=0.1),
        "repeats": WorkloadSize(full=1000, tiny=1),
    },
    "export": {"files": WorkloadSize(full=300, tiny=1), "rows": ROWS},
    "log": {
        "files": SMALL_FILES,
        "rows": ROWS,
        "hours": WorkloadSize(full=24, tiny=1),
        "saves_an_hour": WorkloadSize(full=10, tiny=1),
    },
    "restore": {"rows": WorkloadSize(full=200_000, tiny=200)},
    "search": {"rows": ROWS, "repeats": WorkloadSize(full=5, tiny=1), "edits": WorkloadSize(full=50, tiny=1)},
    "scans": {"files": WorkloadSize(full=60, tiny=3), "page_lines": WorkloadSize(full=46, tiny=6)},
    "photos": {
        "rounds": ROUNDS,
        "photos_per_round": WorkloadSize(full=10, tiny=1),
        "idle_s": WorkloadSize(full=5, tiny=0.1),
        "phone_photos": WorkloadSize(full=3000, tiny=3),
        # The number of different photos that the timeline starts with. The timeline grows tenfold in each step.
        "distinct_photos": WorkloadSize(full=30, tiny=1),
        "timeline_steps": WorkloadSize(full=3, tiny=1),
    },
    "idle": {
        # With more than 5,000 files, the audit stores chunk totals for each range of IDs, as it would on a real server.
        "files": WorkloadSize(full=6000, tiny=2),
        "warm_up_s": WorkloadSize(full=90, tiny=0),
        "seconds": WorkloadSize(full=300, tiny=1),
        # The number of times the clock is advanced. At full size, the steps add up to one day.
        "steps": WorkloadSize(full=288, tiny=2),
    },
    # At full size, long enough for each of a remote node's connections to be renewed twice.
    "idle-box": {"seconds": WorkloadSize(full=600, tiny=1)},
    "lines": {
        # Pairs of (the nodes' connection speed in Mbit/s, file size in bytes).
        "cases": WorkloadSize(full=[(2.0, 3_000_000), (2.0, 8 * MIB), (0.5, 2_000_000)], tiny=[(2.0, 20_000)]),
        "round_trip_ms": WorkloadSize(full=300, tiny=10),
    },
}


def get_sizes(benchmark: str, *, is_tiny: bool) -> dict[str, object]:
    """Return a benchmark's workload parameters, keyed by name."""
    return {name: size.tiny if is_tiny else size.full for name, size in SIZES[benchmark].items()}
