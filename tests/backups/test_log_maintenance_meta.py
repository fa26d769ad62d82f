"""Test what log maintenance may delete from the nodes while some of them are failing."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, NoReturn

import pytest

from cloudgrpc import config
from cloudgrpc.core.backups.change_log import MAX_SEGMENTS
from cloudgrpc.gateway.actions.backups.backup_store import BackupStore
from cloudgrpc.gateway.actions.backups.backups import Backups
from cloudgrpc.gateway.actions.backups.key_repair import LiveKeyRepair
from cloudgrpc.gateway.actions.backups.log_maintenance import LogMaintenance
from cloudgrpc.gateway.actions.backups.log_shipping import LogShipper
from cloudgrpc.gateway.actions.backups.node_backups import NodeBackups
from cloudgrpc.gateway.actions.backups.restore_mode import RestoreMode
from cloudgrpc.gateway.actions.backups.timelines import Timelines
from cloudgrpc.gateway.meta.backups import change_log
from cloudgrpc.gateway.meta.backups.models import NodeBackup
from support.metadata.transfers import Gateway, three_nodes

if TYPE_CHECKING:
    from pathlib import Path

    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.quick, pytest.mark.parametrize("database", ["sqlite"], indirect=True)]


def get_keys() -> list[bytes]:
    return [b"k" * 32]


def reject_test_restore(*_: object) -> NoReturn:
    raise AssertionError("no test restore is due")


class BackupGateway:
    """One gateway's backup components, with three in-memory nodes."""

    def __init__(self, database: Meta, folder: Path) -> None:
        self.nodes = three_nodes(database)
        registry = Gateway(database, self.nodes).nodes
        db = database.database
        settings = config.Upkeep()
        mode = RestoreMode(db, sells=False, settings=settings)
        self.store = BackupStore(registry, get_keys, lambda _: False, folder)
        timelines = Timelines(db, self.store, registry, mode, settings, keys=get_keys)
        self.shipper = LogShipper(db, self.store, registry, settings, timelines=timelines, is_testing_upgrade=False)
        self.maintenance = LogMaintenance(
            db,
            self.store,
            self.shipper,
            registry,
            settings,
            timelines=timelines,
        )
        self.backups = NodeBackups(
            db,
            Backups(db, folder, registry, mode),
            self.store,
            registry,
            settings,
            shipper=self.shipper,
            log_maintenance=self.maintenance,
            key_repair=LiveKeyRepair(db, self.store),
            timelines=timelines,
            trial=reject_test_restore,
        )

    def list_pieces(self, node_id: str) -> set[str]:
        return set(self.nodes[node_id].chunks)


def test_pruning_spares_node_until_it_has_been_compared(database: Meta, tmp_path: Path) -> None:
    async def work() -> None:
        gateway = BackupGateway(database, tmp_path)
        await gateway.backups.run_once()
        await gateway.shipper.force_segment()
        old_pieces = gateway.list_pieces("node3")
        old_backup = database.run(NodeBackup.get)
        database.run(change_log.end_chain)
        await gateway.backups.run_once()
        database.run(old_backup.delete_instance)

        # The node still lists and deletes its files, but their manifests can't be read.
        gateway.nodes["node3"].is_away = True
        gateway.store.bases.clear_cache()
        await gateway.maintenance.prune_restore_points()
        assert not old_pieces & gateway.list_pieces("node1")
        assert old_pieces < gateway.list_pieces("node3")

        gateway.nodes["node3"].is_away = False
        await gateway.maintenance.prune_restore_points()
        assert gateway.list_pieces("node3") == gateway.list_pieces("node1")

    asyncio.run(work())


def test_node_keeps_segments_until_their_merged_copy_is_replicated(database: Meta, tmp_path: Path) -> None:
    async def work() -> None:
        gateway = BackupGateway(database, tmp_path)
        await gateway.backups.run_once()
        for _ in range(MAX_SEGMENTS + 1):
            await gateway.shipper.force_segment()
        unmerged = gateway.list_pieces("node3")

        gateway.nodes["node3"].rejects_puts = True
        await gateway.maintenance.run_once()
        assert len(gateway.list_pieces("node1")) < len(unmerged)
        assert gateway.list_pieces("node3") == unmerged

        gateway.nodes["node3"].rejects_puts = False
        gateway.maintenance.compare_soon()
        await gateway.maintenance.run_once()
        assert gateway.list_pieces("node3") == gateway.list_pieces("node1")

    asyncio.run(work())
