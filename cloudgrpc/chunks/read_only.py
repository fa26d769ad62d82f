"""Decide whether a node's disk can accept new chunks and, if it can't, tell admins why."""

from __future__ import annotations

import logging
import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.chunks.durable import FULL_ERRNOS, NewFile, Os, write_durably
from cloudgrpc.core.nodes import problems

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.chunks.folder import NodeFolder

log = logging.getLogger(__name__)

# Minimum time a node stays read-only after a failed write.
TROUBLE_S = 30.0


@dataclass(frozen=True)
class Trouble:
    """The most recent failed write. `is_disk_full` is true if it failed for lack of space."""

    at: float
    is_disk_full: bool
    error: str = ""
    refused_bytes: int = 0


class ReadOnly:
    """Tracks whether a node's disk is writable.

    `reserve_bytes` is the space that must stay free on the disk. `clock` is a monotonic clock in seconds.
    """

    def __init__(self, folder: NodeFolder, disk: Os, reserve_bytes: int, clock: Callable[[], float]) -> None:
        self._folder = folder
        self._disk = disk
        self._reserve_bytes = reserve_bytes
        self._clock = clock
        self._trouble: Trouble | None = None
        self._is_trying = False

    def note_failure(self, error: OSError) -> None:
        self._trouble = Trouble(self._clock(), error.errno in FULL_ERRNOS, error.strerror or str(error))

    def note_no_space(self, length: int) -> None:
        """Record that a chunk of `length` bytes was rejected for lack of space."""
        self._trouble = Trouble(self._clock(), is_disk_full=True, refused_bytes=length)

    def note_space_freed(self) -> None:
        if self._trouble is not None and self._trouble.is_disk_full:
            self._trouble = None

    def problem(self, used_bytes: int, capacity_bytes: int) -> problems.NodeProblem | None:
        """Return the reason the disk can't accept new chunks, or None if it can."""
        try:
            is_read_only = self._disk.is_read_only(self._folder.path)
            free = self._disk.free_bytes(self._folder.path)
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
            return problems.Full(used_bytes=used_bytes, capacity_bytes=capacity_bytes)
        if is_read_only:
            return problems.MountedReadOnly()
        if free < self._reserve_bytes:
            return problems.ReserveReached(free_bytes=free, reserve_bytes=self._reserve_bytes)
        return self._recent_trouble()

    def trial(self) -> Callable[[], None] | None:
        """Return a function that tests whether the disk is writable again, or None if no test is due.

        The function may block for a long time on a failing disk.
        """
        trouble = self._trouble
        if trouble is None or trouble.is_disk_full or self._is_trying or self._clock() < trouble.at + TROUBLE_S:
            return None
        self._is_trying = True
        return self._try_writing

    def _try_writing(self) -> None:
        """Write and delete a small file. Success clears the read-only state; failure extends it."""
        target = self._folder.tmp / f"trial.{secrets.token_hex(4)}"
        try:
            write_durably(self._disk, NewFile(target.with_name(f"{target.name}.new"), target, [b"trial"]))
            self._disk.unlink(target)
        except OSError as error:
            self.note_failure(error)
        else:
            self._trouble = None
            log.info("%s is writable again", self._folder.path)
        finally:
            self._is_trying = False

    def _recent_trouble(self) -> problems.NodeProblem | None:
        """Return the problem from the last failed write, if it's still keeping the node read-only.

        An out-of-space failure expires after `TROUBLE_S`. Any other failure lasts until a test write succeeds.
        """
        trouble = self._trouble
        if trouble is None:
            return None
        age_s = self._clock() - trouble.at
        if trouble.is_disk_full and age_s >= TROUBLE_S:
            return None
        if trouble.refused_bytes:
            return problems.NoSpace(size_bytes=trouble.refused_bytes, age_s=round(age_s))
        return problems.WriteFailed(age_s=round(age_s), error=trouble.error)
