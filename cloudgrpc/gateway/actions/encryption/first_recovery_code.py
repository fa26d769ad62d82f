"""Create and confirm the first recovery code over the network, for admins whose server has no terminal.

Later codes need the command line. Otherwise, anyone who got hold of the admin key could silently invalidate the
recovery sheet that the owner relies on.
"""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.trust import first_kit, secrets_backup
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import ADMIN, secret_path, secrets_folder
from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import RecoveryCodeExists
from cloudgrpc.gateway.meta.encryption import first_code, sealing

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.gateway.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
    from cloudgrpc.gateway.meta.db import Database

log = logging.getLogger(__name__)


async def is_code_awaited(database: Database) -> bool:
    """Return whether uploads are waiting for the first code. Only a new server needs a query to tell."""
    return sealing.is_code_awaited() and await database.read(first_code.is_awaited)


@dataclass(frozen=True)
class RecoveryCodeStep:
    """How a user can get the first code. Both fields are empty unless they're the server's admin."""

    command: str = ""
    # Also empty if the admin console is turned off.
    admin_key_path: str = ""


async def find_step(database: Database, config: Config, email: str) -> RecoveryCodeStep | None:
    """Return what to show this user while uploads are waiting for the first code, or None if they aren't."""
    if not await is_code_awaited(database):
        return None
    if email.casefold() not in map(str.casefold, config.alerts.emails):
        return RecoveryCodeStep()
    key_path = secret_path(config, ADMIN)
    location = str(key_path.absolute()) if key_path else "[admin] key"
    return RecoveryCodeStep(format_command("secrets code"), location if config.web.admin else "")


class FirstRecoveryCode:
    def __init__(self, config: Config, config_file: Path | None, kit_delivery: RecoveryKitDelivery) -> None:
        self._kit_delivery = kit_delivery
        self._config = config
        self._config_file = config_file
        self._keys = SealingKeys(secrets_folder(config))

    async def create(self) -> str:
        """Raises: RecoveryCodeExists, SettingsWrong, LocalFile."""
        # A code may already have been created on another gateway, or in a data folder that has since been replaced.
        # A new code, even an unconfirmed one, would overwrite the existing code's recovery kits.
        if self._kit_delivery.has_seen_kit and not await asyncio.to_thread(self._keys.load_current_key):
            raise RecoveryCodeExists
        if await self._kit_delivery.get_warnings():
            raise RecoveryCodeExists
        # Check that a recovery kit can be built, because the code is useless without one.
        await asyncio.to_thread(secrets_backup.build_kit, self._config, self._config_file)
        code = await asyncio.to_thread(self._keys.create_code, only_first=True)
        log.info("an admin created a recovery code")
        return code

    async def confirm(self, typed: str) -> None:
        """Raises: RecoveryCodeIncomplete, RecoveryCodeMistyped, RecoveryCodeWrong, RecoveryCodeExists."""
        code = recovery_code.parse(typed)
        await asyncio.to_thread(first_kit.wait_until_stored, self._config)
        await asyncio.to_thread(self._keys.confirm, code, only_first=True)
        log.info("an admin confirmed the recovery code")
