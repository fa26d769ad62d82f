"""Check the metadata for inconsistencies, and compare it with the files on the nodes.

It records the missing copies that it finds, so that repair replaces them and clients send lost files again. Before it
calls a chunk lost, it has the nodes verify any file of that chunk that they list.

The nodes and the metadata both list chunk IDs in sorted order. The check reads all the lists in parallel, one ID range
at a time, so its memory use doesn't grow with the number of chunks. Each difference is rechecked after a pause, because
uploads and deletions change files and rows at slightly different times.
"""

from __future__ import annotations

import asyncio
import bisect
import logging
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, ParamSpec

from cloudgrpc.core.backups.node_backups import exclude_pieces
from cloudgrpc.core.replication.consistency import GOOD, FindingLevel, find_under_replicated, find_unknown_files
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.replication import found_copies
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.replication import consistency, inventories, orphans

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from cloudgrpc.core.replication.consistency import ChunkDiscrepancy, ChunkIdRange
    from cloudgrpc.gateway.actions.nodes.nodes import NodeClient, NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState

log = logging.getLogger(__name__)

P = ParamSpec("P")

# The number of chunk IDs requested from a node at a time.
PAGE = 2_000

# Much longer than the delay between a change on a node and the matching change in the database.
PAUSE_S = 0.5

# The maximum number of findings reported per level. The summary still counts all of them.
MAX_REPORTED = 1_000

# The number of ID ranges between progress reports.
RANGES_PER_REPORT = 50

METADATA_CHECKS = {
    "accounts": consistency.check_accounts,
    "files": consistency.check_entries,
    "versions": consistency.check_versions,
    "chunks": consistency.check_chunks,
}


@dataclass(frozen=True)
class ConsistencySummary:
    """The totals from a check. `missing` and `lost` count chunks, while `unknown` counts files on nodes."""

    files: int
    chunks: int
    copies: int
    missing: int
    lost: int
    wrong: int
    unknown: int
    nodes: int
    nodes_unreachable: int


@dataclass(frozen=True)
class ConsistencyFinding:
    """A problem or a progress report. `summary` is only set on the last finding of a check."""

    level: FindingLevel
    subject: str
    message: str
    summary: ConsistencySummary | None = None


