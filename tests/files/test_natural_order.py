"""Natural sort order of names, which must be the same on the server and in the web app."""

from __future__ import annotations

import json
import random
import subprocess
import sys
import unicodedata
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

import cloudgrpc
from cloudgrpc.core.files.paths import NAME_BYTES
from cloudgrpc.meta import schema
from cloudgrpc.meta.files import brief_lists, changes, copying, folder_lists, names, trash
from cloudgrpc.meta.files.changes import Move
from cloudgrpc.meta.files.copying import CopyTo
from cloudgrpc.meta.files.trash import RestoreTarget
from cloudgrpc.text.collation import fold, path_key, sort_key
from support.metadata.meta_database import KEEP, LIMITS

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

ORDERED = [
    *("_draft", "(old)", "🐍", "1", "02", "2", "10", "99999999999999999999999", "a", "a b", "a_b", "a-b", "a.b", "a1"),
    *("ab", "Ɛcole", "Eté", "été", "Eté 2", "été 10", "ezra", "l\u2019eau", "l'été", "lac", "ocre", "œil", "Offre"),
    *("photo 2.jpg", "Photo 10.jpg", "photo.jpg", "Zoé", "Ωμέγα", "яблоко", "日本"),
]
# Only long-established characters, because Python and the browser support different Unicode versions.
KNOWN = [one for one in map(chr, range(0x20, 0x10000)) if unicodedata.ucd_3_2_0.category(one) not in {"Cn", "Cs", "Co"}]
PAGE_RULES = (Path(cloudgrpc.__file__).parent / "web/src/lib/collation.ts").as_uri()


def in_page(expression: str, given: list[str]) -> Any:
    """Evaluate a JavaScript expression that can use `names` and the web app's `rules` module."""
    script = f"""import * as rules from "{PAGE_RULES}";
        const names = await new Response(Deno.stdin.readable).json();
        console.log(JSON.stringify({expression}));"""
    command = [str(Path(sys.executable).with_name("deno")), "eval", "--no-config", script]
    return json.loads(subprocess.run(command, input=json.dumps(given).encode(), capture_output=True, check=True).stdout)


def test_numbers_count_by_their_value_and_accents_and_case_come_last() -> None:
    assert sorted(set(ORDERED), key=sort_key) == ORDERED


def test_a_folder_is_followed_by_its_contents() -> None:
    paths = ["/a", "/a/2", "/a/10", "/a b", "/B"]
    assert sorted(set(paths), key=path_key) == paths


def test_the_page_folds_and_sorts_as_the_server_does() -> None:
    chance, letters = random.Random(1), [*"0019aAeÉßΣœ .-_'\u2019\u0301\uff21\ufffd🐍𠀀"]
    mixed = ["".join(chance.choices(letters, k=chance.randint(1, 6))) for _ in range(3000)]
    given = list({unicodedata.normalize("NFC", name): name for name in [*ORDERED, *KNOWN, *mixed]}.values())
    folded, ordered = in_page("[names.map(rules.fold), names.toSorted(rules.naturalOrder())]", given)
    assert [name for name, theirs in zip(given, folded, strict=True) if fold(name) != theirs] == []
    assert ordered == sorted(given, key=sort_key)


def test_the_key_of_any_name_fits_an_index_of_postgresql() -> None:
    growing = (one for one in map(chr, range(0x20, 0x1FB00)) if unicodedata.decomposition(one))
    longest = max(len(sort_key(one).encode()) * NAME_BYTES // len(one.encode()) for one in growing)
    assert longest < 2500


def listed(database: Meta, person: Caller, folder_id: str = "", limit: int = 100) -> list[str]:
    """Return the names in a folder, and check that the full and brief listings agree."""
    full: list[str] = []
    brief: list[str] = []
    after = None
    while after or not full:
        page = database.read(
            folder_lists.page, person, folder_id, with_trash=False, after=after, limit=limit, is_natural=True
        )
        short = database.read(brief_lists.page, person, folder_id, after, limit, is_natural=True)
        full += [one.name for one in page.folders] + [one.name for one in page.files]
        brief += [one.name for one in short.folders] + [one[1] for one in short.files]
        assert short.last == page.last
        after = page.last
    assert brief == full
    return full


def test_the_pages_of_a_folder_follow_the_natural_order_only_if_asked(database: Meta, alice: Caller) -> None:
    for name in ("z 10", "Z 9"):
        database.mkdir(alice, name)
    for name in sorted(ORDERED):
        database.put(alice, name)
    for limit in (2, 7):
        assert listed(database, alice, limit=limit) == ["Z 9", "z 10", *ORDERED]
    released = database.read(folder_lists.page, alice, "", with_trash=False, after=None, limit=100)
    assert [file.name for file in released.files] == sorted(ORDERED)


def test_renamed_copied_and_restored_entries_take_their_places(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    first, second, _ = (database.put(alice, name, parent_id=folder) for name in ("1", "2", "9"))
    database.run(changes.move, alice, first, Move(None, "30"), LIMITS)
    database.run(copying.copy, alice, first, CopyTo(folder, "10"), LIMITS, KEEP)
    database.run(changes.trash, alice, second)
    database.run(trash.restore, alice, second, RestoreTarget(None, "20"), LIMITS)
    copied = database.run(copying.copy, alice, folder, CopyTo("", "copy"), LIMITS, KEEP)
    assert listed(database, alice, folder) == listed(database, alice, copied.entry_id) == ["9", "10", "20", "30"]


def test_entries_of_an_earlier_release_get_their_places(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(names, "PAGE", 2)
    for name in ORDERED[:7]:
        database.put(alice, name)
    database.sql("UPDATE entry SET sort_key = ''")
    database.run(schema.fill_derived)
    assert listed(database, alice) == ORDERED[:7]
