"""Adding a part to a multipart upload doesn't load its other parts, of which there can be 10,000."""

import tracemalloc

import pytest

from cloudgrpc.gateway.meta.transfers import multipart
from support.metadata.meta_database import HOUR, KEEP, LIMITS, upload_request

pytestmark = pytest.mark.quick

PARTS = 2000
ADD_PARTS = f"""
    INSERT INTO upload_part
        (upload_id, first_slot, number, name, size_bytes, start_bytes, lead_id, is_whole, s3_metadata)
    WITH RECURSIVE numbers (n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM numbers WHERE n < {PARTS})
    SELECT upload_id, -2 * n, n, name, 1, n - 1, '', is_whole, '' FROM upload_part CROSS JOIN numbers"""


def test_adding_part_counts_other_parts_without_loading_them(database, alice):
    def add_part(number, size_bytes):
        upload = multipart.find(alice, "upload", with_parts=False)
        part, _ = multipart.begin_part(alice, upload, number, "part", size_bytes, keep=KEEP)
        multipart.finish_part(alice, upload.upload_id, part, is_whole=True, keep=KEEP)
        return part

    database.run(multipart.begin, "upload", upload_request(alice, "film", 0), HOUR, LIMITS)
    database.run(add_part, 1, 1)
    database.sql(ADD_PARTS)
    database.run(add_part, PARTS + 1, 5)

    tracemalloc.start()
    try:
        resent = database.run(add_part, PARTS + 1, 3)
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert resent.start_bytes == PARTS
    assert database.rows("SELECT size_bytes FROM upload") == [(PARTS + 3,)]
    # A loaded part takes several hundred bytes.
    assert peak_bytes < PARTS * 150
