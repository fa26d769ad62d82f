"""Track each drive's storage use and item counts. No other module writes an account's counters.

The rules are in `core.accounts.quota` and `core.accounts.item_limits`. The caller must have locked the drive.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from peewee import ColumnBase, ModelSelect, ModelUpdate, fn

from cloudgrpc.core.accounts import backup_allowance as allowance_rules
from cloudgrpc.core.accounts import item_limits
from cloudgrpc.core.accounts.item_limits import ItemCounts, ItemLimit
from cloudgrpc.core.accounts.quota import QuotaBalance, QuotaShortage, compute_credit
from cloudgrpc.core.units import SizeFact, format_day
from cloudgrpc.errors import (
    CloudError,
    Missing,
    PropertiesFull,
    QuotaExceeded,
    TooManyEntries,
    TooManyUploads,
    TooManyVersions,
)
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import backup_allowance
from cloudgrpc.gateway.meta.accounts.models import Account, MissingFile
from cloudgrpc.gateway.meta.db import rows
from cloudgrpc.gateway.meta.files import damage, holds, item_counts, trash_and_versions, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.payments.models import Plan
from cloudgrpc.gateway.meta.transfers import reservations
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.gateway.meta.files.tree import Principal

# The maximum number of uploads that one claim aborts, to keep its transaction short. Retrying the upload aborts the
# next batch.
MAX_ABORTED_UPLOADS = 200


@dataclass(frozen=True)
class QuotaClaim:
    """The quota that an upload needs. `name` is the file name to use in error messages."""

    owner_id: str
    name: str
    size_bytes: int
    credit_bytes: int
    # Only the owner can overdraw the quota, or see how much space the trash and previous versions use.
    is_by_owner: bool
    has_credit_ended: bool = False
    # The file that is getting a new version.
    file_id: str | None = None
    # Whether to grant the claim even if it doesn't fit, without deleting or aborting anything to make room.
    ignores_quota: bool = False
    # The access key that makes the change, if any.
    key: KeyScope | None = None

    @property
    def may_use_allowance(self) -> bool:
        """Whether this is a small file from the owner's backup key. See `core.accounts.backup_allowance`."""
        is_by_backup_key = self.is_by_owner and self.key is not None and self.key.is_for_backups
        return is_by_backup_key and self.size_bytes <= allowance_rules.MAX_FILE_BYTES


@dataclass(frozen=True)
class ItemAddition:
    """The items that a change adds to a drive. `replaces_version` means that its new version displaces an old one."""

    owner_id: str
    items: ItemCounts
    replaces_version: bool = False
    # The account making the change, if known.
    actor_id: str = ""
    # Other people's unfinished uploads don't count towards the owner's upload limit.
    is_by_owner: bool = False
    # See `QuotaClaim`.
    may_use_allowance: bool = False


def get_balance(owner_id: str) -> QuotaBalance:
    """Return the account's balance. Raises: Missing."""
    balance = _read_balance(owner_id)
    if balance is None:
        raise Missing(what=f"Account {owner_id}")
    return balance


def get_shortage(owner_id: str, waiting_bytes: int = 0) -> QuotaShortage:
    """Return the drive's storage shortfall for its devices' rejected uploads, plus `waiting_bytes` more."""
    return _calculate_shortage(owner_id, get_balance(owner_id), waiting_bytes, waiting_name="")


def calculate_credit(owner_id: str, file_id: str, size_bytes: int, freed_bytes: int) -> int:
    """Return the credit for a new version that will displace `freed_bytes` of the file's old versions.

    The credit is the part of the new version's size that is covered by deleting those old versions.
    """
    # Other open uploads to this file may already be counting on the same old versions.
    promised_bytes = _get_promised_credit(owner_id, file_id) if freed_bytes else 0
    return compute_credit(size_bytes, freed_bytes, promised_bytes)


