"""Objects are stored, read, copied and deleted as in S3, and never at the expense of a folder or another file."""

import base64
import hashlib
import time
import zlib
from contextlib import closing
from datetime import timedelta
from http.client import HTTPConnection

import pytest

from cloudgrpc.gateway.actions.transfers.path_writer import LOCK_RECHECK_AFTER_S
from support.clients.dav_client import TRICKY_NAMES, DavClient
from support.clients.grpc_user import CALL_S, small_file
from support.clients.s3_client import S3Client, encode_frames, rejected
from support.processes.program import free_port

COMPOSED, DECOMPOSED = "caf\u00e9", "cafe\u0301"


def md5_etag(content):
    return f'"{hashlib.md5(content).hexdigest()}"'


def list_children(s3):
    listing = s3.user.ls(s3.user.resolve("/data").folder.folder_id)
    return sorted([folder.folder_name for folder in listing.folders] + [file.filename for file in listing.files])


def find_file(s3, key):
    return s3.user.resolve(f"/data/{key}").file


@pytest.mark.both_databases
def test_object_keeps_content_and_metadata(s3):
    content = hashlib.shake_128().digest(5 << 20)
    headers = {"ContentType": "text/x-odd", "ContentEncoding": "gzip", "Metadata": {"mtime": "1700000000.5", "a": ""}}
    assert s3.put("a/b/c.jpg", content, **headers) == md5_etag(content)
    response = s3.get_object(Key="a/b/c.jpg")
    assert response["Body"].read() == content
    assert {name: response[name] for name in headers} == headers
    assert response["ChecksumCRC32"] == base64.b64encode(zlib.crc32(content).to_bytes(4)).decode()
    assert s3.read("a/b/c.jpg", Range="bytes=4194300-4194309") == content[4194300:4194310]
    with rejected(416, "InvalidRange"):
        s3.read("a/b/c.jpg", Range=f"bytes={len(content)}-")
    s3.put("nothing")
    with rejected(416, "InvalidRange"):
        s3.read("nothing", Range="bytes=0-9")
    s3.delete_object(Key="nothing")
    assert find_file(s3, "a/b/c.jpg").mime_type == "image/jpeg"
    assert DavClient(s3.user).properties("/data/a/b/c.jpg")["getlastmodified"] == "Tue, 14 Nov 2023 22:13:20 GMT"


@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
def test_header_with_accent_is_returned_byte_for_byte(s3, encoding):
    disposition = 'attachment; filename="Hélène.txt"'.encode(encoding)
    headers = s3.sign("PUT", "/data/a") | {"Content-Disposition": disposition}
    assert s3.send("PUT", "/data/a", headers).ok
    response = s3.send("GET", "/data/a", s3.sign("GET", "/data/a"))
    assert response.headers["Content-Disposition"].encode("latin-1") == disposition


def test_signed_read_returns_only_the_stored_disposition(s3):
    # Copy tools store whatever they read, which would turn a presigned PDF into a download.
    s3.put("plain.pdf")
    s3.put("named.pdf", ContentDisposition='inline; filename="Invoice 12.pdf"')
    assert "ContentDisposition" not in s3.head_object(Key="plain.pdf")
    assert s3.head_object(Key="named.pdf")["ContentDisposition"] == 'inline; filename="Invoice 12.pdf"'


def test_metadata_is_encrypted_and_replaced_with_identical_content(s3):
    s3.put("a", b"same", Metadata={"note": "first-secret"})
    s3.put("a", b"same", Metadata={"other": "second-secret"})
    assert s3.head_object(Key="a")["Metadata"] == {"other": "second-secret"}
    assert not [row for row in s3.user.cluster.rows("SELECT s3_metadata FROM version") if "secret" in row[0]]
    with rejected(400, "MetadataTooLarge"):
        s3.put("a", b"new", Metadata={"note": "x" * 2045})


def test_unusual_names_round_trip(s3):
    for name in TRICKY_NAMES:
        s3.put(f"{name}/{name}", name.encode())
    assert s3.list_keys() == sorted(f"{name}/{name}" for name in TRICKY_NAMES)
    assert [s3.read(f"{name}/{name}").decode() for name in TRICKY_NAMES] == list(TRICKY_NAMES)


