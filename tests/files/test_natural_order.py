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
from cloudgrpc.base.text.collation import fold, path_key, sort_key
from cloudgrpc.core.files.paths import MAX_NAME_BYTES
from cloudgrpc.gateway.meta.files import brief_lists, changes, copying, folder_lists, trash
from cloudgrpc.gateway.meta.files.changes import MoveTarget
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.files.trash import RestoreTarget
from cloudgrpc.gateway.meta.migrations import backfills
from support.metadata.meta_database import KEEP, LIMITS

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

ORDERED = [
    *("_draft", "(old)", "🐍", "1", "02", "2", "10", "99999999999999999999999", "a", "a b", "a_b", "a-b", "a.b", "a1"),
    *("ab", "Ɛcole", "Eté", "été", "Eté 2", "été 10", "ezra", "l\u2019eau", "l'été", "lac", "ocre", "œil", "Offre"),
    *("photo 2.jpg", "Photo 10.jpg", "photo.jpg", "Zoé", "Ωμέγα", "яблоко", "日本"),
]
# Only long-established characters, because Python and the browser support different Unicode versions.
STABLE_CHARS = [
    one for one in map(chr, range(0x20, 0x10000)) if unicodedata.ucd_3_2_0.category(one) not in {"Cn", "Cs", "Co"}
]
WEB_COLLATION_URL = (Path(cloudgrpc.__file__).parent / "web/src/lib/collation.ts").as_uri()


def eval_in_web_app(expression: str, inputs: list[str]) -> Any:
    """Evaluate a JavaScript expression that can use `names` and the web app's `rules` module."""
    script = f"""import * as rules from "{WEB_COLLATION_URL}";
        const names = await new Response(Deno.stdin.readable).json();
        console.log(JSON.stringify({expression}));"""
    command = [str(Path(sys.executable).with_name("deno")), "eval", "--no-config", script]
    return json.loads(
        subprocess.run(command, input=json.dumps(inputs).encode(), capture_output=True, check=True).stdout
    )


def test_natural_order_compares_numbers_by_value_and_accents_and_case_last() -> None:
    assert sorted(set(ORDERED), key=sort_key) == ORDERED


def test_path_order_puts_contents_directly_after_their_folder() -> None:
    paths = ["/a", "/a/2", "/a/10", "/a b", "/B"]
    assert sorted(set(paths), key=path_key) == paths


@pytest.mark.lengthy
def test_web_app_folds_and_sorts_names_like_server() -> None:
    rng, letters = random.Random(1), [*"0019aAeÉßΣœ .-_'\u2019\u0301\uff21\ufffd🐍𠀀"]
    mixed = ["".join(rng.choices(letters, k=rng.randint(1, 6))) for _ in range(3000)]
    inputs = list({unicodedata.normalize("NFC", name): name for name in [*ORDERED, *STABLE_CHARS, *mixed]}.values())
    folded, ordered = eval_in_web_app("[names.map(rules.fold), names.toSorted(rules.naturalOrder())]", inputs)
    assert [name for name, theirs in zip(inputs, folded, strict=True) if fold(name) != theirs] == []
    assert ordered == sorted(inputs, key=sort_key)


def test_sort_key_of_any_name_fits_in_postgres_index() -> None:
    growing = (char for char in map(chr, range(0x20, 0x1FB00)) if unicodedata.decomposition(char))
    longest = max(len(sort_key(char).encode()) * MAX_NAME_BYTES // len(char.encode()) for char in growing)
    assert longest < 2500


def list_names(database: Meta, person: Caller, folder_id: str = "", limit: int = 100) -> list[str]:
    """Return the names in a folder, and check that the full and brief listings agree."""
    full: list[str] = []
    brief: list[str] = []
    after = None
    while after or not full:
        page = database.read(
            folder_lists.list_page, person, folder_id, with_trash=False, after=after, limit=limit, is_natural=True
        )
        brief_page = database.read(brief_lists.list_page, person, folder_id, after, limit, is_natural=True)
        full += [entry.name for entry in page.folders] + [entry.name for entry in page.files]
        brief += [entry.name for entry in brief_page.folders] + [entry[1] for entry in brief_page.files]
        assert brief_page.last == page.last
        after = page.last
    assert brief == full
    return full


def test_folder_pages_use_natural_order_only_on_request(database: Meta, alice: Caller) -> None:
    for name in ("z 10", "Z 9"):
        database.mkdir(alice, name)
    for name in sorted(ORDERED):
        database.put(alice, name)
    for limit in (2, 7):
        assert list_names(database, alice, limit=limit) == ["Z 9", "z 10", *ORDERED]
    released = database.read(folder_lists.list_page, alice, "", with_trash=False, after=None, limit=100)
    assert [file.name for file in released.files] == sorted(ORDERED)


def test_renamed_copied_and_restored_entries_are_sorted_correctly(database: Meta, alice: Caller) -> None:
    folder = database.mkdir(alice, "folder")
    first, second, _ = (database.put(alice, name, parent_id=folder) for name in ("1", "2", "9"))
    database.run(changes.move, alice, first, MoveTarget(None, "30"), LIMITS)
    database.run(copying.copy, alice, first, CopyTarget(folder, "10"), LIMITS, KEEP)
    database.run(changes.trash, alice, second)
    database.run(trash.restore, alice, second, RestoreTarget(None, "20"), LIMITS)
    copied = database.run(copying.copy, alice, folder, CopyTarget("", "copy"), LIMITS, KEEP)
    assert (
        list_names(database, alice, folder) == list_names(database, alice, copied.entry_id) == ["9", "10", "20", "30"]
    )


def test_upgrade_fills_in_sort_keys_for_existing_entries(
    database: Meta, alice: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backfills, "PAGE", 2)
    for name in ORDERED[:7]:
        database.put(alice, name)
    database.sql("UPDATE entry SET sort_key = ''")
    database.run(backfills.run)
    assert list_names(database, alice) == ORDERED[:7]