def check_credit(claim: QuotaClaim, freed_bytes: int) -> bool:
    """Recheck the quota if a commit frees less than its credit. Return whether the commit overdraws it.

    An upload's credit is the size of the old versions that its commit was expected to displace. `freed_bytes` is the
    size that the commit actually displaces. Overdrawing means exceeding the quota until older data is deleted to make
    up for it.

    Raises: QuotaExceeded.
    """
    if freed_bytes >= claim.credit_bytes:
        return False
    balance = get_balance(claim.owner_id)
    # A credit that has ended, for example because the file lost a version, no longer counts as free space.
    active_credit_bytes = 0 if claim.has_credit_ended else claim.credit_bytes
    if balance.can_commit(active_credit_bytes, freed_bytes):
        return False
    # The upload's size is already reserved, so it adds nothing to the balance.
    if not _can_overdraw(balance, claim, size_bytes=0, credit_bytes=claim.credit_bytes):
        raise _build_claim_error(balance, claim, claim.credit_bytes - freed_bytes)
    _record_overdraft(claim.owner_id, balance)
    return True


@prepared.change
def cancel_credits(owner_id: str, file_id: str) -> ModelUpdate:
    """Cancel the credits of open uploads to a file that is losing a version.

    A credit is the space that an upload expects to free by displacing old versions of the file in its `entry_id`.
    """
    query = Upload.update(entry_id=None)
    return query.where((Upload.account == owner_id) & (Upload.state == "open"), Upload.entry_id == file_id)


def cancel_purged_credits(owner_id: str) -> None:
    """Stop open uploads from counting on space freed by replacing files that have been permanently deleted."""
    for file_id in _list_credited_file_ids(owner_id):
        if not tree.is_retained(file_id):
            cancel_credits(owner_id, file_id)


def reserve(claims: Sequence[QuotaClaim]) -> list[QuotaClaim | CloudError]:
    """Reserve quota for each claim that still fits, in order. Return the granted claim or an error for each.

    A claim's credit is the size of the previous versions that its commit will push out. If the owner's claim doesn't
    fit, other people's unsent uploads are aborted first to make room. A claim that still doesn't fit may overdraw the
    quota, provided that older data can be deleted when it commits. In that case, it's granted with the shortfall as its
    credit, and with `has_credit_ended` set, which means that it must still find that space when it commits. As a
    last resort, a backup key's small file is granted from the allowance, and its commit must call `settle_allowance`.
    """
    before = {owner_id: get_balance(owner_id) for owner_id in {claim.owner_id for claim in claims}}
    after = dict(before)
    outcomes = list[QuotaClaim | CloudError]()
    for claim in claims:
        balance = after[claim.owner_id] = _abort_blocking_uploads(after[claim.owner_id], claim)
        if claim.ignores_quota or balance.can_reserve(claim.size_bytes, claim.credit_bytes):
            after[claim.owner_id] = balance.with_reservation(claim.size_bytes, claim.credit_bytes)
            outcomes.append(claim)
        elif _can_overdraw(balance, claim, claim.size_bytes):
            after[claim.owner_id], uncovered_bytes = balance.with_overdraft(claim.size_bytes)
            outcomes.append(replace(claim, credit_bytes=uncovered_bytes, has_credit_ended=True))
        elif _fits_allowance(claim, outcomes):
            # Otherwise the drive would look as if its quota had been lowered, which suspends `auto_free`.
            _record_overdraft(claim.owner_id, balance)
            after[claim.owner_id] = balance.with_reservation(claim.size_bytes, credit_bytes=0)
            outcomes.append(replace(claim, credit_bytes=0))
        else:
            outcomes.append(_build_claim_error(balance, claim, claim.size_bytes - claim.credit_bytes))
    for owner_id, balance in after.items():
        _adjust_usage(owner_id, reserved_bytes=balance.reserved_bytes - before[owner_id].reserved_bytes)
    return outcomes


def commit_reservation(owner_id: str, size_bytes: int) -> None:
    """Move the bytes of committed uploads from reserved to used storage."""
    _adjust_usage(owner_id, used_bytes=size_bytes, reserved_bytes=-size_bytes)


