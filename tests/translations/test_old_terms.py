"""The translation check rejects old terms in messages, but not in released names."""

from __future__ import annotations

import pytest

import old_terms
from messages import CUSTOMERS, MessageOccurrence

pytestmark = pytest.mark.quick


def faults(english, plural=""):
    return list(old_terms.find_faults([MessageOccurrence(english, "a.py", CUSTOMERS, plural=plural)]))


@pytest.mark.parametrize(
    ("english", "term"),
    [
        ("Ask the operator.", "operator"),
        ("Operators’ console", "Operators"),
        ("Upkeep", "Upkeep"),
        ("Delete equal copies", "equal copies"),
        ("We sent you a mail.", "a mail"),
        ("Your e-mail address", "e-mail"),
        ("Failed.[{has_no_shop:if} The operator can raise the quota.]", "operator"),
        ("Run cloudgrpc setup or ask somebody.", "somebody"),
        ("Open <link>older versions</link>.", "older versions"),
    ],
)
def test_old_term_is_reported(english, term):
    (fault,) = faults(english)
    assert fault.startswith("a.py: ")
    assert f'instead of "{term}"' in fault


def test_old_term_in_a_plural_is_reported():
    assert faults("One duplicate", plural="{n} equal copies")


@pytest.mark.parametrize(
    "english",
    [
        "This is an {operator} number.",
        "Check [upkeep] backup_s and [node] upkeep_hours.",
        "Set CLOUDGRPC_UPKEEP_GRACE_S, or pass --operator.",
        "The record has no operator_reference.",
        "Run: cloudgrpc admin upkeep",
        "Type `upkeep`, or open /admin/upkeep.",
        "Add a mail server to send emails to a mailbox.",
        "Files inside files",
    ],
)
def test_released_names_and_standard_terms_are_accepted(english):
    assert not faults(english)
