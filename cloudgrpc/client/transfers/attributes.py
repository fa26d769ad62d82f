"""Transfer modification times, modes and symlink targets between this computer and the drive."""

from __future__ import annotations

import os
import re
import stat
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.client.transfers.local_files import has_content
from cloudgrpc.common.system import disk_features, files
from cloudgrpc.core.files.attributes import (
    MODE_BITS,
    TIME_RANGE_NS,
    FileAttributes,
    find_link_target_error,
    stays_inside,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.client.session import Session

OUTSIDE_SYMLINK_MESSAGE = "is a symlink and was skipped because only relative symlinks within the folder are kept"
FOREIGN_SYMLINK_MESSAGE = "is someone else's symlink and was skipped because its target wasn't part of the download"
_UMASK_LOCK = threading.Lock()


def attributes_from_stat(path: Path, state: os.stat_result, link_target: str = "") -> FileAttributes:
    """Return a local file's attributes. A disk that can't store modes makes them up, so it reports none."""
    has_mode = not link_target and disk_features.get_features(path, state).has_modes
    return FileAttributes(
        state.st_mtime_ns if state.st_mtime_ns in TIME_RANGE_NS else None,
        state.st_mode & MODE_BITS if has_mode else None,
        link_target,
        time_step_ns=disk_features.get_time_step_ns(state),
    )


def localise_attributes(entry: pb.FileEntry | pb.FolderEntry | pb.FileInfo | None) -> FileAttributes:
    """Return the modification time, mode and symlink target to apply to a downloaded entry.

    The time is rounded down to this system's precision, and the mode is dropped on Windows. The umask is applied to a
    mode set by someone else (`is_foreign`), so they can't give a local file broader permissions than usual.
    """
    stored = get_stored_attributes(entry)
    if stored.modified_ns and (excess_ns := stored.modified_ns % files.TIME_STEP_NS):
        stored = replace(stored, modified_ns=stored.modified_ns - excess_ns)
    if not files.HAS_MODES:
        return replace(stored, mode=None)
    if stored.is_foreign and stored.mode is not None:
        return replace(stored, mode=stored.mode & ~_read_umask())
    return stored


def get_stored_attributes(entry: pb.FileEntry | pb.FolderEntry | pb.FileInfo | None) -> FileAttributes:
    """Return an entry's attributes as the drive stores them, without adapting them to this computer."""
    stored = entry.attributes if entry else pb.FileAttributes()
    return FileAttributes(
        stored.modified_ns if stored.HasField("modified_ns") else None,
        stored.mode & MODE_BITS if stored.HasField("mode") and not stored.link_target else None,
        stored.link_target,
        stored.is_foreign,
    )


def has_attributes(entry: pb.FileEntry | pb.FolderEntry | None, local: FileAttributes) -> bool:
    """Return whether an entry's time and mode match `local`, either as stored or as downloaded."""
    return local.agrees_with(get_stored_attributes(entry)) or local.agrees_with(localise_attributes(entry))


def _read_umask() -> int:
    with suppress(OSError), Path("/proc/self/status").open("rb") as status:
        if match := re.search(rb"^Umask:\s*([0-7]+)", status.read(), re.MULTILINE):
            return int(match[1], 8)
    # Without /proc, the umask can only be read by changing it. Any files that other threads create in the meantime will
    # be private.
    with _UMASK_LOCK:
        os.umask(umask := os.umask(0o077))
    return umask


def download_attributes(path: Path, info: pb.FileInfo) -> FileAttributes:
    """Return the attributes for a download. If no mode is stored, keep that of the file being replaced."""
    attributes = localise_attributes(info)
    if attributes.mode is None:
        with suppress(OSError):
            if stat.S_ISREG((state := path.lstat()).st_mode):
                return replace(attributes, mode=attributes_from_stat(path, state).mode)
    return attributes


def attributes_to_proto(attributes: FileAttributes) -> pb.FileAttributes:
    return pb.FileAttributes(
        modified_ns=attributes.modified_ns, mode=attributes.mode, link_target=attributes.link_target
    )


def is_transferable_link(target: str, depth: int) -> bool:
    """Return whether a symlink should be transferred. `depth` is 0 directly inside the folder the user chose."""
    return not find_link_target_error(target) and stays_inside(target, depth)


def is_unreadable(file: pb.FileEntry) -> bool:
    """Return whether a stored file can't be read now, so a matching checksum is no reason to skip its upload."""
    # Brief listings only report damage.
    return file.is_unreadable or file.is_damaged


def is_equal(path: Path, file: pb.FileEntry | pb.FileInfo, on_read: Callable[[int], None] = lambda _: None) -> bool:
    """Return whether `path` has the same content or symlink target as a stored file. Doesn't follow symlinks."""
    try:
        target = os.readlink(path)  # noqa: PTH115 - Path would tidy the target
    except OSError:
        checksum = "" if isinstance(file, pb.FileInfo) and file.is_checksum_claimed else file.checksum
        return not file.attributes.link_target and has_content(path, file.file_size, checksum, on_read)
    return target == file.attributes.link_target


def restore(what: Path | int, attributes: FileAttributes) -> None:
    """Set the time and mode of a path or file descriptor, where supported. Doesn't follow symlinks."""
    is_open = isinstance(what, int)
    with suppress(OSError, OverflowError):
        state = os.stat(what, follow_symlinks=is_open)  # noqa: PTH116 - may be a descriptor
        if attributes.mode is not None and not stat.S_ISLNK(state.st_mode):
            mode = attributes.mode
            if stat.S_ISDIR(state.st_mode):
                # Keep the folder writable for the next download, and preserve the local setgid and sticky bits.
                mode |= stat.S_IRWXU | (stat.S_IMODE(state.st_mode) & ~MODE_BITS)
            if (mode ^ state.st_mode) & MODE_BITS:
                # FAT doesn't support modes, but the time must still be set.
                with suppress(OSError):
                    os.chmod(what, mode)  # noqa: PTH101 - may be a descriptor
        if attributes.modified_ns is not None and attributes.modified_ns != state.st_mtime_ns:
            files.set_time(what, state, attributes.modified_ns)


def update_in_drive(session: Session, entry: pb.FileEntry | pb.FolderEntry, desired: FileAttributes) -> None:
    """Set the time and mode of a stored file or folder, unless they match.

    A file must still be at the version in `entry`, so that newer content doesn't get the old content's time.

    Raises: VersionMoved, and any other error from the gateway.
    """
    if has_attributes(entry, desired):
        return
    request = pb.SetAttributesRequest(
        session_token=session.token,
        file_id=entry.file_id if isinstance(entry, pb.FileEntry) else entry.folder_id,
        attributes=pb.FileAttributes(modified_ns=desired.modified_ns, mode=desired.mode),
        expected_version=entry.version if isinstance(entry, pb.FileEntry) else None,
    )
    session.call(session.gateway.files.SetAttributes, request, is_repeatable=True)
