"""Store a dictionary in the user's cache folder. A file that can't be read or written is treated as empty."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

import msgspec
from blake3 import blake3

from cloudgrpc.client.transfers.partial_file import aside
from cloudgrpc.common.system.files import cache_folder
from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from pathlib import Path


class CacheFile[Value]:
    def __init__(self, topic: str, key: bytes, kind: type[Value]) -> None:
        self.content: dict[str, Value] = {}
        self._path: Path | None = None
        # RuntimeError is raised if the user has no home folder.
        with suppress(OSError, RuntimeError, ValueError, msgspec.DecodeError):
            self._path = cache_folder() / topic / f"{blake3(key).hexdigest(16)}.json"
            self.content = msgspec.json.decode(self._path.read_bytes(), type=dict[str, kind])  # type: ignore[valid-type]

    def save(self, content: dict[str, Value]) -> None:
        if self._path is None or content == self.content:
            return
        with suppress(OSError, LocalFile):
            self._path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            with aside(self._path) as file:
                file.write(msgspec.json.encode(content))
