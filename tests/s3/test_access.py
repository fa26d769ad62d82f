"""An S3 request needs a current signature from a key that has S3 access, and gets only that key's rights."""

import hashlib
import hmac
from datetime import UTC, datetime, timedelta

import pytest
from botocore.credentials import Credentials

from support.clients.s3_client import S3Client, connect, rejected
from support.processes.program import free_port


def test_wrong_signatures_are_rejected_without_blocking_the_right_one(make_cluster):
    cluster = make_cluster(web_port=free_port(), limits_calls_per_second=2)
    s3 = S3Client(cluster.enroll("alice@example.org"), "data")
    impostor = connect(s3.origin, Credentials(s3.credentials.access_key, "0" * 40))
    for _ in range(60):
        with rejected(403, "SignatureDoesNotMatch"):
            impostor.create_bucket(Bucket="data")
    assert cluster.rows("SELECT last_used_at FROM access_key") == [(None,)]
    s3.create_bucket()


def test_secret_needs_the_digest_key_and_stays_the_same_in_later_releases(make_cluster):
    digest_key = "k" * 32
    cluster = make_cluster(nodes=1, gateway_digest_key=digest_key)
    added = cluster.enroll("alice@example.org").add_key()
    ((digest,),) = cluster.rows("SELECT digest FROM access_key")
    expected = hmac.digest(digest_key.encode(), f"s3 secret:{digest}".encode(), "sha256").hex()[:40]
    assert added.s3_secret_access_key == expected


def test_signature_covers_time_path_query_and_amazon_headers(s3):
    s3.put("a", b"kept")
    now = datetime.now(UTC)
    assert s3.send("GET", "/data/a", s3.sign("GET", "/data/a", at=now - timedelta(minutes=10))).content == b"kept"
    for method, path, headers, code in (
        ("DELETE", "/data/a", s3.sign("DELETE", "/data/a", at=now - timedelta(minutes=20)), "RequestTimeTooSkewed"),
        ("DELETE", "/data/a", s3.sign("DELETE", "/data/a", at=now + timedelta(minutes=20)), "RequestTimeTooSkewed"),
        ("DELETE", "/data/a", s3.sign("DELETE", "/data/b"), "SignatureDoesNotMatch"),
        ("DELETE", "/data/a", s3.sign("GET", "/data/a"), "SignatureDoesNotMatch"),
        ("DELETE", "/data/a", s3.sign("DELETE", "/data/a?uploadId=1"), "SignatureDoesNotMatch"),
        ("PUT", "/data/b", s3.sign("PUT", "/data/b") | {"x-amz-copy-source": "data/a"}, "AccessDenied"),
    ):
        response = s3.send(method, path, headers)
        assert (response.status_code, f"<Code>{code}</Code>" in response.text) == (403, True)
    assert s3.list_keys() == ["a"]


def test_signature_covers_the_keys_in_a_batch_delete(s3):
    s3.put("a", b"kept")
    body = b"<Delete><Object><Key>b</Key></Object></Delete>"
    headers = s3.sign("POST", "/data?delete", payload=hashlib.sha256(body).hexdigest())
    assert s3.send("POST", "/data?delete", headers, body).status_code == 200
    assert s3.send("POST", "/data?delete", headers, body.replace(b">b<", b">a<")).status_code == 400
    assert s3.read("a") == b"kept"


def test_read_only_key_changes_nothing(s3):
    s3.put("a", b"kept")
    reader = S3Client(s3.user, "data", read_only=True)
    assert (reader.list_keys(), reader.read("a")) == (["a"], b"kept")
    for call in (
        lambda: reader.put("a"),
        lambda: reader.put("folder/"),
        lambda: reader.delete_object(Key="a"),
        lambda: reader.delete_objects(Delete={"Objects": [{"Key": "a"}]}),
        lambda: reader.copy_object(Key="a", CopySource="data/a", MetadataDirective="REPLACE"),
        lambda: reader.create_multipart_upload(Key="a"),
        reader.create_bucket,
        reader.delete_bucket,
    ):
        with rejected(403, "AccessDenied"):
            call()


def test_folder_key_sees_only_its_folder(s3):
    s3.put("secret", b"secret")
    confined = S3Client(s3.user, "inner", folder="/apps")
    confined.create_bucket()
    assert [bucket["Name"] for bucket in confined.api.list_buckets()["Buckets"]] == ["inner"]
    for source in ("data/secret", "../data/secret"):
        with rejected(404, "NoSuchBucket"):
            confined.copy_object(Key="a", CopySource=source)
    confined.put("a", b"inside")
    assert s3.read("inner/a", Bucket="apps") == b"inside"


def test_backup_key_skips_the_trash_and_previous_versions(s3):
    backups = S3Client(s3.user, "data", for_backups=True)
    backups.put("replaced", b"1" * 10)
    backups.put("replaced", b"2" * 20)
    backups.put("deleted", b"3" * 40)
    backups.delete_object(Key="deleted")
    assert s3.user.storage().used_bytes == 20


def test_full_drive_rejects_an_upload_and_keeps_the_object(s3):
    s3.put("a", b"kept")
    s3.user.cluster.change(f"UPDATE account SET quota_bytes = 100 WHERE email = '{s3.user.email}'")
    with rejected(507, "QuotaExceeded"):
        s3.put("a", b"x" * 200)
    assert s3.read("a") == b"kept"


def test_revoked_key_stops_working(s3):
    s3.user.revoke_key(s3.key_name)
    with rejected(403, "InvalidAccessKeyId"):
        s3.list_keys()


@pytest.mark.parametrize("kind", ["earlier release", "sync app"])
def test_keys_from_earlier_releases_and_sync_apps_have_no_s3_access(s3, kind):
    key_id = s3.credentials.access_key
    if kind == "sync app":
        added = s3.user.add_key(for_device=True)
        assert (added.s3_access_key_id, added.s3_secret_access_key) == ("", "")
        key_id = added.info.key_id
    else:
        s3.user.cluster.change(f"UPDATE access_key SET has_s3_access = FALSE WHERE key_id = '{key_id}'")
    with rejected(403, "InvalidAccessKeyId"):
        connect(s3.origin, Credentials(key_id, s3.credentials.secret_key)).list_buckets()
