"""A folder's change token changes whenever anything that a client can see inside it changes. Sizes match a full
recount, and entry numbers are never reused.
"""

from __future__ import annotations

import asyncio
import random
import threading
from collections import Counter
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest
from msgspec.structs import replace

from cloudgrpc.core.database.backup_format import SEAL_BYTES, Counts, Header, Heading, Packer, TableRows, read
from cloudgrpc.core.files.attributes import Attributes
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.errors import CloudError
from cloudgrpc.meta.accounts import account_admin
from cloudgrpc.meta.files import changes, copying, purging, stamps, trash, versions
from cloudgrpc.meta.files.attributes import set_attributes
from cloudgrpc.meta.files.descriptions import File
from cloudgrpc.meta.models import DATABASE, new_id
from cloudgrpc.meta.sharing import contacts, sharing
from cloudgrpc.meta.transfers import beginning, committing, uploads
from cloudgrpc.meta.webdav import reading, writing
from cloudgrpc.meta.webdav.places import DavRequest
from support.metadata.backups import another, back_up, faults_of, restore
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, upload_request, visitor

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.meta.accounts.accounts import Caller
    from cloudgrpc.meta.webdav.reading import Resource

pytestmark = pytest.mark.quick

Seen = dict[tuple[str, ...], "Resource"]


def root_etag(person: Caller) -> str:
    _, root = reading.find(DavRequest(person, (), is_by_app=True), with_usage=False)
    return root.stamp


def look(person: Caller) -> Seen:
    """Return every resource that a sync app can see, keyed by path."""
    seen, waiting = Seen(), [()]
    while waiting:
        place, folder = reading.find(DavRequest(person, waiting.pop()), with_usage=False)
        assert seen.setdefault(folder.names, folder).stamp == folder.stamp, "the stamp depends on the depth"
        for page in reading.members(DavRequest(person, place.names), place, None, with_digests=False).pages():
            seen |= {one.names: one for one in page}
            waiting += [one.names for one in page if not isinstance(one.entry, File)]  # type: ignore[misc]
    return seen


def id_of(resource: Resource) -> str:
    entry = resource.entry
    return "" if entry is None else entry.file_id if isinstance(entry, File) else entry.folder_id


def below(seen: Seen, top: tuple[str, ...]) -> dict[tuple[str, ...], Resource]:
    return {names[len(top) :]: one for names, one in seen.items() if names[: len(top)] == top and names != top}


def visible(resource: Resource) -> object:
    entry = resource.entry
    content = (entry.version_id, entry.version) if isinstance(entry, File) else None
    details = entry and (entry.attributes, entry.is_shared, entry.modified_at)
    return resource.number, resource.permission, resource.size_bytes, dict(resource.dead), content, details


def put_all(person: Caller, folder_id: str, sizes: dict[str, int]) -> None:
    """Upload files as one batch."""
    sent = []
    for name, size in sizes.items():
        upload_id, chunk = new_id(), uploads.Planned(0, new_id())
        beginning.begin(upload_id, upload_request(person, name, size, parent_id=folder_id), [chunk], HOUR, LIMITS)
        sent.append(committing.Sent(upload_id, [uploads.Stored(chunk.chunk_id, size, "s", ("pool",))], new_id(), 1))
    committing.commit_all(sent, 2)


