"""Keep what each device has stored and was refused, and tell the owner once when its backup is in danger."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from peewee import Case, fn

from cloudgrpc import errors
from cloudgrpc.core.accounts import notices as kinds
from cloudgrpc.core.accounts.quota import FULL_PART
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.files.paths import without_controls
from cloudgrpc.core.photos.media import kind_of
from cloudgrpc.core.units import Size
from cloudgrpc.core.webdav.phones import phone_of
from cloudgrpc.meta import prepared
from cloudgrpc.meta.accounts import notices, quota
from cloudgrpc.meta.accounts.models import AccessKey, Account, MissingFile
from cloudgrpc.meta.clock.confirmed import confirmed_now
from cloudgrpc.meta.db import now, rows
from cloudgrpc.meta.files import tree
from cloudgrpc.meta.files.models import Entry

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.meta.files.tree import Person

# of one account, of one name, of one file
MAX_MISSING = 2000
NAME_LETTERS = 255
MAX_BYTES = 1 << 40
# a phone that has stored fewer was not backing up
SILENT_US = 14 * DAY_US
USUAL_PHOTOS = 10
GIVEN_UP_US = 30 * DAY_US  # a device that is used this long without a new try no longer has the file
# The refusals that waiting does not end.
_OF_STORAGE = (errors.QuotaExceeded, errors.TooManyEntries, errors.TooManyVersions)
REFUSALS = (
    *_OF_STORAGE,
    errors.InvalidField,
    errors.TooDeep,
    errors.PathTooLong,
    errors.NameTaken,
    errors.ReadOnlyShare,
)


@dataclass(frozen=True)
class Backup:
    """The last photo of a device, and its missing files, the last refused first."""

    last_photo: str
    last_photo_at: int | None
    missing: Sequence[Missing]


@dataclass(frozen=True)
class Missing:
    key_id: str
    name: str
    size_bytes: int
    refused_at: int
    lacks_storage: bool


@dataclass(slots=True)
class StoredFile:
    """A file whose upload is being committed.

    Attributes:
        account_id: The sender's account, which need not own the drive.
        device_key_id: The access key of the device that sent the file, or "" if no device sent it.
        was_missing: One of the sender's devices was refused a file of this name earlier.
    """

    account_id: str
    device_key_id: str
    name: str
    mime_type: str
    was_missing: bool


def backups(account_id: str) -> dict[str, Backup]:
    """Return the state of the account's devices, by the IDs of their keys."""
    missing = _missing(account_id)
    keys = AccessKey.select().where(AccessKey.account == account_id, AccessKey.is_for_device)
    return {
        key.key_id: Backup(key.last_photo, key.last_photo_at, [one for one in missing if one.key_id == key.key_id])
        for key in keys
    }


def note_stored(files: Sequence[StoredFile], moment: int) -> None:
    """Record committed uploads. Most of those that no device has sent cost no statement."""
    photos = defaultdict[str, list[str]](list)
    for file in files:
        if file.was_missing:
            MissingFile.delete().where(MissingFile.account == file.account_id, MissingFile.name == file.name).execute()
        if file.device_key_id and kind_of(file.name, file.mime_type) in {"picture", "video"}:
            photos[file.device_key_id].append(file.name)
    for key_id, names in sorted(photos.items()):
        _note_photos(key_id, names[-1], len(names), moment)


def note_refused(person: Person, name: str, error: errors.CloudError) -> None:
    """Record that a device's file is missing. Tell the owner, unless another one is missing for the same reason."""
    tree.lock([person.account_id])
    if (key := AccessKey.get_or_none(AccessKey.key_id == tree.key_id_of(person))) is None:
        return
    name = without_controls(name[:NAME_LETTERS])
    its = MissingFile.select().where(MissingFile.key == key.key_id)
    earlier = its.where(MissingFile.name == name).first()
    notice: kinds.Notice = kinds.FileRefused(device=key.name, name=name)
    size_bytes = 0
    quota_bytes = None
    if isinstance(error, _OF_STORAGE) and not error.owner:
        size_bytes = min(MAX_BYTES, _size_of(error))
        added_bytes = size_bytes - (earlier.size_bytes if earlier else 0)
        notice = _lack(person.account_id, added_bytes, key.name, name)
        quota_bytes = notice.quota_bytes
    is_told = its.where(MissingFile.kind == notice.code, MissingFile.quota_bytes == quota_bytes).exists()
    if earlier:
        earlier.delete_instance()
    elif (all_missing := MissingFile.select().where(MissingFile.account == person.account_id)).count() >= MAX_MISSING:
        if is_told:
            return
        all_missing.order_by(MissingFile.refused_at).get().delete_instance()
    facts = {"size_bytes": size_bytes, "kind": notice.code, "quota_bytes": quota_bytes}
    MissingFile.create(account=person.account_id, key=key.key_id, name=name, refused_at=now(), **facts)
    if not is_told:
        notices.add(person.email, notice)
        if quota_bytes is not None:  # that it is nearly full would be no news
            Account.update(warned_quota_bytes=quota_bytes).where(Account.account_id == person.account_id).execute()


