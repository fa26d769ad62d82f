"""Record which gateway processes are serving, as leases that expire if a process crashes.

The addresses in `nodes.announce_gateway` can't tell us this. Several gateways may share one, and nodes still need a
gateway's address while it drains.
"""

from __future__ import annotations

from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.models import Lease
from cloudgrpc.gateway.meta.nodes import nodes

LEASE_PREFIX = "serving as "


def renew(process_id: str, hostname: str, lease_us: int) -> set[str]:
    """Renew this process's lease, and return the hostnames of the other gateways that are serving."""
    nodes.acquire_leases([LEASE_PREFIX + process_id], hostname, lease_us)
    return _list_other_hosts(process_id)


def withdraw(process_id: str) -> set[str]:
    """Delete this process's lease and any left by crashes. Return the hostnames of the gateways still serving."""
    is_own = Lease.name == LEASE_PREFIX + process_id
    Lease.delete().where(Lease.name.startswith(LEASE_PREFIX), is_own | (Lease.until_at < now())).execute()
    return _list_other_hosts(process_id)


def list_process_ids() -> set[str]:
    """Return the process IDs of all gateways that are serving."""
    leases = Lease.select().where(Lease.name.startswith(LEASE_PREFIX), Lease.until_at >= now())
    return {lease.name.removeprefix(LEASE_PREFIX) for lease in leases}


def _list_other_hosts(process_id: str) -> set[str]:
    is_other = Lease.name.startswith(LEASE_PREFIX) & (Lease.name != LEASE_PREFIX + process_id)
    return {lease.holder for lease in Lease.select().where(is_other, Lease.until_at >= now())}
