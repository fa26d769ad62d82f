"""Tests for job queue leases, backoff and giving up, and for queued emails and SMS, on both database engines."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import asdict
from datetime import UTC
from functools import partial

import pytest

from cloudgrpc.actions.jobs import Jobs
from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.notices import PlanEnding, Shared
from cloudgrpc.core.clock import DAY_US, ClockState
from cloudgrpc.core.jobs import HOUR_US, MAIL, MINUTE_US, PREVIEW, VIDEO_COPY
from cloudgrpc.errors import CloudError, CopiesUnreachable, DataLost
from cloudgrpc.meta.accounts import closed_accounts, notice_lists, notices, sms
from cloudgrpc.meta.accounts.models import Account
from cloudgrpc.meta.clock.models import Clock
from cloudgrpc.meta.clock.moments import Moments, Spans
from cloudgrpc.meta.db import now
from cloudgrpc.meta.jobs import queue
from support.metadata.purchases import buy

pytestmark = pytest.mark.quick

SUBJECT = "film"


def pass_time(database, span_us):
    for column in ("created_at", "due_at", "given_up_at"):
        database.age("job", column, span_us)


def take(database, kind=VIDEO_COPY):
    return database.run(queue.take, kind, SUBJECT)


def warnings(database):
    return [str(warning) for warning in asyncio.run(Jobs(database.database).concerns())]


def attempt_with(database, error, *, is_seen_before=False):
    """Run a failing attempt if the job is due, and return whether its expensive part started."""
    attempt = take(database)
    has_begun = False

    async def check():
        if is_seen_before:
            raise error

    async def run():
        nonlocal has_begun
        with suppress(CloudError, asyncio.CancelledError):
            async with Jobs(database.database).running(attempt, check=check):
                has_begun = True
                raise error

    if attempt:
        asyncio.run(run())
    return has_begun


def test_one_gateway_gets_a_job_and_another_gets_it_only_after_the_lease_has_run_out(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    (first,) = filter(None, database.race([partial(queue.take, VIDEO_COPY, SUBJECT)] * 4))
    pass_time(database, VIDEO_COPY.lease_us // 2)
    database.run(queue.renew, first)
    pass_time(database, VIDEO_COPY.lease_us // 2)
    assert take(database) is None
    pass_time(database, VIDEO_COPY.lease_us)
    assert take(database).faults == 1

    # The first gateway was only frozen. When it wakes up, it must not release the second gateway's lease.
    database.run(queue.postpone, first, 0)
    assert take(database) is None


def test_a_line_that_always_breaks_costs_four_attempts_on_the_first_day_and_never_ends_the_job(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    attempts_by_day = []
    for steps in ([10 * MINUTE_US] * 6 + [HOUR_US] * 23, *[[12 * HOUR_US] * 2] * 7):
        attempts_by_day.append(0)
        for step_us in steps:
            attempts_by_day[-1] += attempt_with(database, CopiesUnreachable(name="a"))
            pass_time(database, step_us)
    assert attempts_by_day == [4, 1, 1, 1, 1, 1, 1, 1]


def test_the_operator_is_warned_of_a_job_that_keeps_failing_until_it_succeeds(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(jobs.WARNING_ATTEMPTS):
        assert warnings(database) == []
        pass_time(database, DAY_US)
        attempt_with(database, CopiesUnreachable(name="a"))
    (warning,) = warnings(database)
    assert "keep failing: 1 video_copy (copies_unreachable)." in warning
    database.run(queue.remove, VIDEO_COPY, SUBJECT)
    assert warnings(database) == []


def test_a_job_that_waited_a_week_for_a_node_is_due_within_half_an_hour_and_has_lost_no_attempt(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(7):
        pass_time(database, DAY_US)
        assert not attempt_with(database, CopiesUnreachable(name="a"), is_seen_before=True)
        assert take(database) is None
    pass_time(database, 30 * MINUTE_US)
    assert take(database).failed_attempts == 0


def test_a_gateway_that_stops_leaves_its_job_to_another_at_once(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert attempt_with(database, asyncio.CancelledError())
    assert take(database).failed_attempts == 0


def test_a_job_with_lost_data_is_given_up_with_a_warning_and_can_be_added_again_after_a_day(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(VIDEO_COPY.max_faults):
        assert warnings(database) == []
        pass_time(database, DAY_US)
        assert attempt_with(database, DataLost(name="a"))
    assert take(database) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 video_copy (data_lost)."]
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert take(database) is None

    pass_time(database, DAY_US)
    assert warnings(database) == []
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert take(database).faults == 0


def test_tidying_deletes_a_job_only_a_day_after_it_was_given_up(database):
    for kind in (PREVIEW, MAIL):
        database.run(queue.add, kind, SUBJECT)
    database.run(queue.give_up, MAIL, SUBJECT, "expired")
    for expected in ([("mail",), ("preview",)], [("preview",)]):
        asyncio.run(Jobs(database.database).tidy())
        assert database.rows("SELECT kind FROM job ORDER BY kind") == expected
        pass_time(database, DAY_US)


def test_a_lease_from_a_clock_that_was_ahead_lasts_no_longer_than_any_other(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    take(database)
    pass_time(database, -HOUR_US)
    database.run(lambda: Moments(Spans(*[DAY_US] * 9)).limit(now(), is_confirmed=False))
    pass_time(database, jobs.MAX_LEASE_US)
    assert take(database)


def test_work_from_a_clock_that_was_hours_ahead_is_due_once_the_clock_is_right(database, alice):
    def correct_moments():
        database.run(lambda: Moments(Spans(*[DAY_US] * 9)).limit(now(), is_confirmed=False))

    # This job was created before the clock went wrong, but is rescheduled using the wrong time.
    database.run(queue.add, jobs.REWIND, SUBJECT)
    pass_time(database, DAY_US)
    database.run(lambda: queue.schedule(jobs.REWIND, SUBJECT, now() + MINUTE_US, account_id=alice.account_id))
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    buy(database, alice)
    pass_time(database, -20 * HOUR_US)
    correct_moments()
    assert take_mail(database).kind == "receipt"
    assert take(database, jobs.REWIND)

    # Later clock corrections don't affect the backoff.
    assert attempt_with(database, CopiesUnreachable(name="a"))
    correct_moments()
    assert take(database) is None


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_finding_the_next_job_and_a_round_of_upkeep_take_no_longer_in_a_long_queue(database):
    moments = Moments(Spans(*[DAY_US] * 9))

    def count_steps():
        steps = []
        connection = database.database.engine.connection()
        connection.set_progress_handler(lambda: steps.append(1), 10)
        queue.next_due(PREVIEW, "account 3")
        queue.next_due_of(PREVIEW, "account 3")
        queue.next_due(MAIL)
        queue.has_outdated()
        queue.given_up()
        queue.failing()
        moments.limit(now(), is_confirmed=True)
        connection.set_progress_handler(None, 0)
        return len(steps)

    def add_jobs(numbers):
        for number in numbers:
            queue.add(PREVIEW, str(number), account_id=f"account {number % 5}", priority=-number)

    database.run(add_jobs, range(5))
    database.run(count_steps)
    in_short_queue = database.run(count_steps)
    database.run(add_jobs, range(5, 1000))
    assert database.run(count_steps) < 2 * in_short_queue


def take_mail(database):
    """Return the next email that is due to be sent, or None."""
    while database.read(notices.is_any_due):
        if digest := database.run(notices.take, 1, None, UTC):
            return digest
    return None


def test_the_notices_of_a_failed_mail_wait_together_and_a_new_one_does_not_reset_their_backoff(database):
    def add_notice():
        database.run(notices.add, "ben@example.org", Shared(owner="a@example.org", name="a"))

    def fail(digest):
        database.run(queue.fail, digest.attempt, "mail_failed", is_fault=False)
        database.run(notices.failed, digest)

    add_notice()
    add_notice()
    digest = take_mail(database)
    assert len(digest.notices) == 2
    assert take_mail(database) is None
    fail(digest)
    add_notice()
    fail(take_mail(database))
    assert database.read(notices.waiting) == (0, 0)
    pass_time(database, MINUTE_US)
    assert take_mail(database) is None
    pass_time(database, MINUTE_US)
    digest = take_mail(database)
    assert len(digest.notices) == 3
    database.run(notices.done, digest)
    assert database.rows("SELECT * FROM job") == []


def test_a_mail_whose_gateway_was_killed_is_sent_after_a_minute(database, alice):
    buy(database, alice)
    assert take_mail(database).kind == "receipt"
    pass_time(database, MINUTE_US)
    assert take_mail(database).kind == "receipt"


def test_the_operator_is_warned_of_a_receipt_that_never_left_but_not_of_a_share(database, alice):
    buy(database, alice)
    database.run(notices.add, "mistyped@example.org", Shared(owner=alice.email, name="a"))
    database.age("notice", "created_at", 31 * DAY_US)
    assert take_mail(database) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 mail (expired)."]


def customer_with_sms(database, count=1):
    person = database.enroll()
    buy(database, person)
    database.sql("UPDATE payment SET sealed_phone = 'sealed'")
    database.run(notice_lists.choose, person.account_id, {"wants_sms": True})
    for _ in range(count):
        database.run(notices.add, person.email, PlanEnding(bytes=1, until_at=1))
    return person


def test_accounts_take_turns_for_the_days_sms_and_these_use_no_mail_of_the_budget(database):
    account_ids = sorted(customer_with_sms(database, count=2).account_id for _ in range(2))
    texted_ids = [""]
    while database.read(sms.is_any_due):
        if message := database.run(sms.take, 3, UTC, texted_ids[-1]):
            texted_ids.append(message.account_id)
            database.run(sms.done, message)
    assert texted_ids[1:] == [*account_ids, account_ids[0]]
    assert database.rows("SELECT * FROM mailed_code") == []
    assert database.read(sms.longest_wait_us) > 0

    database.age("listed_notice", "created_at", 2 * DAY_US)
    pass_time(database, 2 * DAY_US)
    assert database.run(sms.take, 3, UTC) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 sms (expired)."]


def test_an_sms_is_not_given_up_while_the_clock_is_in_doubt(database):
    customer_with_sms(database)
    database.age("listed_notice", "created_at", 3 * DAY_US)
    database.run(lambda: Clock.create(name="clock", **asdict(ClockState(now(), is_confirmed=False))))
    assert database.run(sms.take, 3, UTC)


def test_erasing_an_account_deletes_its_jobs_and_no_others(database):
    erased, other = (customer_with_sms(database) for _ in range(2))
    database.put(erased, "a.jpg", 100)
    database.run(lambda: closed_accounts.erase(Account.get_by_id(erased.account_id)))
    assert database.rows("SELECT account_id FROM job WHERE kind <> 'mail'") == [(other.account_id,)]


def test_an_urgent_attempt_skips_the_wait_but_takes_no_running_job(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    database.sql(f"UPDATE job SET due_at = due_at + {HOUR_US}")
    assert take(database) is None
    assert database.run(queue.take, VIDEO_COPY, SUBJECT, is_urgent=True)
    assert database.run(queue.take, VIDEO_COPY, SUBJECT, is_urgent=True) is None
