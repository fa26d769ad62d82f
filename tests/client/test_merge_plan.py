"""A file's size and time only stand in for its content if it can't be read."""

import pytest

from cloudgrpc.client.transfers.local_tree import LocalEntry, LocalFolder
from cloudgrpc.client.transfers.merge_plan import FileComparer
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("is_readable", "modified_ns", "is_assumed"), [(True, 5, False), (False, 5, True), (False, 6, False)]
)
def test_size_and_time_only_match_a_file_that_cannot_be_read(tmp_path, is_readable, modified_ns, is_assumed):
    file = LocalEntry(tmp_path / "vault", 3, modified_ns, LocalFolder(tmp_path, "", None, ""))
    if is_readable:
        file.path.write_bytes(b"new")
    stored = pb.FileEntry(file_size=3, checksum="blake3:old", attributes=pb.FileAttributes(modified_ns=5))
    comparer = FileComparer()
    assert comparer.is_same(file, stored) == is_assumed
    assert (file in comparer.assumed) == is_assumed
