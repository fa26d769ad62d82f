"""Test how admin keys are created, checked and revoked, and how guessing is rate limited."""

from __future__ import annotations

import asyncio
import hashlib
import json
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.core.accounts.admin_roles import GATEWAY_KEY_NAME, AdminIdentity, AdminRole
from cloudgrpc.core.nodes.peers import CURRENT_PEER, PeerInfo
from cloudgrpc.errors import (
    AdminKeyTaken,
    AdminKeyUnknown,
    AdminKeyWrong,
    AdminRoleTooLow,
    CloudError,
    InvalidField,
    TooManyTries,
)
from cloudgrpc.gateway.actions.accounts.admin_keys import AdminKeys
from cloudgrpc.gateway.meta.accounts.models import AdminKey
from cloudgrpc.gateway.meta.models import DATABASE

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from support.metadata.meta_database import Meta

pytestmark = pytest.mark.quick

GATEWAY_KEY = "the gateway's very own key, long enough"
MAX_TRIES = 5
OWNER = AdminIdentity(GATEWAY_KEY_NAME, AdminRole.OWN)
MINUTE_US = 60_000_000


class AdminKeyHarness:
    """A wrapper around one gateway's `AdminKeys` for use in synchronous tests."""

    def __init__(self, meta: Meta) -> None:
        self.meta = meta
        self.admins = AdminKeys(meta.database, GATEWAY_KEY, MAX_TRIES)

    def run_all(self, *coroutines: Coroutine[Any, Any, Any], host: str = "192.0.2.1") -> list[Any]:
        """Run the coroutines concurrently as requests from one host, and return their results and errors."""

        async def together() -> list[Any]:
            CURRENT_PEER.set(PeerInfo("", host, "a test"))
            return await asyncio.gather(*coroutines, return_exceptions=True)

        results = asyncio.run(together())
        for result in results:
            if isinstance(result, BaseException) and not isinstance(result, CloudError):
                raise result
        return results

    def run(self, coroutine: Coroutine[Any, Any, Any], host: str = "192.0.2.1") -> Any:
        (result,) = self.run_all(coroutine, host=host)
        if isinstance(result, BaseException):
            raise result
        return result

    def add(self, name: str, role: str = "operate") -> str:
        return str(self.run(self.admins.add(OWNER, name, role)))

    def check(self, key: str, needs: AdminRole = AdminRole.VIEW) -> AdminIdentity:
        admin: AdminIdentity = self.run(self.admins.check(key, needs))
        return admin


@pytest.fixture
def harness(database: Meta) -> AdminKeyHarness:
    return AdminKeyHarness(database)


def test_admin_key_is_accepted_only_up_to_its_role(harness: AdminKeyHarness) -> None:
    view, operate = harness.add("looker", "view"), harness.add("night-shift")
    assert harness.check(GATEWAY_KEY, AdminRole.OWN) == OWNER
    assert harness.check(operate, AdminRole.OPERATE) == AdminIdentity("night-shift", AdminRole.OPERATE)
    assert harness.check(operate, AdminRole.VIEW).name == "night-shift"
    assert harness.check(view, AdminRole.VIEW) == AdminIdentity("looker", AdminRole.VIEW)
    for key, needs in ((view, AdminRole.OPERATE), (view, AdminRole.OWN), (operate, AdminRole.OWN)):
        with pytest.raises(AdminRoleTooLow):
            harness.check(key, needs)


def test_insufficient_role_does_not_count_as_wrong_guess(harness: AdminKeyHarness) -> None:
    view = harness.add("looker", "view")
    for _ in range(MAX_TRIES + 3):
        with pytest.raises(AdminRoleTooLow, match=r"requires the operate role, .* looker has the view role"):
            harness.check(view, AdminRole.OPERATE)
    assert harness.check(view).name == "looker"


def test_only_key_digest_is_stored(harness: AdminKeyHarness) -> None:
    key = harness.add("somebody")
    assert len(key) >= 43
    stored = repr(harness.meta.digest())
    assert key not in stored
    assert hashlib.sha256(key.encode()).hexdigest() in stored


def test_revoked_key_is_rejected_by_all_gateways_and_name_stays_taken(harness: AdminKeyHarness) -> None:
    key, other = harness.add("somebody"), AdminKeyHarness(harness.meta)
    admin = other.check(key)
    other.run(other.admins.check_still_valid(admin))
    assert harness.run(harness.admins.revoke(OWNER, "somebody"))
    with pytest.raises(AdminKeyWrong):
        other.check(key)
    with pytest.raises(AdminKeyWrong):
        other.run(other.admins.check_still_valid(admin))
    assert not harness.run(harness.admins.revoke(OWNER, "somebody")), "it was before"
    with pytest.raises(AdminKeyTaken):
        harness.add("somebody", "view")
    (stored_key,) = harness.run(harness.admins.keys())
    assert (stored_key.name, stored_key.role, stored_key.created_by, stored_key.revoked_at is None) == (
        "somebody",
        "operate",
        GATEWAY_KEY_NAME,
        False,
    )
    harness.run(harness.admins.check_still_valid(OWNER))


