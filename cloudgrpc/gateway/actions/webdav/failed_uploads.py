"""Remember which uploads have just failed, because some programs respond by deleting the file.

rclone does so over WebDAV, and DuckDB over S3, even if the file is the intact previous version. Their DELETE is
rejected. Any other program's goes ahead, and over WebDAV its next upload to the path counts as the same file.

A gateway keeps its own uploads in memory, which also works while the database can't be written. It shares those two
programs' failures with the other gateways through the database.
"""

from __future__ import annotations

import logging
from collections import Counter
from contextlib import contextmanager
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.files.saves import MAX_STEP_GAP_US
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.webdav import failed_uploads

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)

# An upload can fail before its key has been checked, so anyone can add to the failures.
MAX_FAILURES = 100_000


class FailedUploads:
    """The running and recently failed uploads of each access key in one protocol.

    `find_target` reads from the database who has a key, and what is at a path in their drive.
    """

    def __init__(self, database: Database, find_target: failed_uploads.TargetFinder) -> None:
        self._db = database
        self._find_target = find_target
        # Both are keyed by a hash of the access key and the path. The failures are in chronological order.
        self._running: Counter[int] = Counter()
        self._failed_at: dict[int, int] = {}

    @contextmanager
    def track(self, key: str, names: Names) -> Iterator[None]:
        """Treat an upload as failed while it's running.

        The client notices a dead connection before we do, so its DELETE can arrive before the upload has ended.
        """
        upload = hash((key, names))
        self._running[upload] += 1
        try:
            yield
        finally:
            self._running[upload] -= 1
            if not self._running[upload]:
                del self._running[upload]

    def record_success(self, key: str, names: Names) -> None:
        self._failed_at.pop(hash((key, names)), None)

    def record_failure(self, key: str, names: Names) -> None:
        upload = hash((key, names))
        self._failed_at.pop(upload, None)
        self._failed_at[upload] = clock.monotonic_us()
        while len(self._failed_at) > MAX_FAILURES or not self._is_recent(next(iter(self._failed_at))):
            del self._failed_at[next(iter(self._failed_at))]

    async def share_failure(self, key: str, names: Names) -> None:
        """Tell the other gateways about a failure, if the key is valid and the path exists."""
        try:
            record = await self._db.read(failed_uploads.find_due_record, self._find_target, key, names)
            if record:
                await self._db.run(failed_uploads.record, *record)
        except CloudError as error:
            log.debug("couldn't notify the other gateways about a failed upload: %s", error)

    def has_just_failed(self, key: str, names: Names) -> bool:
        """Return whether the key's last upload to the path via this gateway is unfinished or has just failed."""
        upload = hash((key, names))
        return upload in self._running or self._is_recent(upload)

    def _is_recent(self, upload: int) -> bool:
        return upload in self._failed_at and self._failed_at[upload] > clock.monotonic_us() - MAX_STEP_GAP_US
