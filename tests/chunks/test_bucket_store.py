"""Test the bucket chunk store: object store failures, usage counts and prefix ownership."""

from __future__ import annotations

import asyncio
import json
import sys
from typing import TYPE_CHECKING, Any

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from cloudgrpc import errors
from cloudgrpc.common.chunks.base import LAST_ID
from cloudgrpc.config import Config, Data, Store
from cloudgrpc.node.node_disk import NodeDisk
from cloudgrpc.node.storage import open_store
from cloudgrpc.node.stores.bucket import BucketError
from cloudgrpc.node.stores.bucket_store import BucketStore
from support.processes.program import HOST, free_port
from support.servers.chunk_stores import GIB, BlockingWrapper, make_chunk, random_chunk
from support.servers.s3 import HANG_UP, LISTS, SECRET, S3Server

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# The S3 server takes several seconds to start.
pytestmark = [pytest.mark.quick, pytest.mark.lengthy]

NO_RETRY = 1e-6
ID = "a" * 32
KEY = f"chunks/a/{ID}"


@pytest.fixture
def url(s3: S3Server) -> str:
    return s3.new_url()


@pytest.fixture
def start(s3: S3Server, url: str, tmp_path: Path) -> Iterator[Any]:
    """Return a function that opens a store the way a node does at startup."""
    with asyncio.Runner() as runner:

        def start(
            node_id: str = "node1", url: str | None = url, machine: str = "a", capacity: int = GIB, **settings: Any
        ) -> BlockingWrapper:
            store = Store(**s3.settings(**{"retry_s": NO_RETRY, **settings}))
            config = Config(data=Data(folder=str(tmp_path / machine)), store=store)
            return BlockingWrapper(runner, runner.run(open_store(config, node_id, url, capacity, asyncio.Event())))

        yield start


def usage_counts(store: Any) -> tuple[int, int]:
    return store.usage().chunk_count, store.usage().used_bytes


def test_throttled_requests_and_lost_responses_are_retried(s3: S3Server, start: Any) -> None:
    store = start(retry_s=30)
    for status in (429, 500, 503, HANG_UP):
        chunk = random_chunk()
        with s3.failing("PUT", status, times=2, is_applied=True):
            store.put(chunk)
        with s3.failing("GET", status, times=2):
            assert store.get(chunk.chunk_id) == chunk
    assert usage_counts(store) == (4, 4000)


def test_health_probe_detects_outage_without_listing(s3: S3Server, start: Any) -> None:
    store = start()
    with s3.failing(LISTS, 403):
        assert store.page(LAST_ID, 1) == []
    with s3.failing("", 503), pytest.raises(errors.NodeUnavailable):
        store.page(LAST_ID, 1)


def test_outage_is_never_reported_as_data_loss_or_success(s3: S3Server, start: Any) -> None:
    store, chunk = start(), random_chunk(chunk_id=ID)
    store.put(chunk)
    node = BlockingWrapper(store._runner, NodeDisk(store.inner, lambda *_: store.inner))
    calls = [(store.get, ID), (store.put, random_chunk()), (store.delete, [ID]), (store.page, "", 9)]
    for status in (403, 404, 500, 503, HANG_UP):
        with s3.failing("", status):
            store.check()
            for call, *arguments in [*calls, (node.verify, [(ID, "")]), (store.usage,)]:
                with pytest.raises(errors.NodeUnavailable, match=r"its object store failed: .{5,99}\Z"):
                    call(*arguments)
        store.check()
        assert (store.get(ID), usage_counts(store), store.usage().read_only) == (chunk, (1, 1000), False)


def test_node_is_read_only_while_writes_are_rejected(s3: S3Server, start: Any) -> None:
    store = start()
    with s3.failing("PUT", 403):
        assert store.put_each([random_chunk()]) != [None]
        store.check()
        assert "AccessDenied" in store.usage().read_only_reason
    store.check()
    assert not store.usage().read_only


