"""Collect the cluster status for admins: totals from the database, and the health of each node."""

from __future__ import annotations

from dataclasses import asdict, dataclass, replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.system.machine_clocks import read_clock_id
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.monitoring import cluster_health, trends
from cloudgrpc.core.monitoring.admin_warnings import ServerMoveInProgress, ServerReplaced
from cloudgrpc.core.monitoring.cluster_health import AcceptedRisk, ClusterHealthInputs, NodeHealthInputs
from cloudgrpc.core.monitoring.trends import ProgressSample
from cloudgrpc.core.replication.drain import DrainForecast, forecast_drain
from cloudgrpc.core.replication.placement import count_expected_copies
from cloudgrpc.gateway.actions.encryption.first_recovery_code import is_code_awaited
from cloudgrpc.gateway.meta import connection
from cloudgrpc.gateway.meta.accounts import overcommit, site
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.monitoring import overview, task_errors
from cloudgrpc.gateway.meta.nodes import node_admin
from cloudgrpc.gateway.meta.nodes.node_processes import DUPLICATE_WARNING_US
from cloudgrpc.gateway.meta.replication import spread

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from cloudgrpc import config
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.core.monitoring.task_errors import TaskErrors
    from cloudgrpc.core.nodes.health import NodeHealth
    from cloudgrpc.gateway.actions.monitoring.cluster_totals import ClusterTotalsReader
    from cloudgrpc.gateway.actions.nodes.certificate_expiry import CertificateExpiry
    from cloudgrpc.gateway.actions.nodes.local_disks import LocalDisks
    from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
    from cloudgrpc.gateway.meta.accounts.overcommit import OvercommitPolicy
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.monitoring.cluster_totals import ClusterTotals
    from cloudgrpc.gateway.meta.monitoring.overview import ClusterOverview, NodeRecord

# The number of possible values for the first 8 hex digits of a chunk ID. IDs are random and a scrub reads chunks in ID
# order, so the first digits of the last ID it read show its progress.
CHUNK_ID_PREFIX_COUNT = 1 << 32

# An honest node has maintenance hours every day, so it will provide a proof well within this time.
PROOF_OVERDUE_US = 3 * DAY_US


@dataclass(frozen=True)
class NodeView:
    """A node as shown to admins.

    `copies_left` is the number of copies that still have to be moved off a draining node. `drain_seconds_left` is
    negative if unknown. See `NodeRegistry.speeds` and `NodeRegistry.get_earned_share` for the corresponding fields.
    """

    record: NodeRecord
    health: NodeHealth
    copies_left: int
    drain_seconds_left: float
    speeds: tuple[float, float]
    way: str
    earned: float
    drain: DrainForecast

    @property
    def status(self) -> str:
        state = self.record.state
        if not state.is_online:
            return "offline"
        if state.draining_at is not None:
            return "draining" if self.copies_left else "drained"
        return "read-only" if state.is_read_only else "online"

    @property
    def scrub_progress(self) -> float:
        """Return the progress of the current scrub from 0 to 1, or 0 if no scrub is running."""
        row = self.record.row
        return int(row.scrub_after[:8] or "0", 16) / CHUNK_ID_PREFIX_COUNT if row.scrub_began_at is not None else 0.0


@dataclass(frozen=True)
class ClusterStatus:
    """The cluster status. See `cluster_health.compute_score` for how the health score is calculated."""

    figures: ClusterOverview
    count: ClusterTotals
    # The currency that storage is currently sold in.
    currency: str
    # True if the server doesn't sell storage and has no past payments or vouchers.
    has_no_sales: bool
    nodes: list[NodeView]
    quorum: int
    promisable_bytes: int
    # True if accounts share `promisable_bytes`, with no limit on the sum of their quotas.
    has_shared_space: bool
    zone_safe_bytes: int
    repair_bytes_s: float
    # Negative if unknown.
    repair_seconds_left: float
    can_write: bool
    encrypts: bool
    health: float
    warnings: list[AdminWarning]
    task_errors: Sequence[TaskErrors]
    database: str
    disk_used_bytes: int
    copies_promised: int
    accepted_risk: AcceptedRisk | None

    @property
    def disk(self) -> dict[str, int]:
        """Return a breakdown of disk space that adds up to the total capacity."""
        used = self.disk_used_bytes
        recorded = self.count.disk
        free = max(0, self.figures.capacity_bytes - used)
        return asdict(recorded) | {"other_bytes": used - recorded.total_bytes, "free_bytes": free}

    @property
    def mode(self) -> str:
        if self.figures.is_stopped:
            return "moving"
        return "open" if self.figures.restored_at is None else "restored"


