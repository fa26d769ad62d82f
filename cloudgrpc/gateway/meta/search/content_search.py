"""Search inside files, by scanning the encrypted word lists of the files that the user can download.

The scan is linear, so a search proceeds in rounds that each cover a bounded number of files. A round's matches are
ranked, and returned in one or more pages. Files are scanned one drive at a time, starting with the user's own. Every
drive's documents come before any photos, so that a large camera roll doesn't delay them.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

from peewee import JOIN, SQL, Case, ModelSelect, Select

from cloudgrpc.core.paging import count_fitting
from cloudgrpc.core.photos.media import KINDS_BY_EXTENSION
from cloudgrpc.core.search.content_words import ContentWords
from cloudgrpc.core.search.readable_files import MAX_BYTES_BY_EXTENSION, UNSUPPORTED_EXTENSIONS, explain_skipped
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import file_search, search_scopes
from cloudgrpc.gateway.meta.files.file_search import PartlyReadFile, SearchPage
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.search_scopes import FoundPath, is_one_of
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.search import content_access, eligibility, index_rows, sweep
from cloudgrpc.gateway.meta.search.content_matching import ContentMatcher

if TYPE_CHECKING:
    from cloudgrpc.core.search.snippets import ContentMatch
    from cloudgrpc.gateway.meta.files.search_scopes import Scope, SearchedFolder, WordQuery
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.search.content_matching import IndexMatch

# A file's position in the scan: (stage, owner's email or "" for the user's own drive, parent ID, sort key). A file that
# is itself shared has "" and its own ID instead, because its folder is private. A page token may have the position of
# a file that the user can't download, which only gives away a name that they can list.
Position = tuple[int, str, str, str]
NO_POSITION: Position = (0, "", "", "")
_DOCUMENTS, _PHOTOS = range(2)
_PHOTO_EXTENSIONS = [extension for extension, kind in KINDS_BY_EXTENSION.items() if kind == "picture"]

MAX_FILES_PER_ROUND = 10_000
MAX_DRIVES_PER_ROUND = 20
MAX_LIST_BYTES_PER_ROUND = 48 << 20
LISTS_PER_QUERY = prepared.BATCH_SIZE


class Cursor(NamedTuple):
    # The round covers the files after this position.
    after: Position = NO_POSITION
    # The rest are only set within a round: its last position, unless it's the last round, and the last match so far.
    until: Position = NO_POSITION
    score: int = 0
    entry_id: str = ""


class _Document(NamedTuple):
    position: Position
    entry_id: str
    version_id: str
    name: str
    # None for a file that is itself shared.
    folder: SearchedFolder | None
    scope: Scope
    # False if its size or format rules out reading it.
    is_readable: bool
    # True for a hidden photo that is only counted.
    is_omitted: bool


class _Match(NamedTuple):
    document: _Document
    found: IndexMatch

    @property
    def rank(self) -> tuple[int, str]:
        return self.found.score, self.document.entry_id


def search(
    principal: Principal, folder_id: str, query: WordQuery, cursor: Cursor, limit: int
) -> tuple[SearchPage, Cursor | None]:
    """Return up to `limit` files that only match because of their contents, and the next call's cursor, if any.

    A page can be empty even if more pages follow. Raises: Missing.
    """
    scopes = search_scopes.list_scopes(principal, folder_id, with_shares=query.with_shares)
    words = ContentWords(query.words.terms)
    if not words.all or not index_rows.is_enabled():
        return SearchPage([]), None
    prefer_indexes(for_order=True)
    documents, until = _list_round(principal, scopes, query, cursor)
    matcher = ContentMatcher(words)
    matches, stopped_at = _rank(documents, query, matcher)
    omitted_ids = {document.version_id for document in documents if document.is_omitted}
    unread_ids = [version_id for version_id in matcher.unread_ids if version_id not in omitted_ids]
    partly_read = _list_partly_read(documents, matcher)
    until = stopped_at or until
    if cursor.entry_id:
        # The round's first page has already counted its unread files.
        matches, unread_ids = [match for match in matches if match.rank < (cursor.score, cursor.entry_id)], []
        partly_read = []

    confirmed, hidden_numbers, checked_count = _confirm(matches, matcher, limit)
    paths = [_get_path(match.document) for match, _ in confirmed]
    fitting_count = count_fitting(len(found.path.encode()) for found in paths)
    if fitting_count < len(confirmed):
        checked_count = matches.index(confirmed[fitting_count][0])
    hits = search_scopes.load_hits(principal, paths[:fitting_count])
    hits = [replace(hit, content_match=content_match) for hit, (_, content_match) in zip(hits, confirmed, strict=False)]
    # The texts show which files have the words together. The cursor keeps the word lists' order, so no file is skipped.
    hits.sort(key=lambda hit: hit.content_match.score if hit.content_match else 0, reverse=True)
    hidden_count = sum(number < checked_count for number in hidden_numbers)
    page = SearchPage(hits, len(unread_ids), hidden_count, sweep.is_any_waiting(unread_ids))
    # The list gets the room that the matches leave in the response.
    listed = partly_read[:limit]
    all_paths = [hit.path for hit in hits] + [file.path for file in listed]
    listed_count = count_fitting(len(path.encode()) for path in all_paths) - len(hits)
    page = replace(page, partly_read_count=len(partly_read), partly_read=tuple(listed[:listed_count]))
    if checked_count < len(matches):
        return page, Cursor(cursor.after, until, *matches[checked_count - 1].rank)
    return page, None if until == NO_POSITION else Cursor(until)


def _list_partly_read(documents: list[_Document], matcher: ContentMatcher) -> list[PartlyReadFile]:
    """Return the searched documents that have a gap. Those that only may have one come last."""
    files = [
        PartlyReadFile(document.entry_id, _get_path(document).path, gap)
        for document in documents
        if (gap := matcher.gaps.get(document.version_id)) and not document.is_omitted
    ]
    return sorted(files, key=lambda file: file.reason == "outdated")


def _list_round(
    principal: Principal, scopes: list[Scope], query: WordQuery, cursor: Cursor
) -> tuple[list[_Document], Position]:
    """Return the round's files that the user can download, and its last position, or `NO_POSITION` if none follow."""
    folders = search_scopes.read_folders(scopes, query.words, with_locked=False)
    drives: dict[tuple[int, str], list[Scope]] = defaultdict(list)
    for scope in scopes:
        for stage in (_DOCUMENTS, _PHOTOS):
            if not query.only_hidden or (stage == _PHOTOS and scope.top.is_own):
                drives[stage, "" if scope.top.is_own else scope.top.owner_email].append(scope)

    documents: list[_Document] = []
    scanned_count = 0
    for number, drive in enumerate(sorted(drive for drive in drives if drive >= cursor.after[:2])):
        if number == MAX_DRIVES_PER_ROUND:
            return documents, _cap((*drive, "", ""), cursor)
        after = max(cursor.after, (*drive, "", ""))
        scanned = _scan_drive(drives[drive], folders, query, after, MAX_FILES_PER_ROUND - scanned_count + 1)
        files = [(document.entry_id, document.position[2], document.version_id) for document in scanned]
        allowed_ids = content_access.list_downloadable(principal, drives[drive][0].top.owner_id, folders, files)
        for document in scanned:
            if cursor.until != NO_POSITION and document.position > cursor.until:
                return documents, cursor.until
            if scanned_count == MAX_FILES_PER_ROUND:
                return documents, after
            after = document.position
            scanned_count += 1
            if document.entry_id in allowed_ids:
                documents.append(document)
    return documents, NO_POSITION