def test_adding_and_revoking_key_each_record_one_event_with_admin_name(harness: AdminKeyHarness) -> None:
    harness.add("somebody", "view")
    for _ in range(2):
        harness.run(harness.admins.revoke(OWNER, "somebody"))
    events = harness.meta.rows("SELECT kind, details FROM event WHERE kind > 'admin_key.' ORDER BY event_id")
    events = [row for row in events if row[0].startswith("admin_key.")]
    assert [kind for kind, _ in events] == ["admin_key.added", "admin_key.revoked"]
    for _, details in events:
        assert (
            json.loads(details).items() >= {"by": "operator", "operator": GATEWAY_KEY_NAME, "name": "somebody"}.items()
        )


@pytest.mark.parametrize("name", ["", "-a", ".a", "A", "é", "a b", "a\0", "a\n", "a" * 64, "a/b"])
def test_invalid_key_names_are_rejected(harness: AdminKeyHarness, name: str) -> None:
    with pytest.raises(InvalidField, match="name"):
        harness.add(name)
    with pytest.raises(AdminKeyUnknown):
        harness.run(harness.admins.revoke(OWNER, name))
    assert harness.add("a.b_c-0" * 9)


@pytest.mark.parametrize("role", ["", "own", "VIEW", "view "])
def test_unassignable_role_is_rejected(harness: AdminKeyHarness, role: str) -> None:
    with pytest.raises(InvalidField, match="role"):
        harness.add("somebody", role)
    assert harness.run(harness.admins.keys()) == []


@pytest.mark.both_databases
def test_concurrent_adds_with_same_name_create_one_key(harness: AdminKeyHarness) -> None:
    results = harness.run_all(*(harness.admins.add(OWNER, "same", "view") for _ in range(6)))
    assert sum(isinstance(result, str) for result in results) == 1
    assert sum(isinstance(result, AdminKeyTaken) for result in results) == 5


def test_last_use_is_updated_at_hourly_intervals(harness: AdminKeyHarness) -> None:
    key = harness.add("somebody")

    def used_at() -> int | None:
        at: int | None = harness.meta.run(AdminKey.get_by_id, "somebody").last_used_at
        return at

    assert used_at() is None
    harness.check(key)
    first = used_at()
    assert first is not None
    assert first % MINUTE_US == 0
    harness.meta.age("admin_key", "last_used_at", 30 * MINUTE_US)
    within = used_at()
    harness.check(key)
    assert used_at() == within, "not written for every call"
    harness.meta.age("admin_key", "last_used_at", 30 * MINUTE_US)
    harness.check(key)
    now_at = used_at()
    assert now_at is not None
    assert now_at >= first


@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_view_key_works_while_database_is_read_only(harness: AdminKeyHarness) -> None:
    """Admins need read access most when writes are failing, for example because the disk is full."""
    key = harness.add("grafana", "view")
    harness.meta.run(lambda: DATABASE.execute_sql("PRAGMA query_only = 1"))
    try:
        assert harness.check(key).name == "grafana"
    finally:
        harness.meta.run(lambda: DATABASE.execute_sql("PRAGMA query_only = 0"))


# Key guessing


def test_too_many_guesses_block_even_valid_keys_from_that_host_only(harness: AdminKeyHarness) -> None:
    key = harness.add("somebody")
    for _ in range(MAX_TRIES):
        with pytest.raises(AdminKeyWrong):
            harness.check("wrong")
    for candidate in ("wrong", key, GATEWAY_KEY):
        with pytest.raises(TooManyTries):
            harness.check(candidate)
    admin: AdminIdentity = harness.run(harness.admins.check(key), host="198.51.100.2")
    assert admin.name == "somebody"


@pytest.mark.lengthy
@pytest.mark.parametrize("right", [GATEWAY_KEY, "named"])
def test_correct_key_in_burst_of_wrong_guesses_is_rate_limited(harness: AdminKeyHarness, right: str) -> None:
    key = harness.add("named") if right == "named" else right
    guesses = [f"wrong {n}" for n in range(60)]
    results = harness.run_all(*(harness.admins.check(guess) for guess in [*guesses, key, *guesses]))
    assert not [result for result in results if isinstance(result, AdminIdentity)]
    assert sum(isinstance(result, AdminKeyWrong) for result in results) == MAX_TRIES
    assert sum(isinstance(result, TooManyTries) for result in results) == 121 - MAX_TRIES


def test_valid_key_is_not_delayed_by_guesses_from_another_host(harness: AdminKeyHarness) -> None:
    """A dashboard uses a valid key while another host tries wrong keys."""
    key = harness.add("dashboard", "view")

    finished: list[None] = []

    async def look() -> int:
        CURRENT_PEER.set(PeerInfo("", "192.0.2.1", "a dashboard"))
        for _ in range(50):
            await harness.admins.check(key, AdminRole.VIEW)
        return len(finished)

    async def guess_once() -> None:
        with suppress(CloudError):
            await harness.admins.check("wrong")
        finished.append(None)

    async def guess() -> None:
        CURRENT_PEER.set(PeerInfo("", "198.51.100.2", "a guesser"))
        await asyncio.gather(*(guess_once() for _ in range(200)))

    (finished_meanwhile, _) = harness.run_all(look(), guess())
    assert finished_meanwhile < 150
    assert not harness.admins._guesses, "nothing is kept of hosts that are done"