def test_file_calls_never_delete_or_replace_a_listed_folder(s3):
    s3.put("docs/a", b"kept")
    s3.put("empty/")
    s3.put("other", b"other")
    for key in ("docs", "docs/", "empty"):
        s3.delete_object(Key=key)
        s3.delete_objects(Delete={"Objects": [{"Key": key}]})
    for key in ("docs", "empty", "other/below", "other/"):
        with rejected(409, "KeyConflict"):
            s3.put(key)
    with rejected(409, "KeyConflict"):
        s3.copy_object(Key="docs", CopySource="data/other")
    with rejected(400, "InvalidArgument"):
        s3.put("docs/", b"content")
    for source in ("data/docs", "data/docs/"):
        with rejected(404, "NoSuchKey"):
            s3.copy_object(Key="copy", CopySource=source)
    assert list_children(s3) == ["docs", "empty", "other"]
    assert (s3.list_keys(), s3.read("docs/a"), s3.read("empty/")) == (["docs/a", "empty/", "other"], b"kept", b"")


@pytest.mark.parametrize(("stored", "other"), [(COMPOSED, DECOMPOSED), (f"{DECOMPOSED}/a", f"{COMPOSED}/a")])
def test_second_unicode_spelling_cannot_touch_the_first(s3, stored, other):
    s3.put(stored, b"first")
    s3.put("source", b"second")
    with rejected(409, "KeyConflict"):
        s3.put(other, b"second")
    with rejected(409, "KeyConflict"):
        s3.copy_object(Key=other, CopySource="data/source")
    with rejected(409, "KeyConflict"):
        s3.create_multipart_upload(Key=other)
    with rejected(404, "NoSuchKey"):
        s3.read(other)
    s3.delete_object(Key=other)
    assert (s3.list_keys(Prefix="caf"), s3.read(stored)) == ([stored], b"first")


@pytest.mark.parametrize(
    ("key", "rival", "headers", "status"),
    [
        (COMPOSED, DECOMPOSED, {}, 409),
        ("new", "new/a", {}, 409),
        ("new", "new", {"If-None-Match": "*"}, 412),
        ("old", "old", {"If-Match": md5_etag(b"old")}, 412),
    ],
)
def test_upload_is_checked_again_when_it_commits(s3, key, rival, headers, status):
    s3.put("old", b"old")

    class SlowBody:
        len = 1 << 20

        def __iter__(self):
            yield b"x"
            s3.user.cluster.wait(lambda: s3.user.cluster.rows("SELECT 1 FROM upload WHERE state = 'open'"))
            s3.put(rival, b"rival")
            yield b"x" * (self.len - 1)

    path = f"/data/{key}".replace("\u00e9", "%C3%A9")
    assert s3.send("PUT", path, s3.sign("PUT", path, headers), SlowBody()).status_code == status
    assert s3.read(rival) == b"rival"


def test_keys_that_folders_cannot_hold_are_rejected_and_never_found(s3):
    s3.put("a/b", b"kept")
    for key in ("a//b", "/a/b", "a/./b", "a/../a/b", "a/b\n", "a/b\0", "a/" + "n" * 256, "x//"):
        with rejected(400, "InvalidArgument"):
            s3.put(key, b"" if key.endswith("/") else b"other")
        with rejected(404, "NoSuchKey"):
            s3.read(key)
        s3.delete_object(Key=key)
    with rejected(400, "InvalidRequest"):
        s3.put("d/" * 200 + "a")
    assert (list_children(s3), s3.read("a/b")) == (["a"], b"kept")


@pytest.mark.parametrize("size", [100, 300_000])
def test_content_is_only_committed_after_its_checksum_is_verified(s3, size):
    s3.put("a", b"old")
    content = b"n" * size
    crc = base64.b64encode(zlib.crc32(content).to_bytes(4)).decode()
    framed = {"x-amz-decoded-content-length": str(size), "Content-Encoding": "aws-chunked"}
    with_trailer = framed | {"x-amz-trailer": "x-amz-checksum-crc32"}
    forms = [
        (hashlib.sha256(content).hexdigest(), {}),
        ("UNSIGNED-PAYLOAD", {"Content-MD5": base64.b64encode(hashlib.md5(content).digest()).decode()}),
        ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD", framed),
        ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER", with_trailer),
        ("STREAMING-UNSIGNED-PAYLOAD-TRAILER", with_trailer),
    ]
    for payload, headers in forms:
        signed = s3.sign("PUT", "/data/a", headers, payload=payload)
        body = content
        if payload.startswith("STREAMING"):
            trailer = f"x-amz-checksum-crc32:{crc}" if payload.endswith("TRAILER") else ""
            secret = (s3.credentials.secret_key, signed) if "AWS4" in payload else None
            body = encode_frames([content[:70], content[70:]], trailer, secret)
        for damaged in (body.replace(b"nnnn", b"nnno", 1), body[:-30]):
            assert s3.send("PUT", "/data/a", signed, damaged).status_code in {400, 403}, payload
            assert s3.read("a") == b"old"
        assert s3.send("PUT", "/data/a", signed, body).headers["ETag"] == md5_etag(content), payload
        assert s3.read("a") == content
        assert "ContentEncoding" not in s3.head_object(Key="a")
        s3.put("a", b"old")


