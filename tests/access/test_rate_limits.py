"""Test rate limits, and which host a client's requests are counted against."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.accounts.rate_limit import RateLimit, ceil_seconds, per_hour, try_acquire
from cloudgrpc.core.nodes.peers import PeerInfo, TrustedProxies, identify_visitor

pytestmark = pytest.mark.quick


def allowed_times(rule: RateLimit, timestamps: list[int]) -> list[int]:
    """Make a request at each timestamp, and return the timestamps at which the rule allowed it."""
    due_at, allowed = 0, []
    for timestamp in timestamps:
        due_at, wait = try_acquire(rule, due_at, timestamp)
        if not wait:
            allowed.append(timestamp)
    return allowed


def test_rate_limit_allows_burst_then_one_request_per_interval() -> None:
    rule = RateLimit("", 10, 3)
    assert allowed_times(rule, [100] * 5 + [109, 110, 110, 119, 120]) == [100, 100, 100, 110, 120]


def test_retry_is_allowed_after_reported_wait_but_not_earlier() -> None:
    rule = RateLimit("", 7, 2)
    due_at, _ = try_acquire(rule, 0, 50)
    due_at, _ = try_acquire(rule, due_at, 50)
    _, wait = try_acquire(rule, due_at, 51)
    assert try_acquire(rule, due_at, 51 + wait - 1)[1] > 0
    assert try_acquire(rule, due_at, 51 + wait)[1] == 0


@given(
    every=st.integers(1, 100),
    at_once=st.integers(1, 20),
    gaps=st.lists(st.integers(0, 150), max_size=200),
    window=st.integers(0, 2_000),
)
def test_rate_limit_is_never_exceeded_in_any_window(every: int, at_once: int, gaps: list[int], window: int) -> None:
    timestamps, timestamp = [], 10**9
    for gap in gaps:
        timestamp += gap
        timestamps.append(timestamp)
    allowed = allowed_times(RateLimit("", every, at_once), timestamps)
    for start in allowed:
        assert sum(start <= at <= start + window for at in allowed) <= at_once + window // every


def test_hourly_limit_can_be_used_in_one_burst() -> None:
    assert len(allowed_times(per_hour("", 10), [10**12] * 30)) == 10
    assert len(allowed_times(per_hour("", 10), [10**12 + n * 1_000_000 for n in range(7200)])) in {29, 30}


@pytest.mark.parametrize(("wait", "seconds"), [(0, 0), (1, 1), (1_000_000, 1), (1_000_001, 2)])
def test_seconds_are_rounded_up(wait: int, seconds: int) -> None:
    assert ceil_seconds(wait) == seconds


@pytest.mark.parametrize(
    ("peer", "host"),
    [
        ("ipv4:192.0.2.1:4000", "192.0.2.1"),
        ("ipv6:%5B::1%5D:4000", "::1"),
        ("ipv6:[2001:db8:1:2:3:4:5:6]:4000", "2001:db8:1:2::/64"),
        ("unix:/run/socket", "/run/socket"),
        ("", ""),
    ],
)
def test_host_is_ip_address_or_ipv6_network(peer: str, host: str) -> None:
    assert identify_visitor(peer) == PeerInfo(peer, host, "")
    assert identify_visitor(peer, "203.0.113.9") == PeerInfo("", host, "")


@pytest.mark.parametrize(
    ("forwarded", "host"), [("", ""), ("203.0.113.9", "203.0.113.9"), ("10.0.0.1, 203.0.113.9", "203.0.113.9")]
)
def test_behind_proxy_forwarded_address_is_used_and_peer_is_ignored(forwarded: str, host: str) -> None:
    assert identify_visitor("ipv4:127.0.0.1:1", forwarded, "", TrustedProxies(trusts_any_sender=True)) == PeerInfo(
        "", host, ""
    )


@pytest.mark.parametrize(
    ("peer", "forwarded", "host"),
    [
        ("ipv4:172.18.0.2:1", "203.0.113.9", "203.0.113.9"),
        ("ipv6:[::ffff:172.18.0.2]:1", "203.0.113.9", "203.0.113.9"),
        ("ipv6:%5B::1%5D:1", "203.0.113.9", "203.0.113.9"),
        ("ipv4:172.18.0.2:1", "198.51.100.1, 203.0.113.9, 172.18.0.3", "203.0.113.9"),
        ("ipv4:172.18.0.2:1", "172.18.0.4, 172.18.0.3", "172.18.0.4"),
        ("ipv4:172.18.0.2:1", "", "172.18.0.2"),
        ("ipv4:172.19.0.2:1", "203.0.113.9", "172.19.0.2"),
        ("ipv4:127.0.0.1:1", "203.0.113.9, 172.18.0.3", "127.0.0.1"),
    ],
)
@pytest.mark.parametrize("behind_proxy", [False, True])
def test_forwarded_address_is_used_only_from_listed_proxies(
    peer: str, forwarded: str, host: str, behind_proxy: bool
) -> None:
    proxies = TrustedProxies.from_settings(["172.18.0.0/16", "::1"], behind_proxy=behind_proxy)
    assert identify_visitor(peer, forwarded, "", proxies).host == host


@pytest.mark.parametrize(
    ("forwarded", "host"),
    [
        ("203.0.113.10:50001", "203.0.113.10"),
        ("[::ffff:203.0.113.10]:50001", "203.0.113.10"),
        ("::ffff:203.0.113.10:50001", "203.0.113.10"),
        ("[2001:db8:1:2::7]:50001", "2001:db8:1:2::/64"),
        ("[2001:db8:1:2::7]", "2001:db8:1:2::/64"),
        ("2001:db8:1:2::7", "2001:db8:1:2::/64"),
        ("2001:db8:1:2::%zone1", "2001:db8:1:2::/64"),
        ("::1%zone1", "::1"),
        *((text, "unknown") for text in ("_hidden7", "pc.example.org:1", "203.0.113.10:x", "203.0.113.010", "[", ",")),
        ("203.0.113.10, ", "unknown"),
        ("203.0.113.10, junk", "unknown"),
    ],
)
@pytest.mark.parametrize("networks", [[], ["172.18.0.0/16"]])
def test_forwarded_port_is_ignored_and_unparsable_addresses_share_one_limit(
    forwarded: str, host: str, networks: list[str]
) -> None:
    proxies = TrustedProxies.from_settings(networks, behind_proxy=True)
    assert identify_visitor("ipv4:172.18.0.2:1", forwarded, "", proxies) == PeerInfo("", host, "")


def test_listed_proxy_is_recognised_with_its_port() -> None:
    proxies = TrustedProxies.from_settings(["172.18.0.0/16"], behind_proxy=False)
    assert identify_visitor("ipv4:172.18.0.2:1", "203.0.113.9:7, 172.18.0.3:8", "", proxies).host == "203.0.113.9"


def test_client_name_is_truncated_and_stripped_of_control_characters() -> None:
    assert identify_visitor("", "", "a\nb\x1b" + "c" * 200).client == "ab" + "c" * 96


def test_ipv4_clients_on_ipv6_socket_do_not_share_one_limit() -> None:
    assert identify_visitor("", "::ffff:203.0.113.9", "", TrustedProxies(trusts_any_sender=True)).host == "203.0.113.9"