def settle_allowance(owner_id: str, version_ids: Sequence[str]) -> None:
    """Count a backup key's new small versions against the allowance, or reset it if the drive is within its quota."""
    if get_balance(owner_id).left_bytes < 0:
        backup_allowance.record(owner_id, version_ids)
    else:
        backup_allowance.reset(owner_id)


def unreserve(owner_id: str, size_bytes: int) -> None:
    """Release an aborted upload's reservation."""
    _adjust_usage(owner_id, reserved_bytes=-size_bytes)


def charge(
    principal: Principal,
    owner_id: str,
    name: str,
    size_bytes: int,
    freed_bytes: int = 0,
    *,
    file_id: str | None = None,
    may_overdraw: bool = True,
) -> bool:
    """Add `size_bytes` to the used storage, and return whether this overdraws the quota.

    `freed_bytes` is how much the same transaction will release. `name` is the file name for error messages.

    Overdrawing means exceeding the quota until older data is deleted. To delete it, the transaction must then call
    `auto_free.repay_overdraft`, and also `auto_free.free_file_versions` if a new version of `file_id` causes an
    overdraft.

    Raises: QuotaExceeded.
    """
    claim = QuotaClaim(
        owner_id,
        name,
        size_bytes,
        credit_bytes=freed_bytes,
        is_by_owner=principal.account_id == owner_id,
        file_id=file_id,
        key=principal.key,
    )
    before = get_balance(owner_id)
    balance = before if before.fits(size_bytes - freed_bytes) else _abort_blocking_uploads(before, claim)
    # Release the reservations of any uploads that were just aborted.
    unreserve(owner_id, before.reserved_bytes - balance.reserved_bytes)
    is_overdrawn = not balance.fits(size_bytes - freed_bytes)
    if is_overdrawn:
        if not (may_overdraw and _can_overdraw(balance, claim, size_bytes)):
            raise _build_claim_error(balance, claim, size_bytes - freed_bytes)
        _record_overdraft(owner_id, balance)
    _adjust_usage(owner_id, used_bytes=size_bytes)
    return is_overdrawn


def overdraw(owner_id: str, size_bytes: int) -> None:
    """Add to the used storage without a check, for one step of a copy whose total has already been granted."""
    _record_overdraft(owner_id, get_balance(owner_id))
    _adjust_usage(owner_id, used_bytes=size_bytes)


def end_overdraft(owner_id: str) -> None:
    """Record that `auto_free` has nothing left to repay."""
    prepared.update_row(Account.account_id, owner_id, overdrawn_quota_bytes=None)


def _record_overdraft(owner_id: str, balance: QuotaBalance) -> None:
    if balance.may_auto_free and not balance.is_repaying:
        prepared.update_row(Account.account_id, owner_id, overdrawn_quota_bytes=balance.quota_bytes)


def has_storage_for(owner_id: str, size_bytes: int) -> bool:
    """Return whether the owner could add `size_bytes`, counting the storage that `auto_free` would free."""
    balance = get_balance(owner_id)
    claim = QuotaClaim(owner_id, name="", size_bytes=size_bytes, credit_bytes=0, is_by_owner=True)
    return balance.fits(size_bytes) or _can_overdraw(balance, claim, size_bytes)


def release(owner_id: str, size_bytes: int) -> None:
    """Subtract from the used storage. A negative size adds to it without checking the quota."""
    _adjust_usage(owner_id, used_bytes=-size_bytes)


def clear(owner_id: str) -> None:
    """Release all the storage used by an account that is being removed."""
    release(owner_id, get_balance(owner_id).used_bytes)
    _, counts = _get_quota_and_items(owner_id)
    adjust_item_counts(owner_id, -counts)


def build_exceeded_error(principal: Principal, owner_id: str, name: str, needed: str, left_bytes: int) -> QuotaExceeded:
    """Return the error for content of unknown size that has grown beyond `left_bytes`."""
    min_size_bytes = left_bytes + 1
    is_by_owner = principal.account_id == owner_id
    claim = QuotaClaim(owner_id, name, min_size_bytes, credit_bytes=0, is_by_owner=is_by_owner, key=principal.key)
    return _build_quota_error(claim, needed, left_bytes, get_balance(owner_id))


