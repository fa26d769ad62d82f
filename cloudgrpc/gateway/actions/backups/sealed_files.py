"""Find and read the encrypted files that the gateway stores on the nodes: backups, log segments and journals.

No database is needed. Only pieces that decrypt successfully count, so a node can't forge a file or hide another node's
copy.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from contextlib import suppress
from dataclasses import astuple, dataclass, field
from functools import cached_property
from itertools import groupby
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import CHUNK_ID
from cloudgrpc.core.backups.node_backups import SEGMENT_PREFIX, BackupManifest, BackupPiece, split_first_piece
from cloudgrpc.core.backups.timelines import ANY_WRITER, LogPoint
from cloudgrpc.core.encryption.sealing import TAG_BYTES
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import BackupUnreadable, ChunkCorrupt, ChunkMissing, CloudError, NodeUnavailable
from cloudgrpc.gateway.chunks import sealed_store

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

    from cloudgrpc.common.chunks.base import ChunkData, ChunkStore

    Stores = Callable[[], Awaitable[Sequence[ChunkStore]]]
    Keys = Callable[[], Sequence[bytes]]

log = logging.getLogger(__name__)

PAGE = 10_000

# A node that lists more pages than this is broken.
MAX_PAGES = 10

# The maximum number of backups that a node may list, although a series only has about nine. The segment limit is higher
# because segments pile up while they can't be merged.
MAX_BACKUPS = 50
MAX_LISTED_SEGMENTS = 20_000

# The maximum number of manifests cached per node when writing.
MAX_CACHED_MANIFESTS = 200

# How many manifests to request from a node concurrently. Each costs a round trip over someone's home connection.
MAX_CONCURRENT_PROBES = 8


@dataclass(frozen=True, eq=False)
class SealedFile:
    """A file whose pieces are all on the nodes. `pieces` maps each piece, in order, to the stores that list it."""

    name: str
    manifest: BackupManifest
    pieces: dict[BackupPiece, list[ChunkStore]]

    @property
    def start(self) -> str:
        return self.manifest.log_start

    @property
    def end(self) -> str:
        return self.manifest.log_end

    @property
    def made_at(self) -> int:
        return self.manifest.made_at

    @property
    def prefix(self) -> str:
        return next(iter(self.pieces)).prefix

    @property
    def is_segment(self) -> bool:
        return self.prefix == SEGMENT_PREFIX

    @cached_property
    def point(self) -> LogPoint:
        position = self.end if self.is_segment else self.name
        return LogPoint(position, self.manifest.writer, self.manifest.history or {ANY_WRITER: position})

    @property
    def size_bytes(self) -> int:
        return self.manifest.size_bytes

    @property
    def node_ids(self) -> set[str]:
        """Return the nodes that have every piece."""
        return set.intersection(*({store.name for store in stores} for stores in self.pieces.values()))


@dataclass(frozen=True)
class SealedFileListing:
    """The complete files of one kind, newest first.

    `unreadable`: the names of files that are damaged or encrypted with a different key. `damaged`: those of them that
    failed their checksum on every node. `suspects`: nodes with pieces that no gateway wrote.
    """

    files: list[SealedFile]
    unreadable: list[str]
    suspects: set[str]
    answered: set[str]
    damaged: set[str] = field(default_factory=set)


class _NoKeyFitsError(Exception):
    """The cause of a ChunkCorrupt error for a piece that passed its checksum, but that no key decrypts."""


@dataclass
class _PieceGroup:
    """The pieces stored on the nodes under one file name.

    `holders` only includes nodes whose first piece could be decrypted. `closed_on` lists the others, and
    `damaged_on` those of them where it failed its checksum.
    """

    manifest: BackupManifest | None = None
    holders: dict[BackupPiece, list[ChunkStore]] = field(default_factory=lambda: defaultdict(list))
    closed_on: set[str] = field(default_factory=set)
    damaged_on: set[str] = field(default_factory=set)


class SealedFiles:
    """The files whose IDs start with `prefix`. `keys` returns every key that they may be encrypted with."""

    def __init__(self, stores: Stores, keys: Keys, prefix: str) -> None:
        self._stores = stores
        self._keys = keys
        self.prefix = prefix
        self._max_files = MAX_LISTED_SEGMENTS if prefix == SEGMENT_PREFIX else MAX_BACKUPS
        # The manifests that this process has read from or written to each node.
        self._manifests = defaultdict[str, dict[BackupPiece, BackupManifest]](dict)

    async def find(self, *, is_quick: bool = False) -> SealedFileListing:
        """Search the nodes. `is_quick` trusts their listings for files seen before, which is enough for maintenance."""
        if not is_quick:
            self.clear_cache()
        groups = defaultdict[tuple[str, int], _PieceGroup](_PieceGroup)
        suspects = set[str]()
        probes = (self._probe_node(store, pieces, groups, suspects) for store, pieces in await self.list_by_node())
        responded = set(filter(None, await asyncio.gather(*probes)))

        files = list[SealedFile]()
        unreadable = list[str]()
        damaged = set[str]()
        for (name, count), group in sorted(groups.items(), reverse=True):
            # A genuine file encrypted with a key that this gateway lacks would be on several nodes. If only one of
            # several responding nodes has an undecryptable file, treat that node as a suspect instead.
            if not group.holders and len(group.closed_on) >= min(2, len(responded) or 1):
                unreadable.append(name)
                if group.damaged_on == group.closed_on:
                    damaged.add(name)
                continue
            suspects |= group.closed_on
            if group.manifest and len(group.holders) == count:
                pieces = dict(sorted(group.holders.items(), key=lambda item: item[0].position))
                is_trusted = is_quick or bool(files) or len(responded) == 1
                if is_trusted or await self._verify_single_copies(pieces, suspects):
                    files.append(SealedFile(name, group.manifest, pieces))
        return SealedFileListing(files, unreadable, suspects, responded, damaged)

    def remember(self, node_id: str, first_piece: BackupPiece, manifest: BackupManifest) -> None:
        """Cache a manifest, so that a quick search doesn't have to read it."""
        manifests = self._manifests[node_id]
        # Searches evict old manifests, but a gateway that isn't the maintenance leader writes segments without ever
        # searching.
        if len(manifests) >= MAX_CACHED_MANIFESTS:
            manifests.clear()
        manifests[first_piece] = manifest

    def clear_cache(self) -> None:
        self._manifests.clear()

    async def read(self, file: SealedFile) -> AsyncIterator[bytes]:
        """Yield the file's content. Raises: BackupUnreadable."""
        for piece, stores in file.pieces.items():
            _, data = await self.fetch(piece, stores)
            if not piece.position:
                _, data = split_first_piece(data)
            yield data

    async def fetch(self, piece: BackupPiece, stores: Sequence[ChunkStore]) -> tuple[ChunkData, bytes]:
        """Return a piece, both encrypted and decrypted, from the first node with a usable copy.

        Raises: BackupUnreadable.
        """
        reason = ""
        for store in stores:
            try:
                return await self._fetch_and_decrypt(piece, store)
            except CloudError as error:
                log.warning("%s has no usable piece of backup %s: %s", store.name, piece.name, error)
                reason = f"{store.name}: {str(error).rstrip('.')}"
                self._manifests[store.name].pop(piece, None)
        raise BackupUnreadable(reason=reason)

    async def list_by_node(self) -> list[tuple[ChunkStore, list[BackupPiece]]]:
        """Return each node that responds, with the pieces it lists."""
        stores = await self._stores()
        listed = await asyncio.gather(*(list_pieces(store, self.prefix) for store in stores))
        return [(store, pieces) for store, pieces in zip(stores, listed, strict=True) if pieces is not None]

    async def _probe_node(
        self,
        store: ChunkStore,
        pieces: list[BackupPiece],
        groups: dict[tuple[str, int], _PieceGroup],
        suspects: set[str],
    ) -> str | None:
        """Decrypt a node's first piece of each file. Return the node's name, or None if it stops responding."""
        valid = {piece for piece in pieces if piece.position < piece.count}
        by_file = groupby(sorted(valid, key=astuple), lambda piece: (piece.name, piece.count))
        listed = [(key, list(file_pieces)) for key, file_pieces in by_file]
        if len(valid) < len(pieces) or len(listed) > self._max_files:
            suspects.add(store.name)
        for deleted in self._manifests[store.name].keys() - valid:
            del self._manifests[store.name][deleted]

        newest = listed[-self._max_files :]
        for first in range(0, len(newest), MAX_CONCURRENT_PROBES):
            batch = newest[first : first + MAX_CONCURRENT_PROBES]
            responses = await asyncio.gather(
                *(self._probe_file(store, file_pieces, groups[key]) for key, file_pieces in batch)
            )
            if not all(responses):
                return None
        return store.name

    async def _probe_file(self, store: ChunkStore, pieces: list[BackupPiece], group: _PieceGroup) -> bool:
        """Add a node's pieces of a file to `group` if the first one decrypts. Return whether the node responded."""
        try:
            manifest = await self._read_manifest(pieces[0], store)
        except ChunkMissing:
            # The file has just been deleted, because it was merged or its restore point is no longer retained.
            return True
        except ChunkCorrupt as error:
            group.closed_on.add(store.name)
            if not isinstance(error.__cause__, _NoKeyFitsError):
                group.damaged_on.add(store.name)
            return True
        except CloudError as error:
            log.warning("couldn't check the backups on %s: %s", store.name, error)
            return False
        group.manifest = manifest or group.manifest
        for piece in pieces:
            group.holders[piece].append(store)
        return True

    async def _read_manifest(self, piece: BackupPiece, store: ChunkStore) -> BackupManifest | None:
        """Decrypt a piece, and return the manifest if it's the file's first piece. Raises as `_fetch_and_decrypt`."""
        if cached := self._manifests[store.name].get(piece):
            return cached
        _, data = await self._fetch_and_decrypt(piece, store)
        if piece.position:
            return None
        manifest, _ = split_first_piece(data)
        self._manifests[store.name][piece] = manifest
        return manifest

    async def _verify_single_copies(self, pieces: dict[BackupPiece, list[ChunkStore]], suspects: set[str]) -> bool:
        """Return whether the pieces that only one node lists are genuine.

        Without this check, a node could make a partly written file look complete by listing the missing pieces.
        """
        for piece, (store, *others) in pieces.items():
            try:
                if not others:
                    await self._fetch_and_decrypt(piece, store)
            except ChunkCorrupt, ChunkMissing:
                suspects.add(store.name)
                return False
            except CloudError:
                # The restore itself will report that node.
                break
        return True

    async def _fetch_and_decrypt(self, piece: BackupPiece, store: ChunkStore) -> tuple[ChunkData, bytes]:
        """Fetch and decrypt a piece. Raises: ChunkCorrupt if no key can decrypt it; as `ChunkStore.get`."""
        chunk = await store.get(piece.chunk_id)
        return chunk, await unseal(piece, chunk, self._keys())


