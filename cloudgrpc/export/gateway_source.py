"""Read a running server's files through its gateway, using the secrets on the gateway's machine."""

from __future__ import annotations

from contextlib import ExitStack, chdir, contextmanager, nullcontext
from typing import TYPE_CHECKING

from cloudgrpc.actions.export import schedule
from cloudgrpc.admin.client import AdminClient
from cloudgrpc.admin.key import load_admin_key
from cloudgrpc.chunks.base import ChunkData
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.core.accounts import server_proof
from cloudgrpc.core.backups.backup_format import BackupDigestCheck
from cloudgrpc.errors import ChunkCorrupt
from cloudgrpc.export import keys
from cloudgrpc.meta.export.snapshot import open_backup
from cloudgrpc.network.rpc import BATCH_FILES
from cloudgrpc.setup import service_user

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Sequence
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.config import Config
    from cloudgrpc.export.source import ChangeLogGap, ChunkRequest, ChunkResult
    from cloudgrpc.meta.export.snapshot import ExportSnapshot, SnapshotAccount


class GatewaySource:
    """An `ExportSource` that reads from a gateway running on this machine.

    `is_installed` means that root is exporting the installation managed by `setup`.
    """

    def __init__(self, load: Callable[[], Config], *, is_installed: bool) -> None:
        self.warnings: list[str] = []
        self.gaps: list[ChangeLogGap] = []
        self.nodes_missing: list[str] = []
        self._as_gateway = _as_service_user if is_installed else nullcontext
        with self._as_gateway():
            config = load()
            secrets = keys.from_machine(config)
            key = load_admin_key(config)
            self._data_folder = config.data_folder.absolute()
            self._gateway = connect(config, config.gateway_address, remembers=False)
        self.master_keys = secrets.master_keys
        self._proof = server_proof.for_export(secrets.digest_key)
        self._client = AdminClient(self._gateway, key)

    def load_snapshot(self, file: BinaryIO, stack: ExitStack) -> ExportSnapshot:
        # This call doesn't notify anyone. It's here to fail early if the secrets belong to another server.
        self._client.announce_export(self._proof, user_ids=[])

        # Files deleted during the export stay readable for the grace period, unless their nodes are full.
        seal = BackupDigestCheck()
        for piece in self._client.backup(is_temporary=True):
            seal.update(piece)
            file.write(piece)
        seal.check()
        return stack.enter_context(open_backup(file))

    def announce(self, owners: Sequence[SnapshotAccount]) -> None:
        for start in range(0, len(owners), BATCH_FILES):
            batch = owners[start : start + BATCH_FILES]
            self._client.announce_export(self._proof, [owner.account_id for owner in batch])

    def read(self, requests: Sequence[ChunkRequest]) -> Generator[ChunkResult, None, None]:
        for start in range(0, len(requests), BATCH_FILES):
            batch = requests[start : start + BATCH_FILES]
            replies = self._client.export_chunks(self._proof, [request.extent.chunk_id for request in batch])
            for request, (data, error_code) in zip(batch, replies, strict=True):
                try:
                    yield error_code or request.decrypt(ChunkData(request.extent.chunk_id, data, checksum=""))
                except ChunkCorrupt as error:
                    yield error.code

    def record_success(self, folder: Path) -> None:
        """Postpone the warning about the nightly export, if the nightly export writes to this folder."""
        with self._as_gateway():
            nightly = schedule.read(self._data_folder)
            if nightly and nightly.folder == str(folder):
                schedule.renew(self._data_folder, folder)

    def close(self) -> None:
        self._gateway.close()


@contextmanager
def _as_service_user() -> Iterator[None]:
    """Temporarily run as the service user, in its home directory.

    The rest of the export runs as root, so that it can write to any disk.
    """
    with chdir(service_user.HOME), service_user.as_user():
        yield
