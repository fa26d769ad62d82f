"""The interface that an export reads from, whether the server is running or only its disks are left."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.core.encryption.sealing import SEALED_PREFIX, Keyring

if TYPE_CHECKING:
    from collections.abc import Generator, Sequence
    from contextlib import ExitStack
    from typing import BinaryIO

    from cloudgrpc.core.encryption.rotation import MasterKeys
    from cloudgrpc.core.encryption.sealing import ContentCipher
    from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineDifference
    from cloudgrpc.gateway.actions.export.stored_chunks import ChunkRequest
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot, SnapshotAccount, StoredEntry

    # A chunk's plaintext, or the code of the error that made it unreadable.
    ChunkResult = Sequence[memoryview] | str


@dataclass(frozen=True)
class ChangeLogGap:
    """A period in which some changes couldn't be read. None means that end is unbounded."""

    since_at: int | None
    until_at: int | None


class ExportSource(Protocol):
    master_keys: MasterKeys

    # Messages explaining why the metadata may be out of date.
    warnings: list[str]

    # Periods whose changes are known to be missing from the metadata.
    gaps: list[ChangeLogGap]

    # Nodes whose disks weren't read and may have newer metadata.
    nodes_missing: list[str]

    # How the other timelines differ from the metadata. Empty if the admin has chosen a restore point.
    other_timelines: list[TimelineDifference]

    def load_snapshot(self, file: BinaryIO, stack: ExitStack) -> ExportSnapshot:
        """Return the metadata, which stays open until `stack` closes. `file` is an empty temporary file."""

    def announce(self, owners: Sequence[SnapshotAccount]) -> None:
        """Notify these owners that their files are being copied, if the server can still send notifications."""

    def read(self, requests: Sequence[ChunkRequest]) -> Generator[ChunkResult]:
        """Yield a result for each request, in order, after trying all copies. This must be thread-safe."""


class ContentKeys:
    """Decrypts file keys and digests. Both methods can raise MasterKeyMissing and KeyDamaged."""

    def __init__(self, master_keys: MasterKeys, owners: Sequence[SnapshotAccount]) -> None:
        self._keyring = Keyring(master_keys.keys, master_keys.current)
        self._account_keys = {owner.account_id: owner.wrapped_key for owner in owners}

    def seal(self, account_id: str, file: StoredEntry) -> ContentCipher | None:
        return self._keyring.seal(self._account_keys[account_id], file.wrapped_key) if file.wrapped_key else None

    def digest(self, account_id: str, file: StoredEntry) -> str:
        cipher = self.seal(account_id, file)
        return cipher.decrypt_digest(file.digest) if cipher and file.digest.startswith(SEALED_PREFIX) else file.digest
