"""Serve AdminService's RPC for master keys."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.encryption.master_keys import MasterKeys
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity


@dataclass(kw_only=True)
class AdminSecrets:
    master_keys: MasterKeys

    async def ListMasterKeys(
        self, _request: pb.ListMasterKeysRequest, _admin: AdminIdentity
    ) -> pb.ListMasterKeysResponse:
        keys = [pb.MasterKeyInfo(**asdict(use)) for use in await self.master_keys.list_usage()]
        return pb.ListMasterKeysResponse(success=True, keys=keys)