@pytest.mark.parametrize("is_applied", [False, True])
def test_usage_counts_are_correct_after_lost_responses(s3: S3Server, start: Any, is_applied: bool) -> None:
    store = start()
    store.put(random_chunk(7, ID))
    with s3.failing("PUT|POST|DELETE", HANG_UP, is_applied=is_applied):
        assert store.put_each([random_chunk(100)]) != [None]
        assert store.delete([ID]) == [ID]
    store.check()
    assert usage_counts(store) == (1, 100 if is_applied else 7)


@pytest.mark.parametrize("status", [400, 404, 501])
def test_delete_works_without_bulk_delete_support(s3: S3Server, url: str, start: Any, status: int) -> None:
    store = start()
    store.put(random_chunk(chunk_id=ID))
    with s3.failing(r"POST .*\?delete", status):
        assert store.delete([ID]) == []
    assert KEY not in s3.objects(url)


def test_concurrent_writes_cannot_exceed_capacity(start: Any) -> None:
    store = start(capacity=2000)
    assert (
        sum(isinstance(result, errors.DiskFull) for result in store.put_each([random_chunk() for _ in range(5)])) == 3
    )
    assert store.usage().read_only
    store.delete(store.page("", 1))
    assert (usage_counts(store), store.usage().read_only) == ((1, 1000), False)


def test_slow_or_failing_listing_is_never_truncated(s3: S3Server, start: Any) -> None:
    store, ids = start(), [f"{number:032x}" for number in range(22)]
    store.put_each([make_chunk(b"x", chunk_id) for chunk_id in ids])
    with s3.failing(LISTS, delay_s=0.2):
        assert store.page("", 100) == ids
    with s3.failing("continuation-token", 503), pytest.raises(errors.NodeUnavailable, match="SlowDown"):
        store.page("", 100)
    with s3.failing("continuation-token", 503, times=1):
        assert usage_counts(start()) == (22, 22)


def test_paging_works_if_server_ignores_start_after(s3: S3Server, start: Any) -> None:
    store = start()
    store.put_each([make_chunk(b"x", digit * 32) for digit in "0af"])
    with s3.failing(LISTS, without="&start-after=[^&]*"):
        assert store.page(ID, 9) == ["f" * 32]


def test_request_to_hung_server_times_out(s3: S3Server, url: str) -> None:
    with s3.failing("", HANG_UP, delay_s=5), pytest.raises(BucketError, match="the request timed out"):
        asyncio.run(s3.bucket(url, timeout_s=0.2, retry_s=NO_RETRY).read(KEY))


def test_damaged_object_is_quarantined_and_replaced(s3: S3Server, url: str, start: Any) -> None:
    store, chunk = start(), make_chunk(b"right", ID)
    store.put(chunk)
    damaged = s3.objects(url)[KEY].replace(b"right", b"wrong")
    s3.write(url, KEY, damaged)
    with pytest.raises(errors.ChunkCorrupt):
        store.get(ID)
    assert store.page("", 9) == []
    store.put(chunk)
    s3.write(url, KEY, damaged)
    store.put(chunk)
    assert (store.get(ID), usage_counts(store), store.free_space().quarantined) == (chunk, (1, 5), 2)
    assert list(s3.objects(url).values()).count(damaged) == 2


def test_unreadable_object_counts_as_bad_copy_and_can_be_replaced(s3: S3Server, start: Any) -> None:
    store, chunk = start(), random_chunk(chunk_id=ID)
    store.put(chunk)
    with s3.failing(f"GET .*{ID}", 500), s3.failing("PUT") as writes:
        with pytest.raises(errors.DiskFailed):
            store.get(ID)
        store.put(chunk)
    assert (writes.seen, usage_counts(store)) == (1, (1, 1000))


def test_batch_read_returns_result_per_chunk_and_enforces_size_limit(start: Any) -> None:
    store, chunk = start(), random_chunk(chunk_id=ID)
    store.put(chunk)
    missing, fetched = store.get_each(["0" * 32, ID], 1000)
    assert (type(missing), fetched) == (errors.ChunkMissing, chunk)
    with pytest.raises(errors.InvalidField):
        store.get_each([ID], 999)


