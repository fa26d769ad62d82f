"""Scrubbing: find damaged and missing copies while another copy is still intact.

Every node slowly reads all its chunks (a pass). A node could lie about the result, so the gateway also reads random
chunks back (proofs). A pass ends with the node's backups and change log, whose IDs sort last.

On an idle node, passes and proofs both wait for the daily window defined in `core.nodes.disk_spindown`, and then catch
up.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.base import LAST_ID, require_checksum
from cloudgrpc.common.system import clock
from cloudgrpc.config import MIB
from cloudgrpc.core.nodes import disk_spindown
from cloudgrpc.core.replication import scrub
from cloudgrpc.core.replication.scrub import ProofResult
from cloudgrpc.errors import ChunkCorrupt, ChunkMissing, CloudError, DiskFailed, NodeUnavailable
from cloudgrpc.gateway.actions.replication.chunk_copier import Throttle
from cloudgrpc.gateway.actions.replication.repair_throttle import NodeLimits
from cloudgrpc.gateway.meta.clock import uptime
from cloudgrpc.gateway.meta.replication import scrubs

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.common.system.meters import ProcessMetrics
    from cloudgrpc.config import Upkeep
    from cloudgrpc.core.replication.scrub import ExpectedChunk
    from cloudgrpc.gateway.actions.backups.backup_scrub import BackupScrubber
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState
    from cloudgrpc.gateway.meta.replication.scrubs import ScrubPass

log = logging.getLogger(__name__)

# How long a pass requested by an admin runs before the list of due passes is reloaded.
REQUESTED_RUN_S = 20.0

DAY_US = 86_400 * 1_000_000

# A pass is scheduled to take this many days less than `scrub_days`. It may have to wait a day for an idle node's daily
# read window at three points: at the start, before a chunk and at the end.
WINDOW_RESERVE_DAYS = 3

# A `scrub_days` shorter than this leaves no time for that reserve, so passes ignore the windows.
MIN_DAYS_FOR_WINDOWS = 7

# Limited because each proof in progress keeps a chunk in the gateway's memory.
MAX_CONCURRENT_PROOFS = 4

# Long enough for 4 MiB at 56 kbit/s. Without a timeout, a node that trickles data would block all proofs.
PROOF_TIMEOUT_S = 600.0

# A timeout doesn't mean that a node is lying, but it mustn't be able to avoid a proof by stalling. The same chunk is
# requested again, and the node fails after this many attempts if it never went offline in between. Attempts made while
# its connection was down don't count.
MAX_STALLS = 12

# A node could fake a broken connection whenever it's asked for a chunk, so it also fails after this many attempts of
# any kind if it never went offline in between. This takes a day at the default rate.
MAX_ATTEMPTS = 288


@dataclass
class _ProofState:
    """A node's proof state, kept between runs."""

    not_before: float = 0.0
    # The number of proofs skipped while the disk was left idle. They're made up at the faster rate used for new nodes.
    backlog: int = 0
    # The ID of the chunk that the node has yet to return.
    stalled_id: str = ""
    # The number of failed attempts to read that chunk. `stalls` only counts those made while the node's connection was
    # up.
    attempts: int = 0
    stalls: int = 0

    def reset_attempts(self) -> None:
        self.attempts = 0
        self.stalls = 0


