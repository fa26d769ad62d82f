"""Decide which tests a run includes, from their marks. `scripts/test.py` and `conftest.py` share these tiers.

Each test belongs to exactly one level, the first run that includes it. A tier is a set of levels.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto


class Level(Enum):
    QUICK = auto()
    STORY = auto()
    FULL = auto()
    SLOW = auto()
    EXECUTABLE = auto()
    RELEASE = auto()
    SOAK = auto()


@dataclass(frozen=True)
class Tier:
    levels: set[Level]
    description: str


DEFAULT = {Level.QUICK, Level.STORY}
FULL = {*DEFAULT, Level.FULL}
LONG = {Level.RELEASE, Level.SOAK}
# Tests that a developer selects by a path or a word run even if they are slow.
SELECTED_BY_WORD = {*FULL, Level.SLOW, Level.RELEASE}
SELECTED_BY_PATH = {*SELECTED_BY_WORD, Level.EXECUTABLE}

TIERS = {
    "quick": Tier({Level.QUICK}, "the checks, and the tests that need no cluster and no PostgreSQL"),
    "full": Tier(FULL, "the checks, every topic on both databases, a story in the browser, and a crash of each kind"),
    "rest": Tier(
        {Level.FULL, Level.SLOW, Level.EXECUTABLE},
        "what CI runs after the default: the rest of --full, the slow tests, and those of the executable",
    ),
    "release": Tier(
        SELECTED_BY_PATH, "before a release: all of the above, the long rehearsals, Wine, Firefox and WebKit"
    ),
    "soak": Tier({*SELECTED_BY_WORD, Level.SOAK}, "the slow tests and the long runs too"),
}


def level_of(marks: set[str], *, needs_postgres: bool, is_sample: bool) -> Level:
    """Return a test's level. `is_sample`: whether it is the first case of a test with the mark `sample`."""
    if "soak" in marks:
        return Level.SOAK
    if "release" in marks:
        return Level.RELEASE
    if "executable" in marks:
        return Level.EXECUTABLE
    if "story" in marks:
        return Level.STORY
    if "slow" in marks:
        return Level.FULL if is_sample else Level.SLOW
    if "quick" in marks and "lengthy" not in marks and not needs_postgres:
        return Level.QUICK
    return Level.FULL


def may_have_default_tests(source: str) -> bool:
    """Return whether the source of a test file names one of the marks that put a test into the default run."""
    return "mark.quick" in source or "mark.story" in source
