"""Check a request's conditions and any locks that might block it."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

from cloudgrpc.core.transfers.preconditions import NO_HISTORY, Validators, make_file_etags
from cloudgrpc.core.webdav.conditions import ETAG_DIGITS, NO_CONDITIONS, DavResourceState
from cloudgrpc.errors import ConditionFailed, DavRefused
from cloudgrpc.gateway.meta.files import dates, files
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.webdav import locks
from cloudgrpc.gateway.meta.webdav.path_lookup import locate

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.core.webdav.conditions import Names
    from cloudgrpc.core.webdav.locks import PathLock
    from cloudgrpc.gateway.meta.files.descriptions import Folder
    from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest, ResolvedDavPath

# The desktop app rejects files with a timestamp outside this range.
APP_TIMESTAMP_RANGE_S = range(1, (1 << 32) - 1)


def check_conditions(request: DavRequest, resolved: ResolvedDavPath, *others: ResolvedDavPath) -> None:
    """Check the HTTP preconditions and If header against the current ETags, dates and lock tokens.

    `others` are any other paths that the request changes, such as the destination of a move.

    Raises: ConditionFailed.
    """
    if request.conditions == NO_CONDITIONS:
        return

    @cache
    def get_state(names: Names | None) -> DavResourceState:
        # Include the other paths too, because clients may send a destination's lock token without its URL.
        if names == resolved.names:
            return _get_state(request, resolved, *others)
        return DavResourceState() if names is None else _get_state(request, locate(request.caller, names))

    if not request.conditions.are_satisfied(get_state(resolved.names), get_state):
        raise ConditionFailed(path=resolved.path)


def check_unlocked(request: DavRequest, resolved: ResolvedDavPath, *, removes: bool = False) -> None:
    """Check that the request has the lock tokens needed to write, create or remove an entry.

    Raises: PathLocked.
    """
    locks.check_unlocked(resolved, request.caller.account_id, request.conditions.tokens, removes=removes)


def check_still_unlocked(request: DavRequest) -> None:
    """Check that no one has locked the path of an upload in progress. Raises: PathLocked."""
    check_unlocked(request, locate(request.caller, request.names))


def filter_held_locks(request: DavRequest, candidates: Iterable[PathLock]) -> list[PathLock]:
    return locks.filter_held(candidates, request.caller.account_id, request.conditions.tokens)


def check_name_encoding(request: DavRequest, resolved: ResolvedDavPath) -> None:
    """Stop a sync app from confusing two entries whose names differ only in how accents are encoded.

    A local disk can store both. The app would upload one over the other, and then overwrite the first on disk too.

    Raises: DavRefused.
    """
    if request.is_by_app and resolved.entry and not resolved.entry.is_top and resolved.has_different_encoding:
        raise DavRefused(
            path=resolved.path,
            reason="an item with this name already exists, with its accents encoded differently; rename it",
        )


def get_etags(file: File, request: DavRequest) -> tuple[str, ...]:
    """Return a file's ETags, starting with the one to report.

    For sync apps, an unverified digest claimed by the uploader is used too. Otherwise they would download a large file
    again once it had been verified. A false claim can only delay the download of that file's content until
    verification.
    """
    digest = file.digest or (file.claimed_digest if request.is_by_app else "")
    return make_file_etags(digest, file.version_id, ETAG_DIGITS)


def get_modified_s(entry: File | Folder, request: DavRequest) -> int:
    """Return the modification time reported by a client, falling back to the upload time."""
    reported_ns = entry.attributes.modified_ns
    if reported_ns is None or (request.is_by_app and reported_ns // 10**9 not in APP_TIMESTAMP_RANGE_S):
        return entry.modified_at // 10**6
    return reported_ns // 10**9


def _get_state(request: DavRequest, resolved: ResolvedDavPath, *others: ResolvedDavPath) -> DavResourceState:
    """Return the state that conditions are evaluated against: a path's ETags, date and nearby lock tokens.

    Locks near `others` are included too. A file's earlier dates are only loaded if the request has a date condition.
    """
    tokens = frozenset(lock.token for affected in (resolved, *others) for lock in locks.find_nearby(affected))
    if resolved.entry is None or resolved.is_hidden:
        return DavResourceState(Validators(exists=resolved.exists), tokens)
    entry = files.describe(resolved.entry, request.caller)
    if not isinstance(entry, File):
        return DavResourceState(Validators(modified_s=get_modified_s(entry, request)), tokens)
    history = dates.get_history(request.caller, entry) if request.conditions.http.has_dates else NO_HISTORY
    return DavResourceState(Validators(get_etags(entry, request), get_modified_s(entry, request), history), tokens)