def some_change(chance: random.Random, person: Caller, other: Caller, seen: Seen) -> Callable[[], object]:
    """Choose a random change to an entry that the user can see. The gateway may reject the change."""
    usable = [one for one in seen.values() if one.entry and "bystander" not in one.names]
    one = chance.choice(usable)
    folder = chance.choice([each for each in usable if not isinstance(each.entry, File)])
    entry_id, folder_id, name = id_of(one), id_of(folder), chance.choice("abcde")
    request, to = DavRequest(person, one.names), writing.Destination((*folder.names, name), True, "text/plain")
    terms = sharing.Terms(chance.choice(["read", "write"]), None)
    sizes = {each: chance.randint(1, 99) for each in chance.sample("abcde", chance.randint(1, 3))}
    kinds: list[Callable[[], object]] = [
        *[partial(put_all, person, folder_id, sizes), partial(changes.make_folder, person, folder_id, name, LIMITS)]
        * 3,
        *[partial(sharing.share, person, entry_id, other.email, terms)] * 2,
        partial(changes.move, person, entry_id, changes.Move(folder_id), LIMITS),
        partial(changes.move, person, entry_id, changes.Move(None, name), LIMITS),
        partial(copying.copy, person, entry_id, copying.CopyTo(folder_id, name, replace=True), LIMITS, KEEP),
        partial(changes.trash, person, entry_id),
        partial(changes.purge, person, entry_id),
        partial(trash.restore_since, person, 0, None, 1, LIMITS),
        partial(versions.restore, person, entry_id, chance.randint(1, 3), None, KEEP),
        partial(set_attributes, person, entry_id, Attributes(chance.randint(1, 9), chance.choice([None, 0o600])), None),
        partial(sharing.unshare_with, person, entry_id, other.email),
        partial(writing.move, request, to, LIMITS),
        partial(writing.patch, request, {"{x}colour": f"<colour xmlns='x'>{name}</colour>"}, None, None),
        partial(account_admin.disable, other.email, "a test", "boss", visitor()),
        *[partial(account_admin.enable, other.email, "boss", visitor())] * 3,
        partial(purging.sweep, 3),
    ]
    return chance.choice(kinds)


def in_one_transaction(steps: list[Callable[[], object]]) -> None:
    for step in steps:
        with suppress(CloudError), DATABASE.atomic():
            step()


@pytest.mark.timeout(1800)
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.lengthy
def test_stamps_sizes_and_file_numbers_stay_correct_after_any_changes(
    database: Meta, pytestconfig: pytest.Config
) -> None:
    chance, contents, owners = random.Random(37), dict[str, Any](), dict[int, str]()
    for _ in range(40 if pytestconfig.getoption("--soak") else 1):
        people = [database.enroll(), database.enroll()]
        database.put(people[0], "alone", 5, parent_id=database.mkdir(people[0], "bystander"))
        views = [database.read(look, person) for person in people]
        calm = views[0]["bystander",].stamp
        for _ in range(70):
            actor = chance.randrange(2)
            change = partial(some_change, chance, people[actor], people[1 - actor], views[actor])
            database.run(in_one_transaction, [change() for _ in range(chance.choice([1, 1, 4]))])
            views = [database.read(look, person) for person in people]
            assert views[0]["bystander",].stamp == calm
            for seen in views:
                for names, one in seen.items():
                    assert one.number > 0
                    assert not one.entry or owners.setdefault(one.number, id_of(one)) == id_of(one)
                    if isinstance(one.entry, File):
                        continue
                    inner = below(seen, names)
                    content = {path: visible(each) for path, each in inner.items()}
                    assert contents.setdefault(one.stamp, content) == content, f"{names} kept its stamp"
                    counted = (each for path, each in inner.items() if names or path[0] != "shared")
                    assert one.size_bytes == sum(each.size_bytes for each in counted if isinstance(each.entry, File))
    assert faults_of(database) == []
    assert database.rows("SELECT * FROM entry_change") == []


def test_writers_at_the_same_time_keep_sizes_exact(database: Meta, alice: Caller) -> None:
    left, right = database.mkdir(alice, "left"), database.mkdir(alice, "right")
    moved = database.mkdir(alice, "moved", left)
    puts = [partial(put_all, alice, moved, {f"file{number}": 10}) for number in range(8)]
    moves = [partial(changes.move, alice, moved, changes.Move(folder_id), LIMITS) for folder_id in (right, left) * 4]
    database.race([step for pair in zip(puts, moves, strict=True) for step in pair])
    assert database.read(look, alice)[()].size_bytes == 80
    assert faults_of(database) == []


