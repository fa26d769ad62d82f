"""A folder that someone created on purpose is an object. Any other folder only exists while it contains one."""

from datetime import UTC, datetime

import pytest
from botocore.exceptions import ClientError

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.grpc_user import CALL_S
from support.clients.s3_client import S3Client, rejected
from support.metadata.large_folder import execute
from support.processes.program import free_port

MODE = {"mode": "16877", "uid": "1000"}


def call(s3, service, method, **fields):
    request = getattr(pb, f"{method}Request")(session_token=s3.user.token, **fields)
    return getattr(getattr(s3.user.cluster, service), method)(request, timeout=CALL_S)


def find_id(s3, path):
    return s3.user.resolve(f"/data/{path}".rstrip("/")).folder.folder_id


def list_children(s3, path=""):
    listing = s3.user.ls(find_id(s3, path))
    return sorted([f"{folder.folder_name}/" for folder in listing.folders] + [file.filename for file in listing.files])


def grant(s3, how, path):
    folder_id = find_id(s3, path)
    match how:
        case "share":
            s3.user.share(folder_id, "friend@example.org")
        case "link":
            s3.user.link(folder_id)
        case "album":
            s3.user.album("Trip", folder_id)
        case "key":
            s3.user.add_key(folder=f"/data/{path}")


def backdate_entries(s3):
    execute(s3.user.cluster, [f"UPDATE entry SET created_at = 1 WHERE account_id = '{s3.user.user_id}'"])


def leave_empty(s3, *keys):
    for key in keys:
        s3.put(key, key.encode())
    for key in keys:
        s3.delete_object(Key=key)


def test_folder_created_on_purpose_is_listed_with_its_metadata(s3):
    etag = s3.put("a/b/", Metadata=MODE)
    s3.user.mkdir("web", find_id(s3, ""))
    DavClient(s3.user)("MKCOL", "/data/dav", 201)
    s3.put("web/c/file", b"content")

    assert s3.list_keys() == s3.list_keys(page_size=1) == ["a/b/", "dav/", "web/", "web/c/file"]
    assert s3.list_keys(Delimiter="/") == ["a/", "dav/", "web/"]
    assert s3.list_keys(Prefix="web/", Delimiter="/") == ["web/", "web/c/"]
    (listed,) = s3.list_objects_v2(Prefix="a/b/")["Contents"]
    head = s3.head_object(Key="a/b/")
    assert (listed["ETag"], listed["Size"], listed["LastModified"]) == (etag, 0, head["LastModified"])
    assert (head["ETag"], head["Metadata"], head["ContentType"]) == (etag, MODE, "application/x-directory")
    assert s3.read("web/") == b""
    for key in ("a/", "web/c/", "a/b"):
        with rejected(404):
            s3.head_object(Key=key)
    assert not [row for row in s3.user.cluster.rows("SELECT s3_metadata FROM entry") if "uid" in row[0]]


def test_conditions_apply_to_the_marker_and_not_to_the_folder(s3):
    s3.put("a/file")
    s3.put("a/", Metadata=MODE, IfNoneMatch="*")
    with rejected(412, "PreconditionFailed"):
        s3.put("a/", IfNoneMatch="*")
    with rejected(412, "PreconditionFailed"):
        s3.delete_object(Key="a/", IfMatch='"other"')
    with rejected(412, "PreconditionFailed"):
        s3.put("new/", IfMatch="*")
    assert (list_children(s3), s3.head_object(Key="a/")["Metadata"]) == (["a/"], MODE)


def test_deleting_an_empty_folder_moves_it_to_the_trash(s3):
    s3.put("a/", Metadata=MODE)
    leave_empty(s3, "a/hidden/file")
    folder_id = find_id(s3, "a")
    s3.delete_object(Key="a/")
    assert (s3.list_keys(), list_children(s3)) == ([], [])
    call(s3, "history", "RestoreFile", file_id=folder_id)
    assert (s3.list_keys(), s3.head_object(Key="a/")["Metadata"]) == (["a/"], MODE)


