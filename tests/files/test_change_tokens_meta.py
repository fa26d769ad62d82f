"""A folder's change token changes whenever anything that a client can see inside it changes. Sizes match a full
recount, and entry numbers are never reused.
"""

from __future__ import annotations

import asyncio
import random
import threading
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.files.attributes import FileAttributes
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.errors import CloudError
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.files import change_tokens, changes, copying, purging, trash, versions
from cloudgrpc.gateway.meta.files.attributes import set_attributes
from cloudgrpc.gateway.meta.files.descriptions import File
from cloudgrpc.gateway.meta.models import DATABASE, new_id
from cloudgrpc.gateway.meta.sharing import contacts, sharing
from cloudgrpc.gateway.meta.transfers import upload_commit, upload_start, uploads
from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload
from cloudgrpc.gateway.meta.webdav import read_operations, write_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from support.metadata.backups import another_database, back_up, find_faults, restore
from support.metadata.meta_database import HOUR, KEEP, LIMITS, Meta, upload_request, visitor
from support.metadata.migrations import backdate_backup

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.webdav.read_operations import DavResource

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

ResourcesByPath = dict[tuple[str, ...], "DavResource"]


def root_etag(person: Caller) -> str:
    _, root = read_operations.find(DavRequest(person, (), is_by_app=True), with_usage=False)
    return root.stamp


def list_resources(person: Caller) -> ResourcesByPath:
    """Return every resource that a sync app can see, keyed by path."""
    seen, pending = ResourcesByPath(), [()]
    while pending:
        place, folder = read_operations.find(DavRequest(person, pending.pop()), with_usage=False)
        assert seen.setdefault(folder.names, folder).stamp == folder.stamp, "the stamp depends on the depth"
        for page in read_operations.list_members(
            DavRequest(person, place.names), place, None, with_digests=False
        ).pages():
            seen |= {item.names: item for item in page}
            pending += [item.names for item in page if not isinstance(item.entry, File)]  # type: ignore[misc]
    return seen


def get_entry_id(resource: DavResource) -> str:
    entry = resource.entry
    return "" if entry is None else entry.file_id if isinstance(entry, File) else entry.folder_id


def descendants(seen: ResourcesByPath, top: tuple[str, ...]) -> dict[tuple[str, ...], DavResource]:
    return {
        names[len(top) :]: resource for names, resource in seen.items() if names[: len(top)] == top and names != top
    }


def visible_state(resource: DavResource) -> object:
    entry = resource.entry
    content = (entry.version_id, entry.version) if isinstance(entry, File) else None
    details = entry and (entry.attributes, entry.is_shared, entry.modified_at)
    return resource.number, resource.permission, resource.size_bytes, dict(resource.dead), content, details


def upload_batch(person: Caller, folder_id: str, sizes: dict[str, int]) -> None:
    """Upload files as one batch."""
    sent = []
    for name, size in sizes.items():
        upload_id, chunk = new_id(), uploads.PlannedChunk(0, new_id())
        upload_start.begin(upload_id, upload_request(person, name, size, parent_id=folder_id), [chunk], HOUR, LIMITS)
        sent.append(StoredUpload(upload_id, [uploads.StoredChunk(chunk.chunk_id, size, "s", ("pool",))], new_id(), 1))
    upload_commit.commit_all(sent, 2)


