"""Describe how a recovery ended: whether the server is open, how many files it has, and what's left to do."""

from __future__ import annotations

from dataclasses import dataclass, field

from cloudgrpc.common.language import tr, trn
from cloudgrpc.errors import SetupFailed


@dataclass
class RecoveryResult:
    is_open: bool = False
    # Whether every file is back.
    is_complete: bool = False
    # Whether the database was changed, so that users may have to sign in again.
    has_changed: bool = False
    file_count: int = 0
    # The files that were copied to Recovered folders.
    copied_count: int = 0
    lost_count: int = 0
    # The files that are still only on another timeline, because they couldn't be copied.
    left_count: int = 0
    # Anything else that the admin has to know or do.
    notes: list[str] = field(default_factory=list)

    def check(self) -> None:
        """Check that the server is open and has every file. Raises: SetupFailed."""
        if not self.is_open:
            raise SetupFailed(reason=tr("the server is still read-only; see the message above"))
        if not self.is_complete:
            raise SetupFailed(reason=tr("some files may still be missing; see the message above"))

    def describe(self) -> list[str]:
        """Return the lines of the summary. A server that's still read-only has none."""
        if not self.is_open:
            return []
        lines = [tr("The recovery is complete.")] if self.is_complete else []
        lines.append(
            trn("The server is open, and has {n} file.", "The server is open, and has {n} files.", self.file_count)
        )
        if self.copied_count:
            lines.append(
                trn(
                    "{n} file is in a new Recovered folder in its owner's drive.",
                    "{n} files are in a new Recovered folder in their owners' drives.",
                    self.copied_count,
                )
            )
        if self.lost_count:
            lines.append(
                trn(
                    "{n} file is damaged. Upload it again to repair it. To see which file, run: "
                    "{cloudgrpc:admin check}",
                    "{n} files are damaged. Upload them again to repair them. To list them, run: "
                    "{cloudgrpc:admin check}",
                    self.lost_count,
                )
            )
        if self.left_count:
            lines.append(
                trn(
                    "{n} more file couldn't be copied, and is being kept on the disks.",
                    "{n} more files couldn't be copied, and are being kept on the disks.",
                    self.left_count,
                )
            )
        return [*lines, *self.notes]