@pytest.mark.parametrize("content", ["a/empty file", "a/b/c/empty file", "a/b/c/"])
def test_deleting_a_folder_with_contents_only_removes_its_marker(s3, content):
    s3.put("a/", Metadata=MODE)
    s3.put(content)
    s3.delete_object(Key="a/")
    assert s3.list_keys() == [content]
    with rejected(409, "KeyConflict"):
        s3.put("a")
    s3.put("a/")
    assert s3.head_object(Key="a/")["Metadata"] == {}


def test_batch_deletion_removes_folders_in_any_order(s3):
    keys = ["a/", "a/b/", "a/b/file", "kept/", "kept/file"]
    for key in keys:
        s3.put(key)
    objects = [{"Key": key} for key in keys[:-1]]
    result = s3.delete_objects(Delete={"Objects": [{"Key": "kept/file", "ETag": '"other"'}, *objects]})
    assert [item["Key"] for item in result["Deleted"]] == keys[:-1]
    assert (s3.list_keys(), list_children(s3)) == (["kept/file"], ["kept/"])


@pytest.mark.parametrize("how", ["share", "link", "album", "key"])
def test_folder_that_grants_access_is_never_removed_or_replaced(s3, how):
    s3.put("a/")
    leave_empty(s3, "a/b/file")
    grant(s3, how, "a/b")
    for key in ("a/b/", "a/"):
        s3.delete_object(Key=key)
    for key in ("a/b", "a"):
        # S3 shows nothing with this name, so the error must explain it.
        with pytest.raises(ClientError, match=r"KeyConflict.* is an empty folder that's still in use"):
            s3.put(key)
    assert (s3.list_keys(), list_children(s3, "a")) == ([], ["b/"])


def test_folder_with_an_unfinished_upload_is_never_removed_or_replaced(s3):
    upload = s3.send_parts("a/b/file", {1: b"content"})
    s3.delete_object(Key="a/")
    with rejected(409, "KeyConflict"):
        s3.put("a")
    assert list_children(s3, "a") == ["b/"]
    s3.complete_multipart_upload(**upload)
    assert s3.read("a/b/file") == b"content"


def test_locked_folder_is_never_removed_or_replaced(s3):
    leave_empty(s3, "a/b/file")
    DavClient(s3.user).lock("/data/a/b")
    for change in (lambda: s3.put("a"), lambda: s3.delete_object(Key="a/"), lambda: s3.put("a/b/", Metadata=MODE)):
        with rejected(409, "OperationAborted"):
            change()
    assert list_children(s3, "a") == ["b/"]


def test_small_upload_whose_folder_is_deleted_meanwhile_gets_an_error_that_clients_retry(s3):
    class SlowBody:
        len = 2

        def __iter__(self):
            yield b"x"
            s3.user.cluster.wait(lambda: list_children(s3))
            s3.delete_object(Key="a/")
            yield b"x"

    assert s3.send("PUT", "/data/a/file", s3.sign("PUT", "/data/a/file"), SlowBody()).status_code == 503


@pytest.mark.parametrize("way", ["put", "copy", "parts"])
@pytest.mark.parametrize("for_backups", [False, True])
def test_file_takes_the_name_of_a_hidden_folder(s3, way, for_backups):
    s3 = S3Client(s3.user, "data", for_backups=for_backups)
    s3.put("source", b"table")
    leave_empty(s3, "t.parquet/year=1/month=1/part", "t.parquet/year=2/part")
    assert s3.list_keys(Delimiter="/") == ["source"]
    match way:
        case "put":
            s3.put("t.parquet", b"table")
        case "copy":
            s3.copy_object(Key="t.parquet", CopySource="data/source")
        case "parts":
            s3.complete_multipart_upload(**s3.send_parts("t.parquet", {1: b"table"}))
    assert (list_children(s3), s3.read("t.parquet")) == (["source", "t.parquet"], b"table")


