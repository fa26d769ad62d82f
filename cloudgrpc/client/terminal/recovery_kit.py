"""Open a recovery kit, either from a kit file or by prompting for the code and unsealing the newest sealed kit in the
given folders.
"""

from __future__ import annotations

import os
import sys
import tarfile
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.language import tr, translate
from cloudgrpc.common.trust import recovery_kit_sealing, sealed_recovery_kit, secrets_backup
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import (
    LocalFile,
    RecoveryCodeIncomplete,
    RecoveryCodeMistyped,
    RecoveryCodeWrong,
    SealedKitMissing,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import TypeVar

    T = TypeVar("T")

# Deep enough to reach a node in /var/lib/cloudgrpc/cloudgrpc-data on a system disk mounted at /media/USER/DISK.
MAX_DEPTH = 7


def open_kit(search_path: Path) -> dict[str, bytes]:
    """Return a recovery kit's files, keyed by name.

    `search_path` is a kit file, a sealed kit, or a folder that has node folders somewhere beneath it.

    Raises: LocalFile, SecretsBackupWrong, and any error from `open_newest`.
    """
    return open_newest([search_path]) if _is_sealed(search_path) else secrets_backup.read(search_path)


def read_date(search_path: Path) -> int:
    """Return when the kit that `open_kit` has opened was made, in microseconds. Raises: as `open_kit`."""
    if _is_sealed(search_path):
        label, _, _ = _list_newest_first([search_path])[0]
        return label.sealed_at_us
    with tarfile.open(search_path, "r:") as archive:
        return int(max(member.mtime for member in archive.getmembers())) * SECOND_US


def is_kit(path: Path) -> bool:
    """Return whether `path` is for `open_kit` to read, as opposed to a text file. Raises: LocalFile."""
    # Don't read from a pipe, which can only be read once.
    return os.path.isdir(path) or (os.path.isfile(path) and (_is_sealed(path) or tarfile.is_tarfile(path)))  # noqa: PTH112, PTH113 - never raise


def open_all(search_path: Path) -> list[dict[str, bytes]]:
    """Like `open_kit`, but return every kit that the code unseals, newest first."""
    if not _is_sealed(search_path):
        return [secrets_backup.read(search_path)]
    kits = _list_newest_first([search_path])

    def unseal_all(code: str) -> list[dict[str, bytes]]:
        opened = [files for _, _, sealed in kits if (files := recovery_kit_sealing.unseal(sealed, code))]
        if not opened:
            raise RecoveryCodeWrong
        return opened

    return ask_code(unseal_all)


def open_newest(places: Sequence[Path]) -> dict[str, bytes]:
    """Prompt for the recovery code, and return the files of the newest kit in `places` that it unseals.

    Raises: SealedKitMissing (before prompting), and any error from `ask_code`.
    """
    kits = _list_newest_first(places)

    def unseal_newest(code: str) -> dict[str, bytes]:
        for index, (_, _, sealed) in enumerate(kits):
            if files := recovery_kit_sealing.unseal(sealed, code):
                for _, path, _ in kits[:index]:
                    _warn_about_newer_kit(path)
                return files
        raise RecoveryCodeWrong

    return ask_code(unseal_newest)


def ask_code[T](callback: Callable[[str], T]) -> T:
    """Read the recovery code from standard input, pass it to `callback`, and return the result.

    At a terminal, the user can retry until they enter an empty line.

    Raises: RecoveryCodeIncomplete, RecoveryCodeMistyped, and RecoveryCodeWrong from `callback`.
    """
    while True:
        prompt = tr("Enter the code from your recovery sheet: ")
        typed = terminal.ask(prompt if sys.stdin.isatty() else "")
        try:
            return callback(recovery_code.parse(typed))
        except (RecoveryCodeIncomplete, RecoveryCodeMistyped, RecoveryCodeWrong) as error:
            if not (typed and sys.stdin.isatty()):
                raise
            _warn(translate(error))


def _is_sealed(search_path: Path) -> bool:
    try:
        return search_path.is_dir() or sealed_recovery_kit.read(search_path).startswith(sealed_recovery_kit.MAGIC)
    except OSError as error:
        raise LocalFile(path=search_path, reason=describe_os_error(error)) from error


def _list_newest_first(places: Sequence[Path]) -> list[tuple[sealed_recovery_kit.RecoveryKitLabel, Path, bytes]]:
    kits = sorted(_read_intact_kits(places), reverse=True)
    if not kits:
        raise SealedKitMissing(places=", ".join(map(str, places)))
    return kits


def _read_intact_kits(places: Sequence[Path]) -> Iterator[tuple[sealed_recovery_kit.RecoveryKitLabel, Path, bytes]]:
    for path in dict.fromkeys(path for search_path in places for path in _find_sealed_kits(search_path)):
        try:
            sealed = sealed_recovery_kit.read(path)
        except OSError as error:
            _warn(translate(LocalFile(path=path, reason=describe_os_error(error))))
            continue
        if label := sealed_recovery_kit.parse_label(sealed):
            yield label, path, sealed
        else:
            _warn(tr("Warning: {path} is damaged.", path=path))


def _find_sealed_kits(search_path: Path) -> Iterator[Path]:
    if os.path.isfile(search_path):  # noqa: PTH113 - never raises
        yield search_path
    # Follow symlinks, because a data folder links to its nodes' disks.
    for folder, subfolders, names in os.walk(search_path, followlinks=True):
        path = Path(folder, sealed_recovery_kit.FILE_NAME)
        if path.name in names and os.path.isfile(path):  # noqa: PTH113 - Path.is_file raises on a damaged disk
            yield path
        if "identity.json" in names or len(path.relative_to(search_path).parts) > MAX_DEPTH:
            subfolders.clear()


def _warn_about_newer_kit(path: Path) -> None:
    _warn(
        tr(
            "Warning: {path} appears to be a newer recovery kit, but this code can't unlock it. If you have a newer "
            "recovery sheet, use its code instead.",
            path=path,
        )
    )


def _warn(text: str) -> None:
    print(render.printable(text), file=sys.stderr)
