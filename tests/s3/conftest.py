import pytest

from support.clients.s3_client import S3Client


@pytest.fixture
def s3(anna):
    """A client with an empty bucket called "data", on each database engine."""
    client = S3Client(anna, "data")
    client.create_bucket()
    return client
