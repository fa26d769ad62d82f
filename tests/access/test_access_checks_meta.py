"""Test who can access an entry (`tree.resolve_entry`), and who can download it and is charged for that
(`access_check.authorise`).
"""

from __future__ import annotations

from dataclasses import replace

import pytest

from cloudgrpc.core.accounts.access_keys import KeyScope
from cloudgrpc.errors import AccessKeyReadOnly, ContentTakenDown, InvitationStopped, LinksSuspended, Missing, OwnerOnly
from cloudgrpc.gateway.meta.files import changes, files, tree
from cloudgrpc.gateway.meta.files.models import Entry, Version
from cloudgrpc.gateway.meta.links import access_check, albums, takedowns
from cloudgrpc.gateway.meta.links.models import Link, Report
from cloudgrpc.gateway.meta.links.visits import VisitorPrincipal
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

FOLDER_KEY = KeyScope("key", "app", is_confined=True, is_read_only=False)
DRIVE_KEY = KeyScope("key", "app", is_confined=False, is_read_only=False)
READ_ONLY_KEY = KeyScope("key", "app", is_confined=False, is_read_only=True)


class AccessCheckScenario:
    """A file in a folder that its owner shares read-only with a member. The methods modify this setup."""

    def __init__(self, database, owner, member):
        self.database = database
        self.owner = owner
        self.member = member
        self.folder_id = database.mkdir(owner, "shared")
        self.file_id = database.put(owner, "film", 10, parent_id=self.folder_id)
        self.file = database.run(lambda: files.get_readable(tree.resolve_entry(owner, self.file_id), owner))
        database.run(sharing.share, owner, self.folder_id, member.email, Terms("read", None))
        other_id = database.mkdir(owner, "other")
        album_id = database.run(albums.create, owner, "album", [self.folder_id]).album_id
        other_album_id = database.run(albums.create, owner, "other album", [other_id]).album_id
        self.people = {
            "owner": owner,
            "owner's key for the folder": replace(owner, root_id=self.folder_id, key=FOLDER_KEY),
            "owner's key for another folder": replace(owner, root_id=other_id, key=FOLDER_KEY),
            "owner's player": access_check.PlayerPrincipal.from_caller(replace(owner, key=DRIVE_KEY)),
            "member": member,
            "member's key": replace(member, key=DRIVE_KEY),
            "member's key for a folder": replace(member, root_id=database.mkdir(member, "own"), key=FOLDER_KEY),
            "member's player": access_check.PlayerPrincipal.from_caller(replace(member, key=DRIVE_KEY)),
            "stranger": replace(member, email="stranger@example.org"),
            "visitor": VisitorPrincipal(owner.account_id, self.folder_id),
            "visitor of another folder": VisitorPrincipal(owner.account_id, other_id),
            "album's visitor": VisitorPrincipal(owner.account_id, album_id),
            "visitor of another album": VisitorPrincipal(owner.account_id, other_album_id),
            "reviewing operator": VisitorPrincipal(owner.account_id, self.folder_id, is_operator=True),
        }

    def apply(self, steps):
        for step in steps.split():
            getattr(self, step)()

    def share_file_for_writing(self):
        self.database.run(sharing.share, self.owner, self.file_id, self.member.email, Terms("write", None))

    def share_otherwise(self):
        """Add shares that mustn't count: an expired direct share, another user's, and another folder's."""
        self.share_file_for_writing()
        self.database.sql("UPDATE share SET until_at = 1 WHERE permission = 'write'")
        unrelated_id = self.database.mkdir(self.owner, "unrelated")
        for entry_id, recipient in ((self.file_id, self.database.enroll()), (unrelated_id, self.member)):
            self.database.run(sharing.share, self.owner, entry_id, recipient.email, Terms("read", None))

    def suspend_share(self):
        self._set_share("is_suspended = TRUE")

    def expire_share(self):
        self._set_share("until_at = 1")

    def invite(self):
        self._set_share("link_id = 'invitation'")

    def trash(self):
        self.database.run(changes.trash, self.owner, self.folder_id)

    def disable_owner(self):
        self._set_account(self.owner, "disabled_at = 1")

    def close_owner(self):
        self._set_account(self.owner, "closes_at = 1")

    def suspend_owner(self):
        self._set_account(self.owner, "are_links_suspended = TRUE")

    def suspend_member(self):
        self._set_account(self.member, "are_links_suspended = TRUE")

    def take_down(self):
        owner_id = self.owner.account_id
        content = self.database.run(
            lambda: takedowns.identify_content(owner_id, Version.get_by_id(self.file.version_id))
        )
        self.database.run(takedowns.set_blocked, owner_id, "link", [content])

    def take_down_invitation(self):
        self._report("invitation", is_taken_down=True)

    def report_invitation(self):
        self._report("invitation", is_taken_down=False)

    def take_down_another_link(self):
        self._report("another link", is_taken_down=True)

    def _report(self, link_id, *, is_taken_down):
        report = {"link_id": link_id, "account": self.owner.account_id, "name": "shared", "reported_at": 1}
        self.database.run(Report.create, **report, is_taken_down=is_taken_down)

    def _set_share(self, assignment):
        self.database.sql(f"UPDATE share SET {assignment} WHERE entry_id = '{self.folder_id}'")

    def _set_account(self, person, assignment):
        self.database.sql(f"UPDATE account SET {assignment} WHERE account_id = '{person.account_id}'")