def pick_random_change(
    rng: random.Random, person: Caller, other: Caller, seen: ResourcesByPath
) -> Callable[[], object]:
    """Choose a random change to an entry that the user can see. The gateway may reject the change."""
    usable = [resource for resource in seen.values() if resource.entry and "bystander" not in resource.names]
    resource = rng.choice(usable)
    folder = rng.choice([item for item in usable if not isinstance(item.entry, File)])
    entry_id, folder_id, name = get_entry_id(resource), get_entry_id(folder), rng.choice("abcde")
    request, to = (
        DavRequest(person, resource.names),
        write_operations.DavDestination((*folder.names, name), True),
    )
    terms = sharing.Terms(rng.choice(["read", "write"]), None)
    sizes = {item: rng.randint(1, 99) for item in rng.sample("abcde", rng.randint(1, 3))}
    kinds: list[Callable[[], object]] = [
        *[
            partial(upload_batch, person, folder_id, sizes),
            partial(changes.make_folder, person, folder_id, name, LIMITS),
        ]
        * 3,
        *[partial(sharing.share, person, entry_id, other.email, terms)] * 2,
        partial(changes.move, person, entry_id, changes.MoveTarget(folder_id), LIMITS),
        partial(changes.move, person, entry_id, changes.MoveTarget(None, name), LIMITS),
        partial(copying.copy, person, entry_id, copying.CopyTarget(folder_id, name, replace=True), LIMITS, KEEP),
        partial(changes.trash, person, entry_id),
        partial(changes.purge, person, entry_id),
        partial(trash.restore_since, person, 0, None, 1, LIMITS),
        partial(versions.restore, person, entry_id, rng.randint(1, 3), None, KEEP, reveals=True),
        partial(set_attributes, person, entry_id, FileAttributes(rng.randint(1, 9), rng.choice([None, 0o600])), None),
        partial(sharing.unshare_with, person, entry_id, other.email),
        partial(write_operations.move, request, to, LIMITS),
        partial(write_operations.patch, request, {"{x}colour": f"<colour xmlns='x'>{name}</colour>"}, None, None),
        partial(account_admin.disable, other.email, "a test", "boss", visitor()),
        *[partial(account_admin.enable, other.email, "boss", visitor())] * 3,
        partial(purging.sweep, 3),
    ]
    return rng.choice(kinds)


def run_in_one_transaction(steps: list[Callable[[], object]]) -> None:
    for step in steps:
        with suppress(CloudError), DATABASE.atomic():
            step()


@pytest.mark.timeout(1800)
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.lengthy
def test_change_tokens_sizes_and_entry_numbers_stay_correct_after_any_changes(
    database: Meta, pytestconfig: pytest.Config
) -> None:
    rng, contents, owners = random.Random(37), dict[str, Any](), dict[int, str]()
    for _ in range(40 if pytestconfig.getoption("--soak") else 1):
        people = [database.enroll(), database.enroll()]
        database.put(people[0], "alone", 5, parent_id=database.mkdir(people[0], "bystander"))
        views = [database.read(list_resources, person) for person in people]
        bystander_token = views[0]["bystander",].stamp
        for _ in range(70):
            actor = rng.randrange(2)
            change = partial(pick_random_change, rng, people[actor], people[1 - actor], views[actor])
            database.run(run_in_one_transaction, [change() for _ in range(rng.choice([1, 1, 4]))])
            views = [database.read(list_resources, person) for person in people]
            assert views[0]["bystander",].stamp == bystander_token
            for seen in views:
                for names, item in seen.items():
                    assert item.number > 0
                    assert not item.entry or owners.setdefault(item.number, get_entry_id(item)) == get_entry_id(item)
                    if isinstance(item.entry, File):
                        continue
                    inner = descendants(seen, names)
                    content = {path: visible_state(sub) for path, sub in inner.items()}
                    assert contents.setdefault(item.stamp, content) == content, f"{names} kept its stamp"
                    counted = (sub for path, sub in inner.items() if names or path[0] != "shared")
                    assert item.size_bytes == sum(sub.size_bytes for sub in counted if isinstance(sub.entry, File))
    assert find_faults(database) == []
    assert database.rows("SELECT * FROM entry_change") == []


