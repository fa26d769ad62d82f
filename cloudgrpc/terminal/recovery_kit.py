"""Open a recovery kit, either from a kit file or by prompting for the code and unsealing the newest sealed kit in the
given folders.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import (
    LocalFile,
    RecoveryCodeIncomplete,
    RecoveryCodeMistyped,
    RecoveryCodeWrong,
    SealedKitMissing,
)
from cloudgrpc.terminal import render, terminal
from cloudgrpc.terminal.language import say, tr
from cloudgrpc.text.reasons import system_reason
from cloudgrpc.trust import kit_sealing, sealed_kit, secrets_backup

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from typing import TypeVar

    T = TypeVar("T")

# Deep enough to reach a node in /var/lib/cloudgrpc/cloudgrpc-data on a system disk mounted at /media/USER/DISK.
MAX_DEPTH = 7


def open_kit(place: Path) -> dict[str, bytes]:
    """Return a recovery kit's files, keyed by name.

    `place` is a kit file, a sealed kit, or a folder that has node folders somewhere beneath it.

    Raises: LocalFile, SecretsBackupWrong, and any error from `open_newest`.
    """
    try:
        is_sealed = place.is_dir() or sealed_kit.read(place).startswith(sealed_kit.MAGIC)
    except OSError as error:
        raise LocalFile(path=place, reason=system_reason(error)) from error
    return open_newest([place]) if is_sealed else secrets_backup.read(place)


def open_newest(places: Sequence[Path]) -> dict[str, bytes]:
    """Prompt for the recovery code, and return the files of the newest kit in `places` that it unseals.

    Raises: SealedKitMissing (before prompting), and any error from `ask_code`.
    """
    kits = sorted(_intact_kits(places), reverse=True)
    if not kits:
        raise SealedKitMissing(places=", ".join(map(str, places)))

    def unseal_newest(code: str) -> dict[str, bytes]:
        for index, (_, _, sealed) in enumerate(kits):
            if files := kit_sealing.unseal(sealed, code):
                for _, path, _ in kits[:index]:
                    _warn_of_newer(path)
                return files
        raise RecoveryCodeWrong

    return ask_code(unseal_newest)


def ask_code(use: Callable[[str], T]) -> T:
    """Read the recovery code from standard input, pass it to `use`, and return the result.

    At a terminal, the user can retry until they enter an empty line.

    Raises: RecoveryCodeIncomplete, RecoveryCodeMistyped, and RecoveryCodeWrong from `use`.
    """
    while True:
        prompt = tr("Enter the code from your recovery sheet: ")
        typed = terminal.ask(prompt if sys.stdin.isatty() else "")
        try:
            return use(recovery_code.parsed(typed))
        except (RecoveryCodeIncomplete, RecoveryCodeMistyped, RecoveryCodeWrong) as error:
            if not (typed and sys.stdin.isatty()):
                raise
            _warn(say(error))


def _intact_kits(places: Sequence[Path]) -> Iterator[tuple[sealed_kit.Label, Path, bytes]]:
    for path in dict.fromkeys(path for place in places for path in _find(place)):
        try:
            sealed = sealed_kit.read(path)
        except OSError as error:
            _warn(say(LocalFile(path=path, reason=system_reason(error))))
            continue
        if label := sealed_kit.label_of(sealed):
            yield label, path, sealed
        else:
            _warn(tr("Warning: {path} is damaged.", path=path))


def _find(place: Path) -> Iterator[Path]:
    if os.path.isfile(place):  # noqa: PTH113 - never raises
        yield place
    # Follow symlinks, because a data folder links to its nodes' disks.
    for folder, subfolders, names in os.walk(place, followlinks=True):
        path = Path(folder, sealed_kit.NAME)
        if path.name in names and os.path.isfile(path):  # noqa: PTH113 - Path.is_file raises on a damaged disk
            yield path
        if "identity.json" in names or len(path.relative_to(place).parts) > MAX_DEPTH:
            subfolders.clear()


def _warn_of_newer(path: Path) -> None:
    _warn(
        tr(
            "Warning: {path} appears to be a newer recovery kit, but this code can't unlock it. If you have a newer "
            "recovery sheet, use its code instead.",
            path=path,
        )
    )


def _warn(text: str) -> None:
    print(render.printable(text), file=sys.stderr)