def test_failed_condition_leaves_a_hidden_folder_and_a_listed_one_keeps_its_name(s3):
    leave_empty(s3, "hidden/file")
    s3.user.mkdir("web", find_id(s3, ""))
    with rejected(404, "NoSuchKey"):
        s3.put("hidden", IfMatch='"other"')
    with rejected(409, "KeyConflict"):
        s3.put("web")
    assert list_children(s3) == ["hidden/", "web/"]


def test_hidden_folder_does_not_block_another_unicode_spelling(s3):
    leave_empty(s3, "cafe\u0301/file")
    s3.put("caf\u00e9/file")
    assert s3.list_keys() == ["caf\u00e9/file"]


def test_files_of_a_replaced_folder_can_be_restored_beside_the_new_file(s3):
    leave_empty(s3, "t/year=1/part")
    s3.put("t", b"table")
    call(s3, "history", "RestoreSince", since="2000-01-01T00:00:00Z")
    assert s3.list_keys() == ["t", "t (2)/year=1/part"]


@pytest.mark.parametrize("for_backups", [False, True])
def test_rewind_brings_back_a_folder_that_a_file_replaced(s3, for_backups):
    s3.user.mkdir("inner", find_id(s3, ""))
    app = S3Client(s3.user, "inner", folder="/data", for_backups=for_backups)
    app.put("t/year=1/part", b"rows")
    app.put("empty/", Metadata=MODE)
    backdate_entries(s3)
    before = datetime.now(UTC).isoformat()
    for key in ("t/year=1/part", "empty/"):
        app.delete_object(Key=key)
    app.put("t", b"table")
    call(s3, "history", "Rewind", folder_id=find_id(s3, ""), moment=before)
    assert (app.list_keys(), app.read("t/year=1/part")) == (["empty/", "t/year=1/part"], b"rows")
    assert app.head_object(Key="empty/")["Metadata"] == MODE


def test_marker_and_metadata_follow_a_move_and_a_copy(s3):
    s3.put("a/", Metadata=MODE)
    s3.put("a/inner/", Metadata={"mode": "1"})
    s3.put("a/implicit/file")
    s3.user.move(find_id(s3, "a"), find_id(s3, ""), "moved")
    call(s3, "files", "CopyFile", file_id=find_id(s3, "moved"), target_folder_id=find_id(s3, ""), new_name="copy")
    for top in ("moved", "copy"):
        assert s3.list_keys(Prefix=top) == [f"{top}/", f"{top}/implicit/file", f"{top}/inner/"]
        assert [s3.head_object(Key=key)["Metadata"] for key in (f"{top}/", f"{top}/inner/")] == [MODE, {"mode": "1"}]


def test_bucket_with_only_markers_can_be_deleted(s3):
    s3.put("a/b/")
    s3.delete_bucket()
    assert s3.api.list_buckets()["Buckets"] == []


def test_maintenance_removes_an_unused_folder_unless_someone_has_a_use_for_it(make_cluster):
    s3 = S3Client(make_cluster(web_port=free_port()).enroll("alice@example.org"), "data")
    s3.create_bucket()
    uses = ["album", "bucket", "favourite", "key", "link", "properties", "share"]
    for name in (*uses, "unused"):
        key = f"{name}/inner/file"
        s3.abort_multipart_upload(Key=key, UploadId=s3.create_multipart_upload(Key=key)["UploadId"])
        grant(s3, name, f"{name}/inner")
    s3.user.add_key("above", folder="/data/bucket")
    call(s3, "files", "SetFavourite", file_id=find_id(s3, "favourite/inner"), is_favourite=True)
    DavClient(s3.user).patch("/data/properties/inner", "<colour>blue</colour>")
    backdate_entries(s3)
    s3.user.cluster.wait(lambda: "unused/" not in list_children(s3))
    assert [name for name in uses if list_children(s3, name) == ["inner/"]] == uses
