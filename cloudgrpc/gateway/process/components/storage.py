"""Create the components that protect stored data: database backups and chunk replication."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.gateway.actions.backups.backup_scrub import BackupScrubber
from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
from cloudgrpc.gateway.actions.backups.backups import Backups
from cloudgrpc.gateway.actions.backups.cluster_choice import ClusterChoice
from cloudgrpc.gateway.actions.backups.corruption_monitor import CorruptionMonitor
from cloudgrpc.gateway.actions.backups.key_repair import LiveKeyRepair
from cloudgrpc.gateway.actions.backups.listing_guard import ListingGuard
from cloudgrpc.gateway.actions.backups.log_maintenance import LogMaintenance
from cloudgrpc.gateway.actions.backups.log_shipping import LogShipper
from cloudgrpc.gateway.actions.backups.node_backups import NodeBackups
from cloudgrpc.gateway.actions.backups.other_timelines import OtherTimelines
from cloudgrpc.gateway.actions.backups.recovery import ClusterRecovery
from cloudgrpc.gateway.actions.backups.server_move import ServerMove
from cloudgrpc.gateway.actions.backups.timelines import Timelines
from cloudgrpc.gateway.actions.encryption.master_keys import MasterKeys
from cloudgrpc.gateway.actions.encryption.plain_data import BackgroundEncryptor
from cloudgrpc.gateway.actions.encryption.rewrapping import KeyRewrapper
from cloudgrpc.gateway.actions.maintenance import MaintenanceTask, make_periodic_task
from cloudgrpc.gateway.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
from cloudgrpc.gateway.actions.replication.audit import ChunkAudit
from cloudgrpc.gateway.actions.replication.chunk_copier import ChunkCopier, Throttle
from cloudgrpc.gateway.actions.replication.consistency import ConsistencyCheck
from cloudgrpc.gateway.actions.replication.garbage_collection import GarbageCollector
from cloudgrpc.gateway.actions.replication.manager import ReplicationManager
from cloudgrpc.gateway.actions.replication.rebalance import Rebalancer
from cloudgrpc.gateway.actions.replication.reclaiming import SpaceReclaimer
from cloudgrpc.gateway.actions.replication.repair import ChunkRepair
from cloudgrpc.gateway.actions.replication.scrub import ChunkScrubber
from cloudgrpc.gateway.actions.replication.surplus_copies import SurplusCopies
from cloudgrpc.gateway.actions.retention import RetentionGuard
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.process import self_backup, upgrade_backups
from cloudgrpc.gateway.process.components.shared import get_renewal_interval_s
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER

if TYPE_CHECKING:
    from cloudgrpc.gateway.process.components.cluster import ClusterComponents
    from cloudgrpc.gateway.process.components.files import FileComponents
    from cloudgrpc.gateway.process.components.shared import GatewayDependencies, SharedComponents


def build_retention_guard(shared: SharedComponents, cluster: ClusterComponents) -> RetentionGuard:
    config = shared.dependencies.config
    process_id = cluster.gateways.process_id if config.database.host else ""
    guard = RetentionGuard(shared.dependencies.database, shared.settings, process_id)
    refresh = make_periodic_task(guard.refresh, get_renewal_interval_s(config), begins_with_pause=True)
    shared.registry.add(process_tasks={"retention settings": refresh}, warnings=guard.get_warnings)
    return guard


class DatabaseComponents:
    """Database backups, recovery and encryption keys."""

    def __init__(self, dependencies: GatewayDependencies, shared: SharedComponents, cluster: ClusterComponents) -> None:
        registry = shared.registry
        config = dependencies.config
        database = dependencies.database
        nodes = cluster.nodes
        self._settings = shared.settings
        gateways = cluster.gateways
        self.master_keys = MasterKeys(
            database,
            gateways.process_id,
            f"{gateways.hostname}:{config.gateway.port}",
            is_shared=bool(config.database.host),
            config=config,
        )
        report_keys = make_periodic_task(self.master_keys.report, get_renewal_interval_s(config))
        registry.add(process_tasks={"master keys": report_keys}, warnings=self.master_keys.get_warnings)
        rewrapper = KeyRewrapper(database)
        registry.add({"key rewrapping": MaintenanceTask(rewrapper.round, get_error=rewrapper.get_error)})
        encryptor = BackgroundEncryptor(database, nodes, config, shared.get_transfer_load)
        registry.add({"sealing": MaintenanceTask(encryptor.round, get_error=encryptor.get_error)})
        registry.add({"upgrade backups": MaintenanceTask(partial(upgrade_backups.delete_expired, database, config))})
        self.backups = Backups(database, config.data_folder, nodes, shared.restore_mode)
        keys = self_backup.make_key_loader(config, self.master_keys.choose_wrapping_key)
        # Decides which cluster an empty gateway recovers if nodes from several installations connect.
        self.cluster_choice = ClusterChoice(database, nodes, keys)
        store = BackupStore(nodes, keys, cluster.is_local, config.data_folder)
        is_testing_upgrade = (config.data_folder / UPGRADE_TEST_MARKER).exists()
        # Detects an outdated database by comparing it with the change log on the nodes.
        self.timelines = Timelines(
            database, store, nodes, shared.restore_mode, config.upkeep, keys=keys, has_later_kit=self._has_later_kit
        )
        check_timelines = MaintenanceTask(
            self.timelines.run_once, lease=None, is_pausable=False, wanted=self.timelines.replay_requested
        )
        registry.add({"timelines": check_timelines}, warnings=self.timelines.get_warnings, close=self.timelines.close)
        # Delays listings after startup, because sync apps would delete the files that an outdated database lacks.
        self.listing_guard = ListingGuard(
            database, self.timelines, nodes, cluster.is_local, has_change_log=bool(config.upkeep.backup_s)
        )
        registry.add(close=self.listing_guard.close)
        self.log_shipper = LogShipper(
            database,
            store,
            nodes,
            config.upkeep,
            timelines=self.timelines,
            is_testing_upgrade=is_testing_upgrade,
        )
        # Runs on every gateway, so that changes never have to wait for a dead gateway's lease.
        registry.add({"change log": make_periodic_task(self.log_shipper.run_once)}, close=self.log_shipper.close)
        self.log_maintenance = LogMaintenance(
            database,
            store,
            self.log_shipper,
            nodes,
            config.upkeep,
            timelines=self.timelines,
        )
        registry.add({"backup copies": MaintenanceTask(self.log_maintenance.run_once)})
        self.backup_scrubber = BackupScrubber(store, nodes, keys, on_loss=self.log_maintenance.compare_soon)
        self.corruption_monitor = CorruptionMonitor(database, config.data_folder)
        registry.add(
            {"database damage": make_periodic_task(self.corruption_monitor.run_once)},
            warnings=self.corruption_monitor.get_warnings,
        )
        self.key_repair = LiveKeyRepair(database, store)
        registry.add(warnings=self.key_repair.get_warnings)
        self.node_backups = NodeBackups(
            database,
            self.backups,
            store,
            nodes,
            config.upkeep,
            shipper=self.log_shipper,
            log_maintenance=self.log_maintenance,
            key_repair=self.key_repair,
            timelines=self.timelines,
            trial=partial(self_backup.run_test_restore, config, dependencies.config_file),
        )
        registry.add({"backups": MaintenanceTask(self.node_backups.run_once)}, warnings=self.node_backups.get_warnings)
        self.server_move = ServerMove(database, nodes, self.node_backups, shared.restore_mode, keys)
        check_marks = MaintenanceTask(self.server_move.check_marks, is_pausable=False, has_work=nodes.has_absent_nodes)
        registry.add({"generation marks": check_marks})
        self.other_timelines = OtherTimelines(database, store, self.timelines)
        self.recovery = ClusterRecovery(
            database, self.backups, store, nodes, self.timelines, others=self.other_timelines
        )
        self.recovery_kits = RecoveryKitDelivery(
            config,
            dependencies.config_file,
            self.timelines.may_be_outdated,
            partial(database.read, sealing.find_needed_keys),
        )
        registry.add(warnings=self.recovery_kits.get_warnings)

    async def _has_later_kit(self, after_at: int) -> bool:
        return await self.recovery_kits.has_later_kit(after_at)

    async def is_paused(self) -> bool:
        """Wait until the database is known to be current, then return whether maintenance is paused.

        While paused, maintenance must not create or delete anything.
        """
        await self.timelines.wait_for_first_check()
        is_paused = await self.server_move.is_paused()
        # A restore or another gateway may have just raised a retention setting.
        await self._settings.load()
        return is_paused


class ReplicationComponents:
    """Chunk repair, rebalancing, scrubbing and garbage collection."""

    def __init__(
        self,
        dependencies: GatewayDependencies,
        shared: SharedComponents,
        cluster: ClusterComponents,
        file_components: FileComponents,
        database_components: DatabaseComponents,
    ) -> None:
        registry = shared.registry
        config = dependencies.config
        database = dependencies.database
        nodes = cluster.nodes
        metrics = shared.metrics
        settings = config.upkeep
        copier = ChunkCopier(database, nodes)
        # Background work slows down as the load from user transfers rises.
        repair_throttle = Throttle(settings.repair_mib_s, shared.get_transfer_load)
        rebalance_throttle = Throttle(settings.rebalance_mib_s, shared.get_transfer_load)
        surplus = SurplusCopies(database, nodes, settings.repair_mib_s, shared.get_transfer_load, metrics)
        self.manager = ReplicationManager(
            database,
            nodes,
            settings,
            audit=ChunkAudit(database, config.cluster, shared.activity.idle_since),
            repair=ChunkRepair(database, nodes, copier, metrics, fast=repair_throttle, slow=rebalance_throttle),
            surplus_copies=surplus,
            rebalance=Rebalancer(database, copier, surplus, metrics, throttle=rebalance_throttle, settings=settings),
        )
        audit = self.manager.audit
        registry.add(
            {
                "audit": MaintenanceTask(audit.run_once, is_pausable=False, has_work=lambda: audit.is_behind),
                # An offline node's replicas are repaired after a delay. Nothing changes in the database when that delay
                # ends, so `has_work` keeps this task running while a node is absent.
                "replication": MaintenanceTask(
                    self.manager.run_once, has_work=nodes.has_absent_nodes, wanted=nodes.repair_requested
                ),
                "drained nodes": MaintenanceTask(self.manager.record_drained),
            }
        )
        self.scrub = ChunkScrubber(
            database,
            nodes,
            settings,
            shared.get_transfer_load,
            metrics,
            backup_scrubber=database_components.backup_scrubber,
        )
        registry.add(
            {
                "scrub": MaintenanceTask(self.scrub.run_once, has_work=self.scrub.is_behind),
                # A proof reads one random chunk back from a node.
                "proofs": MaintenanceTask(self.scrub.run_proofs),
            }
        )
        self.garbage_collector = collector = GarbageCollector(database, nodes, settings)
        registry.add(
            {
                # An inventory compares a node's files with the copies listed in the database.
                "inventories": MaintenanceTask(
                    collector.take_inventories,
                    is_pausable=False,
                    has_work=lambda: collector.is_behind,
                    wanted=nodes.inventory_requested,
                ),
                "garbage collection": MaintenanceTask(collector.collect),
            }
        )
        # The garbage collector keeps unused chunks for a grace period. `SpaceReclaimer` deletes them sooner if space is
        # low.
        self.space_reclaimer = SpaceReclaimer(database, nodes, self.garbage_collector, file_components.trash, config)
        registry.add({"reclaiming": MaintenanceTask(self.space_reclaimer.trim_full_nodes)})
        self.consistency_check = ConsistencyCheck(database, nodes)
