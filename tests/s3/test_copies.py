"""A copy gets the checksum that was asked for, and a copy onto itself can be undone."""

import base64
import hashlib
import zlib

import pytest

from cloudgrpc.errors import S3Conflict
from cloudgrpc.gateway.meta.s3 import lookup, write_operations
from cloudgrpc.gateway.meta.s3.lookup import ObjectRequest
from cloudgrpc.gateway.meta.s3.write_operations import ObjectCopy, VersionChecksum
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S
from support.clients.s3_client import PART, S3Client, rejected
from support.metadata.meta_database import LIMITS
from support.processes.program import free_port

CONTENT = b"encrypted"
KEY = {"x-amz-key-v2": "wrapped"}


def replace_metadata(s3, key, metadata, **options):
    s3.copy_object(Key=key, CopySource=f"data/{key}", MetadataDirective="REPLACE", Metadata=metadata, **options)


def find_file(s3, key):
    return s3.user.resolve(f"/data/{key}").file


def encode(digest):
    return base64.b64encode(digest).decode()


@pytest.mark.parametrize(
    "change", [{"metadata": {"mtime": "1"}}, {"metadata": KEY | {"note": ""}}, {"metadata": KEY, "ContentType": "a/b"}]
)
def test_copy_onto_itself_adds_a_version_that_can_be_restored(s3, change):
    s3.put("a", CONTENT, Metadata=KEY)
    replace_metadata(s3, "a", **change)
    assert (s3.head_object(Key="a")["Metadata"], s3.read("a")) == (change["metadata"], CONTENT)
    assert s3.user.storage().used_bytes == 2 * len(CONTENT)
    request = pb.RestoreVersionRequest(session_token=s3.user.token, file_id=find_file(s3, "a").file_id, version=1)
    s3.user.cluster.history.RestoreVersion(request, timeout=CALL_S)
    head = s3.head_object(Key="a")
    assert (head["Metadata"], head["ContentType"]) == (KEY, "application/octet-stream")


def test_changing_times_mode_or_owner_adds_no_version(s3):
    s3.put("a", CONTENT, Metadata=KEY | {"mtime": "1", "mc-attrs": "mode:1"})
    s3.user.upload("from the web.txt", CONTENT, folder=s3.user.resolve("/data").folder.folder_id)
    for key, kept in (("a", KEY), ("from the web.txt", {})):
        head = s3.head_object(Key=key)
        changed = kept | {"mtime": "2", "ctime": "3", "mode": "33188", "uid": "4", "gid": "5"}
        for _ in range(2):
            replace_metadata(s3, key, changed, ContentType=head["ContentType"])
        after = s3.head_object(Key=key)
        assert (after["Metadata"], after["ETag"], find_file(s3, key).version) == (changed, head["ETag"], 1)


def test_backup_keys_copy_onto_itself_uses_no_quota_and_can_be_restored(s3):
    app = S3Client(s3.user, "data", for_backups=True)
    app.put("a", CONTENT, Metadata=KEY)
    replace_metadata(app, "a", {})
    assert s3.user.storage().used_bytes == len(CONTENT)
    ((kept_id,),) = s3.user.cluster.rows(
        f"SELECT entry_id FROM entry WHERE replaced_file_id = '{find_file(s3, 'a').file_id}'"
    )
    request = pb.RestoreFileRequest(session_token=s3.user.token, file_id=kept_id)
    s3.user.cluster.history.RestoreFile(request, timeout=CALL_S)
    assert s3.head_object(Key="a")["Metadata"] == KEY


def test_copy_onto_itself_keeps_to_the_version_limit(s3):
    s3.put("a", CONTENT)
    for number in range(11):
        replace_metadata(s3, "a", {"number": str(number)})
    assert s3.user.storage().used_bytes == 10 * len(CONTENT)


def test_marker_is_copied_without_its_folders_contents(s3):
    s3.put("a/", Metadata={"mode": "1"})
    s3.put("a/file", CONTENT)
    s3.put("empty", Metadata={"mode": "2"})
    s3.copy_object(Key="b/", CopySource="data/a/")
    s3.copy_object(Key="c", CopySource="data/a/")
    s3.copy_object(Key="d/", CopySource="data/empty")
    replace_metadata(s3, "a/", {"mode": "3"})
    with rejected(400, "InvalidArgument"):
        s3.copy_object(Key="e/", CopySource="data/a/file")
    with rejected(412, "PreconditionFailed"):
        s3.copy_object(Key="e/", CopySource="data/a/", CopySourceIfMatch='"other"')
    modes = {key: s3.head_object(Key=key)["Metadata"].get("mode") for key in s3.list_keys()}
    assert modes == {"a/": "3", "a/file": None, "b/": "1", "c": "1", "d/": "2", "empty": "2"}


def test_copy_gets_the_requested_checksum_of_its_whole_content(s3):
    content = hashlib.shake_128().digest(PART + 9)
    upload = s3.send_parts("parts", {1: content[:PART], 2: content[PART:]}, ChecksumAlgorithm="CRC32")
    etag = s3.complete_multipart_upload(**upload)["ETag"]
    expected = {"CRC32": encode(zlib.crc32(content).to_bytes(4)), "SHA256": encode(hashlib.sha256(content).digest())}
    for key, algorithm in (("a", "CRC32"), ("b", "SHA256"), ("parts", "SHA256")):
        result = s3.copy_object(Key=key, CopySource="data/parts", ChecksumAlgorithm=algorithm)["CopyObjectResult"]
        head = s3.head_object(Key=key, ChecksumMode="ENABLED")
        assert result[f"Checksum{algorithm}"] == head[f"Checksum{algorithm}"] == expected[algorithm]
        assert (head["ChecksumType"], head["ETag"]) == ("FULL_OBJECT", etag)


def test_copy_is_rejected_if_its_source_changed_after_the_checksum_was_computed(database, alice):
    bucket_id = database.mkdir(alice, "data")
    source, destination = (ObjectRequest(alice, "data", key) for key in "ab")
    database.put(alice, "a", 1, parent_id=bucket_id)
    checksum = VersionChecksum(database.run(lookup.find_file, source).version_id, "jNwWgw==")
    database.put(alice, "a", 2, parent_id=bucket_id)
    with pytest.raises(S3Conflict, match="changed during the copy"):
        database.run(write_operations.copy, ObjectCopy(source, destination, None, "CRC32"), checksum, LIMITS)


def test_copy_does_not_read_a_source_that_has_the_requested_checksum(make_cluster):
    cluster = make_cluster(web_port=free_port())
    s3 = S3Client(cluster.enroll("alice@example.org"), "data")
    s3.create_bucket()
    s3.put("a", hashlib.shake_128().digest(300_000), ChecksumAlgorithm="SHA256")
    (chunk_id,) = cluster.chunks_of(find_file(s3, "a").file_id)
    for node_id in cluster.holders(chunk_id):
        cluster.chunk_files(node_id)[chunk_id].unlink()
    cluster.wait(lambda: find_file(s3, "a").is_damaged)
    assert s3.copy_object(Key="b", CopySource="data/a", ChecksumAlgorithm="SHA256")["CopyObjectResult"][
        "ChecksumSHA256"
    ]
    with rejected(500, "InternalError"):
        s3.copy_object(Key="c", CopySource="data/a", ChecksumAlgorithm="SHA1")
    assert s3.list_keys() == ["a", "b"]
