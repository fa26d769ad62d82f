"""The interface through which transfers report their progress."""

from __future__ import annotations

from typing import Protocol


class Meter(Protocol):
    """Receives progress updates from transfers. Its methods may be called from any thread."""

    def moved(self, count: int) -> None:
        """Record `count` bytes as transferred. The count is negative if bytes have to be transferred again."""

    def kept(self, count: int) -> None:
        """Record `count` bytes as skipped because the destination already has them."""

    def file_done(self) -> None:
        """Record that a file has finished."""


class Unwatched:
    """A no-op meter for transfers that don't report progress."""

    def moved(self, count: int) -> None:
        pass

    def kept(self, count: int) -> None:
        pass

    def file_done(self) -> None:
        pass
