"""Search a folder and the user's shares for words in the names of entries and of the folders that contain them.

There are far fewer folders than files, so each call reads all the folders, and notes which words each one's path lacks.
It then scans the folders' contents in the `entry_natural` index, in several passes. The first pass finds the names that
contain every word. Each later one takes the folders that lack the same words, and looks only for those.

Folders are only ever read downwards from a share, so the names above it can't affect the results.
"""

from __future__ import annotations

import json
from collections import defaultdict
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import JOIN, SQL, NodeList, Tuple

from cloudgrpc.core.files.search_words import MAX_WORDS
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.meta.db import is_postgres, prefer_indexes, rows
from cloudgrpc.meta.files import file_search, tree
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.files.models import Entry, Version
from cloudgrpc.meta.models import DATABASE
from cloudgrpc.meta.sharing import sharing

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from cloudgrpc.core.files.search_words import SearchWords
    from cloudgrpc.meta.files.file_search import SearchFilter, SearchHit
    from cloudgrpc.meta.files.tree import AccessibleEntry, Principal

# (pass, parent ID, kind, sort key). Pass 0 covers the shared entries themselves, with their own ID as the second value.
Cursor = tuple[int, str, str, str]

CANDIDATES_PER_BATCH = 500
MAX_BATCHES_PER_CALL = 20
SHARES_PER_QUERY = 1000
# If more entries than this have a matching date, don't filter folders by date: the scan will soon find enough.
MAX_DATED_ENTRIES = 2000


@dataclass(frozen=True)
class WordQuery:
    words: SearchWords
    criteria: SearchFilter
    with_shares: bool


class _Scope(NamedTuple):
    """The searched folder, or a shared file or folder."""

    top: AccessibleEntry
    path: str
    is_share: bool


class _Folder(NamedTuple):
    scope: _Scope
    path: str
    # The words that aren't in the folder's name or in those above it.
    missing_words: int


class _Candidate(NamedTuple):
    position: Cursor
    entry_id: str
    # The folder that contains the entry. A shared entry has a stand-in, because its real folder is private.
    folder: _Folder


def search(
    person: Principal, folder_id: str, query: WordQuery, after: Cursor | None, limit: int
) -> tuple[list[SearchHit], Cursor | None]:
    """Return up to `limit` matches, and the `after` for the next call, or None at the end.

    A page can be empty even if more pages follow.

    Raises: Missing.
    """
    searched = tree.resolve_folder(person, folder_id)
    shares = _list_shares(person) if query.with_shares else []
    prefer_indexes(for_order=True)
    scopes = [_Scope(searched, searched.path.rstrip("/"), is_share=False), *shares]
    matches: list[tuple[_Candidate, str]] = []
    last = None
    for count, batch in enumerate(_iter_candidates(scopes, query, after or (0, "", "", "")), 1):
        matches += _check_candidates(batch, query)
        if len(matches) > limit or count == MAX_BATCHES_PER_CALL:
            last = batch[-1].position
            break
    page = matches[: min(limit, count_fitting(len(path.encode()) for _, path in matches))]
    if len(page) < len(matches):
        last = page[-1][0].position
    return _load_hits(person, page), last


def _list_shares(person: Principal) -> list[_Scope]:
    """Return the accepted shares, except those that the user reaches through another accepted share."""
    shares, cursor = sharing.list_received(person, None, SHARES_PER_QUERY, ACCEPTED)
    while cursor:
        page, cursor = sharing.list_received(person, cursor, SHARES_PER_QUERY, ACCEPTED)
        shares += page
    accepted_ids = {share.share_id for share in shares}
    scopes = []
    for share in shares:
        top = tree.resolve_entry(person, share.entry_id)
        if top.share_id == share.share_id or top.share_id not in accepted_ids:
            scopes.append(_Scope(top, f"shared:{share.owner_email}/{share.share_name}", is_share=True))
    return scopes


