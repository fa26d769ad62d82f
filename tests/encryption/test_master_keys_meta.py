"""Test the master keys shown to admins, how many accounts need each key, and how gateways agree on one."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING

import pytest

from cloudgrpc.common.trust import secrets_backup
from cloudgrpc.config import Config, Data
from cloudgrpc.core.encryption.gateway_keys import KeyReport
from cloudgrpc.core.encryption.rotation import MasterKeys
from cloudgrpc.errors import MasterKeyElsewhere, MasterKeyMissing
from cloudgrpc.gateway.actions.encryption.master_keys import MasterKeys as GatewayMasterKeys
from cloudgrpc.gateway.actions.encryption.rewrapping import KeyRewrapper
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.encryption import key_agreement, key_reports, master_keys, sealing
from cloudgrpc.gateway.meta.encryption.master_keys import MasterKeyUsage
from cloudgrpc.gateway.meta.nodes import live_gateways, nodes
from support.metadata.meta_database import HOUR, sealing_with

if TYPE_CHECKING:
    from pathlib import Path

    from support.metadata.meta_database import Meta

pytestmark = [pytest.mark.both_databases, pytest.mark.quick, pytest.mark.usefixtures("keyring")]

OLD, NEW = {"11111111": b"\x01" * 32}, {"22222222": b"\x02" * 32}


def create_account_with_key(database: Meta, keys: MasterKeys) -> None:
    """Create an account whose key is encrypted with the current master key of `keys`."""
    with sealing_with(keys):
        database.run(sealing.account_key, database.enroll().account_id)


def read_key_uses(database: Meta, keys: MasterKeys | None) -> list[MasterKeyUsage]:
    with sealing_with(keys):
        return database.read(master_keys.list_usage)


def test_unused_master_key_is_listed(database: Meta) -> None:
    database.enroll()  # an account has no key until it stores encrypted content
    assert read_key_uses(database, MasterKeys(OLD, "11111111")) == [MasterKeyUsage("11111111", 0, True, True)]
    assert read_key_uses(database, None) == []


def test_key_uses_count_accounts_per_master_key_with_current_key_first(database: Meta) -> None:
    for _ in range(3):
        create_account_with_key(database, MasterKeys(OLD, "11111111"))
    both = MasterKeys({**OLD, **NEW}, "22222222")
    create_account_with_key(database, both)
    assert read_key_uses(database, both) == [
        MasterKeyUsage("22222222", 1, True, True),
        MasterKeyUsage("11111111", 3, False, True),
    ]
    alone = MasterKeys(NEW, "22222222")
    assert read_key_uses(database, alone) == [
        MasterKeyUsage("22222222", 1, True, True),
        MasterKeyUsage("11111111", 3, False, False),
    ]


# One master key for all gateways


def claim_at_startup(database: Meta, keys: MasterKeys) -> None:
    """Agree on the cluster's master key, as a gateway does when it starts."""
    with sealing_with(keys):
        database.run(sealing.claim)


def claimed_key_id(database: Meta) -> str:
    ((key_id,),) = database.rows("SELECT master_key_id FROM cluster")
    return str(key_id)


OLD_ONLY, NEW_ONLY = MasterKeys(OLD, "11111111"), MasterKeys(NEW, "22222222")
BOTH_OLD_CURRENT, BOTH_NEW_CURRENT = MasterKeys({**OLD, **NEW}, "11111111"), MasterKeys({**OLD, **NEW}, "22222222")


def test_second_gateway_with_different_master_key_is_rejected(database: Meta) -> None:
    database.run(schema.cluster_id)
    with sealing_with(OLD_ONLY):
        database.run(sealing.claim)
        database.run(nodes.acquire_leases, ["upkeep"], "the first", HOUR)
    if database.is_postgres:
        with pytest.raises(MasterKeyElsewhere, match="11111111"):
            claim_at_startup(database, NEW_ONLY)
        with sealing_with(None), pytest.raises(MasterKeyElsewhere):
            database.read(sealing.check_can_create_key)
        assert claimed_key_id(database) == "11111111"
    claim_at_startup(database, BOTH_OLD_CURRENT)
    claim_at_startup(database, BOTH_NEW_CURRENT)
    assert claimed_key_id(database) == "11111111"


