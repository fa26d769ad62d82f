"""Quota that other people have reserved but not filled never locks the owner out of their drive."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts import item_limits
from cloudgrpc.errors import QuotaExceeded, TooManySlow, TooManyUploads, UploadEnded
from cloudgrpc.gateway.meta.files import auto_free, changes, copying, storage_use
from cloudgrpc.gateway.meta.files.copying import CopyTarget
from cloudgrpc.gateway.meta.links import links, visits
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.transfers import upload_sessions, upload_tails
from links.test_visits_meta import POLICY
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request

pytestmark = pytest.mark.quick


@pytest.fixture
def owner(database):
    return database.enroll(quota=400)


@pytest.fixture(params=["visitor", "member"])
def request_of_other(request, database, owner, bob):
    """Return a function that builds someone else's request to upload a given size to the owner's drive."""
    folder_id = database.mkdir(owner, "Inbox")
    if request.param == "member":
        database.run(sharing.share, owner, folder_id, bob.email, sharing.Terms("write", None))
        return lambda size: upload_request(bob, new_id(), size, parent_id=folder_id)
    subject = links.LinkTarget(entry_id=folder_id)
    link = database.run(links.create, owner, subject, {"access": "drop"}, POLICY, digest="digest", sealed_token="")
    guest = database.read(visits.find, "digest").guest
    return lambda size: upload_request(guest, new_id(), size, parent_id=folder_id, link_id=link.link_id)


def reserve(database, request):
    return database.run(upload_sessions.begin, new_id(), request, "", HOUR, LIMITS, quorum=1).upload_id


def test_owners_upload_cancels_only_as_many_reservations_as_needed(database, owner, request_of_other):
    small_id, large_id = (reserve(database, request_of_other(size)) for size in (50, 349))
    assert database.read(storage_use.get_summary, owner.account_id).kept_bytes == 0
    database.put(owner, "own", 100)
    assert database.used(owner.account_id) == database.recount_usage(owner.account_id) == (100, 50)
    database.send(small_id, 0, 50)
    with pytest.raises(UploadEnded):
        database.commit(large_id)


def test_owners_copy_cancels_reservation_instead_of_deleting_trash(database, owner, request_of_other):
    database.run(auto_free.set_enabled, owner, is_on=True)
    database.run(changes.trash, owner, database.put(owner, "deleted", 100))
    file_id = database.put(owner, "own", 100)
    reserve(database, request_of_other(200))
    database.run(copying.copy, owner, file_id, CopyTarget("", "copy"), LIMITS, KEEP)
    assert database.used(owner.account_id) == database.recount_usage(owner.account_id) == (300, 0)


def test_sent_bytes_do_not_give_way_and_only_owner_has_priority(database, owner, request_of_other):
    upload_id = reserve(database, request_of_other(399))
    database.send(upload_id, 0, 350)
    for request in (upload_request(owner, "own", 51), request_of_other(2)):
        with pytest.raises(QuotaExceeded):
            reserve(database, request)
    database.send(upload_id, 1, 49)
    assert database.commit(upload_id).version == 1


def test_other_peoples_uploads_do_not_use_up_owners_upload_count(database, owner, request_of_other, monkeypatch):
    monkeypatch.setattr(item_limits, "UPLOADS", item_limits.ItemLimit(1, 1 << 30))
    for request_for in (request_of_other, lambda size: upload_request(owner, new_id(), size)):
        reserve(database, request_for(0))
        with pytest.raises(TooManyUploads):
            reserve(database, request_for(0))


@pytest.mark.lengthy
def test_other_peoples_paused_uploads_do_not_use_up_owners_limit(database, owner, request_of_other):
    def pause(request):
        database.run(
            upload_tails.append, request.principal, reserve(database, request), 0, b"x", quorum=1, lease_us=HOUR
        )

    for _ in range(upload_tails.MAX_TAILS):
        pause(request_of_other(2))
    with pytest.raises(TooManySlow):
        pause(request_of_other(2))
    pause(upload_request(owner, "own", 2))
