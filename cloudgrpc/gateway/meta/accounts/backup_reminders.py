"""Remind Android phone owners every month to run the web app's backup, which finds any missing photos.

Nextcloud's Android app can permanently skip a photo taken while it can't reach the server. If the server's address is
on a home network, this happens every day, and the gateway never finds out about those photos.
"""

from __future__ import annotations

from peewee import fn

from cloudgrpc.core.accounts.notifications import BackupCheckDue
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.webdav.phones import ANDROID, detect_phone
from cloudgrpc.gateway.meta.accounts import notifications
from cloudgrpc.gateway.meta.accounts.models import AccessKey, Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now
from cloudgrpc.gateway.meta.db import now

INTERVAL_US = 30 * DAY_US


def queue_due() -> None:
    """Queue the reminders that are due. Skip phones that have never sent a photo or are no longer in use."""
    now_us = now()
    since_at = fn.COALESCE(AccessKey.reminded_at, AccessKey.created_at)
    is_due = (since_at < confirmed_now() - INTERVAL_US) & (AccessKey.last_used_at > since_at)
    # Only a wrong clock could have written a timestamp this far in the future.
    is_in_future = AccessKey.reminded_at > now_us + INTERVAL_US
    is_active = Account.closes_at.is_null() & Account.disabled_at.is_null()
    keys = AccessKey.select(AccessKey, Account).join(Account)
    for key in list(keys.where(is_due | is_in_future, is_active, AccessKey.last_photo_at.is_null(False))):
        if detect_phone(key.client) == ANDROID:
            AccessKey.update(reminded_at=now_us).where(AccessKey.key_id == key.key_id).execute()
            notifications.add(key.account.email, BackupCheckDue(device=key.name))
