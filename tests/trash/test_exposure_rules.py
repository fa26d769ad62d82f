"""Test the rule for what going back may show, case by case."""

import pytest

from cloudgrpc.core.files.exposure import NEVER, Audiences, Consent, Exposure, Place, find_renamed_at

pytestmark = pytest.mark.quick

LINKED_AT, ARRIVED_AT = 10, 20


def make_exposure(place):
    """A team whose folder has a linked subfolder. "moved" arrived in both later. The file is at `place`."""
    folders = {"team": "root", "managers": "root", "linked": "team", "moved": "linked", "hr": "managers"}
    places = {"root": Place(None), "file": place} | {name: Place(parent) for name, parent in folders.items()}
    arrivals = {("moved", "team"): ARRIVED_AT, ("moved", "linked"): ARRIVED_AT}
    return Exposure(Audiences({"linked": LINKED_AT}, "team", {"hr": LINKED_AT}), places, arrivals)


@pytest.mark.parametrize(
    ("place", "folder_id", "replaced_at", "needed"),
    [
        (Place("team"), None, 1, Consent.NONE),
        (Place("linked"), None, LINKED_AT, Consent.NONE),
        (Place("linked"), None, LINKED_AT - 1, Consent.REWIND),
        (Place("moved"), None, ARRIVED_AT, Consent.NONE),
        (Place("moved"), None, ARRIVED_AT - 1, Consent.FULL),
        (Place("linked"), "managers", 1, Consent.NONE),
        (Place("team"), "linked", NEVER, Consent.REWIND),
        (Place("managers"), "team", NEVER, Consent.FULL),
        (Place("managers"), "hr", NEVER, Consent.REWIND),
        (Place("linked", LINKED_AT), "linked", NEVER, Consent.NONE),
        (Place("linked", LINKED_AT - 1), "linked", NEVER, Consent.REWIND),
        (Place("moved", ARRIVED_AT - 1), "team", NEVER, Consent.FULL),
        (Place("purged", ARRIVED_AT), "team", NEVER, Consent.FULL),
    ],
)
def test_consent_needed_to_go_back(place, folder_id, replaced_at, needed):
    exposure = make_exposure(place)
    allowed = [consent for consent in Consent if not exposure.would_reveal("file", folder_id, consent, replaced_at)]
    assert allowed == [consent for consent in Consent if consent.value >= needed.value]


def test_entrys_own_link_checks_its_version_but_not_its_deletion():
    exposure = Exposure(Audiences({"file": LINKED_AT}), {"root": Place(None), "file": Place("root", 1)}, {})
    assert not exposure.would_reveal("file", "root", Consent.NONE)
    assert exposure.would_reveal("file", "root", Consent.NONE, replaced_at=1)


@pytest.mark.parametrize(
    ("folder_id", "arrivals"),
    [("linked", {}), ("team", {"linked": 30}), ("moved", {"team": ARRIVED_AT, "linked": ARRIVED_AT})],
)
def test_move_inside_a_top_keeps_the_arrival_of_the_folder_it_leaves(folder_id, arrivals):
    assert make_exposure(Place(folder_id)).move("file", "linked", ["team", "linked"], 30) == arrivals


@pytest.mark.parametrize(
    ("name", "renamed_at"), [("now", NEVER), ("now (2)", NEVER), ("old", 8), ("old (2)", 8), ("unknown", 0)]
)
def test_returning_name_is_dated_by_its_last_use_with_or_without_a_number(name, renamed_at):
    assert find_renamed_at(name, "now", [("old", 5), ("other", 7), ("old", 9)]) == renamed_at
