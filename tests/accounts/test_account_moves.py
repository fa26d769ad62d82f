"""Test changing an account's email address and removing an account. Nothing may stay tied to the old address."""

from __future__ import annotations

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_key
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused
from support.servers.smtp import Certificate, MailServer

pytestmark = pytest.mark.slow


def moving(user, email, **tokens):
    proofs = {"verification_token": user.cluster.prove(user.email), "new_verification_token": user.cluster.prove(email)}
    return pb.ChangeEmailRequest(session_token=user.token, new_email=email, **proofs | tokens)


def test_shares_and_versions_follow_the_account_and_the_old_address_inherits_nothing(calm_on_either):
    cluster = calm_on_either
    alice, bob = someone(cluster), someone(cluster)
    new, other_device = f"new-{alice.email}", cluster.login(alice.email)
    for name, permissions in {"a": ["read"], "b": ["read", "write"], "c": ["write", "read"]}.items():
        folder = bob.mkdir(name)
        for email, permission in zip((alice.email, new), permissions, strict=False):
            bob.share(folder, email, permission)
    own = alice.upload("own", b"mine").file_id
    alice.share(own, new)
    request = moving(alice, new)
    for _ in ("call", "retry"):
        assert cluster.auth.ChangeEmail(request).email == new

    assert {one.filename: one.permission for one in alice.shared_with_me()} == {"a": "read", "b": "write", "c": "write"}
    assert cluster.login(new).download(own) == b"mine"
    versions = cluster.history.ListVersions(pb.ListVersionsRequest(session_token=alice.token, file_id=own)).versions
    assert [version.made_by_email for version in versions] == [new]
    assert {(alice.email,), (new,)} <= set(cluster.rows("SELECT email FROM notice WHERE kind = 'moved'"))
    with refused("UNAUTHENTICATED"):
        other_device.ls()
    successor = cluster.enroll(alice.email)
    assert (successor.names(), successor.shared_with_me()) == ([], [])


def test_both_codes_are_needed_and_only_they_show_that_an_address_is_taken(calm):
    alice, bob = someone(calm), someone(calm)
    for missing in ("verification_token", "new_verification_token"):
        for token in ("", calm.prove("third@example.org")):
            with refused("UNAUTHENTICATED", "proof_missing"):
                calm.auth.ChangeEmail(moving(alice, bob.email, **{missing: token}))
    with refused("ALREADY_EXISTS", "email_taken"):
        calm.auth.ChangeEmail(moving(alice, bob.email))


def test_an_operator_moves_an_account_and_its_sessions_end(calm):
    alice = someone(calm)
    new = f"new-{alice.email}"
    admin(calm, "user", "rename", alice.email, "--email", someone(calm).email, "--yes", exit_code=Exit.EXISTS)
    assert f"{new} (Ndi)" in admin(calm, "user", "rename", alice.email, "--email", new, "--name", "Ndi", "--yes")
    with refused("UNAUTHENTICATED"):
        alice.ls()
    assert calm.login(new).user_id == alice.user_id


def test_a_removed_account_leaves_no_access_and_no_reserved_storage(calm_on_either):
    cluster = calm_on_either
    alice, bob = someone(cluster), someone(cluster)
    hers, his = alice.upload("hers", b"secret").file_id, bob.mkdir("his")
    alice.share(hers, bob.email)
    bob.share(his, alice.email, "write")
    alice.begin("unfinished", 1000, his)
    with refused("INVALID_ARGUMENT"):
        cluster.admin.RemoveUser(pb.RemoveUserRequest(admin_key=admin_key(cluster), user=alice.email))
    admin(cluster, "user", "remove", alice.email, "--yes")

    with refused("UNAUTHENTICATED"):
        alice.ls()
    with refused("NOT_FOUND"):
        bob.download(hers)
    assert (bob.shares(), bob.shared_with_me()) == ([], [])
    assert cluster.rows(f"SELECT reserved_bytes FROM account WHERE account_id = '{bob.user_id}'") == [(0,)]
    assert cluster.enroll(alice.email).names() == []


def test_people_get_their_mails_and_the_rows_of_a_removed_account_go(make_cluster, tmp_path):
    with MailServer(Certificate.make(tmp_path)) as server:
        cluster = make_cluster(nodes=1, web_public_url="https://drive.example.org", **server.variables())
        admin(cluster, "invite", "add", "invited@example.org", "--yes")
        admin(cluster, "user", "add", "old@example.org", "Somebody", "--yes")
        admin(cluster, "user", "rename", "old@example.org", "--email", "new@example.org", "--yes")
        admin(cluster, "user", "remove", "new@example.org", "--yes")
        cluster.wait(lambda: not cluster.rows("SELECT email FROM notice UNION SELECT email FROM account"))
        assert "https://drive.example.org/" in server.mail_to("invited@example.org").part("plain")
        assert len(server.received) == 5
