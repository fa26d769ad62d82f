"""Count what an upload replaced, renamed or left out, for its last line and its JSON."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from cloudgrpc.client.shell.transfers.outcomes import describe_count, describe_excluded, warn_file_grew

if TYPE_CHECKING:
    from pathlib import Path


@dataclass
class UploadCounts:
    replaced: int = 0
    renamed: int = 0
    # Special files, incomplete downloads and symlinks that can't be kept.
    skipped: int = 0
    excluded: int = 0
    # A set, because a file that's sent again is reported again.
    growing: set[Path] = field(default_factory=set)

    def record_growth(self, path: Path, size: int) -> None:
        self.growing.add(path)
        warn_file_grew(path, size)

    def describe(self) -> str:
        return (
            describe_excluded(self.excluded)
            + describe_count(self.skipped, "skipped")
            + describe_count(len(self.growing), "still growing")
            + describe_count(self.renamed, "renamed")
            + describe_count(self.replaced, "replaced (use --keep-both to upload under a new name instead)")
        )

    def to_json(self) -> dict[str, int]:
        return {
            "replaced": self.replaced,
            "renamed": self.renamed,
            "skipped": self.skipped,
            "excluded": self.excluded,
            "growing": len(self.growing),
        }