class StatusCollector:
    """Collects the cluster status.

    `started_at` is when this gateway started, in microseconds since the Unix epoch. For `is_key_unsaved`, see
    `trust.secrets_backup`. `get_warnings` returns the warnings from other components.
    """

    def __init__(
        self,
        database: Database,
        nodes: NodeRegistry,
        totals_reader: ClusterTotalsReader,
        overcommit_policy: OvercommitPolicy,
        *,
        certificate_expiry: CertificateExpiry,
        is_key_unsaved: Callable[[], bool],
        settings: config.Database,
        configured_site: SiteSettings,
        get_warnings: Callable[[], Awaitable[list[AdminWarning]]],
        local_disks: LocalDisks | None = None,
        has_other_gateways: Callable[[], bool] = bool,
        campay_mode: str = "",
    ) -> None:
        self._db = database
        self._nodes = nodes
        self._totals_reader = totals_reader
        self._overcommit_policy = overcommit_policy
        self._certificate_expiry = certificate_expiry
        self._settings = settings
        self._campay_mode = campay_mode
        self._configured_site = configured_site
        self._get_warnings = get_warnings
        self._local_disks = local_disks
        self._has_other_gateways = has_other_gateways
        self.is_key_unsaved = is_key_unsaved
        self.started_at = clock.wall_us()
        # Recent samples of the number of copies left on each draining node.
        self._drains: dict[str, list[ProgressSample]] = {}

    async def status(self) -> ClusterStatus:
        """Return the cluster status. Raises: DatabaseUnavailable."""
        totals = await self._db.read(overview.get_overview, self._campay_mode)
        count = await self._totals_reader.read_latest()
        site_settings = await self._db.read(site.get_current, self._configured_site)
        nodes = await self.nodes()
        _, quorum = await self._nodes.copy_counts()
        promisable = await self._db.read(overcommit.compute_limit_bytes, self._overcommit_policy)
        remaining = [node.record.state for node in nodes if node.record.state.draining_at is None]
        is_all_local = all(state.machine in {"", read_clock_id()} for state in remaining)
        other_warnings = await self._get_warnings()
        inputs = ClusterHealthInputs(
            whole=count.whole,
            missing=count.missing,
            lost=count.lost,
            unreachable=count.unreachable,
            copies_missing=count.copies_missing,
            bytes_missing=count.bytes_missing,
            quorum=quorum,
            promised_bytes=totals.promised_bytes,
            promisable_bytes=promisable,
            payments_attention=totals.payments_attention,
            restored_at=totals.restored_at,
            is_key_unsaved=self.is_key_unsaved(),
            is_code_awaited=await is_code_awaited(self._db),
            expiring_certificates=await self._certificate_expiry.list_expiring(),
            nodes=[await self._collect_node_facts(node) for node in nodes],
            has_other_gateways=self._has_other_gateways(),
            together=count.together,
            zones=0 if is_all_local else len({state.failure_zone or state.node_id for state in remaining}),
            others=[*other_warnings, *self._db.get_warnings(), *connection.get_warnings(self._settings)],
            awaits_backup=totals.awaits_backup,
            disk=count.disk,
            copies_wanted=count.copies_wanted,
            copies_promised=count_expected_copies(
                self._overcommit_policy.copies, len(remaining), self._overcommit_policy.accepted_copies
            ),
            copies_accepted=self._overcommit_policy.accepted_copies,
            sells=site_settings.sells,
            has_shared_quotas=self._overcommit_policy.has_shared_quotas,
            task_errors=await self._db.read(task_errors.list_current),
        )
        # Nodes are expected to leave a stopped server, so don't report that as a node problem.
        stopped_warning = ServerReplaced() if totals.is_replaced else ServerMoveInProgress()
        return ClusterStatus(
            figures=totals,
            count=count,
            currency=site_settings.currency,
            has_no_sales=not (site_settings.sells or await self._db.read(overview.has_sales_history)),
            nodes=nodes,
            quorum=quorum,
            promisable_bytes=promisable,
            has_shared_space=self._overcommit_policy.has_shared_quotas,
            zone_safe_bytes=await self._db.read(overcommit.get_zone_safe_bytes, self._overcommit_policy),
            repair_bytes_s=self._totals_reader.repair_bytes_s,
            repair_seconds_left=self._totals_reader.repair_seconds_left,
            can_write=inputs.can_write and not totals.is_stopped,
            encrypts=sealing.is_encryption_enabled(),
            health=cluster_health.compute_score(inputs),
            warnings=[stopped_warning] if totals.is_stopped else cluster_health.list_warnings(inputs),
            task_errors=inputs.task_errors,
            disk_used_bytes=inputs.used_bytes,
            copies_promised=inputs.copies_promised,
            accepted_risk=cluster_health.get_accepted_risk(inputs),
            database=f"PostgreSQL, {connection.describe_security(self._settings)}" if self._settings.host else "SQLite",
        )

    async def nodes(self, preview_drain: str = "") -> list[NodeView]:
        """Return all nodes, sorted by ID. Raises: DatabaseUnavailable.

        Nodes that are being drained include a forecast, and so does the node named in `preview_drain`.
        """
        records = await self._db.read(overview.list_node_records)
        node_ids = [item.state.node_id for item in records if item.copies_left or item.state.node_id == preview_drain]
        forecasts = {}
        if node_ids:
            factor = self._nodes.settings.replication_factor
            distribution = await self._db.read(spread.take_survey, factor, 0)
            forecasts = {node_id: forecast_drain(distribution, node_id, factor) for node_id in node_ids}
        return [self._build_node_view(item, forecasts.get(item.state.node_id, DrainForecast())) for item in records]

    async def list_removed_nodes(self) -> list[str]:
        return await self._db.read(node_admin.list_removed)

    def probe_nodes_soon(self) -> None:
        self._nodes.probe_soon()

    async def node(self, node_id: str) -> NodeView | None:
        """Return the node with this ID, or None if it doesn't exist."""
        return next((node for node in await self.nodes() if node.record.state.node_id == node_id), None)

    async def _collect_node_facts(self, node: NodeView) -> NodeHealthInputs:
        inputs = _to_node_facts(node, has_proofs=self._nodes.settings.proof_s > 0)
        # Don't touch a healthy node's disk, so that it can spin down.
        if self._local_disks and inputs.problem:
            return replace(inputs, disk=await self._local_disks.check_disk(inputs.node_id))
        return inputs

    def _build_node_view(self, record: NodeRecord, drain: DrainForecast) -> NodeView:
        """Build a node's view. If it's draining, also sample its progress to estimate the time remaining."""
        state = record.state
        left = record.copies_left
        seconds_left = 0.0
        if state.draining_at is None:
            self._drains.pop(state.node_id, None)
        else:
            samples = trends.add_sample(self._drains.get(state.node_id, []), ProgressSample(clock.monotonic(), left))
            self._drains[state.node_id] = samples
            seconds_left = trends.estimate_seconds_left(samples)
        nodes = self._nodes
        return NodeView(
            record,
            nodes.health(state),
            left,
            seconds_left,
            nodes.speeds(state),
            nodes.get_route(state),
            nodes.get_earned_share(state),
            drain,
        )


def _to_node_facts(node: NodeView, *, has_proofs: bool) -> NodeHealthInputs:
    state = node.record.state
    return NodeHealthInputs(
        node_id=state.node_id,
        is_online=state.is_online,
        is_draining=state.draining_at is not None,
        # Unhealthy nodes count too, because they receive new chunks when there aren't enough healthy nodes.
        takes_chunks=state.is_online and (node.health.is_faulty or not node.health.problem),
        is_collecting=state.is_collecting,
        score=node.health.score,
        problem=node.health.problem,
        used_bytes=state.used_bytes,
        capacity_bytes=state.capacity_bytes,
        is_unreachable=node.health.is_unreachable,
        is_distrusted=state.distrusted_at is not None,
        is_long_gone=node.record.silent_us > DAY_US,
        is_unproven=has_proofs and node.record.unproven_us > PROOF_OVERDUE_US,
        registered_at=state.registered_at,
        size_bytes=state.size_bytes,
        is_duplicated=state.saw_duplicate_within(DUPLICATE_WARNING_US),
    )
