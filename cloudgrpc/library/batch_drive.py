"""Transfer many small files between paths that a program has chosen, in batches."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.local_files import local_fault
from cloudgrpc.client.transfers.parallel import WORKERS, Item, Many, WorkerPool
from cloudgrpc.errors import CloudError
from cloudgrpc.library.drive import Drive
from cloudgrpc.library.folders import raise_first
from cloudgrpc.library.paths import parsed
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from pathlib import Path

    from cloudgrpc.client.address import Address
    from cloudgrpc.client.transfers.transfer import Transfers


@dataclass(frozen=True)
class FilePair:
    """A local file and a file in the drive. `file_id` is needed only for a download."""

    path: Path
    remote: str
    size: int
    file_id: str = ""


class BatchDrive(Drive):
    """A Drive with the batches that fsspec needs. A file that a batch cannot take goes by `upload` or `download`."""

    def upload_pairs(self, pairs: Sequence[FilePair]) -> None:
        """Upload all files. Raises: the first failure, with the others as notes."""
        addresses = {pair: parsed(pair.remote) for pair in pairs}
        inside = {address.parent: address for address in addresses.values() if not address.parent.is_shared_list}
        with ThreadPoolExecutor(WORKERS) as pool:
            folder_ids = dict(zip(inside, pool.map(self._folder_id, inside.values()), strict=True))

        def upload_batch(batch: Sequence[FilePair]) -> list[bool | CloudError | None]:
            fitting = [pair for pair in batch if addresses[pair].parent in inside]
            fitting = [pair for pair in fitting if addresses[pair].name == pair.path.name]
            sent = transfers.upload_together([(pair.path, folder_ids[addresses[pair].parent]) for pair in fitting])
            outcomes = dict(zip(fitting, sent, strict=True))
            return [_result(outcomes.get(pair)) for pair in batch]

        transfers = self._operation().transfers
        _move(transfers, pairs, lambda pair: bool(self.upload(pair.path, pair.remote)), upload_batch)

    def download_pairs(self, pairs: Sequence[FilePair]) -> None:
        """Download all files. Raises: the first failure, with the others as notes."""
        for folder in {pair.path.parent for pair in pairs}:
            try:
                folder.mkdir(parents=True, exist_ok=True)
            except OSError as error:
                raise local_fault(error, folder) from error

        def download_batch(batch: Sequence[FilePair]) -> list[bool | CloudError | None]:
            files = [(pb.FileEntry(file_id=pair.file_id, file_size=pair.size), pair.path) for pair in batch]
            return [_result(outcome) for outcome in transfers.download_together(files)]

        transfers = self._operation().transfers
        _move(transfers, pairs, lambda pair: bool(self.download(pair.remote, pair.path)), download_batch)

    def _folder_id(self, file: Address) -> str:
        return self._paths.target(file).folder.entry_id


def _result(outcome: object) -> bool | CloudError | None:
    return outcome if outcome is None or isinstance(outcome, CloudError) else True


def _move(transfers: Transfers, items: Sequence[Item], one: Callable[[Item], bool], many: Many[Item]) -> None:
    pool = WorkerPool(transfers)
    pool.move(items, one, many)
    raise_first(pool.outcome.failures)
