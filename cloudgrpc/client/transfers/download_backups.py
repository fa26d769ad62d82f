"""Keep the local files that a plain download replaces, in the same folders and for as long as a sync does."""

from __future__ import annotations

import os
import stat
import threading
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.transfers.local_files import checksum_of
from cloudgrpc.client.transfers.sync_backups import BackupOptions, BackupSummary, LocalBackups
from cloudgrpc.common.system import files
from cloudgrpc.errors import CloudError
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.client.session import Session


class DownloadBackups:
    """The backups of one download into `folder`. `replace` is thread-safe, and the caller must call `close`.

    `file_ids` has the remote file for each local path. A local file that matches one of its versions isn't kept.
    """

    def __init__(
        self, session: Session, folder: Path, file_ids: Mapping[Path, str], *, is_enabled: bool = True
    ) -> None:
        self._session = session
        self._folder = folder
        self._file_ids = file_ids
        self._is_enabled = is_enabled
        self._lock = threading.Lock()
        self._backups: LocalBackups | None = None

    @property
    def summary(self) -> BackupSummary:
        return self._backups.summary if self._backups else BackupSummary()

    def replace(self, new: str | Path, path: Path) -> None:
        """Rename a finished download to `path`, keeping whatever is there. Raises: OSError, any CloudError."""
        if self._is_enabled and os.path.lexists(path) and not self._is_in_drive(path, Path(new)):
            self._open().replace(new, path, path.relative_to(self._folder).parts)
        else:
            files.replace(new, path)

    def close(self) -> None:
        if self._backups:
            self._backups.close()

    def _is_in_drive(self, path: Path, new: Path) -> bool:
        """Return whether the local file is known to match the download or another version, and hasn't just changed."""
        with suppress(OSError, CloudError):
            before = path.lstat()
            if not stat.S_ISREG(before.st_mode):
                return False
            # Comparing with the download itself saves a request when a script fetches the same files again.
            checksum = checksum_of(path) if before.st_size == new.lstat().st_size else ""
            is_match = bool(checksum) and checksum == checksum_of(new)
            if not is_match and (checksums := self._list_checksums(path, before.st_size)):
                is_match = (checksum or checksum_of(path)) in checksums
            after = path.lstat()
            return is_match and (after.st_ino, after.st_ctime_ns) == (before.st_ino, before.st_ctime_ns)
        return False

    def _list_checksums(self, path: Path, size: int) -> set[str]:
        """Return the checksums of the remote file's versions that have this size."""
        if path not in self._file_ids:
            return set()
        request = pb.ListVersionsRequest(session_token=self._session.token, file_id=self._file_ids[path])
        pages = paging.iter_pages(self._session, self._session.gateway.history.ListVersions, request)
        return {version.checksum for page in pages for version in page.versions if version.file_size == size}

    def _open(self) -> LocalBackups:
        """Set up the backups when the first file needs them, because that takes a request and removes expired runs."""
        with self._lock:
            if self._backups is None:
                backups = LocalBackups(self._folder, BackupOptions())
                request = pb.ResolvePathRequest(session_token=self._session.token, with_data_fingerprint=True)
                fingerprint = self._session.call(self._session.gateway.files.ResolvePath, request).data_fingerprint
                backups.observe_server(self._session.gateway.address, fingerprint, is_dry_run=False)
                backups.plan_space(replaced=[], deleted=[], transfer_sizes=[])
                backups.remove_old_runs()
                self._backups = backups
            return self._backups
