"""Tests that a customer's common requests don't read more data when their drive is ten times as large."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.gateway.meta.files import change_tokens
from cloudgrpc.gateway.meta.models import DATABASE
from support.metadata import common_requests
from support.metadata.meta_database import Meta, fresh_meta
from support.metadata.query_cost import measure_work

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from support.servers.postgres import Postgres

pytestmark = [pytest.mark.usefixtures("keyring"), pytest.mark.both_databases]

FEW, PAGE = 300, 2


@pytest.fixture(scope="module")
def postgres_meta(postgres: Postgres, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Meta]:
    """Open a separate database for this module, since its tests change PostgreSQL's planner statistics."""
    with fresh_meta(postgres, tmp_path_factory) as meta:
        yield meta


def measure_calls(database: Meta, person: Caller) -> dict[str, int]:
    return {name: database.run(measure_work, call) for name, call in common_requests.calls(person, PAGE).items()}


def find_increases(before: dict[str, int], after: dict[str, int]) -> dict[str, tuple[int, int]]:
    return {name: (work, after[name]) for name, work in before.items() if after[name] > 2 * work + 10}


def test_only_search_cost_grows_and_only_with_own_files(database: Meta) -> None:
    person, other = common_requests.create_customer(database), common_requests.create_customer(database)
    common_requests.grow(database, person, 0, FEW)
    small = measure_calls(database, person)
    common_requests.grow(database, other, 10 * FEW, 20 * FEW)
    assert find_increases(small, measure_calls(database, person)) == {}
    common_requests.grow(database, person, FEW, 10 * FEW)
    large = measure_calls(database, person)
    assert large.pop(common_requests.SEARCH) < 10 * FEW * (5 if database.is_postgres else 15)  # one pass over an index
    del small[common_requests.SEARCH]
    assert find_increases(small, large) == {}


def test_plans_made_for_small_database_stay_efficient_as_it_grows(
    postgres: Postgres, tmp_path_factory: pytest.TempPathFactory
) -> None:
    with fresh_meta(postgres, tmp_path_factory) as database:
        person, other = common_requests.create_customer(database), common_requests.create_customer(database)
        common_requests.grow(database, person, 0, FEW)
        small = measure_calls(database, person)
        common_requests.grow(database, other, FEW, 10 * FEW, is_analysed=False)
        large = measure_calls(database, person)
    # Leave out the search. It's replanned every time, and without new statistics the planner can't know that other
    # users have files.
    del small[common_requests.SEARCH]
    assert [name for name, work in small.items() if large[name] > work + FEW] == []


@pytest.mark.lengthy
@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_poll_avoids_quadratic_join_when_one_user_has_far_more_shares(database: Meta) -> None:
    def discarded_pairs() -> int:
        change_tokens.list_received_shares(guest)
        names = "SELECT name FROM pg_prepared_statements WHERE strpos(statement, 'owner_number') > 0"
        (name,) = DATABASE.execute_sql(names).fetchone()
        plan = DATABASE.execute_sql(f"EXPLAIN ANALYZE EXECUTE {name}(%s, 0)", [guest.email]).fetchall()
        return sum(map(int, re.findall(r"Removed by Join Filter: (\d+)", str(plan))))

    owner, guest = common_requests.create_customer(database), database.enroll()
    common_requests.grow(database, owner, 0, FEW)
    for email in (f"'{guest.email}'", *(f"entry_id || '{number}'" for number in range(5))):
        database.sql(
            f"""INSERT INTO share (share_id, entry_id, account_id, email, permission, created_at, name)
            SELECT entry_id || {email}, entry_id, account_id, {email}, 'read', 1, entry_id
            FROM entry WHERE kind = 'file'"""
        )
    database.sql("ANALYZE share")
    assert len(database.read(change_tokens.list_received_shares, guest)) >= FEW
    assert database.read(discarded_pairs) < 10 * FEW
