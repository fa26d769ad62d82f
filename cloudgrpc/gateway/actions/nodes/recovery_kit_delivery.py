"""Deliver the current encrypted recovery kit to each node.

A heartbeat identifies the node's kit. If it differs from the current kit, the response includes the current one.
"""

from __future__ import annotations

import asyncio
import logging
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from cloudgrpc.base import deployment
from cloudgrpc.common.system import clock
from cloudgrpc.common.system.single_flight import SingleFlight
from cloudgrpc.common.trust import held_kits, kit_secrets, recovery_kit_sealing, secrets_backup
from cloudgrpc.common.trust.newer_codes import CodeReport, NewerCodes
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import secrets_folder
from cloudgrpc.core.monitoring.admin_warnings import (
    AdminWarning,
    RecoveryCodeOutdatedWarning,
    RecoveryKitHeldBackWarning,
)
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.actions.read_cache import ReadCache

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from pathlib import Path

    from cloudgrpc.config import Config

log = logging.getLogger(__name__)

# How long secrets and settings are cached before they are read again.
CACHE_TTL_S = 1.0
# A failing disk may never respond, and mustn't make other nodes' heartbeats time out.
DISK_TIMEOUT_S = 1.0
MICROS = 1_000_000


@dataclass(frozen=True)
class CurrentRecoveryKit:
    kit_id: bytes
    sealed: bytes
    sealed_at_us: int
    record: secrets_backup.DeliveredRecoveryKit