class ChunkScrubber:
    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        settings: Upkeep,
        busy: Callable[[], float],
        metrics: ProcessMetrics,
        *,
        backup_scrubber: BackupScrubber | None = None,
    ) -> None:
        self._backup_scrubber = backup_scrubber
        self._db = database
        self._nodes = nodes
        self._uses_windows = settings.scrub_days >= MIN_DAYS_FOR_WINDOWS
        reserve_days = WINDOW_RESERVE_DAYS if self._uses_windows else 0
        self._span_us = (settings.scrub_days - reserve_days) * DAY_US
        # The nodes whose passes keep running until they've caught up with their schedule.
        self._unfinished_node_ids: set[str] = set()
        self._throttles: defaultdict[str, Throttle] = defaultdict(lambda: Throttle(settings.scrub_mib_s, busy))
        self._mib_s = settings.scrub_mib_s
        self._limits = NodeLimits(nodes)
        self._metrics = metrics
        self._proof_states: defaultdict[str, _ProofState] = defaultdict(_ProofState)
        self._reading = asyncio.Semaphore(MAX_CONCURRENT_PROOFS)

    async def run_once(self) -> None:
        """Advance each due pass by one batch, or for `REQUESTED_RUN_S` if an admin requested the pass.

        All nodes read concurrently, so a slow node delays the others by one batch at most.
        """
        spun_down_ids = await self._nodes.find_spun_down() - self._unfinished_node_ids if self._uses_windows else set()
        due = await self._db.read(scrubs.find_due_passes, self._span_us)
        passes = [scrub_pass for scrub_pass in due if scrub_pass.is_asked or scrub_pass.node_id not in spun_down_ids]
        self._unfinished_node_ids = {scrub_pass.node_id for scrub_pass in passes}
        await self._limits.refresh(self._unfinished_node_ids)
        await asyncio.gather(*(self._continue_pass(scrub_pass) for scrub_pass in passes if self._can_read(scrub_pass)))

    def is_behind(self) -> bool:
        return bool(self._unfinished_node_ids)

    async def run_proofs(self) -> None:
        """Read one random chunk back from each node that's due for a proof."""
        view = await self._nodes.view()
        cut_off = await self._nodes.find_reachable_elsewhere()
        for node in view.values():
            # Reset the stall count while the node is offline or cut off from this gateway, because stalls aren't the
            # node's fault then.
            if not node.is_online or node.node_id in cut_off:
                self._proof_states[node.node_id].reset_attempts()
        spun_down_ids = await self._nodes.find_spun_down()
        for node in view.values():
            if node.is_online and node.node_id not in spun_down_ids:
                await self._count_backlog(node)
        due = [node for node in view.values() if self._is_proof_due(node)]
        await self._limits.refresh({node.node_id for node in due})
        await asyncio.gather(*(self._run_proof(node) for node in due if not self._limits.get(node.node_id).is_paused))

    async def _count_backlog(self, node: NodeState) -> None:
        """Count the proofs that have become due since the node's last one, over at most a day of cluster uptime."""
        state = self._proof_states[node.node_id]
        interval_us = self._nodes.settings.proof_s * 1_000_000
        if self._can_defer_proofs(node) and not state.backlog and node.read_at - node.proved_at >= interval_us:
            unproven_us = await self._db.read(uptime.measure_since, node.proved_at)
            state.backlog = max(1, int(min(unproven_us, DAY_US) / interval_us))

    def _can_defer_proofs(self, node: NodeState) -> bool:
        """Return whether a node's proofs wait for a window. Proofs for new or suspect nodes don't wait."""
        is_proven = node.proofs >= scrub.PROOFS_FOR_FULL_SHARE and not self._proof_states[node.node_id].stalled_id
        return is_proven and self._nodes.settings.proof_s >= disk_spindown.MIN_INTERVAL_S

    def _is_proof_due(self, node: NodeState) -> bool:
        """Return whether a node is due for a proof.

        Proofs wait for a data folder's first inventory, which detects the copies that were in a previous folder.
        """
        proof_s = self._nodes.settings.proof_s
        if not proof_s or not node.is_online or node.inventory_at is None:
            return False
        state = self._proof_states[node.node_id]
        if clock.monotonic() < state.not_before:
            return False
        if self._can_defer_proofs(node):
            return state.backlog > 0
        interval_s = proof_s if node.proofs >= scrub.PROOFS_FOR_FULL_SHARE else proof_s / scrub.NEW_NODE_RATE_FACTOR
        return node.read_at - node.proved_at >= interval_s * 1_000_000

    async def _run_proof(self, node: NodeState) -> None:
        """Read one chunk back from a node and record the result. A stall only counts as a failure after many
        attempts.
        """
        state = self._proof_states[node.node_id]
        state.backlog = max(0, state.backlog - 1)
        expected_chunk = await self._choose_claim(node.node_id, state)
        if expected_chunk is None:
            self._delay_next_proof(node.node_id, length=0)
            await self._db.run(scrubs.record_nothing_to_prove, node.node_id)
            return

        result, reason = await self._read_back(node, expected_chunk)
        self._delay_next_proof(node.node_id, expected_chunk.length)
        if result is ProofResult.STALLED:
            state.stalled_id = expected_chunk.chunk_id
            state.attempts += 1
            if await self._is_responsive(node):
                state.stalls += 1
            if state.stalls < MAX_STALLS and state.attempts < MAX_ATTEMPTS:
                return

        state.stalled_id = ""
        state.reset_attempts()
        has_failed = await self._db.run(scrubs.record_proof, node.node_id, expected_chunk.chunk_id, result, reason)
        self._nodes.invalidate_view()
        if has_failed:
            log.warning("%s failed a storage proof: %s", node.node_id, reason)
            self._metrics.scrub_bad_copies.inc()
            self._nodes.repair_requested.set()

    def _delay_next_proof(self, node_id: str, length: int) -> None:
        """Delay the node's next proof, so that reading `length` bytes stays within the node's own rate limits."""
        limits = self._limits.get(node_id)
        rates = [mib_s * MIB for mib_s in (limits.repair_mib_s, limits.scrub_mib_s) if mib_s]
        delay_s = length / min(rates) if rates else 0
        min_delay_s = self._nodes.settings.proof_s / scrub.NEW_NODE_RATE_FACTOR
        self._proof_states[node_id].not_before = clock.monotonic() + max(delay_s, min_delay_s)

    async def _is_responsive(self, node: NodeState) -> bool:
        """Return whether the node responds to a small request. If it doesn't, its connection is probably down."""
        try:
            await self._nodes.store(node).page(LAST_ID, 1)
        except CloudError as error:
            return not isinstance(error, NodeUnavailable)
        return True

    async def _choose_claim(self, node_id: str, state: _ProofState) -> ExpectedChunk | None:
        """Return the stalled copy if it's still good, or otherwise a random copy.

        The random copy is picked from a batch that follows a random ID. Always taking the first would favour chunks
        that come after large gaps.
        """
        if state.stalled_id:
            after = await self._db.read(scrubs.list_claims, node_id, state.stalled_id[:-1], 1)
            if after and after[0].chunk_id == state.stalled_id:
                return after[0]
        state.stalls = 0
        expected_chunks = await self._db.read(scrubs.list_claims, node_id, secrets.token_hex(16), scrub.BATCH)
        if len(expected_chunks) < scrub.BATCH:
            expected_chunks += await self._db.read(scrubs.list_claims, node_id, "", scrub.BATCH - len(expected_chunks))
        return secrets.choice(list(set(expected_chunks))) if expected_chunks else None

    async def _read_back(self, node: NodeState, expected_chunk: ExpectedChunk) -> tuple[ProofResult, str]:
        """Request the chunk from the node once. Return the result, and the reason if it failed."""
        store = self._nodes.store(node)
        try:
            async with self._reading, asyncio.timeout(PROOF_TIMEOUT_S):
                require_checksum(
                    await store.line.inward.run(expected_chunk.length, lambda: store.get(expected_chunk.chunk_id)),
                    expected_chunk.checksum,
                )
        except (ChunkMissing, ChunkCorrupt) as error:
            return ProofResult.LOST, error.code
        except (CloudError, TimeoutError) as error:
            log.warning("couldn't read back chunk %s from %s: %r", expected_chunk.chunk_id, node.node_id, error)
            return ProofResult.STALLED, "chunk never returned"
        return ProofResult.PASSED, ""

    def _can_read(self, scrub_pass: ScrubPass) -> bool:
        """Apply the node's own limits, and return whether the pass can read now.

        An admin's request overrides the node's maintenance hours, but not its rate limit.
        """
        limits = self._limits.get(scrub_pass.node_id)
        throttle = self._throttles[scrub_pass.node_id]
        throttle.mib_s = min(self._mib_s, limits.scrub_mib_s or self._mib_s)
        return (scrub_pass.is_asked or not limits.is_paused) and (not limits.scrub_mib_s or throttle.is_free)

    async def _continue_pass(self, scrub_pass: ScrubPass) -> None:
        """Have a node verify its next batch of chunks, and finish the pass if there are none left.

        A pass requested by an admin (`is_asked`) continues with more batches for up to `REQUESTED_RUN_S`. A claim is
        the database's record that the node stores a chunk.
        """
        began_at = await self._db.run(scrubs.start_pass, scrub_pass.node_id)
        if began_at is None:
            return
        after = scrub_pass.after if scrub_pass.began_at == began_at else ""
        until = clock.monotonic() + REQUESTED_RUN_S
        while True:
            expected_chunks = await self._db.read(scrubs.list_claims, scrub_pass.node_id, after, scrub.BATCH)
            if expected_chunks:
                batch = scrub.take_batch(expected_chunks)
                after = batch[-1].chunk_id
                has_more = await self._verify_batch(scrub_pass.node_id, began_at, batch)
            else:
                after = await self._verify_pieces(scrub_pass.node_id, began_at, after)
                has_more = bool(after)
            if not has_more or not scrub_pass.is_asked or clock.monotonic() > until or not self._can_read(scrub_pass):
                return

    async def _verify_batch(self, node_id: str, began_at: int, batch: Sequence[ExpectedChunk]) -> bool:
        """Have a node verify a batch. Return False if the pass has ended or has to resume later."""
        node = (await self._nodes.view()).get(node_id)
        if node is None:
            return False
        await self._throttles[node_id].acquire(sum(expected_chunk.length for expected_chunk in batch))
        try:
            verified = await self._nodes.store(node).verify(batch)
        except CloudError as error:
            log.warning("%s couldn't scrub its chunks; will retry: %s", node_id, error)
            return False
        outcomes = list(zip(batch, verified.outcomes, strict=True))
        bad = [
            (expected_chunk.chunk_id, f"found by scrubbing: {outcome.code}")
            for expected_chunk, outcome in outcomes
            # `DiskFailed` also counts as a bad copy, because unreadable sectors are the most common way for a disk to
            # lose chunks.
            if isinstance(outcome, ChunkMissing | ChunkCorrupt | DiskFailed)
        ]
        progress = await self._db.run(scrubs.record_progress, node_id, began_at, batch[-1].chunk_id, bad)
        self._metrics.scrubbed_bytes.inc(verified.bytes_read)
        if bad:
            log.warning("%d of %d chunks read on %s are bad", len(bad), len(batch), node_id)
            self._metrics.scrub_bad_copies.inc(progress.bad)
            self._nodes.repair_requested.set()
        return progress.is_same_pass

    async def _verify_pieces(self, node_id: str, began_at: int, after: str) -> str:
        """Verify a batch of backup pieces, and finish the pass after the last batch.

        Return the ID to continue from, or "" if the pass can't continue now.
        """
        node = (await self._nodes.view()).get(node_id)
        if node and self._backup_scrubber:
            try:
                batch = await self._backup_scrubber.verify_batch(node, after)
            except CloudError as error:
                log.warning("couldn't scrub the backups on %s; will retry: %s", node_id, error)
                return ""
            self._metrics.scrubbed_bytes.inc(batch.bytes_read)
            self._metrics.scrub_bad_copies.inc(len(batch.bad))
            progress = await self._db.run(scrubs.record_progress, node_id, began_at, batch.last_id, batch.bad)
            await self._throttles[node_id].acquire(batch.bytes_read)
            if not batch.is_last:
                return batch.last_id if progress.is_same_pass else ""
        await self._finish_pass(node_id, began_at)
        return ""

    async def _finish_pass(self, node_id: str, began_at: int) -> None:
        if await self._db.run(scrubs.finish_pass, node_id, began_at):
            log.info("finished scrubbing all chunks on %s", node_id)
