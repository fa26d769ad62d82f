"""Test folder transfers through a real gateway: the RPCs, the other protocols, the admin command and a crash."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc.errors import Exit
from cloudgrpc.gateway.meta.sharing.folder_transfer_plans import MAX_GRANTS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.app_client import SyncAppClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.metadata import large_folder

CONTENT = b"Quote for Mbarga"


def share_clients(owner):
    """Create the folder Clients with a file, an editor and a viewer. Return the folder's ID and the two members."""
    clients = owner.mkdir("Clients")
    owner.upload("quote.txt", CONTENT, folder=clients)
    editor, viewer = new_user(owner.cluster), new_user(owner.cluster)
    for member, permission in ((editor, "write"), (viewer, "read")):
        owner.share(clients, member.email, permission)
        member.answer(owner.email)
    return clients, editor, viewer


def test_files_still_open_for_everyone_after_former_owner_is_erased(anna):
    cluster = anna.cluster
    clients, editor, viewer = share_clients(anna)
    link = anna.link(anna.resolve("/Clients/quote.txt").file.file_id)
    app = SyncAppClient(viewer, for_device=True)
    chunk_count = cluster.rows("SELECT COUNT(*) FROM chunk")

    anna.offer_folder(clients, editor.email, anna.preview_folder_transfer(clients, editor.email).change_token)
    (offer,) = editor.folder_offers().offers
    assert (offer.is_incoming, offer.owner_email, offer.size_bytes) == (True, anna.email, len(CONTENT))
    preview = editor.preview_folder_transfer(offer.folder_id)
    assert (preview.fits, preview.new_name, preview.item_count) == (True, "Clients", 1)
    assert [(grant.email, grant.link_id, grant.path) for grant in preview.kept] == [
        (anna.email, "", "Clients"),
        (viewer.email, "", "Clients"),
        ("", link.link_id, "Clients/quote.txt"),
    ]
    accepted = editor.answer_offer(offer.offer_id, if_match=preview.change_token)
    assert accepted.path == "/Clients"
    assert cluster.rows("SELECT COUNT(*) FROM chunk") == chunk_count
    assert not cluster.rows(f"SELECT 1 FROM deleting_key WHERE account_id = '{anna.user_id}'")
    assert not editor.folder_offers().offers
    assert not viewer.history(accepted.folder_id)

    admin(cluster, "user", "remove", anna.email, "--permanent", "--yes")
    cluster.run_round("purged trash")
    assert not cluster.rows(f"SELECT 1 FROM entry WHERE account_id = '{anna.user_id}'")
    assert editor.download(editor.resolve("/Clients/quote.txt").file.file_id) == CONTENT
    assert app.read(f"/shared/{editor.email}/Clients/quote.txt") == CONTENT
    assert requests.get(link.url, params={"download": "1"}, timeout=60).content == CONTENT
    assert [kept.url for kept in editor.links()] == [link.url]
    assert "Clients" in app("PROPFIND", f"/shared/{anna.email}", 207, Depth="1").text


def test_every_protocol_tells_clients_to_retry_during_transfer(user):
    clients, editor, viewer = share_clients(user)
    request = user.link(clients, access="drop")
    user.offer_folder(clients, editor.email)
    user.cluster.change(
        f"UPDATE folder_offer SET running_until_at = created_at + 60000000 WHERE entry_id = '{clients}'"
    )

    for change in (lambda: editor.upload("new.txt", b"x", folder=clients), lambda: editor.begin("new", 1, clients)):
        with rejected("UNAVAILABLE", "folder_transfer_running"):
            change()
    shared = f"/shared/{user.email}/Clients"
    for client, folder in ((DavClient(user), "/Clients"), (SyncAppClient(editor, for_device=True), shared)):
        responses = [
            client("PUT", f"{folder}/quote.txt", 503, b"new"),
            client("PUT", f"{folder}/new.txt", 503, b"new"),
            client("MKCOL", f"{folder}/New", 503),
            client("DELETE", f"{folder}/quote.txt", 503),
            client("MOVE", f"{folder}/quote.txt", 503, to=f"{folder}/renamed.txt"),
        ]
        assert {response.headers["Retry-After"] for response in responses} == {"10"}
        assert client.read(f"{folder}/quote.txt") == CONTENT
    DavClient(editor)("MOVE", f"{shared}/quote.txt", 503, to="/taken.txt")
    DavClient(user)("DELETE", "/Clients", 503)
    assert requests.put(request.url, params={"name": "homework.txt"}, data=b"x", timeout=60).status_code == 503

    user.unshare(file_id=clients, email=viewer.email)
    user.end_link(request.link_id)
    assert editor.folder_offers().offers[0].is_running
    assert user.names(clients) == ["quote.txt"]


