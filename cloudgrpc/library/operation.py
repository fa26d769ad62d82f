"""Report a transfer's progress to the calling program, and let the program cancel it."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextvars import ContextVar
from typing import TYPE_CHECKING, Self

if TYPE_CHECKING:
    from concurrent.futures import Future

    from cloudgrpc.client.transfers.transfer import Transfers

# A callback that receives the bytes transferred so far and the total bytes.
Progress = Callable[[int, int], object]

# A future that AsyncDrive resolves when the task awaiting the current call is cancelled.
CANCELLED: ContextVar[Future[BaseException]] = ContextVar("cancelled")


class TransferOperation:
    """The progress meter for one transfer. As a context manager, it raises the exception that stopped the transfer, if
    any.
    """

    def __init__(self, transfers: Transfers, progress: Progress | None) -> None:
        self.transfers = transfers
        self._progress = progress
        self._lock = threading.Lock()
        self._done_bytes = 0
        self._total_bytes = 0
        self._reason: BaseException | None = None

    def __enter__(self) -> Self:
        if cancelled := CANCELLED.get(None):
            cancelled.add_done_callback(lambda future: self._stop(future.result()))
        return self

    def __exit__(self, *_: object) -> None:
        self.check()

    def check(self) -> None:
        if self._reason:
            raise self._reason from None

    def begin(self, total_bytes: int) -> Self:
        self._total_bytes = total_bytes
        self.moved(0)
        self.check()
        return self

    def moved(self, count: int) -> None:
        with self._lock:
            self._done_bytes += count
            try:
                if self._progress and not self._reason:
                    self._progress(self._done_bytes, self._total_bytes)
            except BaseException as error:  # noqa: BLE001 - this may be gRPC's thread, so `check` raises it
                self._stop(error)

    def kept(self, count: int) -> None:
        self.moved(count)

    def file_done(self) -> None:
        pass

    def _stop(self, reason: BaseException) -> None:
        self._reason = reason
        self.transfers.cancel()
