"""Open, lock, read and rename local files portably on Linux, macOS and Windows. These functions raise OSError."""

from __future__ import annotations

import errno
import os
import stat
import sys
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.common.system import locks
from cloudgrpc.common.system.flushing import flush

if sys.platform == "win32":
    from cloudgrpc.common.system import windows
else:
    LOCKED_FLAGS = os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK

if TYPE_CHECKING:
    from collections.abc import Iterable

# Windows has no Unix permission bits.
HAS_MODES = sys.platform != "win32"
# On Windows, only administrators and developers can create symlinks.
HAS_LINKS = HAS_MODES
TIME_STEP_NS = 100 if sys.platform == "win32" else 1
SEPARATORS = ("/", os.sep)
SHORT_NAME_REASON = "is the short name of another file or folder on this disk"

# The bit in a Windows reparse tag that marks symlinks and junctions.
NAME_SURROGATE = 0x2000_0000

# Leaves space for a temporary or numbered name, and for the lower limit that Windows has for folders.
LONG_PATH_MARGIN = 40

DEVICE_FOLDER = "/dev"
PROC_FD_FOLDER = Path("/proc/self/fd")


def config_folder() -> Path:
    """Return the folder for this user's settings and sign-ins."""
    return _user_folder("XDG_CONFIG_HOME", "~/.config", "")


def cache_folder() -> Path:
    return _user_folder("XDG_CACHE_HOME", "~/.cache", "cache")


def state_folder() -> Path:
    """Return the folder for data that, unlike the cache, can't be recreated."""
    return _user_folder("XDG_STATE_HOME", "~/.local/state", "state")


def open_for_reading(path: Path) -> int:
    """Open any kind of file without blocking, while letting other programs write, rename or delete it."""
    if sys.platform == "win32":
        return windows.open_file(path, windows.READ, windows.SHARE_ALL, flags=windows.ALLOW_FOLDERS)
    # Without O_NONBLOCK, opening a FIFO would block until there's a writer.
    return os.open(path, os.O_RDONLY | os.O_NONBLOCK)


def create(path: str, mode: int) -> int:
    """Create a file that must not already exist. It can be renamed or deleted while it is open."""
    if sys.platform == "win32":
        return _open_exclusive(path, windows.CREATE_NEW)
    return os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, mode)


def create_unnamed(folder: Path, mode: int) -> int | None:
    """Create a file that disappears when this process exits, unless `link_anonymous_file` is called (Linux only).

    Return None if this fails for any reason. The caller then falls back to `create`, which reports any real error.
    """
    flag = getattr(os, "O_TMPFILE", None)
    if flag is None or not PROC_FD_FOLDER.is_dir():
        return None
    try:
        return os.open(folder, os.O_WRONLY | flag, mode)
    except OSError:
        return None


def link_anonymous_file(descriptor: int, path: Path) -> None:
    """Link a file from `create_unnamed` to `path`, which must not already exist."""
    # Python only follows the symlink to the open file if it is given a directory descriptor.
    descriptors = os.open(PROC_FD_FOLDER, os.O_RDONLY)
    try:
        os.link(str(descriptor), path, src_dir_fd=descriptors, follow_symlinks=True)
    finally:
        os.close(descriptors)


def exists(path: Path) -> bool:
    """Return whether a path exists. `Path.exists` also says no if access is denied or the disk fails."""
    try:
        path.stat()
    except FileNotFoundError, NotADirectoryError:
        return False
    return True


def is_replaceable(path: Path) -> bool:
    """Return whether a new file may replace an existing item. Other programs need /dev/null and /dev/stdout."""
    return os.path.realpath(path.parent) != DEVICE_FOLDER if path.is_symlink() else path.is_file()


