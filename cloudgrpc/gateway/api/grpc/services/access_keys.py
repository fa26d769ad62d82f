"""Serve the access key RPCs of AuthService."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions, LinkFate, check_key_name
from cloudgrpc.core.files import paths
from cloudgrpc.core.nodes.peers import CURRENT_PEER
from cloudgrpc.core.units import format_rfc3339, parse_timestamp_us
from cloudgrpc.errors import InvalidField
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.gateway.actions.accounts.device_sign_in import DeviceSignIn
    from cloudgrpc.gateway.meta.accounts.access_keys import ListedKey
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.accounts.devices import DeviceBackupStatus

# The maximum number of missing files listed per device.
MAX_MISSING_FILES_SHOWN = 20


class AccessKeyRpcs:
    _access_keys: AccessKeys
    _devices: DeviceSignIn

    async def AddAccessKey(self, request: pb.AddAccessKeyRequest, caller: Caller) -> pb.AddAccessKeyResponse:
        new = await self._access_keys.add_own(caller, parse_key_options(request.options))
        return pb.AddAccessKeyResponse(
            success=True,
            key=new.key,
            info=serialize_key_info(new.listed),
            s3_access_key_id=new.s3_access_key_id,
            s3_secret_access_key=new.s3_secret_access_key,
        )

    async def ListAccessKeys(self, _request: pb.ListAccessKeysRequest, caller: Caller) -> pb.ListAccessKeysResponse:
        keys = await self._access_keys.list(caller.account_id)
        backups = await self._access_keys.get_backups(caller.account_id)
        return pb.ListAccessKeysResponse(
            success=True, keys=(serialize_key_info(key, backups.get(key.key_id)) for key in keys)
        )

    async def EndAccessKey(self, request: pb.EndAccessKeyRequest, caller: Caller) -> pb.EndAccessKeyResponse:
        count = await self._access_keys.end(caller.account_id, request.key_id, link_fate=_parse_link_fate(request))
        return pb.EndAccessKeyResponse(success=True, suspended_links=count)

    async def ResumeAccessKey(self, request: pb.ResumeAccessKeyRequest, caller: Caller) -> pb.ResumeAccessKeyResponse:
        key = await self._access_keys.resume(caller.account_id, request.key_id)
        return pb.ResumeAccessKeyResponse(success=True, info=serialize_key_info(key))

    async def GetDeviceRequest(
        self, request: pb.GetDeviceRequestRequest, _caller: Caller
    ) -> pb.GetDeviceRequestResponse:
        device_request = await self._devices.read(request.token)
        return pb.GetDeviceRequestResponse(
            success=True,
            name=device_request.name,
            peer=device_request.peer,
            asked_at=format_rfc3339(device_request.asked_at),
            is_same_peer=device_request.peer == CURRENT_PEER.get().host,
        )

    async def AllowDevice(self, request: pb.AllowDeviceRequest, caller: Caller) -> pb.AllowDeviceResponse:
        await self._devices.allow(caller, await self._devices.read(request.token))
        return pb.AllowDeviceResponse(success=True)


def parse_key_options(options: pb.AccessKeyOptions) -> AccessKeyOptions:
    """Validate the options for a new key and return them as `AccessKeyOptions`. Raises: InvalidField."""
    # Check the length first, because validating thousands of names would block the event loop.
    if len(options.folder) > paths.MAX_PATH_BYTES:
        raise InvalidField(field="folder", reason=f"must be at most {paths.MAX_PATH_BYTES} bytes long")
    folder = tuple(filter(None, options.folder.split("/")))
    for name in folder:
        paths.check_name(name, "folder")
    if options.read_only and options.for_backups:
        raise InvalidField(field="for_backups", reason="requires a key with write access")
    if options.read_only and options.can_link:
        raise InvalidField(field="can_link", reason="requires a key with write access")
    if options.for_device and (folder or options.read_only or options.for_backups or options.until or options.can_link):
        raise InvalidField(field="for_device", reason="can't be combined with other options")
    until_at = parse_timestamp_us(options.until, "until") if options.until else None
    return AccessKeyOptions(
        check_key_name(options.name),
        folder,
        options.read_only,
        until_at,
        options.for_backups,
        options.for_device,
        options.can_link,
    )


def _parse_link_fate(request: pb.EndAccessKeyRequest) -> LinkFate:
    if request.with_links and request.keep_links:
        raise InvalidField(field="keep_links", reason="can't be combined with with_links")
    if request.with_links:
        return LinkFate.DISABLE
    return LinkFate.KEEP if request.keep_links else LinkFate.SUSPEND


def _serialize_device_backup(backup: DeviceBackupStatus) -> pb.DeviceBackup:
    return pb.DeviceBackup(
        last_photo=backup.last_photo,
        last_photo_at=format_rfc3339(backup.last_photo_at),
        missing_files=len(backup.missing),
        missing_bytes=sum(file.size_bytes for file in backup.missing),
        missing=(
            pb.MissingFile(
                name=file.name,
                size_bytes=file.size_bytes,
                refused_at=format_rfc3339(file.refused_at),
                lacks_storage=file.lacks_storage,
            )
            for file in backup.missing[:MAX_MISSING_FILES_SHOWN]
        ),
    )


def serialize_key_info(key: ListedKey, backup: DeviceBackupStatus | None = None) -> pb.AccessKeyInfo:
    return pb.AccessKeyInfo(
        key_id=key.key_id,
        name=key.name,
        folder=key.folder,
        read_only=key.is_read_only,
        for_backups=key.is_for_backups,
        for_device=key.is_for_device,
        until=format_rfc3339(key.until_at),
        state=key.state,
        created_at=format_rfc3339(key.created_at),
        last_used_at=format_rfc3339(key.last_used_at),
        peer=key.peer,
        client=key.client,
        by_operator=key.is_by_operator,
        link_count=key.link_count,
        can_link=key.can_link,
        creator_email=key.creator_email,
        backup=_serialize_device_backup(backup) if backup else None,
    )