def _cap(position: Position, cursor: Cursor) -> Position:
    return position if cursor.until == NO_POSITION else min(position, cursor.until)


def _scan_drive(
    scopes: list[Scope], folders: dict[str, SearchedFolder], query: WordQuery, after: Position, limit: int
) -> list[_Document]:
    """Return the next documents or photos in one drive's scopes, in order. There may be more than `limit`."""
    stage, drive, after_folder_id, after_key = after
    owner_id = scopes[0].top.owner_id
    files = _select_documents(scopes[0], query, stage)
    shared_files = {scope.top.entry_id: scope for scope in scopes if not scope.top.is_folder}
    documents = []
    if shared_files and not after_folder_id:
        later_ids = [entry_id for entry_id in shared_files if entry_id > after_key]
        shared_rows = _fetch(files.where(is_one_of(Entry.entry_id, later_ids)))
        for _, _, entry_id, version_id, name, is_readable, is_omitted in shared_rows:
            scope = shared_files[entry_id]
            documents.append(
                _Document(
                    (stage, drive, "", entry_id), entry_id, version_id, name, None, scope, is_readable, is_omitted
                )
            )
        documents.sort(key=lambda document: document.position)

    folder_ids = [folder_id for folder_id, folder in folders.items() if folder.scope.top.owner_id == owner_id]
    # A shared file is only returned from its own scope.
    children = files.where(Entry.entry_id.not_in(list(shared_files))) if shared_files else files
    children = children.order_by(Entry.parent, Entry.kind, Entry.sort_key)
    # Two queries, so that the index can go straight to the cursor within a large folder.
    rows = []
    if after_folder_id in folder_ids:
        rows = _fetch(children.where(Entry.parent == after_folder_id, Entry.sort_key > after_key).limit(limit))
    later_ids = [folder_id for folder_id in folder_ids if folder_id > after_folder_id]
    if later_ids and len(rows) < limit:
        rows += _fetch(children.where(is_one_of(Entry.parent, later_ids)).limit(limit - len(rows)))
    for parent_id, key, entry_id, version_id, name, is_readable, is_omitted in rows:
        folder = folders[parent_id]
        position = stage, drive, parent_id, key
        documents.append(_Document(position, entry_id, version_id, name, folder, folder.scope, is_readable, is_omitted))
    return documents


