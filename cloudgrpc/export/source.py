"""Define what an export needs of a drive, whether it is running or has left only its disks."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.chunks import sealed
from cloudgrpc.core.encryption.sealing import SEALED, Keyring
from cloudgrpc.network.rpc import PIECE_BYTES

if TYPE_CHECKING:
    from collections.abc import Generator, Sequence
    from contextlib import ExitStack
    from typing import BinaryIO

    from cloudgrpc.chunks.base import Chunk
    from cloudgrpc.core.encryption.rotation import MasterKeys
    from cloudgrpc.core.encryption.sealing import Seal
    from cloudgrpc.meta.export.snapshot import Owner, Snapshot, StoredEntry, StoredExtent

    # This is the plain content of a chunk, or the code of the error that made it unreadable.
    ChunkResult = Sequence[memoryview] | str


@dataclass(frozen=True)
class ChunkRequest:
    extent: StoredExtent
    seal: Seal | None

    def decrypt(self, chunk: Chunk) -> Sequence[memoryview]:
        """Return the plain content of a stored copy. Raises: ChunkCorrupt."""
        if self.seal is None or not self.extent.is_sealed:
            return [memoryview(chunk.data)]
        return sealed.opened(self.seal, self.extent.position, chunk, self.extent.length, PIECE_BYTES)


@dataclass(frozen=True)
class Gap:
    """A period whose changes could not all be read. None stands for an open end."""

    since_at: int | None
    until_at: int | None


class Source(Protocol):
    master_keys: MasterKeys

    # These sentences say why the metadata may not be the newest.
    warnings: list[str]

    # The periods whose changes the metadata is known to lack.
    gaps: list[Gap]

    # The nodes whose disks weren't read, and which may have later metadata.
    nodes_missing: list[str]

    def load_snapshot(self, file: BinaryIO, stack: ExitStack) -> Snapshot:
        """Return the metadata, which stays open as long as `stack`. `file` is an empty temporary file."""

    def announce(self, owners: Sequence[Owner]) -> None:
        """Tell these people that their files are copied, if the drive can still tell anybody."""

    def read(self, requests: Sequence[ChunkRequest]) -> Generator[ChunkResult, None, None]:
        """Yield a result for each request in order, after trying all copies. Several threads may call this."""


class ContentKeys:
    """Decrypts the keys and digests of files. Both methods raise MasterKeyMissing and KeyDamaged."""

    def __init__(self, master_keys: MasterKeys, owners: Sequence[Owner]) -> None:
        self._keyring = Keyring(master_keys.keys, master_keys.current)
        self._account_keys = {owner.account_id: owner.wrapped_key for owner in owners}

    def seal(self, account_id: str, file: StoredEntry) -> Seal | None:
        return self._keyring.seal(self._account_keys[account_id], file.wrapped_key) if file.wrapped_key else None

    def digest(self, account_id: str, file: StoredEntry) -> str:
        seal = self.seal(account_id, file)
        return seal.open_digest(file.digest) if seal and file.digest.startswith(SEALED) else file.digest
