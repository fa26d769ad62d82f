"""Check what a storage node reports about itself."""

from __future__ import annotations

import re
from dataclasses import dataclass

from cloudgrpc.errors import InvalidField

NODE_ID = re.compile(r"[a-z0-9][a-z0-9-]{0,62}\Z")
INSTANCE_ID = re.compile(r"[0-9a-f]{32}\Z")

# A node's capacity is limited, so that the sum over all nodes fits into a database column.
MAX_BYTES = 1 << 50

ZONE = re.compile(r"([A-Za-z0-9][A-Za-z0-9._-]{0,62})?\Z")
ZONE_RULE = "must be 1 to 63 letters, digits, dots, underscores or hyphens, and start with a letter or digit"
ADDRESS = re.compile(r"([A-Za-z0-9.:\[\]-]{1,255}:[0-9]{1,5})?\Z")

# A node's reason for being read-only may have this many characters. Tables show it in one line.
MAX_REASON_LENGTH = 300

HOST = re.compile(r"[A-Za-z0-9.:\[\]-]{1,255}\Z")
# The ways to a node: the gateway connects to its address, or uses connections that the node has opened.
INBOUND = "inbound"
TUNNEL = "tunnel"


@dataclass(frozen=True)
class NodeRegistration:
    """The facts that a node reports when it registers.

    `instance_id` identifies its data folder. `metrics_address` is the HOST:PORT of its metrics page, "" without one.
    """

    node_id: str
    instance_id: str
    host: str
    port: int
    capacity_bytes: int
    used_bytes: int
    chunk_count: int
    cpu_cores: int
    is_read_only: bool = False
    read_only_reason: str = ""
    zone: str = ""
    metrics_address: str = ""
    machine: str = ""
    # The node does not report this. The gateway finds it out.
    way: str = INBOUND


def check_introduction(
    *,
    node_id: str,
    instance_id: str,
    host: str,
    port: int,
    capacity_bytes: int,
    used_bytes: int,
    chunk_count: int,
    cpu_cores: int,
    is_read_only: bool = False,
    read_only_reason: str = "",
    zone: str = "",
    metrics_address: str = "",
    machine: str = "",
) -> NodeRegistration:
    """Return what a registering node reports about itself, if all fields are valid. Raises: InvalidField.

    `instance_id` identifies the node's data folder. `zone` names the nodes that can fail together, and `machine` is
    equal for the nodes of one computer. `reason_line` cuts the free texts to one printable line instead of refusing
    them. Errors name the fields as the protocol does.
    """
    rules = [
        (
            NODE_ID.match(node_id),
            "node_id",
            "must be 1 to 63 lowercase letters, digits or hyphens, and can't start with a hyphen",
        ),
        (INSTANCE_ID.match(instance_id), "instance_id", "must be 32 hexadecimal digits"),
        (HOST.match(host), "host", "must be a hostname or an IP address"),
        (1 <= port <= 65535, "port", "must be between 1 and 65535"),
        (0 < capacity_bytes <= MAX_BYTES, "storage_capacity", "must be greater than 0 and at most 1 PiB"),
        (0 <= used_bytes <= MAX_BYTES, "storage_used", "must be between 0 and 1 PiB"),
        (chunk_count >= 0, "chunk_count", "must not be negative"),
        (ZONE.match(zone), "zone", f"{ZONE_RULE}, or be empty"),
        (ADDRESS.match(metrics_address), "metrics_address", "must be in the format HOST:PORT"),
    ]
    for holds, field, reason in rules:
        if not holds:
            raise InvalidField(field=field, reason=reason)
    return NodeRegistration(
        node_id=node_id,
        instance_id=instance_id,
        host=host,
        port=port,
        capacity_bytes=capacity_bytes,
        used_bytes=used_bytes,
        chunk_count=chunk_count,
        cpu_cores=max(1, cpu_cores),
        is_read_only=is_read_only,
        read_only_reason=reason_line(read_only_reason) if is_read_only else "",
        zone=zone,
        metrics_address=metrics_address,
        machine=reason_line(machine),
    )


def check_limit(limit_bytes: int) -> None:
    """Check an operator's limit for a node's capacity. Raises: InvalidField."""
    if not 0 <= limit_bytes <= MAX_BYTES:
        raise InvalidField(field="limit_bytes", reason="must be between 0 and 1 PiB")


def reason_line(text: str) -> str:
    """Return a node's text as one line that is safe for terminals and for PostgreSQL, which refuses NUL."""
    return "".join(letter if letter.isprintable() else "?" for letter in text[:MAX_REASON_LENGTH])


def could_be_a_node(node_id: str, instance_id: str) -> bool:
    """Return whether both IDs are well formed, as those of all registered nodes are.

    Check this before looking for the node in the database, because PostgreSQL refuses texts with NUL.
    """
    return bool(NODE_ID.match(node_id) and INSTANCE_ID.match(instance_id))
