"""Find out whether a user syncs a computer, so that only those who do get advice about local copies."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.webdav.phones import detect_phone
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account

if TYPE_CHECKING:
    from peewee import ModelSelect

# The desktop app's name in its User-Agent. It identifies an app that was given an ordinary access key.
DESKTOP_APP_MARKER = "mirall/"


def has_any(email: str) -> bool:
    return any(
        (is_for_device and not detect_phone(client)) or DESKTOP_APP_MARKER in client
        for is_for_device, client in _list_used_keys(email)
    )


@prepared.rows(tuple[bool, str])
def _list_used_keys(email: str) -> ModelSelect[AccessKey]:
    query = AccessKey.select(AccessKey.is_for_device, AccessKey.client).join(Account)
    return query.where(Account.email == email, AccessKey.last_used_at.is_null(False))