class RecoveryKitDelivery:
    def __init__(
        self,
        config: Config,
        config_file: Path | None,
        is_read_only: Callable[[], Awaitable[bool]],
        find_needed_keys: Callable[[], Awaitable[frozenset[str]]],
    ) -> None:
        self._find_needed_keys = find_needed_keys
        # True at first, because the record of missing keys may be left over from an earlier run.
        self._may_be_held = True
        self._config = config
        self._config_file = config_file
        self._is_read_only = is_read_only
        self._kit: CurrentRecoveryKit | None = None
        self._current: ReadCache[CurrentRecoveryKit | None] = ReadCache(
            lambda: asyncio.to_thread(self._load_current_kit), CACHE_TTL_S, initial=None
        )
        self._recorded: secrets_backup.DeliveredRecoveryKit | None = None
        self._logged = ""
        self._newer_codes = NewerCodes(config)
        self._disk_reads: dict[str, SingleFlight[CodeReport | None]] = {}
        # True once a node has reported that it stores a recovery kit.
        self.has_seen_kit = False

    async def get_warnings(self) -> list[AdminWarning]:
        # `get_update` logs an unusable secrets folder, which mustn't hide the other warnings.
        with suppress(CloudError):
            reports = await asyncio.to_thread(self._newer_codes.list_recorded)
            missing = await asyncio.to_thread(held_kits.list_missing_keys, self._config)
            return [
                *(RecoveryCodeOutdatedWarning(node_id=report.node_id) for report in reports),
                *(RecoveryKitHeldBackWarning(key_id=key_id) for key_id in missing),
            ]
        return []

    async def get_update(self, node_id: str, kit_id: bytes, code_made_at: int) -> bytes:
        """Return the encrypted recovery kit that a node should store in place of `kit_id`, or b"" if none.

        Errors are logged rather than raised, so they don't fail the heartbeat.
        """
        self.has_seen_kit |= bool(kit_id)
        try:
            return await self._get_update(node_id, kit_id, code_made_at)
        except CloudError as error:
            if str(error) != self._logged:
                log.warning("couldn't update the encrypted recovery kit on the nodes: %s", error)
            self._logged = str(error)
            return b""

    async def has_later_kit(self, after_at: int) -> bool:
        """Return whether one of this machine's disks has a different kit, which was sealed after this time."""
        with suppress(CloudError):
            kit = await self._current.get()
            node_ids = await asyncio.to_thread(self._newer_codes.list_local_node_ids)
            reports = filter(None, await asyncio.gather(*map(self._read_disk, node_ids)))
            return any(kit and report.kit_id != kit.kit_id and report.sealed_at_us > after_at for report in reports)
        return False

    async def _get_update(self, node_id: str, kit_id: bytes, code_made_at: int) -> bytes:
        kit = await self._current.get()
        if kit is None:
            return b""
        if kit.kit_id == kit_id:
            if self._may_be_held:
                await self._check_keys(kit)
            if kit.record != self._recorded:
                # Another disk may have a later kit, even though this one doesn't.
                await self._find_newer_kits(kit)
                await asyncio.to_thread(secrets_backup.record_delivery, self._config, kit.record)
                self._recorded = kit.record
            return b""
        newer = await self._find_newer_kits(kit)
        # Keep the node's kit if its recovery code is newer than this gateway's, or the old code would come back. If the
        # node's code is dated in the future, the date is wrong and doesn't protect the kit.
        if kit.record.code_made_at < code_made_at <= clock.wall_us() // MICROS:
            if not any(report.node_id == node_id for report in newer):
                await asyncio.to_thread(
                    self._newer_codes.record, CodeReport(node_id, code_made_at, kit_id, is_local=False)
                )
            return b""
        # Only our own disks pause the other nodes' kits. Otherwise a remote node could keep a new key from being saved.
        # Don't replace kits during a recovery either. It may have been started from an outdated kit, in which case the
        # node's kit may contain the only copy of the current master key and settings.
        if any(report.is_local for report in newer) or await self._is_read_only():
            return b""
        # Hold the kit back from blank nodes too, because a recovery uses the newest kit that it finds.
        if not await self._check_keys(kit):
            return b""
        # Record this first, or after a crash our own kit would look like a later one.
        await asyncio.to_thread(kit_secrets.advance_known_date, self._config, kit.sealed_at_us)
        return kit.sealed

    async def _check_keys(self, kit: CurrentRecoveryKit) -> bool:
        """Return whether the kit has every master key that's needed, and record any that it lacks."""
        missing = sorted(await self._find_needed_keys() - set(kit.record.fingerprints))
        await asyncio.to_thread(held_kits.record_missing_keys, self._config, missing)
        self._may_be_held = bool(missing)
        return not missing

    async def _find_newer_kits(self, kit: CurrentRecoveryKit) -> list[CodeReport]:
        """Read this machine's disks too, because a blank disk's node may send its heartbeat before the others."""
        recorded = await asyncio.to_thread(self._newer_codes.list_recorded)
        node_ids = await asyncio.to_thread(self._newer_codes.list_local_node_ids)
        unknown_ids = set(node_ids) - {report.node_id for report in recorded if report.is_local}
        for report in filter(None, await asyncio.gather(*map(self._read_disk, unknown_ids))):
            await asyncio.to_thread(self._compare_with_disk, kit, report)
        return await asyncio.to_thread(self._newer_codes.list_recorded)

    def _compare_with_disk(self, kit: CurrentRecoveryKit, report: CodeReport) -> None:
        known_at_us = kit_secrets.read_known_date(self._config)
        # With PostgreSQL, a gateway on another machine may have sent the kit. `serve` is always the only gateway.
        is_only_gateway = not self._config.database.host or deployment.get_serve_folder() is not None
        if report.code_made_at > kit.record.code_made_at:
            self._newer_codes.record(report)
        elif report.kit_id == kit.kit_id:
            kit_secrets.advance_known_date(self._config, report.sealed_at_us)
        elif is_only_gateway and known_at_us is not None and report.sealed_at_us > known_at_us:
            self._newer_codes.record(msgspec.structs.replace(report, is_later_kit=True))

    async def _read_disk(self, node_id: str) -> CodeReport | None:
        read = partial(asyncio.to_thread, self._newer_codes.read_disk, node_id)
        with suppress(TimeoutError):
            return await self._disk_reads.setdefault(node_id, SingleFlight(read, DISK_TIMEOUT_S)).get_result()
        return None

    def _load_current_kit(self) -> CurrentRecoveryKit | None:
        key = SealingKeys(secrets_folder(self._config)).load_current_key()
        if key is None:
            return None
        kit = secrets_backup.build_kit(self._config, self._config_file, key)
        has_lost_files = not (secrets_backup.has_settings(kit.files) and secrets_backup.DISKS_FILE in kit.files)
        if has_lost_files and deployment.get_serve_folder():
            # The nodes' kits have the only copy of what `serve --recover` will restore.
            return None
        kit_id = recovery_kit_sealing.compute_kit_id(kit.files, key)
        record = secrets_backup.DeliveredRecoveryKit(key.made_at, kit.fingerprints)
        known_at_us = kit_secrets.read_known_date(self._config) or 0
        if self._kit and self._kit.kit_id == kit_id and self._kit.sealed_at_us >= known_at_us:
            sealed, sealed_at_us = self._kit.sealed, self._kit.sealed_at_us
        else:
            # Kits are ordered by this time, so it must increase even if the clock was set back.
            sealed_at_us = max(clock.wall_us(), known_at_us + 1)
            sealed = recovery_kit_sealing.seal(kit.files, key, sealed_at_us)
        self._kit = CurrentRecoveryKit(kit_id, sealed, sealed_at_us, record)
        return self._kit
