"""Scenario with production defaults: a script stores a report through S3, and its owner opens it as a file."""

import pytest

from support.clients.s3_client import S3Client

pytestmark = pytest.mark.story


def test_object_is_an_ordinary_file(production):
    alice = production.enroll("alice@example.org")
    s3 = S3Client(alice, "reports")
    s3.create_bucket()
    s3.put("2027/january.csv", b"sales,12")
    assert s3.list_keys() == ["2027/january.csv"]
    assert alice.download(alice.resolve("/reports/2027/january.csv").file.file_id) == b"sales,12"
