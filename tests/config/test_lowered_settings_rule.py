"""The rule that decides which value of a setting that can delete data applies."""

import pytest

from cloudgrpc.core.retention import TRASH_DAYS, WAIT_US, Reduction, RetentionState, decide

NOW = 100 * WAIT_US
WAITING = RetentionState(100, Reduction(10, NOW + 1))
DUE = RetentionState(100, Reduction(10, NOW))


@pytest.mark.parametrize(
    ("stored", "configured", "confirmed_now", "expected"),
    [
        pytest.param(None, [10], NOW, RetentionState(10), id="new server"),
        pytest.param(RetentionState(10), [100], 0, RetentionState(100), id="higher"),
        pytest.param(RetentionState(100), [10], NOW, RetentionState(100, Reduction(10, NOW + WAIT_US)), id="lower"),
        pytest.param(WAITING, [10], NOW, WAITING, id="still waiting"),
        pytest.param(DUE, [10], NOW, RetentionState(10), id="waited"),
        pytest.param(DUE, [10], 0, DUE, id="clock unconfirmed"),
        pytest.param(DUE, [100], NOW, RetentionState(100), id="setting restored"),
        pytest.param(DUE, [5], NOW, RetentionState(100, Reduction(5, NOW + WAIT_US)), id="lowered again"),
        pytest.param(DUE, [10, 100], NOW, RetentionState(100), id="gateways disagree"),
        pytest.param(DUE, [10, 50], NOW, RetentionState(100, Reduction(50, NOW + WAIT_US)), id="both lower"),
    ],
)
def test_value_in_effect(stored, configured, confirmed_now, expected):
    assert decide(stored, configured, NOW, confirmed_now) == expected


@pytest.mark.parametrize("days", [30, 0.5, 36_500])
def test_stored_value_is_shown_as_configured(days):
    assert TRASH_DAYS.format(TRASH_DAYS.to_stored(float(days))) == str(days)