def check_item_limits(additions: Sequence[ItemAddition]) -> list[CloudError | None]:
    """Check each addition against the item limits, in order. Return None for each that fits, or its error."""
    drives = {owner_id: _get_quota_and_items(owner_id) for owner_id in {addition.owner_id for addition in additions}}
    errors = list[CloudError | None]()
    for addition in additions:
        quota_bytes, counts = drives[addition.owner_id]
        exceeded_limit = item_limits.find_exceeded_limit(
            counts, addition.items, quota_bytes, replaces_version=addition.replaces_version
        )
        # Check again without other people's unfinished uploads, which don't count against the owner.
        if exceeded_limit and addition.is_by_owner:
            owner_counts = replace(counts, uploads=counts.uploads - reservations.count_by_others(addition.owner_id))
            exceeded_limit = item_limits.find_exceeded_limit(
                owner_counts, addition.items, quota_bytes, replaces_version=addition.replaces_version
            )
        # The item limits shrink with the quota when a plan expires. The allowance has its own limit on files.
        if exceeded_limit and addition.may_use_allowance and get_balance(addition.owner_id).left_bytes < 0:
            only_uploads = ItemCounts(uploads=addition.items.uploads)
            exceeded_limit = item_limits.find_exceeded_limit(counts, only_uploads, quota_bytes)
        if exceeded_limit:
            errors.append(
                _build_item_limit_error(*exceeded_limit, get_owner_for_error(addition.owner_id, addition.actor_id))
            )
        else:
            drives[addition.owner_id] = quota_bytes, counts + addition.items
            errors.append(None)
    return errors


def add_items(owner_id: str, added: ItemCounts, *, replaces_version: bool = False, actor_id: str = "") -> None:
    """Check the item limits for a single change, and update the counters.

    `replaces_version` means that a new version displaces an old one. `actor_id` is the account making the change.

    Raises: TooManyEntries, TooManyVersions, PropertiesFull.
    """
    (error,) = check_item_limits([ItemAddition(owner_id, added, replaces_version, actor_id)])
    if error:
        raise error
    adjust_item_counts(owner_id, added)


def adjust_item_counts(owner_id: str, change: ItemCounts) -> None:
    """Update the item counters for items that passed the limit check, or were removed (negative numbers).

    Uploads don't have a counter.
    """
    if change != item_limits.NO_ITEMS:
        _add_item_counts(owner_id, change.entries, change.versions, change.property_bytes)


def recount_items() -> None:
    """Recalculate the item counters of all accounts, after a migration or after restoring an older backup."""
    account_ids = [account_id for (account_id,) in rows(Account.select(Account.account_id))]
    Account.update(entry_count=0, version_count=0, property_bytes=0).execute()
    for account_id, counts in item_counts.count_drives(account_ids).items():
        adjust_item_counts(account_id, counts)


def get_item_limit(owner_id: str, limit: ItemLimit) -> int:
    """Return the value of an item limit that has no counter, based on this account's quota."""
    quota_bytes, _ = _get_quota_and_items(owner_id)
    return limit.for_quota(quota_bytes)


def get_owner_for_error(owner_id: str, actor_id: str) -> str | None:
    """Return the owner's email address, so that an error can tell a member whose limit was reached.

    Return None if the actor is the owner or is unknown.
    """
    return None if actor_id in {"", owner_id} else str(Account.get_by_id(owner_id).email)


def _get_quota_and_items(owner_id: str) -> tuple[int, ItemCounts]:
    """Return the account's quota and item counts. Raises: Missing."""
    row = _read_item_counts(owner_id)
    if row is None:
        raise Missing(what=f"Account {owner_id}")
    quota_bytes, entries, versions, property_bytes, uploads = row
    return quota_bytes, ItemCounts(entries=entries, versions=versions, property_bytes=property_bytes, uploads=uploads)


