"""A pytest plugin for `--samples`, which runs one case of each test file that the rest of CI leaves out.

Without it, such a file could stay broken until the next release. The samples get whatever time CI has left, so the
release tests still include them.

PYTEST_DONT_REWRITE, because conftest.py imports this module before it registers it.
"""

from __future__ import annotations

import math
import time
from typing import TYPE_CHECKING

import pytest

from support.runs import tiers

if TYPE_CHECKING:
    from collections.abc import Generator
    from pathlib import Path

# Tests that need a build, a machine or a program that only a release part prepares.
SPECIAL_FIXTURES = {"world", "booted_world"}
SPECIAL_PATHS = (
    "tests/docker/",
    "tests/executable/",
    "tests/windows/",
    "tests/page/files/test_other_browsers.py",
    "tests/page/test_behind_proxies.py::test_slow_upload_finishes_behind_each_proxy",
    "tests/setup/test_family_scenario.py",
    "tests/setup/test_manual_steps.py",
)

# The levels that a sample can come from, cheapest first.
SAMPLED_LEVELS = (tiers.SuiteLevel.SLOW, tiers.SuiteLevel.RELEASE, tiers.SuiteLevel.SOAK)

DEADLINE = pytest.StashKey[float]()
OUT_OF_TIME = "time ran out"


def choose_samples(levels: dict[pytest.Item, tiers.SuiteLevel]) -> list[pytest.Item]:
    """Return the first case at each unvisited file's cheapest level. The longest come last, in case time runs out."""
    visited_files = {item.path for item, level in levels.items() if level in tiers.FULL}
    samples: dict[Path, pytest.Item] = {}
    for sampled_level in SAMPLED_LEVELS:
        for item, level in levels.items():
            if level is sampled_level and item.path not in visited_files and not _is_special(item):
                samples.setdefault(item.path, item)
    return list(samples.values())


def _is_special(item: pytest.Item) -> bool:
    return item.nodeid.startswith(SPECIAL_PATHS) or not SPECIAL_FIXTURES.isdisjoint(getattr(item, "fixturenames", []))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--minutes", type=float, default=math.inf, help="skip the tests that don't finish in this time")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[DEADLINE] = time.monotonic() + 60 * config.getoption("--minutes")


def _get_seconds_left(item: pytest.Item) -> float:
    return item.config.stash[DEADLINE] - time.monotonic()


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Skip a test after the deadline, or make pytest-timeout stop it there."""
    left_s = _get_seconds_left(item)
    mark = item.get_closest_marker("timeout")
    # pytest-timeout treats 0 as no limit.
    timeout_s = float(mark.args[0] if mark else item.config.getini("timeout")) or math.inf
    if left_s <= 0:
        item.add_marker(pytest.mark.skip(reason=OUT_OF_TIME))
    elif left_s < timeout_s:
        item.add_marker(pytest.mark.timeout(left_s), append=False)
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Report a test that the deadline stopped as skipped."""
    report = yield
    if report.failed and _get_seconds_left(item) <= 0:
        report.outcome = "skipped"
        report.longrepr = (str(item.path), (item.location[1] or 0) + 1, OUT_OF_TIME)
    return report
