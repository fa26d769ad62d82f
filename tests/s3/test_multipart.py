"""Multipart uploads take their parts in any order, and survive restarts and retries."""

import base64
import hashlib
import zlib

import pytest
from blake3 import blake3

from support.clients.dav_client import DavClient
from support.clients.s3_client import PART, S3Client, connect, rejected
from support.processes.program import free_port

FIRST, SECOND, LAST = (hashlib.shake_128(bytes([n])).digest(size) for n, size in enumerate([PART, PART, 1000]))


def multipart_etag(*parts):
    return f'"{hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest()}-{len(parts)}"'


def test_parts_in_any_order_become_one_object_with_its_metadata(s3):
    completion = s3.send_parts("x/film", {7: LAST, 3: SECOND, 1: FIRST, 9: b"unused"}, Metadata={"a": "b"})
    listed = s3.list_parts(Key="x/film", UploadId=completion["UploadId"], PartNumberMarker=1, MaxParts=2)
    assert ([part["Size"] for part in listed["Parts"]], listed["IsTruncated"]) == ([PART, 1000], True)
    assert s3.list_keys() == []
    del completion["MultipartUpload"]["Parts"][-1]
    etag = s3.complete_multipart_upload(**completion)["ETag"]
    assert etag == multipart_etag(FIRST, SECOND, LAST) == s3.list_objects_v2()["Contents"][0]["ETag"]
    assert s3.read("x/film") == FIRST + SECOND + LAST
    assert (s3.read("x/film", PartNumber=3), s3.head_object(Key="x/film")["Metadata"]) == (LAST, {"a": "b"})
    assert s3.user.storage().used_bytes == 2 * PART + 1000


def test_digest_of_parts_that_overtake_and_replace_each_other_matches_the_content(s3):
    first, stale, second = (hashlib.shake_128(bytes([n])).digest(8 << 20) for n in range(3))
    completion = s3.send_parts("a", {2: stale, 3: LAST, 1: first})
    replaced = s3.upload_part(Key="a", UploadId=completion["UploadId"], PartNumber=2, Body=second)
    completion["MultipartUpload"]["Parts"][1]["ETag"] = replaced["ETag"]
    s3.complete_multipart_upload(**completion)
    (bucket,) = s3.user.ls().folders
    (file,) = s3.user.ls(bucket.folder_id).files
    assert file.checksum == f"blake3:{blake3(first + second + LAST).hexdigest()}"


def test_object_sent_in_parts_gets_its_webdav_checksums_on_request(s3):
    s3.complete_multipart_upload(**s3.send_parts("a", {1: LAST}))
    expected = f"SHA1:{hashlib.sha1(LAST).hexdigest()} MD5:{hashlib.md5(LAST).hexdigest()}"
    assert DavClient(s3.user).checksums("/data/a", depth="0") == {"a": expected}


def test_retried_completion_succeeds_without_undoing_a_later_write(s3):
    completion = s3.send_parts("a", {1: LAST})
    etag = s3.complete_multipart_upload(**completion)["ETag"]
    s3.put("a", b"later")
    assert s3.complete_multipart_upload(**completion)["ETag"] == etag
    assert s3.read("a") == b"later"
    completion["MultipartUpload"]["Parts"][0]["ETag"] = "0" * 32
    with rejected(404, "NoSuchUpload"):
        s3.complete_multipart_upload(**completion)


def test_invalid_completion_keeps_the_parts_and_the_old_object(s3):
    s3.put("a", b"old")
    completion = s3.send_parts("a", {1: b"small", 2: LAST})
    first, second = completion["MultipartUpload"]["Parts"]
    for parts, code in (
        ([first, second], "EntityTooSmall"),
        ([second, first], "InvalidPartOrder"),
        ([second, second], "InvalidPartOrder"),
        ([first | {"ETag": second["ETag"]}], "InvalidPart"),
        ([second | {"PartNumber": 3}], "InvalidPart"),
        ([first | {"ETag": "not an MD5"}], "InvalidPart"),
        ([], "MalformedXML"),
    ):
        with rejected(400, code):
            s3.complete_multipart_upload(**completion | {"MultipartUpload": {"Parts": parts}})
    completion["MultipartUpload"]["Parts"] = [second]
    with rejected(412, "PreconditionFailed"):
        s3.complete_multipart_upload(**completion, IfNoneMatch="*")
    with rejected(400, "BadDigest"):
        s3.upload_part(Key="a", UploadId=completion["UploadId"], PartNumber=2, Body=b"new", ChecksumCRC32="AAAAAA==")
    assert s3.read("a") == b"old"
    s3.complete_multipart_upload(**completion)
    assert s3.read("a") == LAST


