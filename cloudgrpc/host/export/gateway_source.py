"""Read a running server's files through its gateway, using the secrets on the gateway's machine."""

from __future__ import annotations

from contextlib import ExitStack, chdir, contextmanager
from datetime import datetime
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.chunks.base import ChunkData
from cloudgrpc.common.language import tr
from cloudgrpc.common.network.rpc import BATCH_FILES
from cloudgrpc.core.accounts import server_proof
from cloudgrpc.core.backups.backup_format import BackupDigestCheck
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import ChunkCorrupt
from cloudgrpc.gateway.actions.backups.timeline_comparison import TimelineDifference
from cloudgrpc.gateway.actions.export import schedule
from cloudgrpc.gateway.meta.export.snapshot import open_backup
from cloudgrpc.host.export import keys
from cloudgrpc.host.export.source import ChangeLogGap
from cloudgrpc.host.setup import service_user

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterator, Sequence
    from pathlib import Path
    from typing import BinaryIO

    from cloudgrpc.common.system.invocation import Invocation
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.export.stored_chunks import ChunkRequest
    from cloudgrpc.gateway.meta.export.snapshot import ExportSnapshot, SnapshotAccount
    from cloudgrpc.host.export.source import ChunkResult


class GatewaySource:
    """An `ExportSource` that reads from a gateway running on this machine.

    `is_installed` means that root is exporting the installation managed by `setup`.
    """

    def __init__(
        self, load: Callable[[], Config], *, invocation: Invocation, is_installed: bool, restore_point: str = ""
    ) -> None:
        self.warnings: list[str] = []
        self.gaps: list[ChangeLogGap] = []
        self.nodes_missing: list[str] = []
        self.other_timelines: list[TimelineDifference] = []
        self._restore_point = restore_point
        self._as_gateway = _as_service_user if is_installed else invocation.as_service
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

        # Compare first, so that a file that is recovered in between is either exported or reported.
        timelines = self._client.list_node_backups(compare_files=True).timelines

        # Files deleted during the export stay readable for the grace period, unless their nodes are full.
        digest_check = BackupDigestCheck()
        for piece in self._client.backup(is_temporary=True, restore_point=self._restore_point, proof=self._proof):
            digest_check.update(piece)
            file.write(piece)
        digest_check.check()
        snapshot = stack.enter_context(open_backup(file))
        for timeline in timelines:
            made_at = int(datetime.fromisoformat(timeline.made_at).timestamp() * SECOND_US)
            if not self._restore_point:
                by_owner = dict(timeline.files_by_owner)
                self.other_timelines.append(
                    TimelineDifference(timeline.name, made_at, by_owner, timeline.files_only_here, timeline.is_partial)
                )
            elif timeline.name == self._restore_point and timeline.is_partial:
                self.gaps.append(ChangeLogGap(since_at=None, until_at=made_at))
                snapshot.adopt_orphans(tr("Recovered files"))
        return snapshot

    def announce(self, owners: Sequence[SnapshotAccount]) -> None:
        for start in range(0, len(owners), BATCH_FILES):
            batch = owners[start : start + BATCH_FILES]
            self._client.announce_export(self._proof, [owner.account_id for owner in batch])

    def read(self, requests: Sequence[ChunkRequest]) -> Generator[ChunkResult]:
        for start in range(0, len(requests), BATCH_FILES):
            batch = requests[start : start + BATCH_FILES]
            chunk_ids = [request.extent.chunk_id for request in batch]
            replies = self._client.export_chunks(self._proof, chunk_ids, search_nodes=bool(self._restore_point))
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
