"""Search a timeline by its photos' places and text, as well as by their captions.

The database can't filter by encrypted words, so each call scans a bounded stretch of the timeline, newest first.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple

from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.photos.search import build_key_parts
from cloudgrpc.core.search.content_words import ContentWords
from cloudgrpc.gateway.meta.db import prefer_indexes
from cloudgrpc.gateway.meta.files import file_search, search_scopes, totals
from cloudgrpc.gateway.meta.files.file_search import SearchPage
from cloudgrpc.gateway.meta.files.models import Entry
from cloudgrpc.gateway.meta.models import DATABASE
from cloudgrpc.gateway.meta.photos import timeline
from cloudgrpc.gateway.meta.photos.models import StoredCaption
from cloudgrpc.gateway.meta.prepared import BATCH_SIZE
from cloudgrpc.gateway.meta.search import content_access, eligibility, index_rows, sweep
from cloudgrpc.gateway.meta.search.content_matching import ContentMatcher

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.files.search_scopes import Scope
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter

# The date and ID of the last photo that was covered.
Cursor = tuple[int, str]

MAX_PHOTOS_PER_CALL = 10_000


class _Photo(NamedTuple):
    taken_at: int
    entry_id: str
    parent_id: str
    name: str
    version_id: str
    day: int
    is_eligible: bool
    caption_key: str | None


def list_page(
    principal: Principal, photo_filter: PhotoFilter, after: Cursor | None, limit: int
) -> tuple[SearchPage, Cursor | None]:
    """Return a page like `timeline.list_page`, which can be empty even if more follow. Raises: Missing."""
    if not _needs_index(photo_filter):
        hits, last = timeline.list_page(principal, photo_filter, after, limit)
        return SearchPage(hits), last
    (scope,) = search_scopes.list_scopes(principal, photo_filter.folder_id, with_shares=False)
    photos, page, last = _scan(principal, scope, photo_filter, after, limit)
    hits, last_fitting = file_search.build_dated_page(principal, scope.top, [photo[:4] for photo in photos], limit)
    if photo_filter.joins_live_photos:
        hits = timeline.attach_live_videos(principal, scope.top, hits)
    return replace(page, hits=hits), last_fitting or last


def list_months(
    principal: Principal, photo_filter: PhotoFilter, after: Cursor | None
) -> tuple[list[tuple[str, int]], SearchPage, Cursor | None]:
    """Return counts like `timeline.list_months`, a page with only the unread count, and the next call's cursor."""
    if not _needs_index(photo_filter):
        return timeline.list_months(principal, photo_filter), SearchPage([]), None
    (scope,) = search_scopes.list_scopes(principal, photo_filter.folder_id, with_shares=False)
    photos, page, last = _scan(principal, scope, photo_filter, after, MAX_PHOTOS_PER_CALL)
    counts = Counter(totals.day_to_month(photo.day) for photo in photos)
    return sorted(counts.items(), reverse=True), page, last


def _needs_index(photo_filter: PhotoFilter) -> bool:
    return (
        photo_filter.search.in_contents and bool(build_key_parts(photo_filter.search.words)) and index_rows.is_enabled()
    )


def _scan(
    principal: Principal, scope: Scope, photo_filter: PhotoFilter, after: Cursor | None, limit: int
) -> tuple[list[_Photo], SearchPage, Cursor | None]:
    owner_id = scope.top.owner_id
    words = SearchWords(photo_filter.search.words, "words")
    matcher = ContentMatcher(ContentWords(words.terms))
    caption_parts = {bit: parts for bit, term in words.terms.items() if (parts := build_key_parts(term.text))}
    photos = _list_photos(principal, scope, photo_filter, after)
    folders = search_scopes.read_folders([scope], words, with_locked=False)
    files = [
        (photo.entry_id, photo.parent_id, photo.version_id)
        for photo in photos
        if photo.is_eligible and photo.parent_id in folders
    ]
    allowed_ids = content_access.list_downloadable(principal, owner_id, folders, files)

    def is_match(photo: _Photo) -> bool:
        missing = sum(caption_parts)
        if key := photo.caption_key:
            missing = sum(bit for bit, parts in caption_parts.items() if not all(part in key for part in parts))
            if caption_parts and not missing:
                return True
        # An emoji can only be in a caption.
        if photo.entry_id not in allowed_ids or missing & ~matcher.words.all:
            return False
        missing = words.find_missing(missing & folders[photo.parent_id].missing_words, photo.name)
        match = matcher.match(owner_id, photo.version_id, missing)
        return match is not None and (not match.in_text & matcher.words.phrases or matcher.confirm(match) is not None)

    matches: list[_Photo] = []
    last = None
    for number, photo in enumerate(photos):
        if len(matches) == limit or number == MAX_PHOTOS_PER_CALL or not matcher.may_read_text:
            last = photos[number - 1][:2]
            break
        if number % BATCH_SIZE == 0:
            version_ids = [photo.version_id for photo in photos[number : number + BATCH_SIZE]]
            matcher.load(version_ids)
        if is_match(photo):
            matches.append(photo)
    unread_ids = matcher.unread_ids
    return matches, SearchPage([], len(unread_ids), is_waiting_for_admin=sweep.is_any_waiting(unread_ids)), last


def _list_photos(principal: Principal, scope: Scope, photo_filter: PhotoFilter, after: Cursor | None) -> list[_Photo]:
    """Return the next photos that match everything but the words, with one too many if more follow."""
    without_words = replace(photo_filter, search=replace(photo_filter.search, words=""))
    prefer_indexes(for_order=without_words.uses_date_index)
    caption_key = StoredCaption.select(StoredCaption.search_key).where(StoredCaption.entry == Entry.entry_id)
    query = timeline.select_page_rows(principal.account_id, scope.top, without_words)
    query = query.select_extend(Entry.version_id, totals.DAY, eligibility.is_eligible(scope.top.owner_id), caption_key)
    # Skip peewee's row conversion, which would take longer than the query.
    found = DATABASE.execute(file_search.paginate_by_time(query, after, MAX_PHOTOS_PER_CALL + 1)).fetchall()
    return list(map(_Photo._make, found))