def to_check() -> list[str]:
    """Return the accounts for which `check` may have something to do. This reads all accounts and keys."""
    found = rows(_with_root().where(_is_newly_full() | _has_recovered()))
    found += rows(AccessKey.select(AccessKey.account).where(_is_silent()))
    found += rows(MissingFile.select(MissingFile.account).where(_is_given_up()).distinct())
    return sorted({account_id for (account_id,) in found})


def check(account_id: str) -> None:
    """Tell the owner of a drive that has become nearly full, and of phones that have become silent."""
    tree.lock([account_id])
    its = Account.account_id == account_id
    if (account := Account.get_or_none(its)) is None:
        return
    MissingFile.delete().where(MissingFile.account == account_id, _is_given_up()).execute()
    if _with_root().where(its, _is_newly_full()).exists():
        notices.add(account.email, _lack(account_id))
        Account.update(warned_quota_bytes=Account.quota_bytes).where(its).execute()
    elif _with_root().where(its, _has_recovered()).exists():
        Account.update(warned_quota_bytes=None).where(its).execute()
    for key in list(AccessKey.select().where(AccessKey.account == account_id, _is_silent())):
        AccessKey.update(photo_count=0).where(AccessKey.key_id == key.key_id).execute()
        if phone_of(key.client) and account.closes_at is None and account.disabled_at is None:
            notices.add(account.email, kinds.PhoneSilent(device=key.name, last_at=key.last_photo_at or 0))


def _lack(account_id: str, waiting_bytes: int = 0, device: str = "", name: str = "") -> kinds.NearlyFull:
    """Return the notice with the one step that helps."""
    lack = quota.shortage(account_id, waiting_bytes)
    facts: dict[str, Any] = {
        "used_bytes": lack.kept_bytes,
        "quota_bytes": lack.quota_bytes,
        "device": device,
        "name": name,
    }
    if lack.is_freeing_enough:
        return (kinds.DeviceRefusedForPast if device else kinds.NearlyFullOfPast)(past_bytes=lack.past_bytes, **facts)
    return (kinds.DeviceRefused if device else kinds.NearlyFull)(needed_bytes=lack.needed_bytes, **facts)


def _size_of(error: errors.CloudError) -> int:
    """Return the least size that a refused file can have."""
    if not isinstance(error, errors.QuotaExceeded):
        return 0
    if isinstance(error.needed, Size):
        return error.needed.size_bytes
    return int(error.left.facts["size_bytes"]) + 1


def _with_root() -> Any:
    query = Account.select(Account.account_id).join(Entry, on=(Entry.entry_id == Account.root_id))
    return query.where(Account.closes_at.is_null(), Account.disabled_at.is_null())


def _kept() -> Any:
    return Case(None, [(Account.auto_free, Entry.total_bytes)], Account.used_bytes)


def _is_newly_full() -> Any:
    is_full = (_kept() > 0) & (_kept() >= Account.quota_bytes - Account.quota_bytes / FULL_PART)
    return is_full & (fn.COALESCE(Account.warned_quota_bytes, -1) != Account.quota_bytes)


def _has_recovered() -> Any:
    """Ask for twice the free storage, or a drive at the mark would cause a mail each day."""
    return Account.warned_quota_bytes.is_null(False) & (
        _kept() < Account.quota_bytes - Account.quota_bytes / FULL_PART * 2
    )


def _is_silent() -> Any:
    """A phone that is refused is not silent, and its owner has been told."""
    since_at = confirmed_now() - SILENT_US
    tries = MissingFile.select().where(MissingFile.key == AccessKey.key_id, MissingFile.refused_at >= since_at)
    return (AccessKey.photo_count >= USUAL_PHOTOS) & (AccessKey.last_photo_at < since_at) & ~fn.EXISTS(tries)


def _is_given_up() -> Any:
    used_at = AccessKey.select(AccessKey.last_used_at).where(AccessKey.key_id == MissingFile.key)
    return MissingFile.refused_at + GIVEN_UP_US < used_at


@prepared.rows(Missing)
def _missing(account_id: str) -> Any:
    lacks_storage = MissingFile.quota_bytes.is_null(False).alias("lacks_storage")
    columns = MissingFile.key.alias("key_id"), MissingFile.name, MissingFile.size_bytes, MissingFile.refused_at
    query = MissingFile.select(*columns, lacks_storage).where(MissingFile.account == account_id)
    return query.order_by(MissingFile.refused_at.desc())


@prepared.change
def _note_photos(key_id: str, name: str, count: int, moment: int) -> Any:
    query = AccessKey.update(last_photo=name, last_photo_at=moment, photo_count=AccessKey.photo_count + count)
    return query.where(AccessKey.key_id == key_id)