def _build_item_limit_error(field: str, limit: int, owner: str | None) -> CloudError:
    """Build the error for the `ItemCounts` field that is over its limit. `owner` is the email address to show."""
    if field == "property_bytes":
        return PropertiesFull(most=SizeFact(size_bytes=limit), owner=owner)
    if field == "entries":
        return TooManyEntries(most=limit, owner=owner)
    if field == "versions":
        return TooManyVersions(most=limit, owner=owner)
    return TooManyUploads(most=limit, owner=owner)


def _abort_blocking_uploads(balance: QuotaBalance, claim: QuotaClaim) -> QuotaBalance:
    """Abort other people's uploads if their unsent bytes are what keeps the owner's claim from fitting.

    Return the balance without these uploads. The caller must write its `reserved_bytes` to the account.
    """
    if claim.ignores_quota or not claim.is_by_owner or balance.can_reserve(claim.size_bytes, claim.credit_bytes):
        return balance
    unsent = reservations.list_reclaimable(claim.owner_id)
    if not unsent:
        return balance
    # Don't abort anything if the claim would fail even with all the unsent bytes released.
    unsent_bytes = sum(reservation.unsent_bytes for reservation in unsent)
    best_case = balance.with_reservation(-unsent_bytes, credit_bytes=0)
    fits = best_case.can_reserve(claim.size_bytes, claim.credit_bytes)
    if not fits and not _can_overdraw(best_case, claim, claim.size_bytes):
        return balance
    for reservation in unsent[:MAX_ABORTED_UPLOADS]:
        if upload := reservations.abort(reservation.upload_id):
            # `entry_id` is only set while the upload has a credit: space it expects to free from that file's versions.
            balance = balance.after_release(
                upload.size_bytes, upload.credit_bytes, has_credit_ended=not upload.entry_id
            )
        if balance.can_reserve(claim.size_bytes, claim.credit_bytes):
            break
    return balance


def _fits_allowance(claim: QuotaClaim, earlier: Sequence[QuotaClaim | CloudError]) -> bool:
    """Return whether a claim may use the allowance. `earlier` has the outcomes of the claims before it in its batch."""
    if not claim.may_use_allowance:
        return False
    granted_bytes = sum(
        allowance_rules.count_bytes(other.size_bytes)
        for other in earlier
        if isinstance(other, QuotaClaim) and other.owner_id == claim.owner_id and other.may_use_allowance
    )
    return allowance_rules.fits(claim.size_bytes, backup_allowance.sum_taken_bytes(claim.owner_id) + granted_bytes)


def _can_overdraw(balance: QuotaBalance, claim: QuotaClaim, size_bytes: int, credit_bytes: int = 0) -> bool:
    """Return whether a claim can exceed the quota because older data can be deleted to make up for it.

    That data is the file's previous versions and, with `auto_free`, also the version being replaced, the trash and all
    previous versions. Only the owner can trigger this deletion. `size_bytes` isn't included in the balance yet.
    `credit_bytes` is already included, and is the space that this claim expected to free by displacing old versions.
    """
    if not claim.is_by_owner:
        return False
    replaceable = _find_replaceable(balance, claim)
    # All open uploads together must fit in the quota. Otherwise uploads to a single file could pile up.
    open_uploads_fit = balance.reserved_bytes + size_bytes <= balance.quota_bytes
    freed_bytes = replaceable.total_bytes + (claim.size_bytes if _may_be_repair(claim, replaceable.protected_id) else 0)
    if open_uploads_fit and balance.can_replace(size_bytes + credit_bytes, freed_bytes):
        return True
    # The version being replaced can be deleted too, but `can_free` doesn't count it because it's still current.
    return balance.may_auto_free and trash_and_versions.can_free(
        claim.owner_id, balance.compute_shortfall_bytes(size_bytes) - replaceable.newest_bytes
    )


def _may_be_repair(claim: QuotaClaim, protected_id: str | None) -> bool:
    """Return whether an upload could be the content of the unreadable version that it replaces.

    A repair adds no version, so it needs no room. If the content differs, both versions stay, even over the quota.
    """
    if protected_id is None or not damage.is_version_unreachable(protected_id):
        return False
    return bool(Version.get_by_id(protected_id).size_bytes == claim.size_bytes)


