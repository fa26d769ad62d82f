"""Check that files can be written to the data folder and its disk, and that they will survive a reboot."""

from __future__ import annotations

import contextlib
import errno
import os
import shlex
import shutil
import stat
import tempfile
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import detect_installation
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.language import current_locale, size_words, tr, trn
from cloudgrpc.common.system.flushing import flush
from cloudgrpc.config import MIB
from cloudgrpc.host.doctor.findings import CheckStatus, DoctorFinding, make_note, make_ok, make_problem
from cloudgrpc.node import mount_check

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.config import Config

FOLDER = "data folder"
DISK = "disk"
MEMORY_FILE_SYSTEMS = {"tmpfs", "ramfs"}
NETWORK_FILE_SYSTEMS = {"nfs", "nfs4", "cifs", "smb3", "smbfs", "9p", "fuse.sshfs", "afs", "fuse.s3fs", "fuse.rclone"}
SLOW_FLUSH_S = 0.5
MAX_FILE_SKEW_S = 5.0
BLOCK_BYTES = 4096

# The free inode count below which we warn. Each chunk (up to 4 MiB) is a file, so it needs an inode.
MIN_FREE_INODES = 10_000


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    """Check the data folder, its disk, and each node folder inside it.

    A node records which disk it uses, and waits until that disk is mounted. If the data folder doesn't exist yet, its
    nearest existing ancestor is checked instead.
    """
    folder = config.data_folder
    for mount_point, record in mount_check.find_unmounted(folder).items():
        advice = tr(
            "Mount the disk or a replacement at that location. To discard the node's copies instead, delete {path}",
            path=record,
        )
        yield make_problem(
            DISK,
            tr("a node is waiting for its disk: nothing is mounted at {mount_point}", mount_point=mount_point),
            advice,
            disk_path=mount_point,
        )
    if not folder.exists():
        ancestor = next(parent for parent in folder.parents if parent.exists())
        yield _check_missing_folder(folder, ancestor)
        yield from _check_disk(ancestor, config)
        return
    if not folder.is_dir():
        yield make_problem(
            FOLDER,
            tr("{folder} isn't a folder", folder=folder),
            tr("Choose another folder with --data-dir DIR or [data] folder."),
        )
        return
    yield from _check_access(folder)
    yield from _check_disk(folder, config)
    for node in sorted(folder.glob("node_storage_*")):
        yield from _check_node_folder(node)


def _check_missing_folder(folder: Path, ancestor: Path) -> DoctorFinding:
    if not os.access(ancestor, os.W_OK | os.X_OK):
        return make_problem(
            FOLDER,
            tr(
                "can't create {folder}: no write permission for {parent_folder}",
                folder=folder,
                parent_folder=ancestor,
            ),
            tr("Choose another folder with --data-dir DIR."),
        )
    return make_note(
        FOLDER, tr("{folder} doesn't exist yet; a gateway or node will create it when it first starts", folder=folder)
    )


def _check_access(folder: Path) -> Iterator[DoctorFinding]:
    """Check the data folder's owner, that other users can't access it, and that it's writable."""
    info = folder.stat()
    if info.st_uid != os.geteuid():
        message = tr(
            "{folder} is owned by another user (uid {owner_id}), but doctor is running as uid {user_id}",
            folder=folder,
            owner_id=info.st_uid,
            user_id=os.geteuid(),
        )
        yield make_note(FOLDER, message, tr("Run doctor as the same user as the gateway or node."))
    if stat.S_IMODE(info.st_mode) & 0o077:
        command = detect_installation().prefix + shlex.join(["chmod", "700", str(folder)])
        yield make_note(
            FOLDER,
            tr("{folder} is accessible to other users on this machine", folder=folder),
            tr("If no other app uses it, restrict access: {command}", command=command),
        )
    yield _check_write(folder)


def _check_write(folder: Path) -> DoctorFinding:
    """Write and flush a test file, and report errors, clock skew or a slow flush.

    The file has no directory entry, and disappears when it's closed.
    """
    try:
        with tempfile.TemporaryFile(dir=folder) as file:
            file.write(b"\0" * BLOCK_BYTES)
            started_at = time.monotonic()
            file.flush()
            flush(file.fileno())
            elapsed_s = time.monotonic() - started_at
            file_time = os.fstat(file.fileno()).st_mtime
    except OSError as error:
        return make_problem(
            FOLDER,
            tr("can't write to {folder}: {reason}", folder=folder, reason=describe_os_error(error)),
            _write_advice(error),
        )
    ahead_s = file_time - time.time()
    if abs(ahead_s) > MAX_FILE_SKEW_S:
        message = tr(
            "file timestamps in {folder} differ from this machine's clock by {seconds} s",
            folder=folder,
            seconds=f"{ahead_s:+.0f}",
        )
        return make_note(
            FOLDER, message, tr("The folder is on another machine. Synchronise the clocks on both machines.")
        )
    if elapsed_s > SLOW_FLUSH_S:
        return make_note(
            FOLDER,
            tr(
                "flushing {size} bytes to {folder} took {seconds} s",
                folder=folder,
                seconds=current_locale().number(round(elapsed_s, 1)),
                size=BLOCK_BYTES,
            ),
            tr("This delay affects every upload."),
        )
    return make_ok(
        FOLDER,
        tr(
            "{folder} is writable; a write and flush took {milliseconds} ms",
            folder=folder,
            milliseconds=current_locale().number(round(elapsed_s * 1000, 1)),
        ),
    )


