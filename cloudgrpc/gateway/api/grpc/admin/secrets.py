"""Serve AdminService's RPCs for master keys and the recovery code."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.encryption.first_recovery_code import FirstRecoveryCode
    from cloudgrpc.gateway.actions.encryption.master_keys import MasterKeys


@dataclass(kw_only=True)
class AdminSecrets:
    master_keys: MasterKeys
    first_code: FirstRecoveryCode

    async def ListMasterKeys(
        self, _request: pb.ListMasterKeysRequest, _admin: AdminIdentity
    ) -> pb.ListMasterKeysResponse:
        usages, gateways = await self.master_keys.list_usage()
        keys = [pb.MasterKeyInfo(**asdict(usage), used_by=gateways.list_users(usage.key_id)) for usage in usages]
        return pb.ListMasterKeysResponse(
            success=True,
            keys=keys,
            is_incomplete=None in gateways.reports.values(),
            has_unrecovered_files=await self.master_keys.has_unrecovered_files(),
        )

    async def CreateRecoveryCode(
        self, _request: pb.CreateRecoveryCodeRequest, _admin: AdminIdentity
    ) -> pb.CreateRecoveryCodeResponse:
        return pb.CreateRecoveryCodeResponse(success=True, code=await self.first_code.create())

    async def ConfirmRecoveryCode(
        self, request: pb.ConfirmRecoveryCodeRequest, _admin: AdminIdentity
    ) -> pb.ConfirmRecoveryCodeResponse:
        await self.first_code.confirm(request.code)
        return pb.ConfirmRecoveryCodeResponse(success=True)
