"""Abort the open uploads and release the WebDAV locks of users who have lost write access to the target.

Access can be lost in many ways: a share, link, key or account can be removed, or a folder can be moved. So this module
checks the current state rather than handling each cause.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from typing import TYPE_CHECKING

from peewee import SQL, ModelSelect

from cloudgrpc.core.webdav.locks import lock_path
from cloudgrpc.errors import CloudError, LinkEnded, Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.confirmed_time import confirmed_now, is_confirmed
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.links import visitor_uploads, visits
from cloudgrpc.gateway.meta.sharing.models import Share
from cloudgrpc.gateway.meta.transfers import uploads
from cloudgrpc.gateway.meta.transfers.models import Upload
from cloudgrpc.gateway.meta.webdav import locks
from cloudgrpc.gateway.meta.webdav.models import DavLock

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.uploads import UploadRequest


@dataclass(frozen=True)
class _ActivePrincipal:
    """An account that is neither closed nor disabled, as a `Principal`."""

    account_id: str
    email: str
    root_id: str
    key: None = None


def find_drives(after: str, limit: int) -> tuple[list[str], str]:
    """Return the drives that need `clean_up`, and the next page's `after` value ("" after the last page).

    This checks up to `limit` drives whose IDs sort after `after`, looking for uploads or locks whose holder has lost
    write access. Uploads that the owner started in a session are never checked.

    No drives are returned while the system time is unconfirmed, because a wrong clock can make shares, links and keys
    look expired.
    """
    owner_ids = {
        *_list_drives_with_uploads(after, limit),
        *_list_drives_with_locks(after, limit),
    }
    page = sorted(owner_ids)[:limit]
    if not page or now() > confirmed_now():
        return [], ""
    return [owner_id for owner_id in page if _find_lapsed_uploads(owner_id) or _find_lapsed_locks(owner_id)], page[
        -1
    ] if len(page) == limit else ""


def clean_up(owner_id: str) -> None:
    """Abort the uploads and release the locks in a drive whose holders have lost write access.

    This frees the quota that the uploads reserved.
    """
    # Check the clock here, because the last check may be a whole maintenance run old, and the owner is waiting.
    if not is_confirmed():
        return
    tree.lock([owner_id])
    for upload_id in _find_lapsed_uploads(owner_id):
        uploads.abort(upload_id)
    for token in _find_lapsed_locks(owner_id):
        locks.remove(token)


def raise_if_access_lost(request: UploadRequest) -> None:
    """Raise an error saying why an upload was aborted, if its link, key or share no longer allows writing."""
    principal = request.principal
    _find_uploader(principal.account_id, tree.get_key_id(principal), request.link_id)
    with suppress(Missing):
        tree.resolve_entry(principal, request.parent_id).check_write_permission()


def _find_lapsed_uploads(owner_id: str) -> list[str]:
    may_write = cache(_may_write)
    return [upload_id for upload_id, *access_ids in _list_guest_uploads(owner_id) if not may_write(*access_ids)]


def _may_write(actor_id: str, key_id: str, link_id: str, parent_id: str) -> bool:
    try:
        principal = _find_uploader(actor_id, key_id, link_id)
    except CloudError:
        return False
    return principal is not None and _find_writable_path(principal, parent_id) is not None


def _find_uploader(actor_id: str, key_id: str, link_id: str) -> Principal | None:
    """Return the uploader's current state, or None if their account is closed or disabled.

    Raise an error if their link or access key is no longer valid, or if the link no longer accepts uploads.
    """
    if link_id:
        link = visits.find_by_id(link_id)
        if not link.terms.may_upload:
            raise LinkEnded
        return visitor_uploads.get_uploader(link.guest)
    return access_key_auth.find_by_id(key_id) if key_id else _find_active_account(actor_id)


def _find_lapsed_locks(owner_id: str) -> list[str]:
    """Return the tokens of other users' locks in a drive that are outside every share they can still edit."""

    @cache
    def list_shared_paths(holder_id: str) -> tuple[str, ...]:
        visitor = _find_active_account(holder_id)
        if visitor is None:
            return ()
        shared = _list_shared_entry_ids(owner_id, visitor.email)
        return tuple(path for entry_id in shared if (path := _find_writable_path(visitor, entry_id)))

    lock_rows = _list_guest_locks(owner_id)
    return [token for token, holder_id, path in lock_rows if not path.startswith(list_shared_paths(holder_id))]


def _find_writable_path(principal: Principal, entry_id: str) -> str | None:
    try:
        return lock_path(tree.resolve_entry(principal, entry_id).check_write_permission().owner_names)
    except CloudError:
        return None


_IS_GUEST_UPLOAD = (Upload.state == SQL("'open'")) & (
    (Upload.actor_id != Upload.account) | (Upload.key_id != "") | (Upload.link_id != "")
)
_IS_GUEST_LOCK = DavLock.holder_id != DavLock.account


@prepared.rows(str)
def _list_drives_with_uploads(after: str, limit: int) -> ModelSelect[Upload]:
    query = Upload.select(Upload.account).distinct()
    return query.where(_IS_GUEST_UPLOAD & (Upload.account > after)).order_by(Upload.account).limit(limit)


@prepared.rows(str)
def _list_drives_with_locks(after: str, limit: int) -> ModelSelect[DavLock]:
    query = DavLock.select(DavLock.account).distinct()
    return query.where(_IS_GUEST_LOCK & (DavLock.account > after)).order_by(DavLock.account).limit(limit)


@prepared.rows(tuple[str, str, str, str, str])
def _list_guest_uploads(owner_id: str) -> ModelSelect[Upload]:
    query = Upload.select(Upload.upload_id, Upload.actor_id, Upload.key_id, Upload.link_id, Upload.parent_id)
    return query.where(_IS_GUEST_UPLOAD & (Upload.account == owner_id))


@prepared.rows(tuple[str, str, str])
def _list_guest_locks(owner_id: str) -> ModelSelect[DavLock]:
    query = DavLock.select(DavLock.token, DavLock.holder_id, DavLock.path)
    return query.where(_IS_GUEST_LOCK & (DavLock.account == owner_id))


@prepared.rows(str)
def _list_shared_entry_ids(owner_id: str, email: str) -> ModelSelect[Share]:
    return Share.select(Share.entry).where((Share.account == owner_id) & (Share.email == email))


@prepared.row(_ActivePrincipal)
def _find_active_account(account_id: str) -> ModelSelect[Account]:
    query = Account.select(Account.account_id, Account.email, Account.root_id)
    return query.where((Account.account_id == account_id) & Account.closes_at.is_null() & Account.disabled_at.is_null())
