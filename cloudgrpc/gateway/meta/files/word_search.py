"""Search a folder and the user's shares for words in the names of entries and of the folders that contain them.

There are far fewer folders than files, so each call reads all the folders, and notes which words each one's path lacks.
It then scans the folders' contents in the `entry_natural` index, in several passes. The first pass finds the names that
contain every word. Each later one takes the folders that lack the same words, and looks only for those.
"""

from __future__ import annotations

from collections import defaultdict
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import JOIN, SQL, ModelSelect, NodeList, Select, Tuple

from cloudgrpc.core.files.search_words import MAX_WORDS
from cloudgrpc.core.paging import count_fitting
from cloudgrpc.gateway.meta.db import prefer_indexes, rows
from cloudgrpc.gateway.meta.files import file_search, search_scopes
from cloudgrpc.gateway.meta.files.file_search import SearchPage
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.search_scopes import FoundPath, SearchedFolder, is_one_of
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.meta.files.file_search import SearchFilter
    from cloudgrpc.gateway.meta.files.search_scopes import Scope, WordQuery
    from cloudgrpc.gateway.meta.files.tree import Principal

# (pass, parent ID, kind, sort key). Pass 0 covers the shared entries themselves, with their own ID as the second value.
Cursor = tuple[int, str, str, str]

CANDIDATES_PER_BATCH = 500
MAX_BATCHES_PER_CALL = 20
# If more entries than this have a matching date, don't filter folders by date: the scan will soon find enough.
MAX_DATED_ENTRIES = 2000


class _Candidate(NamedTuple):
    position: Cursor
    entry_id: str
    # The folder that contains the entry. A shared entry has a stand-in, because its real folder is private.
    folder: SearchedFolder


def search(
    principal: Principal, folder_id: str, query: WordQuery, after: Cursor | None, limit: int
) -> tuple[SearchPage, Cursor | None]:
    """Return up to `limit` matches, and the `after` for the next call, or None at the end.

    A page can be empty even if more pages follow.

    Raises: Missing.
    """
    scopes = search_scopes.list_scopes(principal, folder_id, with_shares=query.with_shares and not query.only_hidden)
    prefer_indexes(for_order=True)
    matches: list[tuple[_Candidate, str]] = []
    hidden: list[tuple[_Candidate, str]] = []
    last = None
    for count, batch in enumerate(_iter_candidates(scopes, query, after or (0, "", "", "")), 1):
        found = _check_candidates(batch, query, wants_hidden=query.only_hidden)
        matches += found
        if query.count_hidden and query.search_filter.without_hidden_photos and not query.only_hidden:
            found_ids = {candidate.entry_id for candidate, _ in found}
            omitted = [candidate for candidate in batch if candidate.entry_id not in found_ids]
            hidden += _check_candidates(omitted, query, wants_hidden=True)
        if len(matches) > limit or count == MAX_BATCHES_PER_CALL:
            last = batch[-1].position
            break
    page = matches[: min(limit, count_fitting(len(path.encode()) for _, path in matches))]
    if len(page) < len(matches):
        last = page[-1][0].position
    hits = search_scopes.load_hits(
        principal, [FoundPath(candidate.entry_id, candidate.folder.scope, path) for candidate, path in page]
    )
    hidden_count = sum(last is None or candidate.position <= last for candidate, _ in hidden)
    return SearchPage(hits, hidden_count=hidden_count), last


def _iter_candidates(scopes: list[Scope], query: WordQuery, after: Cursor) -> Iterator[list[_Candidate]]:
    """Yield the entries that may match in non-empty batches, in the order of their positions."""
    words = query.words
    shares = {scope.top.entry_id: scope for scope in scopes if scope.is_share}
    shared_entries = [
        _Candidate((0, entry_id, "", ""), entry_id, SearchedFolder(scope, "", words.all))
        for entry_id, scope in sorted(shares.items())
        if (0, entry_id, "", "") > after and not words.find_missing(words.all, scope.top.name)
    ]
    if shared_entries:
        yield shared_entries

    with_locked = not query.search_filter.without_hidden_photos and not query.only_hidden
    folders = search_scopes.read_folders(scopes, words, with_locked=with_locked)
    owner_id = scopes[0].top.owner_id
    dated_ids = _find_folders_with_dates(owner_id, list(folders), query.search_filter)
    if dated_ids is not None:
        folders = {
            key: folder for key, folder in folders.items() if key in dated_ids or folder.scope.top.owner_id != owner_id
        }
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


