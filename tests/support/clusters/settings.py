"""The settings that differ between test clusters and production, each with its reason.

A topic's scenario test only applies `unavoidable_changes`. Other clusters also get `QUICK`, `UNLIMITED` and `TRUSTING`,
which can hide bugs. So any guarantee that depends on one of these settings needs a test with `production=True`.
"""

from __future__ import annotations

from typing import Any

from support.processes.program import free_port


def unavoidable_changes() -> dict[str, object]:
    """Return the only settings that differ between a scenario test's cluster and production."""
    return {
        # Several gateways run on this machine concurrently, so each needs its own port.
        "web_port": free_port(),
        # By default a node offers no more than its disk's free space, so test results would depend on the machine.
        "node_disk_grows": True,
    }


QUICK: dict[str, object] = {
    # Short intervals, so that tests on the real clock don't wait for minutes or hours. `offline_after_s` and
    # `node_timeout_s` keep their defaults, because a busy machine can stall a node for seconds.
    "cluster_heartbeat_s": 0.3,
    "upkeep_round_s": 0.6,
    "upkeep_repair_delay_s": 1,
    "upkeep_repair_mib_s": 10_000,
    "upkeep_inventory_s": 1,
    # Some tests give a node a disk of a few megabytes.
    "node_disk_reserve_mb": 1,
    # Disable the cache, so that every read sees what the test has done to the nodes.
    "cache_size_mb": 0,
    # Disable reduced-size video copies, so that the player doesn't switch source during a test.
    "previews_video_copy_mb": 0,
    # Disable content search, so that its reads don't find or count among a test's deliberate damage and traffic.
    "search_contents": False,
    # With such frequent maintenance runs, change log chunks would get mixed up with the chunks that a test counts,
    # corrupts or triggers a crash on.
    "upkeep_backup_s": 0,
    # The logs are appended to the report of a failed test.
    "logging_level": "debug",
}

# All tests use the same IP address and sign in often, so they would exceed the usual rate limits.
UNLIMITED = {
    "limits_resend_s": 1e-6,
    **dict.fromkeys(["limits_codes_per_hour", "limits_peer_codes_per_hour"], 1_000_000),
    **dict.fromkeys(["limits_tries_per_hour", "limits_peer_tries_per_hour"], 1_000_000),
    "limits_codes_per_day": 1_000_000,
    "limits_payments_per_hour": 1_000_000,
}

TRUSTING = {
    # Let nodes offer more space than the test disk has.
    "node_disk_grows": True,
    # Storage proofs read back random chunks, so they could find a test's deliberate damage before the code under test
    # does.
    "cluster_proof_s": 0,
}

# Test users sign up by themselves with printed codes, even if the gateway is reachable. A value that the test chose
# stays, and `LocalCluster(admits_strangers=False)` keeps the program's defaults.
ADMITTING = {("mail", "print_codes"): "true", ("site", "join"): "open"}

# A test can pass one of the following presets to override `QUICK`.

# Enable the gateway's cache, even on a small disk.
CACHED: dict[str, Any] = {"cache_size_mb": 256, "cache_disk_reserve_mb": 16}

# The gateway keeps backups and the change log on its nodes, as in production.
LOGGED: dict[str, Any] = {"upkeep_backup_s": 3600}

# For long-lived clusters whose tests rarely wait for maintenance.
UNHURRIED: dict[str, Any] = {"cluster_heartbeat_s": 0.8, "upkeep_round_s": 1, "upkeep_inventory_s": 5}

# For tests that don't need maintenance, or that trigger it themselves. With the `QUICK` intervals, an idle gateway uses
# a tenth of a CPU core.
IDLE: dict[str, Any] = {
    **LOGGED,
    "upkeep_round_s": 3600,
    "upkeep_inventory_s": 36000,
    "cluster_heartbeat_s": 5,
    "cluster_offline_after_s": 3600,
    # A busy machine can stall a node for seconds.
    "cluster_node_timeout_s": 20,
}