def write_private(path: Path, pieces: Iterable[bytes]) -> None:
    """Create or replace a file that only its owner can read. `path` is unchanged until all data is on disk.

    Where possible, the content is written to an unnamed file, so that a killed process doesn't leave a partial backup
    or export behind.
    """
    temporary = path.parent / f".{path.stem[:64]}-{os.urandom(4).hex()}"
    unnamed = create_unnamed(path.parent, 0o600)
    handle = create(str(temporary), 0o600) if unnamed is None else unnamed
    try:
        with os.fdopen(handle, "wb") as file:
            file.writelines(pieces)
            file.flush()
            if unnamed is not None:
                link_anonymous_file(unnamed, temporary)
            flush(handle)
        replace(temporary, path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise


def open_locked(path: str, mode: int) -> int | None:
    """Open or create a file, lock it until it is closed, and return its descriptor.

    `mode` applies if the file is created. Return None if another process holds the lock, the disk doesn't support
    locks, or the path is a link or special file. Downloads use this for their partial files. On Windows, the sharing
    mode serves as the lock.
    """
    try:
        if sys.platform == "win32":
            descriptor = _open_exclusive(path, windows.OPEN_ALWAYS)
        else:
            descriptor = os.open(path, LOCKED_FLAGS, mode)
    except OSError as error:
        if error.errno in {errno.ELOOP, errno.EISDIR, errno.ENXIO, errno.EACCES} and os.path.lexists(path):
            return None
        raise
    was_removed = False
    with suppress(OSError):
        file_stat = os.fstat(descriptor)
        if stat.S_ISREG(file_stat.st_mode) and not is_link(file_stat):
            if sys.platform != "win32":
                locks.acquire(descriptor)
                # Another process may have just finished with the file and removed it.
                was_removed = not is_same_file(path, descriptor)
            if not was_removed:
                return descriptor
    os.close(descriptor)
    return open_locked(path, mode) if was_removed else None


def is_same_file(path: str, descriptor: int) -> bool:
    """Return whether `path` still refers to the open file."""
    try:
        return os.path.samestat(os.lstat(path), os.fstat(descriptor))
    except FileNotFoundError:
        return False


def read_at(descriptor: int, buffer: memoryview, offset: int) -> int:
    """Read into `buffer` starting at `offset`, and return the number of bytes read. This is thread-safe."""
    if sys.platform == "win32":
        return windows.read_at(descriptor, buffer, offset)
    return os.preadv(descriptor, [buffer], offset)


def replace(source: str | Path, target: Path) -> None:
    """Rename a file atomically, replacing the target if it exists."""
    if sys.platform == "win32":
        if is_short_name(target):
            raise OSError(errno.EEXIST, SHORT_NAME_REASON, os.fspath(target))
        windows.replace(source, target)
    else:
        os.replace(source, target)  # noqa: PTH105 - may be text


def is_short_name(path: Path) -> bool:
    """Return whether the name is a Windows short name, such as PROGRA~1, for another file or folder."""
    if sys.platform == "win32":
        return windows.is_short_name(path)
    return False


def set_time(what: Path | int, state: os.stat_result, modified_ns: int) -> None:
    """Set the modification time of a path or descriptor without following links.

    `state` is the file's stat result.
    """
    if sys.platform != "win32":
        os.utime(what, ns=(state.st_atime_ns, modified_ns), follow_symlinks=isinstance(what, int))
    elif not is_link(state):
        windows.set_time(what, modified_ns)


def get_changed_ns(path: Path, state: os.stat_result) -> int:
    """Return when a file last changed in any way, or 0. On Windows, `st_ctime` is the creation time."""
    if sys.platform == "win32":
        with suppress(OSError):
            return windows.get_changed_ns(path)
        return 0
    return state.st_ctime_ns


def is_link(what: Path | os.stat_result) -> bool:
    """Return whether this is a symlink or a Windows junction, which otherwise looks like a folder."""
    try:
        file_stat = what.lstat() if isinstance(what, Path) else what
    except OSError, ValueError:
        return False
    return stat.S_ISLNK(file_stat.st_mode) or bool(getattr(file_stat, "st_reparse_tag", 0) & NAME_SURROGATE)


def is_in_use(error: BaseException) -> bool:
    """Return whether an error means that another program has locked the file."""
    if sys.platform == "win32":
        return isinstance(error, OSError) and error.winerror in {windows.SHARING_VIOLATION, windows.LOCK_VIOLATION}
    return False


def remaining_path_length(path: Path) -> int:
    """Return how much longer a path could be before it exceeds the system's length limit."""
    if sys.platform == "win32":
        absolute = os.path.abspath(path)  # noqa: PTH100 - Windows counts it without ".."
        is_long = windows.has_long_paths() or absolute.startswith("\\\\?\\")
        return (32_000 if is_long else 259) - len(absolute.encode("utf-16-le", "surrogatepass")) // 2
    return (1023 if sys.platform == "darwin" else 4095) - len(os.fsencode(path))


def allow_long_path(path: Path) -> Path:
    """Return a form of the path that Windows accepts even if it's near or over the usual length limit."""
    if sys.platform == "win32" and remaining_path_length(path) < LONG_PATH_MARGIN:
        absolute = os.path.abspath(path)  # noqa: PTH100 - the prefix turns off the handling of ".."
        return Path(f"\\\\?\\UNC{absolute[1:]}" if absolute.startswith("\\\\") else f"\\\\?\\{absolute}")
    return path


def _user_folder(variable: str, default: str, windows_subfolder: str) -> Path:
    configured = Path(os.environ.get(variable, ""))
    # The XDG specification says that a relative path must be ignored.
    if configured.is_absolute():
        return configured / "cloudgrpc"
    if sys.platform == "win32":
        import platformdirs

        return platformdirs.user_config_path("cloudgrpc", appauthor=False) / windows_subfolder
    # Use this path on macOS too, where platformdirs would choose a different one.
    return Path(default).expanduser() / "cloudgrpc"


if sys.platform == "win32":

    def _open_exclusive(path: str, creation: int) -> int:
        """Open a file with exclusive write access, which serves as a lock."""
        share = windows.SHARE_READ | windows.SHARE_DELETE
        return windows.open_file(path, windows.READ | windows.WRITE, share, creation, windows.NO_FOLLOW)