def _read_folders(scopes: list[_Scope], words: SearchWords) -> dict[str, _Folder]:
    """Return all the folders in the scopes by ID, reading one level at a time."""
    folders = {}
    for scope in scopes:
        if scope.top.is_folder:
            missing_words = words.find_missing(words.all, scope.top.name if scope.is_share else "")
            folders[scope.top.entry_id] = _Folder(scope, scope.path, missing_words)
    level = list(folders)
    while level:
        query = Entry.select(Entry.entry_id, Entry.parent, Entry.name)
        query = query.where(_is_one_of(Entry.parent, level), Entry.kind == "folder")
        level = []
        # Skip peewee's row conversion, which would take longer than the query.
        for entry_id, parent_id, name in DATABASE.execute(query).fetchall():
            if entry_id not in folders:
                scope, path, missing_words = folders[parent_id]
                folders[entry_id] = _Folder(scope, f"{path}/{name}", words.find_missing(missing_words, name))
                level.append(entry_id)
    return folders


def _iter_candidates(scopes: list[_Scope], query: WordQuery, after: Cursor) -> Iterator[list[_Candidate]]:
    """Yield the entries that may match in non-empty batches, in the order of their positions."""
    words = query.words
    shares = {scope.top.entry_id: scope for scope in scopes if scope.is_share}
    shared_entries = [
        _Candidate((0, entry_id, "", ""), entry_id, _Folder(scope, "", words.all))
        for entry_id, scope in sorted(shares.items())
        if (0, entry_id, "", "") > after and not words.find_missing(words.all, scope.top.name)
    ]
    if shared_entries:
        yield shared_entries

    folders = _read_folders(scopes, words)
    owner_id = scopes[0].top.owner_id
    dated_ids = _find_folders_with_dates(owner_id, list(folders), query.criteria)
    if dated_ids is not None:
        folders = {key: one for key, one in folders.items() if key in dated_ids or one.scope.top.owner_id != owner_id}
    by_missing_words = defaultdict(list)
    for folder_id, folder in folders.items():
        by_missing_words[folder.missing_words].append(folder_id)
    by_missing_words[words.all] = list(folders)
    for wanted in sorted(by_missing_words, key=_get_pass):
        number = _get_pass(wanted)
        if number < after[0]:
            continue
        start = after[1:] if number == after[0] else ("", "", "")
        for batch in _scan(by_missing_words[wanted], query, wanted, start):
            # Skip nested shares, because each is only returned from its own scope.
            candidates = [
                _Candidate((number, parent_id, kind, key), entry_id, folders[parent_id])
                for parent_id, kind, key, entry_id in batch
                if entry_id not in shares
            ]
            if candidates:
                yield candidates


def _find_folders_with_dates(owner_id: str, folder_ids: list[str], criteria: SearchFilter) -> set[str] | None:
    """Return the owner's folders that may contain an entry in the date range, or None if any of them may.

    Dates aren't in the scanned index, so a scan for a rare date would otherwise read every file's rows.
    """
    if criteria.newer_than is None and criteria.older_than is None:
        return None

    def find_parents(query: Any) -> set[str] | None:
        found = rows(query.limit(MAX_DATED_ENTRIES + 1))
        return {parent_id for (parent_id,) in found} if len(found) <= MAX_DATED_ENTRIES else None

    versions = Version.select(Entry.parent).join(Entry, JOIN.CROSS)
    versions = versions.where(Version.owner_id == owner_id, Entry.entry_id == Version.entry)
    by_client_date = find_parents(versions.where(criteria.build_date_condition(Version.modified_ns / 1000)))
    if by_client_date is None:
        return None
    # If the client sent no date, a file's date is when it was stored. Either query finds all such matches.
    files = Entry.select(Entry.parent).where(Entry.account == owner_id, Entry.kind == SQL("'file'"))
    by_stored_date = find_parents(files.where(criteria.build_date_condition(Entry.modified_at)))
    if by_stored_date is None:
        by_stored_date = find_parents(versions.where(Version.modified_ns.is_null()))
    if by_stored_date is None:
        return None
    subfolders = _select_matching(criteria, Entry.parent).where(_is_one_of(Entry.entry_id, folder_ids))
    return by_client_date | by_stored_date | {parent_id for (parent_id,) in DATABASE.execute(subfolders).fetchall()}


def _get_pass(wanted_words: int) -> int:
    """Return the number of the pass that looks for these words. Passes with more words come first."""
    return (MAX_WORDS + 1 - wanted_words.bit_count()) << MAX_WORDS | wanted_words