def test_conditional_requests(s3):
    etag = s3.put("a", b"first", IfNoneMatch="*")
    modified = s3.head_object(Key="a")["LastModified"]
    for call in (
        lambda: s3.put("a", b"second", IfNoneMatch="*"),
        lambda: s3.put("a", b"second", IfMatch='"other"'),
        lambda: s3.delete_object(Key="a", IfMatch='"other"'),
        lambda: s3.read("a", IfMatch='"other"'),
        lambda: s3.read("a", IfUnmodifiedSince=modified - timedelta(seconds=1)),
        lambda: s3.copy_object(Key="b", CopySource="data/a", CopySourceIfNoneMatch=etag),
    ):
        with rejected(412, "PreconditionFailed"):
            call()
    with rejected(304):
        s3.read("a", IfNoneMatch=etag)
    with rejected(404, "NoSuchKey"):
        s3.put("new/b", b"second", IfMatch=etag)
    s3.put("a", b"second", IfMatch=etag.strip('"'))
    assert list_children(s3) == ["a"]


def test_date_conditions_compare_the_objects_own_time(s3):
    s3.put("a", b"first", Metadata={"mtime": "1700000000"})
    s3.put("a", b"second")
    stored_at = 1_600_000_000
    s3.user.cluster.change(
        f"UPDATE entry SET modified_at = {stored_at * 10**6} WHERE entry_id = '{find_file(s3, 'a').file_id}'"
    )
    # The last one is a previous version's own date, and all are before the drive's last change.
    for date in (stored_at, stored_at + 1, 1_700_000_000):
        with rejected(304):
            s3.read("a", IfModifiedSince=date)
        with rejected(412, "PreconditionFailed"):
            s3.copy_object(Key="b", CopySource="data/a", CopySourceIfModifiedSince=date)
        assert s3.read("a", IfUnmodifiedSince=date) == b"second"
        s3.copy_object(Key="b", CopySource="data/a", CopySourceIfUnmodifiedSince=date)
    assert s3.read("a", IfModifiedSince=stored_at - 1) == b"second"
    s3.copy_object(Key="b", CopySource="data/a", CopySourceIfModifiedSince=stored_at - 1)


def test_copy_keeps_or_replaces_metadata(s3):
    etag = s3.put("a.tmp", b"content", Metadata={"from": "a"})
    assert s3.copy_object(Key="x/b.png", CopySource="data/a.tmp")["CopyObjectResult"]["ETag"] == etag
    s3.copy_object(Key="c", CopySource="data/a.tmp", MetadataDirective="REPLACE", Metadata={"from": "c"})
    with rejected(400, "InvalidRequest"):
        s3.copy_object(Key="a.tmp", CopySource="data/a.tmp")
    s3.copy_object(Key="a.tmp", CopySource="data/a.tmp", MetadataDirective="REPLACE", Metadata={"from": "itself"})
    heads = [s3.head_object(Key=key) for key in ("a.tmp", "x/b.png", "c")]
    assert [(head["Metadata"]["from"], head["ETag"]) for head in heads] == [("itself", etag), ("a", etag), ("c", etag)]
    assert find_file(s3, "x/b.png").mime_type == "image/png"


def test_deleted_objects_go_to_the_trash_and_are_not_taken_for_an_editors_save(s3):
    for key in ("a.docx", "~$a.docx", "kept"):
        s3.put(key, b"first")
    first_id = find_file(s3, "a.docx").file_id
    objects = [{"Key": "a.docx"}, {"Key": "~$a.docx"}, {"Key": "missing"}, {"Key": "kept", "ETag": '"other"'}]
    result = s3.delete_objects(Delete={"Objects": objects})
    assert [item["Key"] for item in result["Deleted"]] == ["a.docx", "~$a.docx", "missing"]
    assert [(item["Key"], item["Code"]) for item in result["Errors"]] == [("kept", "PreconditionFailed")]
    s3.put("a.docx", b"second")
    assert find_file(s3, "a.docx").file_id != first_id
    listed = s3.user.ls(s3.user.resolve("/data").folder.folder_id, include_deleted=True).files
    assert sorted(file.filename for file in listed) == ["a.docx", "a.docx", "kept", "~$a.docx"]


