"""Validate the details that a storage node reports about itself."""

from __future__ import annotations

import re
from dataclasses import dataclass

from cloudgrpc.errors import InvalidField

NODE_ID = re.compile(r"[a-z0-9][a-z0-9-]{0,62}\Z")
INSTANCE_ID = re.compile(r"[0-9a-f]{32}\Z")

# Node capacity is capped so that the total across all nodes fits in a database column.
MAX_BYTES = 1 << 50

ZONE = re.compile(r"([A-Za-z0-9][A-Za-z0-9._-]{0,62})?\Z")
ZONE_RULE = "must be 1 to 63 letters, digits, dots, underscores or hyphens, and start with a letter or digit"
ADDRESS = re.compile(r"([A-Za-z0-9.:\[\]-]{1,255}:[0-9]{1,5})?\Z")

# The maximum length of a node's reason for being read-only, which tables display on one line.
MAX_REASON_LENGTH = 300

HOST = re.compile(r"[A-Za-z0-9.:\[\]-]{1,255}\Z")
# Ways to reach a node: the gateway either connects to its address or uses connections that the node opened.
INBOUND = "inbound"
TUNNEL = "tunnel"


@dataclass(frozen=True)
class NodeRegistration:
    """The details that a node reports when it registers.

    `instance_id` identifies its data folder. `metrics_address` is the HOST:PORT of its metrics page, or "" if it has
    none.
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
    # Detected by the gateway, not reported by the node.
    way: str = INBOUND
    # A random number in hexadecimal, which changes whenever the node starts.
    process_id: str = ""
    # The capacity that the node was started with, or 0 if it didn't say.
    given_bytes: int = 0


def validate_registration(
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
    process_id: int = 0,
    given_bytes: int = 0,
) -> NodeRegistration:
    """Validate a registering node's details and return them. Raises: InvalidField.

    `instance_id` identifies the node's data folder. `zone` names a group of nodes that can fail together, and `machine`
    is the same for all nodes on one computer. Free-text fields are never rejected; `sanitise_line` reduces them to one
    printable line. Errors use the protocol's field names.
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
    for is_valid, field, reason in rules:
        if not is_valid:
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
        read_only_reason=sanitise_line(read_only_reason) if is_read_only else "",
        zone=zone,
        metrics_address=metrics_address,
        machine=sanitise_line(machine),
        given_bytes=min(max(0, given_bytes), MAX_BYTES),
        process_id=format_process_id(process_id),
    )


def format_process_id(process_id: int) -> str:
    return f"{process_id:x}"


def check_capacity_limit(limit_bytes: int) -> None:
    """Validate a node capacity limit set by an admin. Raises: InvalidField."""
    if not 0 <= limit_bytes <= MAX_BYTES:
        raise InvalidField(field="limit_bytes", reason="must be between 0 and 1 PiB")


def sanitise_line(text: str) -> str:
    """Reduce text from a node to one line that is safe for terminals and PostgreSQL (which rejects NUL)."""
    return "".join(char if char.isprintable() else "?" for char in text[:MAX_REASON_LENGTH])


def has_valid_ids(node_id: str, instance_id: str) -> bool:
    """Return whether both IDs are well formed, which is true for every registered node.

    Call this before looking up the node in the database, because PostgreSQL rejects strings that contain NUL.
    """
    return bool(NODE_ID.match(node_id) and INSTANCE_ID.match(instance_id))