def _scan(
    folder_ids: list[str], query: WordQuery, wanted_words: int, after: tuple[str, ...]
) -> Iterator[list[tuple[str, str, str, str]]]:
    """Yield batches of (parent ID, kind, sort key, ID) for the folders' children whose names may have the words."""
    order = Entry.parent, Entry.kind, Entry.sort_key
    children = _select_matching(query.criteria, *order, Entry.entry_id).order_by(*order).limit(CANDIDATES_PER_BATCH)
    pattern = query.criteria.name
    for parts in [*query.words.list_key_parts(wanted_words), *([pattern.key_parts] if pattern else [])]:
        # Spell out the operator, because peewee's `like` becomes GLOB on SQLite.
        children = children.where(NodeList([Entry.sort_key, SQL("LIKE"), "%".join(["", *parts, ""])]))
    while True:
        # Two queries, so that the index can go straight to the cursor within a large folder.
        batch = []
        if after[0] in folder_ids:
            batch = rows(children.where(Entry.parent == after[0], Tuple(*order[1:]) > Tuple(*after[1:])))
        if len(batch) < CANDIDATES_PER_BATCH:
            later_ids = [folder_id for folder_id in folder_ids if folder_id > after[0]]
            batch += rows(children.where(_is_one_of(Entry.parent, later_ids)).limit(CANDIDATES_PER_BATCH - len(batch)))
        yield batch
        if len(batch) < CANDIDATES_PER_BATCH:
            return
        after = batch[-1][:3]


def _check_candidates(candidates: list[_Candidate], query: WordQuery) -> list[tuple[_Candidate, str]]:
    """Return the candidates that really match, each with its path."""
    ids_by_owner = defaultdict(list)
    for candidate in candidates:
        ids_by_owner[candidate.folder.scope.top.owner_id].append(candidate.entry_id)
    names: dict[str, str] = {}
    for owner_id, entry_ids in ids_by_owner.items():
        named = _select_matching(query.criteria, Entry.entry_id, Entry.name)
        if query.criteria.without_hidden_photos:
            named = named.where(file_search.is_not_hidden(owner_id))
        names.update(rows(named.where(_is_one_of(Entry.entry_id, entry_ids))))

    words = query.words
    matches = []
    for candidate in candidates:
        name = names.get(candidate.entry_id)
        if name is None or not query.criteria.matches_name(name):
            continue
        number, folder = candidate.position[0], candidate.folder
        missing_words = words.find_missing(words.all, name)
        if number <= _get_pass(words.all):
            is_match = not missing_words
        else:
            # The first pass has already found the names that contain every word.
            is_match = bool(missing_words) and not missing_words & folder.missing_words
        if is_match:
            matches.append((candidate, f"{folder.path}/{name}" if number else folder.scope.path))
    return matches


def _load_hits(person: Principal, matches: list[tuple[_Candidate, str]]) -> list[SearchHit]:
    paths = {candidate.entry_id: path for candidate, path in matches}
    scopes = {candidate.entry_id: candidate.folder.scope for candidate, _ in matches}
    hits = {}
    for is_own in (True, False):
        entry_ids = [entry_id for entry_id, scope in scopes.items() if scope.top.is_own == is_own]
        for hit in file_search.load_results(person, entry_ids, paths, is_own=is_own):
            hits[hit.entry.file_id if isinstance(hit.entry, File) else hit.entry.folder_id] = hit
    return [
        _add_share(hits[entry_id], entry_id, scope.top) if scope.is_share else hits[entry_id]
        for entry_id, scope in scopes.items()
    ]


def _add_share(hit: SearchHit, entry_id: str, top: AccessibleEntry) -> SearchHit:
    # The folder that contains a shared entry is private.
    entry = replace(hit.entry, parent_id="") if entry_id == top.entry_id else hit.entry
    return replace(hit, entry=entry, permission=top.permission, share_entry_id=top.entry_id, share_entry_name=top.name)


def _select_matching(criteria: SearchFilter, *columns: Any) -> Any:
    # Both databases skip the join unless a criterion needs it.
    query = Entry.select(*columns).join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    return query.where(file_search.build_condition(criteria))


def _is_one_of(column: Any, ids: Collection[str]) -> Any:
    """Return `column IN ids` with a single parameter, because peewee is slow to compile thousands of them."""
    if is_postgres():
        return NodeList([column, SQL("= ANY(CAST(%s AS text[]))", ["{" + ",".join(ids) + "}"])])
    return NodeList([column, SQL("IN (SELECT value FROM json_each(?))", [json.dumps(list(ids))])])
