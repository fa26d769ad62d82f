"""Test removing a person from a folder's contents or from everything, and the record of shared copies."""

from __future__ import annotations

import json

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.sharing_tab import new_person


def paths(shares):
    return [share.path for share in shares]


def list_shares(user, **fields):
    return user.cluster.sharing.ListShares(pb.ListSharesRequest(session_token=user.token, **fields))


def share_copy(user, entry_id, **fields):
    request = pb.CopyFileRequest(session_token=user.token, file_id=entry_id, for_sharing=True, **fields)
    return user.cluster.files.CopyFile(request).file_id


def shared_copies(user, folder):
    changes = [(json.loads(entry.details), entry.by_email) for entry in user.history(folder)]
    return [(change["path"], author) for change, author in changes if change["action"] == "copy_shared"]


def test_removal_reports_access_kept_above_and_through_links(anna):
    ben = new_user(anna.cluster)
    office = anna.mkdir("Office")
    clients = anna.mkdir("Clients", office)
    mbarga, beside = anna.mkdir("Mbarga", clients), anna.mkdir("Beside", office)
    for folder in (office, mbarga, beside):
        anna.share(folder, ben.email)
    token = anna.share(clients, ben.email)
    invitations = [anna.link(folder, access="join_read").link_id for folder in (office, mbarga, beside)]
    anna.link_several(album_id=anna.album("Site", mbarga).album_id)
    anna.link(clients, access="drop")

    preview = anna.unshare(token, preview=True)
    assert len(anna.shares()) == 4
    assert paths(preview.removed) == ["/Office/Clients", "/Office/Clients/Mbarga"]
    assert paths(preview.kept_above) == ["/Office"]
    assert {link.link_id for link in preview.links.grants} == {invitations[0]}
    assert preview.links.public_links == 1

    removal = anna.unshare(token)
    removal.message = preview.message
    assert removal == preview
    assert len(anna.shares()) == 2


def test_removal_from_inside_covers_pending_suspended_and_trashed_shares(anna):
    ben, carl = new_user(anna.cluster), new_user(anna.cluster)
    clients, outside = anna.mkdir("Clients"), anna.mkdir("Clients 2")
    mbarga, old = anna.mkdir("Mbarga", clients), anna.mkdir("Old", clients)
    older = anna.mkdir("Older", old)
    for folder in (clients, mbarga, older, outside):
        anna.share(folder, ben.email)
    anna.share(mbarga, carl.email)
    anna.cluster.change(f"UPDATE share SET is_suspended = TRUE WHERE entry_id = '{mbarga}' AND email = '{ben.email}'")
    anna.delete(older)
    anna.delete(old)

    removal = anna.unshare(file_id=clients, email=ben.email, scope="inside")
    assert paths(removal.removed) == ["/Clients", "/Clients/Mbarga", ""]
    remaining = {(share.path, share.shared_with_email) for share in anna.shares()}
    assert remaining == {("/Clients 2", ben.email), ("/Clients/Mbarga", carl.email)}


def test_removal_from_inside_works_after_the_folders_own_share_is_gone(anna):
    ben, clients = new_user(anna.cluster), anna.mkdir("Clients")
    mbarga = anna.mkdir("Mbarga", clients)
    anna.share(mbarga, ben.email)
    assert anna.unshare(file_id=clients, email=ben.email, scope="inside").removed_count == 1
    with rejected("NOT_FOUND"):
        ben.ls(mbarga)


