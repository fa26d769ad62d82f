"""Fill a drive and its search index without a gateway, and search it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.search_words import SearchWords
from cloudgrpc.core.search.places import pack_place
from cloudgrpc.core.search.word_lists import build_word_list, pack_text
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.decoder import towns
from cloudgrpc.gateway.meta.files import files, tree, word_search
from cloudgrpc.gateway.meta.files.file_search import SearchFilter, SearchPage
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.files.search_scopes import WordQuery
from cloudgrpc.gateway.meta.links import access_check, takedowns
from cloudgrpc.gateway.meta.photos import hidden_photos
from cloudgrpc.gateway.meta.search import content_search, index_rows
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.tree import Principal
    from support.metadata.meta_database import Meta

WEB_APP_FILTER = SearchFilter(None, "", "", None, None, without_hidden_photos=True)


class Documents:
    """Alice's drive. `ids` has its entries by path."""

    def __init__(self, database: Meta, owner: Caller) -> None:
        self.database = database
        self.owner = owner
        self.ids = {"": ""}
        self._size_bytes = 0
        database.run(index_rows.enable)

    def add(self, path: str, text: str | None = None) -> None:
        """Upload a file with a size of its own. Without a text, it hasn't been read yet."""
        parent, _, name = path.rpartition("/")
        self._size_bytes += 1
        self.ids[path] = self.database.put(self.owner, name, self._size_bytes, parent_id=self._make_folder(parent))
        if text is not None:
            packed = pack_text(text, has_pages=name.lower().endswith(".pdf"))
            self.database.run(index_rows.store, self._get_version_id(path), build_word_list(text), packed)

    def add_photo(self, path: str, location: tuple[float, float] | None, text: str = "") -> None:
        """Upload a photo that has a preview. Without a location, it hasn't been read yet."""
        self.add(path)
        version_id = self._get_version_id(path)
        self.database.sql(f"UPDATE media SET state = 'ready' WHERE version_id = '{version_id}'")
        if location:
            place = pack_place(towns.find_place(location))
            packed = pack_text(text, has_pages=False)
            self.database.run(index_rows.store, version_id, build_word_list(text), packed, place=place)

    def change_rows(self, path: str, **changes: Any) -> None:
        version_id = self._get_version_id(path)
        rows = self.database.read(index_rows.load, version_id)
        assert rows
        self.database.run(index_rows.save, version_id, rows._replace(**changes))

    def share(self, path: str, member: Caller, change: str = "link_id = ''") -> None:
        self.database.run(sharing.share, self.owner, self.ids[path], member.email, Terms("read", None))
        self.database.sql(f"UPDATE share SET consent = 'accepted' WHERE entry_id = '{self.ids[path]}'")
        self.database.sql(f"UPDATE share SET {change} WHERE entry_id = '{self.ids[path]}'")

    def hide(self, path: str) -> None:
        self.database.run(hidden_photos.set_hidden, self.owner, [self.ids[path]], is_hidden=True)

    def take_down(self, *paths: str) -> None:
        owner_id = self.owner.account_id
        versions = [self.database.run(Version.get_by_id, self._get_version_id(path)) for path in paths]
        contents = [self.database.run(takedowns.identify_content, owner_id, version) for version in versions]
        self.database.run(takedowns.set_blocked, owner_id, "link", contents)

    def search(
        self, person: Principal, words: str, folder: str = "", limit: int = 100, *, names: bool = False, **options: Any
    ) -> SearchPage:
        """Return all the pages as one."""
        query = WordQuery(SearchWords(words, "words"), WEB_APP_FILTER, with_shares=not folder)
        search: Any = word_search.search if names else content_search.search
        cursor = None if names else content_search.Cursor()
        pages: list[SearchPage] = []
        while cursor or not pages:
            page, cursor = self.database.read(
                search, person, self.ids[folder], replace(query, **options), cursor, limit
            )
            assert len(page.hits) <= limit
            pages.append(page)
        hits = [hit for page in pages for hit in page.hits]
        return SearchPage(
            hits,
            sum(page.unread_count for page in pages),
            sum(page.hidden_count for page in pages),
            partly_read_count=sum(page.partly_read_count for page in pages),
            partly_read=tuple(file for page in pages for file in page.partly_read),
        )

    def find(self, person: Principal, words: str, folder: str = "", **options: Any) -> list[str]:
        return sorted(hit.entry.name for hit in self.search(person, words, folder, **options).hits)

    def can_download(self, person: Principal, path: str) -> bool:
        def authorise() -> None:
            access_check.authorise(person, files.get_readable(tree.resolve_entry(person, self.ids[path]), person))

        try:
            self.database.read(authorise)
        except CloudError:
            return False
        return True

    def _get_version_id(self, path: str) -> str:
        return str(self.database.run(Entry.get_by_id, self.ids[path]).version_id)

    def _make_folder(self, path: str) -> str:
        if path not in self.ids:
            parent, _, name = path.rpartition("/")
            self.ids[path] = self.database.mkdir(self.owner, name, self._make_folder(parent))
        return self.ids[path]
