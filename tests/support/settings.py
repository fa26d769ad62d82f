"""The settings in which test clusters differ from production, each with its reason.

A topic's story changes only `unavoidable_changes`. Other clusters also get QUICK, UNLIMITED and TRUSTING, which can
hide faults. So a promise that depends on one of these settings needs a test with `production=True`.
"""

from __future__ import annotations

from typing import Any

from support.program import free_port


def unavoidable_changes() -> dict[str, object]:
    """Return the only settings in which the cluster of a story differs from production."""
    return {
        # Several gateways run on this machine at once, so each needs a port of its own.
        "web_port": free_port(),
        # By default a node offers at most what is free on its disk, so a test's result would depend on the machine.
        "node_disk_grows": True,
    }


QUICK: dict[str, object] = {
    # These intervals are short, so that a test on the real clock does not wait for minutes or hours.
    # `offline_after_s` and `node_timeout_s` keep their defaults, because a busy machine can stall a node for seconds.
    "cluster_heartbeat_s": 0.3,
    "upkeep_round_s": 0.6,
    "upkeep_repair_delay_s": 1,
    "upkeep_repair_mib_s": 10_000,
    "upkeep_inventory_s": 1,
    # Some tests give a node a disk of a few megabytes.
    "node_disk_reserve_mb": 1,
    # Without a cache, every read meets what a test has done to the nodes.
    "cache_size_mb": 0,
    # Without small copies of videos, no player changes its source during a test.
    "previews_video_copy_mb": 0,
    # With these short rounds, the change log would mix with the chunks that a test counts, damages or crashes at.
    "upkeep_backup_s": 0,
    # The report of a failed test ends with the logs.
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
    # Nodes may offer more than the tests' disk holds.
    "node_disk_grows": True,
    # Proofs read chunks back by chance, which would find a test's damage before the code that it tests.
    "cluster_proof_s": 0,
}

# A test passes one of the following sets to override QUICK.

# The gateway has its cache, also on a small disk.
CACHED: dict[str, Any] = {"cache_size_mb": 256, "cache_disk_reserve_mb": 16}

# The gateway keeps backups and the change log on its nodes, as in production.
LOGGED: dict[str, Any] = {"upkeep_backup_s": 3600}

# These suit clusters that live long, and whose tests seldom wait for maintenance.
UNHURRIED: dict[str, Any] = {"cluster_heartbeat_s": 0.8, "upkeep_round_s": 1, "upkeep_inventory_s": 5}

# These suit tests that need no maintenance, or that run its rounds themselves. With the intervals of QUICK, an idle
# gateway uses a tenth of a CPU core.
CALM: dict[str, Any] = {
    **LOGGED,
    "upkeep_round_s": 3600,
    "upkeep_inventory_s": 36000,
    "cluster_heartbeat_s": 5,
    "cluster_offline_after_s": 3600,
    # A busy machine may not run a node for seconds.
    "cluster_node_timeout_s": 20,
}