def _find_folders_with_dates(owner_id: str, folder_ids: list[str], search_filter: SearchFilter) -> set[str] | None:
    """Return the owner's folders that may contain an entry in the date range, or None if any of them may.

    Dates aren't in the scanned index, so a scan for a rare date would otherwise read every file's rows.
    """
    if search_filter.newer_than is None and search_filter.older_than is None:
        return None

    def find_parents(query: Select) -> set[str] | None:
        found = rows(query.limit(MAX_DATED_ENTRIES + 1))
        return {parent_id for (parent_id,) in found} if len(found) <= MAX_DATED_ENTRIES else None

    versions = Version.select(Entry.parent).join(Entry, JOIN.CROSS)
    versions = versions.where(Version.owner_id == owner_id, Entry.entry_id == Version.entry)
    by_client_date = find_parents(versions.where(search_filter.build_date_condition(Version.modified_ns / 1000)))
    if by_client_date is None:
        return None
    # If the client sent no date, a file's date is when it was stored. Either query finds all such matches.
    files = Entry.select(Entry.parent).where(Entry.account == owner_id, Entry.kind == SQL("'file'"))
    by_stored_date = find_parents(files.where(search_filter.build_date_condition(Entry.modified_at)))
    if by_stored_date is None:
        by_stored_date = find_parents(versions.where(Version.modified_ns.is_null()))
    if by_stored_date is None:
        return None
    subfolders = _select_matching(search_filter, Entry.parent).where(is_one_of(Entry.entry_id, folder_ids))
    return by_client_date | by_stored_date | {parent_id for (parent_id,) in DATABASE.execute(subfolders).fetchall()}


def _get_pass(wanted_words: int) -> int:
    """Return the number of the pass that looks for these words. Passes with more words come first."""
    return (MAX_WORDS + 1 - wanted_words.bit_count()) << MAX_WORDS | wanted_words


def _scan(
    folder_ids: list[str], query: WordQuery, wanted_words: int, after: tuple[str, ...]
) -> Iterator[list[tuple[str, str, str, str]]]:
    """Yield batches of (parent ID, kind, sort key, ID) for the folders' children whose names may have the words."""
    order = Entry.parent, Entry.kind, Entry.sort_key
    children = (
        _select_matching(query.search_filter, *order, Entry.entry_id).order_by(*order).limit(CANDIDATES_PER_BATCH)
    )
    pattern = query.search_filter.name
    for spellings in [*query.words.list_key_parts(wanted_words), *([[pattern.key_parts]] if pattern else [])]:
        # Spell out the operator, because peewee's `like` becomes GLOB on SQLite.
        likes = [NodeList([Entry.sort_key, SQL("LIKE"), "%".join(["", *parts, ""])]) for parts in spellings]
        children = children.where(reduce(or_, likes))
    while True:
        # Two queries, so that the index can go straight to the cursor within a large folder.
        batch = []
        if after[0] in folder_ids:
            batch = rows(children.where(Entry.parent == after[0], Tuple(*order[1:]) > Tuple(*after[1:])))
        if len(batch) < CANDIDATES_PER_BATCH:
            later_ids = [folder_id for folder_id in folder_ids if folder_id > after[0]]
            batch += rows(children.where(is_one_of(Entry.parent, later_ids)).limit(CANDIDATES_PER_BATCH - len(batch)))
        yield batch
        if len(batch) < CANDIDATES_PER_BATCH:
            return
        after = batch[-1][:3]


def _check_candidates(
    candidates: list[_Candidate], query: WordQuery, *, wants_hidden: bool
) -> list[tuple[_Candidate, str]]:
    """Return the candidates that really match, each with its path. `wants_hidden` selects the user's hidden photos."""
    ids_by_owner = defaultdict(list)
    for candidate in candidates:
        top = candidate.folder.scope.top
        if top.is_own or not wants_hidden:
            ids_by_owner[top.owner_id].append(candidate.entry_id)
    names: dict[str, str] = {}
    for owner_id, entry_ids in ids_by_owner.items():
        named = _select_matching(query.search_filter, Entry.entry_id, Entry.name)
        if wants_hidden:
            named = named.where(file_search.is_hidden_photo(owner_id))
        elif query.search_filter.without_hidden_photos:
            named = named.where(file_search.is_not_hidden(owner_id))
        names.update(rows(named.where(is_one_of(Entry.entry_id, entry_ids))))

    words = query.words
    matches = []
    for candidate in candidates:
        name = names.get(candidate.entry_id)
        if name is None or not query.search_filter.matches_name(name):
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


def _select_matching(search_filter: SearchFilter, *columns: Any) -> ModelSelect[Entry]:
    # Both databases skip the join unless a criterion needs it.
    query = Entry.select(*columns).join(Version, JOIN.LEFT_OUTER, on=(Version.version_id == Entry.version_id))
    return query.where(file_search.build_condition(search_filter))
