"""Check a request's conditions, and the locks that may stand in its way."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.preconditions import NO_HISTORY, Validators, file_etags
from cloudgrpc.core.webdav.conditions import ETAG_DIGITS, NO_CONDITIONS, State
from cloudgrpc.core.webdav.locks import may_add_or_remove, may_write
from cloudgrpc.errors import ConditionFailed, DavRefused, PathLocked
from cloudgrpc.meta.files import dates, files
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.webdav import locks
from cloudgrpc.meta.webdav.places import locate

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import Lock
    from cloudgrpc.meta.files.descriptions import Folder
    from cloudgrpc.meta.webdav.places import DavRequest, Place

# The desktop app refuses a file whose time lies outside this range.
APP_TIMES_S = range(1, (1 << 32) - 1)


def check_conditions(request: DavRequest, place: Place, *others: Place) -> None:
    """Check the request's HTTP preconditions and its If header against the present ETags, dates and lock tokens.

    `others` are further paths that the request changes, such as the destination of a move. Raises: ConditionFailed.
    """
    if request.conditions == NO_CONDITIONS:
        return

    @cache
    def state_of(names: Names | None) -> State:
        # The other places count here too, because clients also send the token of a destination without its address.
        if names == place.names:
            return _state(request, place, *others)
        return State() if names is None else _state(request, locate(request.person, names))

    if not request.conditions.hold(state_of(place.names), state_of):
        raise ConditionFailed(path=place.path)


def check_unlocked(request: DavRequest, place: Place, *, removes: bool = False) -> None:
    """Check that the request has the tokens to write, create or remove an entry. Raises: PathLocked."""
    found = locks.near(place)
    rule = may_add_or_remove if removes or not place.exists else may_write
    if found and not rule(found, place.lock_path, {lock.token for lock in held(request, found)}):
        raise PathLocked(path=place.path)


def check_still_unlocked(request: DavRequest) -> None:
    """Check that nobody has locked the path of a running upload. Raises: PathLocked."""
    check_unlocked(request, locate(request.person, request.names))


def held(request: DavRequest, found: Iterable[Lock]) -> list[Lock]:
    """Return the locks that the request names and that its account took. Tokens are no secrets."""
    tokens = request.conditions.tokens
    return [lock for lock in found if lock.token in tokens and lock.holder_id == request.person.account_id]


def check_spelling(request: DavRequest, place: Place) -> None:
    """Check that an app does not take an entry for its twin with accents in another encoding. Raises: DavRefused.

    A disk can hold both. The app would send one over the other, and then replace the first on the disk, too.
    """
    if request.is_by_app and place.entry and not place.entry.is_top and place.is_respelled:
        raise DavRefused(
            path=place.path,
            reason="an item with this name already exists, with its accents encoded differently; rename it",
        )


def etags(file: File, request: DavRequest) -> tuple[str, ...]:
    """Return the entity tags of a file, the one to report first.

    Apps also get a claimed digest. They would otherwise download a large file again once it is verified. A false claim
    can only delay the arrival of its own content until then.
    """
    digest = file.digest or (file.claimed_digest if request.is_by_app else "")
    return file_etags(digest, file.version_id, ETAG_DIGITS)


def modified_s(entry: File | Folder, request: DavRequest) -> int:
    """Return the time of change that a client reported, or else the time of the upload."""
    reported_ns = entry.attributes.modified_ns
    if reported_ns is None or (request.is_by_app and reported_ns // 10**9 not in APP_TIMES_S):
        return entry.modified_at // 10**6
    return reported_ns // 10**9


def _state(request: DavRequest, place: Place, *others: Place) -> State:
    """Return what conditions are compared with: a place's ETags and date, and the tokens of the locks near it.

    The locks near `others` count too. A file's earlier dates are read only if the request has a condition on a date.
    """
    tokens = frozenset(lock.token for one in (place, *others) for lock in locks.near(one))
    if place.entry is None or place.is_hidden:
        return State(Validators(exists=place.exists), tokens)
    entry = files.describe(place.entry, request.person)
    if not isinstance(entry, File):
        return State(Validators(modified_s=modified_s(entry, request)), tokens)
    history = dates.history(request.person, entry) if request.conditions.http.has_dates else NO_HISTORY
    return State(Validators(etags(entry, request), modified_s(entry, request), history), tokens)
