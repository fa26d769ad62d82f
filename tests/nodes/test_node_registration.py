"""Test validation of the details that a node reports when it registers."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.nodes.node_registration import NODE_ID, has_valid_ids, validate_registration
from cloudgrpc.errors import InvalidField

pytestmark = pytest.mark.quick

VALID_FIELDS: dict[str, Any] = {
    "node_id": "node1",
    "instance_id": "0123456789abcdef" * 2,
    "host": "127.0.0.1",
    "port": 9001,
    "capacity_bytes": 2 << 30,
    "used_bytes": 0,
    "chunk_count": 0,
    "cpu_cores": 4,
}
INVALID_VALUES = [
    *[("node_id", bad) for bad in ["", "-a", "Node1", "a_b", "a/b", "..", "a\n", "a\0", "é", "x" * 64]],
    *[("instance_id", bad) for bad in ["", "0" * 31, "0" * 33, "G" * 32, "A" * 32, "0" * 31 + "\n", "0" * 31 + "\0"]],
    *[("host", bad) for bad in ["", "a b", "a/b", "a\n", "x" * 256, "http://a", "user@a"]],
    *[("port", bad) for bad in [-1, 0, 65536]],
    *[("storage_capacity", bad) for bad in [0, -1]],
    *[("zone", bad) for bad in ["-a", ".a", "a b", "a/b", "a:b", "a\n", "é", "x" * 64]],
    *[("metrics_address", bad) for bad in ["a", "a:", ":1", "a b:1", "http://a:1", "a:1\n", "a:123456"]],
    ("storage_used", -1),
    ("chunk_count", -1),
]
WIRE_TO_FIELD = {"storage_capacity": "capacity_bytes", "storage_used": "used_bytes"}


def test_valid_registration_is_accepted_unchanged() -> None:
    validated = validate_registration(**VALID_FIELDS)
    assert {name: getattr(validated, name) for name in VALID_FIELDS} == VALID_FIELDS


@pytest.mark.parametrize(("field", "value"), INVALID_VALUES)
def test_validation_error_uses_wire_field_name(field: str, value: object) -> None:
    with pytest.raises(InvalidField, match=rf"^{field}: "):
        validate_registration(**VALID_FIELDS | {WIRE_TO_FIELD.get(field, field): value})


@pytest.mark.parametrize(("field", "value"), [one for one in INVALID_VALUES if one[0] in {"node_id", "instance_id"}])
def test_could_be_a_node_rejects_invalid_ids(field: str, value: str) -> None:
    ids = {name: VALID_FIELDS[name] for name in ("node_id", "instance_id")}
    assert has_valid_ids(**ids)
    assert not has_valid_ids(**ids | {field: value})


@pytest.mark.parametrize("host", ["localhost", "node-1.example.org", "10.0.0.7", "::1", "[2001:db8::1]"])
def test_host_accepts_hostname_ipv4_and_ipv6(host: str) -> None:
    assert validate_registration(**VALID_FIELDS | {"host": host}).host == host


def test_zone_and_metrics_address_are_optional_and_kept_unchanged() -> None:
    assert (validate_registration(**VALID_FIELDS).zone, validate_registration(**VALID_FIELDS).metrics_address) == (
        "",
        "",
    )
    fields = {"zone": "Room-1.b_2", "metrics_address": "[::1]:9101"}
    validated = validate_registration(**VALID_FIELDS | fields)
    assert {name: getattr(validated, name) for name in fields} == fields


@given(st.text(max_size=500))
def test_read_only_reason_is_truncated_to_one_printable_line(told: str) -> None:
    validated = validate_registration(**VALID_FIELDS | {"is_read_only": True, "read_only_reason": told})
    assert validated.read_only_reason.isprintable()
    assert len(validated.read_only_reason) == min(len(told), 300)
    if told.isprintable():
        assert told.startswith(validated.read_only_reason)
    assert validate_registration(**VALID_FIELDS | {"read_only_reason": told}).read_only_reason == ""


@given(st.text())
def test_valid_node_id_is_safe_in_paths(text: str) -> None:
    if NODE_ID.match(text):
        assert text.isascii()
        assert not set(text) - set("abcdefghijklmnopqrstuvwxyz0123456789-")
        assert 1 <= len(text) <= 63


@pytest.mark.parametrize("cores", [-1, 0, 1, 64])
def test_cpu_cores_is_at_least_one(cores: int) -> None:
    assert validate_registration(**VALID_FIELDS | {"cpu_cores": cores}).cpu_cores == max(1, cores)
