"""Test that maintenance finds the uploads and locks of guests who have lost access for any reason, on both database
engines.
"""

from __future__ import annotations

import asyncio
from dataclasses import asdict
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.clock import ClockState
from cloudgrpc.core.files.link_policy import LinkPolicy
from cloudgrpc.core.webdav.locks import LockOptions
from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.files import changes
from cloudgrpc.gateway.meta.links import albums, links, visitor_uploads, visits
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.sharing.sharing import Terms
from cloudgrpc.gateway.meta.transfers import revoked_uploads
from cloudgrpc.gateway.meta.webdav import locks
from cloudgrpc.gateway.meta.webdav.path_lookup import locate
from support.metadata.meta_database import HOUR, LIMITS, Meta

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

pytestmark = pytest.mark.quick


def set_up_guest(database: Meta) -> tuple[Caller, Caller, str, str]:
    """Have a guest start an upload and take a lock. Return the owner, guest, share ID and subfolder ID."""
    owner, guest = database.enroll(), database.enroll()
    top = database.mkdir(owner, "Top")
    inner = database.mkdir(owner, "inner", top)
    share_id = database.run(sharing.share, owner, top, guest.email, Terms("write", database.run(now) + HOUR))
    database.begin(guest, "film", 5, parent_id=inner)
    place = database.run(locate, owner, ("Top", "inner"))
    database.run(locks.add, place, guest.account_id, LockOptions(True, True, "", 60))
    return owner, guest, share_id, inner


@pytest.mark.lengthy
@pytest.mark.parametrize("way", ["expired", "left", "disabled", "closed", "moved", "trashed"])
def test_guest_uploads_and_locks_are_cleared_when_access_is_lost(database: Meta, way: str) -> None:
    (owner, guest, share_id, inner), (bystander, *_) = set_up_guest(database), set_up_guest(database)
    assert database.read(revoked_uploads.find_drives, "", 10) == ([], "")
    is_guest = f"account_id = '{guest.account_id}'"
    {
        "expired": lambda: database.age("share", "until_at", 2 * HOUR, f"share_id = '{share_id}'"),
        "left": lambda: database.run(sharing.unshare, guest, share_id),
        "disabled": lambda: database.sql(f"UPDATE account SET disabled_at = 1 WHERE {is_guest}"),
        "closed": lambda: database.sql(f"UPDATE account SET closes_at = 1 WHERE {is_guest}"),
        "moved": lambda: database.run(changes.move, owner, inner, changes.MoveTarget(owner.root_id, ""), LIMITS),
        "trashed": lambda: database.run(changes.trash, owner, inner),
    }[way]()
    first, after = database.read(revoked_uploads.find_drives, "", 1)
    assert first + database.read(revoked_uploads.find_drives, after, 1)[0] == [owner.account_id]
    for person in (owner, bystander):
        database.run(revoked_uploads.clean_up, person.account_id)
    assert (database.used(owner.account_id), database.used(bystander.account_id)) == ((0, 0), (0, 5))
    # A lock belongs to a path, and after a move to another folder or the trash the guest can still write to that path.
    assert len(database.rows("SELECT 1 FROM dav_lock")) == (2 if way in {"moved", "trashed"} else 1)


def test_album_link_upload_is_aborted_only_when_its_folder_is_trashed(database: Meta, alice: Caller) -> None:
    album = links.LinkTarget(album_id=database.run(albums.create, alice, "Wedding", []).album_id)
    policy = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
    link = database.run(links.create, alice, album, {"access": "upload"}, policy, digest="digest", sealed_token="")
    guest = database.run(visitor_uploads.prepare_album_uploader, database.read(visits.find, "digest").guest, LIMITS)
    database.begin(guest, "dance.mp4", 5, parent_id=guest.root_id, link_id=link.link_id)
    database.run(revoked_uploads.clean_up, alice.account_id)
    assert database.used(alice.account_id) == (0, 5)

    database.run(changes.trash, alice, guest.root_id)
    database.run(revoked_uploads.clean_up, alice.account_id)
    assert database.used(alice.account_id) == (0, 0)


def test_lapsed_uploads_are_kept_while_clock_is_unconfirmed(database: Meta) -> None:
    owner, *_ = set_up_guest(database)
    database.age("share", "until_at", 2 * HOUR)
    database.run(Clock.create, name="database", **asdict(ClockState(database.run(now), is_confirmed=False)))
    database.run(revoked_uploads.clean_up, owner.account_id)
    assert database.used(owner.account_id) == (0, 5)


@pytest.mark.parametrize("action", ["leave", "block"])
def test_recipient_ending_a_share_frees_owners_quota_and_locks_immediately(database: Meta, action: str) -> None:
    owner, guest, share_id, _ = set_up_guest(database)
    shares = ShareManager(database.database, SiteSettings())
    if action == "leave":
        asyncio.run(shares.unshare(guest, share_id, entry_id="", email=""))
    else:
        asyncio.run(shares.answer(guest, owner.email, "block"))
    assert database.used(owner.account_id) == (0, 0)
    assert not database.rows("SELECT 1 FROM dav_lock")