def test_webdav_lock_protects_an_object(s3):
    s3.put("a", b"first")
    s3.put("b", b"second")
    DavClient(s3.user).lock("/data/a")
    for call in (
        lambda: s3.put("a"),
        lambda: s3.delete_object(Key="a"),
        lambda: s3.copy_object(Key="a", CopySource="data/b"),
    ):
        with rejected(409, "OperationAborted"):
            call()
    assert s3.read("a") == b"first"


@pytest.mark.parametrize("key", ["existing", "new"])
def test_webdav_lock_taken_during_an_upload_rejects_it(s3, key):
    s3.put("existing", b"first")
    headers = s3.sign("PUT", f"/data/{key}", {"Content-Length": "4"}) | {"Expect": "100-continue"}
    with closing(HTTPConnection(s3.origin.removeprefix("http://"), timeout=CALL_S)) as connection:
        connection.request("PUT", f"/data/{key}", headers=headers)
        assert b" 100 " in connection.sock.recv(1000)
        DavClient(s3.user).lock("/data")
        time.sleep(LOCK_RECHECK_AFTER_S)
        connection.send(b"late")
        assert connection.getresponse().status == 409
    assert (s3.list_keys(), s3.read("existing")) == (["existing"], b"first")


def test_webdav_lock_protects_an_empty_bucket(s3):
    DavClient(s3.user).lock("/data")
    for call in (lambda: s3.put("a"), lambda: s3.put("folder/"), s3.delete_bucket):
        with rejected(409, "OperationAborted"):
            call()
    assert list_children(s3) == []


def test_etag_of_other_files_is_an_md5_only_if_it_is_known(s3):
    folder_id = s3.user.resolve("/data").folder.folder_id
    s3.user.upload("large", b"l" * 100_000, folder=folder_id)
    s3.user.upload("small", b"small", folder=folder_id)
    large, small = (item["ETag"] for item in s3.list_objects_v2()["Contents"])
    assert (large[-3:], small) == ('-1"', md5_etag(b"small"))
    assert s3.head_object(Key="large")["ETag"] == large


def test_file_with_an_invalid_type_can_be_read(s3):
    file = small_file("a", b"content", folder=s3.user.resolve("/data").folder.folder_id)
    file.metadata.mime_type = "texte/\u0153uvre "
    s3.user.upload_small(file)
    assert s3.get_object(Key="a")["ContentType"] == "application/octet-stream"


def test_stored_and_requested_headers_cannot_make_a_browser_run_or_cache_an_object(s3):
    s3.put("a.html", b"<script>", ContentType="text/html", ContentDisposition="inline", CacheControl="public")
    for overrides in ({}, {"ResponseCacheControl": "public, max-age=9", "ResponseContentDisposition": "inline"}):
        headers = s3.get_object(Key="a.html", **overrides)["ResponseMetadata"]["HTTPHeaders"]
        assert headers["content-security-policy"].startswith("sandbox;")
        assert headers["x-content-type-options"] == "nosniff"
        assert (headers["cache-control"], headers["vary"]) == ("private, no-store, no-transform", "*")
    with rejected(400, "InvalidArgument"):
        s3.read("a.html", ResponseContentType="a\r\nSet-Cookie: b")


@pytest.mark.parametrize("size", [100, 300_000])
def test_lost_object_stays_listed_fails_before_its_first_byte_and_is_repaired_by_a_put(make_cluster, size):
    cluster = make_cluster(web_port=free_port())
    s3 = S3Client(cluster.enroll("alice@example.org"), "data")
    s3.create_bucket()
    content = hashlib.shake_128().digest(size)
    s3.put("a", content, Metadata={"n": "1"})
    s3.copy_object(Key="copy", CopySource="data/a")
    listing = s3.list_objects_v2()["Contents"]
    (chunk_id,) = cluster.chunks_of(find_file(s3, "a").file_id)
    for node_id in cluster.holders(chunk_id):
        cluster.chunk_files(node_id)[chunk_id].unlink()
    cluster.wait(lambda: find_file(s3, "a").is_damaged)
    assert s3.list_objects_v2()["Contents"] == listing
    with rejected(500, "InternalError"):
        s3.get_object(Key="a")
    s3.put("a", content, Metadata={"n": "2"})
    assert (s3.read("a"), s3.read("copy")) == (content, content)
    assert [s3.head_object(Key=key)["Metadata"]["n"] for key in ("a", "copy")] == ["2", "1"]
