"""Test changing an account's email address and removing an account. Nothing may stay tied to the old address."""

from __future__ import annotations

import pytest

from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_key
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.servers.smtp import SelfSignedCertificate, SmtpServer

pytestmark = pytest.mark.slow


def change_email_request(user, email, **tokens):
    proofs = {
        "verification_token": user.cluster.verify_email(user.email),
        "new_verification_token": user.cluster.verify_email(email),
    }
    return pb.ChangeEmailRequest(session_token=user.token, new_email=email, **proofs | tokens)


def test_email_change_keeps_shares_and_versions_and_old_email_inherits_nothing(any_db_cluster):
    cluster = any_db_cluster
    alice, bob = new_user(cluster), new_user(cluster)
    new, other_device = f"new-{alice.email}", cluster.login(alice.email)
    for name, permissions in {"a": ["read"], "b": ["read", "write"], "c": ["write", "read"]}.items():
        folder = bob.mkdir(name)
        for email, permission in zip((alice.email, new), permissions, strict=False):
            bob.share(folder, email, permission)
    own = alice.upload("own", b"mine").file_id
    alice.share(own, new)
    request = change_email_request(alice, new)
    for _ in ("call", "retry"):
        assert cluster.auth.ChangeEmail(request).email == new

    assert {item.filename: item.permission for item in alice.shared_with_me()} == {
        "a": "read",
        "b": "write",
        "c": "write",
    }
    assert cluster.login(new).download(own) == b"mine"
    versions = cluster.history.ListVersions(pb.ListVersionsRequest(session_token=alice.token, file_id=own)).versions
    assert [version.made_by_email for version in versions] == [new]
    assert {(alice.email,), (new,)} <= set(cluster.rows("SELECT email FROM notice WHERE kind = 'moved'"))
    with rejected("UNAUTHENTICATED"):
        other_device.ls()
    successor = cluster.enroll(alice.email)
    assert (successor.names(), successor.shared_with_me()) == ([], [])


def test_email_change_requires_both_codes_before_revealing_email_is_taken(idle_cluster):
    alice, bob = new_user(idle_cluster), new_user(idle_cluster)
    for missing in ("verification_token", "new_verification_token"):
        for token in ("", idle_cluster.verify_email("third@example.org")):
            with rejected("UNAUTHENTICATED", "proof_missing"):
                idle_cluster.auth.ChangeEmail(change_email_request(alice, bob.email, **{missing: token}))
    with rejected("ALREADY_EXISTS", "email_taken"):
        idle_cluster.auth.ChangeEmail(change_email_request(alice, bob.email))


def test_email_change_by_admin_signs_user_out(idle_cluster):
    alice = new_user(idle_cluster)
    new = f"new-{alice.email}"
    admin(
        idle_cluster,
        "user",
        "rename",
        alice.email,
        "--email",
        new_user(idle_cluster).email,
        "--yes",
        exit_code=Exit.EXISTS,
    )
    assert f"{new} (Ndi)" in admin(
        idle_cluster, "user", "rename", alice.email, "--email", new, "--name", "Ndi", "--yes"
    )
    with rejected("UNAUTHENTICATED"):
        alice.ls()
    assert idle_cluster.login(new).user_id == alice.user_id


def test_removed_account_leaves_no_access_or_reserved_storage(any_db_cluster):
    cluster = any_db_cluster
    alice, bob = new_user(cluster), new_user(cluster)
    hers, his = alice.upload("hers", b"secret").file_id, bob.mkdir("his")
    alice.share(hers, bob.email)
    bob.share(his, alice.email, "write")
    alice.begin("unfinished", 1000, his)
    with rejected("INVALID_ARGUMENT"):
        cluster.admin.RemoveUser(pb.RemoveUserRequest(admin_key=admin_key(cluster), user=alice.email))
    admin(cluster, "user", "remove", alice.email, "--permanent", "--yes")

    with rejected("UNAUTHENTICATED"):
        alice.ls()
    with rejected("NOT_FOUND"):
        bob.download(hers)
    assert (bob.shares(), bob.shared_with_me()) == ([], [])
    assert cluster.rows(f"SELECT reserved_bytes FROM account WHERE account_id = '{bob.user_id}'") == [(0,)]
    assert cluster.enroll(alice.email).names() == []


def test_admin_actions_send_emails_and_removed_account_rows_are_deleted(make_cluster, tmp_path):
    with SmtpServer(SelfSignedCertificate.make(tmp_path)) as server:
        cluster = make_cluster(nodes=1, web_public_url="https://drive.example.org", **server.variables())
        admin(cluster, "invite", "add", "invited@example.org", "--yes")
        admin(cluster, "user", "add", "old@example.org", "Somebody", "--yes")
        admin(cluster, "user", "rename", "old@example.org", "--email", "new@example.org", "--yes")
        admin(cluster, "user", "remove", "new@example.org", "--permanent", "--yes")
        cluster.wait(lambda: not cluster.rows("SELECT email FROM notice UNION SELECT email FROM account"))
        assert "https://drive.example.org/" in server.mail_to("invited@example.org").part("plain")
        assert len(server.received) == 5
