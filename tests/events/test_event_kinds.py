"""Test that the table of event kinds lists exactly the kinds that the code records."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import cloudgrpc
from cloudgrpc.core.event_kinds import KINDS, REJECTION_PREFIX, ClusterEvent, expand_type_filter, is_recorded
from cloudgrpc.errors import AdminKeyWrong, AdminRoleTooLow, InvalidField, Missing, NotSignedIn, QuotaExceeded

pytestmark = pytest.mark.quick

GATEWAY = Path(cloudgrpc.__file__).parent / "gateway"
SOURCE = "".join(path.read_text() for folder in ("meta", "actions") for path in (GATEWAY / folder).rglob("*.py"))


def test_every_catalogue_event_is_recorded_somewhere() -> None:
    used = set(re.findall(r"kinds\.(\w+)", SOURCE))
    assert {entry.__name__ for entry in ClusterEvent.entries().values()} - used == {"RequestRejected"}


def test_auth_rejections_are_recorded_but_quota_and_not_found_errors_are_not() -> None:
    assert all(is_recorded(kind) for kind in (NotSignedIn, AdminKeyWrong(), AdminRoleTooLow))
    assert not is_recorded(QuotaExceeded), "a full drive is nobody's attack"
    assert not is_recorded(Missing)
    assert {f"{REJECTION_PREFIX}{AdminKeyWrong.code}", f"{REJECTION_PREFIX}{AdminRoleTooLow.code}"} <= KINDS.keys()


def test_type_filter_matches_exact_kind_or_prefix_ending_in_dot() -> None:
    assert expand_type_filter(["node.joined"]) == {"node.joined"}
    assert expand_type_filter(["node.", "code.made"]) == {
        "code.made",
        *(kind for kind in KINDS if kind.startswith("node.")),
    }
    assert f"{REJECTION_PREFIX}{AdminKeyWrong.code}" in expand_type_filter(["refused."])
    assert expand_type_filter([]) == set()


@pytest.mark.parametrize(
    "told", ["", ".", "node", "node.join", "nodes.", "node.joined.", "NODE.", "node.joined\0", "*"]
)
def test_type_filter_rejects_unknown_type(told: str) -> None:
    with pytest.raises(InvalidField, match="types"):
        expand_type_filter(["node.", told])


def test_type_filter_rejects_more_than_100_types() -> None:
    assert expand_type_filter(["node.joined"] * 100) == {"node.joined"}
    with pytest.raises(InvalidField, match="100"):
        expand_type_filter(["node.joined"] * 101)
