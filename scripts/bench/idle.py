"""Measure how much an idle family server writes, and how long its data disks go without being accessed.

The server uses SQLite, two nodes and the production defaults, and one device keeps listing a folder. A few minutes of
real time show the steady writes. A simulated day shows the hourly and daily tasks, and every disk access.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from environment import ROOT

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clusters import disk_activity
from support.clusters.cluster import LocalCluster

if TYPE_CHECKING:
    from collections.abc import Callable

DAY_S = 86_400
POLL_INTERVAL_S = 30
STEP_S = 300
FILES_AT_ONCE = 50

# How long a disk is assumed to keep spinning after each access.
SPIN_DOWN_S = 1200


@dataclass(frozen=True)
class IdleWrites:
    size_bytes: int
    flushes: int

    def per_day(self, before: IdleWrites, seconds: int) -> IdleWrites:
        return IdleWrites(
            size_bytes=(self.size_bytes - before.size_bytes) * DAY_S // seconds,
            flushes=(self.flushes - before.flushes) * DAY_S // seconds,
        )

    def __str__(self) -> str:
        return f"{self.size_bytes / 1e6:.1f} MB written and {self.flushes:,} flushes per day"


@dataclass(frozen=True)
class IdleServerResults:
    real_clock: IdleWrites
    moved_clock: IdleWrites
    spin_ups: int
    resting_hours: float

    def __str__(self) -> str:
        return (
            f"extrapolated   {self.real_clock}\n"
            f"simulated day  {self.moved_clock}\n"
            f"data disks     spun down for {self.resting_hours:.1f} hours; spin-ups: {self.spin_ups}"
        )


def measure(disk: Path, *, files: int, warm_up_s: int, seconds: int, steps: int) -> IdleServerResults:
    cluster = LocalCluster(disk, nodes=2, production=True, movable=True, alerts_emails='["family@example.org"]')
    with contextlib.closing(cluster):
        cluster.start()
        _upload_files(cluster, files)
        disk_activity.age_by_one_week(cluster)
        device = cluster.login("family@example.org")
        _poll_for(warm_up_s, device.names)

        before = _count_writes(cluster)
        _poll_for(seconds, device.names)
        real_clock = _count_writes(cluster).per_day(before, seconds)

        # Start the measured day nine hours later, so that it includes the whole daily window in which idle nodes do
        # their routine disk reads.
        for _ in range(steps // 4):
            disk_activity.advance_and_maintain(cluster, 1.5 * STEP_S)
        device = cluster.login("family@example.org")
        before = _count_writes(cluster)
        spin_ups, resting_s = _simulate_day(cluster, steps, device.names)
        moved_clock = _count_writes(cluster).per_day(before, steps * STEP_S)
    return IdleServerResults(real_clock, moved_clock, spin_ups, resting_s / 3600)


def _upload_files(cluster: LocalCluster, files: int) -> None:
    user = cluster.enroll("family@example.org")
    folder_id = user.mkdir("files")
    for first in range(0, files, FILES_AT_ONCE):
        request = pb.UploadFilesRequest(session_token=user.token)
        for number in range(first, min(files, first + FILES_AT_ONCE)):
            metadata = pb.FileMetadata(filename=f"{number}.bin", file_size=4096, parent_folder_id=folder_id)
            request.files.add(metadata=metadata, content=os.urandom(4096))
        if any(outcome.error_code for outcome in cluster.files.UploadFiles(request).outcomes):
            raise AssertionError("a file was refused")


def _poll_for(seconds: int, poll: Callable[[], object]) -> None:
    for passed_s in range(0, seconds, POLL_INTERVAL_S):
        poll()
        time.sleep(min(POLL_INTERVAL_S, seconds - passed_s))


def _simulate_day(cluster: LocalCluster, steps: int, poll: Callable[[], object]) -> tuple[int, int]:
    """Simulate a day and return the number of spin-ups and the seconds for which all disks were spun down."""
    spin_ups = 0
    resting_s = 0
    untouched_s = SPIN_DOWN_S
    with contextlib.closing(disk_activity.DiskActivityMonitor(cluster)) as watch:
        for step in range(steps):
            # Stop polling early: the device's session expires after a day, and the real time that this run takes counts
            # towards that.
            if step * STEP_S < DAY_S - 3600:
                poll()
            disk_activity.advance_and_maintain(cluster, STEP_S)
            is_spun_down = untouched_s >= SPIN_DOWN_S
            is_touched = bool(watch.touched())
            if is_spun_down and is_touched:
                spin_ups += 1
            elif is_spun_down:
                resting_s += STEP_S
            untouched_s = 0 if is_touched else untouched_s + STEP_S
    return spin_ups, resting_s


def _count_writes(cluster: LocalCluster) -> IdleWrites:
    """Return what the gateway and nodes have written to disk, including logs, as counted by the kernel."""
    size_bytes = 0
    for program in cluster.programs.values():
        counters = dict(line.split(": ") for line in Path(f"/proc/{program.pid}/io").read_text().splitlines())
        size_bytes += int(counters["write_bytes"])
    return IdleWrites(size_bytes, disk_activity.count_commits(cluster))