def test_concurrent_gateway_startups_agree_on_one_master_key(database: Meta) -> None:
    database.run(schema.cluster_id)
    ids = [f"{number}" * 8 for number in range(1, 7)]
    results = database.race(
        [partial(key_agreement.claim_master_key, frozenset({key_id}), key_id, is_starting=True) for key_id in ids]
    )
    if database.is_postgres:  # SQLite has only one gateway, which can use any key
        assert [type(result) for result in results].count(type(None)) == 1
        assert [type(result) for result in results].count(MasterKeyElsewhere) == 5
    assert claimed_key_id(database) in ids


def test_unused_master_key_of_stopped_gateway_does_not_block_another(database: Meta) -> None:
    database.run(schema.cluster_id)
    claim_at_startup(database, OLD_ONLY)
    database.age("lease", "until_at", HOUR)
    claim_at_startup(database, NEW_ONLY)
    assert claimed_key_id(database) == "22222222"
    # If the first gateway comes back, or never really stopped, it can't encrypt anything.
    if database.is_postgres:
        with pytest.raises(MasterKeyElsewhere):
            create_account_with_key(database, OLD_ONLY)
    with sealing_with(OLD_ONLY):
        asyncio.run(KeyRewrapper(database.database).round())  # finds no key to rewrap
    assert claimed_key_id(database) == "22222222"
    create_account_with_key(database, NEW_ONLY)
    with pytest.raises(MasterKeyMissing):
        claim_at_startup(database, OLD_ONLY)
    with pytest.raises(MasterKeyMissing):
        create_account_with_key(database, OLD_ONLY)


def test_old_master_key_is_not_needed_after_rotation(database: Meta) -> None:
    database.run(schema.cluster_id)
    claim_at_startup(database, OLD_ONLY)
    create_account_with_key(database, OLD_ONLY)
    database.run(nodes.acquire_leases, ["upkeep"], "a gateway", HOUR)
    with pytest.raises(MasterKeyMissing):
        claim_at_startup(database, NEW_ONLY)
    with sealing_with(BOTH_NEW_CURRENT):
        asyncio.run(KeyRewrapper(database.database).round())
    assert claimed_key_id(database) == "22222222"
    claim_at_startup(database, NEW_ONLY)
    create_account_with_key(database, NEW_ONLY)
    with pytest.raises(MasterKeyMissing):
        claim_at_startup(database, OLD_ONLY)


def test_unused_master_key_can_be_replaced_and_removed(database: Meta) -> None:
    database.run(schema.cluster_id)
    current_keys = [OLD_ONLY]
    with sealing_with(OLD_ONLY):
        sealing.bind(lambda: current_keys[0])
        database.run(sealing.claim)
        current_keys[0] = NEW_ONLY
        asyncio.run(KeyRewrapper(database.database).round())
    assert claimed_key_id(database) == "22222222"
    create_account_with_key(database, NEW_ONLY)


def report_keys(database: Meta, process_id: str, keys: MasterKeys) -> None:
    database.run(live_gateways.renew, process_id, "host", HOUR)
    database.run(key_reports.store, process_id, KeyReport(process_id, keys.current, frozenset(keys.keys)))


