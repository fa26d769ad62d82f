"""Upload the files that the import plan lists as missing, in the same way that the shell uploads a folder."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.client.admin.folder_import.source import check_inside
from cloudgrpc.client.terminal.progress_bar import show_progress
from cloudgrpc.client.transfers.folder_upload import TreeUpload
from cloudgrpc.client.transfers.transfer import Transfers

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from cloudgrpc.client.session import Session
    from cloudgrpc.client.transfers.file_source import Source
    from cloudgrpc.client.transfers.local_tree import LocalEntry
    from cloudgrpc.client.transfers.merge_plan import MergePlan
    from cloudgrpc.errors import CloudError


@dataclass
class ImportResult:
    failures: list[CloudError]
    file_count: int = 0
    size_bytes: int = 0
    # Groups of files with identical content.
    equal: list[list[Path]] = field(default_factory=list)


def copy(session: Session, plan: MergePlan) -> ImportResult:
    transfers = Transfers(session, prepare=partial(_prepare, plan))
    with show_progress(plan.top.name, plan.missing_bytes, len(plan.missing)) as meter:
        upload = TreeUpload(session, transfers, meter, transfers.unfinished())
        outcome = upload.run(plan.get_missing_tree())
    return ImportResult(
        outcome.failures, outcome.files, outcome.size, _find_duplicates(plan.present | upload.checksums)
    )


def _prepare(plan: MergePlan, source: Source) -> None:
    if not source.attributes.link_target:
        check_inside(plan.top.path, source.path, source.state)
    plan.prepare(source)


def _find_duplicates(checksums: Mapping[LocalEntry, str]) -> list[list[Path]]:
    by_checksum: dict[str, list[Path]] = defaultdict(list)
    for file, checksum in checksums.items():
        if checksum and file.size and not file.attributes.link_target:
            by_checksum[checksum].append(file.path)
    return sorted(sorted(paths) for paths in by_checksum.values() if len(paths) > 1)
