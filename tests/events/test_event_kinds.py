"""Test that the table of event kinds lists exactly the kinds that the code records."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

import cloudgrpc
from cloudgrpc.core.event_kinds import KINDS, REFUSAL, Event, is_recorded, kinds_of
from cloudgrpc.errors import AdminKeyWrong, AdminRoleTooLow, InvalidField, Missing, NotSignedIn, QuotaExceeded

pytestmark = pytest.mark.quick

PACKAGE = Path(cloudgrpc.__file__).parent
SOURCE = "".join(path.read_text() for folder in ("meta", "actions") for path in (PACKAGE / folder).rglob("*.py"))


def test_every_event_of_the_catalogue_is_recorded_somewhere() -> None:
    used = set(re.findall(r"kinds\.(\w+)", SOURCE))
    assert {entry.__name__ for entry in Event.entries().values()} - used == {"Refused"}


def test_refusals_are_recorded_of_who_may_not_and_of_who_does_too_much() -> None:
    assert all(is_recorded(kind) for kind in (NotSignedIn, AdminKeyWrong(), AdminRoleTooLow))
    assert not is_recorded(QuotaExceeded), "a full drive is nobody's attack"
    assert not is_recorded(Missing)
    assert {f"{REFUSAL}{AdminKeyWrong.code}", f"{REFUSAL}{AdminRoleTooLow.code}"} <= KINDS.keys()


def test_a_type_is_a_kind_or_with_a_dot_at_its_end_the_beginning_of_some() -> None:
    assert kinds_of(["node.joined"]) == {"node.joined"}
    assert kinds_of(["node.", "code.made"]) == {"code.made", *(kind for kind in KINDS if kind.startswith("node."))}
    assert f"{REFUSAL}{AdminKeyWrong.code}" in kinds_of(["refused."])
    assert kinds_of([]) == set()


@pytest.mark.parametrize(
    "told", ["", ".", "node", "node.join", "nodes.", "node.joined.", "NODE.", "node.joined\0", "*"]
)
def test_a_type_that_means_nothing_is_refused(told: str) -> None:
    with pytest.raises(InvalidField, match="types"):
        kinds_of(["node.", told])


def test_so_many_types_are_no_filter() -> None:
    assert kinds_of(["node.joined"] * 100) == {"node.joined"}
    with pytest.raises(InvalidField, match="100"):
        kinds_of(["node.joined"] * 101)