def test_admin_sees_dependent_folders_and_offers_one_for_disabled_account(user):
    cluster = user.cluster
    _, editor, viewer = share_clients(user)
    assert [folder.path for folder in user.folder_offers().dependent_folders] == ["/Clients"]
    words = ("offer-folder", user.email, "Clients")
    assert "isn't disabled" in admin(cluster, *words, editor.email, "--yes", exit_code=Exit.NOT_NOW)

    output = admin(cluster, "user", "disable", user.email, "--yes")
    assert output.index(f"/Clients (16 B, 2 members; editors: {editor.email})") < output.index("Disabled")
    output = admin(cluster, *words, "stranger@example.org", "--yes", exit_code=Exit.NOT_NOW)
    assert "isn't a member" in output
    assert "Choose one of the folder's members." in output
    admin(cluster, *words, exit_code=Exit.USAGE)
    admin(cluster, *words, viewer.email, "--yes")
    admin(cluster, *words, "--withdraw")
    assert not viewer.folder_offers().offers
    admin(cluster, *words, editor.email, "--yes")
    assert f"offered to {editor.email}" in admin(cluster, "offer-folder", user.email)

    (offer,) = editor.folder_offers().offers
    assert offer.is_from_admin
    folder_id = editor.answer_offer(offer.offer_id).folder_id
    assert viewer.names(folder_id) == ["quote.txt"]
    assert "No one else" in admin(cluster, "offer-folder", user.email)

    editor.upload("Budget.xlsx", CONTENT)
    budget = editor.resolve("/Budget.xlsx").file.file_id
    editor.share(budget, viewer.email, "write")
    link = editor.link(budget)
    output = admin(cluster, "offer-folder", editor.email)
    assert "/Budget.xlsx (shared file)\n  /Budget.xlsx (public link)" in output
    assert f"FOLDER --user {editor.email}" in output
    assert link.url not in output
    assert "/Budget.xlsx (shared file)" in admin(cluster, "user", "remove", editor.email, "--permanent", "--yes")


@pytest.mark.slow
def test_large_transfer_survives_killed_gateway_and_stays_within_row_limit(movable_cluster):
    cluster = movable_cluster
    owner = new_user(cluster)
    clients, editor, viewer = share_clients(owner)
    large_folder.execute(
        cluster, large_folder.clone_statements(owner.resolve("/Clients/quote.txt").file.file_id, [clients], 4000)
    )
    add_pupils = f"""INSERT INTO share (share_id, entry_id, account_id, email, permission, created_at, name, consent)
        WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < {MAX_GRANTS - 2})
        SELECT 'pupil' || n, '{clients}', '{owner.user_id}', n || '@example.org', 'read', 1, 'Clients', 'accepted'
        FROM numbers"""
    large_folder.execute(cluster, [add_pupils])
    link_id = owner.link(clients).link_id
    with rejected("RESOURCE_EXHAUSTED", "too_many_grants_to_transfer"):
        owner.offer_folder(clients, editor.email)
    owner.end_link(link_id)
    offer_id = owner.offer_folder(clients, editor.email).offer_id

    request = pb.AnswerFolderOfferRequest(session_token=editor.token, offer_id=offer_id, answer="accept")
    call = cluster.sharing.AnswerFolderOffer.future(request)
    cluster.wait(lambda: cluster.used_bytes(editor.email)[0])
    cluster.kill_gateway()
    call.cancel()
    cluster.start_gateway()
    cluster.advance(61)
    cluster.run_round("large operations")

    # On a fast machine, the transfer may have finished before the gateway was killed.
    (share,) = viewer.shared_with_me()
    size_bytes = 4001 * len(CONTENT)
    is_transferred = share.shared_by_email == editor.email
    assert cluster.used_bytes(editor.email) == (size_bytes if is_transferred else 0, 0)
    assert len(viewer.names(share.file_id)) == 4001
    editor.mkdir("Editable again", share.file_id)

    folder_id = editor.answer_offer(offer_id).folder_id
    assert len(viewer.names(folder_id)) == 4001
    assert viewer.resolve("/Editable again", folder_id).folder.folder_id
    assert cluster.used_bytes(editor.email) == (size_bytes, 0)
    assert cluster.rows("SELECT DISTINCT account_id FROM share") == [(editor.user_id,)]
