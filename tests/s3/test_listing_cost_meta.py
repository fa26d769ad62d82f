"""A page of a listing reads about as many rows as it returns, wherever it starts and however large the bucket is."""

from functools import partial

import pytest

from cloudgrpc.core.s3.listing import ListingQuery
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.s3 import listing
from support.metadata.large_folder import add_folders_statement, clone_statements
from support.metadata.query_cost import measure_work

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.lengthy]

PAGE_SIZE = 5
# For each letter. A query that skips or sorts these keys takes at least one step for each.
ADDED_KEYS = 200
# Each page's prefix, delimiter and marker.
PAGES = [
    ("", "/", ""),
    ("", "/", "files/"),
    ("files/", "", ""),
    ("files/", "/", "files/m1"),
    ("files/", "m", "files/l~"),
    ("folders/", "", ""),
    ("folders/", "", "folders/m1"),
    ("folders/", "/", ""),
    ("folders/", "/", "folders/m10/"),
    ("markers/", "", "markers/m1"),
    ("markers/", "/", "markers/m1"),
]


def add_keys(database, alice, bucket, letter, count):
    """Add files to files/, folders of one file to folders/, and empty ones to markers/.

    Their names start with `letter`.
    """
    file_id = database.put(alice, letter, 1)
    folders = {new_id(): f"{letter}{number}" for number in range(count)}
    database.sql(add_folders_statement(bucket["folders"], folders))
    markers = {new_id(): name for name in folders.values()}
    database.sql(add_folders_statement(bucket["markers"], markers))
    database.sql(f"UPDATE entry SET has_s3_marker = TRUE WHERE parent_id = '{bucket['markers']}'")
    for folder_ids in ([bucket["files"]], list(folders)):
        for statement in clone_statements(file_id, folder_ids, count, letter):
            database.sql(statement)


def measure_page(database, alice, page):
    list_page = partial(listing.list_objects, alice, "data", ListingQuery(*page, PAGE_SIZE))
    assert database.read(list_page).size
    return database.read(measure_work, list_page)


def test_page_cost_does_not_grow_with_keys_before_or_after_it(database, alice):
    bucket_id = database.mkdir(alice, "data")
    bucket = {name: database.mkdir(alice, name, bucket_id) for name in ("files", "folders", "markers")}
    for letter in "amy":
        add_keys(database, alice, bucket, letter, 40)
    before = {page: measure_page(database, alice, page) for page in PAGES}

    for letter in "bmz":
        add_keys(database, alice, bucket, f"{letter}x", ADDED_KEYS)
    for page in PAGES:
        assert measure_page(database, alice, page) < before[page] + ADDED_KEYS / 2, page
