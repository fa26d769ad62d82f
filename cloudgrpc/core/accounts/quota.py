"""Decide what fits into an account's quota, and limit the sum of all accounts' quotas.

Every version of every file counts with its size, also in the trash. A change counts by what it adds, less the old
versions that it pushes out. An unfinished upload reserves its whole size, and has a credit for the versions that its
commit will push out. The credit ends as soon as the file loses a version in another way.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Balance:
    """An account's quota, and what counts against it."""

    quota_bytes: int
    used_bytes: int = 0
    reserved_bytes: int = 0
    credit_bytes: int = 0

    @property
    def left_bytes(self) -> int:
        """Return how much more fits. It is negative if the quota was lowered below its use."""
        return self.quota_bytes - self.used_bytes - self.reserved_bytes + self.credit_bytes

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

    def may_commit(self, counted_bytes: int, freed_bytes: int) -> bool:
        """Return whether an upload fits that frees less than expected. `counted_bytes`: its share of `credit_bytes`."""
        return self.left_bytes - counted_bytes + freed_bytes >= 0

    def reserving(self, size_bytes: int, credit_bytes: int) -> Balance:
        return Balance(
            self.quota_bytes, self.used_bytes, self.reserved_bytes + size_bytes, self.credit_bytes + credit_bytes
        )


def credit_for(size_bytes: int, freed_bytes: int, promised_bytes: int) -> int:
    """Return how much of a new version is paid for by the versions that it will push out.

    `promised_bytes`: how much of those versions unfinished uploads already count on. Each version counts only once.
    """
    return max(0, min(size_bytes, freed_bytes - promised_bytes))


def promise_limit(capacity_bytes: int, copies: int, overcommit: float) -> int:
    """Return how many bytes of quota all accounts together may have.

    `capacity_bytes` is the capacity of all nodes, which store each byte `copies` times. `overcommit` may exceed 1,
    because people rarely fill their quota.
    """
    return int(capacity_bytes / max(1, copies) * overcommit)
