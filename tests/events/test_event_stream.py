"""Test the admin event stream, including across multiple connections and gateways."""

from __future__ import annotations

import json
import random
import shutil
import threading
from contextlib import closing, suppress
from datetime import UTC, datetime, timedelta
from itertools import count
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.every_rpc import admin_key
from support.clients.grpc_user import CALL_S
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.processes.program import FAULTS

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.servers.postgres import Postgres

MAX_FOLLOWERS = 100
UNPOLLED = FAULTS / "unpolled_launcher.py"
AGE_EVENT_SQL = "UPDATE event SET at = at - 400 * 86400000000 WHERE event_id = "
SHARED_ADMIN_KEY = "a key that both gateways were given"
EMAIL_COUNTER = count(1)


@pytest.fixture(scope="module")
def gateway(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    """Start a gateway without nodes. The tests only need events, and requesting a sign-in code records one."""
    cluster = make_shared_cluster(nodes=0, start=False, **IDLE)
    cluster.start_gateway(UNPOLLED)
    return cluster


class EventStreamClient:
    """A client that follows the event stream. `start` is the event number after which the stream begins."""

    def __init__(self, cluster: LocalCluster, key: str = "", **fields: Any) -> None:
        request = pb.StreamEventsRequest(admin_key=key or admin_key(cluster), **fields)
        self.call: Any = cluster.admin.StreamSystemEvents(request, timeout=60)
        self.seen: list[pb.SystemEvent] = []

    @property
    def start(self) -> int:
        """Wait for the stream to open, and return the event number after which it begins."""
        return int(next(value for key, value in self.call.initial_metadata() if key == rpc.EVENT_KEY))

    def take(self, number: int) -> list[pb.SystemEvent]:
        """Read the next `number` events."""
        taken = [next(self.call) for _ in range(number)]
        self.seen += taken
        return taken

    def rest(self) -> list[pb.SystemEvent]:
        return list(self.call)

    def end(self) -> tuple[str, str]:
        """Read the stream to its end, and return its gRPC status and error code."""
        with suppress(grpc.RpcError):
            list(self.call)
        code = next((value for key, value in self.call.trailing_metadata() if key == rpc.ERROR_KEY), "")
        return self.call.code().name, code

    def close(self) -> None:
        self.call.cancel()


def follow(cluster: LocalCluster, key: str = "", **fields: Any) -> Any:
    return closing(EventStreamClient(cluster, key, **fields))


def trigger_events(cluster: LocalCluster, number: int = 1) -> list[str]:
    """Record events by requesting sign-in codes. Return the email addresses, each unique to one event."""
    emails = [f"letter{next(EMAIL_COUNTER)}@example.org" for _ in range(number)]
    for email in emails:
        cluster.auth.SendOTP(pb.SendOTPRequest(email=email), timeout=CALL_S)
    return emails


def extract_emails(events: list[pb.SystemEvent]) -> list[str]:
    return [event.message.split()[-1] for event in events if event.event_type == "code.made"]


def test_follower_is_notified_of_each_new_event_without_polling(gateway: LocalCluster) -> None:
    with follow(gateway) as stream:
        last = stream.start
        for _ in range(5):
            (address,) = trigger_events(gateway)
            (event,) = stream.take(1)
            assert (event.event_id, event.event_type) == (last + 1, "code.made")
            assert event.message == f"a sign-in code was created for {address}"
            assert json.loads(event.details)["from"] == "127.0.0.1"
            assert datetime.now(UTC) - datetime.fromisoformat(event.timestamp) < timedelta(minutes=1)
            assert len(event.timestamp) == len("2026-12-31T18:00:00.123456Z")
            last = event.event_id


def test_reconnecting_with_last_event_id_misses_nothing_under_load(gateway: LocalCluster) -> None:
    rng = random.Random(7)
    written: list[str] = []
    writer = threading.Thread(target=lambda: written.extend(trigger_events(gateway, 150)))
    with follow(gateway, after_id=0) as idle:  # reads nothing, but must not delay other clients
        after = EventStreamClient(gateway, stop_at_end=True).start
        seen: list[pb.SystemEvent] = []
        writer.start()
        while len(seen) < 150:
            with follow(gateway, after_id=seen[-1].event_id if seen else after) as stream:
                seen += stream.take(min(rng.randint(1, 20), 150 - len(seen)))
        writer.join()
        assert idle.take(1)
    assert extract_emails(seen) == written
    assert [event.event_id for event in seen] == list(range(after + 1, after + 151))


def test_stop_at_end_returns_existing_events_without_waiting(gateway: LocalCluster) -> None:
    expected = trigger_events(gateway, 3)
    events = EventStreamClient(gateway, after_id=0, stop_at_end=True).rest()
    assert extract_emails(events)[-3:] == expected
    assert [event.event_id for event in events] == list(range(1, len(events) + 1))
    assert EventStreamClient(gateway, stop_at_end=True).rest() == [], "from now on, and now is the end"
    last = events[-2].event_id
    assert extract_emails(EventStreamClient(gateway, after_id=last, stop_at_end=True).rest()) == expected[-1:]
    since = events[-3].timestamp
    assert extract_emails(EventStreamClient(gateway, since=since, stop_at_end=True).rest())[-3:] == expected
    later = (datetime.now(UTC) + timedelta(hours=1)).isoformat()
    assert EventStreamClient(gateway, since=later, stop_at_end=True).rest() == []


def test_type_filter_streams_only_matching_events(gateway: LocalCluster) -> None:
    with follow(gateway, types=["code.wrong", "admin_key."]) as stream:
        assert stream.start >= 0
        (address,) = trigger_events(gateway)
        with pytest.raises(grpc.RpcError):
            gateway.auth.VerifyOTP(pb.VerifyOTPRequest(email=address, otp="no code"), timeout=CALL_S)
        with pytest.raises(grpc.RpcError):
            gateway.auth.VerifyOTP(pb.VerifyOTPRequest(email=address, otp="000000"), timeout=CALL_S)
        gateway.admin.AddAdminKey(pb.AddAdminKeyRequest(admin_key=admin_key(gateway), name="filtered", role="view"))
        wrong, added = stream.take(2)
    assert (wrong.event_type, wrong.by) == ("code.wrong", "")
    assert address in wrong.message
    assert (added.event_type, added.by) == ("admin_key.added", "operator the gateway's own key")
    assert json.loads(added.details) == {"operator": "the gateway's own key", "name": "filtered", "role": "view"}


@pytest.mark.parametrize(
    ("asked", "status"),
    [
        ({"types": ["node.joined", "nothing."]}, "INVALID_ARGUMENT"),
        ({"user": "nobody@example.org"}, "NOT_FOUND"),
        ({"since": "yesterday"}, "INVALID_ARGUMENT"),
        ({"after_id": -1}, "INVALID_ARGUMENT"),
        ({"after_id": 1 << 40}, "INVALID_ARGUMENT"),
    ],
)
def test_invalid_stream_request_is_rejected(gateway: LocalCluster, asked: dict[str, Any], status: str) -> None:
    assert EventStreamClient(gateway, **asked).end()[0] == status


def test_revoking_admin_key_closes_only_its_own_streams(gateway: LocalCluster) -> None:
    own = admin_key(gateway)
    created = gateway.admin.AddAdminKey(
        pb.AddAdminKeyRequest(admin_key=own, name="leaver", role="view"), timeout=CALL_S
    )
    with follow(gateway, created.key) as stream, follow(gateway) as other:
        assert stream.start <= other.start
        gateway.admin.RevokeAdminKey(pb.RevokeAdminKeyRequest(admin_key=own, name="leaver"), timeout=CALL_S)
        assert stream.end() == ("UNAUTHENTICATED", "admin_key_wrong")
        assert [event.event_type for event in other.take(2)] == ["admin_key.revoked", "refused.admin_key_wrong"]


def test_followers_over_limit_are_rejected_until_one_leaves(gateway: LocalCluster) -> None:
    streams = [EventStreamClient(gateway) for _ in range(MAX_FOLLOWERS)]
    try:
        assert all(stream.start for stream in streams)
        assert EventStreamClient(gateway).end() == ("RESOURCE_EXHAUSTED", "too_many_followers")
        (address,) = trigger_events(gateway)
        for stream in streams[:5]:
            # The rejection may be recorded after the next event.
            rejection, created = sorted(stream.take(2), key=lambda event: event.event_type == "code.made")
            assert rejection.event_type == "refused.too_many_followers"
            assert extract_emails([created]) == [address]
        streams[0].close()
        gateway.wait(lambda: EventStreamClient(gateway, stop_at_end=True).end()[0] == "OK", what="room for one more")
    finally:
        for stream in streams:
            stream.close()


def test_stream_closes_on_gateway_stop_and_resumes_after_last_event(
    make_cluster: Callable[..., LocalCluster],
) -> None:
    cluster = make_cluster(nodes=0)
    first = trigger_events(cluster, 2)
    with follow(cluster, after_id=0, types=["code."]) as stream:
        assert extract_emails(stream.take(2)) == first
        stopping = threading.Thread(target=cluster.stop_gateway)
        stopping.start()
        assert stream.end() == ("UNAVAILABLE", "gateway_stopping")
        stopping.join()
    cluster.start_gateway()
    second = trigger_events(cluster, 2)
    with follow(cluster, after_id=stream.seen[-1].event_id, types=["code."]) as stream:
        assert extract_emails(stream.take(2)) == second


def test_old_events_expire_without_followers_missing_any(make_cluster: Callable[..., LocalCluster]) -> None:
    cluster = make_cluster(nodes=0)
    with follow(cluster, types=["code.made"]) as stream:
        assert stream.start >= 0
        for _ in range(3):
            expected = trigger_events(cluster, 5)
            assert extract_emails(stream.take(5)) == expected
            for (event_id,) in cluster.rows("SELECT event_id FROM event"):
                cluster.change(f"{AGE_EVENT_SQL}{event_id}")
            cluster.wait(lambda: cluster.rows("SELECT COUNT(*) FROM event") == [(0,)], what="the end of old events")
        last = stream.seen[-1].event_id
    assert EventStreamClient(cluster, after_id=0, stop_at_end=True).rest() == []
    with follow(cluster, after_id=0, types=["code.made"]) as stream:
        (address,) = trigger_events(cluster)
        (event,) = stream.take(1)
        assert address in event.message
        assert event.event_id > last, "a number is never given again"


@pytest.mark.release
def test_two_gateways_on_postgres_stream_each_others_events_once_in_order(tmp_path: Path, postgres: Postgres) -> None:
    database = postgres.fresh_database()
    clusters = [
        LocalCluster(tmp_path / name, nodes=0, database=database, admin_key=SHARED_ADMIN_KEY)
        for name in ("one", "other")
    ]
    one, other = clusters
    try:
        one.start()
        shutil.copytree(one.data / "secrets", other.data / "secrets")
        other.start_gateway(UNPOLLED)
        with follow(other, SHARED_ADMIN_KEY) as stream:
            assert stream.start >= 0
            trigger_events(one)  # `other` is now listening for database notifications
            stream.take(1)
            for _ in range(5):
                (address,) = trigger_events(one)
                assert extract_emails(stream.take(1)) == [address]
        # A client alternates between the two gateways while both are writing events.
        after, seen, written = stream.seen[-1].event_id, list[pb.SystemEvent](), list[str]()
        writers = [threading.Thread(target=lambda at=at: written.extend(trigger_events(at, 40))) for at in clusters]
        for writer in writers:
            writer.start()
        for turn in count():
            with follow(clusters[turn % 2], SHARED_ADMIN_KEY, after_id=after) as stream:
                seen += stream.take(min(7, 80 - len(seen)))
            after = seen[-1].event_id
            if len(seen) == 80:
                break
        for writer in writers:
            writer.join()
        assert sorted(extract_emails(seen)) == sorted(written)
        assert [event.event_id for event in seen] == list(range(after - 79, after + 1))
        one.kill_gateway()
        assert extract_emails(EventStreamClient(other, SHARED_ADMIN_KEY, after_id=after, stop_at_end=True).rest()) == []
    finally:
        for cluster in clusters:
            cluster.close()
        postgres.drop(database)
