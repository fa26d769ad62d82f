"""Format the plan and outcome of an export, as text and as JSON."""

from __future__ import annotations

import errno
from dataclasses import asdict
from typing import TYPE_CHECKING

from cloudgrpc.core.units import rfc3339
from cloudgrpc.errors import BackupUnreadable, ChunkCorrupt, ChunkMissing, KeyDamaged, LocalFile, MasterKeyMissing
from cloudgrpc.terminal.language import listed, reader, say, size_words, tr
from cloudgrpc.text.reasons import system_reason

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from cloudgrpc.export.applying import Outcome
    from cloudgrpc.export.planning import Plan
    from cloudgrpc.export.source import Gap, Source
    from cloudgrpc.export.writing import Failure


def plan_lines(plan: Plan, folder: Path, moment: int) -> Iterator[str]:
    when = reader().minute(moment)
    yield tr("Server contents as of {time}:", time=when)
    accounts = reader().number(len(plan.folders))
    yield tr("  Accounts: {accounts}", accounts=accounts)
    stored = _amount(plan.files, plan.size_bytes)
    yield tr("  Files: {stored}", stored=stored)
    new = _amount(plan.files_to_write, plan.bytes_to_write)
    yield tr("  To write: {new}", new=new)
    if plan.obsolete:
        count = reader().number(plan.obsolete)
        yield tr("  Moved or deleted since the last export: {count}", count=count)
    if plan.renamed:
        count = reader().number(plan.renamed)
        yield tr("  Renamed for compatibility with this disk: {count}", count=count)
    for name in plan.former_accounts:
        yield tr(
            "The account {name} is no longer on the server. Its exported files will be kept until you delete them.",
            name=name,
        )
    if plan.fits:
        free = size_words(plan.free_bytes)
        yield tr("There's enough space: {folder} has {free} free.", folder=folder, free=free)
    yield tr("The export isn't encrypted. Anyone who has the disk can read every file.")


def shortage(plan: Plan, folder: Path) -> str:
    needed = size_words(plan.needed_bytes)
    free = size_words(plan.free_bytes)
    return tr(
        "{needed} of space is needed, but {folder} has only {free} available; free up some space, or export a single "
        "account with --user",
        needed=needed,
        folder=folder,
        free=free,
    )


def disk_fault(error: OSError | LocalFile, folder: Path) -> str:
    """Describe an error on the target disk. The error's own path isn't used, as it only names a descriptor."""
    cause = error if isinstance(error, OSError) else error.__cause__
    if isinstance(cause, OSError) and cause.errno in {errno.ENOSPC, errno.EDQUOT}:
        return tr("the disk containing {folder} is full; free up some space", folder=folder)
    reason = system_reason(error) if isinstance(error, OSError) else error.reason
    return tr("couldn't write to {folder}: {reason}; check the disk", folder=folder, reason=reason)


def no_gateway(address: str) -> str:
    return tr(
        "the gateway at {address} isn't responding; start it, or read from the nodes' disks with --from",
        address=address,
    )


def newer_copy(folder: Path, moment: int) -> str:
    when = reader().minute(moment)
    return tr(
        "Warning: {folder} contains a newer export, from {time}. The newer files will be moved to earlier/. To leave "
        "them in place, choose a different folder.",
        folder=folder,
        time=when,
    )


def gap_line(gap: Gap) -> str:
    start = reader().minute(gap.since_at) if gap.since_at else ""
    end = reader().minute(gap.until_at) if gap.until_at else ""
    if not start:
        return tr("Files and folders last changed before {end} may be missing.", end=end)
    if not end:
        return tr("Files added or changed after {start} may be missing.", start=start)
    return tr(
        "Some changes made between {start} and {end} are missing. Files from that period may be missing or out of "
        "date, and deleted files may have reappeared.",
        start=start,
        end=end,
    )


def outcome_lines(outcome: Outcome, folder: Path, moment: int, nodes_missing: list[str]) -> Iterator[str]:
    written = _amount(outcome.written_files, outcome.written_bytes)
    yield tr("Files written and verified: {written}", written=written)
    if outcome.earlier:
        earlier = folder / outcome.earlier
        yield tr("Replaced and deleted files are in {earlier}.", earlier=earlier)
    if outcome.is_complete and nodes_missing:
        yield tr(
            "The export in {folder} contains every file as of {time}. Any later changes are only on the other disks: "
            "{nodes}.",
            folder=folder,
            time=reader().minute(moment),
            nodes=listed(nodes_missing),
        )
    elif outcome.is_complete:
        yield tr("The export in {folder} is complete.", folder=folder)
    if outcome.is_outdated:
        yield tr(
            "The export may be missing some changes. Run it again with all the disks and the latest recovery code or "
            "recovery kit."
        )
    if not outcome.failures:
        return
    for failure in outcome.failures:
        yield f"  {failure.path} ({_reason(failure)})"
        if failure.salvaged:
            yield tr("    Readable parts saved to: {path}", path=failure.salvaged)
    count = reader().number(len(outcome.failures))
    yield tr(
        "Files that couldn't be exported: {count}. If a disk or remote node was missing, connect it and run the "
        "export again.",
        count=count,
    )


def document(
    plan: Plan, outcome: Outcome | None, moment: int, warnings: list[str], source: Source
) -> dict[str, object]:
    """Return the --json output. `outcome` is None if the export stopped after planning."""
    return {
        "moment": rfc3339(moment),
        "accounts": [owner.email for owner in plan.folders],
        "former_accounts": plan.former_accounts,
        "files": plan.files,
        "size_bytes": plan.size_bytes,
        "files_to_write": plan.files_to_write,
        "renamed": plan.renamed,
        "needed_bytes": plan.needed_bytes,
        "free_bytes": plan.free_bytes,
        "fits": plan.fits,
        "warnings": warnings,
        "nodes_missing": source.nodes_missing,
        "gaps": [
            {"from": gap.since_at and rfc3339(gap.since_at), "until": gap.until_at and rfc3339(gap.until_at)}
            for gap in source.gaps
        ],
        "complete": outcome is not None and outcome.is_complete,
        **(asdict(outcome) if outcome else {}),
    }


def _amount(count: int, size_bytes: int) -> str:
    return f"{reader().number(count)} ({size_words(size_bytes)})"


def _reason(failure: Failure) -> str:
    reasons = {
        ChunkMissing.code: tr("part of the file wasn't found on any disk"),
        ChunkCorrupt.code: tr("part of the file is damaged in every copy"),
        BackupUnreadable.code: tr("its metadata is in a damaged part of the backup"),
        MasterKeyMissing.code: tr("its master key is missing"),
        KeyDamaged.code: tr("its encryption key is damaged"),
        LocalFile.code: say(failure.detail),
    }
    return reasons.get(failure.code, tr("the nodes that store it aren't responding"))