def test_prefix_owned_by_other_node_cluster_or_program_is_rejected(s3: S3Server, url: str, start: Any) -> None:
    start().adopt("ours")
    s3.write(url, "photos/cat.jpg", b"cat")
    before = s3.objects(url)
    with pytest.raises(errors.StoreForeign, match="node node1"):
        start("node2")
    with pytest.raises(errors.NodeForeign):
        start(machine="b").adopt("theirs")
    with pytest.raises(errors.StoreForeign, match="another program"):
        start("node2", f"{url}/photos")
    assert s3.objects(url) == before


def test_concurrent_claims_of_prefix_have_one_winner(s3: S3Server, url: str) -> None:
    async def race() -> list[Any]:
        starts = [BucketStore.open(s3.bucket(url), name, capacity_bytes=GIB) for name in ("node1", "node2")]
        return await asyncio.gather(*starts, return_exceptions=True)

    with s3.failing("PUT", delay_s=0.5, times=1):
        assert {type(result) for result in asyncio.run(race())} == {BucketStore, errors.StoreForeign}


def test_node_with_overwritten_claim_deletes_nothing(s3: S3Server, url: str, start: Any) -> None:
    with s3.failing("PUT", 501, times=1):  # a server without conditional writes
        store = start()
    store.put(random_chunk(chunk_id=ID))
    s3.write(url, "identity.json", b'{"node_id": "node2", "instance_id": "other"}')
    with pytest.raises(errors.NodeUnavailable, match="node2"):
        store.delete([ID])
    with pytest.raises(errors.StoreForeign):
        store.check()
    assert KEY in s3.objects(url)


def test_removed_mistyped_or_added_store_url_is_rejected(s3: S3Server, url: str, start: Any) -> None:
    start()
    start("disk1", None).close()
    for node_id, wrong in [("node1", None), ("node1", f"{url}x"), ("disk1", f"{url}x")]:
        with pytest.raises(errors.StoreMismatch):
            start(node_id, wrong)
    assert s3.objects(f"{url}x") == {}


def test_invalid_settings_are_rejected_without_sending_requests(
    s3: S3Server, start: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    with s3.failing() as requests:
        for url in ("", "drive/a", "file:///a", "s3://", "s3://drive/../a", "s3://drive//a", f"s3://a:{SECRET}@drive"):
            with pytest.raises(errors.UsageWrong) as raised:
                start(url=url)
            assert SECRET not in str(raised.value)
        for scheme in ("gs", "az"):
            with pytest.raises(errors.StoreUnusable, match="malformed"):
                start(url=f"{scheme}://drive/a")
        monkeypatch.setitem(sys.modules, "obstore.store", None)  # must never be used without credentials
        for key, value in [("secret", ""), ("key_id", ""), ("key_id", "a\nb"), ("region", "a b"), ("endpoint", HOST)]:
            with pytest.raises(errors.StoreUnusable, match=key):
                start(**{key: value})
    assert requests.seen == 0


def test_startup_fails_on_missing_bucket_or_rejected_key(s3: S3Server, start: Any) -> None:
    with pytest.raises(errors.StoreUnusable, match="NoSuchBucket"):
        start(url="s3://missing/a")
    with s3.failing("", 403), pytest.raises(errors.StoreUnusable, match="AccessDenied"):
        start()


def test_aws_endpoint_variable_does_not_redirect_chunks(
    s3: S3Server, url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", f"http://{HOST}:{free_port()}")
    asyncio.run(s3.bucket(url, retry_s=NO_RETRY).write("a", b"a"))
    assert s3.objects(url) == {"a": b"a"}


def test_google_cloud_storage_uses_s3_like_xml_api(url: str, start: Any) -> None:
    key = rsa.generate_private_key(65537, 2048).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    account = {"private_key": key.decode(), "private_key_id": "1", "client_email": "node@example.org"}
    store, chunk = start(url=url.replace("s3:", "gs:"), secret=json.dumps(account)), random_chunk(chunk_id=ID)
    store.put(chunk)
    assert (store.get(ID), store.page("", 9), store.delete([ID]), store.page("", 9)) == (chunk, [ID], [], [])