def test_a_share_that_expires_changes_the_stamp_before_upkeep_ends_it(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    alone = database.read(look, bob)[()].stamp
    database.run(contacts.set_consent, bob.email, alice.email, ACCEPTED)
    database.run(sharing.share, alice, database.mkdir(alice, "f"), bob.email, sharing.Terms("read", 1 << 52))
    shared = database.read(look, bob)[()].stamp
    database.sql("UPDATE share SET until_at = 1")
    after = database.read(look, bob)
    assert list(after) == [()]
    assert shared not in {alone, after[()].stamp}


@pytest.mark.parametrize("read_stamp", [lambda one: stamps.of_folder(one, ""), root_etag], ids=["page", "app"])
def test_poll_of_the_root_leaves_the_event_loop_only_for_many_shares(
    database: Meta, alice: Caller, bob: Caller, read_stamp: Callable[[Caller], str]
) -> None:
    def poll() -> tuple[str, bool]:
        return read_stamp(bob), threading.current_thread() is threading.main_thread()

    def share_folder(name: str) -> None:
        database.run(sharing.share, alice, database.mkdir(alice, name), bob.email, sharing.Terms("read", 1 << 52))

    database.run(contacts.set_consent, bob.email, alice.email, ACCEPTED)
    share_folder("first")
    few_stamp, is_in_loop = asyncio.run(database.database.look(poll))
    assert is_in_loop != database.is_postgres

    for number in range(stamps.FEW_SHARES):
        share_folder(str(number))
    many_stamp, is_in_loop = asyncio.run(database.database.look(poll))
    assert not is_in_loop
    assert few_stamp != many_stamp == database.read(read_stamp, bob)


def test_the_check_finds_a_wrong_size(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 7, parent_id=database.mkdir(alice, "f"))
    database.sql("UPDATE entry SET total_bytes = 9 WHERE kind = 'folder'")
    assert faults_of(database) == [f"{alice.email}: /f: contains 7 bytes, but its recorded size is 9"]


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.lengthy
def test_each_restore_changes_the_fingerprint_and_reuses_no_number(
    database: Meta, alice: Caller, request: pytest.FixtureRequest, tmp_path: Path, *, engine: str, is_old: bool
) -> None:
    database.put(alice, "a", 7, parent_id=database.mkdir(alice, "f"))
    data = without_stamps(back_up(database)) if is_old else back_up(database)
    database.put(alice, "lost", 1)
    before = database.read(look, alice)
    with another(request, engine, tmp_path) as meta:
        restore(meta, data)
        meta.put(alice, "new", 2)
        after = meta.read(look, alice)
        assert faults_of(meta) == []
    with another(request, "sqlite", tmp_path / "again") as meta:
        restore(meta, data)
        again = meta.read(stamps.fingerprint)
    assert len({"", before[()].fingerprint, after[()].fingerprint, again}) == 4
    assert (after[()].size_bytes, after["f",].size_bytes) == (9, 7)
    assert after["f",].stamp != before["f",].stamp
    owners = {one.number: id_of(one) for one in before.values()}
    assert all(owners.setdefault(one.number, id_of(one)) == id_of(one) for one in after.values())
    assert max(owners) < 1 << 31
    assert is_old or after["f", "a"].number == before["f", "a"].number


def without_stamps(data: bytes) -> bytes:
    """Rewrite a backup as if it came from a version without the columns for change tokens, folder sizes and entry
    numbers.
    """
    new = {"entry_number", "stamp", "total_bytes", "rename_count", "fingerprint", "last_entry_number"}
    header, *parts = read([data[:-SEAL_BYTES]])
    assert isinstance(header, Header)
    packer, counts = Packer(), Counter[str]()
    pieces = [packer.pack([replace(header, schema=[step for step in header.schema if step < "0016"])])]
    for part in parts:
        assert isinstance(part, TableRows)
        table, columns = part.heading.table, part.heading.columns
        kept = [place for place, name in enumerate(columns) if table not in {"entry", "cluster"} or name not in new]
        pieces.append(packer.pack([Heading(table=table, columns=[columns[place] for place in kept])]))
        pieces.append(packer.pack([[row[place] for place in kept] for row in part.rows]))
        counts[table] += len(part.rows)
    return b"".join([*pieces, packer.pack([Counts(rows=dict(counts))]), packer.finish()])
