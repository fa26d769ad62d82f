"""Keep a value that is read from a file, and read it again when the file changes, without a restart."""

from __future__ import annotations

import logging
import time
from typing import TYPE_CHECKING, Generic, TypeVar

from cloudgrpc.errors import CloudError

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

log = logging.getLogger(__name__)

Value = TypeVar("Value")

# Two checks of the file are at least this far apart. `secret_files.SETTLED_S` relies on this value.
LOOK_S = 0.5


class WatchedFile(Generic[Value]):
    """The value that `read` returns for a file. `path`: None if the value cannot change.

    The file is checked only when somebody asks for the value, so nothing runs in the background.
    """

    def __init__(
        self, path: Path | None, read: Callable[[], Value], clock: Callable[[], float] = time.monotonic
    ) -> None:
        """Read the value. Raises: what `read` raises. If `read` fails later, the last value stays in use."""
        self._path = path
        self._read = read
        self._clock = clock
        # The state is noted before the read, so that a change in between is noticed.
        self._seen = self._file_state()
        self._value = read()
        self._check_at = clock() + LOOK_S

    @property
    def value(self) -> Value:
        if self._path is not None and self._clock() >= self._check_at:
            self._check_at = self._clock() + LOOK_S
            self._reload_if_changed()
        return self._value

    def _reload_if_changed(self) -> None:
        seen = self._file_state()
        if seen == self._seen:
            return
        self._seen = seen
        try:
            value = self._read()
        except CloudError as error:
            log.warning("%s (still using the previous version)", error)
            return
        if value != self._value:
            self._value = value
            log.info("reloaded %s because it changed", self._path)

    def _file_state(self) -> tuple[int, int] | None:
        """Return what differs after every change of the file or its mode: the time of change, and the file's inode."""
        try:
            facts = self._path.stat() if self._path is not None else None
        except OSError:
            return None
        return facts and (facts.st_ctime_ns, facts.st_ino)
