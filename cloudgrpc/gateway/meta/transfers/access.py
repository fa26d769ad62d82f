"""Check that a transfer in progress is still allowed by its session, access key or link, and by its share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.errors import Missing, UploadEnded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import access_key_auth
from cloudgrpc.gateway.meta.accounts.accounts import Caller, refresh_caller
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.links import access_check, visits
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.gateway.meta.files.descriptions import File
    from cloudgrpc.gateway.meta.files.tree import Principal


def check_person(principal: Principal, *, is_upload: bool = False) -> Principal:
    """Check that a transfer's link, access key or session is still valid, and return the refreshed person.

    For a visitor using a link, `is_upload` says whether the link must allow uploads or downloads.

    Raises: SessionEnded, AccountDisabled, LinkEnded, and the same errors as `access_key_auth.find`.
    """
    if isinstance(principal, VisitorPrincipal):
        visits.check_still_open(principal, is_upload=is_upload)
    elif principal.key:
        return access_key_auth.find_by_id(principal.key.key_id)
    elif isinstance(principal, Caller):
        return refresh_caller(principal)
    return principal


def check_download(principal: Principal, file: File) -> None:
    """Check that the person can still read a file.

    An owner's download continues even if the file is moved to the trash.

    Raises: Missing, and the same errors as `check_person` and `access_check.authorise`.
    """
    current = check_person(principal)
    has_whole_drive = isinstance(current, Caller) and not tree.is_confined(current)
    if not (has_whole_drive and _get_owner_id(file.file_id) == current.account_id):
        tree.resolve_entry(current, file.file_id)
    if not access_check.is_owner(principal, file):
        access_check.authorise(principal, file)


def check_upload(principal: Principal, parent_id: str) -> None:
    """Check that the person can still write to the upload's target.

    Raises: UploadEnded, ReadOnlyShare, and the same errors as `check_person`.
    """
    principal = check_person(principal, is_upload=True)
    try:
        tree.resolve_entry(principal, parent_id).check_write_permission()
    except Missing as error:
        raise UploadEnded from error


@prepared.row(str)
def _get_owner_id(entry_id: str) -> ModelSelect[Entry]:
    return Entry.select(Entry.account).where(Entry.entry_id == entry_id)
