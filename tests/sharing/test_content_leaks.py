"""Test that links and shares don't leak content.

They must never expose content that wasn't saved to that file, or give a member content that they missed while they had
no access. Links, shares and albums refer to a file by ID, so this invariant is checked for every ID that a file has
ever had.
"""

from __future__ import annotations

import itertools
import random
from contextlib import suppress
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.access_keys import AccessKeyOptions
from cloudgrpc.errors import Missing, NameTaken, ShareUnknown, VersionNewest, VersionUnknown
from cloudgrpc.gateway.meta.accounts import access_key_auth, access_keys
from cloudgrpc.gateway.meta.files import changes, files, trash, tree, versions
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.webdav import write_operations
from cloudgrpc.gateway.meta.webdav.path_lookup import DavRequest
from sharing.test_sharing_meta import WRITE, share
from support.metadata.meta_database import KEEP, LIMITS, Meta, put_file

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

# `@` is replaced with the file's name, and `?` with a name that has never been used.
SAVE_STEPS = (
    "PUT @",
    "PUT ?.tmp; MOVE ?.tmp @",
    "PUT ?.tmp; DELETE @; MOVE ?.tmp @",
    "MOVE @ ?~; DELETE ?~; PUT @",
    "MOVE @ ?~; PUT @; DELETE ?~",
)
REPLACE_STEPS = (
    "DELETE @; PUT @",
    "DELETE @; PUT ?.part; MOVE ?.part @",
    "PUT ?-@; DELETE @; MOVE ?-@ @",
    "MOVE @ ?; PUT @; DELETE ?",
    "MOVE @ ?; DELETE ?; PUT @",
)
APP_REPLACE_STEPS = REPLACE_STEPS + SAVE_STEPS[2:]


class Drive:
    """Alice's files, and the content Bob has been able to see. Each piece of content is identified by its size."""

    def __init__(self, database: Meta, alice: Caller, bob: Caller) -> None:
        self.database, self.bob, self.sizes = database, bob, itertools.count(1)
        database.run(access_keys.create, alice.account_id, AccessKeyOptions("mount"), "digest", LIMITS)
        self.alice = database.read(access_key_auth.find, "digest")
        self.folders = [database.mkdir(alice, name) for name in ("private", "team", "trip")]
        self.saved: dict[str, set[int]] = {}  # sizes by file ID
        self.seen: set[int] = set()
        self.files = {name: self._put_new(name) for name in ("a.pdf", "b.pdf")}

    def _put_new(self, name: str) -> str:
        file_id = self.database.put(self.alice, name, size := next(self.sizes), parent_id=self.folders[0])
        self.saved[file_id] = {size}
        return file_id

    def write(self, name: str, steps: str, *, is_save: bool, is_by_app: bool = False) -> None:
        """Run WebDAV steps that should either save the file or replace it with a different file."""
        file, size = tree.resolve_entry(self.alice, self.files[name]), next(self.sizes)
        for step in steps.replace("@", name).replace("?", new_id()).split("; "):
            verb, *names = step.split()
            request = DavRequest(self.alice, (*file.owner_names[:-1], names[0]), is_by_app=is_by_app)
            if verb == "PUT":
                put_file(self.alice, names[0], size, parent_id=file.parent_id or "")
            elif verb == "MOVE":
                write_operations.move(
                    request, write_operations.DavDestination((*request.names[:-1], names[1]), True), LIMITS
                )
            else:
                write_operations.delete(request, LIMITS)
        entry = tree.find_live_child(file.parent_id or "", name)
        assert entry
        assert (entry.entry_id == file.entry_id) == is_save, steps
        self.files[name] = entry.entry_id
        self.saved.setdefault(entry.entry_id, set()).add(size)

    def step(self, rng: random.Random) -> None:
        name, alice = rng.choice(list(self.files)), self.alice
        file_id, folder_id = self.files[name], rng.choice(self.folders)
        some_id = rng.choice([file_id, *self.folders[1:]])

        def restore_elsewhere() -> None:
            changes.trash(alice, file_id)
            trash.restore(alice, file_id, trash.RestoreTarget(folder_id, reveals=True), LIMITS)

        steps = [
            *[lambda: self.write(name, rng.choice(SAVE_STEPS), is_save=True)] * 5,
            lambda: self.write(name, rng.choice(REPLACE_STEPS), is_save=False),
            lambda: self.write(name, rng.choice(APP_REPLACE_STEPS), is_save=False, is_by_app=True),
            *[lambda: changes.move(alice, file_id, changes.MoveTarget(folder_id, ""), LIMITS)] * 2,
            lambda: changes.move(alice, self.folders[2], changes.MoveTarget(rng.choice(self.folders[:2]), ""), LIMITS),
            restore_elsewhere,
            lambda: sharing.share(alice, some_id, self.bob.email, WRITE),
            *[lambda: sharing.unshare_with(alice, some_id, self.bob.email)] * 2,
            lambda: versions.delete(alice, file_id, versions.get_newest_number(file_id) - 1),
        ]
        with suppress(NameTaken, ShareUnknown, VersionNewest, VersionUnknown):
            self.database.run(rng.choice(steps))

    def check(self) -> None:
        for file_id, saved in self.saved.items():
            with suppress(Missing):
                assert {
                    version.size_bytes for version in versions.list_page(self.alice, file_id, None, 100)[0]
                } <= saved
                self.seen.add(files.find_file(self.bob, file_id).size_bytes)
                assert set(self.fetchable_sizes(self.bob, file_id)) <= self.seen

    def fetchable_sizes(self, person: Caller, file_id: str) -> list[int]:
        """Return the sizes of the versions that `person` can fetch, checking that they match the listed versions."""
        listed, fetched = [version.size_bytes for version in versions.list_page(person, file_id, None, 100)[0]], []
        for number in range(versions.get_newest_number(file_id), 0, -1):
            with suppress(VersionUnknown):
                fetched.append(files.find_file(person, file_id, number).size_bytes)
        assert fetched == listed != []
        return listed


@pytest.mark.lengthy
def test_random_operations_never_leak_unshared_content(database: Meta, alice: Caller, bob: Caller) -> None:
    drive, rng = Drive(database, alice, bob), random.Random(1)
    for _ in range(120):
        drive.step(rng)
        database.read(drive.check)
    assert drive.seen


def test_member_sees_and_restores_only_versions_since_share(database: Meta, alice: Caller, bob: Caller) -> None:
    team, private = database.mkdir(alice, "team"), database.mkdir(alice, "private")
    inner = database.mkdir(alice, "inner", team)
    share(database, alice, team, bob, WRITE)
    file_id, _ = (database.put(alice, "a", size, parent_id=private) for size in (1, 2))
    database.run(changes.move, alice, private, changes.MoveTarget(team, ""), LIMITS)
    database.put(alice, "a", 3, parent_id=private)
    database.run(changes.move, bob, file_id, changes.MoveTarget(inner, ""), LIMITS)
    assert [version.version for version in database.read(versions.list_page, bob, file_id, None, 10)[0]] == [3, 2]
    with pytest.raises(VersionUnknown):
        database.run(versions.restore, bob, file_id, 1, None, KEEP)
    database.run(versions.restore, bob, file_id, 2, None, KEEP)
