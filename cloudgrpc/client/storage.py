"""Query an account's storage quota and usage."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.session import Session


def get_storage_info(session: Session) -> pb.StorageInfoResponse:
    return session.call(session.gateway.storage.GetStorageInfo, pb.StorageInfoRequest(session_token=session.token))


def get_storage_usage(session: Session) -> pb.StorageUsageResponse:
    return session.call(session.gateway.storage.GetStorageUsage, pb.StorageUsageRequest(session_token=session.token))


def set_auto_free(session: Session, *, is_on: bool) -> None:
    request = pb.SetAutoFreeRequest(session_token=session.token, enabled=is_on)
    session.call(session.gateway.storage.SetAutoFree, request)