def _write_advice(error: OSError) -> str:
    if error.errno in {errno.ENOSPC, errno.EDQUOT}:
        return tr("Free up some disk space.")
    # Linux remounts a file system as read-only after disk errors.
    if error.errno in {errno.EIO, errno.EROFS}:
        return tr(
            "Check the disk and its cable, then remount the disk as read-write. If the error happens again, replace "
            "the disk."
        )
    return tr("Give write permission to the user that runs the gateway or node.")


def _check_disk(folder: Path, config: Config) -> Iterator[DoctorFinding]:
    """Check the free space, free inodes and type of the file system containing `folder`.

    `reserve` is the space that nodes leave free; below that, they stop accepting chunks. File systems without a fixed
    number of inodes report `f_files` as 0.
    """
    free = shutil.disk_usage(folder).free
    reserve = config.node.disk_reserve_mb * MIB
    if free < reserve or free < MIB:
        yield make_problem(
            DISK,
            tr(
                "only {free} free on the disk containing {folder}, less than the {reserve} that nodes keep in reserve",
                free=size_words(free),
                folder=folder,
                reserve=size_words(reserve),
            ),
            tr("Free up some disk space."),
        )
    elif free < 4 * reserve:
        yield make_note(
            DISK,
            tr(
                "{free} free on the disk containing {folder}; nodes will stop accepting data when less than {reserve} "
                "is left",
                free=size_words(free),
                folder=folder,
                reserve=size_words(reserve),
            ),
            tr("Free up some disk space soon."),
        )
    else:
        yield make_ok(DISK, tr("{free} free on the disk containing {folder}", free=size_words(free), folder=folder))
    fs_stats = os.statvfs(folder)
    if fs_stats.f_files and fs_stats.f_favail < MIN_FREE_INODES:
        yield make_problem(
            DISK,
            trn(
                "only {n} inode is free, and each file needs one",
                "only {n} inodes are free, and each file needs one",
                fs_stats.f_favail,
            ),
            tr("Use a file system with more inodes."),
        )
    yield from _check_file_system(folder, config)


def _check_file_system(folder: Path, config: Config) -> Iterator[DoctorFinding]:
    """Report file systems that lose data on reboot, or that acknowledge a flush before the data is on disk."""
    kind = detect_file_system(folder)
    if kind in MEMORY_FILE_SYSTEMS:
        yield make_problem(
            DISK,
            tr("{folder} is in memory ({kind}) and will be lost at the next reboot", folder=folder, kind=kind),
            tr("Choose a folder on a disk."),
        )
    elif kind in NETWORK_FILE_SYSTEMS and config.database.host:
        message = tr(
            "{folder} is on a network file system ({file_system}), where flushed data may not reach the disk",
            folder=folder,
            file_system=kind,
        )
        yield make_note(DISK, message, tr("A local disk is safer."))
    elif kind in NETWORK_FILE_SYSTEMS:
        message = tr(
            "{folder} is on a network file system ({file_system}), where flushed data may not reach the disk; SQLite "
            "also needs reliable file locking",
            folder=folder,
            file_system=kind,
        )
        yield make_problem(DISK, message, tr("Use a local disk, or switch to PostgreSQL."))
    elif kind == "overlay":
        yield make_note(
            DISK,
            tr("{folder} is on the container's own file system and will be deleted with the container", folder=folder),
            tr("Mount a volume at that path."),
        )


def detect_file_system(folder: Path, mounts: Path = Path("/proc/self/mounts")) -> str:
    """Return the folder's file system type, such as ext4, or "" if it's unknown.

    The longest mount point containing the folder wins. Linux's mount table writes spaces as octal escapes.
    """
    path = str(folder.resolve())
    best = ""
    kind = ""
    with contextlib.suppress(OSError):
        for line in mounts.read_text(encoding="utf-8", errors="replace").splitlines():
            _, mount_point, file_type, *_ = line.split(" ")
            mount_point = mount_point.replace("\\040", " ")
            is_ancestor = path == mount_point or path.startswith(f"{mount_point.rstrip('/')}/")
            # If two file systems are mounted at the same path, the later one hides the earlier one.
            if is_ancestor and len(mount_point) >= len(best):
                best = mount_point
                kind = file_type
    return kind


def _check_node_folder(folder: Path) -> Iterator[DoctorFinding]:
    """Check that a node's folder is writable, and report any corrupt chunks the node has quarantined."""
    if not os.path.exists(folder):  # noqa: PTH110 - Path.exists raises on a failing disk
        path = os.path.realpath(folder)
        yield make_problem(
            "node",
            tr("can't find {place}", place=path),
            tr("{remedy:mount_node_disk}", folder=Path(path).parent),
            disk_path=Path(path),
        )
        return
    if not os.access(folder, os.R_OK | os.X_OK):
        # `chown -R` doesn't follow the symlink to the node's disk.
        target = shlex.quote(os.path.realpath(folder))
        yield make_problem(
            "node",
            tr("no read and write access to {folder}", folder=folder),
            tr("Change its owner to the user that runs the node: chown -R USER {folder}", folder=target),
        )
        return
    # Only a write reveals a failed disk, because the OS serves everything else from its cache.
    write_result = _check_write(folder)
    if write_result.status is CheckStatus.WRONG:
        yield make_problem("node", write_result.words, write_result.to_do, disk_path=Path(os.path.realpath(folder)))
        return
    quarantined = sum(1 for _ in folder.glob("quarantine/*"))
    if quarantined:
        message = trn(
            "{folder}: {n} file was quarantined after a checksum mismatch",
            "{folder}: {n} files were quarantined after checksum mismatches",
            quarantined,
            folder=folder,
        )
        yield make_note(
            "node", message, tr("Intact copies were restored elsewhere. If this happens again soon, check the disk.")
        )
    else:
        yield make_ok("node", tr("{folder} is readable and writable", folder=folder))