def _find_replaceable(balance: QuotaBalance, claim: QuotaClaim) -> trash_and_versions.ReplaceableVersions:
    return trash_and_versions.find_replaceable(claim.file_id, is_replaced=False, may_auto_free=balance.may_auto_free)


def _build_claim_error(balance: QuotaBalance, claim: QuotaClaim, needed_bytes: int) -> QuotaExceeded:
    needed = SizeFact(size_bytes=needed_bytes)
    return _build_quota_error(claim, needed, balance.left_bytes, balance)


def _calculate_shortage(owner_id: str, balance: QuotaBalance, waiting_bytes: int, waiting_name: str) -> QuotaShortage:
    """Return the figures needed to calculate a drive's storage shortfall.

    `waiting_bytes` is added to the total size of the devices' rejected uploads. A rejected file named `waiting_name` is
    excluded so that it isn't counted twice. `past_bytes` covers the trash and previous versions.
    """
    live_bytes, rejected_bytes = _read_live_and_rejected_bytes(owner_id, waiting_name) or (0, 0)
    history_bytes = max(0, balance.used_bytes - live_bytes)
    past_bytes = history_bytes if replace(balance, auto_free=True).may_auto_free else 0
    # With the `auto_free` setting, these are deleted automatically when an upload needs the space.
    freeable_bytes = past_bytes if balance.auto_free else 0
    kept_bytes = balance.used_bytes + balance.reserved_bytes - freeable_bytes
    return QuotaShortage(
        balance.quota_bytes,
        kept_bytes,
        waiting_bytes + rejected_bytes,
        past_bytes=past_bytes - freeable_bytes,
        deletable_bytes=history_bytes - freeable_bytes,
    )


def _build_quota_error(
    claim: QuotaClaim, needed: SizeFact | str, left_bytes: int, balance: QuotaBalance
) -> QuotaExceeded:
    """Build the error for a claim that exceeds the quota.

    The owner is told what is using their storage, when their plan expired, and how much more quota would be `enough`.
    They are also told about any hold (see `files.holds`), which preserves previous versions and the trash for a rewind
    instead of deleting them to free space. Other users are told whose storage is full, but not what is using it. Link
    visitors get LinkFull instead.
    """
    left = SizeFact(size_bytes=max(0, left_bytes))
    quota = SizeFact(size_bytes=balance.quota_bytes)
    name = claim.name
    owner_id = claim.owner_id
    if not claim.is_by_owner:
        return QuotaExceeded(name=name, needed=needed, left=left, quota=quota, owner=Account.get_by_id(owner_id).email)
    past_usage = trash_and_versions.measure(owner_id)
    ended_at = Plan.select(Plan.ended_at).where(Plan.account == owner_id).scalar()
    trash_bytes = past_usage.trash_bytes + past_usage.held_trash_bytes
    enough_bytes = _calculate_shortage(owner_id, balance, claim.size_bytes, name).needed_bytes
    # Only mention a hold if space would have been freed without it. That requires either `auto_free`, or an upload that
    # replaces a file, whose own versions can be deleted.
    usually_frees_storage = balance.may_auto_free or claim.file_id is not None
    is_held = usually_frees_storage and bool(holds.list_timestamps(owner_id))
    is_protected = not claim.credit_bytes and _find_replaceable(balance, claim).protected_id is not None
    is_by_regular_key = claim.key is not None and not (claim.key.is_for_backups or claim.key.is_for_device)
    is_history_the_cause = 0 < claim.size_bytes - balance.left_bytes <= trash_bytes + past_usage.version_bytes
    return QuotaExceeded(
        name=name,
        needed=needed,
        left=left,
        quota=quota,
        ended=format_day(ended_at) if ended_at else None,
        is_held=is_held or None,
        is_protected=is_protected or None,
        trash=SizeFact(size_bytes=trash_bytes) if trash_bytes or past_usage.version_bytes else None,
        versions=SizeFact(size_bytes=past_usage.version_bytes),
        suggests_backup_key=(is_by_regular_key and is_history_the_cause) or None,
        uploads=SizeFact(size_bytes=balance.reserved_bytes) if balance.reserved_bytes else None,
        enough=SizeFact(size_bytes=enough_bytes) if enough_bytes else None,
    )


