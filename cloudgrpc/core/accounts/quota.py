"""Decide what fits into an account's quota, and limit the sum of all accounts' quotas.

Every version but the extra ones counts with its size, also in the trash. A change counts by what it adds, less the old
versions that it pushes out. An unfinished upload reserves its whole size, and has a credit for the versions that its
commit will push out. The credit ends as soon as the file loses a version in another way.

The owner's new version may exceed the quota by what the file's versions hold, including the one that it replaces. With
`auto_free`, any change by the owner may also exceed it by what the trash and all older versions hold. That overdraft
is repaid when the change is stored. Until then, an upload has it as a credit that has ended.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

# A drive is nearly full when no more than a tenth of it is free.
FULL_PART = 10

NEXT_PHOTOS_BYTES = 100 << 20


@dataclass(frozen=True)
class Balance:
    """An account's quota, and what counts against it."""

    quota_bytes: int
    used_bytes: int = 0
    reserved_bytes: int = 0
    credit_bytes: int = 0
    # This is the credit of uploads that must find the storage when they commit.
    ended_credit_bytes: int = 0
    auto_free: bool = False

    @property
    def left_bytes(self) -> int:
        """Return how much more fits. It is negative if the quota was lowered below its use."""
        return self.quota_bytes - self.used_bytes - self.reserved_bytes + self.credit_bytes

    @property
    def overdraft_bytes(self) -> int:
        """Return how much must be freed now. What an unfinished upload lacks waits for its commit."""
        return max(0, -self.left_bytes - self.ended_credit_bytes)

    def lacking_bytes(self, size_bytes: int) -> int:
        """Return how much the trash and older versions must hold if `size_bytes` more are to fit by `auto_free`.

        Credits do not help, because their versions are a part of that.
        """
        return self.used_bytes + self.reserved_bytes + size_bytes - self.quota_bytes

    def fits(self, size_bytes: int) -> bool:
        """Return whether the account may grow by this much. One above its quota can still do what needs no storage."""
        return size_bytes <= max(0, self.left_bytes)

    def may_reserve(self, size_bytes: int, credit_bytes: int) -> bool:
        """Return whether an upload of this size and credit may begin.

        Unfinished uploads never hold more than the drive could, however their credits came and went.
        """
        if not credit_bytes:
            return size_bytes <= self.left_bytes
        is_bounded = self.reserved_bytes + size_bytes <= max(self.quota_bytes, self.used_bytes)
        return is_bounded and self.fits(size_bytes - credit_bytes)

    def may_replace(self, size_bytes: int, yielding_bytes: int) -> bool:
        """Return whether `size_bytes` more fit once a file's versions have made way. Each upload repays its own."""
        return 0 < yielding_bytes >= size_bytes - self.left_bytes - self.ended_credit_bytes

    def may_commit(self, counted_bytes: int, freed_bytes: int) -> bool:
        """Return whether an upload fits that frees less than expected. `counted_bytes`: its share of `credit_bytes`."""
        return self.left_bytes - counted_bytes + freed_bytes >= 0

    def overdrawing(self, size_bytes: int) -> tuple[Balance, int]:
        """Return the balance with an upload that does not fit, and how much of that upload is not covered."""
        uncovered_bytes = min(size_bytes, max(0, size_bytes - self.left_bytes))
        ended_bytes = self.ended_credit_bytes + uncovered_bytes
        return replace(self.reserving(size_bytes, 0), ended_credit_bytes=ended_bytes), uncovered_bytes

    def reserving(self, size_bytes: int, credit_bytes: int) -> Balance:
        return replace(
            self, reserved_bytes=self.reserved_bytes + size_bytes, credit_bytes=self.credit_bytes + credit_bytes
        )

    def releasing(self, size_bytes: int, credit_bytes: int, *, has_credit_ended: bool) -> Balance:
        """Return the balance without an unfinished upload."""
        if has_credit_ended:
            return replace(self.reserving(-size_bytes, 0), ended_credit_bytes=self.ended_credit_bytes - credit_bytes)
        return self.reserving(-size_bytes, -credit_bytes)


@dataclass(frozen=True)
class Shortage:
    """Says what suffices for a drive. Pages, the shell, errors and mails all show this."""

    quota_bytes: int
    # This is the used storage that is not freed automatically for uploads.
    kept_bytes: int
    # This is the size of the files that did not fit.
    waiting_bytes: int = 0
    # With `auto_free`, this part of `kept_bytes` would be freed automatically.
    past_bytes: int = 0

    @property
    def needed_bytes(self) -> int:
        """Return how much more quota holds everything and the next photos, or 0 unless the drive is nearly full.

        The next photos get as much again as there is, up to NEXT_PHOTOS_BYTES, and at least an eighth. So the drive is
        not nearly full after the purchase.
        """
        total = self.kept_bytes + self.waiting_bytes
        if total < nearly_full_bytes(self.quota_bytes):
            return 0
        return total + max(total // 8, min(total, NEXT_PHOTOS_BYTES)) - self.quota_bytes

    @property
    def is_freeing_enough(self) -> bool:
        """Return whether `auto_free` would let the waiting files in, or leave the drive no longer nearly full."""
        total = self.kept_bytes + self.waiting_bytes
        limit = self.quota_bytes if total > self.quota_bytes else nearly_full_bytes(self.quota_bytes) - 1
        return total > limit >= total - self.past_bytes


def nearly_full_bytes(quota_bytes: int) -> int:
    return quota_bytes - quota_bytes // FULL_PART


def credit_for(size_bytes: int, freed_bytes: int, promised_bytes: int) -> int:
    """Return how much of a new version is paid for by the versions that it will push out.

    `promised_bytes`: how much of those versions unfinished uploads already count on. Each version counts only once.
    """
    return max(0, min(size_bytes, freed_bytes - promised_bytes))
