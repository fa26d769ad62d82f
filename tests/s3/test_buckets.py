"""Buckets are the real folders at an access key's root."""

import secrets

import pytest

from support.clients.s3_client import S3Client, rejected
from support.processes.program import free_port


def list_buckets(s3):
    return [bucket["Name"] for bucket in s3.api.list_buckets()["Buckets"]]


def test_existing_folders_are_buckets_and_new_names_follow_s3_rules(s3):
    s3.user.mkdir("My_Photos")
    s3.user.upload("file", b"content")
    s3.create_bucket(Bucket="My_Photos")
    with rejected(400, "InvalidBucketName"):
        s3.create_bucket(Bucket="Other_Photos")
    with rejected(409, "BucketAlreadyExists"):
        s3.create_bucket(Bucket="file")
    for operation in (s3.list_objects_v2, s3.delete_bucket, s3.get_bucket_location):
        with rejected(404, "NoSuchBucket"):
            operation(Bucket="file")
    with rejected(404, "NoSuchBucket"):
        s3.put_object(Bucket="missing", Key="a")
    assert list_buckets(s3) == ["My_Photos", "data"]
    first = s3.api.list_buckets(MaxBuckets=1)
    assert s3.api.list_buckets(ContinuationToken=first["ContinuationToken"])["Buckets"][0]["Name"] == "data"


@pytest.mark.parametrize("name", ["dav", "files", "admin", "remote.php", "shared"])
def test_bucket_can_share_a_name_with_a_route_or_the_folder_of_shares(user, name):
    owner = user.cluster.enroll(f"{secrets.token_hex(4)}@example.org")
    owner.share(owner.mkdir("theirs"), user.email, "write")
    user.answer(owner.email)
    s3 = S3Client(user, name)
    assert list_buckets(s3) == []
    with rejected(404, "NoSuchBucket"):
        s3.put(f"{owner.email}/theirs/a")
    s3.create_bucket()
    s3.put(f"{owner.email}/theirs/a", b"mine")
    assert s3.list_keys() == [f"{owner.email}/theirs/a"]
    assert owner.names(owner.resolve("/theirs").folder.folder_id) == []


@pytest.mark.parametrize("obstacle", ["file", "share", "link", "album", "key"])
def test_bucket_is_only_deleted_if_it_has_no_file_share_link_album_or_key(s3, obstacle):
    s3.put("a/b/")
    folder_id = s3.user.resolve("/data/a/b").folder.folder_id
    match obstacle:
        case "file":
            s3.put("a/b/empty")
        case "share":
            s3.user.share(folder_id, "friend@example.org")
        case "link":
            s3.user.link(folder_id)
        case "album":
            s3.user.album("Trip", folder_id)
        case "key":
            s3.user.add_key(folder="/data/a/b")
    with rejected(409, "BucketNotEmpty"):
        s3.delete_bucket()
    s3.user.delete(folder_id)
    s3.delete_bucket()
    assert list_buckets(s3) == []


def test_tags_and_versioning_are_empty(s3):
    s3.put("a")
    assert s3.get_object_tagging(Key="a")["TagSet"] == s3.get_bucket_tagging()["TagSet"] == []
    assert "Status" not in s3.get_bucket_versioning()
    assert [(item["Key"], item["VersionId"]) for item in s3.list_object_versions()["Versions"]] == [("a", "null")]


def test_copy_accepts_the_aws_clis_default_headers(s3):
    s3.put("a", b"first")
    headers = {"x-amz-copy-source": "data/a", "x-amz-object-annotation-directive": "EXCLUDE"}
    assert s3.send("PUT", "/data/b", s3.sign("PUT", "/data/b", headers)).status_code == 200
    assert s3.read("b") == b"first"


def test_requests_for_no_more_than_a_drive_does_are_accepted(s3):
    stored = s3.put_object(Key="a", ServerSideEncryption="AES256", StorageClass="STANDARD_IA")
    assert stored["ServerSideEncryption"] == s3.head_object(Key="a")["ServerSideEncryption"] == "AES256"
    assert s3.complete_multipart_upload(**s3.send_parts("a", {1: b"part"}))["ServerSideEncryption"] == "AES256"
    assert s3.head_bucket()["BucketRegion"] == "us-east-1"
    path = "/data?list-type=2&metadata=true"
    assert "<Key>a</Key>" in s3.send("GET", path, s3.sign("GET", path)).text


def test_request_for_encryption_is_rejected_if_server_does_not_encrypt(make_cluster):
    cluster = make_cluster(nodes=1, web_port=free_port(), encryption_at_rest=False)
    s3 = S3Client(cluster.enroll("alice@example.org"), "data")
    s3.create_bucket()
    with rejected(501, "NotImplemented"):
        s3.put("a", ServerSideEncryption="AES256")
    s3.put("a", b"plain")
    assert "ServerSideEncryption" not in s3.head_object(Key="a")


def test_unsupported_features_are_rejected_and_change_nothing(s3):
    s3.put("a", b"first", ACL="private", StorageClass="STANDARD")
    for call in (
        lambda: s3.put("a", ServerSideEncryption="aws:kms"),
        lambda: s3.put("a", SSECustomerAlgorithm="AES256", SSECustomerKey="k" * 32),
        lambda: s3.put("a", StorageClass="EXPRESS_ONEZONE"),
        lambda: s3.put("a", ObjectLockLegalHoldStatus="ON"),
        lambda: s3.put("a", ACL="public-read"),
        lambda: s3.put("a", Tagging="a=b"),
        lambda: s3.put("a", WriteOffsetBytes=5),
        lambda: s3.put_object_acl(Key="a", ACL="private"),
        lambda: s3.put_object_tagging(Key="a", Tagging={"TagSet": []}),
        lambda: s3.delete_object_tagging(Key="a"),
        lambda: s3.delete_object(Key="a", VersionId="1"),
        lambda: s3.delete_objects(Delete={"Objects": [{"Key": "a", "VersionId": "1"}]}),
        lambda: s3.delete_objects(Delete={"Objects": [{"Key": "a", "Size": 9}]}),
        lambda: s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True),
        lambda: s3.put_bucket_versioning(VersioningConfiguration={"Status": "Enabled"}),
        s3.delete_bucket_policy,
    ):
        with rejected(501, "NotImplemented"):
            call()
    assert (s3.read("a"), list_buckets(s3)) == (b"first", ["data"])
