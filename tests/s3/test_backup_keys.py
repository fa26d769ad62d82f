"""What a backup program meets through S3 and WebDAV: the clean-up lists, and a full drive."""

import pytest
from botocore.exceptions import ClientError

from cloudgrpc.core.accounts.backup_allowance import MAX_FILE_BYTES
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.dav_client import DavClient
from support.clients.file_transfers import limit_quota
from support.clients.s3_client import S3Client, rejected


def test_clean_up_lists_leave_out_what_a_backup_key_wrote(s3):
    user = s3.user
    backup, dav = S3Client(user, "data", for_backups=True), DavClient(user, folder="/data", for_backups=True)
    backup.put("repository/put", b"same")
    backup.complete_multipart_upload(**backup.send_parts("repository/parts", {1: b"same"}))
    backup.copy_object(Key="repository/copy", CopySource="data/repository/put")
    dav("PUT", "/dav.tmp", 201, b"same")
    dav("MOVE", "/dav.tmp", 201, Destination=f"{dav.address}/repository/dav")
    s3.put("mine", b"same")
    s3.copy_object(Key="restored", CopySource="data/repository/put")
    user.revoke_key(dav.key_name)

    (group,) = user.cluster.storage.ListDuplicates(pb.ListDuplicatesRequest(session_token=user.token)).groups
    largest = user.cluster.storage.ListLargestFiles(pb.ListLargestFilesRequest(session_token=user.token))
    for listed in (group, largest):
        assert sorted(item.path for item in listed.files) == ["/data/mine", "/data/restored"]


@pytest.mark.parametrize("quota_bytes", [1000, 0], ids=["full", "expired"])
def test_backup_key_writes_small_files_on_a_full_drive(s3, quota_bytes):
    s3.put("stored", bytes(1000))
    limit_quota(s3.user, quota_bytes)
    backup, dav = S3Client(s3.user, "data", for_backups=True), DavClient(s3.user, folder="/data", for_backups=True)
    backup.put("locks/s3", b"lock")
    backup.complete_multipart_upload(**backup.send_parts("locks/parts", {1: b"lock"}))
    dav("PUT", "/locks/dav", 201, b"lock")
    dav("PUT", "/locks/dav", 204, b"lock")
    dav("PUT", "/locks/unknown-size", 201, iter([b"lock"]))
    assert [s3.read(key) for key in s3.list_keys(Prefix="locks/")] == [b"lock"] * 4
    with rejected(507, "QuotaExceeded"):
        backup.put("pack", bytes(MAX_FILE_BYTES + 1))
    with rejected(507, "QuotaExceeded"):
        s3.put("locks/regular", b"lock")


def test_quota_error_names_backup_keys_only_if_history_is_the_cause(s3):
    def get_message(client, size_bytes):
        with pytest.raises(ClientError, match="QuotaExceeded") as caught:
            client.put("new", bytes(size_bytes))
        return caught.value.response["Error"]["Message"]

    dump_bytes = MAX_FILE_BYTES + 1
    limit_quota(s3.user, dump_bytes)
    s3.put("monday", bytes(dump_bytes))
    assert "backup key" not in get_message(s3, 1)
    s3.delete_object(Key="monday")
    assert "empty the trash or delete previous versions. For backup apps, use a backup key" in get_message(s3, 1)
    assert "backup key" in DavClient(s3.user)("PUT", "/tuesday", 507, iter([b"dump"])).text
    assert "backup key" not in get_message(s3, dump_bytes + 1)
    assert "backup key" not in get_message(S3Client(s3.user, "data", for_backups=True), dump_bytes)
