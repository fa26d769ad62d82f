"""Evaluate HTTP request preconditions (RFC 9110, section 13), for both reads and writes."""

from __future__ import annotations

from dataclasses import dataclass
from http import HTTPStatus

ANY = "*"
WEAK = "W/"


@dataclass(frozen=True)
class DateHistory:
    """The information needed to tell whether a client's date refers to the current content.

    The date alone isn't enough: two versions can be stored in the same second, clients can set any date they like, and
    a file keeps its date when it's moved over a newer one.
    """

    # The dates of the file's versions that have different content.
    other_dates_s: frozenset[int] = frozenset()
    # The time of the last change anywhere in the drive.
    drive_changed_s: int = 0


NO_HISTORY = DateHistory()


@dataclass(frozen=True)
class Validators:
    """The validators that identify a resource's current content."""

    # The first entity tag is the one sent in responses. The rest are tags that the resource had earlier.
    etags: tuple[str, ...] = ()
    modified_s: int | None = None
    history: DateHistory = NO_HISTORY
    exists: bool = True

    def matches(self, header: str, *, is_weak: bool) -> bool:
        """Return whether a list of entity tags matches this content. With `is_weak`, weak tags match too."""
        if header.strip() == ANY:
            return self.exists
        listed = (tag.strip() for tag in header.split(","))
        return any((tag.removeprefix(WEAK) if is_weak else tag) in self.etags for tag in listed)

    def is_identified_by(self, date_s: int) -> bool:
        """Return whether this date uniquely identifies the current content."""
        return date_s == self.modified_s and date_s not in self.history.other_dates_s

    def is_cached_at(self, date_s: int) -> bool:
        """Return whether a client whose cached copy has this date is certain to have the current content."""
        if self.modified_s is None or date_s in self.history.other_dates_s:
            return False
        return date_s == self.modified_s or date_s > max(self.modified_s, self.history.drive_changed_s)

    def is_modified_since(self, date_s: int) -> bool:
        if self.modified_s is None or date_s == self.modified_s:
            return False
        return date_s < self.modified_s or date_s in self.history.other_dates_s


@dataclass(frozen=True)
class Preconditions:
    """A request's conditional headers. A missing header or an invalid date is stored as "" or None."""

    match: str = ""
    none_match: str = ""
    unmodified_since_s: int | None = None
    modified_since_s: int | None = None
    # The If-Range header: either an entity tag or a date.
    range_validator: str | int = ""

    @property
    def has_dates(self) -> bool:
        return any(
            isinstance(value, int) for value in (self.unmodified_since_s, self.modified_since_s, self.range_validator)
        )

    def evaluate(self, current: Validators, *, is_read: bool) -> HTTPStatus | None:
        """Return the status to send instead of the normal response, or None if the request can proceed.

        `match` and `none_match` are the If-Match and If-None-Match headers, and `current` describes the current
        content. `is_read` is true for GET and HEAD, which get a 304 where a write would get a 412. Following section
        13.2.2 of the RFC, a date is only used if the corresponding entity tag header is missing.
        """
        if self.match:
            # A proxy that compresses a response makes its ETag weak, and editors then send that weak tag when they
            # save.
            if not current.matches(self.match, is_weak=not is_read):
                return HTTPStatus.PRECONDITION_FAILED
        elif self.unmodified_since_s is not None and current.is_modified_since(self.unmodified_since_s):
            return HTTPStatus.PRECONDITION_FAILED
        if self.none_match:
            if current.matches(self.none_match, is_weak=True):
                return HTTPStatus.NOT_MODIFIED if is_read else HTTPStatus.PRECONDITION_FAILED
        elif is_read and self.modified_since_s is not None and current.is_cached_at(self.modified_since_s):
            return HTTPStatus.NOT_MODIFIED
        return None

    def allows_range(self, current: Validators) -> bool:
        """Return whether If-Range allows a partial response. If not, the client gets the whole file."""
        if isinstance(self.range_validator, int):
            return current.is_identified_by(self.range_validator)
        return not self.range_validator or self.range_validator in current.etags

    def may_mix_versions(self, current: Validators) -> bool:
        """Return whether a range request could receive bytes from a different version than it expects.

        That can happen if its only precondition is If-Unmodified-Since, and the date matches a version with different
        content.
        """
        return not (self.match or self.range_validator) and self.unmodified_since_s in current.history.other_dates_s


NO_PRECONDITIONS = Preconditions()


def make_file_etags(digest: str, version_id: str, digits: int | None = None) -> tuple[str, ...]:
    """Return a version's entity tags.

    Pass "" as `digest` if the digest isn't trusted. `digits` is how many of its digits to use. The version ID serves as
    the tag until the digest is verified, and stays valid afterwards so that downloads can resume.
    """
    by_version = f'"{version_id}"'
    return (format_etag(digest, digits), by_version) if digest else (by_version,)


def format_etag(digest: str, digits: int | None = None) -> str:
    return f'"{digest.removeprefix("blake3:")[:digits]}"'
