"""Test that the event feed neither loses nor repeats events when it reconnects."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.client.admin.client import AdminClient, EventSelection, EventStreamStart
from cloudgrpc.client.admin.feed import follow
from cloudgrpc.errors import AdminKeyWrong, CloudError, GatewayUnreachable
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.quick


class FakeAdminClient(AdminClient):
    """A fake client for a gateway that has ten events.

    Each script entry describes one connection: either the number of events delivered before it drops, or an error to
    raise immediately.
    """

    def __init__(self, *script: int | CloudError) -> None:
        self._script = list(script)

    @property
    def address(self) -> str:
        return "a gateway"

    def status(self) -> pb.SystemStatusResponse:
        if self._script and isinstance(self._script[0], CloudError):
            step = self._script.pop(0)
            assert isinstance(step, CloudError)
            raise step
        return pb.SystemStatusResponse()

    def events(
        self, kinds: EventSelection, start: EventStreamStart, stop_at_end: bool = False
    ) -> Iterator[pb.SystemEvent]:
        step = self._script.pop(0) if self._script else 10
        if isinstance(step, CloudError):
            raise step
        first = 1 if start.since else (start.after_id or 0) + 1
        for event_id in range(first, min(11, first + step)):
            yield pb.SystemEvent(event_id=event_id)
        if step != 10:
            raise GatewayUnreachable(address=self.address)


def collect_events(wire: FakeAdminClient, start: EventStreamStart) -> tuple[list[int], list[str]]:
    notices: list[str] = []

    def notice(error: CloudError | None) -> None:
        notices.append("lost" if error else "back")

    events = follow(wire, EventSelection(), start, notice, lambda _: None)
    return [event.event_id for event in islice(events, 10 - (start.after_id or 0))], notices


def test_reconnecting_neither_loses_nor_repeats_events() -> None:
    unreachable = GatewayUnreachable(address="a gateway")
    event_ids, notices = collect_events(
        FakeAdminClient(3, unreachable, unreachable, 0, 2, unreachable, 10), EventStreamStart(after_id=0)
    )
    assert event_ids == list(range(1, 11))
    assert notices == ["lost", "back"] * 3


def test_feed_started_by_timestamp_resumes_after_last_event() -> None:
    event_ids, _ = collect_events(FakeAdminClient(0, 4, 10), EventStreamStart(since="2026-11-23T00:00:00Z"))
    assert event_ids == list(range(1, 11))


def test_feed_reopens_stream_closed_by_gateway() -> None:
    event_ids, notices = collect_events(FakeAdminClient(), EventStreamStart(after_id=4))
    assert event_ids == list(range(5, 11))
    assert notices == []


def test_permanent_error_ends_feed() -> None:
    with pytest.raises(AdminKeyWrong):
        collect_events(FakeAdminClient(2, AdminKeyWrong()), EventStreamStart(after_id=0))
