"""Read and evaluate the conditions of a request: WebDAV's If header (RFC 4918, 10.4) and those of HTTP."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Callable

Names = tuple[str, ...]  # a path below /dav

ETAG_DIGITS = 32  # some clients cut off an If header that has longer tags
CLAUSES_MOST = 100  # each may cost a look-up while the drive is locked
_TEST = re.compile(r"\s*+(not)?\s*+(?:<([^<>]++)>|\[([^\[\]]++)\])", re.IGNORECASE)
_CLAUSE = re.compile(rf"\s*+(?:<(?P<url>[^<>]++)>)?\s*+\((?P<tests>(?:{_TEST.pattern})+)\s*+\)\s*+", re.IGNORECASE)


@dataclass(frozen=True)
class State:
    """What conditions can ask about a path."""

    exists: bool = False
    etag: str = ""  # only files have one
    modified_s: int = 0
    tokens: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Test:
    """A question for either a lock's token or an entity tag."""

    is_negated: bool
    token: str
    etag: str

    def holds(self, state: State) -> bool:
        return (self.token in state.tokens if self.token else _strong(self.etag) == state.etag) != self.is_negated


@dataclass(frozen=True)
class Clause:
    """Tests that must all hold for one path."""

    names: Names | None  # None for an address outside /dav
    tests: tuple[Test, ...]


@dataclass(frozen=True)
class Conditions:
    clauses: tuple[Clause, ...] = ()  # one of them must hold
    match: str = ""
    none_match: str = ""
    unmodified_since_s: int | None = None

    @property
    def tokens(self) -> set[str]:
        return {test.token for clause in self.clauses for test in clause.tests if test.token}

    @property
    def pins_content(self) -> bool:
        """Return whether the client relies on a certain content, or on there being none."""
        has_etag = any(test.etag for clause in self.clauses for test in clause.tests)
        return bool(has_etag or self.match or self.none_match or self.unmodified_since_s is not None)

    def hold(self, own: State, state_of: Callable[[Names | None], State]) -> bool:
        """Return whether the request may run. `own`: the state of its own path."""
        if (self.match and not _matches(self.match, own)) or _matches(self.none_match, own):
            return False
        if not self.match and self.unmodified_since_s is not None and own.modified_s > self.unmodified_since_s:
            return False
        return not self.clauses or any(
            all(test.holds(state_of(clause.names)) for test in clause.tests) for clause in self.clauses
        )


NO_CONDITIONS = Conditions()


def etag_of(digest: str) -> str:
    return f'"{digest.removeprefix("blake3:")[:ETAG_DIGITS]}"'


def parse_if(header: str, own: Names, names_of: Callable[[str], Names | None]) -> tuple[Clause, ...]:
    """Return the clauses of an If header. `names_of` reads an address. Raises: InvalidField."""
    names: Names | None = own
    clauses, position = list[Clause](), 0
    while position < len(header):
        found = _CLAUSE.match(header, position)
        if found is None or len(clauses) == CLAUSES_MOST:
            raise InvalidField(field="If", reason=f"must be a list of at most {CLAUSES_MOST} conditions")
        if found["url"]:
            names = names_of(found["url"])
        tests = (Test(bool(negation), token, etag) for negation, token, etag in _TEST.findall(found["tests"]))
        clauses.append(Clause(names, tuple(tests)))
        position = found.end()
    return tuple(clauses)


def _matches(header: str, state: State) -> bool:
    if header == "*":
        return state.exists
    return bool(state.etag) and state.etag in map(_strong, header.split(","))


def _strong(etag: str) -> str:
    """Remove the mark of a weak tag, which a proxy adds when it compresses a response."""
    return etag.strip().removeprefix("W/")
