"""Create the gateway's components, grouped by feature area.

A component that has background tasks, admin warnings or a shutdown step is added to the registry where it's created.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.process.components.accounts import AccountComponents, PaymentComponents
from cloudgrpc.gateway.process.components.cluster import ClusterComponents
from cloudgrpc.gateway.process.components.files import FileComponents
from cloudgrpc.gateway.process.components.media import PhotoComponents, SearchComponents
from cloudgrpc.gateway.process.components.monitoring import MonitoringComponents
from cloudgrpc.gateway.process.components.shared import GatewayDependencies, SharedComponents
from cloudgrpc.gateway.process.components.storage import (
    DatabaseComponents,
    ReplicationComponents,
    build_retention_guard,
)
from cloudgrpc.gateway.process.components.transfers import LinkComponents, TransferComponents

if TYPE_CHECKING:
    from cloudgrpc.common.system.fair_semaphore import FairSemaphore


class GatewayComponents(SharedComponents):
    """The shared components, followed by one group per feature area. A group only uses earlier groups."""

    def __init__(self, dependencies: GatewayDependencies) -> None:
        super().__init__(dependencies)
        # From here on, the configuration has the retention settings in effect.
        dependencies = self.dependencies
        self.cluster = ClusterComponents(dependencies, self.registry)
        self.retention = build_retention_guard(self, self.cluster)
        self.users = AccountComponents(dependencies, self, self.cluster)
        self.drive = FileComponents(dependencies, self)
        self.database = DatabaseComponents(dependencies, self, self.cluster)
        self.replication = ReplicationComponents(dependencies, self, self.cluster, self.drive, self.database)
        self.transfers = TransferComponents(dependencies, self, self.cluster, self.database, self.replication)
        self.public_links = LinkComponents(dependencies, self, self.transfers)
        self.photos = PhotoComponents(dependencies, self, self.transfers)
        self.search = SearchComponents(
            dependencies, self, self.cluster, self.database, transfers=self.transfers, photos=self.photos
        )
        self.payment_components = PaymentComponents(dependencies, self, self.database)
        self.monitoring = MonitoringComponents(dependencies, self, self.cluster, self.users, self.database.master_keys)

    @property
    def semaphores(self) -> dict[str, FairSemaphore]:
        """Return every fair semaphore that accounts share, keyed by its name in the metrics."""
        return {
            **self.memory_budget.pools,
            "calls": self.admission.turns,
            "database_readers": self.dependencies.database.reads,
            "decoders": self.photos.scheduler.semaphore,
        }
