"""Small reads that are requested together share answers, but neither errors nor anything with later reads."""

from __future__ import annotations

import asyncio

from cloudgrpc.errors import Missing
from cloudgrpc.meta.files import files
from cloudgrpc.meta.lookups import shared
from cloudgrpc.meta.models import Node, new_id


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
