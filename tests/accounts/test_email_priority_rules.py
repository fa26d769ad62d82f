"""Test how each kind of sign-in code request is handled when the email budget is running low."""

from __future__ import annotations

from dataclasses import replace
from itertools import product

import pytest

from cloudgrpc.core.accounts.email_priority import (
    OLD,
    PAYING,
    YOUNG,
    CodeRequest,
    CodeRequestRoute,
    EmailBudget,
    EmailPriority,
    choose_route,
)

pytestmark = pytest.mark.quick

BUDGET = EmailBudget(per_day=200, reserve_percent=50)
OPEN_PART_SPENT = {EmailPriority.NEWCOMER: 100}
YOUNG_SPENT = {**OPEN_PART_SPENT, EmailPriority.YOUNG: 25}
CALLER_LIMITS = ("may_use_open_part", "may_be_first", "may_use_reserve", "is_wasteful")


def new_device(seniority, **facts):
    return CodeRequest(seniority, is_known_device=False, **{"may_be_first": False, **facts})


def known_device(seniority, **facts):
    return CodeRequest(seniority, is_known_device=True, **facts)


@pytest.mark.parametrize(
    ("request_", "sent", "route"),
    [
        (new_device(None), {}, CodeRequestRoute.OPEN),
        (new_device(None, may_use_open_part=False), {}, CodeRequestRoute.NO_MAIL),
        (new_device(YOUNG, may_use_open_part=False), {}, CodeRequestRoute.RESERVE),
        (new_device(None, may_be_first=True), OPEN_PART_SPENT, CodeRequestRoute.FIRST),
        (new_device(None, may_be_first=True), {**OPEN_PART_SPENT, EmailPriority.FIRST: 16}, CodeRequestRoute.NO_MAIL),
        (known_device(YOUNG), OPEN_PART_SPENT, CodeRequestRoute.RESERVE),
        (known_device(YOUNG), YOUNG_SPENT, CodeRequestRoute.FIRST),
        (known_device(YOUNG, may_be_first=False), YOUNG_SPENT, CodeRequestRoute.REFUSED),
        (new_device(YOUNG), YOUNG_SPENT, CodeRequestRoute.NO_MAIL),
        (new_device(OLD), YOUNG_SPENT, CodeRequestRoute.RESERVE),
        (new_device(PAYING, may_use_reserve=False), YOUNG_SPENT, CodeRequestRoute.REFUSED),
        (new_device(PAYING, is_wasteful=True), YOUNG_SPENT, CodeRequestRoute.RESERVE),
        (new_device(PAYING, is_wasteful=True), {EmailPriority.PAYING: 152}, CodeRequestRoute.REFUSED),
        (new_device(OLD), {EmailPriority.PAYING: 176}, CodeRequestRoute.NO_MAIL),
        (new_device(PAYING), {EmailPriority.PAYING: 194}, CodeRequestRoute.RESERVE),
        (new_device(PAYING), {EmailPriority.PAYING: 195}, CodeRequestRoute.REFUSED),
        (known_device(PAYING), {EmailPriority.PAYING: 199}, CodeRequestRoute.RESERVE),
        (known_device(PAYING), {EmailPriority.PAYING: 200}, CodeRequestRoute.REFUSED),
    ],
)
def test_code_request_gets_expected_route(request_, sent, route):
    assert choose_route(request_, BUDGET, sent) is route


def test_response_to_unknown_device_reveals_nothing_about_account():
    days = [
        {EmailPriority.NEWCOMER: min(count, 100), EmailPriority.PAYING: max(count - 100, 0)}
        for count in range(0, 201, 5)
    ]
    caller_limits = product([False, True], repeat=4)
    for seniority, sent, limits in product([YOUNG, OLD, PAYING], days, caller_limits):
        request = replace(new_device(seniority), **dict(zip(CALLER_LIMITS, limits, strict=True)))
        with_account = choose_route(request, BUDGET, sent)
        without_account = choose_route(replace(request, seniority=None), BUDGET, sent)
        assert without_account is (
            CodeRequestRoute.NO_MAIL if with_account is CodeRequestRoute.RESERVE else with_account
        ), (request, sent)


def test_share_emails_from_new_accounts_leave_budget_for_other_senders():
    sent = {EmailPriority.STRANGER: 12}
    assert not BUDGET.allows(EmailPriority.STRANGER, sent)
    assert BUDGET.allows(EmailPriority.NEWS, {**sent, EmailPriority.NEWS: 37})
