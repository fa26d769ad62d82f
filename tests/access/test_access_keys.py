"""The life cycle of an access key, and how the shell and admins use keys."""

from __future__ import annotations

import json
import secrets
from dataclasses import replace

import pytest

from cloudgrpc.actions.transfers.recheck import RECHECK_BYTES
from cloudgrpc.client.access_key import given_key
from cloudgrpc.client.session import Gateway, SessionStore
from cloudgrpc.core.transfers.chunking import CHUNK_BYTES
from cloudgrpc.errors import Exit, InvalidField, LocalFile, TransferStopped
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.shell.shell import Shell
from support.clients.admin_cli import admin, admin_json
from support.clients.app_client import App
from support.clients.file_transfers import someone
from support.clients.grpc_user import refused
from support.clients.json_client import WebClient
from support.clients.shell_user import Person


@pytest.fixture
def owner(calm_on_either):
    return someone(calm_on_either)


@pytest.fixture
def program(owner):
    return replace(owner, token=owner.add_key(folder="/private/backup").key)


def keys_of(owner):
    return list(owner.cluster.auth.ListAccessKeys(pb.ListAccessKeysRequest(session_token=owner.token)).keys)


def test_a_key_has_its_folder_as_root_wherever_that_moves(owner, program):
    file = program.upload("a", b"x", folder=program.mkdir("inner")).file_id
    assert owner.resolve("/private/backup/inner/a").file.file_id == file
    root = program.resolve("/")
    assert (root.path, root.folder.folder_name, root.folder.parent_folder_id) == ("/", "", "")
    with refused("INVALID_ARGUMENT"):
        program.delete(root.folder.folder_id, permanent=True)
    owner.move(root.folder.folder_id, name="moved")
    assert program.search() == ["/inner", "/inner/a"]
    assert keys_of(owner)[0].folder == "/moved"
    program.delete(file, permanent=True)
    last = owner.history()[0]
    assert (last.message, json.loads(last.details)["access_key"]) == (
        "/moved/inner/a was permanently deleted",
        "program",
    )
    owner.delete(root.folder.folder_id)
    with refused("FAILED_PRECONDITION", "access_key_folder_gone"):
        program.ls()
    assert keys_of(owner)[0].state == "folder_gone"


def test_a_key_is_not_stored_and_shows_its_last_use_and_its_expiry(owner, program):
    cluster = owner.cluster
    assert not keys_of(owner)[0].last_used_at
    program.ls()
    cluster.wait(lambda: keys_of(owner)[0].peer == "127.0.0.1")
    assert program.token[4:] not in repr([cluster.rows(f"SELECT * FROM {table}") for table in ("access_key", "event")])
    cluster.change(f"UPDATE access_key SET until_at = 1 WHERE account_id = '{owner.user_id}'")
    with refused("UNAUTHENTICATED", "access_key_expired"):
        program.ls()
    assert keys_of(owner)[0].state == "expired"


def test_a_key_has_its_own_uploads_which_end_with_it(owner, program):
    owner.upload("a", b"", request_id="1")
    program.upload("b", b"", request_id="1")
    owner.begin("theirs", 10)
    program.begin("its", 500)
    for user, expected in [(owner, {"its", "theirs"}), (program, {"its"})]:
        found = owner.cluster.uploads.ListUploads(pb.ListUploadsRequest(session_token=user.token)).uploads
        assert {upload.filename for upload in found} == expected
    owner.end_key()
    assert owner.storage().used_bytes == 10


def test_a_running_upload_does_not_follow_its_folder_out_of_the_keys(owner, program):
    inner = program.mkdir("inner")

    def pieces():
        yield bytes(1 << 20)
        owner.cluster.wait(lambda: owner.storage().used_bytes)
        owner.move(inner)
        yield bytes(1 << 20)

    with refused("ABORTED", "upload_ended"):
        program.upload("late", pieces(), size=2 << 20, folder=inner)
    assert owner.names(inner) == []


def test_a_running_download_ends_with_its_key(calm):
    owner = someone(calm)
    file = owner.upload("large", bytes(RECHECK_BYTES + CHUNK_BYTES)).file_id
    pieces = replace(owner, token=owner.add_key().key).pieces(file)
    next(pieces)
    owner.end_key()
    with refused("UNAUTHENTICATED", "access_key_wrong"):
        list(pieces)


