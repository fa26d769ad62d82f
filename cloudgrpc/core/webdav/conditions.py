"""Parse and evaluate request conditions: the WebDAV If header (RFC 4918, 10.4) and HTTP preconditions."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.preconditions import NO_PRECONDITIONS, WEAK, Preconditions, Validators, format_etag
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

# The segments of a path under /dav.
Names = tuple[str, ...]

# ETags are kept short because some clients truncate an If header that contains longer ones.
ETAG_DIGITS = 32

NO_VALIDATORS = Validators(exists=False)

# Limited because each clause may need a lookup while the drive is locked.
MAX_CLAUSES = 100

_CONDITION = re.compile(r"\s*+(not)?\s*+(?:<([^<>]++)>|\[([^\[\]]++)\])", re.IGNORECASE)
_CLAUSE = re.compile(rf"\s*+(?:<(?P<url>[^<>]++)>)?\s*+\((?P<tests>(?:{_CONDITION.pattern})+)\s*+\)\s*+", re.IGNORECASE)


@dataclass(frozen=True)
class DavResourceState:
    """The state of a path that conditions are evaluated against."""

    # Only files have ETags.
    validators: Validators = NO_VALIDATORS
    tokens: frozenset[str] = frozenset()


@dataclass(frozen=True)
class DavCondition:
    """A single condition on either a lock token or an ETag."""

    is_negated: bool
    token: str
    etag: str

    def is_satisfied(self, state: DavResourceState) -> bool:
        if self.token:
            return (self.token in state.tokens) != self.is_negated
        return (self.etag.strip().removeprefix(WEAK) in state.validators.etags) != self.is_negated


@dataclass(frozen=True)
class DavConditionClause:
    """A group of conditions that must all be true for one path."""

    # None for a URL outside /dav.
    names: Names | None
    conditions: tuple[DavCondition, ...]


@dataclass(frozen=True)
class DavRequestConditions:
    # At least one clause must be satisfied.
    clauses: tuple[DavConditionClause, ...] = ()
    http: Preconditions = NO_PRECONDITIONS

    @property
    def tokens(self) -> set[str]:
        return {condition.token for clause in self.clauses for condition in clause.conditions if condition.token}

    @property
    def pins_content(self) -> bool:
        """Return whether the client expects specific content, or expects there to be none."""
        has_etag = any(condition.etag for clause in self.clauses for condition in clause.conditions)
        return bool(has_etag or self.http.match or self.http.none_match or self.http.unmodified_since_s is not None)

    def are_satisfied(self, own_state: DavResourceState, get_state: Callable[[Names | None], DavResourceState]) -> bool:
        """Return whether the request may proceed. `own_state` is the state of the request's own path."""
        if self.http.evaluate(own_state.validators, is_read=False):
            return False
        return not self.clauses or any(
            all(condition.is_satisfied(get_state(clause.names)) for condition in clause.conditions)
            for clause in self.clauses
        )


NO_CONDITIONS = DavRequestConditions()


def make_etag(digest: str) -> str:
    return format_etag(digest, ETAG_DIGITS)


def parse_if_header(
    header: str, request_path: Names, parse_url: Callable[[str], Names | None]
) -> tuple[DavConditionClause, ...]:
    """Parse an If header into clauses, each with the path it applies to.

    A clause applies to the last URL before it or, if there is none, to `request_path`, the request's path. `parse_url`
    converts a URL to path segments, or to None if the URL is outside /dav. The number of clauses is limited because
    each may need a lookup while the drive is locked.

    Raises: InvalidField.
    """
    names: Names | None = request_path
    clauses = list[DavConditionClause]()
    position = 0
    while position < len(header):
        match = _CLAUSE.match(header, position)
        if match is None or len(clauses) == MAX_CLAUSES:
            raise InvalidField(field="If", reason=f"must be a list of at most {MAX_CLAUSES} conditions")
        if match["url"]:
            names = parse_url(match["url"])
        tests = (
            DavCondition(bool(negation), token, etag) for negation, token, etag in _CONDITION.findall(match["tests"])
        )
        clauses.append(DavConditionClause(names, tuple(tests)))
        position = match.end()
    return tuple(clauses)
