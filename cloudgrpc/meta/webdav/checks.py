"""Check a request's conditions and any locks that might block it."""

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

# The desktop app rejects files with a timestamp outside this range.
APP_TIMES_S = range(1, (1 << 32) - 1)


def check_conditions(request: DavRequest, place: Place, *others: Place) -> None:
    """Check the HTTP preconditions and If header against the current ETags, dates and lock tokens.

    `others` are any other paths that the request changes, such as the destination of a move.

    Raises: ConditionFailed.
    """
    if request.conditions == NO_CONDITIONS:
        return

    @cache
    def state_of(names: Names | None) -> State:
        # Include the other paths too, because clients may send a destination's lock token without its URL.
        if names == place.names:
            return _state(request, place, *others)
        return State() if names is None else _state(request, locate(request.person, names))

    if not request.conditions.hold(state_of(place.names), state_of):
        raise ConditionFailed(path=place.path)


def check_unlocked(request: DavRequest, place: Place, *, removes: bool = False) -> None:
    """Check that the request has the lock tokens needed to write, create or remove an entry.

    Raises: PathLocked.
    """
    found = locks.near(place)
    rule = may_add_or_remove if removes or not place.exists else may_write
    if found and not rule(found, place.lock_path, {lock.token for lock in held(request, found)}):
        raise PathLocked(path=place.path)


def check_still_unlocked(request: DavRequest) -> None:
    """Check that no one has locked the path of an upload in progress. Raises: PathLocked."""
    check_unlocked(request, locate(request.person, request.names))


def held(request: DavRequest, found: Iterable[Lock]) -> list[Lock]:
    """Return the locks whose tokens are in the request and that belong to the caller's account.

    The account is checked because lock tokens aren't secret.
    """
    tokens = request.conditions.tokens
    return [lock for lock in found if lock.token in tokens and lock.holder_id == request.person.account_id]


def check_spelling(request: DavRequest, place: Place) -> None:
    """Stop a sync app from confusing two entries whose names differ only in how accents are encoded.

    A local disk can store both. The app would upload one over the other, and then overwrite the first on disk too.

    Raises: DavRefused.
    """
    if request.is_by_app and place.entry and not place.entry.is_top and place.is_respelled:
        raise DavRefused(
            path=place.path,
            reason="an item with this name already exists, with its accents encoded differently; rename it",
        )


def etags(file: File, request: DavRequest) -> tuple[str, ...]:
    """Return a file's ETags, starting with the one to report.

    For sync apps, an unverified digest claimed by the uploader is used too. Otherwise they would download a large file
    again once it had been verified. A false claim can only delay the download of that file's content until
    verification.
    """
    digest = file.digest or (file.claimed_digest if request.is_by_app else "")
    return file_etags(digest, file.version_id, ETAG_DIGITS)


def modified_s(entry: File | Folder, request: DavRequest) -> int:
    """Return the modification time reported by a client, falling back to the upload time."""
    reported_ns = entry.attributes.modified_ns
    if reported_ns is None or (request.is_by_app and reported_ns // 10**9 not in APP_TIMES_S):
        return entry.modified_at // 10**6
    return reported_ns // 10**9


def _state(request: DavRequest, place: Place, *others: Place) -> State:
    """Return the state that conditions are evaluated against: a path's ETags, date and nearby lock tokens.

    Locks near `others` are included too. A file's earlier dates are only loaded if the request has a date condition.
    """
    tokens = frozenset(lock.token for one in (place, *others) for lock in locks.near(one))
    if place.entry is None or place.is_hidden:
        return State(Validators(exists=place.exists), tokens)
    entry = files.describe(place.entry, request.person)
    if not isinstance(entry, File):
        return State(Validators(modified_s=modified_s(entry, request)), tokens)
    history = dates.history(request.person, entry) if request.conditions.http.has_dates else NO_HISTORY
    return State(Validators(etags(entry, request), modified_s(entry, request), history), tokens)