def test_gateway_without_nodes_learns_that_the_master_key_is_backed_up(database: Meta, tmp_path: Path) -> None:
    if not database.is_postgres:
        pytest.skip("SQLite has only one gateway")
    database.run(schema.cluster_id)
    configs = {name: Config(data=Data(folder=str(tmp_path / name))) for name in ("first", "second")}
    first, second = (
        GatewayMasterKeys(database.database, name, name, is_shared=True, config=config)
        for name, config in configs.items()
    )
    for name in configs:
        database.run(live_gateways.renew, name, "host", HOUR)
    with sealing_with(OLD_ONLY):
        for gateway in (first, second):
            asyncio.run(gateway.report())
        assert second.has_unsaved()

        secrets_backup.record_backup(configs["first"], tmp_path / "kit", list(OLD))
        first = GatewayMasterKeys(database.database, "first", "first", is_shared=True, config=configs["first"])
        for gateway in (first, second):
            asyncio.run(gateway.report())
        assert not second.has_unsaved()
    with sealing_with(BOTH_NEW_CURRENT):
        assert second.has_unsaved()


def test_new_key_wraps_once_all_gateways_accept_it_and_rewraps_once_all_use_it(database: Meta) -> None:
    if not database.is_postgres:
        pytest.skip("SQLite has only one gateway")

    def add_account_and_rewrap() -> dict[str, int]:
        create_account_with_key(database, BOTH_NEW_CURRENT)
        with sealing_with(BOTH_NEW_CURRENT):
            asyncio.run(KeyRewrapper(database.database).round())
        return {usage.key_id: usage.accounts for usage in read_key_uses(database, BOTH_NEW_CURRENT)}

    database.run(schema.cluster_id)
    claim_at_startup(database, OLD_ONLY)
    report_keys(database, "first", BOTH_NEW_CURRENT)
    database.run(live_gateways.renew, "second", "host", HOUR)  # running, but yet to report
    assert add_account_and_rewrap() == {"11111111": 1, "22222222": 0}
    report_keys(database, "second", OLD_ONLY)
    assert add_account_and_rewrap() == {"11111111": 2, "22222222": 0}
    assert database.read(key_reports.read).list_users("11111111") == ["first", "second"]
    report_keys(database, "second", BOTH_OLD_CURRENT)
    assert add_account_and_rewrap() == {"11111111": 2, "22222222": 1}
    assert claimed_key_id(database) == "11111111"
    database.run(live_gateways.withdraw, "second")
    assert add_account_and_rewrap() == {"11111111": 0, "22222222": 4}


def test_gateway_that_missed_a_rotation_does_not_go_back_to_the_removed_key(database: Meta) -> None:
    if not database.is_postgres:
        pytest.skip("SQLite has only one gateway")

    def add_account_and_rewrap(keys: MasterKeys) -> dict[str, int]:
        create_account_with_key(database, keys)
        with sealing_with(keys):
            asyncio.run(KeyRewrapper(database.database).round())
        return {usage.key_id: usage.accounts for usage in read_key_uses(database, keys)}

    database.run(schema.cluster_id)
    claim_at_startup(database, OLD_ONLY)
    report_keys(database, "first", BOTH_NEW_CURRENT)
    assert add_account_and_rewrap(BOTH_NEW_CURRENT) == {"11111111": 0, "22222222": 1}
    report_keys(database, "first", NEW_ONLY)
    database.run(live_gateways.withdraw, "first")
    report_keys(database, "second", BOTH_OLD_CURRENT)
    assert add_account_and_rewrap(BOTH_OLD_CURRENT) == {"11111111": 0, "22222222": 2}

    # An admin can still go back to it on purpose.
    report_keys(database, "second", BOTH_NEW_CURRENT)
    report_keys(database, "second", BOTH_OLD_CURRENT)
    assert add_account_and_rewrap(BOTH_OLD_CURRENT) == {"11111111": 3, "22222222": 0}


def test_changed_digest_key_is_detected(database: Meta) -> None:
    database.run(schema.cluster_id)
    assert [database.run(key_agreement.record_digest_key, key) for key in ("aa", "aa", "bb", "bb")] == [
        True,
        True,
        False,
        True,
    ]
