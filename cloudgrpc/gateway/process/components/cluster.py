"""Create the components that connect the gateway to its nodes and to other gateways."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.chunks.remote import RemoteStore
from cloudgrpc.common.network.local_addresses import is_own_address
from cloudgrpc.common.network.tunnels import Tunnels
from cloudgrpc.common.system import clock
from cloudgrpc.common.trust.credentials import CERTS_FOLDER
from cloudgrpc.common.trust.identity import node_identity
from cloudgrpc.core.nodes.node_registration import INBOUND
from cloudgrpc.gateway.actions import clock_monitor
from cloudgrpc.gateway.actions.clock_monitor import ClockMonitor
from cloudgrpc.gateway.actions.leases import lease_us
from cloudgrpc.gateway.actions.maintenance import MaintenanceTask, make_periodic_task
from cloudgrpc.gateway.actions.nodes.certificate_expiry import CertificateExpiry
from cloudgrpc.gateway.actions.nodes.gateway_list import GatewayList
from cloudgrpc.gateway.actions.nodes.hostname_changes import HostnameChanges
from cloudgrpc.gateway.actions.nodes.node_admin import NodeAdmin
from cloudgrpc.gateway.actions.nodes.node_routing import NodeRouter
from cloudgrpc.gateway.actions.nodes.node_stats import NodeStats
from cloudgrpc.gateway.actions.nodes.nodes import NodeRegistry
from cloudgrpc.gateway.actions.nodes.upgrades import NodeUpgrades
from cloudgrpc.gateway.process import node_probe, offered_release
from cloudgrpc.gateway.process.components.shared import GatewayDependencies, get_renewal_interval_s
from cloudgrpc.gateway.process.join_endpoint import build_joining, get_address_for_nodes

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.nodes.nodes import NodeState
    from cloudgrpc.gateway.process.registry import ComponentRegistry


class ClusterComponents:
    """Node connections, joining, upgrades, certificates and clock checks."""

    def __init__(self, dependencies: GatewayDependencies, registry: ComponentRegistry) -> None:
        config = dependencies.config
        database = dependencies.database
        certificates = dependencies.trust
        round_s = config.upkeep.round_s
        stats = NodeStats()
        tls = certificates.tls if certificates else None
        self.tunnels = Tunnels()
        registry.add(close=self.tunnels.close)
        self.nodes = NodeRegistry(
            database,
            config.cluster,
            dependencies.cluster_id,
            stats,
            lambda node: RemoteStore(
                node.node_id,
                node.host,
                node.port,
                dependencies.secret,
                config.cluster.node_timeout_s,
                current_tls=tls,
                expected=node_identity(node.node_id).host,
                watch=partial(stats.record_request, node.node_id),
                # For a tunnelled node, only the tunnels' own connections show whether a call is making progress.
                carriers=partial(self.tunnels.list_peers, (node.host, node.port)),
                may_be_local=is_own_address(node.host),
            ),
            # Decides whether the gateway reaches a node directly at its address or through the node's tunnels.
            router=NodeRouter(self.tunnels, partial(node_probe.is_reachable, current_tls=tls)),
        )
        registry.add(
            process_tasks={
                "probes": make_periodic_task(partial(self.nodes.run_probes, round_s)),
                "node routes": make_periodic_task(
                    self.nodes.review_routes, config.cluster.heartbeat_s, begins_with_pause=True
                ),
            },
            close=self.nodes.close,
        )
        self.node_admin = NodeAdmin(database, self.nodes, config.data_folder / CERTS_FOLDER)
        self.upgrades = NodeUpgrades(
            database, self.nodes, stats, partial(offered_release.build_offer, config, certificates)
        )
        registry.add(warnings=self.upgrades.get_warnings)
        # SQLite (no database host) supports only one gateway, so there's no address to announce to others.
        self.gateways = GatewayList(
            database, get_address_for_nodes(config, certificates) if config.database.host else ""
        )
        renew_address = make_periodic_task(
            partial(self.gateways.renew, lease_us(round_s)), get_renewal_interval_s(config)
        )
        registry.add(process_tasks={"gateway list": renew_address})
        self.hostname_changes = HostnameChanges(config.web, self.nodes)
        registry.add(warnings=self.hostname_changes.get_warnings)
        self.node_certificates = build_joining(config, database, dependencies.secret)
        registry.add({"join codes": MaintenanceTask(self.node_certificates.delete_expired, is_pausable=False)})
        self.certificate_expiry = CertificateExpiry(database, certificates.list_expiring if certificates else None)
        record_expiry = MaintenanceTask(self.certificate_expiry.record_warnings, is_pausable=False)
        registry.add({"certificate expiry": record_expiry})
        self.clock = ClockMonitor(database, config, clock.get_source())
        check_clock = make_periodic_task(
            self.clock.check, min(round_s, clock_monitor.MAX_CHECK_INTERVAL_S), begins_with_pause=True
        )
        registry.add(process_tasks={"clock check": check_clock}, warnings=self.clock.get_warnings)

    def is_local(self, node: NodeState) -> bool:
        """Return whether a node runs on the same machine as the gateway."""
        # Clock reports identify this machine even from another container. The node's address only counts if the
        # gateway connects to it directly (INBOUND) instead of through a tunnel.
        return self.clock.shares_clock(node.node_id) or (
            self.nodes.get_route(node) == INBOUND and is_own_address(node.host)
        )
