"""Sync a local folder with a drive using `nextcloudcmd`, the desktop app's sync engine."""

from __future__ import annotations

import os
import secrets
import sqlite3
import subprocess
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from support.processes.installed_programs import installed
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser

SYNC_TIMEOUT_S = 120
APP_FILE_PREFIXES = (".sync_", "._sync_", ".nextcloudsync", ".owncloudsync")  # prefixes of the app's journal and log


def each_app(test: Callable[..., None]) -> Callable[..., None]:
    """Parametrise a test over `app`: the current version from scripts/sync_app.sh, and the installed one."""
    current = os.environ.get("TEST_SYNC_APP", "/var/tmp/cloudgrpc-sync-app") + "/nextcloudcmd"
    return pytest.mark.parametrize("app", [current, "nextcloudcmd"], ids=["current", "installed"])(test)


class SyncFolder:
    """A computer with its own access key that syncs the whole drive into `path`.

    The app detects changes by file size and modification time in whole seconds, and postpones files that have only just
    changed. `write` therefore gives each write a distinct time in the past. The app hangs if all the files it knows
    about are deleted locally, so always keep at least one.
    """

    _clock_s = 1_700_000_000

    def __init__(self, user: GrpcUser, home: Path, app: str = "nextcloudcmd") -> None:
        self.user, self.path, self.log = user, home / "drive", ""
        self.port = int(str(user.cluster.settings["web_port"]))
        self._program, self._home = installed(app), home
        self.path.mkdir(parents=True)
        self.sign_in()

    def sign_in(self) -> None:
        """Get a new access key, which is necessary after a restore."""
        self.key = self.user.add_key(secrets.token_hex(4), for_device=True).key

    def try_sync(self) -> bool:
        """Sync once, and return whether the app reported success. The app's output is stored in `log`."""
        for journal in self.path.glob(".sync_*.db"):  # otherwise a failed file isn't retried for 25 s
            with closing(sqlite3.connect(journal)) as database, database:
                database.execute("DELETE FROM blacklist")
        args = ["--non-interactive", "-h", "-u", self.user.email, "-p", self.key]
        with subprocess.Popen(
            [self._program, *args, str(self.path), f"http://{HOST}:{self.port}"],
            env={"HOME": str(self._home), "LC_ALL": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        ) as self._running:
            try:
                self.log = self._running.communicate(timeout=SYNC_TIMEOUT_S)[0].decode(errors="replace")
            finally:
                self.kill()
        return self._running.returncode == 0

    def kill(self) -> None:
        """Kill the running sync."""
        self._running.kill()

    def sync(self) -> None:
        assert self.try_sync(), "\n".join(line for line in self.log.splitlines() if "[ info" not in line)[-3000:]

    def write(self, name: str, content: bytes) -> None:
        """Create or replace a file, creating its parent folders if necessary."""
        file = self.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        SyncFolder._clock_s += 10
        os.utime(file, (self._clock_s, self._clock_s))

    def files(self) -> dict[str, bytes]:
        """Return each file's content by path, excluding the app's own files."""
        paths = (
            path for path in self.path.rglob("*") if path.is_file() and not path.name.startswith(APP_FILE_PREFIXES)
        )
        return {path.relative_to(self.path).as_posix(): path.read_bytes() for path in paths}