def test_removal_from_everything_stops_keys_and_uploads_and_spares_other_owners(anna):
    ben, carl = new_user(anna.cluster), new_user(anna.cluster)
    clients, carls = anna.mkdir("Clients"), carl.mkdir("Carl")
    file_id = anna.upload("lease.txt", b"signed", folder=clients).file_id
    tokens = {anna.share(entry_id, ben.email, "write") for entry_id in (clients, file_id, anna.mkdir("Bills"))}
    carl.share(carls, ben.email)
    ben.answer(anna.email)
    key = ben.add_key().key
    download = pb.DownloadFileRequest(session_token=key, file_id=file_id)
    assert list(anna.cluster.files.DownloadFile(download))
    ben.begin("large.bin", 1000, clients)
    open_uploads = f"SELECT 1 FROM upload WHERE account_id = '{anna.user_id}' AND state = 'open'"
    assert anna.cluster.rows(open_uploads)

    assert anna.unshare(email=ben.email.upper(), scope="everything").removed_count == 3
    assert [share.file_id for share in ben.shared_with_me()] == [carls]
    with rejected("NOT_FOUND"):
        list(anna.cluster.files.DownloadFile(download))
    assert not anna.cluster.rows(open_uploads)
    assert tokens <= {subject for (subject,) in anna.cluster.rows("SELECT subject FROM revocation")}
    assert len(ben.ended_shares()) == 3, "their sync apps would delete unsynced edits"


def test_removal_rejects_members_and_contradictory_requests(anna):
    ben, carl, clients = new_user(anna.cluster), new_user(anna.cluster), anna.mkdir("Clients")
    token = anna.share(clients, ben.email, "write")
    anna.share(clients, carl.email)
    for request in ({"share_token": token, "preview": True}, {"share_token": token, "scope": "inside"}):
        with rejected("NOT_FOUND"):
            ben.unshare(**request)
    with rejected("NOT_FOUND"):
        ben.unshare(file_id=clients, email=carl.email, scope="inside")
    with rejected("NOT_FOUND"):
        anna.unshare(email=ben.email, scope="inside")
    with rejected("NOT_FOUND"):
        ben.unshare(email=carl.email, scope="everything")
    for request in (
        {"share_token": token, "scope": "all"},
        {"share_token": token, "scope": "everything"},
        {"file_id": clients, "email": ben.email, "scope": "everything"},
        {"scope": "everything"},
    ):
        with rejected("INVALID_ARGUMENT"):
            anna.unshare(**request)
    assert len(anna.shares()) == 2


def test_shares_by_person_are_counted_paged_and_only_named_once_accepted(anna):
    ben, carl = new_person(anna.cluster, "Ben Etoa"), new_person(anna.cluster, "Carl Fouda")
    clients, bills, gone = (anna.mkdir(name) for name in ("Clients", "Bills", "Gone"))
    for folder in (clients, bills, gone):
        anna.share(folder, ben.email)
    anna.share(clients, carl.email)
    ben.answer(anna.email)
    anna.delete(gone, permanent=True)
    first = list_shares(anna, by_person=True, page_size=1)
    second = list_shares(anna, by_person=True, page_size=1, page_token=first.next_page_token)
    people = [(person.email, person.full_name, person.share_count) for person in [*first.people, *second.people]]
    assert people == sorted([(ben.email, "Ben Etoa", 2), (carl.email, "", 1)])
    assert not second.next_page_token
    assert paths(list_shares(anna, shared_with_email=carl.email).shares) == ["/Clients"]


def test_shared_copy_appears_in_the_folders_history(anna):
    ben, clients = new_user(anna.cluster), anna.mkdir("Clients")
    lease = anna.upload("lease.txt", b"signed", folder=clients).file_id
    anna.share(clients, ben.email)
    ben.cluster.files.CopyFile(pb.CopyFileRequest(session_token=ben.token, file_id=lease, new_name="private"))
    assert shared_copies(anna, clients) == []

    copy_id = share_copy(ben, lease)
    assert share_copy(ben, lease, earlier_copy_id=copy_id) == copy_id
    share_copy(ben, clients)
    expected = [("", ben.email), ("lease.txt", ben.email), ("lease.txt", ben.email)]
    assert shared_copies(anna, clients) == shared_copies(ben, clients) == expected
    assert ben.names() == ["lease.txt", "private"]
