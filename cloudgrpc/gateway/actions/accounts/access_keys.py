"""Manage access keys, as their owner or as an admin. The database only stores their keyed digests."""

from __future__ import annotations

import secrets
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.common.system import clock
from cloudgrpc.core.accounts.access_keys import KEY_BYTES, PREFIX, LinkFate
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.gateway.meta.accounts import access_keys, backup_reminders, devices

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
    from cloudgrpc.errors import CloudError
    from cloudgrpc.gateway.meta.accounts.access_keys import ListedKey
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.db import Database
    from cloudgrpc.gateway.meta.files.tree import DriveLimits, Principal

# Interval between checks for full drives and phones that have stopped backing up.
CHECK_INTERVAL_S = 600


@dataclass(frozen=True)
class NewKey:
    """A key that has just been created, with its secrets. A sync app's key has no S3 credentials."""

    key: str
    listed: ListedKey
    s3_access_key_id: str = ""
    s3_secret_access_key: str = ""


class AccessKeys:
    """Creates, lists and revokes access keys, and monitors device backups.

    `user` is an account's ID or email address. `operator` is the name of an admin key, or "" if the owner is making the
    request. `is_at_home` means that phones can only reach the server's address from its local network.
    """

    def __init__(
        self,
        database: Database,
        digest: Callable[[str], str],
        derive_s3_secret: Callable[[str], str],
        limits: DriveLimits,
        *,
        is_at_home: bool,
    ) -> None:
        self._is_at_home = is_at_home
        self._db = database
        self._digest = digest
        self._derive_s3_secret = derive_s3_secret
        self._limits = limits
        self._next_check_s = 0.0

    async def add(self, user: str, options: AccessKeyOptions, operator: str) -> NewKey:
        """Create a key as an admin, and return it with its details. Raises: see `access_keys.create`."""
        key = PREFIX + secrets.token_hex(KEY_BYTES)
        listed = await self._db.run(
            access_keys.create,
            user,
            options,
            self._digest(key),
            self._limits,
            peer=CURRENT_PEER.get(),
            operator=operator,
        )
        return self._add_s3_credentials(key, listed)

    async def add_own(self, caller: Caller, options: AccessKeyOptions) -> NewKey:
        """Create a key for the caller, and return it with its details. Raises: see `access_keys.create_own`."""
        key = PREFIX + secrets.token_hex(KEY_BYTES)
        listed = await self._db.run(
            access_keys.create_own, caller, options, self._digest(key), self._limits, peer=CURRENT_PEER.get()
        )
        return self._add_s3_credentials(key, listed)

    async def list(self, user: str) -> list[ListedKey]:
        return await self._db.read(access_keys.list_all, user)

    async def get_backups(self, account_id: str) -> dict[str, devices.DeviceBackupStatus]:
        return await self._db.read(devices.get_backups, account_id)

    async def record_rejected_upload(self, device: Principal, name: str, error: CloudError) -> None:
        await self._db.run(devices.record_rejected, device, name, error)

    async def watch_backups(self) -> None:
        if clock.monotonic() >= self._next_check_s:
            for account_id in await self._db.read(devices.list_accounts_to_check):
                await self._db.run(devices.check, account_id)
            if self._is_at_home:
                await self._db.run(backup_reminders.queue_due)
            # Only wait after a success, because a skipped check would look like a recovery.
            self._next_check_s = clock.monotonic() + CHECK_INTERVAL_S

    async def end(self, user: str, name: str, operator: str = "", link_fate: LinkFate = LinkFate.SUSPEND) -> int:
        """Revoke the key with this ID or name, and count its suspended links. Raises: UserUnknown, AccessKeyUnknown."""
        return await self._db.run(access_keys.revoke, user, name, link_fate, peer=CURRENT_PEER.get(), operator=operator)

    async def resume(self, account_id: str, name: str) -> ListedKey:
        """Turn the suspended key with this ID or name back on. Raises: AccessKeyUnknown."""
        return await self._db.run(access_keys.resume, account_id, name, peer=CURRENT_PEER.get())

    def _add_s3_credentials(self, key: str, listed: ListedKey) -> NewKey:
        if listed.is_for_device:
            return NewKey(key, listed)
        return NewKey(key, listed, listed.key_id, self._derive_s3_secret(self._digest(key)))