@pytest.fixture
def scene(database, alice, bob):
    return AccessCheckScenario(database, alice, bob)


OWNERS = {"owner": "own", "owner's key for the folder": "own", "owner's player": "own"}
VISITORS = {"visitor": "own", "album's visitor": "own", "reviewing operator": "own"}
MEMBERS = ("member", "member's key", "member's player")


@pytest.mark.parametrize(
    ("steps", "permissions"),
    [
        ("", OWNERS | VISITORS | dict.fromkeys(MEMBERS, "read")),
        ("share_file_for_writing", OWNERS | VISITORS | dict.fromkeys(MEMBERS, "write")),
        ("suspend_share", OWNERS | VISITORS),
        ("expire_share", OWNERS | VISITORS),
        # The owner still passes this check, because their sessions, keys and links are rejected earlier, before any
        # entry is looked up.
        ("disable_owner", OWNERS | VISITORS),
        ("close_owner", OWNERS | VISITORS),
        ("trash", {}),
    ],
)
def test_file_access_by_user_and_share_state(scene, steps, permissions):
    scene.apply(steps)
    actual = {}
    for name, person in scene.people.items():
        try:
            actual[name] = scene.database.run(tree.resolve_entry, person, scene.file_id).permission
        except Missing:
            continue
    assert actual == permissions


def test_paths_hide_folder_names_above_granted_entry(scene):
    scene.apply("share_file_for_writing")
    paths = {"owner": "/shared/film", "owner's key for the folder": "/film", "member": "/film"}
    assert {
        name: scene.database.run(tree.resolve_entry, scene.people[name], scene.file_id).path for name in paths
    } == paths


def test_trashed_file_is_hidden_from_member_and_folder_key(scene):
    scene.apply("trash")
    tops = {"owner": scene.folder_id, "owner's key for the folder": None, "member": None}
    assert {
        name: scene.database.run(tree.find_trashed_root, scene.people[name], scene.file_id) for name in tops
    } == tops


def test_read_only_key_cannot_delete_its_owners_file(scene):
    with pytest.raises(AccessKeyReadOnly):
        scene.database.run(changes.trash, replace(scene.owner, key=READ_ONLY_KEY), scene.file_id)


def test_editor_cannot_delete_the_shared_item_itself(scene):
    other_id = scene.database.put(scene.owner, "notes", 1)
    scene.database.run(sharing.share, scene.owner, other_id, scene.member.email, Terms("write", None))
    with pytest.raises(OwnerOnly):
        scene.database.run(changes.trash, scene.member, other_id)


def test_only_owner_and_owner_keys_skip_access_check(scene):
    skipping = {name for name, person in scene.people.items() if access_check.is_owner(person, scene.file)}
    assert skipping == {"owner", "owner's key for the folder", "owner's key for another folder"}


REQUESTERS = ("owner", "owner's player", "member", "member's player", "visitor", "reviewing operator")
FREE = "free"