def test_concurrent_writes_keep_folder_sizes_exact(database: Meta, alice: Caller) -> None:
    left, right = database.mkdir(alice, "left"), database.mkdir(alice, "right")
    moved = database.mkdir(alice, "moved", left)
    puts = [partial(upload_batch, alice, moved, {f"file{number}": 10}) for number in range(8)]
    moves = [
        partial(changes.move, alice, moved, changes.MoveTarget(folder_id), LIMITS) for folder_id in (right, left) * 4
    ]
    database.race([step for pair in zip(puts, moves, strict=True) for step in pair])
    assert database.read(list_resources, alice)[()].size_bytes == 80
    assert find_faults(database) == []


def test_expired_share_updates_change_token_before_maintenance_removes_it(
    database: Meta, alice: Caller, bob: Caller
) -> None:
    alone = database.read(list_resources, bob)[()].stamp
    database.run(contacts.set_consent, bob.email, alice.email, ACCEPTED)
    database.run(sharing.share, alice, database.mkdir(alice, "f"), bob.email, sharing.Terms("read", 1 << 52))
    shared = database.read(list_resources, bob)[()].stamp
    database.sql("UPDATE share SET until_at = 1")
    after = database.read(list_resources, bob)
    assert list(after) == [()]
    assert shared not in {alone, after[()].stamp}


@pytest.mark.lengthy
@pytest.mark.parametrize(
    "read_stamp", [lambda one: change_tokens.get_for_folder(one, ""), root_etag], ids=["page", "app"]
)
def test_root_poll_leaves_event_loop_only_with_many_shares(
    database: Meta, alice: Caller, bob: Caller, read_stamp: Callable[[Caller], str]
) -> None:
    def poll() -> tuple[str, bool]:
        return read_stamp(bob), threading.current_thread() is threading.main_thread()

    def share_folder(name: str) -> None:
        database.run(sharing.share, alice, database.mkdir(alice, name), bob.email, sharing.Terms("read", 1 << 52))

    database.run(contacts.set_consent, bob.email, alice.email, ACCEPTED)
    share_folder("first")
    few_token, is_in_loop = asyncio.run(database.database.quick_read(poll))
    assert is_in_loop != database.is_postgres

    for number in range(change_tokens.MAX_SHARES_IN_LOOP):
        share_folder(str(number))
    many_token, is_in_loop = asyncio.run(database.database.quick_read(poll))
    assert not is_in_loop
    assert few_token != many_token == database.read(read_stamp, bob)


def test_consistency_check_finds_wrong_folder_size(database: Meta, alice: Caller) -> None:
    database.put(alice, "a", 7, parent_id=database.mkdir(alice, "f"))
    database.sql("UPDATE entry SET total_bytes = 9 WHERE kind = 'folder'")
    assert find_faults(database) == [f"{alice.email}: /f: contains 7 bytes, but its recorded size is 9"]


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.lengthy
def test_each_restore_changes_fingerprint_and_never_reuses_entry_numbers(
    database: Meta, alice: Caller, request: pytest.FixtureRequest, tmp_path: Path, *, engine: str, is_old: bool
) -> None:
    database.put(alice, "a", 7, parent_id=database.mkdir(alice, "f"))
    data = backdate_backup(back_up(database), "0015_fair_use") if is_old else back_up(database)
    database.put(alice, "lost", 1)
    before = database.read(list_resources, alice)
    with another_database(request, engine, tmp_path) as meta:
        restore(meta, data)
        meta.put(alice, "new", 2)
        after = meta.read(list_resources, alice)
        assert find_faults(meta) == []
    with another_database(request, "sqlite", tmp_path / "again") as meta:
        restore(meta, data)
        again = meta.read(change_tokens.get_fingerprint)
    assert len({"", before[()].fingerprint, after[()].fingerprint, again}) == 4
    assert (after[()].size_bytes, after["f",].size_bytes) == (9, 7)
    assert after["f",].stamp != before["f",].stamp
    owners = {item.number: get_entry_id(item) for item in before.values()}
    assert all(owners.setdefault(item.number, get_entry_id(item)) == get_entry_id(item) for item in after.values())
    assert max(owners) < 1 << 31
    assert is_old or after["f", "a"].number == before["f", "a"].number