class ConsistencyCheck:
    def __init__(self, database: Database, nodes: NodeRegistry, pause_s: float = PAUSE_S) -> None:
        self._db = database
        self._nodes = nodes
        self._pause_s = pause_s

    async def run(self) -> AsyncIterator[ConsistencyFinding]:
        """Run the check, yielding findings as they're discovered. The last finding contains the summary."""
        counts: Counter[str] = Counter()
        async for finding in self._run_checks(counts):
            counts[finding.level] += 1
            if finding.level is FindingLevel.PROGRESS or counts[finding.level] <= MAX_REPORTED:
                yield finding
        summary = ConsistencySummary(
            files=counts["files"],
            chunks=counts["needed"],
            copies=counts["copies"],
            missing=counts[FindingLevel.MISSING],
            lost=counts["chunks lost"],
            wrong=counts[FindingLevel.WRONG],
            unknown=counts["unknown"],
            nodes=counts["nodes"],
            nodes_unreachable=counts["unreachable"],
        )
        yield ConsistencyFinding(FindingLevel.PROGRESS, "", "Check complete.", summary)

    async def _run_checks(self, counts: Counter[str]) -> AsyncIterator[ConsistencyFinding]:
        for part in METADATA_CHECKS:
            async for finding in self._check_metadata(part, counts):
                yield finding
        async for finding in self._compare_with_nodes(counts):
            yield finding

    async def _check_metadata(self, part: str, counts: Counter[str]) -> AsyncIterator[ConsistencyFinding]:
        """Check one part of the metadata page by page, yield its faults, and add the row count to `counts`."""
        after = ""
        while True:
            page = await self._db.read(METADATA_CHECKS[part], after)
            counts[part] += page.count
            for inconsistency in page.faults:
                yield ConsistencyFinding(FindingLevel.WRONG, inconsistency.subject, inconsistency.message)
            if not page.last:
                break
            after = page.last
        yield ConsistencyFinding(FindingLevel.PROGRESS, "metadata", f"checked {counts[part]} {part}")

    async def _compare_with_nodes(self, counts: Counter[str]) -> AsyncIterator[ConsistencyFinding]:
        """Compare the nodes' chunk lists with the database, one ID range at a time.

        A node whose chunks can't be listed is reported as a finding. The totals are added to `counts`.
        """
        lists = _NodeLists()
        for node in await self._add_new_nodes(lists):
            yield _build_unreachable_finding(
                node.node_id, "no gateway can read from it" if node.is_unreachable else "it's offline"
            )
        after = ""
        ranges = 0
        while True:
            end = await lists.prefetch(after)
            id_range = await self._db.read(consistency.read_range, after, end)
            counts["needed"] += sum(known.is_needed for known in id_range.chunks.values())
            counts["copies"] += sum(list(known.copies.values()).count("good") for known in id_range.chunks.values())
            async for finding in self._compare_range(lists, id_range, after, counts):
                yield finding
            for node_id, reason in lists.take_failures():
                yield _build_unreachable_finding(node_id, reason)
            if not id_range.last:
                break
            after = id_range.last
            ranges = ranges + 1
            if ranges % RANGES_PER_REPORT == 0:
                yield ConsistencyFinding(
                    FindingLevel.PROGRESS, "chunks", f"compared {counts['needed']} chunks with the nodes"
                )
        for node_id, files in lists.seen.items():
            yield ConsistencyFinding(FindingLevel.PROGRESS, node_id, f"compared {files} files with the metadata")
        counts["nodes"] = len(lists.met)
        counts["unreachable"] = len(lists.met) - len(lists.seen)

    async def _add_new_nodes(self, lists: _NodeLists) -> list[NodeState]:
        """Add the nodes registered since the last call, and return the ones that are offline."""
        self._nodes.invalidate_view()
        new = [node for node_id, node in (await self._nodes.view()).items() if node_id not in lists.met]
        for node in new:
            lists.join(node.node_id, self._nodes.store(node) if node.is_online else None)
        return [node for node in new if not node.is_online]

    async def _compare_range(
        self, lists: _NodeLists, id_range: ChunkIdRange, after: str, counts: Counter[str]
    ) -> AsyncIterator[ConsistencyFinding]:
        """Compare one ID range in the metadata with the nodes' chunk lists.

        If they differ, the rows and lists are reread after a pause. Only differences found both times are reported.
        """
        wanted = await self._db.read(consistency.get_target_copies, self._nodes.settings.replication_factor)
        before = lists.take(id_range.last)
        elsewhere = await self._nodes.find_reachable_elsewhere()
        mismatches = [
            *find_under_replicated(id_range, before, wanted, elsewhere),
            *find_unknown_files(id_range, before),
        ]
        if not mismatches:
            return
        await asyncio.sleep(self._pause_s)
        ids = {mismatch.chunk_id for mismatch in mismatches}
        rows = await self._db.read(consistency.read_ids, sorted(ids))
        # Otherwise, a chunk that was moved to a new node would appear to be missing.
        await self._add_new_nodes(lists)
        listed_at = await self._db.read(now)
        relisted = await lists.list_again(after, id_range.last)
        either = {node_id: (before.get(node_id, set()) | listed) & ids for node_id, listed in relisted.items()}
        both = {node_id: before.get(node_id, set()) & listed & ids for node_id, listed in relisted.items()}
        await self._record_missing(rows, either, listed_at)
        await self._verify_listed(lists, rows, either, elsewhere)
        for mismatch in [*find_under_replicated(rows, either, wanted, elsewhere), *find_unknown_files(rows, both)]:
            if mismatch.level is FindingLevel.MISSING:
                self._nodes.repair_requested.set()
            async for finding in self._report_mismatch(mismatch, counts):
                yield finding

    async def _record_missing(self, rows: ChunkIdRange, files: dict[str, set[str]], listed_at: int) -> None:
        for node_id, listed in files.items():
            recorded = {
                key for key, chunk in rows.chunks.items() if chunk.is_needed and chunk.copies.get(node_id) == GOOD
            }
            if absent := recorded - listed:
                await self._record(orphans.record_missing, node_id, absent, listed_at)

    async def _verify_listed(
        self, lists: _NodeLists, rows: ChunkIdRange, files: dict[str, set[str]], elsewhere: set[str]
    ) -> None:
        """Verify the listed files of chunks that have no readable copy, and add the intact ones to `rows`.

        A node that can't verify its files is removed from `files`, so they count as unreachable instead of lost.
        """
        unreadable = {
            chunk_id
            for chunk_id, chunk in rows.chunks.items()
            if not any(
                state == GOOD and (chunk_id in files.get(node_id, ()) or node_id in elsewhere)
                for node_id, state in chunk.copies.items()
            )
        }
        for node_id, listed in list(files.items()):
            if not (ids := sorted(listed & unreadable)):
                continue
            candidates = await self._db.read(inventories.find_needed, ids)
            found: list[str] = []
            try:
                async for intact in found_copies.iter_intact(lists.get_store(node_id), candidates):
                    found += intact
                    await self._record(inventories.record_found, node_id, intact)
            except CloudError as error:
                lists.exclude(node_id, error)
                del files[node_id]
                found = ids
            for chunk_id in found:
                rows.chunks[chunk_id].copies[node_id] = GOOD

    async def _record(self, change: Callable[P, object], *args: P.args, **kwargs: P.kwargs) -> None:
        """Record a finding. The check must finish even if the database can't be written to."""
        with suppress(CloudError):
            await self._db.run(change, *args, **kwargs)

    async def _report_mismatch(
        self, mismatch: ChunkDiscrepancy, counts: Counter[str]
    ) -> AsyncIterator[ConsistencyFinding]:
        """Yield the findings for a mismatch: one per affected file if the chunk is lost, otherwise just one.

        Permanently deleted files whose rows still exist don't count as losses.
        """
        if mismatch.level is FindingLevel.NOTE:
            counts["unknown"] += 1
        if mismatch.level is not FindingLevel.LOST:
            yield ConsistencyFinding(mismatch.level, f"chunk {mismatch.chunk_id}", mismatch.message)
            return
        files = await self._db.read(consistency.list_files_using, mismatch.chunk_id)
        counts["chunks lost"] += 1 if files else 0
        for file in files:
            yield ConsistencyFinding(FindingLevel.LOST, file, f"chunk {mismatch.chunk_id}: {mismatch.message}")