# Each outcome is the account charged for the download or the error raised, in the same order as `REQUESTERS`.
@pytest.mark.parametrize(
    ("steps", "outcomes"),
    [
        ("", (FREE, "owner", FREE, "member", FREE, FREE)),
        ("take_down", (FREE, ContentTakenDown, FREE, ContentTakenDown, ContentTakenDown, FREE)),
        # Visitors to a suspended link are rejected before they reach the access check.
        ("suspend_owner", (FREE, LinksSuspended, FREE, LinksSuspended, FREE, FREE)),
        ("suspend_member", (FREE, "owner", FREE, LinksSuspended, FREE, FREE)),
        ("invite", (FREE, "owner", "owner", "owner", FREE, FREE)),
        ("invite share_file_for_writing", (FREE, "owner", FREE, "member", FREE, FREE)),
        ("invite share_otherwise", (FREE, "owner", "owner", "owner", FREE, FREE)),
        ("invite report_invitation take_down_another_link", (FREE, "owner", "owner", "owner", FREE, FREE)),
        ("invite take_down", (FREE, ContentTakenDown, ContentTakenDown, ContentTakenDown, ContentTakenDown, FREE)),
        ("invite suspend_owner", (FREE, LinksSuspended, InvitationStopped, InvitationStopped, FREE, FREE)),
        ("invite take_down_invitation", (FREE, "owner", InvitationStopped, InvitationStopped, FREE, FREE)),
    ],
)
def test_access_check_returns_payer_or_rejects(scene, steps, outcomes):
    scene.apply(steps)
    payers = {scene.owner.account_id: "owner", scene.member.account_id: "member"}

    def outcome(name):
        try:
            payer = scene.database.run(access_check.authorise, scene.people[name], scene.file)
        except (ContentTakenDown, InvitationStopped, LinksSuspended) as refusal:
            return type(refusal)
        return payers[payer.account_id] if payer else FREE

    assert {name: outcome(name) for name in REQUESTERS} == dict(zip(REQUESTERS, outcomes, strict=True))


def test_owner_pays_for_invited_member_archive_and_copy_to_another_drive(scene):
    scene.apply("invite")
    (payer,) = scene.database.run(
        access_check.get_archive_payers, scene.member, [scene.folder_id, scene.member.root_id]
    )
    charge = scene.database.run(access_check.get_copy_charge, scene.member, scene.file_id, scene.member.root_id)
    assert payer.account_id == charge.payer.account_id == scene.owner.account_id
    assert charge.size_bytes == 10
    assert scene.database.run(access_check.get_copy_charge, scene.member, scene.file_id, scene.folder_id) is None
    charge = scene.database.run(access_check.get_copy_charge, scene.member, scene.folder_id, scene.member.root_id)
    assert charge.size_bytes == 10


@pytest.mark.parametrize("steps", ["", "invite share_file_for_writing"])
def test_archive_and_copy_of_file_shared_by_name_are_free(scene, steps):
    scene.apply(steps)
    assert not scene.database.run(access_check.get_archive_payers, scene.member, [scene.file_id])
    assert scene.database.run(access_check.get_copy_charge, scene.member, scene.file_id, scene.member.root_id) is None


def test_taken_down_content_can_be_copied_by_direct_but_not_invited_member(scene):
    def check_copy(entry_id):
        scene.database.run(lambda: access_check.check_copy(scene.member, tree.resolve_entry(scene.member, entry_id)))

    scene.apply("take_down")
    check_copy(scene.folder_id)
    scene.apply("invite")
    check_copy(scene.database.put(scene.owner, "harmless", 11, parent_id=scene.folder_id))
    with pytest.raises(ContentTakenDown):
        check_copy(scene.folder_id)


def test_takedown_blocks_owner_files_of_same_size_unless_digest_differs(scene):
    def is_blocked_after(person, link_id, size_bytes, digest):
        scene.database.run(
            takedowns.set_blocked, person.account_id, link_id, [takedowns.TakedownContent(size_bytes, digest)]
        )
        return bool(scene.database.run(takedowns.find_blocked, [scene.file]))

    assert is_blocked_after(scene.owner, "first", 10, "blake3:00")
    assert is_blocked_after(scene.owner, "second", 11, takedowns.UNKNOWN_DIGEST), "the first takedown stays"
    assert not is_blocked_after(scene.owner, "first", 10, "blake3:ff")
    assert not is_blocked_after(scene.member, "third", 10, "blake3:00")
    assert is_blocked_after(scene.owner, "first", 10, takedowns.UNKNOWN_DIGEST)


def test_backup_key_deletes_permanently_only_in_own_drive(alice, bob):
    program = replace(alice, key=KeyScope("key", "restic", is_confined=False, is_read_only=False, is_for_backups=True))
    assert tree.is_history_disabled(program, alice.account_id)
    assert not tree.is_history_disabled(program, bob.account_id)


def test_link_to_folder_or_album_with_taken_down_content_is_rejected(scene):
    scene.apply("take_down")
    album_id = scene.people["album's visitor"].root_id
    for subject in ({"entry": scene.folder_id}, {"album": album_id}):
        with pytest.raises(ContentTakenDown):
            scene.database.run(takedowns.check, Link(account=scene.owner.account_id, **subject))


def test_live_entry_query_excludes_files_in_trashed_folder(scene):
    scene.apply("trash")
    query = Entry.select().where(Entry.account == scene.owner.account_id)
    live = scene.database.run(lambda: list(tree.filter_live(query, scene.owner.account_id, scene.owner.root_id)))
    assert [entry.name for entry in live] == ["other"]
