"""Create and confirm the first recovery code over the network, for admins whose server has no terminal.

Later codes need the command line. Otherwise, anyone who got hold of the admin key could silently invalidate the
recovery sheet that the owner relies on.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING

from cloudgrpc.core.encryption import recovery_code
from cloudgrpc.errors import RecoveryCodeExists
from cloudgrpc.trust import secrets_backup
from cloudgrpc.trust.sealing_keys import SealingKeys
from cloudgrpc.trust.secrets import secrets_folder

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.actions.nodes.recovery_kit_delivery import RecoveryKitDelivery
    from cloudgrpc.config import Config

log = logging.getLogger(__name__)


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
        await asyncio.to_thread(self._keys.confirm, recovery_code.parse(typed), only_first=True)
        log.info("an admin confirmed the recovery code")
