"""Store and read each live gateway's report of its master keys.

Reports aren't backed up, so a restore can't make the gateways go back to an old key.
"""

from __future__ import annotations

from cloudgrpc.core.encryption.gateway_keys import GatewayKeys, KeyReport
from cloudgrpc.gateway.meta.db import is_postgres
from cloudgrpc.gateway.meta.encryption.models import GatewayKey, RemovedMasterKey
from cloudgrpc.gateway.meta.models import Cluster
from cloudgrpc.gateway.meta.nodes import live_gateways


def read() -> GatewayKeys:
    # With SQLite, there are no other gateways to agree with.
    if not is_postgres():
        return GatewayKeys()
    reports: dict[str, KeyReport | None] = dict.fromkeys(live_gateways.list_process_ids())
    stored = list(GatewayKey.select().where(GatewayKey.process_id.in_(list(reports))))
    for row in stored:
        if row.is_current:
            keys = [other for other in stored if other.process_id == row.process_id and other.key_id]
            accepted = frozenset(key.key_id for key in keys)
            saved = frozenset(key.key_id for key in keys if key.is_saved)
            reports[row.process_id] = KeyReport(row.gateway_name, row.key_id, accepted, saved)
    removed = frozenset(row.key_id for row in RemovedMasterKey.select())
    return GatewayKeys(reports, Cluster.select(Cluster.master_key_id).scalar() or "", removed)


def store(process_id: str, report: KeyReport) -> None:
    """Replace this process's report, and delete those of gateways that have stopped."""
    if previous := read().reports.get(process_id):
        _record_removals(previous, report)
    # A gateway that's still waiting for its lease will notice that its report has gone, and store it again.
    is_stopped = GatewayKey.process_id.not_in(list(live_gateways.list_process_ids()))
    GatewayKey.delete().where((GatewayKey.process_id == process_id) | is_stopped).execute()
    for key_id in sorted(report.accepted | {report.current}):
        GatewayKey.insert(
            process_id=process_id,
            key_id=key_id,
            is_current=key_id == report.current,
            gateway_name=report.gateway_name,
            is_saved=key_id in report.saved,
        ).execute()


def _record_removals(previous: KeyReport, report: KeyReport) -> None:
    """Remember the keys that a running gateway has dropped, until an admin adds one back or switches to it."""
    wanted = (report.accepted - previous.accepted) | ({report.current} - {previous.current})
    RemovedMasterKey.delete().where(RemovedMasterKey.key_id.in_(sorted(wanted))).execute()
    for key_id in sorted(previous.accepted - report.accepted):
        RemovedMasterKey.insert(key_id=key_id).on_conflict_ignore().execute()
