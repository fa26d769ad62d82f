"""Keep the drive's sealed kit as an ordinary file beside the node's chunks."""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.errors import LocalFile
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.trust import private_files, sealed_kit

if TYPE_CHECKING:
    from pathlib import Path

log = logging.getLogger(__name__)

# The file is checked this often, so that a deleted or damaged one is replaced. A failed write is repeated as often.
CHECK_INTERVAL_S = 10.0


class KitFile:
    """The file is used by a task of its own, so that a slow disk delays no heartbeat.

    `held` is what a heartbeat reports. It is None while a kit waits to be written, which is thus not sent again.
    """

    def __init__(self, folder: Path) -> None:
        self.held: pb.HeldKit | None = None
        self._path = folder / sealed_kit.NAME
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
            label = sealed_kit.label_of(sealed_kit.read(self._path))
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