def _select_documents(scope: Scope, query: WordQuery, stage: int) -> ModelSelect[Entry]:
    owner_id = scope.top.owner_id
    extensions = _PHOTO_EXTENSIONS if stage == _PHOTOS else [*MAX_BYTES_BY_EXTENSION, *UNSUPPORTED_EXTENSIONS]
    files = (
        Entry.select(Entry.parent, Entry.sort_key, Entry.entry_id, Entry.version_id, Entry.name)
        # CROSS JOIN makes SQLite start with the folders' index.
        .join(Version, JOIN.CROSS)
        .where(file_search.may_have_extension(extensions), Version.version_id == Entry.version_id)
        .where(eligibility.is_searched(owner_id), file_search.build_condition(query.search_filter))
    )
    if stage == _PHOTOS:
        files = files.where(eligibility.is_readable()).select_extend(SQL("TRUE"))
    else:
        # Unlike a bare condition, CASE lets SQLite stop at the first type that fits.
        files = files.select_extend(Case(None, [(eligibility.is_readable(), SQL("TRUE"))], SQL("FALSE")))
    is_hidden = file_search.is_hidden_photo(owner_id)
    if query.only_hidden:
        files = files.where(is_hidden)
    elif query.search_filter.without_hidden_photos:
        if query.count_hidden and scope.top.is_own and stage == _PHOTOS:
            return files.select_extend(is_hidden)
        # This applies to documents too, because a photo can be renamed to look like one.
        files = files.where(~is_hidden)
    return files.select_extend(SQL("FALSE"))


def _rank(
    documents: list[_Document], query: WordQuery, matcher: ContentMatcher
) -> tuple[list[_Match], Position | None]:
    """Return the documents whose word lists or places match, best first.

    If the lists were too long for one round, also return the last position that was covered.
    """
    all_words = matcher.words.all
    matches = []
    stopped_at = None
    for number, document in enumerate(documents):
        if matcher.loaded_bytes >= MAX_LIST_BYTES_PER_ROUND:
            stopped_at = documents[number - 1].position
            break
        if number % LISTS_PER_QUERY == 0:
            matcher.load([document.version_id for document in documents[number : number + LISTS_PER_QUERY]])
        missing_words = document.folder.missing_words if document.folder else all_words
        wanted = query.words.find_missing(missing_words & all_words, document.name)
        if not wanted or not query.search_filter.matches_name(document.name):
            continue
        if not document.is_readable:
            matcher.gaps[document.version_id] = explain_skipped(document.name)
        elif index_match := matcher.match(document.scope.top.owner_id, document.version_id, wanted):
            matches.append(_Match(document, index_match))
    matches.sort(key=lambda match: match.rank, reverse=True)
    return matches, stopped_at


def _confirm(
    matches: list[_Match], matcher: ContentMatcher, limit: int
) -> tuple[list[tuple[_Match, ContentMatch]], list[int], int]:
    """Check the best matches' phrases. Return those to show, the hidden ones' indexes, and how many were checked."""
    confirmed: list[tuple[_Match, ContentMatch]] = []
    hidden_numbers: list[int] = []
    for number, match in enumerate(matches):
        if len(confirmed) == limit or not matcher.may_read_text:
            return confirmed, hidden_numbers, number
        content_match = matcher.confirm(match.found)
        if content_match and match.document.is_omitted:
            hidden_numbers.append(number)
        elif content_match:
            confirmed.append((match, content_match))
    return confirmed, hidden_numbers, len(matches)


def _get_path(document: _Document) -> FoundPath:
    path = f"{document.folder.path}/{document.name}" if document.folder else document.scope.path
    return FoundPath(document.entry_id, document.scope, path)


def _fetch(query: Select) -> list[Any]:
    # Skip peewee's row conversion, which would take longer than the query.
    return list(DATABASE.execute(query).fetchall())
