"""Small reads share answers while the data stays the same, but neither errors nor what depends on the clock."""

from __future__ import annotations

import asyncio
import sqlite3
import time
from contextlib import closing

from cloudgrpc.core.accounts.access_keys import KeyTerms
from cloudgrpc.errors import AccessKeyExpired, Missing
from cloudgrpc.meta.accounts import access_keys, key_holders
from cloudgrpc.meta.accounts.accounts import Caller
from cloudgrpc.meta.db import now
from cloudgrpc.meta.files import files
from cloudgrpc.meta.lookups import shared
from cloudgrpc.meta.models import Node, new_id
from contract.meta_fixture import LIMITS, SECOND


@shared
def online(node_id):
    return [Node.get_by_id(node_id).is_online]


def together(database, *calls):
    async def ask():
        return await asyncio.gather(*(database.database.look(*call) for call in calls), return_exceptions=True)

    return asyncio.run(ask())


def test_an_answer_is_shared_only_by_equal_questions_of_one_moment(database):
    database.add_node("a")
    database.add_node("b")
    database.set_offline("b")
    first, other, second = together(database, (online, "a"), (online, "b"), (online, "a"))
    assert (first, other) == ([True], [False])
    assert second is first
    database.set_offline("a")
    assert together(database, (online, "a")) == [[False]]


def test_a_refusal_and_a_bug_reach_only_their_own_callers(database):
    calls = (files.find_file, database.enroll(), new_id()), (int, "bug"), (online, "pool")
    assert list(map(type, together(database, *calls))) == [Missing, ValueError, list]


def test_a_caller_that_leaves_does_not_hold_up_the_others(database):
    async def ask():
        leaving, staying = (asyncio.create_task(database.database.look(int, text)) for text in "12")
        await asyncio.sleep(0)
        leaving.cancel()
        return await asyncio.wait_for(staying, 20)

    assert asyncio.run(ask()) == 2


def test_a_key_stops_at_its_end_although_nothing_is_written(database):
    database.run(access_keys.create, database.enroll().email, KeyTerms("nightly"), "digest", LIMITS)
    until_at = database.run(now) + SECOND
    database.sql(f"UPDATE access_key SET until_at = {until_at}")
    (before,) = together(database, (key_holders.find, "digest"))
    assert isinstance(before, Caller) or database.read(now) >= until_at  # a busy machine may take the whole second
    time.sleep(max(0, until_at - database.read(now)) / SECOND + 0.001)
    assert list(map(type, together(database, (key_holders.find, "digest")))) == [AccessKeyExpired]


def test_sqlite_keeps_an_answer_until_any_connection_commits(database):
    database.add_node("a")
    (first,), (second,) = (together(database, (online, "a")) for _ in range(2))
    assert (second is first) != database.is_postgres
    if not database.is_postgres:
        with closing(sqlite3.connect(database.database.engine.database)) as other, other:
            other.execute("UPDATE node SET is_online = 0, offline_since_at = 1")
        assert together(database, (online, "a")) == [[False]]
