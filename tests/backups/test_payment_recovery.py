"""Test recovery from the nodes after the server is lost during purchases and a node plants forged backup files."""

from __future__ import annotations

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import grpc
import pytest

from cloudgrpc.core.backups.node_backups import BACKUP_PREFIX, SEGMENT_PREFIX
from cloudgrpc.core.monitoring.admin_warnings import (
    BackupFailedWarning,
    BackupForged,
    ChangesUnsaved,
    DatabaseEmpty,
    ReadOnlyAfterRestore,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json, warning_codes
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.acknowledged_files import seeded_rng
from support.clusters.settings import LOGGED, UNHURRIED
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

SETTINGS = {**UNHURRIED, **LOGGED, "upkeep_inventory_s": 1, "payments_look_s": 0.5}
PHONES = ("237670000001", "237670000015", "237670000011")  # pays immediately, pays later, declines


def redeem(user, code):
    request = pb.RedeemVoucherRequest(session_token=user.token, code=code)
    return user.cluster.payments.RedeemVoucher(request, timeout=CALL_S).payment


def plant_forged_pieces(cluster, node_id):
    """On one node, forge an extra piece for the newest backup and segment, and a newer one of each."""
    for prefix in (BACKUP_PREFIX, SEGMENT_PREFIX):
        last, path = max(item for item in cluster.chunk_files_and_pieces(node_id).items() if item[0].startswith(prefix))
        for chunk_id in (f"{int(last, 16) + 1:032x}", f"{prefix}f{'0' * 11}00010000"):
            shutil.copy(path, path.with_name(path.name.replace(last, chunk_id)))


@pytest.mark.sample
def test_server_loss_during_payments_loses_no_files_or_money(make_cluster):
    rng = seeded_rng()
    with SandboxServer() as campay:
        cluster = make_cluster(nodes=3, capacity_gb=500, **SETTINGS, **campay.variables())
        admin(cluster, "site", "set", "--name", "Ndi Drive", "--yes")
        old = cluster.enroll("old@example.org")
        free_bytes, data = old.quota(), rng.randbytes(100_000)
        file_id = old.upload("photo.jpg", data).file_id
        spent, revoked = admin_json(cluster, "voucher", "add", "starter", "--count", 2, "--yes")
        admin(cluster, "backups", "--now")

        new = cluster.enroll("new@example.org")
        admin(cluster, "voucher", "revoke", revoked["voucher_id"], "--yes")
        codes = [one["code"] for one in admin_json(cluster, "voucher", "add", "basic", "--count", 6, "--yes")]
        receipt = redeem(new, spent["code"])
        cluster.run_round("change log")

        alarms = {one.code for one in (BackupFailedWarning, DatabaseEmpty, ChangesUnsaved, ReadOnlyAfterRestore)}
        assert not warning_codes(cluster) & {*alarms, BackupForged.code}
        steps, last_step = [], rng.randrange(4, 14)
        phones = [rng.choice(PHONES) for _ in codes]

        def count(answer):
            steps.append(answer)
            if len(steps) >= last_step:
                cluster.kill_gateway()

        def shop(user, own_codes):
            with suppress(grpc.RpcError):
                for code, phone, tier in zip(own_codes, phones, ("starter", "basic", "standard"), strict=False):
                    count(user.buy(PHONES[0], "premium"))
                    count(redeem(user, code))
                    count(user.buy(phone, tier))

        with ThreadPoolExecutor() as pool:
            list(pool.map(shop, (old, new), (codes[:3], codes[3:])))
        assert len(steps) >= last_step
        for path in cluster.data.glob("metadata.sqlite3*"):
            path.unlink()
        plant_forged_pieces(cluster, "node2")
        cluster.start_gateway()
        cluster.wait(lambda: len(cluster.online()) == 3, what="the nodes at the empty gateway")
        assert DatabaseEmpty.code in warning_codes(cluster)
        assert "node2 has files that look like backups" in admin(cluster, "backups", "--restore", "newest", "--yes")
        assert warning_codes(cluster) & {DatabaseEmpty.code, ReadOnlyAfterRestore.code} == {ReadOnlyAfterRestore.code}

        def is_checked():
            state = admin_json(cluster, "reconcile")
            return not state["nodes_waiting"] and cluster.rows("SELECT 1 FROM event WHERE kind = 'payments.compared'")

        cluster.wait(is_checked, what="nodes and payments compared")
        admin(cluster, "reconcile", "--open", "--yes")
        cluster.wait(lambda: BackupForged.code in warning_codes(cluster), what="the warning")
        assert not warning_codes(cluster) & alarms
        old, new = cluster.login(old.email), cluster.login(new.email)
        assert old.download(file_id) == data

        transactions = campay.sandbox.transactions.values()
        cluster.wait(lambda: all(one.status != "PENDING" for one in transactions), what="all phones")
        paid = sorted((one.reference, one.operator_reference) for one in transactions if one.status == "SUCCESSFUL")
        credited = "SELECT reference, operator_reference FROM payment WHERE state = 'completed' AND mode <> 'voucher'"
        cluster.wait(lambda: sorted(cluster.rows(credited)) == paid, what="every franc credited")
        assert all(one.description.startswith("Ndi Drive ") for one in transactions)
        totals = admin_json(cluster, "--payments")["totals"]
        assert 0 < totals["fees"] < totals["balance"] == int(totals["collected"])
        (payment,) = admin_json(cluster, "--payments", "--search", f"{paid[0][1]}.")["payments"]
        assert (payment["transaction_ref"], payment["fee_xaf"]) == (paid[0][0], 0.2)

        assert redeem(new, spent["code"]) == receipt
        with rejected("FAILED_PRECONDITION", "voucher_used"):
            redeem(old, spent["code"])
        with rejected("NOT_FOUND", "voucher_unknown"):
            redeem(old, revoked["code"])
        # Retrying a redemption whose response was lost must only count it once.
        numbers = {redeem(old if code in codes[:3] else new, code).receipt_number for code in codes}
        assert len({*numbers, receipt.receipt_number}) == 7
        assert cluster.rows("SELECT COUNT(*) FROM payment WHERE mode = 'voucher'") == [(7,)]
        for user in (old, new):
            own = f"SELECT SUM(storage_bytes) FROM payment WHERE state = 'completed' AND email = '{user.email}'"
            assert user.quota() == free_bytes + cluster.rows(own)[0][0]
        admin(cluster, "check")
