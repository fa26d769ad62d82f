"""One case for each kind of revocation, which `make.py` grants before an archive's backups and revokes after them.

A case is a generator. It grants the access, yields its ID, and then revokes it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.authenticator import Authenticator, list_passkeys
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster
    from support.servers.oidc_providers import OidcProvider


@dataclass(frozen=True)
class Case:
    name: str
    # The number of the first migration whose release keeps this revocation through a recovery.
    since: int
    # A query for today's schema that returns a row while the access with the ID `{}` works.
    live_query: str
    run: Callable


@dataclass(frozen=True)
class Scene:
    cluster: LocalCluster
    owner: GrpcUser
    member: GrpcUser
    provider: OidcProvider

    def call(self, service, name, **fields):
        request = getattr(pb, f"{name}Request")(session_token=self.owner.token, **fields)
        return getattr(service, name)(request)

    def call_as_admin(self, name, **fields):
        request = getattr(pb, f"{name}Request")(admin_key=admin_key(self.cluster), **fields)
        return getattr(self.cluster.admin, name)(request)

    def share_new_folder(self, name, permission="write"):
        folder = self.owner.mkdir(name)
        self.owner.share(folder, self.member.email, permission)
        self.member.answer(self.owner.email)
        return folder


CASES: list[Case] = []


def case(since, live_query):
    return lambda run: CASES.append(Case(run.__name__, since, live_query, run))


def list_live(cluster, ids_by_name):
    """Return the names of the cases whose access still works."""
    cases = [case for case in CASES if case.name in ids_by_name]
    return [case.name for case in cases if cluster.rows(case.live_query.format(ids_by_name[case.name]))]


@case(19, "SELECT 1 FROM link WHERE link_id = '{}' AND NOT is_taken_down")
def takedown(scene):
    link = scene.owner.link(scene.owner.upload("fraud.html", b"Send us your PIN").file_id)
    path = link.url.split("/", 3)[3]
    requests.post(f"http://{HOST}:{scene.cluster.settings['web_port']}/{path}?report=1", {"note": "Fraud"}, timeout=60)
    yield link.link_id
    scene.call_as_admin("HandleReport", link=link.link_id, action="take_down", reason="Fraud")


@case(19, "SELECT 1 FROM account WHERE email = '{}' AND disabled_at IS NULL")
def account(scene):
    email = scene.cluster.enroll("leaver@example.org").email
    yield email
    scene.call_as_admin("SetUserDisabled", user=email, disabled=True, reason="left")


@case(19, "SELECT 1 FROM link WHERE link_id = '{}'")
def link(scene):
    link_id = scene.owner.link(scene.owner.mkdir("Public")).link_id
    yield link_id
    scene.owner.end_link(link_id)


@case(
    19,
    """SELECT 1 FROM link JOIN entry ON entry.parent_id = link.entry_id
    WHERE entry.entry_id = '{}' AND NOT link.is_suspended""",
)
def linked_file(scene):
    folder = scene.owner.mkdir("Flyers")
    file_id = scene.owner.upload("payslip.txt", b"private", folder=folder).file_id
    scene.owner.link(folder)
    yield file_id
    scene.owner.move(file_id, scene.owner.mkdir("Payslips"))


@case(19, "SELECT 1 FROM share WHERE entry_id = '{}'")
def share(scene):
    folder = scene.share_new_folder("Contracts")
    yield folder
    scene.owner.unshare(file_id=folder, email=scene.member.email)


# A restore keeps the share and notifies the owner, so only the revocation itself can be checked.
@case(21, "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM revocation WHERE kind = '{}')")
def shared_file(scene):
    file_id = scene.owner.upload("notes.txt", b"private", folder=scene.share_new_folder("Minutes")).file_id
    yield "shared_file"
    scene.owner.move(file_id, scene.owner.mkdir("Notes"))


@case(19, "SELECT 1 WHERE NOT EXISTS (SELECT 1 FROM contact WHERE other_email = '{}' AND consent = 'blocked')")
def block(scene):
    stranger = scene.cluster.enroll("stranger@example.org")
    stranger.share(stranger.mkdir("Spam"), scene.owner.email)
    yield stranger.email
    scene.owner.answer(stranger.email, "block")


@case(19, "SELECT 1 FROM album_member WHERE entry_id = '{}'")
def album_member(scene):
    kept_id, removed_id = (scene.owner.upload(name, name.encode()).file_id for name in ("kept.jpg", "removed.jpg"))
    album_id = scene.owner.album("Wedding", kept_id, removed_id).album_id
    scene.owner.link_several(album_id=album_id)
    yield removed_id
    scene.owner.change_album(album_id, removed_ids=[removed_id])


@case(19, "SELECT 1 FROM access_key WHERE name = '{}'")
def access_key(scene):
    scene.owner.add_key("stolen")
    yield "stolen"
    scene.owner.revoke_key("stolen")


@case(19, "SELECT 1 FROM passkey WHERE passkey_id = '{}'")
def passkey(scene):
    Authenticator(scene.owner.email, scene.provider.public_url).add_to(scene.owner)
    passkey_id = list_passkeys(scene.owner).passkeys[0].passkey_id
    yield passkey_id
    scene.call(scene.cluster.auth, "RemovePasskey", passkey_id=passkey_id)


@case(23, "SELECT 1 FROM oidc_link WHERE subject = '{}'")
def sign_on_link(scene):
    auth = scene.cluster.auth
    subject = scene.provider.add_user(scene.owner.email)
    begun = auth.BeginOidc(pb.BeginOidcRequest(user_id=scene.owner.user_id))
    query = scene.provider.authorize(begun.url, subject)
    finished = auth.FinishOidc(pb.FinishOidcRequest(flow_token=begun.flow_token, query=query))
    scene.call(auth, "AddOidcLink", oidc_token=finished.oidc_token)
    yield subject
    scene.call(auth, "RemoveOidcLink")


@case(21, "SELECT 1 FROM session WHERE session_id = '{}'")
def session(scene):
    before = set(scene.cluster.rows("SELECT session_id FROM session"))
    scene.cluster.login(scene.owner.email)
    ((session_id,),) = set(scene.cluster.rows("SELECT session_id FROM session")) - before
    yield session_id
    scene.call(scene.cluster.auth, "EndSession", session_id=session_id)


@case(19, "SELECT 1 FROM certificate WHERE serial = '{}' AND revoked_at IS NULL")
def certificate(scene):
    # A real CA would expire, and the archive would then stop opening. So only the certificate's record exists.
    scene.cluster.change(
        "INSERT INTO certificate (serial, node_id, authority, issued_at, expires_at)"
        " VALUES ('5e71a1', 'stolen', 'ca', 1, 4000000000000000)"
    )
    yield "5e71a1"
    scene.call_as_admin("RevokeNode", node_id="stolen")


@case(19, "SELECT 1 FROM invitation WHERE email = '{}'")
def invitation(scene):
    scene.call_as_admin("InviteUsers", emails=["mistyped@example.org"])
    yield "mistyped@example.org"
    scene.call_as_admin("RevokeInvitation", email="mistyped@example.org")


@case(21, """SELECT 1 FROM site_setting WHERE name = '{}' AND value LIKE '%"confirms":true%'""")
def forwarder(scene):
    limits = {"max_payment": 5000, "max_day": 50_000}
    scene.call_as_admin("SetForwarder", senders=["MobileMoney"], confirms=True, new_key=True, **limits)
    yield "forwarder"
    scene.call_as_admin("DisconnectForwarder")


@case(27, "SELECT 1 FROM folder_offer WHERE offer_id = '{}'")
def folder_offer(scene):
    offer_id = scene.owner.offer_folder(scene.share_new_folder("Offered"), scene.member.email).offer_id
    yield offer_id
    scene.owner.answer_offer(offer_id, "withdraw")


@case(27, "SELECT 1 FROM share WHERE entry_id = '{}' AND email = 'viewer@example.org'")
def transferred_share(scene):
    folder = scene.share_new_folder("Project")
    scene.owner.share(folder, "viewer@example.org", "read")
    yield folder
    scene.member.answer_offer(scene.owner.offer_folder(folder, scene.member.email).offer_id)
    scene.member.unshare(file_id=scene.member.resolve("/Project").folder.folder_id, email="viewer@example.org")


# The ID is the link's address. `test_old_servers.py` checks that the member can't use it again.
@case(34, "SELECT 1 FROM share JOIN entry USING (entry_id) WHERE entry.name = 'Class'")
def invitation_limit(scene):
    url = scene.owner.link(scene.owner.mkdir("Class"), access="join_write").url
    folder = scene.member.join(url)
    yield url
    scene.owner.unshare(file_id=folder, email=scene.member.email)
