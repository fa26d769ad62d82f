"""Decide whether a node's disk can accept new chunks and, if it can't, tell admins why."""

from __future__ import annotations

import logging
import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system.durable_io import FULL_ERRNOS, DiskOperations, NewFile, lacks_inodes, write_durably
from cloudgrpc.core.nodes import problems

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.node.stores.folder import NodeFolder

log = logging.getLogger(__name__)

# Minimum time a node stays read-only after a failed write.
MIN_READ_ONLY_S = 30.0


@dataclass(frozen=True)
class WriteFailure:
    """The most recent failed write. `is_disk_full` is true if it failed for lack of space."""

    at: float
    is_disk_full: bool
    error: str = ""
    refused_bytes: int = 0


class ReadOnlyTracker:
    """Tracks whether a node's disk is writable.

    `reserve_bytes` is the space that must stay free on the disk. `clock` is a monotonic clock in seconds.
    """

    def __init__(
        self, folder: NodeFolder, disk: DiskOperations, reserve_bytes: int, clock: Callable[[], float]
    ) -> None:
        self._folder = folder
        self._disk = disk
        self._reserve_bytes = reserve_bytes
        self._clock = clock
        self._failure: WriteFailure | None = None
        self._is_testing_write = False

    def record_failure(self, error: OSError) -> None:
        self._failure = WriteFailure(self._clock(), error.errno in FULL_ERRNOS, error.strerror or str(error))

    def record_no_space(self, length: int) -> None:
        """Record that a chunk of `length` bytes was rejected for lack of space."""
        self._failure = WriteFailure(self._clock(), is_disk_full=True, refused_bytes=length)

    def record_space_freed(self) -> None:
        if self._failure is not None and self._failure.is_disk_full:
            self._failure = None

    def find_problem(self, used_bytes: int, capacity_bytes: int) -> problems.NodeProblem | None:
        """Return the reason the disk can't accept new chunks, or None if it can."""
        try:
            is_read_only = self._disk.is_read_only(self._folder.path)
            free = self._disk.free_bytes(self._folder.path)
            is_out_of_inodes = lacks_inodes(self._folder.path)
        except OSError as error:
            log.warning("%s: %s", self._folder.path, error)
            return problems.SpaceUnknown(error=error.strerror or str(error))
        try:
            # A failed file system still reports its free space but can't open files. A healthy one serves this read
            # from memory.
            (self._folder.path / "identity.json").read_bytes()
        except OSError as error:
            return problems.ReadFailed(error=error.strerror or str(error))
        if used_bytes >= capacity_bytes:
            return problems.CapacityReached(used_bytes=used_bytes, capacity_bytes=capacity_bytes)
        if is_read_only:
            return problems.ReadOnlyMount()
        if free < self._reserve_bytes:
            return problems.ReserveReached(free_bytes=free, reserve_bytes=self._reserve_bytes)
        return problems.NoInodes() if is_out_of_inodes else self._get_write_problem()

    def prepare_write_test(self) -> Callable[[], None] | None:
        """Return a function that tests whether the disk is writable again, or None if no test is due.

        The function may block for a long time on a failing disk.
        """
        failure = self._failure
        if (
            failure is None
            or failure.is_disk_full
            or self._is_testing_write
            or self._clock() < failure.at + MIN_READ_ONLY_S
        ):
            return None
        self._is_testing_write = True
        return self._run_write_test

    def _run_write_test(self) -> None:
        """Write and delete a small file. Success clears the read-only state; failure extends it."""
        target = self._folder.tmp / f"trial.{secrets.token_hex(4)}"
        try:
            write_durably(self._disk, NewFile(target.with_name(f"{target.name}.new"), target, [b"trial"]))
            self._disk.unlink(target)
        except OSError as error:
            self.record_failure(error)
        else:
            self._failure = None
            log.info("%s is writable again", self._folder.path)
        finally:
            self._is_testing_write = False

    def _get_write_problem(self) -> problems.NodeProblem | None:
        """Return the problem from the last failed write, if it's still keeping the node read-only.

        An out-of-space failure expires after `MIN_READ_ONLY_S`. Any other failure lasts until a test write succeeds.
        """
        failure = self._failure
        if failure is None:
            return None
        age_s = self._clock() - failure.at
        if failure.is_disk_full and age_s >= MIN_READ_ONLY_S:
            return None
        if failure.refused_bytes:
            return problems.NoSpace(size_bytes=failure.refused_bytes, age_s=round(age_s))
        return problems.WriteFailed(age_s=round(age_s), error=failure.error)
