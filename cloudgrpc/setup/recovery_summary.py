"""Describe how a recovery ended: whether the server is open, how many files it has, and what's left to do."""

from __future__ import annotations

from dataclasses import dataclass, field

from cloudgrpc.errors import SetupFailed
from cloudgrpc.terminal import render
from cloudgrpc.terminal.language import tr, trn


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
    # The files that are still only on another timeline, and when the first of those timelines expires.
    left_count: int = 0
    expires_at: str = ""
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
        return [*lines, *self._describe_deadline(), *self.notes]

    def _describe_deadline(self) -> list[str]:
        if not self.expires_at:
            return []
        time = render.local_time(self.expires_at)
        if not self.left_count:
            return [
                tr(
                    "Any remaining files will be deleted on {time}. To recover them, run this command again before "
                    "then.",
                    time=time,
                )
            ]
        return [
            trn(
                "{n} more file is only on the disks, and will be deleted on {time}. To recover it, run this command "
                "again before then.",
                "{n} more files are only on the disks, and will be deleted on {time}. To recover them, run this "
                "command again before then.",
                self.left_count,
                time=time,
            )
        ]
