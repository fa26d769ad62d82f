"""The life cycle of an access key, and how the shell and admins use keys."""

from __future__ import annotations

import json
import secrets
from dataclasses import replace

import pytest

from cloudgrpc.client.access_key import load_key
from cloudgrpc.client.session import Gateway, SessionStore
from cloudgrpc.client.shell.shell import Shell
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import Exit, InvalidField, LocalFile, TransferStopped
from cloudgrpc.gateway.actions.transfers.access_recheck import RECHECK_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.app_client import SyncAppClient
from support.clients.file_transfers import new_user
from support.clients.grpc_user import rejected
from support.clients.json_client import WebClient
from support.clients.shell_user import ShellUser


@pytest.fixture
def owner(any_db_cluster):
    return new_user(any_db_cluster)


@pytest.fixture
def key_user(owner):
    return replace(owner, token=owner.add_key(folder="/private/backup").key)


def list_keys(owner):
    return list(owner.cluster.auth.ListAccessKeys(pb.ListAccessKeysRequest(session_token=owner.token)).keys)


def test_key_uses_its_folder_as_root_even_after_folder_moves(owner, key_user):
    file = key_user.upload("a", b"x", folder=key_user.mkdir("inner")).file_id
    assert owner.resolve("/private/backup/inner/a").file.file_id == file
    root = key_user.resolve("/")
    assert (root.path, root.folder.folder_name, root.folder.parent_folder_id) == ("/", "", "")
    with rejected("INVALID_ARGUMENT"):
        key_user.delete(root.folder.folder_id, permanent=True)
    owner.move(root.folder.folder_id, name="moved")
    assert key_user.search() == ["/inner", "/inner/a"]
    assert list_keys(owner)[0].folder == "/moved"
    key_user.delete(file, permanent=True)
    last = owner.history()[0]
    assert (last.message, json.loads(last.details)["access_key"]) == (
        "/moved/inner/a was permanently deleted",
        "program",
    )
    owner.delete(root.folder.folder_id)
    with rejected("FAILED_PRECONDITION", "access_key_folder_gone"):
        key_user.ls()
    assert list_keys(owner)[0].state == "folder_gone"


def test_key_secret_is_not_stored_and_listing_shows_last_use_and_expiry(owner, key_user):
    cluster = owner.cluster
    assert not list_keys(owner)[0].last_used_at
    key_user.ls()
    cluster.wait(lambda: list_keys(owner)[0].peer == "127.0.0.1")
    assert key_user.token[4:] not in repr([cluster.rows(f"SELECT * FROM {table}") for table in ("access_key", "event")])
    cluster.change(f"UPDATE access_key SET until_at = 1 WHERE account_id = '{owner.user_id}'")
    with rejected("UNAUTHENTICATED", "access_key_expired"):
        key_user.ls()
    assert list_keys(owner)[0].state == "expired"


def test_key_has_separate_uploads_that_are_aborted_on_revoke(owner, key_user):
    owner.upload("a", b"", request_id="1")
    key_user.upload("b", b"", request_id="1")
    owner.begin("theirs", 10)
    key_user.begin("its", 500)
    for user, expected in [(owner, {"its", "theirs"}), (key_user, {"its"})]:
        uploads = owner.cluster.uploads.ListUploads(pb.ListUploadsRequest(session_token=user.token)).uploads
        assert {upload.filename for upload in uploads} == expected
    owner.revoke_key()
    assert owner.storage().used_bytes == 10


def test_upload_is_aborted_when_its_folder_moves_outside_key_root(owner, key_user):
    inner = key_user.mkdir("inner")

    def pieces():
        yield bytes(1 << 20)
        owner.cluster.wait(lambda: owner.storage().used_bytes)
        owner.move(inner)
        yield bytes(1 << 20)

    with rejected("ABORTED", "upload_ended"):
        key_user.upload("late", pieces(), size=2 << 20, folder=inner)
    assert owner.names(inner) == []


def test_revoking_key_stops_running_download(idle_cluster):
    owner = new_user(idle_cluster)
    file = owner.upload("large", bytes(RECHECK_BYTES + CHUNK_BYTES)).file_id
    pieces = replace(owner, token=owner.add_key().key).pieces(file)
    next(pieces)
    owner.revoke_key()
    with rejected("UNAUTHENTICATED", "access_key_wrong"):
        list(pieces)


def test_add_key_with_invalid_options_creates_no_key_or_folder(owner):
    owner.upload("file", b"")
    kept = owner.add_key("taken").info
    for options in [
        *({"name": name} for name in (" ", "a\0", "a" * 61)),
        *({"folder": folder} for folder in ("/file", "/new/..", "/a\0", "/a" * 300)),
        *({"until": until} for until in ("soon", "2001-01-01T00:00:00Z")),
        {"read_only": True},
    ]:
        with rejected("INVALID_ARGUMENT"):
            owner.add_key(**{"folder": "/new", **options})
    with rejected("ALREADY_EXISTS", "access_key_taken"):
        owner.add_key("taken", folder="/new")
    assert (list_keys(owner), owner.search()) == ([kept], ["/file"])