def test_full_object_checksum_is_verified(s3):
    completion = s3.send_parts("a", {1: FIRST, 2: LAST}, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
    with rejected(400, "BadDigest"):
        s3.complete_multipart_upload(**completion, ChecksumCRC32="AAAAAA==")
    checksum = base64.b64encode(zlib.crc32(FIRST + LAST).to_bytes(4)).decode()
    s3.complete_multipart_upload(**completion, ChecksumCRC32=checksum)
    assert s3.head_object(Key="a", ChecksumMode="ENABLED")["ChecksumCRC32"] == checksum


def test_completion_does_not_replace_a_folder_created_in_the_meantime(s3):
    completion = s3.send_parts("a", {1: LAST})
    s3.put("a/b", b"kept")
    with rejected(409, "KeyConflict"):
        s3.complete_multipart_upload(**completion)
    assert s3.read("a/b") == b"kept"


def test_parts_can_be_copied_from_an_object(s3):
    source = FIRST + SECOND
    s3.put("source", source)
    upload = {"Key": "copy", "UploadId": s3.create_multipart_upload(Key="copy")["UploadId"]}
    parts = []
    for number, part in enumerate([f"bytes=5-{PART + 4}", "bytes=0-0"], 1):
        result = s3.upload_part_copy(**upload, PartNumber=number, CopySource="data/source", CopySourceRange=part)
        parts.append({"PartNumber": number, "ETag": result["CopyPartResult"]["ETag"]})
    with rejected(416, "InvalidRange"):
        s3.upload_part_copy(**upload, PartNumber=3, CopySource="data/source", CopySourceRange=f"bytes=0-{2 * PART}")
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert s3.read("copy") == source[5 : PART + 5] + source[:1]


def test_uploads_are_listed_and_aborted_only_by_their_own_key(s3):
    uploads = [s3.send_parts(key, {1: b"part"}) for key in ("a", "a", "b/c", "b/d")]
    expected = [(upload["Key"], upload["UploadId"]) for upload in uploads]
    paginator = s3.api.get_paginator("list_multipart_uploads")
    pages = list(paginator.paginate(Bucket="data", Delimiter="/", PaginationConfig={"PageSize": 1}))
    assert [(item["Key"], item["UploadId"]) for page in pages[:2] for item in page["Uploads"]] == expected[:2]
    assert [page["CommonPrefixes"] for page in pages[2:]] == [[{"Prefix": "b/"}]]
    other = S3Client(s3.user, "data")
    assert "Uploads" not in other.list_multipart_uploads()
    for client, key in ((other, "a"), (s3, "b/c")):
        with rejected(404, "NoSuchUpload"):
            client.abort_multipart_upload(Key=key, UploadId=expected[0][1])
    for key, name in expected:
        s3.abort_multipart_upload(Key=key, UploadId=name)
    assert "Uploads" not in s3.list_multipart_uploads()
    assert s3.user.cluster.used_bytes(s3.user.email) == (0, 0)


@pytest.fixture
def own_s3(make_cluster):
    client = S3Client(make_cluster(web_port=free_port()).enroll("alice@example.org"), "data")
    client.create_bucket()
    return client


def test_upload_survives_a_killed_gateway(own_s3):
    cluster = own_s3.user.cluster
    completion = own_s3.send_parts("a", {1: FIRST, 2: LAST}, ContentType="video/odd")
    cluster.kill_gateway()
    cluster.start_gateway()
    cluster.wait(lambda: len(cluster.online()) == 3)
    own_s3.api = connect(own_s3.origin, own_s3.credentials)
    assert own_s3.complete_multipart_upload(**completion)["ETag"] == multipart_etag(FIRST, LAST)
    assert (own_s3.read("a"), own_s3.head_object(Key="a")["ContentType"]) == (FIRST + LAST, "video/odd")


@pytest.mark.release
def test_completion_keeps_the_connection_alive_and_continues_after_the_client_leaves(own_s3):
    cluster = own_s3.user.cluster
    completion = own_s3.send_parts("a", {2: LAST, 1: FIRST})
    parts = "".join(
        f"<Part><PartNumber>{part['PartNumber']}</PartNumber><ETag>{part['ETag']}</ETag></Part>"
        for part in completion["MultipartUpload"]["Parts"]
    )
    path = f"/data/a?uploadId={completion['UploadId']}"
    nodes = cluster.online()
    cluster.pause(*nodes)
    body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
    with own_s3.send("POST", path, own_s3.sign("POST", path), body, stream=True) as response:
        assert next(response.iter_content(5)) == b"<?xml"
    cluster.resume(*nodes)
    cluster.wait(own_s3.list_keys)
    assert own_s3.read("a") == FIRST + LAST
