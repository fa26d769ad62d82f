"""Listings match a plain sorted list of keys, and a page costs the same wherever it starts."""

import itertools

import pytest

from cloudgrpc.core.s3.listing import ListingQuery
from cloudgrpc.gateway.meta.files import tree
from cloudgrpc.gateway.meta.s3 import listing

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

KEYS = [
    *("a.b/x", "a-", "a/x", "a/y/z", "a/y.z", "a0", "a b/c-d", "A", "b/c/d/e-f", "b/c/d/e-g", "b/c.d"),
    # Names that aren't normalised sort by their own bytes, and those beyond 16 bits sort after all others.
    *("e\u0301a", "f", "\u00e9b", "e\u0301c/x", "\uff5e", "\U0001f600"),
    # Folders with markers: empty ones, and some with contents.
    *("a/y/", "a.c/", "a2/b/c/", "b/", "b/c/", "dirs/03/", "dirs/10y/"),
    *(f"many/{number:02}" for number in range(20)),
    *(f"dirs/{number:02}/x" for number in range(18)),
]
EMPTY_FOLDERS = ["a/none/", "a1/b/c/", *(f"dirs/{number:02}x/" for number in range(18))]


def list_all(database, alice, prefix, delimiter, marker, limit):
    names = []
    while True:
        page = database.read(listing.list_objects, alice, "data", ListingQuery(prefix, delimiter, marker, limit))
        keys = [key for key, _ in page.items]
        assert keys == sorted(keys)
        assert page.size == limit if page.next_marker else page.size <= limit
        names += sorted(keys + page.prefixes)
        if not (marker := page.next_marker):
            return names


def expected_names(prefix, delimiter, marker):
    names = set()
    for key in KEYS:
        if key.startswith(prefix):
            head, found, _ = key.removeprefix(prefix).partition(delimiter or "\0")
            names.add(prefix + head + found)
    return sorted((name for name in names if name > marker), key=str.encode)


@pytest.fixture
def bucket(database, alice):
    def add(key):
        *folders, name = f"data/{key}".split("/")
        parent_id = alice.root_id
        for folder in folders:
            child = database.run(tree.find_live_child, parent_id, folder)
            parent_id = child.entry_id if child else database.mkdir(alice, folder, parent_id)
        if name:
            # Most are empty, so that their folders' sizes don't show that they have files.
            database.put(alice, name, *[1][: name == "z"], parent_id=parent_id)
        return parent_id

    folder_ids = {key: add(key) for key in KEYS + EMPTY_FOLDERS}
    marked = ", ".join(f"'{folder_ids[key]}'" for key in KEYS if key.endswith("/"))
    database.sql(f"UPDATE entry SET has_s3_marker = (entry_id IN ({marked}) OR name = 'data')")


@pytest.mark.lengthy
@pytest.mark.usefixtures("bucket")
def test_listing_matches_sorted_keys(database, alice):
    prefixes = ["", "a", "a/", "a/y", "b/c/", "e", "dirs/1", "a1/", "a2/", "/", "a//", "\u00e9c/", "a0/", "a\0"]
    markers = ["", "a", "a/", "a/x", "a/y/", "b/c/d/e-f", "dirs/03", "many/07\0", "e\u0301c/a", "\U0001f600"]
    cases = itertools.product(prefixes, ["", "/", "-", "/c", "y/"], markers)
    for (prefix, delimiter, marker), limit in zip(cases, itertools.cycle([1000, 3, 1000, 17, 1000, 1000, 1000])):
        actual = list_all(database, alice, prefix, delimiter, marker, limit)
        assert actual == expected_names(prefix, delimiter, marker), (prefix, delimiter, marker, limit)
