"""Provide this machine's keys, its identity and a test restore process for the backups stored on nodes."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import tempfile
from typing import TYPE_CHECKING

from cloudgrpc.common.system.executable import spawn_self
from cloudgrpc.common.trust.secrets import DIGEST, ensure_shared_secret, watch_master_keys
from cloudgrpc.errors import BackupUnreadable, LocalFile

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable
    from pathlib import Path

    from cloudgrpc.config import Config


def make_key_loader(config: Config, choose_key: Callable[[str, frozenset[str]], str]) -> Callable[[], list[bytes]]:
    """Return a function that lists the backup keys.

    The first key encrypts new backups, and all of them are tried for decryption. `choose_key` picks the first from
    the current and accepted master keys. The other master keys follow, and finally the digest key. Without encryption
    at rest, the digest key may be the only one.
    """
    watched = watch_master_keys(config)
    digest_key = ensure_shared_secret(config, DIGEST).encode()

    def load_keys() -> list[bytes]:
        master = watched.value
        first = choose_key(master.current, frozenset(master.keys))
        return [*(master.keys[key_id] for key_id in sorted(master.keys, key=first.__ne__)), digest_key]

    return load_keys


async def run_test_restore(config: Config, config_file: Path | None, pieces: AsyncIterator[bytes]) -> str:
    """Test-restore a backup in a `doctor` subprocess, because a process can only open one database.

    Return its report on damaged keys in the restored backup, or "" if there are none.

    Raises: BackupUnreadable, LocalFile.
    """
    try:
        with tempfile.TemporaryFile(dir=config.data_folder) as file:
            async for piece in pieces:
                await asyncio.to_thread(file.write, piece)
            file.seek(0)
            settings = ["--data-dir", str(config.data_folder), *(["--config", str(config_file)] if config_file else [])]
            args = ["doctor", *settings, "--json", "--try-restore", f"/dev/fd/{file.fileno()}"]
            # Don't spawn this through the event loop, because uvloop may reap the child at any time.
            doctor = spawn_self(args, os.environ, stdout=subprocess.PIPE, pass_fds=[file.fileno()])
            try:
                # 19 is the lowest priority, so that the test restore doesn't slow down the gateway.
                os.setpriority(os.PRIO_PROCESS, doctor.pid, 19)
                report, _ = await asyncio.to_thread(doctor.communicate)
            finally:
                if doctor.returncode is None:
                    doctor.terminate()
    except OSError as error:
        raise LocalFile(path=config.data_folder, reason=error.strerror or error) from error
    if not doctor.returncode:
        return ""
    failures = [check for check in json.loads(report or "{}").get("checks", ()) if check["standing"] == "wrong"]
    reason = " ".join(failure["words"] for failure in failures) or f"exit code {doctor.returncode}"
    if [failure["check"] for failure in failures] == ["keys"]:
        return reason
    raise BackupUnreadable(reason=f"its test restore failed: {reason}")
