"""Keep a local folder in sync with a drive by the desktop app's own engine, `nextcloudcmd`."""

from __future__ import annotations

import os
import secrets
import sqlite3
import subprocess
from contextlib import closing
from typing import TYPE_CHECKING

import pytest

from support.installed import installed
from support.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import User

SYNC_S = 120
OWN_FILES = (".sync_", "._sync_", ".nextcloudsync", ".owncloudsync")  # the beginnings of the app's journal and log


def each_app(test: Callable[..., None]) -> Callable[..., None]:
    """Run a test with `app`: the installed program, and the current one that scripts/sync_app.sh unpacks."""
    current = os.environ.get("TEST_SYNC_APP", "/var/tmp/cloudgrpc-sync-app") + "/nextcloudcmd"
    return pytest.mark.parametrize("app", ["nextcloudcmd", current], ids=["installed", "current"])(test)


class SyncFolder:
    """A computer with a key of its own, which syncs the whole drive into `path`.

    The app notices a change by size and whole seconds, and waits with a file that was changed a moment ago. So `write`
    gives every content a time of its own in the past. The app hangs if all known files are gone locally: keep one.
    """

    _clock_s = 1_700_000_000

    def __init__(self, user: User, home: Path, app: str = "nextcloudcmd") -> None:
        self.user, self.path, self.log = user, home / "drive", ""
        self.port = int(str(user.cluster.settings["web_port"]))
        self._program, self._home = installed(app), home
        self.path.mkdir(parents=True)
        self.sign_in()

    def sign_in(self) -> None:
        """Get a new key, as is needed after a restore."""
        self.key = self.user.add_key(secrets.token_hex(4), for_device=True).key

    def try_sync(self) -> bool:
        """Sync once, and return whether the app reports success. Its output is then in `log`."""
        for journal in self.path.glob(".sync_*.db"):  # otherwise a file that has failed waits 25 s for its next try
            with closing(sqlite3.connect(journal)) as database, database:
                database.execute("DELETE FROM blacklist")
        words = ["--non-interactive", "-h", "-u", self.user.email, "-p", self.key]
        with subprocess.Popen(
            [self._program, *words, str(self.path), f"http://{HOST}:{self.port}"],
            env={"HOME": str(self._home), "LC_ALL": "C.UTF-8"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        ) as self._running:
            try:
                self.log = self._running.communicate(timeout=SYNC_S)[0].decode(errors="replace")
            finally:
                self.kill()
        return self._running.returncode == 0

    def kill(self) -> None:
        """End the sync that is running."""
        self._running.kill()

    def sync(self) -> None:
        assert self.try_sync(), "\n".join(line for line in self.log.splitlines() if "[ info" not in line)[-3000:]

    def write(self, name: str, content: bytes) -> None:
        """Create or replace a file, with its folders."""
        file = self.path / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
        SyncFolder._clock_s += 10
        os.utime(file, (self._clock_s, self._clock_s))

    def files(self) -> dict[str, bytes]:
        """Return the content of every file by its path, without the app's own."""
        found = (one for one in self.path.rglob("*") if one.is_file() and not one.name.startswith(OWN_FILES))
        return {one.relative_to(self.path).as_posix(): one.read_bytes() for one in found}
