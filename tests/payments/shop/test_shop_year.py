"""Simulate a year of time-limited storage on a real cluster, using the `pay` and `admin` commands."""

from __future__ import annotations

import csv
import json
from datetime import datetime, timedelta

import pytest

from cloudgrpc.errors import Exit, InvalidField, VoucherUnknown
from support.clients.admin_cli import admin, admin_json
from support.clients.dav_client import DavClient
from support.clients.file_transfers import MIB, content
from support.clients.shell_user import ShellUser
from support.clusters.settings import IDLE
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

EMAIL, PHONE, UNCONFIRMED_PHONE = "aicha@example.org", "237670000001", "237670000012"


@pytest.fixture
def shop(make_cluster):
    with SandboxServer() as campay:
        settings = {**IDLE, **campay.variables(), "web_port": free_port(), "upkeep_round_s": 0.5}
        cluster = make_cluster(start=False, movable=True, cluster_write_quorum=1, drive_overcommit=100, **settings)
        cluster.start_gateway()
        cluster.start_nodes("node1")
        yield cluster


def test_plan_over_a_year_with_reminder_renewal_expiry_and_late_payment(shop, tmp_path):
    def turn_to(day, until):
        shop.set_wrong_clock(timedelta(days=day))
        shop.wait(lambda: not admin_json(shop, "clock")["confirmed"])
        admin(shop, "clock", "--confirm", "--force", "--yes")
        shop.wait(lambda: shop.rows(f"SELECT 1 FROM plan WHERE {until}"), what=until)
        aicha.use_session(user := shop.login(EMAIL))
        return user

    def facts(*words):
        output = aicha.run_in_process(*words, "--json")
        return json.loads(output[output.index("{") :])

    def says(text, *words, exit_code=Exit.OK):
        output = aicha.run_in_process(*words, exit_code=exit_code)
        assert text in " ".join(output.split())

    aicha = ShellUser(shop, tmp_path)
    aicha.use_session(shop.enroll(EMAIL))
    admin(shop, "quota", EMAIL, "0", "--yes")
    says("You don't have any storage", "storage")
    admin(shop, "price", "set", "month", "--size", "2MB", "--xaf", 100, "--days", 30, "--yes")
    assert "10.0 GB for 365 days, for 5,000 XAF" in admin(shop, "price", "example", "--yes")
    admin(shop, "site", "set", "--seller-name", "Ndi SARL", "--seller-tax-id", "M0123", "--yes")
    admin(shop, "site", "set", "--blocked-domains", "trash.example,junk.example", "--yes")
    assert admin_json(shop, "site")["blocked_domains"] == ["junk.example", "trash.example"]

    suggestion = "30 days would be enough. To buy it for 200 XAF, run: pay buy --tier month --quantity 2"
    says(suggestion, "pay", "tiers", "--need", "3MB")
    says("Seller Ndi SARL", "pay", "buy", "--tier", "month", "--quantity", "2", "--phone", PHONE, "--yes")
    first, photo = facts("pay", "status"), aicha.write("wedding", content(3 * MIB))
    aicha.run_in_process("upload", str(photo))

    turn_to(24, "reminders > 0")
    says("To renew Month, run: pay renew", "storage")
    assert [plan["email"] for plan in admin_json(shop, "sales")["ending"]] == [EMAIL]
    second = facts("pay", "renew", "--yes")
    assert (second["valid_from"], second["quota_bytes"]) == (first["valid_until"], 4 * MIB)
    until, began = datetime.fromisoformat(second["valid_until"]), datetime.fromisoformat(first["valid_from"])
    assert until - began == timedelta(days=60)

    dav, note = DavClient(turn_to(365, "ended_at IS NOT NULL")), aicha.write("note", b"more")
    says("over your storage limit. You can view and delete files, but you can't add new ones", "storage")
    says("Your paid storage expired on", "upload", str(note), exit_code=Exit.LIMIT)
    assert "Your paid storage expired on" in dav("PUT", "/note", 507, b"more").text
    assert dav.read("/wedding") == photo.read_bytes()
    says("of storage from", "pay", "renew", "--yes")
    aicha.run_in_process("upload", str(note))

    sold, spare = admin_json(shop, "voucher", "add", "photos10-year", "--count", 2, "--note", "Kiosk", "--yes")
    admin(shop, "voucher", "revoke", spare["voucher_id"], "--yes")
    says("voucher doesn't exist", "pay", "redeem", spare["code"], exit_code=VoucherUnknown.exit_code)
    says("Receipt No. 1 Seller Ndi SARL Tax number M0123", "pay", "redeem", *sold["code"].lower().split("-"))
    assert facts("storage")["plan"]["storage_bytes"] == 10 << 30
    (listed,) = admin_json(shop, "voucher", "list")
    (line,) = csv.DictReader(admin(shop, "sales", "--csv").splitlines())
    assert (line["receipt_number"], line["amount_xaf"], line["payment_id"]) == ("1", "5000", listed["payment_id"])
    assert line["valid_until"] == facts("storage")["plan"]["until"]
    assert "Renewed: 0 of 0 paid periods" in admin(shop, "sales")

    aicha.run_in_process("pay", "buy", "--tier", "month", "--phone", UNCONFIRMED_PHONE, "--yes", "--no-wait")
    more = ("pay", "buy", "--tier", "month", "--quantity", "3", "--phone", UNCONFIRMED_PHONE, "--yes", "--no-wait")
    says("(quantity: 1) is still pending", *more, exit_code=InvalidField.exit_code)
    aicha.environment["CLOUDGRPC_KEY"] = dav.key
    assert facts("storage")["sources"] is None
