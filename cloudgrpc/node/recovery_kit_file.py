"""Store the cluster's sealed recovery kit as a regular file next to the node's chunks."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.common.trust import private_files, sealed_recovery_kit
from cloudgrpc.errors import LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from pathlib import Path

log = logging.getLogger(__name__)

# How often to check the file, so that it's replaced if deleted or damaged. Also the delay before retrying a failed
# write.
CHECK_INTERVAL_S = 10.0


class RecoveryKitFile:
    """The sealed recovery kit on disk. File I/O runs in its own task, so a slow disk can't delay heartbeats.

    `held` is the kit reported in heartbeats. It's None while a kit is waiting to be written, so that the gateway
    doesn't send that kit again.
    """

    def __init__(self, folder: Path) -> None:
        self.held: pb.HeldKit | None = None
        self._path = folder / sealed_recovery_kit.FILE_NAME
        self._received: asyncio.Queue[bytes] = asyncio.Queue()

    def receive(self, sealed: bytes) -> None:
        self.held = None
        self._received.put_nowait(sealed)

    async def run(self) -> None:
        while True:
            held = await asyncio.to_thread(self._read)
            if self._received.empty():
                self.held = held
            try:
                async with asyncio.timeout(CHECK_INTERVAL_S):
                    sealed = await self._received.get()
            except TimeoutError:
                continue
            await self._write(sealed)

    def _read(self) -> pb.HeldKit:
        try:
            label = sealed_recovery_kit.parse_label(sealed_recovery_kit.read(self._path))
        except OSError:
            label = None
        return pb.HeldKit(kit_id=label.kit_id, code_made_at=label.code_made_at) if label else pb.HeldKit()

    async def _write(self, sealed: bytes) -> None:
        level = logging.WARNING
        while True:
            try:
                return await asyncio.to_thread(private_files.write, self._path, sealed)
            except LocalFile as error:
                log.log(level, "the encrypted recovery kit can't be saved yet: %s", error)
            level = logging.DEBUG
            await asyncio.sleep(CHECK_INTERVAL_S)
