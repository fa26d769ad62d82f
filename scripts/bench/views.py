"""Generate a large photo library, and provide calls for its searches, clean-up views and "On this day".

The files exist only as rows, but their digests are encrypted like real ones, because decrypting them is a large part of
the work. Each call runs the RPC handler and serialises its response, skipping the network and the session check.
"""

from __future__ import annotations

import asyncio
import random
import sys
from datetime import date
from functools import partial
from typing import TYPE_CHECKING, Any

from peewee import chunked

from environment import ROOT, say

sys.path.insert(0, str(ROOT / "tests"))

from cloudgrpc.base.text.collation import sort_key
from cloudgrpc.core.clock import DAY_US
from cloudgrpc.core.photos import anniversaries
from cloudgrpc.core.photos.captions import Caption
from cloudgrpc.core.photos.search import PhotoSearch
from cloudgrpc.gateway.actions.files.cleanup import StorageCleanup
from cloudgrpc.gateway.actions.files.file_search import FileSearch
from cloudgrpc.gateway.actions.links.albums import Albums
from cloudgrpc.gateway.actions.photos.on_this_day import OnThisDayPhotos
from cloudgrpc.gateway.api.grpc.services.albums import AlbumRpcs
from cloudgrpc.gateway.api.grpc.services.cleanup import CleanupRpcs
from cloudgrpc.gateway.api.grpc.services.file import FileService
from cloudgrpc.gateway.meta import bulk, db, schema
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import albums
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.photos import timeline
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.metadata import common_requests

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

MB = 1_000_000
TODAY = date(2026, 3, 15)
YEARS = 15
FILES_PER_FOLDER = 100
ROWS_PER_STATEMENT = 500

# The proportions (one in N) of videos, of files that duplicate the previous file, and of deleted folders.
VIDEO_EVERY = 20
DUPLICATE_EVERY = 50
DELETED_EVERY = 20

# Every second photo has a caption naming one person, so each person appears in 5% of all photos.
CAPTION_EVERY = 2
PEOPLE = 10
WEDDING_EVERY = 500
ALBUM_EVERY = 1000
ALBUM_SIZE = 100

# The number of photos shown on the search results page.
RESULTS_PAGE_SIZE = 6
SEARCHES: dict[str, dict[str, Any]] = {
    "a word in a caption": {"words": "wedding"},
    "a person": {"words": "person3"},
    "a date": {"year": 2025, "month": 6, "day": 14},
    "a day in any year": {"month": 6, "day": 14},
    "videos": {"kind": "video"},
}
# The web app's search. The folders are named "album 4200", and the files "IMG_4213.jpg".
WORD_PAGE_SIZE = 200
WORD_SEARCHES: dict[str, dict[str, Any]] = {
    "two words from a name": {"words": "4213 img"},
    "words from a folder and a name": {"words": "album 4213"},
    "a word in every name": {"words": "img"},
    "that word, with a type no file has": {"words": "img", "category": "spreadsheet"},
    "that word, with a date no file has": {"words": "img", "newer_than": "2020-01-01T00:00:00Z"},
}

Row = dict[str, object]


class Handlers(AlbumRpcs, CleanupRpcs, FileService):
    def __init__(self, database: db.Database) -> None:
        self._albums = Albums(database)
        self._searching = FileSearch(database)
        self._cleanup = StorageCleanup(database)
        self._on_this_day = OnThisDayPhotos(database)


def prepare_calls(database: Meta, file_count: int) -> Iterator[tuple[str, Callable[[], object]]]:
    """Fill an empty database, and yield (name, call) pairs. Measure each call before fetching the next."""
    say(f"generating metadata for {file_count:,} photos and videos …")
    database.run(schema.migrate)
    database.run(schema.cluster_id)
    caller = database.enroll(quota=1 << 50)
    folder_ids = [database.mkdir(caller, f"album {number}") for number in range(0, file_count, FILES_PER_FOLDER)]
    file_ids = database.run(_add_files, caller, folder_ids, file_count)
    common_requests.vacuum_analyse(database)
    for first in range(0, file_count, ALBUM_EVERY):
        database.run(
            albums.create, caller, f"Trip {first}" if first else "Wedding", file_ids[first : first + ALBUM_SIZE]
        )
    for folder_id in folder_ids[1::DELETED_EVERY]:
        database.run(changes.trash, caller, folder_id)
    common_requests.vacuum_analyse(database)

    say("measuring the views …")
    handlers = Handlers(database.database)

    def answer(handler: Callable[[Any, Caller], Any], request: object) -> bytes:
        return bytes(asyncio.run(handler(request, caller)).SerializeToString())

    yield "on this day", partial(answer, handlers.ListOnThisDay, pb.ListOnThisDayRequest(today=TODAY.isoformat()))
    yield "search for a name pattern", partial(answer, handlers.SearchFiles, pb.SearchFilesRequest(name="*wedding*"))
    for name, fields in WORD_SEARCHES.items():
        words = pb.SearchFilesRequest(**fields, with_shares=True, without_hidden_photos=True, page_size=WORD_PAGE_SIZE)
        yield f"search for {name}", partial(answer, handlers.SearchFiles, words)
    yield "search for an album", partial(answer, handlers.ListAlbums, pb.ListAlbumsRequest(words="wedding"))
    for name, terms in SEARCHES.items():
        request = pb.ListPhotosRequest(
            search=pb.PhotoSearch(**terms), page_size=RESULTS_PAGE_SIZE, join_live_photos=True
        )
        yield f"search for {name}", partial(answer, handlers.ListPhotos, request)
    for name in ("a person", "videos"):
        photo_filter = timeline.PhotoFilter(search=PhotoSearch(**SEARCHES[name]), joins_live_photos=True)
        yield f"month counts for {name}", partial(database.read, timeline.list_months, caller, photo_filter)
    yield "largest files", partial(answer, handlers.ListLargestFiles, pb.ListLargestFilesRequest())
    yield "largest videos", partial(answer, handlers.ListLargestFiles, pb.ListLargestFilesRequest(only_videos=True))
    list_duplicates = partial(answer, handlers.ListDuplicates, pb.ListDuplicatesRequest())
    yield "duplicates", list_duplicates

    # The two worst cases for finding duplicates: the first reads the whole index, and the second does the most
    # decryption.
    for case, size in (("all sizes different", "modified_ns"), ("all sizes equal", "1")):
        database.run(_set_sizes, size)
        common_requests.vacuum_analyse(database)
        yield f"duplicates, {case}", list_duplicates