def test_key_is_rejected_by_web_app(idle_cluster):
    key, web = new_user(idle_cluster).add_key().key, WebClient(idle_cluster)
    web.session.cookies.set(f"cloudgrpc-{idle_cluster.settings['web_port']}", key)
    assert web.error("FileService/ListFiles")[0] == 401
    assert web.error("UploadService/BeginUpload", metadata={"sessionToken": key, "filename": "a"})[0] == 400


def test_shell_manages_keys_and_prefers_key_over_session(idle_cluster, tmp_path):
    owner, person = new_user(idle_cluster), ShellUser(idle_cluster, tmp_path)
    person.use_session(owner)
    person.run_in_process("keys", "add", "nightly", "--folder", "", exit_code=Exit.USAGE)
    key = person.run_in_process("keys", "add", "nightly", "--folder", "/backup", "--until", "7d").split()[0]
    person.environment["CLOUDGRPC_KEY"] = key
    file = person.write("a.txt", b"content")
    output = person.script(
        *(
            "whoami",
            "mkdir d",
            "cd d",
            f"upload {file}",
            "cp a.txt b.txt",
            "mv b.txt /",
            "stat a.txt",
            "stat /",
            "ls -l",
        ),
        *("tree /", "du /", "find", "cat a.txt", "versions a.txt", "storage", "uploads", "shared", "rm a.txt"),
        "sync drive:/ copy",
    )
    assert "using the access key nightly until" in output
    assert "backup" not in output
    assert (tmp_path / "copy" / "b.txt").read_bytes() == b"content"
    for line in ("logout", "sessions", "account close", "pay history", "keys", "link b.txt", "history", "trash"):
        person.run_in_process(said=line, exit_code=Exit.NOT_ALLOWED)
    del person.environment["CLOUDGRPC_KEY"]
    person.write(".env", f"CLOUDGRPC_KEY={key}".encode())
    assert key not in person.shell("ls", exit_code=Exit.USAGE)
    assert "from 127.0.0.1" in person.run_in_process("keys")
    person.run_in_process("keys", "end", "nightly")
    assert json.loads(person.run_in_process("keys", "--json")) == []


def test_shell_key_revoke_suspends_keeps_or_disables_its_links(idle_cluster, tmp_path):
    user = new_user(idle_cluster)
    own, person = user.link(user.mkdir("papers")), ShellUser(idle_cluster, tmp_path)
    person.use_session(user)
    for flags, states in ((["--with-links"], []), ([], ["suspended"]), (["--keep-links"], ["active", "suspended"])):
        app = SyncAppClient(user, for_device=True)
        app.ocs("POST", "/apps/files_sharing/api/v1/shares", path="/papers", shareType=3)
        person.run_in_process("keys", "end", app.key_name, *flags)
        assert [link.state for link in user.links()] == [*states, "active"]
        assert own.link_id in [link.link_id for link in user.links()]


def test_interrupted_transfer_does_not_suggest_command_without_key(idle_cluster, tmp_path, capsys):
    with Gateway(idle_cluster.address) as gateway:
        Shell(gateway, SessionStore(tmp_path), "cgk_12").fail(
            TransferStopped(kept="", command="sync --delete . drive:/")
        )
    assert "--delete" not in capsys.readouterr().err


def test_missing_key_file_or_malformed_key_raises_error(tmp_path, monkeypatch):
    file = tmp_path / "key"
    monkeypatch.setenv("CLOUDGRPC_KEY_FILE", str(file))
    with pytest.raises(LocalFile):
        load_key()
    file.write_text("cgk_12\r\n", encoding="utf-16")
    assert load_key() == "cgk_12"
    for text in ("", "a password", "cgk_12 cgk_34"):
        monkeypatch.setenv("CLOUDGRPC_KEY", text)
        with pytest.raises(InvalidField):
            load_key()
    assert load_key(file) == "cgk_12"


def test_admin_creates_keys_only_for_service_accounts_but_can_revoke_any(owner, key_user):
    cluster, email = owner.cluster, f"{secrets.token_hex(6)}@example.org"
    admin(cluster, "access-key", "add", owner.email, "spy", exit_code=Exit.NOT_ALLOWED)
    admin(cluster, "user", "add", email, "Scanner", "--no-mail", "--yes")
    scanner = replace(owner, token=admin_json(cluster, "access-key", "add", email, "office")["key"])
    owner.share(scans := owner.mkdir("scans"), email, "write")
    scanner.upload("page.pdf", b"x", folder=scans)
    assert "by an admin" in admin(cluster, "access-key", "list", email)
    admin(cluster, "user", "disable", email, "--yes")
    with rejected("PERMISSION_DENIED", "account_disabled"):
        scanner.ls()
    admin(cluster, "user", "rename", email, "--email", f"new{email}", "--yes")
    admin(cluster, "access-key", "end", owner.email, "program", "--yes")
    for revoked in (scanner, key_user):
        with rejected("UNAUTHENTICATED", "access_key_wrong"):
            revoked.ls()