def _adjust_usage(owner_id: str, *, used_bytes: int = 0, reserved_bytes: int = 0) -> None:
    if used_bytes or reserved_bytes:
        _add_bytes(owner_id, used_bytes, reserved_bytes)


def _select_credit_sum(condition: ColumnBase, owner_id: str) -> ModelSelect[Upload]:
    total = fn.COALESCE(fn.SUM(Upload.credit_bytes), 0).cast("BIGINT")
    return Upload.select(total).where((Upload.account == owner_id) & (Upload.state == "open"), condition)


@prepared.rows(str)
def _list_credited_file_ids(owner_id: str) -> ModelSelect[Upload]:
    query = Upload.select(Upload.entry_id).distinct()
    return query.where((Upload.account == owner_id) & (Upload.state == "open"), Upload.entry_id.is_null(False))


@prepared.number
def _get_promised_credit(owner_id: str, file_id: str) -> ModelSelect[Upload]:
    """Select the bytes of a file's old versions that its open uploads already expect to free."""
    return _select_credit_sum(Upload.entry_id == file_id, owner_id)


@prepared.row(QuotaBalance)
def _read_balance(owner_id: str) -> ModelSelect[Account]:
    """Select an account's counters and its open uploads' credits.

    A credit is the space that an upload expects to free by displacing old versions of the file in its `entry_id`.
    Without an `entry_id`, the credit has ended, and the upload must find that space when it commits.
    """
    return Account.select(
        Account.quota_bytes,
        Account.used_bytes,
        Account.reserved_bytes,
        _select_credit_sum(Upload.entry_id.is_null(False), owner_id).alias("credit_bytes"),
        _select_credit_sum(Upload.entry_id.is_null(), owner_id).alias("ended_credit_bytes"),
        Account.auto_free,
        Account.overdrawn_quota_bytes,
    ).where(Account.account_id == owner_id)


@prepared.row(tuple[int, int])
def _read_live_and_rejected_bytes(owner_id: str, except_name: str) -> ModelSelect[Account]:
    """Select the total size of the drive's current files, and of its devices' rejected uploads."""
    rejected_total = MissingFile.select(fn.COALESCE(fn.SUM(MissingFile.size_bytes), 0).cast("BIGINT"))
    rejected_total = rejected_total.where(MissingFile.account == owner_id, MissingFile.name != except_name)
    query = Account.select(Entry.total_bytes, rejected_total).join(Entry, on=(Entry.entry_id == Account.root_id))
    return query.where(Account.account_id == owner_id)


@prepared.deferred
def _add_bytes(owner_id: str, used_bytes: int, reserved_bytes: int) -> ModelUpdate:
    return Account.update(
        used_bytes=Account.used_bytes + used_bytes, reserved_bytes=Account.reserved_bytes + reserved_bytes
    ).where(Account.account_id == owner_id)


@prepared.row(tuple[int, int, int, int, int])
def _read_item_counts(owner_id: str) -> ModelSelect[Account]:
    return Account.select(
        Account.quota_bytes,
        Account.entry_count,
        Account.version_count,
        Account.property_bytes,
        Upload.select(fn.COUNT(Upload.account)).where((Upload.account == owner_id) & (Upload.state == "open")),
    ).where(Account.account_id == owner_id)


@prepared.deferred
def _add_item_counts(owner_id: str, entries: int, versions: int, property_bytes: int) -> ModelUpdate:
    return Account.update(
        entry_count=Account.entry_count + entries,
        version_count=Account.version_count + versions,
        property_bytes=Account.property_bytes + property_bytes,
    ).where(Account.account_id == owner_id)
