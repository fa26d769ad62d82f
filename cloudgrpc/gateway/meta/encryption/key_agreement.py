"""Make sure that all gateways in a cluster use the same keys.

The first gateway records its key IDs in the database, and the other gateways must have those keys. Otherwise, two
gateways with different master keys would each encrypt files that the other could never read.
"""

from __future__ import annotations

from peewee import fn

from cloudgrpc.core.encryption.rotation import FINGERPRINT_DIGITS
from cloudgrpc.core.encryption.sealing import collect_master_key_ids
from cloudgrpc.errors import MasterKeyElsewhere, MasterKeyMissing
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.db import is_postgres, now, rows
from cloudgrpc.gateway.meta.models import Cluster, Lease
from cloudgrpc.gateway.meta.nodes.nodes import acquire_leases

# Duration of the lease that a gateway takes at startup. It tells other gateways that this one is running until it
# acquires its regular lease.
STARTUP_LEASE_US = 60_000_000


def find_required_master_keys() -> frozenset[str]:
    """Return the IDs of all master keys that wrap an account key. Scans all accounts."""
    prefix = fn.SUBSTR(Account.wrapped_key, 1, FINGERPRINT_DIGITS + 1)
    query = Account.select(prefix).where(Account.wrapped_key != "")
    return collect_master_key_ids(start for (start,) in rows(query.distinct()))


def check_master_keys(ids: frozenset[str]) -> None:
    """Check that `ids` includes every master key that wraps an account key. Raises: MasterKeyMissing."""
    for key_id in sorted(find_required_master_keys() - ids):
        raise MasterKeyMissing(key_id=key_id)


def check_master_claim(ids: frozenset[str], *, is_starting: bool) -> str:
    """Check that a process with these master keys may encrypt data.

    Return the ID of the cluster's recorded key, or "" if there isn't one. `is_starting` means that this process is
    still starting and has no lease yet, so any existing lease belongs to another gateway.

    Raises: MasterKeyElsewhere if another gateway uses a key that isn't in `ids`; MasterKeyMissing.
    """
    cluster = Cluster.get_or_none()
    claimed = str(cluster.master_key_id) if cluster else ""
    if not claimed or claimed in ids:
        return claimed
    needed = find_required_master_keys()
    check_master_keys(ids)
    # This process doesn't have the recorded master key. If there are account keys, the check above has shown that it
    # has their master keys, so the record is just out of date. If there are none, it may record its own key, unless a
    # gateway with the recorded key is still running. With SQLite, there are no other gateways.
    others_may_run = is_postgres() and (not is_starting or _has_valid_lease())
    if not needed and others_may_run:
        raise MasterKeyElsewhere(key_id=claimed)
    return claimed


def claim_master_key(ids: frozenset[str], current: str, *, is_starting: bool) -> None:
    """Record `current` as the master key that all gateways need, unless the recorded key is in `ids`.

    If two gateways start concurrently with different keys, one of them is rejected. `current` is "" if the process has
    no master keys. Raises: as `check_master_claim`.
    """
    claimed = check_master_claim(ids, is_starting=is_starting)
    if not current or claimed in ids:
        return
    is_recorded = Cluster.update(master_key_id=current).where(Cluster.master_key_id == claimed).execute()
    if is_recorded:
        # The lease tells other starting gateways that this key is in use, even if it doesn't wrap any account keys yet.
        acquire_leases(["beginning"], current, STARTUP_LEASE_US)
    elif Cluster.select().exists():
        # Another gateway recorded its key first, and that key is now visible.
        check_master_claim(ids, is_starting=False)


def record_rotated_master_key(ids: frozenset[str], current: str) -> None:
    """Record that all gateways need the new master key, once a rotation has rewrapped all account keys.

    `ids` contains every master key that this process has ever had. If the recorded key isn't among them, another
    gateway recorded it while this one was suspended, so it's left unchanged.
    """
    known = Cluster.master_key_id.in_(["", *sorted(ids - {current})])
    Cluster.update(master_key_id=current).where(known).execute()


def record_digest_key(key_id: str) -> bool:
    """Record the key that this gateway uses to hash codes and session tokens.

    Return False if a different key was recorded before. Codes and tokens hashed with one key aren't valid with the
    other.
    """
    previous_id = Cluster.select(Cluster.digest_key_id).scalar() or key_id
    Cluster.update(digest_key_id=key_id).where(Cluster.digest_key_id != key_id).execute()
    return bool(previous_id == key_id)


def _has_valid_lease() -> bool:
    return Lease.select().where(Lease.until_at > now()).exists()
