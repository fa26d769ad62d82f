"""Tests for job queue leases, backoff and giving up, and for queued emails and SMS, on both database engines."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import asdict
from datetime import UTC
from functools import partial

import pytest

from cloudgrpc.core import jobs
from cloudgrpc.core.accounts.notifications import PlanExpiring, ShareReceived
from cloudgrpc.core.clock import DAY_US, ClockState
from cloudgrpc.core.jobs import EMAIL, HOUR_US, MINUTE_US, PREVIEW, VIDEO_COPY
from cloudgrpc.errors import CloudError, CopiesUnreachable, DataLost
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.meta.accounts import closed_accounts, notification_lists, notifications, sms
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.clock.models import Clock
from cloudgrpc.gateway.meta.clock.timestamp_repair import MaxDurations, TimestampRepair
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.jobs import queue
from support.metadata.purchases import buy

pytestmark = [pytest.mark.quick, pytest.mark.both_databases]

SUBJECT = "film"


def pass_time(database, span_us):
    for column in ("created_at", "due_at", "given_up_at"):
        database.age("job", column, span_us)


def take_job(database, kind=VIDEO_COPY):
    return database.run(queue.claim, kind, SUBJECT)


def warnings(database):
    return [str(warning) for warning in asyncio.run(Jobs(database.database).get_warnings())]


def run_failing_attempt(database, error, *, is_seen_before=False):
    """Run an attempt that fails with `error` if the job is due, and return whether its main work started.

    If `is_seen_before` is true, the preliminary check raises the error, rather than the main work.
    """
    attempt = take_job(database)
    has_started = False

    async def check():
        if is_seen_before:
            raise error

    async def run():
        nonlocal has_started
        with suppress(CloudError, asyncio.CancelledError):
            async with Jobs(database.database).running(attempt, check=check):
                has_started = True
                raise error

    if attempt:
        asyncio.run(run())
    return has_started


def test_job_lease_is_exclusive_until_it_expires(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    (first,) = filter(None, database.race([partial(queue.claim, VIDEO_COPY, SUBJECT)] * 4))
    pass_time(database, VIDEO_COPY.lease_us // 2)
    database.run(queue.renew, first)
    pass_time(database, VIDEO_COPY.lease_us // 2)
    assert take_job(database) is None
    pass_time(database, VIDEO_COPY.lease_us)
    assert take_job(database).faults == 1

    # The first gateway was only frozen. When it wakes up, it must not release the second gateway's lease.
    database.run(queue.postpone, first, 0)
    assert take_job(database) is None


def test_job_with_connection_errors_gets_four_attempts_on_first_day_then_one_daily(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    attempts_by_day = []
    for steps in ([10 * MINUTE_US] * 6 + [HOUR_US] * 23, *[[12 * HOUR_US] * 2] * 7):
        attempts_by_day.append(0)
        for step_us in steps:
            attempts_by_day[-1] += run_failing_attempt(database, CopiesUnreachable(name="a"))
            pass_time(database, step_us)
    assert attempts_by_day == [4, 1, 1, 1, 1, 1, 1, 1]


def test_repeatedly_failing_job_warns_admin_until_it_succeeds(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(jobs.WARNING_ATTEMPTS):
        assert warnings(database) == []
        pass_time(database, DAY_US)
        run_failing_attempt(database, CopiesUnreachable(name="a"))
    (warning,) = warnings(database)
    assert "keep failing: 1 video_copy (copies_unreachable)." in warning
    database.run(queue.remove, VIDEO_COPY, SUBJECT)
    assert warnings(database) == []


def test_job_waiting_a_week_for_node_is_due_in_30_minutes_without_failed_attempts(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(7):
        pass_time(database, DAY_US)
        assert not run_failing_attempt(database, CopiesUnreachable(name="a"), is_seen_before=True)
        assert take_job(database) is None
    pass_time(database, 30 * MINUTE_US)
    assert take_job(database).failed_attempts == 0


def test_job_is_released_immediately_when_gateway_stops(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert run_failing_attempt(database, asyncio.CancelledError())
    assert take_job(database).failed_attempts == 0


def test_job_with_lost_data_is_given_up_with_warning_and_can_be_requeued_next_day(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    for _ in range(VIDEO_COPY.max_faults):
        assert warnings(database) == []
        pass_time(database, DAY_US)
        assert run_failing_attempt(database, DataLost(name="a"))
    assert take_job(database) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 video_copy (data_lost)."]
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert take_job(database) is None

    pass_time(database, DAY_US)
    assert warnings(database) == []
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    assert take_job(database).faults == 0


def test_cleanup_deletes_given_up_job_only_after_a_day(database):
    for kind in (PREVIEW, EMAIL):
        database.run(queue.add, kind, SUBJECT)
    database.run(queue.give_up, EMAIL, SUBJECT, "expired")
    for expected in ([("mail",), ("preview",)], [("preview",)]):
        asyncio.run(Jobs(database.database).clean_up())
        assert database.rows("SELECT kind FROM job ORDER BY kind") == expected
        pass_time(database, DAY_US)


def test_lease_is_capped_after_clock_was_ahead(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    take_job(database)
    pass_time(database, -HOUR_US)
    database.run(lambda: TimestampRepair(MaxDurations(*[DAY_US] * 9)).limit(now(), is_confirmed=False))
    pass_time(database, jobs.MAX_LEASE_US)
    assert take_job(database)


def test_jobs_scheduled_while_clock_was_ahead_are_due_after_correction(database, alice):
    def correct_moments():
        database.run(lambda: TimestampRepair(MaxDurations(*[DAY_US] * 9)).limit(now(), is_confirmed=False))

    # This job was created before the clock went wrong, but is rescheduled using the wrong time.
    database.run(queue.add, jobs.REWIND, SUBJECT)
    pass_time(database, DAY_US)
    database.run(lambda: queue.schedule(jobs.REWIND, SUBJECT, now() + MINUTE_US, account_id=alice.account_id))
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    buy(database, alice)
    pass_time(database, -20 * HOUR_US)
    correct_moments()
    assert take_email(database).kind == "receipt"
    assert take_job(database, jobs.REWIND)

    # Later clock corrections don't affect the backoff.
    assert run_failing_attempt(database, CopiesUnreachable(name="a"))
    correct_moments()
    assert take_job(database) is None


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_next_job_and_maintenance_queries_do_not_slow_down_with_queue_length(database):
    moments = TimestampRepair(MaxDurations(*[DAY_US] * 9))

    def count_steps():
        steps = []
        connection = database.database.engine.connection()
        connection.set_progress_handler(lambda: steps.append(1), 10)
        queue.find_next_due(PREVIEW, "account 3")
        queue.find_next_due_for_account(PREVIEW, "account 3")
        queue.find_next_due(EMAIL)
        queue.has_outdated()
        queue.count_given_up()
        queue.count_failing()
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


def take_email(database):
    """Return the next email that is due to be sent, or None."""
    while database.read(notifications.is_any_due):
        if digest := database.run(notifications.take_next, 1, None, UTC):
            return digest
    return None


def test_notifications_in_failed_email_share_backoff_that_new_ones_do_not_reset(database):
    def add_notice():
        database.run(notifications.add, "ben@example.org", ShareReceived(owner="a@example.org", name="a"))

    def fail(digest):
        database.run(queue.fail, digest.attempt, "mail_failed", is_fault=False)
        database.run(notifications.handle_failure, digest)

    add_notice()
    add_notice()
    digest = take_email(database)
    assert len(digest.notices) == 2
    assert take_email(database) is None
    fail(digest)
    add_notice()
    fail(take_email(database))
    assert database.read(notifications.get_backlog) == (0, 0)
    pass_time(database, MINUTE_US)
    assert take_email(database) is None
    pass_time(database, MINUTE_US)
    digest = take_email(database)
    assert len(digest.notices) == 3
    database.run(notifications.mark_sent, digest)
    assert database.rows("SELECT * FROM job") == []


def test_email_is_retried_a_minute_after_gateway_is_killed(database, alice):
    buy(database, alice)
    assert take_email(database).kind == "receipt"
    pass_time(database, MINUTE_US)
    assert take_email(database).kind == "receipt"


def test_unsent_receipt_warns_admin_but_unsent_share_email_does_not(database, alice):
    buy(database, alice)
    database.run(notifications.add, "mistyped@example.org", ShareReceived(owner=alice.email, name="a"))
    database.age("notice", "created_at", 31 * DAY_US)
    assert take_email(database) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 mail (expired)."]


def create_sms_customer(database, count=1):
    person = database.enroll()
    buy(database, person)
    database.sql("UPDATE payment SET sealed_phone = 'sealed'")
    database.run(notification_lists.set_preferences, person.account_id, {"wants_sms": True})
    for _ in range(count):
        database.run(notifications.add, person.email, PlanExpiring(bytes=1, until_at=1))
    return person


def test_daily_sms_limit_is_shared_round_robin_and_separate_from_email_budget(database):
    account_ids = sorted(create_sms_customer(database, count=2).account_id for _ in range(2))
    texted_ids = [""]
    while database.read(sms.is_any_due):
        if message := database.run(sms.take_next, 3, UTC, texted_ids[-1]):
            texted_ids.append(message.account_id)
            database.run(sms.mark_sent, message)
    assert texted_ids[1:] == [*account_ids, account_ids[0]]
    assert database.rows("SELECT * FROM mailed_code") == []
    assert database.read(sms.get_longest_wait_us) > 0

    database.age("listed_notice", "created_at", 2 * DAY_US)
    pass_time(database, 2 * DAY_US)
    assert database.run(sms.take_next, 3, UTC) is None
    assert warnings(database) == ["Some background jobs were aborted in the last 24 hours: 1 sms (expired)."]


def test_unknown_notification_is_skipped_and_holds_up_no_email_or_sms(database):
    create_sms_customer(database)
    for table in ("notice", "listed_notice"):
        database.sql(f"UPDATE {table} SET kind = 'from_a_newer_release'")
    other = create_sms_customer(database)

    # Every call either takes a message or drops one, so these are enough to empty both queues.
    emails = [database.run(notifications.take_next, 1, None, UTC) for _ in range(6)]
    messages = [database.run(sms.take_next, 3, UTC) for _ in range(6)]
    assert {digest.email for digest in emails if digest} == {other.email}
    assert [message.account_id for message in messages if message] == [other.account_id]
    assert not database.read(notifications.is_any_due)
    assert not database.read(sms.is_any_due)
    assert warnings(database) == []


def test_sms_does_not_expire_while_clock_is_unconfirmed(database):
    create_sms_customer(database)
    database.age("listed_notice", "created_at", 3 * DAY_US)
    database.run(lambda: Clock.create(name="clock", **asdict(ClockState(now(), is_confirmed=False))))
    assert database.run(sms.take_next, 3, UTC)


def test_erasing_account_deletes_only_its_own_jobs(database):
    erased, other = (create_sms_customer(database) for _ in range(2))
    database.put(erased, "a.jpg", 100)
    database.run(lambda: closed_accounts.erase(Account.get_by_id(erased.account_id)))
    assert database.rows("SELECT account_id FROM job WHERE kind <> 'mail'") == [(other.account_id,)]


def test_urgent_attempt_skips_wait_but_does_not_take_running_job(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    database.sql(f"UPDATE job SET due_at = due_at + {HOUR_US}")
    assert take_job(database) is None
    assert database.run(queue.claim, VIDEO_COPY, SUBJECT, is_urgent=True)
    assert database.run(queue.claim, VIDEO_COPY, SUBJECT, is_urgent=True) is None


def test_attempt_that_lost_its_lease_cannot_change_rescheduled_job(database):
    database.run(queue.add, VIDEO_COPY, SUBJECT)
    stale = take_job(database)
    database.run(queue.schedule, VIDEO_COPY, SUBJECT, 1, account_id="")
    rescheduled = database.run(queue.get_state, VIDEO_COPY, SUBJECT)
    database.run(queue.renew, stale)
    database.run(queue.fail, stale, "too late", is_fault=True)
    assert database.run(queue.get_state, VIDEO_COPY, SUBJECT) == rescheduled


def test_jobs_that_keep_drives_consistent_are_never_given_up(database):
    for kind in (jobs.DIGEST, jobs.MASS_CHANGE, jobs.CONTINUATION, jobs.COPY, jobs.DELETION):
        database.run(queue.add, kind, SUBJECT)
        database.sql("UPDATE job SET faults = 1000")
        assert database.run(queue.claim, kind, SUBJECT), kind.name