async def unseal(piece: BackupPiece, chunk: ChunkData, keys: Sequence[bytes]) -> bytes:
    """Decrypt a piece. Raises: ChunkCorrupt if no key can decrypt it."""
    length = len(chunk.data) - TAG_BYTES
    for key in keys:
        with suppress(ChunkCorrupt):
            return b"".join(
                await sealed_store.decrypt_chunk_async(piece.seal(key), piece.position, chunk, length, CHUNK_BYTES)
            )
    raise ChunkCorrupt(chunk_id=piece.chunk_id) from _NoKeyFitsError()


async def list_pieces(store: ChunkStore, prefix: str) -> list[BackupPiece] | None:
    """Return the pieces that a node lists, or None if it doesn't respond."""
    # Start listing after the highest ID below the prefix, to skip the chunks of users' files.
    chunk_ids = [f"{int(prefix, 16) - 1:x}".ljust(32, "f")]
    try:
        for _ in range(MAX_PAGES):
            chunk_ids += (page := await store.page(chunk_ids[-1], PAGE))
            if len(page) < PAGE:
                break
    except CloudError as error:
        # After a restart, the node may still be starting. If it stays unreachable, it gets its own warning.
        level = logging.DEBUG if isinstance(error, NodeUnavailable) else logging.WARNING
        log.log(level, "couldn't check the backups on %s: %s", store.name, error)
        return None
    return [
        BackupPiece.from_chunk_id(chunk_id)
        for chunk_id in chunk_ids
        if chunk_id.startswith(prefix) and CHUNK_ID.match(chunk_id)
    ]
