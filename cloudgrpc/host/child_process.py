"""Start, monitor, restart and stop other subcommands of this program as child processes.

A child's stderr goes to its log file, or to this process's stderr if it has none. Its stdout is read line by line and
never logged, because the gateway prints sign-in codes there. Its stdin is a pipe that closes when this process exits,
so the child stops even if this process is killed.
"""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections import deque
from typing import TYPE_CHECKING

from cloudgrpc.common.system import executable
from cloudgrpc.core.backoff import Backoff

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from pathlib import Path

# The number of log lines to show when a child fails.
LOG_TAIL_LINES = 5

# The minimum time between two starts, which grows while a child keeps failing.
RESTART_BACKOFF = Backoff(first_s=1.0, max_s=30.0)

# The backoff is reset if a child ran for this long before failing.
BACKOFF_RESET_S = 60.0


class ChildProcess:
    """A child process that runs in `folder`. `on_line(line)` is called for each line of its standard output."""

    def __init__(
        self,
        name: str,
        words: Sequence[str],
        log: Path | None,
        environment: Mapping[str, str],
        on_line: Callable[[str], None],
        *,
        folder: Path | None = None,
    ) -> None:
        self.name = name
        self.log = log
        self._words = [*words, "--exit-with-parent"]
        self._environment = {**os.environ, **environment}
        self._on_line = on_line
        self._folder = folder
        self._process: subprocess.Popen[str] | None = None
        self._started_at = 0.0
        self._quick_restarts = 0
        # False before the first start and after a deliberate stop.
        self.is_wanted = False

    def start(self) -> None:
        self.is_wanted = True
        self._started_at = time.monotonic()
        # Without a log file, the child inherits stderr. Opening /dev/stderr would fail after dropping root.
        with self.log.open("ab") if self.log else contextlib.nullcontext() as log:
            self._process = executable.spawn_self(
                self._words,
                self._environment,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=self._folder,
                text=True,
                errors="replace",
                # This way, Ctrl-C only reaches the parent, which then stops the children.
                start_new_session=True,
            )
        threading.Thread(
            target=self._read_stdout, args=(self._process,), name=f"{self.name}-stdout", daemon=True
        ).start()

    @property
    def exit_code(self) -> int | None:
        return self._process.poll() if self._process else None

    @property
    def exit_reason(self) -> str:
        """Describe how the child exited, or return "" if it's running or hasn't been started."""
        code = self.exit_code
        if code is None:
            return ""
        return f"exit code {code}" if code >= 0 else f"killed by {signal.Signals(-code).name}"

    @property
    def can_restart(self) -> bool:
        """Return whether the restart backoff has elapsed."""
        return time.monotonic() - self._started_at >= RESTART_BACKOFF.delay_s(self._quick_restarts + 1)

    def restart(self) -> None:
        """Restart the child now and update the backoff, which doubles while the child keeps failing."""
        ran_s = time.monotonic() - self._started_at
        self._quick_restarts = 0 if ran_s > BACKOFF_RESET_S else self._quick_restarts + 1
        self.start()

    def read_log_tail(self) -> list[str]:
        if self.log:
            with contextlib.suppress(OSError), self.log.open(errors="replace") as log:
                return [line.rstrip("\n") for line in deque(log, LOG_TAIL_LINES)]
        return []

    def describe_failure(self) -> str:
        heading = f"{self.name} stopped ({self.exit_reason})."
        if not self.log:
            return heading
        return "\n".join([f"{heading} Last lines of {self.log}:", *(f"    {line}" for line in self.read_log_tail())])

    def kill(self) -> None:
        """Kill the child abruptly, as a power failure would. It won't be restarted."""
        self.is_wanted = False
        if self._process:
            self._process.kill()
            self._process.wait()

    def terminate(self) -> None:
        self.is_wanted = False
        if self._process and self._process.poll() is None:
            self._process.terminate()

    def wait_stopped(self, timeout_s: float) -> None:
        """Wait for the child to exit, and kill it if it takes too long."""
        if self._process is None:
            return
        try:
            self._process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            self.kill()

    def _read_stdout(self, process: subprocess.Popen[str]) -> None:
        assert process.stdout is not None  # noqa: S101 - `start` gives the child a pipe
        with process.stdout as lines:
            for line in lines:
                self._on_line(line.rstrip("\n"))
