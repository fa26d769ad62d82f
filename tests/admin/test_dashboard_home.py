"""Test that the dashboard's home page fits any terminal and shows the key information even on the smallest."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.client.admin.dashboard import header
from cloudgrpc.client.admin.dashboard.header import HeaderData, Link
from cloudgrpc.client.admin.dashboard.home_text import TextSize, format_page
from cloudgrpc.client.admin.views import event_text, node_text, status_text
from cloudgrpc.client.admin.views.event_text import EventSeverity, merge_runs
from cloudgrpc.core.event_kinds import KINDS
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from rich.text import Text

pytestmark = pytest.mark.quick

GB = 1 << 30
NOW = datetime(2026, 11, 23, 12, 0, tzinfo=UTC)
SMALLEST = TextSize(80, 20)  # 24 lines minus the banner, the shortcut bar and two warnings


def make_status(**overrides: object) -> pb.SystemStatusResponse:
    defaults: dict[str, object] = {
        "global_capacity_bytes": 6 * GB,
        "disk": pb.DiskSpace(used_bytes=GB),
        "promised_bytes": 4 * GB,
        "promisable_bytes": 12 * GB,
        "total_users": 1200,
        "disabled_users": 10,
        "sessions": 345,
        "total_files": 123_456,
        "uploads": 12,
        "mode": "open",
        "version": "1.2.3",
        "can_write": True,
        "chunks": pb.ChunkCounts(whole=1_234_567, copies_wanted=2, write_quorum=2),
        "up_bytes_s": 1000.0 * (1 << 20),
        "down_bytes_s": 3e5,
        "speeds": [pb.SpeedSample(up_bytes_s=at, down_bytes_s=7 * at % 50, span_s=5) for at in range(60)],
        "payments_today": {"completed": 12, "processing": 3},
        "revenue_today_xaf": 12_500,
    }
    return pb.SystemStatusResponse(**{**defaults, **overrides})  # type: ignore[arg-type]


def make_node(number: int, **overrides: object) -> pb.NodeInfo:
    defaults: dict[str, object] = {
        "node_id": f"node{number}",
        "status": "online",
        "storage_capacity": 2 * GB,
        "storage_used": GB,
        "chunk_count": 123_456,
        "health_score": 1.0,
        "latency_ms": 12.3,
        "heartbeat_age_s": 4.2,
        "collecting": True,
    }
    return pb.NodeInfo(**{**defaults, **overrides})  # type: ignore[arg-type]


def make_event(
    number: int, kind: str = "file.uploaded", message: str = "A file was uploaded", by: str = "", on: str = ""
) -> pb.SystemEvent:
    at = "2026-11-23T12:00:00.000Z"
    return pb.SystemEvent(
        event_id=number, event_type=kind, message=message, by=by, node_id=on, timestamp=at, details="{}"
    )


def plain_lines(text: Text) -> list[str]:
    return text.plain.split("\n")


@pytest.mark.lengthy
@given(
    st.integers(80, 300),
    st.integers(18, 100),
    st.integers(0, 40),
    st.integers(0, 60),
    st.sampled_from(["", "rack-1"]),
)
def test_the_home_page_fits_its_space(width: int, height: int, nodes: int, events: int, zone: str) -> None:
    text = format_page(
        make_status(),
        [make_node(number, zone=zone) for number in range(nodes)],
        merge_runs([make_event(number, message="long " * 60) for number in range(events)]),
        TextSize(width, height),
    )
    assert len(plain_lines(text)) <= height
    assert max(map(len, plain_lines(text))) <= width


def test_smallest_terminal_shows_key_information() -> None:
    chunks = pb.ChunkCounts(whole=1_234_567, missing=123, lost=4, copies_missing=123, bytes_missing=GB)
    nodes = [
        make_node(1),
        make_node(2),
        make_node(3, status="offline", reason="offline: its last heartbeat is 2 min old"),
    ]
    text = format_page(
        make_status(chunks=chunks, payments_attention=1),
        nodes,
        merge_runs([make_event(1), make_event(2, message="the newest")]),
        SMALLEST,
    )
    truncated = [line.split()[0] for line in plain_lines(text) if "…" in line]
    assert truncated == ["node3"], "only the end of what has a page of its own"
    for words in (
        "1.0 of 6.0 GB",
        "4.0 of 12.0 GB",
        "1,234,567 complete, 123 with too few copies, 4 lost",
        "123 copies, 1.0 GB",
        "1000.0 MB/s",
        "1,200 users (10 disabled), 345 sessions",
        "123,456 files, 12 upload",
        "15 today, 12,500 XAF; 1 needs attention",
        "node3  offline",
        "the newest",
    ):
        assert words in text.plain, words


def test_unhealthy_nodes_are_shown_when_not_all_nodes_fit() -> None:
    nodes = [make_node(number) for number in range(1, 30)] + [
        make_node(30, status="read-only", reason="its disk is full")
    ]
    lines = plain_lines(format_page(make_status(), nodes, [], SMALLEST))
    assert any(line.startswith("node30") for line in lines)
    (more,) = [line for line in lines if "press n" in line]
    shown = sum(line.startswith("node") for line in lines)
    assert more == f"{30 - shown} more (press n to see all)"


def test_the_newest_events_are_shown() -> None:
    lines = plain_lines(
        format_page(
            make_status(),
            [make_node(1)],
            merge_runs([make_event(number, message=f"event {number}") for number in range(99)]),
            SMALLEST,
        )
    )
    assert lines[-1].endswith("event 98")
    assert len(lines) == SMALLEST.height


def test_repair_events_are_collapsed_so_other_events_stay_visible() -> None:
    """Thousands of `copy.made` events collapse into one line per node, even if the nodes alternate."""
    groups = merge_runs([make_event(1, message="first")])
    for number in range(2, 5000, 2):
        pair = [
            make_event(number + at, "copy.made", f"chunk {number + at} was copied to node{at}", on=f"node{at}")
            for at in (0, 1)
        ]
        groups = merge_runs(pair, groups)
    groups = merge_runs(
        [make_event(5002, message="last"), make_event(5003, "copy.made", "one more", on="node1")], groups
    )
    text = format_page(make_status(), [make_node(1)], groups, SMALLEST).plain
    assert "2,499 times on node0, latest: chunk 4998" in text
    assert "2,499 times on node1, latest: chunk 4999" in text
    assert "first" in text
    assert [line.rsplit(maxsplit=1)[-1] for line in text.splitlines()[-2:]] == ["last", "more"]
    assert len(groups) == 5


@pytest.mark.parametrize(
    ("other", "state", "code"),
    [
        ({}, "HEALTHY", Exit.OK),
        ({"chunks": pb.ChunkCounts(missing=1)}, "COPIES MISSING", Exit.MISSING),
        ({"chunks": pb.ChunkCounts(missing=1, lost=1)}, "DATA LOST", Exit.LOST),
        ({"can_write": False}, "NO WRITES", Exit.OK),
        ({"mode": "restored"}, "READ-ONLY", Exit.OK),
    ],
)
def test_banner_and_exit_code_reflect_worst_state(other: dict[str, object], state: str, code: int) -> None:
    response = make_status(**other)
    sight = HeaderData("127.0.0.1:50051", Link.LIVE, response, "11:59:58", "12:00:00")
    assert state in header.format_header(sight, 80).plain
    assert status_text.get_exit_code(response) == code


@pytest.mark.parametrize("width", [80, 140])
@pytest.mark.parametrize("link", Link)
def test_banner_fits_one_line_and_shows_whether_data_is_live(link: Link, width: int) -> None:
    sight = HeaderData("storage-gateway.example.org:50051", link, make_status(mode="restored"), "11:59:58", "12:00:00")
    banner = header.format_header(sight, width).plain
    assert len(banner) == width
    assert link.value[0] in banner
    assert banner.endswith("12:00:00 ")
    assert ("as of 11:59:58" in banner) == (link in {Link.LOST, Link.PAUSED})


def test_all_shortcuts_fit_smallest_terminal() -> None:
    for is_paused in (False, True):
        words = header.format_footer(80, is_paused).plain
        assert "…" not in words
        assert [word for word in words.split() if len(word) == 1] == list("sundpemr?q")
    assert "Resume" in header.format_footer(80, is_paused=True).plain


def test_footer_shows_help_and_exit_keys_at_every_width() -> None:
    for width in range(20, 140):
        for is_paused in (False, True):
            footer = header.format_footer(width, is_paused).plain
            assert len(footer) <= width
            assert footer.split()[-4:] == ["?", "Help", "q", "Exit"], width


def test_warnings_that_do_not_fit_are_counted() -> None:
    text = header.format_warnings([f"warning {number}" for number in range(5)], 80, 2)
    assert plain_lines(text) == ["! warning 0", "! warning 1  (3 more: press ?)"]


def test_node_notes_show_why_writes_are_rejected_and_drain_and_scrub_progress() -> None:
    offline = make_node(1, status="offline", offline_since="2026-11-23T11:55:00.000Z", reason="offline: no heartbeat")
    assert node_text.list_problems(offline, NOW) == ["offline for 5 min"]
    draining = make_node(
        2, status="draining", reason="it is drained", draining_since="2026-11-23T11:00:00Z", copies_left=7
    )
    draining.drain_seconds_left = -1
    assert node_text.list_problems(draining, NOW) == [
        "draining: 7 copies to move, estimating time left",
    ]
    draining.copies_stuck = 2
    assert "2 of which can't be moved (damaged" in node_text.describe_drain(draining)
    full = make_node(5, status="read-only", reason="its disk is full", scrub_progress=0.5)
    assert node_text.list_problems(full, NOW) == [
        "not accepting new chunks: its disk is full",
        "scrub: █████░░░░░ 50% done; never scrubbed",
    ]
    assert node_text.summarise_problem(full, NOW) == "its disk is full"
    assert node_text.summarise_problem(draining, NOW).startswith("7 copies")
    assert node_text.describe_drain(make_node(3)) == "empty and ready to remove"
    assert node_text.describe_scrub(make_node(4, scrub_progress=0.4, scrub_bad=2), NOW) == (
        "████░░░░░░ 40% done, 2 damaged; never scrubbed"
    )


def test_every_collapsible_event_type_exists() -> None:
    assert KINDS.keys() >= event_text.MERGEABLE_TYPES


@pytest.mark.parametrize(
    ("kind", "by", "weight"),
    [
        ("node.offline", "", EventSeverity.GRAVE),
        ("refused.admin_key_wrong", "", EventSeverity.GRAVE),
        ("quota.changed", "operator night shift", EventSeverity.ACTION),
        ("node.returned", "", EventSeverity.GOOD),
        ("file.uploaded", "alice@example.org", EventSeverity.PLAIN),
    ],
)
def test_event_severity_is_marked_by_symbol_as_well_as_colour(kind: str, by: str, weight: EventSeverity) -> None:
    system_event = make_event(1, kind, "what happened", by)
    assert event_text.get_severity(system_event) == weight
    assert f" {weight.value} {kind} " in event_text.format_line(system_event)
    assert not by or f"(by {by.removeprefix('operator ')})" in event_text.format_line(system_event)


def test_escape_sequences_in_untrusted_text_do_not_reach_terminal() -> None:
    assert "\x1b" not in event_text.format_line(make_event(1, message="\x1b[2Jgone", by="\x1bmallory"))
    assert (
        "\x1b"
        not in format_page(
            make_status(), [make_node(1, zone="\x1b[2J")], merge_runs([make_event(1, "\x1b", "\x1b")]), SMALLEST
        ).plain
    )
