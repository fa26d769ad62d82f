"""Test how each kind of sign-in code request is handled when the email budget is running low."""

from __future__ import annotations

from dataclasses import replace
from itertools import product

import pytest

from cloudgrpc.core.accounts.mail_order import OLD, PAYING, YOUNG, CodeRequest, MailBudget, Rank, Route, route_of

pytestmark = pytest.mark.quick

BUDGET = MailBudget(per_day=200, reserve_percent=50)
OPEN_PART_SPENT = {Rank.NEWCOMER: 100}
YOUNG_SPENT = {**OPEN_PART_SPENT, Rank.YOUNG: 25}
LIMITS_OF_CALLER = ("may_use_open_part", "may_be_first", "may_use_reserve", "is_wasteful")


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


def test_the_answer_shows_an_unknown_device_nothing_about_the_account():
    days = [{Rank.NEWCOMER: min(count, 100), Rank.PAYING: max(count - 100, 0)} for count in range(0, 201, 5)]
    limits_of_caller = product([False, True], repeat=4)
    for seniority, sent, limits in product([YOUNG, OLD, PAYING], days, limits_of_caller):
        request = replace(new_device(seniority), **dict(zip(LIMITS_OF_CALLER, limits, strict=True)))
        with_account = route_of(request, BUDGET, sent)
        without_account = route_of(replace(request, seniority=None), BUDGET, sent)
        assert without_account is (Route.NO_MAIL if with_account is Route.RESERVE else with_account), (request, sent)


def test_the_shares_of_young_accounts_leave_most_share_mails_to_the_others():
    sent = {Rank.STRANGER: 12}
    assert not BUDGET.allows(Rank.STRANGER, sent)
    assert BUDGET.allows(Rank.NEWS, {**sent, Rank.NEWS: 37})
