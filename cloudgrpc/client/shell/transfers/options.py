"""Options shared by upload, download and sync."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from msgspec import Struct

from cloudgrpc.client.shell.transfers.outcomes import warn_file_grew, warn_versions_dropped
from cloudgrpc.client.transfers.excludes import ExcludePatterns, read_patterns
from cloudgrpc.client.transfers.transfer import Transfers

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import OnGrown, Source


class TransferOptions(Struct, frozen=True):
    limit_bytes_s: int | None = None
    patterns: Sequence[str] = ()
    pattern_files: Sequence[str] = ()

    def transfers(
        self,
        session: Session,
        *,
        deduplicate: bool = True,
        on_grown: OnGrown = warn_file_grew,
        prepare: Callable[[Source], None] = lambda _: None,
    ) -> Transfers:
        return Transfers(
            session,
            limit_bytes_s=self.limit_bytes_s,
            on_grown=on_grown,
            on_versions_dropped=warn_versions_dropped,
            deduplicate=deduplicate,
            prepare=prepare,
        )

    def load_excludes(self) -> ExcludePatterns:
        """Load the exclude patterns. Raises: LocalFile, UsageWrong."""
        return ExcludePatterns(
            [*(line for file in self.pattern_files for line in read_patterns(Path(file))), *self.patterns]
        )

    def words(self) -> list[str]:
        """Return the options as command-line arguments."""
        return [
            *([f"--limit-rate={self.limit_bytes_s}"] if self.limit_bytes_s else []),
            *(f"--exclude={pattern}" for pattern in self.patterns),
            *(f"--exclude-from={file}" for file in self.pattern_files),
        ]