def _add_files(person: Caller, folder_ids: list[str], file_count: int) -> list[str]:
    db.disable_timeouts()
    tables: dict[str, list[Row]] = {"entry": [], "version": [], "media": []}
    for file_rows in _generate_files(person, folder_ids, file_count):
        for table, row in zip(tables.values(), file_rows, strict=True):
            table.append(row)
    with bulk.preserve_change_tokens():
        for name, table in tables.items():
            insert_rows(name, table)
    file_ids = [str(entry["entry_id"]) for entry in tables["entry"]]
    insert_rows("caption", list(_generate_captions(person, file_ids)))
    return file_ids


def _generate_captions(person: Caller, file_ids: list[str]) -> Iterator[Row]:
    for number, file_id in enumerate(file_ids[::CAPTION_EVERY]):
        text = "An afternoon at the beach with the cousins" if number % WEDDING_EVERY else "The wedding"
        name = f"Person{number % PEOPLE} Mbarga"
        key = Caption(text, (name,)).key()
        yield {"entry_id": file_id, "account_id": person.account_id, "text": text, "people": name, "search_key": key}


def _generate_files(person: Caller, folder_ids: list[str], file_count: int) -> Iterator[tuple[Row, Row, Row]]:
    """Yield the rows of each file in the tables `entry`, `version` and `media`."""
    rng = random.Random(0)  # noqa: S311 - each run must measure the same library
    sealing.account_key(person.account_id)
    owner_key = sealing.get_wrapped_key(person.account_id)
    today_at, _ = anniversaries.day_bounds(TODAY)
    for number in range(file_count):
        # A duplicate reuses the content from the previous iteration.
        if number % DUPLICATE_EVERY != 1:
            is_video = rng.randrange(VIDEO_EVERY) == 0
            size_bytes = rng.randrange(10 * MB, 500 * MB) if is_video else rng.randrange(2 * MB, 5 * MB)
            digest = f"blake3:{rng.randbytes(32).hex()}"
            taken_at = today_at - rng.randrange(YEARS * 365 * DAY_US)
        wrapped_key, seal = sealing.new_data_key(person.account_id, owner_key)
        name = f"IMG_{number}.{'mp4' if is_video else 'jpg'}"
        ids = {"entry_id": new_id(), "version_id": new_id()}
        entry: Row = {
            **ids,
            "account_id": person.account_id,
            "parent_id": folder_ids[number // FILES_PER_FOLDER],
            "kind": "file",
            "name": name,
            "name_key": name,
            "sort_key": sort_key(name),
            "created_at": today_at,
            "modified_at": today_at,
        }
        version: Row = {
            **ids,
            "owner_id": person.account_id,
            "number": 1,
            "size_bytes": size_bytes,
            "digest": seal.encrypt_digest(digest) if seal else digest,
            "wrapped_key": wrapped_key,
            "mime_type": "video/mp4" if is_video else "image/jpeg",
            "created_at": today_at,
            "modified_ns": number + 1,
        }
        media: Row = {
            "version_id": ids["version_id"],
            "account_id": person.account_id,
            "kind": "video" if is_video else "picture",
            "taken_at": taken_at,
            "state": "ready",
        }
        yield entry, version, media


def insert_rows(table: str, rows: list[Row]) -> None:
    """Insert rows with raw SQL, as peewee would take longer to compile the query than the database to run it."""
    columns = ", ".join(rows[0])
    placeholders = ", ".join([DATABASE.param] * len(rows[0]))
    for batch in chunked(rows, ROWS_PER_STATEMENT):
        statement = f"INSERT INTO {table} ({columns}) VALUES " + ", ".join([f"({placeholders})"] * len(batch))  # noqa: S608
        DATABASE.execute_sql(statement, [value for row in batch for value in row.values()])


def _set_sizes(expression: str) -> None:
    db.disable_timeouts()
    DATABASE.execute_sql(f"UPDATE version SET size_bytes = {expression}")  # noqa: S608 - our own expressions
