"""A customer's typical requests, and helpers that grow their drive. Both a test and the benchmark measure these
requests.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.files.name_patterns import NamePattern
from cloudgrpc.gateway.meta.accounts import users
from cloudgrpc.gateway.meta.files import (
    auto_free,
    brief_lists,
    changes,
    favourites,
    file_search,
    folder_lists,
    largest_files,
    mass_changes,
    storage_use,
)
from cloudgrpc.gateway.meta.files.file_search import SearchFilter
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.photos import timeline
from cloudgrpc.gateway.meta.photos.timeline import PhotoFilter
from support.metadata import generated
from support.metadata.meta_database import put_file

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

NODES = 3
SEARCH = "search for a rare name"


def create_customer(database: Meta) -> Caller:
    """Create an account with a few photos: one favourite, one that was replaced, and one in the trash."""
    person = database.enroll(quota=1 << 50)
    for number in range(1, NODES + 1):
        database.add_node(f"node{number}")
    ids = [database.put(person, name, 10) for name in ("Reçu.jpg", "old.jpg", "old.jpg", "gone.jpg")]
    database.run(favourites.mark, person, ids[0], is_favourite=True)
    database.run(changes.trash, person, ids[-1])
    database.run(auto_free.set_enabled, person, is_on=True)
    return person


def grow(database: Meta, person: Caller, first: int, end: int, *, is_analysed: bool = True) -> None:
    """Add generated videos to a drive, along with everything their uploads would have recorded.

    Every tenth video also gets a link.
    """
    database.run(generated.files, person.account_id, first, end, NODES)
    size, own = (end - first) * generated.FILE_BYTES, f"account_id = '{person.account_id}'"
    database.sql(f"UPDATE account SET used_bytes = used_bytes + {size} WHERE {own}")
    database.sql(f"UPDATE entry SET total_bytes = total_bytes + {size} WHERE entry_id = '{person.root_id}'")
    database.sql(
        f"""INSERT INTO link (link_id, entry_id, account_id, digest, sealed_token, access, label, password_hash,
            max_downloads, max_upload_bytes, notify, created_at, visits, downloads, uploads, uploaded_bytes)
        SELECT entry_id, entry_id, account_id, entry_id, '', 'read', '', '', 0, 0, FALSE, created_at, 0, 0, 0, 0
        FROM entry WHERE {own} AND SUBSTR(name, LENGTH(name)) = '7'
            AND SUBSTR(name, 1, 10) = 'recording-'
        ON CONFLICT DO NOTHING"""
    )
    if is_analysed:
        vacuum_analyse(database)
    database.run(backfills.run)
    if is_analysed:
        vacuum_analyse(database)


def vacuum_analyse(database: Meta) -> None:
    """Vacuum and analyse the tables, as PostgreSQL would eventually do by itself.

    CloudGrpc doesn't collect statistics on SQLite.
    """
    if database.is_postgres:
        engine: Any = database.database.engine
        with engine.connection_context(), engine.connection().cursor() as cursor:
            cursor.execute("SET statement_timeout = 0")
            cursor.execute("VACUUM ANALYZE entry, version, media, link, drive_total, chunk, extent, copy")


def calls(person: Caller, page: int) -> dict[str, Callable[[], object]]:
    """Return the database work for each request, by name. `page` is the page size for listings."""
    name_filter = SearchFilter(NamePattern("recu", "name"), "", "", None, None)
    return {
        "list": partial(folder_lists.list_page, person, "", with_trash=False, after=None, limit=page, is_natural=True),
        "ls": partial(brief_lists.list_page, person, "", None, page, is_natural=True),
        "recent files": partial(file_search.list_recent, person, None, page),
        SEARCH: partial(file_search.search, person, "", name_filter, "", page),
        "storage": lambda: (storage_use.get_summary(person.account_id), mass_changes.list_open_reports(person)),
        "storage by type": partial(storage_use.get_breakdown, person),
        "largest files": partial(largest_files.list_largest, person, largest_files.START, page, only_videos=False),
        "largest videos": partial(largest_files.list_largest, person, largest_files.START, page, only_videos=True),
        "months of photos": partial(timeline.list_months, person, PhotoFilter()),
        "photos": partial(timeline.list_page, person, PhotoFilter(), None, page),
        "favourite photos": partial(timeline.list_page, person, PhotoFilter(only_favourites=True), None, page),
        "media tab of the apps": partial(timeline.list_page, person, PhotoFilter(is_by_change=True), None, page),
        "an operator's list of users": partial(users.list_page, "", None, page),
        "upload": lambda: put_file(person, new_id(), 10),
    }
