"""Test that rewinding or restoring from the trash never reveals anything new to link visitors or share members."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.files.link_policy import LinkPolicy
from cloudgrpc.core.files.rewind_planner import RewindOptions
from cloudgrpc.errors import PlaceGone
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes, rewinding, trash, versions
from cloudgrpc.gateway.meta.links import albums, links
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from support.metadata.meta_database import LIMITS, Meta
from trash.test_rewind_meta import check_preview, make_random_change, read_tree, rewind

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
ANYWHERE = trash.RestoreTarget(None, resolves_conflicts=True)
SHARING_METHODS = pytest.mark.parametrize("way", ["link", "invitation", "share", "album", "selection"])


def create_link(database: Meta, owner: Caller, subject: links.LinkTarget, access: str = "read") -> str:
    created = database.run(links.create, owner, subject, {"access": access}, POLICY, digest=new_id(), sealed_token="")
    return created.link_id


def publish(database: Meta, owner: Caller, entry_id: str, way: str = "link") -> None:
    if way == "share":
        database.run(sharing.share, owner, entry_id, "member@example.org", sharing.Terms("read", None))
    elif way == "album":
        create_link(
            database, owner, links.LinkTarget(album_id=database.run(albums.create, owner, "Trip", [entry_id]).album_id)
        )
    elif way == "selection":
        create_link(database, owner, links.LinkTarget(entry_ids=[entry_id]))
    else:
        create_link(database, owner, links.LinkTarget(entry_id), "join_read" if way == "invitation" else "read")


def visible_sizes(database: Meta, person: Caller, file_id: str) -> list[int]:
    return [item.size_bytes for item in database.read(versions.list_page, person, file_id, None, 9)[0]]


def make_tidied_folder(database: Meta, owner: Caller) -> tuple[str, int]:
    """Create a folder and remove its private content. Return its ID and a timestamp before the removal."""
    trip = database.mkdir(owner, "trip")
    passport, photo, _, named = (database.put(owner, name, 1, parent_id=trip) for name in ("id", "me", "plan", "rude"))
    restore_point = database.run(now)
    database.run(changes.move, owner, passport, changes.MoveTarget(""), LIMITS)
    database.run(changes.trash, owner, photo)
    database.put(owner, "plan", 2, parent_id=trip)
    database.run(changes.move, owner, named, changes.MoveTarget(None, "polite"), LIMITS)
    return trip, restore_point


@pytest.mark.lengthy
@SHARING_METHODS
def test_rewind_withholds_items_removed_before_folder_was_shared(database: Meta, alice: Caller, way: str) -> None:
    trip, restore_point = make_tidied_folder(database, alice)
    publish(database, alice, trip, way)
    before = read_tree(database, alice.root_id)
    assert rewind(database, alice, "", restore_point) == {
        "withheld": ["/trip/id", "/trip/me", "/trip/plan", "/trip/rude"]
    }
    assert read_tree(database, alice.root_id) == before
    rewind(database, alice, "", restore_point, reveals=True)
    assert list(read_tree(database, trip)) == ["/id", "/me", "/plan", "/rude"]


@pytest.mark.lengthy
@SHARING_METHODS
def test_rewind_restores_items_shared_after_restore_point(database: Meta, alice: Caller, way: str) -> None:
    team = database.mkdir(alice, "team")
    deleted = database.put(alice, "a", 1, parent_id=team)
    database.put(alice, "b", 1, parent_id=team)
    before = read_tree(database, team)
    restore_point = database.run(now)
    publish(database, alice, team, way)
    database.run(changes.trash, alice, deleted)
    database.put(alice, "b", 2, parent_id=team)
    assert rewind(database, alice, "", restore_point) == {"restored": ["/team/a"], "reverted": ["/team/b"]}
    assert read_tree(database, team) == before


@pytest.mark.parametrize("way", ["opened for reading", "added to an album"])
def test_rewind_treats_old_link_as_new_if_it_gained_access_later(database: Meta, alice: Caller, way: str) -> None:
    album_id = database.run(albums.create, alice, "Trip", []).album_id
    create_link(database, alice, links.LinkTarget(album_id=album_id))
    trip = database.mkdir(alice, "trip")
    link_id = create_link(database, alice, links.LinkTarget(trip), "drop")
    file_id = database.put(alice, "id", 1, parent_id=trip)
    restore_point = database.run(now)
    database.run(changes.trash, alice, file_id)
    if way == "opened for reading":
        database.run(links.change, alice, link_id, {"access": "read"}, POLICY)
    else:
        database.run(albums.change, alice, album_id, "", [trip], [])
    assert rewind(database, alice, "", restore_point) == {"withheld": ["/trip/id"]}


def test_rewind_keeps_history_private_for_folder_moved_into_share(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    publish(database, alice, public)
    trip, restore_point = make_tidied_folder(database, alice)
    database.run(changes.move, alice, trip, changes.MoveTarget(public), LIMITS)
    assert list(rewind(database, alice, trip, restore_point)) == ["withheld"]
    assert "withheld" not in rewind(database, alice, "", restore_point)  # moves the folder back out of the share


def test_undo_hides_revealed_draft_from_member_again(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "plan", 1)
    restore_point = database.run(now)
    database.put(alice, "plan", 2)
    database.run(sharing.share, alice, file_id, bob.email, sharing.Terms("read", None))
    rewind(database, alice, "", restore_point)
    assert visible_sizes(database, bob, file_id) == [2]
    rewind(database, alice, "", restore_point, reveals=True)
    assert visible_sizes(database, bob, file_id) == [1, 2]
    rewind(database, alice, "", None)
    assert visible_sizes(database, bob, file_id) == [2]


def test_undo_withholds_items_never_shown_by_link_created_after_rewind(database: Meta, alice: Caller) -> None:
    trip = database.mkdir(alice, "trip")
    restore_point = database.run(now)
    database.put(alice, "id", 1, parent_id=trip)
    rewind(database, alice, "", restore_point)
    publish(database, alice, trip)
    assert rewind(database, alice, "", None) == {"withheld": ["/trip/id"]}


def test_preview_reports_that_linked_file_keeps_numbered_name(database: Meta, alice: Caller) -> None:
    plan = database.put(alice, "plan", 1)
    restore_point = database.run(now)
    database.run(changes.move, alice, plan, changes.MoveTarget(None, "plan (2)"), LIMITS)
    publish(database, alice, plan)
    assert rewind(database, alice, "", restore_point) == {"withheld": ["/plan"]}
    assert list(read_tree(database, alice.root_id)) == ["/plan (2)"]


def test_rewind_steps_never_expose_private_file_temporarily(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    inner = database.mkdir(alice, "inner", public)
    passport = database.put(alice, "id", 1, parent_id=database.mkdir(alice, "deep", database.mkdir(alice, "safe")))
    publish(database, alice, public)
    restore_point = database.run(now)
    database.run(changes.move, alice, inner, changes.MoveTarget(""), LIMITS)
    database.run(changes.move, alice, passport, changes.MoveTarget(inner), LIMITS)
    database.mkdir(alice, "secret name", inner)
    job = database.read(rewinding.prepare_job, alice, "", restore_point, RewindOptions(reveals=True))
    plan = database.read(rewinding.plan, job)
    for step in plan.steps:
        database.run(rewinding.apply_steps, plan, [step], LIMITS)
        assert set(read_tree(database, public)) <= {"/inner"}
    assert list(read_tree(database, public)) == ["/inner"]


@pytest.mark.lengthy
@pytest.mark.parametrize("seed", range(2))
@pytest.mark.timeout(3600)
def test_random_rewind_steps_never_reveal_anything_new_to_link(database: Meta, seed: int, is_soak: bool) -> None:
    for number in range(250 if is_soak else 5):
        check_random_rewind(database, random.Random(f"{seed} {number}"))


def check_random_rewind(database: Meta, rng: random.Random) -> None:
    """Make random changes and links in a new drive, then check that a rewind reveals nothing new.

    Each step uses a new plan, as if the rewind had crashed repeatedly.
    """
    ada = database.enroll()
    shown: dict[str, set[tuple[str, str | None]]] = {}

    def visible(top_id: str) -> set[tuple[str, str | None]]:
        """Return the names and versions that a link currently shows, each paired with its entry ID."""
        live = read_tree(database, ada.root_id)
        tops = tuple(f"{path}/" for path, (entry_id, _) in live.items() if entry_id == top_id)
        below = {path: ids for path, ids in live.items() if f"{path}/".startswith(tops)}
        return set(below.values()) | {(entry_id, path.rpartition("/")[2][0]) for path, (entry_id, _) in below.items()}

    restore_point = 0
    for count in range(36):
        if count == 12:
            restore_point = database.run(now)
        make_random_change(database, ada, rng, "ppfffd" if count < 12 else "pppfmmmdr")
        unpublished = [item for item, _ in read_tree(database, ada.root_id).values() if item not in shown]
        if unpublished and rng.random() < 0.1:
            top_id = rng.choice(unpublished)
            publish(database, ada, top_id)
            shown[top_id] = set()
        for top_id, seen in shown.items():
            seen.update(visible(top_id))

    before = read_tree(database, ada.root_id)
    folder_ids = [entry_id for entry_id, version_id in before.values() if version_id is None]
    job = database.read(rewinding.prepare_job, ada, rng.choice(["", "", *folder_ids[:2]]), restore_point)
    listed, *_ = database.read(rewinding.preview, job)
    while (plan := database.read(rewinding.plan, job)).steps:
        assert database.run(rewinding.apply_steps, plan, plan.steps[:1], LIMITS).taken_count == 1
        assert all(visible(top_id) <= seen for top_id, seen in shown.items())
    check_preview(before, listed, read_tree(database, ada.root_id))


def test_link_created_during_rewind_stops_steps_that_would_reveal(database: Meta, alice: Caller) -> None:
    trip, restore_point = make_tidied_folder(database, alice)
    plan = database.read(rewinding.plan, database.read(rewinding.prepare_job, alice, "", restore_point))
    publish(database, alice, trip)
    before = read_tree(database, trip)
    database.run(rewinding.apply_steps, plan, plan.steps, LIMITS)
    assert read_tree(database, trip) == before


@pytest.mark.lengthy
@SHARING_METHODS
def test_file_is_not_restored_into_folder_shared_after_its_deletion(database: Meta, alice: Caller, way: str) -> None:
    trip = database.mkdir(alice, "trip")
    early, late = (database.put(alice, name, 1, parent_id=trip) for name in ("early", "late"))
    database.run(changes.trash, alice, early)
    publish(database, alice, trip, way)
    database.run(changes.trash, alice, late)
    with pytest.raises(PlaceGone):
        database.run(trash.restore, alice, early, trash.RestoreTarget(None), LIMITS)
    database.run(trash.restore_since, alice, 0, None, 9, LIMITS)
    assert set(read_tree(database, alice.root_id)) == {"/early", "/trip", "/trip/late"}


def test_file_is_not_restored_by_default_into_folder_since_moved_under_link(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    publish(database, alice, public)
    trip = database.mkdir(alice, "trip")
    first, second = (database.put(alice, name, 1, parent_id=trip) for name in "ab")
    database.run(lambda: [changes.trash(alice, file_id) for file_id in (first, second)])
    database.run(changes.move, alice, trip, changes.MoveTarget(public), LIMITS)
    assert database.run(trash.restore, alice, first, ANYWHERE, LIMITS) == "/a"
    assert (
        database.run(trash.restore, alice, second, trash.RestoreTarget(trip, reveals=True), LIMITS) == "/public/trip/b"
    )


@pytest.mark.parametrize("deleted", ["the photo", "its folder"])
@pytest.mark.parametrize("way", ["restore", "restore to a folder", "rewind with consent"])
def test_photo_returns_to_album_linked_after_its_deletion_only_with_consent(
    database: Meta, alice: Caller, deleted: str, way: str
) -> None:
    trip = database.mkdir(alice, "trip")
    early = database.put(alice, "early", 1, parent_id=trip)
    late = database.put(alice, "late", 1)
    linked = database.run(albums.create, alice, "Linked", [early, late]).album_id
    private = database.run(albums.create, alice, "Private", [early, late]).album_id
    deleted_id = early if deleted == "the photo" else trip
    restore_point = database.run(now)
    database.run(changes.trash, alice, deleted_id)
    create_link(database, alice, links.LinkTarget(album_id=linked))
    database.run(changes.trash, alice, late)

    database.run(trash.restore, alice, late, ANYWHERE, LIMITS)
    if way == "rewind with consent":
        rewind(database, alice, "", restore_point, reveals=True)
    else:
        target = ANYWHERE if way == "restore" else trash.RestoreTarget("")
        database.run(trash.restore, alice, deleted_id, target, LIMITS)

    assert database.read(albums.find, alice, linked).file_count == (2 if way == "rewind with consent" else 1)
    assert database.read(albums.find, alice, private).file_count == 2


def test_version_list_flags_versions_never_shown_by_link(database: Meta, alice: Caller) -> None:
    database.put(alice, "plan", 1)
    file_id = database.put(alice, "plan", 2)
    publish(database, alice, file_id)
    database.put(alice, "plan", 3)
    file_versions, _ = database.read(versions.list_page, alice, file_id, None, 9)
    assert [item.size_bytes for item in file_versions if item.is_unpublished] == [1]


@pytest.mark.lengthy
@pytest.mark.parametrize("order", ["012", "021", "102", "120", "201", "210"])
def test_file_and_parent_folders_can_be_restored_in_any_order(database: Meta, alice: Caller, order: str) -> None:
    outer = database.mkdir(alice, "outer")
    inner = database.mkdir(alice, "inner", outer)
    deleted = [database.put(alice, "a", 1, parent_id=inner), inner, outer]
    database.put(alice, "a", 1)
    before = read_tree(database, alice.root_id)
    for entry_id in deleted:
        database.run(changes.trash, alice, entry_id)
    for number in order:
        database.run(trash.restore, alice, deleted[int(number)], ANYWHERE, LIMITS)
    assert read_tree(database, alice.root_id) == before


def test_file_restored_from_deleted_folder_follows_it_back_under_existing_link(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    inner = database.mkdir(alice, "inner", public)
    file_id = database.put(alice, "a", 1, parent_id=inner)
    publish(database, alice, public)
    database.run(changes.trash, alice, inner)
    for entry_id in (file_id, inner):
        database.run(trash.restore, alice, entry_id, ANYWHERE, LIMITS)
    assert list(read_tree(database, inner)) == ["/a"]


@pytest.mark.parametrize("meanwhile", ["changed", "a day passes", "published"])
def test_restored_file_does_not_follow_folder_after_edit_sharing_or_one_day(
    database: Meta, alice: Caller, meanwhile: str
) -> None:
    outer = database.mkdir(alice, "outer")
    inner = database.mkdir(alice, "inner", outer)
    file_id = database.put(alice, "a", 1, parent_id=inner)
    database.run(lambda: [changes.trash(alice, entry_id) for entry_id in (file_id, inner)])
    database.run(trash.restore, alice, file_id, ANYWHERE, LIMITS)
    if meanwhile == "changed":
        database.put(alice, "a", 2)
    elif meanwhile == "published":
        publish(database, alice, outer)
    else:
        database.age("displaced_entry", "restored_at", 86_400_000_000)
    database.run(trash.restore, alice, inner, trash.RestoreTarget(outer, reveals=True), LIMITS)
    assert "/a" in read_tree(database, alice.root_id)
