"""Decide what fits in an account's quota, and limit the total quota across all accounts.

Every version counts towards the quota, even in the trash, except for the extra versions (see
`files.retention`). A change is charged for what it adds, minus the old versions that it evicts. An unfinished upload
reserves its full size, and gets a credit for the versions that its commit will evict. The credit ends as soon as the
file loses a version in any other way. The upload then has an "ended credit": space that it must find when it commits.

A new version uploaded by the owner may exceed the quota by the size of the file's previous versions. With `auto_free`,
any change by the owner may also exceed it by the size of the trash, all previous versions and their own version that
it replaces, unless the drive is already over quota. This overdraft is repaid when the change is stored. Until then,
it's recorded on the upload as an ended credit. `eviction` decides what is deleted.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

# A drive is nearly full when a tenth or less of its quota is free.
NEARLY_FULL_DIVISOR = 10

PHOTO_HEADROOM_BYTES = 100 << 20


@dataclass(frozen=True)
class QuotaBalance:
    """An account's quota, and what counts against it."""

    quota_bytes: int
    used_bytes: int = 0
    reserved_bytes: int = 0
    credit_bytes: int = 0
    # The space that unfinished uploads must find when they commit, because their credit has ended or they started with
    # an overdraft.
    ended_credit_bytes: int = 0
    auto_free: bool = False
    # The quota at the time that `auto_free` granted an overdraft, or None once that has been repaid.
    overdrawn_quota_bytes: int | None = None

    @property
    def is_repaying(self) -> bool:
        """Whether any excess is an overdraft that `auto_free` granted, and not the result of a lowered quota."""
        return self.auto_free and self.overdrawn_quota_bytes == self.quota_bytes

    @property
    def may_auto_free(self) -> bool:
        """Whether `auto_free` applies. If the quota was lowered, one byte would otherwise cost the whole excess."""
        return self.is_repaying or (self.auto_free and self.used_bytes <= self.quota_bytes)

    @property
    def left_bytes(self) -> int:
        """The space remaining, which is negative if the quota was lowered below the usage."""
        return self.quota_bytes - self.used_bytes - self.reserved_bytes + self.credit_bytes

    @property
    def overdraft_bytes(self) -> int:
        """The space that must be freed now. An unfinished upload's shortfall isn't due until it commits."""
        return max(0, -self.left_bytes - self.ended_credit_bytes)

    def compute_shortfall_bytes(self, size_bytes: int) -> int:
        """Return how much `auto_free` must free from the trash and previous versions to fit `size_bytes` more.

        Credits are ignored, because the versions they stand for are already part of that amount.
        """
        return self.used_bytes + self.reserved_bytes + size_bytes - self.quota_bytes

    def fits(self, size_bytes: int) -> bool:
        """Return whether the account can grow by `size_bytes`.

        An account that's over its quota can still do anything that needs no extra space.
        """
        return size_bytes <= max(0, self.left_bytes)

    def can_reserve(self, size_bytes: int, credit_bytes: int) -> bool:
        """Return whether an upload with this size and credit can start.

        Unfinished uploads never reserve more than the drive could store, no matter how their credits have changed.
        """
        if not credit_bytes:
            return size_bytes <= self.left_bytes
        is_bounded = self.reserved_bytes + size_bytes <= max(self.quota_bytes, self.used_bytes)
        return is_bounded and self.fits(size_bytes - credit_bytes)

    def can_replace(self, size_bytes: int, evictable_bytes: int) -> bool:
        """Return whether `size_bytes` more would fit after evicting the file's versions.

        `evictable_bytes` is the size of those versions. Other uploads' overdrafts (`ended_credit_bytes`) aren't held
        against this one, because each upload repays its own.
        """
        return 0 < evictable_bytes >= size_bytes - self.left_bytes - self.ended_credit_bytes

    def can_commit(self, counted_bytes: int, freed_bytes: int) -> bool:
        """Return whether an upload still fits when it frees less space than expected.

        `counted_bytes` is the upload's share of `credit_bytes`.
        """
        return self.left_bytes - counted_bytes + freed_bytes >= 0

    def with_overdraft(self, size_bytes: int) -> tuple[QuotaBalance, int]:
        """Return the balance after reserving an upload that doesn't fit, and the upload's uncovered bytes."""
        uncovered_bytes = min(size_bytes, max(0, size_bytes - self.left_bytes))
        ended_bytes = self.ended_credit_bytes + uncovered_bytes
        return replace(self.with_reservation(size_bytes, 0), ended_credit_bytes=ended_bytes), uncovered_bytes

    def with_reservation(self, size_bytes: int, credit_bytes: int) -> QuotaBalance:
        return replace(
            self, reserved_bytes=self.reserved_bytes + size_bytes, credit_bytes=self.credit_bytes + credit_bytes
        )

    def after_release(self, size_bytes: int, credit_bytes: int, *, has_credit_ended: bool) -> QuotaBalance:
        """Return the balance after releasing an unfinished upload's reservation."""
        if has_credit_ended:
            return replace(
                self.with_reservation(-size_bytes, 0), ended_credit_bytes=self.ended_credit_bytes - credit_bytes
            )
        return self.with_reservation(-size_bytes, -credit_bytes)


@dataclass(frozen=True)
class QuotaShortage:
    """How much more space a drive needs. Shown in the web app, the shell, errors and emails."""

    quota_bytes: int
    # The used space that isn't freed automatically for uploads.
    kept_bytes: int
    # The total size of the files that didn't fit.
    waiting_bytes: int = 0
    # The part of `kept_bytes` that would be freed automatically if `auto_free` were on.
    past_bytes: int = 0
    # The part of `kept_bytes` that is trash and previous versions. The owner can delete these even when over quota.
    deletable_bytes: int = 0

    @property
    def missing_bytes(self) -> int:
        """The space that the stored and waiting files lack. This is the only figure to present as what a user needs."""
        return max(0, self.kept_bytes + self.waiting_bytes - self.quota_bytes)

    @property
    def is_deleting_enough(self) -> bool:
        """Whether emptying the trash and deleting previous versions would free up the missing space."""
        return 0 < self.missing_bytes <= self.deletable_bytes

    @property
    def needed_bytes(self) -> int:
        """The extra quota to suggest for all files plus future photos, or 0 if the drive isn't nearly full.

        The allowance for future photos equals the current total, capped at `PHOTO_HEADROOM_BYTES`, but is always at
        least an eighth of the total. This ensures that the drive is no longer nearly full after the purchase.
        """
        total = self.kept_bytes + self.waiting_bytes
        if total < nearly_full_bytes(self.quota_bytes):
            return 0
        return total + max(total // 8, min(total, PHOTO_HEADROOM_BYTES)) - self.quota_bytes

    @property
    def is_freeing_enough(self) -> bool:
        """Whether `auto_free` would make the waiting files fit, or stop the drive from being nearly full."""
        total = self.kept_bytes + self.waiting_bytes
        limit = self.quota_bytes if total > self.quota_bytes else nearly_full_bytes(self.quota_bytes) - 1
        return total > limit >= total - self.past_bytes


def nearly_full_bytes(quota_bytes: int) -> int:
    return quota_bytes - quota_bytes // NEARLY_FULL_DIVISOR


def compute_credit(size_bytes: int, freed_bytes: int, promised_bytes: int) -> int:
    """Return how much of a new version is covered by the versions that it will evict.

    `promised_bytes` is the part of those versions already credited to unfinished uploads. Each version only counts
    once.
    """
    return max(0, min(size_bytes, freed_bytes - promised_bytes))