def test_bad_options_create_neither_key_nor_folder(owner):
    owner.upload("file", b"")
    kept = owner.add_key("taken").info
    for options in [
        *({"name": name} for name in (" ", "a\0", "a" * 61)),
        *({"folder": folder} for folder in ("/file", "/new/..", "/a\0", "/a" * 300)),
        *({"until": until} for until in ("soon", "2001-01-01T00:00:00Z")),
        {"read_only": True},
    ]:
        with refused("INVALID_ARGUMENT"):
            owner.add_key(**{"folder": "/new", **options})
    with refused("ALREADY_EXISTS", "access_key_taken"):
        owner.add_key("taken", folder="/new")
    assert (keys_of(owner), owner.search()) == ([kept], ["/file"])


def test_a_key_does_not_open_the_page(calm):
    key, web = someone(calm).add_key().key, WebClient(calm)
    web.session.cookies.set(f"cloudgrpc-{calm.settings['web_port']}", key)
    assert web.error("FileService/ListFiles")[0] == 401
    assert web.error("UploadService/BeginUpload", metadata={"sessionToken": key, "filename": "a"})[0] == 400


def test_the_shell_manages_keys_and_prefers_one_to_its_sign_in(calm, tmp_path):
    owner, person = someone(calm), Person(calm, tmp_path)
    person.is_signed_in_as(owner)
    person.here("keys", "add", "nightly", "--folder", "", exit_code=Exit.USAGE)
    key = person.here("keys", "add", "nightly", "--folder", "/backup", "--until", "7d").split()[0]
    person.environment["CLOUDGRPC_KEY"] = key
    file = person.write("a.txt", b"content")
    told = person.script(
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
    assert "using the access key nightly until" in told
    assert "backup" not in told
    assert (tmp_path / "copy" / "b.txt").read_bytes() == b"content"
    for line in ("logout", "sessions", "account close", "pay history", "keys", "link b.txt", "history", "trash"):
        person.here(said=line, exit_code=Exit.NOT_ALLOWED)
    del person.environment["CLOUDGRPC_KEY"]
    person.write(".env", f"CLOUDGRPC_KEY={key}".encode())
    assert key not in person.shell("ls", exit_code=Exit.USAGE)
    assert "from 127.0.0.1" in person.here("keys")
    person.here("keys", "end", "nightly")
    assert json.loads(person.here("keys", "--json")) == []


def test_the_shell_ends_the_links_of_a_key_only_if_asked(calm, tmp_path):
    user = someone(calm)
    own, person = user.link(user.mkdir("papers")), Person(calm, tmp_path)
    person.is_signed_in_as(user)
    for flags, left in ((["--with-links"], 1), ([], 2)):
        app = App(user, for_device=True)
        app.ocs("POST", "/apps/files_sharing/api/v1/shares", path="/papers", shareType=3)
        person.here("keys", "end", app.key_name, *flags)
        assert len(user.links()) == left
        assert own.link_id in [link.link_id for link in user.links()]


def test_an_interrupted_transfer_suggests_no_command_without_its_key(calm, tmp_path, capsys):
    with Gateway(calm.address) as gateway:
        Shell(gateway, SessionStore(tmp_path), "cgk_12").fail(
            TransferStopped(kept="", command="sync --delete . drive:/")
        )
    assert "--delete" not in capsys.readouterr().err


def test_a_key_that_is_given_badly_is_an_error(tmp_path, monkeypatch):
    file = tmp_path / "key"
    monkeypatch.setenv("CLOUDGRPC_KEY_FILE", str(file))
    with pytest.raises(LocalFile):
        given_key()
    file.write_text("cgk_12\r\n", encoding="utf-16")
    assert given_key() == "cgk_12"
    for text in ("", "a password", "cgk_12 cgk_34"):
        monkeypatch.setenv("CLOUDGRPC_KEY", text)
        with pytest.raises(InvalidField):
            given_key()
    assert given_key(file) == "cgk_12"


def test_operators_create_keys_only_for_service_accounts_and_end_any(owner, program):
    cluster, email = owner.cluster, f"{secrets.token_hex(6)}@example.org"
    admin(cluster, "access-key", "add", owner.email, "spy", exit_code=Exit.NOT_ALLOWED)
    admin(cluster, "user", "add", email, "Scanner", "--no-mail", "--yes")
    scanner = replace(owner, token=admin_json(cluster, "access-key", "add", email, "office")["key"])
    owner.share(scans := owner.mkdir("scans"), email, "write")
    scanner.upload("page.pdf", b"x", folder=scans)
    assert "by an admin" in admin(cluster, "access-key", "list", email)
    admin(cluster, "user", "disable", email, "--yes")
    with refused("PERMISSION_DENIED", "account_disabled"):
        scanner.ls()
    admin(cluster, "user", "rename", email, "--email", f"new{email}", "--yes")
    admin(cluster, "access-key", "end", owner.email, "program", "--yes")
    for ended in (scanner, program):
        with refused("UNAUTHENTICATED", "access_key_wrong"):
            ended.ls()
