"""Cache a value that is read from a file, and reload it without a restart when the file changes."""

from __future__ import annotations

import logging
import time
from typing import TYPE_CHECKING

from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

log = logging.getLogger(__name__)


# The minimum interval between checks of the file. `secret_files.SETTLED_S` depends on this value.
CHECK_INTERVAL_S = 0.5


class WatchedFile[Value]:
    """A cached result of `read` that is refreshed when a file changes. `path` is None if the value can't change.

    The file is only checked when the value is accessed, so nothing runs in the background.
    """

    def __init__(
        self, path: Path | None, read: Callable[[], Value], clock: Callable[[], float] = time.monotonic
    ) -> None:
        """Read the initial value.

        If `read` fails on a later reload, the previous value is kept.

        Raises: anything that `read` raises.
        """
        self._path = path
        self._read = read
        self._clock = clock
        # Record the file's state before reading it, so that a change between the two steps isn't missed.
        self._seen = self._read_file_state()
        self._value = read()
        self._check_at = clock() + CHECK_INTERVAL_S

    @property
    def value(self) -> Value:
        if self._path is not None and self._clock() >= self._check_at:
            self._check_at = self._clock() + CHECK_INTERVAL_S
            self._reload_if_changed()
        return self._value

    def _reload_if_changed(self) -> None:
        state = self._read_file_state()
        if state == self._seen:
            return
        self._seen = state
        try:
            value = self._read()
        except CloudError as error:
            log.warning("%s (still using the previous version)", error)
            return
        if value != self._value:
            self._value = value
            log.info("reloaded %s because it changed", self._path)

    def _read_file_state(self) -> tuple[int, int] | None:
        """Return the file's ctime and inode, which together detect any change to the file or its mode."""
        try:
            file_stat = self._path.stat() if self._path is not None else None
        except OSError:
            return None
        return file_stat and (file_stat.st_ctime_ns, file_stat.st_ino)
