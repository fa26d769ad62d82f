"""Check that a transfer in progress is still allowed by its session, access key or link, and by its share."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import Missing, UploadEnded
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import key_holders
from cloudgrpc.meta.accounts.accounts import Caller, find_caller_again
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry
from cloudgrpc.meta.links import gate, visits
from cloudgrpc.meta.links.visits import Guest

if TYPE_CHECKING:
    from cloudgrpc.meta.files.descriptions import File
    from cloudgrpc.meta.files.tree import Person


def check_person(person: Person, *, is_upload: bool = False) -> Person:
    """Check that a transfer's link, access key or session is still valid, and return the refreshed person.

    For a visitor using a link, `is_upload` says whether the link must allow uploads or downloads.

    Raises: SessionEnded, AccountDisabled, LinkEnded, and the same errors as `key_holders.find`.
    """
    if isinstance(person, Guest):
        visits.check_still_open(person, is_upload=is_upload)
    elif person.key:
        return key_holders.find_by_id(person.key.key_id)
    elif isinstance(person, Caller):
        return find_caller_again(person)
    return person


def check_download(person: Person, file: File) -> None:
    """Check that the person can still read a file.

    An owner's download continues even if the file is moved to the trash.

    Raises: Missing, and the same errors as `check_person` and `gate.admit`.
    """
    current = check_person(person)
    has_whole_drive = isinstance(current, Caller) and not tree.is_confined(current)
    if not (has_whole_drive and _owner(file.file_id) == current.account_id):
        tree.reach(current, file.file_id)
    if not gate.is_owner(person, file):
        gate.admit(person, file)


def check_upload(person: Person, parent_id: str) -> None:
    """Check that the person can still write to the upload's target.

    Raises: UploadEnded, ReadOnlyShare, and the same errors as `check_person`.
    """
    person = check_person(person, is_upload=True)
    try:
        tree.reach(person, parent_id).check_writable()
    except Missing as error:
        raise UploadEnded from error


@prepared.row(str)
def _owner(entry_id: str) -> Any:
    return Entry.select(Entry.account).where(Entry.entry_id == entry_id)
