"""The decision about a sign-in code while the budget of mails runs short, case by case."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.accounts.mail_order import OLD, PAYING, YOUNG, CodeRequest, MailBudget, Rank, Route, route_of

pytestmark = pytest.mark.quick

BUDGET = MailBudget(per_day=200, reserve_percent=50)
OPEN_PART_SPENT = {Rank.NEWCOMER: 100}
YOUNG_SPENT = {**OPEN_PART_SPENT, Rank.YOUNG: 25}


def new_device(seniority, **facts):
    return CodeRequest(seniority, is_known_device=False, **{"may_be_first": False, **facts})


def known_device(seniority, **facts):
    return CodeRequest(seniority, is_known_device=True, **facts)


@pytest.mark.parametrize(
    ("request_", "sent", "route"),
    [
        (new_device(None), {}, Route.OPEN),
        (new_device(None, may_use_open_part=False), {}, Route.NO_MAIL),
        (new_device(YOUNG, may_use_open_part=False), {}, Route.RESERVE),
        (new_device(None, may_be_first=True), OPEN_PART_SPENT, Route.FIRST),
        (new_device(None, may_be_first=True), {**OPEN_PART_SPENT, Rank.FIRST: 16}, Route.NO_MAIL),
        (known_device(YOUNG), OPEN_PART_SPENT, Route.RESERVE),
        (known_device(YOUNG), YOUNG_SPENT, Route.FIRST),
        (known_device(YOUNG, may_be_first=False), YOUNG_SPENT, Route.REFUSED),
        (new_device(YOUNG), YOUNG_SPENT, Route.NO_MAIL),
        (new_device(OLD), YOUNG_SPENT, Route.RESERVE),
        (new_device(PAYING, may_use_reserve=False), YOUNG_SPENT, Route.REFUSED),
        (new_device(PAYING, is_wasteful=True), YOUNG_SPENT, Route.RESERVE),
        (new_device(PAYING, is_wasteful=True), {Rank.PAYING: 152}, Route.REFUSED),
        (new_device(OLD), {Rank.PAYING: 176}, Route.NO_MAIL),
        (new_device(PAYING), {Rank.PAYING: 194}, Route.RESERVE),
        (new_device(PAYING), {Rank.PAYING: 195}, Route.REFUSED),
        (known_device(PAYING), {Rank.PAYING: 199}, Route.RESERVE),
        (known_device(PAYING), {Rank.PAYING: 200}, Route.REFUSED),
    ],
)
def test_a_request_for_a_code_gets_the_answer_of_its_case(request_, sent, route):
    assert route_of(request_, BUDGET, sent) is route


@given(
    st.builds(CodeRequest, st.sampled_from([YOUNG, OLD, PAYING]), st.just(value=False), *[st.booleans()] * 4),
    st.dictionaries(st.sampled_from(Rank), st.integers(0, 110)),
)
def test_the_answer_shows_an_unknown_device_nothing_about_the_account(request_, sent):
    with_account = route_of(request_, BUDGET, sent)
    without_account = route_of(replace(request_, seniority=None), BUDGET, sent)
    assert without_account is (Route.NO_MAIL if with_account is Route.RESERVE else with_account)


def test_the_shares_of_young_accounts_leave_most_share_mails_to_the_others():
    sent = {Rank.STRANGER: 12}
    assert not BUDGET.allows(Rank.STRANGER, sent)
    assert BUDGET.allows(Rank.NEWS, {**sent, Rank.NEWS: 37})