class _NodeLists:
    """Chunk ID lists from several nodes, read in parallel. Once a node fails, it's excluded from then on."""

    def __init__(self) -> None:
        self.met: set[str] = set()
        # The number of files compared so far on each reachable node.
        self.seen: dict[str, int] = {}
        self._stores: dict[str, NodeClient] = {}
        # IDs that have been fetched but not yet consumed.
        self._ahead: dict[str, list[str]] = {}
        self._ended: set[str] = set()
        self._failures: list[tuple[str, str]] = []

    def join(self, node_id: str, store: NodeClient | None) -> None:
        """Add a node. If it's offline, pass None for `store`, and it stays excluded even if it comes back."""
        self.met.add(node_id)
        if store is not None:
            self.seen[node_id] = 0
            self._stores[node_id] = store
            self._ahead[node_id] = []

    async def prefetch(self, after: str) -> str:
        """Fetch more IDs from every node that has less than a page buffered.

        Return the highest ID up to which every node's list is complete, or "" if all the lists have ended.
        """
        to_refill = [
            node_id for node_id in self._stores if node_id not in self._ended and len(self._ahead[node_id]) < PAGE
        ]
        await asyncio.gather(*(self._list_more(node_id, after) for node_id in to_refill))
        return min((self._ahead[node_id][-1] for node_id in self._stores if node_id not in self._ended), default="")

    def take(self, last: str) -> dict[str, set[str]]:
        """Consume and return each reachable node's IDs up to `last`, or all buffered IDs if `last` is ""."""
        taken = {}
        for node_id in self._stores:
            ids, self._ahead[node_id] = _split(self._ahead[node_id], last)
            self.seen[node_id] += len(ids)
            taken[node_id] = set(ids)
        return taken

    async def list_again(self, after: str, last: str) -> dict[str, set[str]]:
        """Fetch an ID range again, and return the IDs that each reachable node now has in it."""
        node_ids = list(self._stores)
        lists = await asyncio.gather(*(self._list_until(node_id, after, last) for node_id in node_ids))
        return {node_id: ids for node_id, ids in zip(node_ids, lists, strict=True) if ids is not None}

    def get_store(self, node_id: str) -> NodeClient:
        return self._stores[node_id]

    def exclude(self, node_id: str, error: CloudError) -> None:
        log.info("check: %s: %s", node_id, error)
        self._failures.append((node_id, str(error)))
        del self._stores[node_id], self.seen[node_id]

    def take_failures(self) -> list[tuple[str, str]]:
        failures = self._failures
        self._failures = []
        return failures

    async def _list_more(self, node_id: str, after: str) -> None:
        ahead = self._ahead[node_id]
        page = await self._fetch_page(node_id, ahead[-1] if ahead else after)
        if page is None:
            return
        ahead += page
        if len(page) < PAGE:
            self._ended.add(node_id)

    async def _list_until(self, node_id: str, after: str, last: str) -> set[str] | None:
        listed: list[str] = []
        while (page := await self._fetch_page(node_id, listed[-1] if listed else after)) is not None:
            listed += page
            if len(page) < PAGE or (last and page[-1] >= last):
                return set(_split(listed, last)[0])
        return None

    async def _fetch_page(self, node_id: str, after: str) -> list[str] | None:
        """Return a node's next page of IDs, or None if the request failed."""
        try:
            return exclude_pieces(await self._stores[node_id].page(after, PAGE))
        except CloudError as error:
            self.exclude(node_id, error)
            return None


def _split(listed: list[str], last: str) -> tuple[list[str], list[str]]:
    """Split a list of IDs into those up to `last` and those after it."""
    index = bisect.bisect_right(listed, last) if last else len(listed)
    return listed[:index], listed[index:]


def _build_unreachable_finding(node_id: str, reason: str) -> ConsistencyFinding:
    return ConsistencyFinding(FindingLevel.NOTE, node_id, f"can't be reached, so its files weren't checked: {reason}")
