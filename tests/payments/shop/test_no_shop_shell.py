"""Test a server that doesn't sell storage, then starts selling, then stops again."""

import re

import pytest

from cloudgrpc.core.clock import DAY_US
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.dav_client import DavClient
from support.clients.grpc_user import rejected, small_file
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.payments.shop_words import find_shop_words
from support.processes.program import free_port

pytestmark = pytest.mark.slow

ADVICE = re.compile(r"The admin can [\w ]*storage[\w ]*\. Contact: Marie, marie@example\.org")


@pytest.fixture(scope="module")
def drive(make_shared_cluster):
    site = {"site_sells": "false", "site_seller_name": "Marie", "site_contact_email": "marie@example.org"}
    # With these settings, countdowns advance in every maintenance run that a test requests.
    settings = IDLE | {"payments_remove_excess_days": 10, "upkeep_round_s": 0.02}
    return make_shared_cluster(nodes=2, capacity_gb=100, web_port=free_port(), **site, **settings)


def list_notifications(user):
    return user.cluster.history.ListNotices(pb.ListNoticesRequest(session_token=user.token)).notices


def test_quota_error_refers_to_admin_in_every_protocol(drive, tmp_path):
    user = drive.enroll("ada@example.org")
    drive.change("UPDATE account SET quota_bytes = 10 WHERE email = 'ada@example.org'")
    user.upload("small", bytes(10))
    ada = ShellUser(drive, tmp_path)
    ada.use_session(user)
    photo = ada.write("photo", bytes(50))
    with rejected("RESOURCE_EXHAUSTED", "quota_exceeded") as caught:
        user.upload("photo", bytes(50))
    screens = [
        f"{caught[0]} {caught[0].advice}",
        user.upload_small(small_file("photo", bytes(50)))[0].message,
        DavClient(user)("PUT", "/photo", 507, bytes(50)).text,
        ada.run_in_process("upload", str(photo), exit_code=Exit.LIMIT),
        ada.run_in_process("storage"),
    ]
    assert [screen for screen in screens if not ADVICE.search(screen)] == []
    screens.append(ada.run_in_process("help"))
    screens += [admin(drive, "--status"), admin(drive, "--user", user.email), drive.gateway.out.read_text()]
    assert find_shop_words("\n".join(screens)) == []
    assert "doesn't sell storage" in ada.run_in_process(
        "pay", "buy", "--tier", "starter", "--yes", exit_code=Exit.NOT_NOW
    )


@pytest.mark.release
def test_shared_quotas_block_selling_and_warn_if_enabled_in_settings(make_cluster):
    cluster = make_cluster(nodes=0, site_sells="false", cluster_accepted_copies=1, drive_overcommit=1000, **IDLE)
    assert "setup --sells yes" in admin(cluster, "site", "set", "--sells", "yes", "--yes", exit_code=Exit.NOT_NOW)
    assert admin_json(cluster, "site")["sells"] is False
    assert "shared_quotas" not in admin_json(cluster, "--status")["warning_codes"]

    cluster.kill_gateway()
    cluster.start_gateway(site_sells="true")
    assert "shared_quotas" in admin_json(cluster, "--status")["warning_codes"]
    admin(cluster, "site", "set", "--name", "Ndi", "--yes")
    admin(cluster, "site", "set", "--sells", "no", "--yes")
    admin(cluster, "site", "reset", "sells", "--yes", exit_code=Exit.NOT_NOW)


def test_disabling_sales_serves_existing_customers_and_deletes_nothing(drive, tmp_path):
    def order(request_id):
        request = pb.InitiatePaymentRequest(
            session_token=user.token, tier_id="month", provider="transfer", place_id=place_id, request_id=request_id
        )
        return drive.payments.InitiatePayment(request).payment_id

    def offer():
        return drive.payments.GetStorageTiers(pb.GetStorageTiersRequest(session_token=user.token))

    user = drive.enroll("bea@example.org")
    debtor = drive.enroll("carl@example.org")
    debtor.upload("photo", bytes(50))
    admin(drive, "site", "set", "--sells", "yes", "--yes")
    admin(drive, "price", "set", "month", "--size", "2MB", "--price", 100, "--days", 30, "--yes")
    admin(drive, "places", "add", "Till", "555111", "--holder", "Marie", "--yes")
    code = admin_json(drive, "voucher", "add", "month", "--yes")[0]["code"]
    place_id = offer().places[0].place_id
    payment_id = order("first")
    drive.change("UPDATE account SET quota_bytes = 10 WHERE email = 'carl@example.org'")
    drive.wait(lambda: drive.rows("SELECT 1 FROM countdown"), what="the countdown")

    admin(drive, "site", "set", "--sells", "no", "--yes")
    drive.wait(lambda: not drive.rows("SELECT 1 FROM countdown"), what="the end of the countdown")
    assert debtor.names() == ["photo"]
    with rejected("FAILED_PRECONDITION", "not_selling"):
        order("second")
    admin(drive, "voucher", "add", "month", "--yes", exit_code=Exit.NOT_NOW)
    stopped = offer()
    assert (stopped.mode, len(stopped.tiers), stopped.has_unused_vouchers) == ("", 0, True)

    # A retry still finds the payment in progress, which then completes with a receipt.
    assert order("first") == payment_id
    claim = pb.ClaimPaymentRequest(session_token=user.token, payment_id=payment_id, text="QGH7KL9M2X")
    drive.payments.ClaimPayment(claim)
    admin(drive, "payment", "confirm", "QGH7KL9M2X", "--amount", 100, "--yes")
    assert list_notifications(user)[0].subject == "Your receipt"
    assert offer().plan.until
    bea = ShellUser(drive, tmp_path)
    bea.use_session(user)
    assert "\n  pay " in bea.run_in_process("help")
    assert payment_id in bea.run_in_process("pay", "history", "--json")
    assert "Payments" in admin(drive, "--status")

    drive.change(f"UPDATE storage_grant SET granted_at = granted_at - {29 * DAY_US}")
    drive.change("UPDATE plan SET check_at = 1")
    drive.run_round("shop")
    reminder = list_notifications(user)[0]
    assert (reminder.subject, reminder.path) == ("Your storage plan expires soon", "/storage")
    assert find_shop_words(reminder.advice) == []

    drive.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=debtor.token, code=code))
    assert not offer().has_unused_vouchers
