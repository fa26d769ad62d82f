"""Report this gateway's master keys to the others, and tell admins which keys are in use or missing."""

from __future__ import annotations

import math
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.common.trust.secrets_backup import watch_saved_fingerprints, watch_unsaved
from cloudgrpc.core.encryption.gateway_keys import GatewayKeys, KeyReport
from cloudgrpc.core.monitoring.admin_warnings import (
    AdminWarning,
    GatewayLacksKey,
    MasterKeyMissingWarning,
    MasterKeysDiffer,
)
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.backups import abandoned_timelines
from cloudgrpc.gateway.meta.encryption import key_agreement, key_reports, master_keys, sealing

if TYPE_CHECKING:
    from cloudgrpc.config import Config
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.encryption.master_keys import MasterKeyUsage

# How often all accounts are scanned for the keys that they need, while no gateway's keys change.
SCAN_INTERVAL_S = 60.0


class MasterKeys:
    def __init__(
        self, database: Database, process_id: str, gateway_name: str, *, is_shared: bool, config: Config
    ) -> None:
        """`is_shared` is whether other gateways may use the database."""
        # A function that returns whether a master key generated here still has no backup.
        self.has_unsaved = watch_unsaved(config, self._list_not_saved_elsewhere)
        self._saved = watch_saved_fingerprints(config)
        self._needs_first_report = is_shared
        self._db = database
        self._process_id = process_id
        self._gateway_name = gateway_name
        self._gateways = GatewayKeys()
        # The keys that wrapped an account key at the last scan, and the gateways' keys at that time.
        self._required: frozenset[str] = frozenset()
        self._scanned_with: GatewayKeys | None = None
        self._next_scan_s = -math.inf

    async def report(self) -> None:
        """Publish this gateway's keys if they've changed, and read those of the others."""
        stored = await self._refresh()
        own = self._build_report()
        # The first report doesn't wait for the lease, because a live gateway without one holds up the others.
        if self._needs_first_report or stored.reports.get(self._process_id, own) != own:
            await self._db.run(key_reports.store, self._process_id, own)
            self._needs_first_report = False

    def choose_wrapping_key(self, current: str, accepted: frozenset[str]) -> str:
        """Return the key to encrypt backups with, based on the last reports that were read."""
        others = {key: report for key, report in self._gateways.reports.items() if key != self._process_id}
        return replace(self._gateways, reports=others).choose_wrapping_key(current, accepted)

    def list_missing(self) -> list[str]:
        """Return the IDs of the keys that files need but that this gateway doesn't have, as of the last scan."""
        own = self._scanned_with and self._scanned_with.reports[self._process_id]
        # A key that was removed since the scan may no longer be needed.
        return sorted(self._required - own.accepted - sealing.keyring().ids) if own else []

    def _list_not_saved_elsewhere(self) -> frozenset[str]:
        """Only a gateway that nodes connect to sees them store the recovery kit, so the others' word counts too."""
        others = [report for key, report in self._gateways.reports.items() if report and key != self._process_id]
        return sealing.keyring().ids.difference(*(report.saved for report in others))

    async def list_usage(self) -> tuple[list[MasterKeyUsage], GatewayKeys]:
        """Return how many accounts need each key (current key first), and the gateways' keys.

        Raises: DatabaseUnavailable.
        """
        # Read the gateways first. One that has stopped using a key can't wrap anything with it after the count.
        await self._refresh()
        gateways = self._gateways
        return await self._db.read(master_keys.list_usage), gateways

    async def has_unrecovered_files(self) -> bool:
        return bool(await self._db.read(abandoned_timelines.list_unrecovered))

    async def get_warnings(self) -> list[AdminWarning]:
        # A database failure has its own warning.
        with suppress(CloudError):
            await self._refresh()
        warnings: list[AdminWarning] = [MasterKeyMissingWarning(key_id=key_id) for key_id in self.list_missing()]
        reports = self._gateways.known_reports
        lacking = {
            (report.gateway_name, key_id)
            for report in reports
            for key_id in (self._required & sealing.keyring().ids) - report.accepted
        }
        warnings += [GatewayLacksKey(gateway=name, key_id=key_id) for name, key_id in sorted(lacking)]
        if len({report.current for report in reports}) > 1:
            uses = dict.fromkeys(f"{report.gateway_name}: {report.current or '-'}" for report in reports)
            warnings.append(MasterKeysDiffer(gateways=", ".join(uses)))
        return warnings

    async def _refresh(self) -> GatewayKeys:
        """Update the cached state, and return the reports as they're stored."""
        stored = await self._db.quick_read(key_reports.read)
        gateways = replace(stored, reports={**stored.reports, self._process_id: self._build_report()})
        self._gateways = gateways
        is_any_lacking = any(self._required - report.accepted for report in gateways.known_reports)
        if is_any_lacking or gateways != self._scanned_with or clock.monotonic() >= self._next_scan_s:
            self._required = await self._db.read(key_agreement.find_required_master_keys)
            self._scanned_with = gateways
            self._next_scan_s = clock.monotonic() + SCAN_INTERVAL_S
        return stored

    def _build_report(self) -> KeyReport:
        keyring = sealing.keyring()
        return KeyReport(self._gateway_name, keyring.current, keyring.ids, keyring.ids & self._saved.value)
