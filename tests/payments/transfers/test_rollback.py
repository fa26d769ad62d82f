"""Test that release 0.7.0 replays transfers and holds from this release after a rollback."""

import json
import subprocess

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.seller_phone import NAIROBI, FakeMpesaAccount, forward
from support.files.media_files import DOUALA, jpeg
from support.processes.program import ROOT, free_port
from support.releases.earlier_releases import roll_back_database

pytestmark = pytest.mark.release

RELEASE_0_7_0 = "030f443"
MONTH = {"tier_id": "month", "name": "Month", "storage_mb": 10, "price_xaf": 1500, "days": 30}
SITE = {"site_country": "KE", "site_currency": "KES", "site_time_zone": NAIROBI.key}


def test_rollback_to_0_7_0_keeps_payment_confirmed_by_number_and_holds(make_cluster, tmp_path):
    release = tmp_path / "release"
    release.mkdir()
    sources = subprocess.check_output(["git", "archive", RELEASE_0_7_0, "cloudgrpc", "config.toml"], cwd=ROOT)
    subprocess.run(["tar", "-xC", release], input=sources, check=True)
    cluster = make_cluster(
        nodes=1, start=False, production=True, web_port=free_port(), payments_tiers=json.dumps([MONTH]), **SITE
    )
    cluster.checkout = release
    jane = cluster.start().enroll("jane@example.org")
    cluster.stop_gateway()
    cluster.checkout = ROOT
    cluster.start_gateway()

    # The rollback has to get past a column that 0.7.0 doesn't have.
    jane.upload("IMG_1.jpg", jpeg(position=DOUALA))
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM media WHERE location != ''"), what="the photo's location")

    admin(cluster, "places", "add", "M-Pesa", "0711000900", "--holder", "Shop", "--yes")
    rules = ("--sender", "MPESA", "--confirm", "yes", "--storage-only", "yes")
    url = admin_json(cluster, "forwarder", "connect", *rules, "--yes")["url"]
    mpesa = FakeMpesaAccount(zone=NAIROBI)
    forward(url, mpesa.receive("ULTABCQZXA", 7))
    (tmp_path / "statement.csv").write_text(mpesa.statement)
    admin(cluster, "transactions", "add", tmp_path / "statement.csv")
    (place,) = cluster.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=jane.token)).places
    method = {"provider": "transfer", "place_id": place.place_id, "currency": "KES", "phone_number": "0712345111"}
    cluster.payments.InitiatePayment(pb.InitiatePaymentRequest(session_token=jane.token, tier_id="month", **method))
    forward(url, mpesa.receive("ULTABCQZXB", 1500))
    forward(url, FakeMpesaAccount(90_000, zone=NAIROBI).receive("ULTABCQZXC", 1500))
    admin(cluster, "transactions", "exclude", "ULTABCQZXC")
    quota_bytes = jane.quota()
    cluster.run_round("backups")
    cluster.stop_gateway()

    roll_back_database(cluster, release)
    cluster.start_gateway()
    query = "SELECT state, operator_reference FROM payment"
    cluster.wait(lambda: cluster.rows(query) == [("completed", "ULTABCQZXB")], what="the replayed payment")
    assert cluster.rows("SELECT quota_bytes FROM account") == [(quota_bytes,)]
    assert cluster.rows("SELECT hold FROM incoming_transaction WHERE transaction_id = 'ULTABCQZXC'") == [("excluded",)]
