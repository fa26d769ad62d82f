"""Test that rewinding or restoring from the trash never reveals anything new to link visitors or share members."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.files.link_terms import LinkPolicy
from cloudgrpc.errors import PlaceGone
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import changes, rewinding, trash, versions
from cloudgrpc.meta.links import albums, links
from cloudgrpc.meta.models import new_id
from cloudgrpc.meta.sharing import sharing
from support.metadata.meta_database import LIMITS, Meta
from trash.test_rewind_meta import check_preview, rewind, stir, tree_of

if TYPE_CHECKING:
    from cloudgrpc.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick

POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
ANYWHERE = trash.RestoreTarget(None, resolves_conflicts=True)
WAYS = pytest.mark.parametrize("way", ["link", "invitation", "share", "album", "selection"])


def link(database: Meta, owner: Caller, subject: links.Subject, access: str = "read") -> str:
    made = database.run(links.create, owner, subject, {"access": access}, POLICY, digest=new_id(), sealed_token="")
    return made.link_id


def publish(database: Meta, owner: Caller, entry_id: str, way: str = "link") -> None:
    if way == "share":
        database.run(sharing.share, owner, entry_id, "member@example.org", sharing.Terms("read", None))
    elif way == "album":
        link(database, owner, links.Subject(album_id=database.run(albums.create, owner, "Trip", [entry_id]).album_id))
    elif way == "selection":
        link(database, owner, links.Subject(entry_ids=[entry_id]))
    else:
        link(database, owner, links.Subject(entry_id), "join_read" if way == "invitation" else "read")


def sizes_seen(database: Meta, person: Caller, file_id: str) -> list[int]:
    return [one.size_bytes for one in database.read(versions.page, person, file_id, None, 9)[0]]


def tidied(database: Meta, owner: Caller) -> tuple[str, int]:
    """Create a folder and remove its private content. Return its ID and a timestamp before the removal."""
    trip = database.mkdir(owner, "trip")
    passport, photo, _, named = (database.put(owner, name, 1, parent_id=trip) for name in ("id", "me", "plan", "rude"))
    moment = database.run(now)
    database.run(changes.move, owner, passport, changes.Move(""), LIMITS)
    database.run(changes.trash, owner, photo)
    database.put(owner, "plan", 2, parent_id=trip)
    database.run(changes.move, owner, named, changes.Move(None, "polite"), LIMITS)
    return trip, moment


@WAYS
def test_a_rewind_withholds_what_was_removed_before_a_folder_was_published(
    database: Meta, alice: Caller, way: str
) -> None:
    trip, moment = tidied(database, alice)
    publish(database, alice, trip, way)
    before = tree_of(database, alice.root_id)
    assert rewind(database, alice, "", moment) == {"withheld": ["/trip/id", "/trip/me", "/trip/plan", "/trip/rude"]}
    assert tree_of(database, alice.root_id) == before
    rewind(database, alice, "", moment, reveals=True)
    assert list(tree_of(database, trip)) == ["/id", "/me", "/plan", "/rude"]


@WAYS
def test_a_rewind_brings_back_what_people_saw_after_the_moment(database: Meta, alice: Caller, way: str) -> None:
    team = database.mkdir(alice, "team")
    deleted = database.put(alice, "a", 1, parent_id=team)
    database.put(alice, "b", 1, parent_id=team)
    before = tree_of(database, team)
    moment = database.run(now)
    publish(database, alice, team, way)
    database.run(changes.trash, alice, deleted)
    database.put(alice, "b", 2, parent_id=team)
    assert rewind(database, alice, "", moment) == {"restored": ["/team/a"], "reverted": ["/team/b"]}
    assert tree_of(database, team) == before


@pytest.mark.parametrize("way", ["opened for reading", "added to an album"])
def test_an_old_link_that_reaches_a_folder_only_later_counts_as_new(database: Meta, alice: Caller, way: str) -> None:
    album_id = database.run(albums.create, alice, "Trip", []).album_id
    link(database, alice, links.Subject(album_id=album_id))
    trip = database.mkdir(alice, "trip")
    link_id = link(database, alice, links.Subject(trip), "drop")
    file_id = database.put(alice, "id", 1, parent_id=trip)
    moment = database.run(now)
    database.run(changes.trash, alice, file_id)
    if way == "opened for reading":
        database.run(links.change, alice, link_id, {"access": "read"}, POLICY)
    else:
        database.run(albums.change, alice, album_id, "", [trip], [])
    assert rewind(database, alice, "", moment) == {"withheld": ["/trip/id"]}


def test_a_folder_that_was_moved_into_a_share_keeps_its_past_private(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    publish(database, alice, public)
    trip, moment = tidied(database, alice)
    database.run(changes.move, alice, trip, changes.Move(public), LIMITS)
    assert list(rewind(database, alice, trip, moment)) == ["withheld"]
    assert "withheld" not in rewind(database, alice, "", moment)  # moves the folder back out of the share


def test_undo_takes_an_old_draft_back_from_a_member(database: Meta, alice: Caller, bob: Caller) -> None:
    file_id = database.put(alice, "plan", 1)
    moment = database.run(now)
    database.put(alice, "plan", 2)
    database.run(sharing.share, alice, file_id, bob.email, sharing.Terms("read", None))
    rewind(database, alice, "", moment)
    assert sizes_seen(database, bob, file_id) == [2]
    rewind(database, alice, "", moment, reveals=True)
    assert sizes_seen(database, bob, file_id) == [1]
    rewind(database, alice, "", None)
    assert sizes_seen(database, bob, file_id) == [2]


def test_undo_withholds_what_a_link_made_after_the_rewind_never_showed(database: Meta, alice: Caller) -> None:
    trip = database.mkdir(alice, "trip")
    moment = database.run(now)
    database.put(alice, "id", 1, parent_id=trip)
    rewind(database, alice, "", moment)
    publish(database, alice, trip)
    assert rewind(database, alice, "", None) == {"withheld": ["/trip/id"]}


def test_the_preview_says_that_a_linked_file_keeps_the_number_in_its_name(database: Meta, alice: Caller) -> None:
    plan = database.put(alice, "plan", 1)
    moment = database.run(now)
    database.run(changes.move, alice, plan, changes.Move(None, "plan (2)"), LIMITS)
    publish(database, alice, plan)
    assert rewind(database, alice, "", moment) == {"withheld": ["/plan"]}
    assert list(tree_of(database, alice.root_id)) == ["/plan (2)"]


def test_no_step_of_a_rewind_shows_a_private_file_for_a_while(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    inner = database.mkdir(alice, "inner", public)
    passport = database.put(alice, "id", 1, parent_id=database.mkdir(alice, "deep", database.mkdir(alice, "safe")))
    publish(database, alice, public)
    moment = database.run(now)
    database.run(changes.move, alice, inner, changes.Move(""), LIMITS)
    database.run(changes.move, alice, passport, changes.Move(inner), LIMITS)
    database.mkdir(alice, "secret name", inner)
    job = database.read(rewinding.job_for, alice, "", moment)
    plan = database.read(rewinding.plan, job)
    for step in plan.steps:
        database.run(rewinding.take, plan, [step], LIMITS)
        assert set(tree_of(database, public)) <= {"/inner"}
    assert list(tree_of(database, public)) == ["/inner"]


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.timeout(3600)
def test_no_step_of_a_random_rewind_shows_a_link_anything_new(database: Meta, seed: int, is_soak: bool) -> None:
    for number in range(250 if is_soak else 5):
        check_random_rewind(database, random.Random(f"{seed} {number}"))


def check_random_rewind(database: Meta, chance: random.Random) -> None:
    """Make random changes and links in a new drive, then check that a rewind reveals nothing new.

    Each step uses a new plan, as if the rewind had crashed repeatedly.
    """
    ada = database.enroll()
    shown: dict[str, set[tuple[str, str | None]]] = {}

    def visible(top_id: str) -> set[tuple[str, str | None]]:
        """Return the names and versions that a link currently shows, each paired with its entry ID."""
        live = tree_of(database, ada.root_id)
        tops = tuple(f"{path}/" for path, (entry_id, _) in live.items() if entry_id == top_id)
        below = {path: found for path, found in live.items() if f"{path}/".startswith(tops)}
        return set(below.values()) | {(entry_id, path.rpartition("/")[2][0]) for path, (entry_id, _) in below.items()}

    moment = 0
    for count in range(36):
        if count == 12:
            moment = database.run(now)
        stir(database, ada, chance, "ppfffd" if count < 12 else "pppfmmmdr")
        unpublished = [one for one, _ in tree_of(database, ada.root_id).values() if one not in shown]
        if unpublished and chance.random() < 0.1:
            top_id = chance.choice(unpublished)
            publish(database, ada, top_id)
            shown[top_id] = set()
        for top_id, seen in shown.items():
            seen.update(visible(top_id))

    before = tree_of(database, ada.root_id)
    folder_ids = [entry_id for entry_id, version_id in before.values() if version_id is None]
    job = database.read(rewinding.job_for, ada, chance.choice(["", "", *folder_ids[:2]]), moment)
    listed, *_ = database.read(rewinding.preview, job)
    while (plan := database.read(rewinding.plan, job)).steps:
        assert database.run(rewinding.take, plan, plan.steps[:1], LIMITS).taken_count == 1
        assert all(visible(top_id) <= seen for top_id, seen in shown.items())
    check_preview(before, listed, tree_of(database, ada.root_id))


def test_a_link_that_is_made_during_a_rewind_stops_its_plan(database: Meta, alice: Caller) -> None:
    trip, moment = tidied(database, alice)
    plan = database.read(rewinding.plan, database.read(rewinding.job_for, alice, "", moment))
    publish(database, alice, trip)
    before = tree_of(database, trip)
    database.run(rewinding.take, plan, plan.steps, LIMITS)
    assert tree_of(database, trip) == before


@WAYS
def test_a_file_is_not_restored_into_a_folder_that_was_published_after_its_deletion(
    database: Meta, alice: Caller, way: str
) -> None:
    trip = database.mkdir(alice, "trip")
    early, late = (database.put(alice, name, 1, parent_id=trip) for name in ("early", "late"))
    database.run(changes.trash, alice, early)
    publish(database, alice, trip, way)
    database.run(changes.trash, alice, late)
    with pytest.raises(PlaceGone):
        database.run(trash.restore, alice, early, trash.RestoreTarget(None), LIMITS)
    database.run(trash.restore_since, alice, 0, None, 9, LIMITS)
    assert set(tree_of(database, alice.root_id)) == {"/early", "/trip", "/trip/late"}


def test_a_file_is_not_restored_into_a_folder_that_has_entered_a_link_since(database: Meta, alice: Caller) -> None:
    public = database.mkdir(alice, "public")
    publish(database, alice, public)
    trip = database.mkdir(alice, "trip")
    first, second = (database.put(alice, name, 1, parent_id=trip) for name in "ab")
    database.run(lambda: [changes.trash(alice, file_id) for file_id in (first, second)])
    database.run(changes.move, alice, trip, changes.Move(public), LIMITS)
    assert database.run(trash.restore, alice, first, ANYWHERE, LIMITS) == "/a"
    assert database.run(trash.restore, alice, second, trash.RestoreTarget(trip), LIMITS) == "/public/trip/b"


@pytest.mark.parametrize("deleted", ["the photo", "its folder"])
@pytest.mark.parametrize("way", ["restore", "restore to a folder", "rewind with consent"])
def test_a_photo_returns_to_an_album_that_was_linked_after_its_deletion_only_with_consent(
    database: Meta, alice: Caller, deleted: str, way: str
) -> None:
    trip = database.mkdir(alice, "trip")
    early = database.put(alice, "early", 1, parent_id=trip)
    late = database.put(alice, "late", 1)
    linked = database.run(albums.create, alice, "Linked", [early, late]).album_id
    private = database.run(albums.create, alice, "Private", [early, late]).album_id
    deleted_id = early if deleted == "the photo" else trip
    moment = database.run(now)
    database.run(changes.trash, alice, deleted_id)
    link(database, alice, links.Subject(album_id=linked))
    database.run(changes.trash, alice, late)

    database.run(trash.restore, alice, late, ANYWHERE, LIMITS)
    if way == "rewind with consent":
        rewind(database, alice, "", moment, reveals=True)
    else:
        target = ANYWHERE if way == "restore" else trash.RestoreTarget("")
        database.run(trash.restore, alice, deleted_id, target, LIMITS)

    assert database.read(albums.find, alice, linked).file_count == (2 if way == "rewind with consent" else 1)
    assert database.read(albums.find, alice, private).file_count == 2


def test_the_owner_learns_which_versions_a_link_has_never_shown(database: Meta, alice: Caller) -> None:
    database.put(alice, "plan", 1)
    file_id = database.put(alice, "plan", 2)
    publish(database, alice, file_id)
    database.put(alice, "plan", 3)
    found, _ = database.read(versions.page, alice, file_id, None, 9)
    assert [one.size_bytes for one in found if one.is_unpublished] == [1]


@pytest.mark.parametrize("order", ["012", "021", "102", "120", "201", "210"])
def test_a_file_and_its_folders_find_their_places_in_whichever_order_they_are_restored(
    database: Meta, alice: Caller, order: str
) -> None:
    outer = database.mkdir(alice, "outer")
    inner = database.mkdir(alice, "inner", outer)
    deleted = [database.put(alice, "a", 1, parent_id=inner), inner, outer]
    database.put(alice, "a", 1)
    before = tree_of(database, alice.root_id)
    for entry_id in deleted:
        database.run(changes.trash, alice, entry_id)
    for number in order:
        database.run(trash.restore, alice, deleted[int(number)], ANYWHERE, LIMITS)
    assert tree_of(database, alice.root_id) == before


def test_a_file_that_is_taken_out_of_a_deleted_folder_follows_it_into_an_old_link(
    database: Meta, alice: Caller
) -> None:
    public = database.mkdir(alice, "public")
    inner = database.mkdir(alice, "inner", public)
    file_id = database.put(alice, "a", 1, parent_id=inner)
    publish(database, alice, public)
    database.run(changes.trash, alice, inner)
    for entry_id in (file_id, inner):
        database.run(trash.restore, alice, entry_id, ANYWHERE, LIMITS)
    assert list(tree_of(database, inner)) == ["/a"]


@pytest.mark.parametrize("meanwhile", ["changed", "a day passes", "published"])
def test_a_restored_file_does_not_follow_its_folder_once_that_would_surprise(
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
    database.run(trash.restore, alice, inner, trash.RestoreTarget(outer), LIMITS)
    assert "/a" in tree_of(database, alice.root_id)
