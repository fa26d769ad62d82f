"""Tests for managing a cluster in the admin console."""

from __future__ import annotations

import csv
import os
import re
import shlex
from contextlib import closing
from datetime import datetime

import pypdfium2
import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clients.grpc_user import rejected
from support.clusters.cluster import LocalCluster
from support.clusters.database_snapshot import DatabaseSnapshot
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.faults.failing_tasks import allow_updates, fail_for_minutes, reject_updates
from support.processes.program import free_port
from support.servers.campay_sandbox import SandboxServer

pytestmark = pytest.mark.slow

HEALTHY = "All files are fully replicated."
ASKS_BEFORE_LEAVING = "!dispatchEvent(new Event('beforeunload', { cancelable: true }))"


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    with SandboxServer() as sandbox:
        settings = {**IDLE, **sandbox.variables(), "web_port": free_port()}
        cluster = LocalCluster(tmp_path_factory.mktemp("shop"), nodes=1, capacity_gb=100, **settings)
        try:
            yield cluster.start()
        finally:
            cluster.close()


@pytest.fixture
def two_nodes(tmp_path):
    cluster = TlsCluster(tmp_path, nodes=2, web_port=free_port(), upkeep_inventory_s=3600)
    try:
        yield cluster.start()
    finally:
        cluster.close()


@pytest.mark.sample
def test_bulk_invite_sends_valid_entries_and_keeps_ambiguous_one_for_correction(shop, console):
    tab = console(shop, "/people", "phone")
    dialog = tab.page.get_by_role("dialog")
    tab.page.get_by_role("button", name="Invite", exact=True).click()
    dialog.get_by_label("Email addresses").fill("Zoé Ndi <zoe@class.example>\nmarie abena@class.example")
    dialog.get_by_role("button", name="Invite").click()
    expect(dialog.get_by_label("Email addresses")).to_have_value("marie abena@class.example")
    assert shop.rows("SELECT email FROM invitation") == [("zoe@class.example",)]


def test_overview_shows_compression_savings(two_nodes, console):
    two_nodes.enroll("alice@example.org").upload("zeros", bytes(3 << 20))
    console(two_nodes).sees("Compression is saving 6 MB on the nodes.")


def test_overview_omits_zone_capacity_on_one_machine(two_nodes, console):
    tab = console(two_nodes)
    tab.sees("Storage pool")
    expect(tab.page.get_by_text("different zone")).to_have_count(0)


def test_overview_shows_failing_task_until_it_recovers(movable_cluster, console):
    cluster = movable_cluster
    alice = cluster.enroll("alice@example.org")
    alice.delete(alice.upload("old.txt", b"old").file_id)
    reject_updates(cluster, "entry", "purged_at")
    cluster.pass_time(31 * 86_400)
    fail_for_minutes(cluster, "old trash")
    tab = console(cluster)
    expect(tab.page.get_by_text("The maintenance task “old trash” keeps failing")).to_be_visible()
    row = tab.page.get_by_role("row").filter(has_text="old trash")
    expect(row).to_contain_text("Failing since")
    expect(row).to_contain_text("IntegrityError")

    allow_updates(cluster, "entry")
    cluster.run_round("old trash")
    expect(row).to_have_count(0)
    expect(tab.page.get_by_text("keeps failing")).to_have_count(0)


def test_console_restores_outdated_database_from_nodes(make_cluster, console):
    cluster = make_cluster(nodes=1, web_port=free_port(), **(IDLE | {"cluster_heartbeat_s": 0.5}))
    alice = cluster.enroll("alice@example.org")
    cluster.run_round("backups")
    with closing(DatabaseSnapshot(cluster)) as snapshot:
        for name in ("a", "b"):
            alice.upload(name, b"newer")
            cluster.run_round("change log")
        cluster.kill_gateway()
        snapshot.restore()
    cluster.start_gateway()
    cluster.run_round("timelines")

    page = console(cluster).page
    dialog = page.get_by_role("dialog")
    page.get_by_role("button", name="Keep this database").click()
    expect(dialog).to_contain_text("Files only in the state on the nodes: 2")
    expect(dialog).to_contain_text("will be copied to a Recovered folder")
    expect(dialog).not_to_contain_text("work again")
    dialog.get_by_role("button", name="Cancel").click()
    page.get_by_role("button", name="Restore from nodes").click()
    dialog.get_by_role("button", name="Restore from nodes").click()
    expect(page.get_by_role("button", name="Allow writes")).to_be_visible()
    assert sorted(cluster.login(alice.email).names()) == ["a", "b"]


def test_warnings_and_node_problem_are_shown_in_both_languages(make_cluster, console):
    cluster = make_cluster(nodes=1, web_port=free_port(), node_disk_reserve_mb=1_000_000_000, **IDLE)
    tab = console(cluster)
    warnings = tab.page.locator("b")  # the event list contains the same text
    expect(warnings.filter(has_text="the disks are full (node1)")).to_be_visible()
    tab = console(cluster, "", "phone", "fr")
    problem = r"il reste [\d,]+\s[kMGT]o sur son disque, alors qu’une réserve de 953,7\sTo"
    expect(tab.page.locator("b", has_text="les disques sont pleins")).to_be_visible()
    tab.page.goto("/admin/nodes/node1")
    expect(tab.page.get_by_text(re.compile(f"^{problem}")).first).to_be_visible()


def test_permanently_failed_jobs_are_shown_in_both_languages(make_cluster, console):
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    cluster.change(
        "INSERT INTO job (kind, subject, created_at, reason, given_up_at)"
        " SELECT 'video_copy', 'film', created_at, 'data_lost', created_at FROM cluster"
    )
    for how, text in ((("desktop", "en"), "were aborted"), (("phone", "fr"), "ont été abandonnées")):
        tab = console(cluster, "", *how)
        warning = tab.page.locator("b", has_text=text)
        expect(warning).to_contain_text("1 video_copy (data_lost)")
        expect(tab.page.get_by_text("cloudgrpc admin retry-previews")).to_be_visible()


def test_admin_reviews_and_applies_one_lowered_setting(make_cluster, console):
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    alice = cluster.enroll("alice@example.org")
    for number in range(4):
        alice.upload("report", bytes([number]))
    cluster.stop_gateway()
    cluster.start_gateway(drive_keep_versions=2, drive_trash_days=7)
    page = console(cluster, "", "phone", "en").page
    warning = page.locator("li", has_text="keep_versions was lowered from 10 to 2")
    warning.get_by_role("button", name="Review").click()
    expect(page.get_by_text("Up to 2 previous versions will be permanently deleted.")).to_be_visible()
    page.get_by_role("button", name="Apply now").click()
    expect(warning).to_have_count(0)
    assert [each["name"] for each in admin_json(cluster, "retention") if each["lower_value"]] == ["trash_days"]


def test_admin_publishes_terms_and_messages_everyone_without_locking_users_out(make_cluster, visit, console):
    def change(setting, label, text):
        row = admin_tab.page.get_by_role("listitem").filter(has_text=admin_tab.say(setting))
        row.get_by_role("button", name=admin_tab.say("Change")).click()
        if label == "Pays":
            expect(admin_tab.page.locator("dialog")).to_contain_text("Pays d’hébergement de nos serveurs")
        admin_tab.page.locator("dialog").get_by_label(label).fill(text)
        admin_tab.answer("Save")

    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    user = cluster.enroll("old@example.org")
    user.mkdir("Photos de mariage")
    admin_tab = console(cluster, "/settings", "desktop", "fr")
    change("Server countries", "Pays", "Cameroun")
    admin_tab.page.get_by_role("link", name="Version").wait_for()
    user_tab = visit(user, "/", "phone", "fr")
    user_tab.sees("Please read and accept our latest terms. You can still access your files.")
    user_tab.lists("Photos de mariage")
    user_tab.press("Read", "link")
    expect(user_tab.page.locator("main")).to_contain_text("Ce texte est un modèle")

    change("Terms and privacy", "Français", "Nos règles.\n<i>Relues.")
    user_tab.press("I accept")
    expect(user_tab.page.get_by_role("alert")).to_contain_text("viennent d’être mises à jour")
    expect(user_tab.page.locator("main")).to_contain_text("<i>Relues.")
    user_tab.assert_accessible()
    assert not cluster.rows("SELECT version FROM acceptance")

    admin_tab.page.goto("/admin/people")
    admin_tab.press("Message everyone")
    admin_tab.page.get_by_label("Français").fill("Arrêt dimanche <b>à 8 h.")
    admin_tab.answer("Send")
    user_tab.page.goto("/")
    note = user_tab.page.locator(".note", has_text="Arrêt dimanche <b>à 8 h.")
    expect(note).to_be_visible()
    note.get_by_role("link").click()
    expect(user_tab.page.locator(".notices li")).to_contain_text("Message de l’administrateur")
    expect(user_tab.page.locator(".bell")).to_have_text("")
    user_tab.press("Read", "link")
    user_tab.press("I accept")
    user_tab.lists("Photos de mariage")
    expect(user_tab.page.locator(".note.warn")).to_have_count(0)
    assert len(cluster.rows("SELECT version FROM acceptance")) == 1


def test_abuse_report_without_javascript_leads_to_takedown_explained_to_owner(make_cluster, chromium, console, visit):
    note, reason = "<img src=x onerror=alert(1)> On me demande mon code MoMo", "Reason (shown to the user)"
    cluster = make_cluster(nodes=1, web_port=free_port(), **IDLE)
    owner = cluster.enroll("paul@example.cm")
    url = owner.link(owner.upload("gagnez.txt", b"Envoyez votre code").file_id).url
    with chromium.new_context(locale="fr", java_script_enabled=False, viewport={"width": 360, "height": 640}) as phone:
        visitor = phone.new_page()
        visitor.goto(url)
        visitor.get_by_role("link", name="Signaler ce lien").click()
        visitor.get_by_label("Pourquoi signalez-vous ce lien").fill(note)
        visitor.get_by_role("button", name="Envoyer le signalement").click()
        expect(visitor.get_by_role("status")).to_contain_text("Merci")

        tab = console(cluster, "", "phone", "fr")
        expect(tab.page.get_by_text("Nombre de liens signalés qu’un administrateur doit examiner : 1.")).to_be_visible()
        tab.press("Review", "link")
        expect(tab.page.get_by_text(note)).to_be_visible()
        tab.assert_accessible()
        tab.press("Review")
        with tab.context.expect_page() as opened:
            tab.press("Open link (files may be harmful)", "link")
        expect(opened.value.get_by_role("heading", name="gagnez.txt")).to_be_visible()
        opened.value.close()
        tab.press("Close")
        tab.press("Take down")
        tab.answer("Take down", {reason: "Hameçonnage"})
        visitor.goto(url)
        expect(visitor.get_by_role("heading")).to_have_text("Ce lien ne fonctionne plus")

        visit(owner, "/shared?by=me", "phone", "fr").sees("disabled by an admin")
        expect(visit(owner, "/notices", "phone", "fr").page.get_by_text("/gagnez.txt : Hameçonnage")).to_be_visible()

        tab.press("Edit blocked files")
        tab.answer("Edit blocked files", {reason: "Tout", "Block only these files": "/"})
        tab.press("Suspend all links")
        tab.answer("Suspend all links", {reason: "Récidive"})
        for undo in ("Reactivate links", "Undo takedown"):
            tab.press(undo)
            tab.answer(undo)
        visitor.goto(url)
        expect(visitor.get_by_role("heading")).to_have_text("gagnez.txt")

        tab.page.goto("/admin/links")  # as for a complaint received by email
        tab.press("Take down")
        tab.answer("Take down", {reason: "Plainte"})
        with rejected("PERMISSION_DENIED", "content_taken_down"):
            owner.link(owner.resolve("/gagnez.txt").file.file_id)


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])
def test_add_node_defaults_to_another_machine_if_one_can_connect(tmp_path, console, host):
    with closing(
        TlsCluster(tmp_path, nodes=0, web_port=free_port(), cluster_listen=f"{host}:{free_port()}")
    ) as cluster:
        tab = console(cluster.start(), "/nodes")
        tab.press("Add node")
        assert tab.page.get_by_label("Node address").input_value() == host
        tab.page.close()


def test_cluster_recovers_from_dead_node_using_only_console(two_nodes, console):
    alice, content = two_nodes.enroll("alice@example.org"), os.urandom(1 << 20)
    file_id = alice.upload("thesis.pdf", content).file_id
    tab = console(two_nodes)
    tab.sees(HEALTHY)
    tab.sees("1 MB in the last 24 hours")
    two_nodes.take_offline("node2")
    tab.sees("node2 has been offline")
    expect(tab.page.get_by_title("node.offline")).to_be_visible()
    expect(tab.page.locator("h1")).not_to_contain_text(HEALTHY)
    tab.assert_accessible()
    tab.press("View node2", "link")
    tab.press("Remove")
    tab.sees("No files will be lost.")
    tab.answer("Remove node2")
    tab.press("Add node")
    tab.answer("Continue", {"Name": "box", "Node address": "0.0.0.0"})
    assert tab.press_and_read_clipboard("Copy").endswith(" | sudo cloudgrpc setup node --join - --yes --capacity 2")
    assert tab.press_and_read_clipboard("Copy command").startswith("cloudgrpc node box ")
    tab.press("Close")
    tab.press("Add node")
    tab.answer("Continue")
    command, code = shlex.split(tab.press_and_read_clipboard("Copy")), tab.press_and_read_clipboard("Copy code")
    assert command[:3] + command[4:] == ["cloudgrpc", "node", "node3", "2", "--host", "127.0.0.1", "--join", "-"]
    assert code not in tab.page.content()
    tab.sees("Waiting for node3")
    (two_nodes.folder / "code").write_text(code)
    two_nodes.start_node(
        "node3", data=two_nodes.folder / "other", more_words=["--join", str(two_nodes.folder / "code")]
    )
    tab.sees("node3 has joined")
    tab.press("Close")
    tab.press("Overview", "link")
    tab.sees(HEALTHY)
    two_nodes.take_offline("node1")
    assert alice.download(file_id) == content

    # The last copy of a file can't be discarded with a click.
    tab.sees("node1 has been offline")
    tab.press("View node1", "link")
    tab.press("Remove")
    tab.answer("Remove node1")
    two_nodes.take_offline("node3")
    tab.press("Overview", "link")
    tab.sees("Some files can't be read until an offline node comes back online.")
    tab.press("View node3", "link")
    tab.press("Remove")
    tab.sees("1 file is stored only on node3")
    tab.sees("thesis.pdf")
    expect(tab.page.get_by_role("button", name="Remove node3")).to_be_disabled()
    tab.press("Cancel")
    tab.press("Overview", "link")
    two_nodes.kill_gateway()
    tab.sees("The cluster's status is unknown.")


@pytest.mark.soak
def test_account_management_in_french_on_phone(shop, console):
    tab = console(shop, "/people", "phone", "fr")
    tab.press("Create account")
    tab.answer("Create", {"Name": "<b>Aïcha</b>", "Email address": "aicha@example.cm"})
    expect(tab.page.locator("h1")).to_have_text("<b>Aïcha</b>")
    tab.press("Create key")
    tab.answer("Create", {"Name": "backup"})
    assert tab.press_and_read_clipboard("Copy").startswith("cgk_")
    tab.press("Close")
    tab.press("Revoke")
    tab.answer("Revoke")
    expect(tab.page.get_by_role("rowheader")).to_have_count(0)
    aicha = shop.login("aicha@example.cm")
    aicha.link(aicha.mkdir("Photos"))
    tab.press("Change quota")
    tab.answer("Change quota", {"Quota": "+1,5 Go"})
    assert aicha.quota() == 2560 << 20
    tab.page.get_by_role("row").get_by_role("button", name=tab.say("Disable link")).tap()
    tab.answer("Disable link")
    assert not aicha.links()
    # The account's button is above the link's, and the link may still be listed.
    tab.page.get_by_role("button", name=tab.say("Disable"), exact=True).first.tap()
    tab.answer("Disable", {"Reason (shown to the user)": "impayé"})
    with rejected("PERMISSION_DENIED", "account_disabled"):
        shop.login("aicha@example.cm")
    tab.press("Enable")
    tab.answer("Enable")
    shop.login("aicha@example.cm")
    expect(tab.page.locator(".events")).to_contain_text("Compte désactivé · aicha@example.cm · Administrateur")
    expect(tab.page.locator(".events")).to_contain_text("Limite de stockage fixée à 2,5")
    expect(tab.page.locator(".events [lang=en]")).to_have_count(0)
    tab.assert_accessible()
    tab.page.reload()  # the account has changed since the page loaded it
    tab.press("Remove account")
    tab.answer("Remove account")
    tab.press("Delete now")
    tab.answer("Delete now", {"Type {name} to continue": "aicha@example.cm"}, name="aicha@example.cm")
    with rejected("NOT_FOUND"):
        shop.login("aicha@example.cm")


def test_payments_can_be_closed_refunded_and_exported(shop, console):
    customer = shop.enroll("buyer@example.org")
    before = customer.quota()
    paid = customer.buy("237670000001").payment_id
    shop.wait(lambda: customer.payment(paid).status == "completed")
    mismatched = customer.buy("237670000021").payment_id
    shop.wait(lambda: customer.payment(mismatched) and shop.rows("SELECT 1 FROM payment WHERE attention <> ''"))
    console(shop, "/payments", "phone", "fr").page.get_by_text("FCFA au lieu de").first.wait_for()
    tab = console(shop)
    tab.press("Review", "link")
    tab.press("Close payment")
    tab.answer("Close payment", {"Reason (shown to the user)": "paid back"})
    tab.press("Details")
    tab.press("Record refund")
    tab.answer("Cancel", {"Reason (shown to the user)": "a slip"})
    assert customer.quota() > before
    tab.press("Record refund")
    tab.answer("Record refund", {"Reason (shown to the user)": "=1+1"})
    assert customer.quota() == before
    tab.press("Close")
    _, file = tab.download(lambda: tab.press("Download as CSV"))
    rows = csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines())
    assert [(row["status"], row["refund_reason"]) for row in rows] == [("failed", ""), ("refunded", "'=1+1")]


def test_fees_are_shown_with_cents_in_console_and_cli(make_cluster, console):
    with SandboxServer() as campay:
        shop = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **IDLE, **campay.variables())
        customer = shop.enroll("buyer@example.org")
        paid = customer.buy("237670000001").payment_id
        shop.wait(lambda: customer.payment(paid).status == "completed")

        expect(console(shop, "/payments").page.get_by_text("9.80 XAF").first).to_be_visible()
        # The sales report leaves out sandbox payments.
        with shop.transaction("rw") as cursor:
            cursor.execute("UPDATE payment SET mode = 'production'")
        assert "0.20 XAF" in admin(shop, "sales")
        tab = console(shop, "/sales", "phone", "fr")
        expect(tab.page.get_by_text("0,20 FCFA")).to_be_visible()
        _, file = tab.download(lambda: tab.press("Download as CSV"))
        (month,) = csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines(), delimiter=";")
        assert month["fees_xaf"] == "0,2"


def test_seller_dialogs_read_local_prices_show_errors_and_question_short_numbers(make_cluster, console):
    shop = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **IDLE)
    before = {tier["tier_id"]: tier["price"] for tier in admin_json(shop, "price")}
    tab = console(shop, "/settings", "phone")
    tab.change("Prices")
    tab.press("Add")
    for label, text in {"Name": "Élève\t10", "Storage (MB)": "1024", "Price (XAF)": "2.000"}.items():
        tab.field(label).last.fill(text)
    tab.page.get_by_role("button", name="Remove").first.click()
    del before["starter"]
    expect(tab.field("Price (XAF)").last).to_have_value("2.000")
    tab.press("Save")
    expect(tab.page.locator("dialog .error")).to_be_in_viewport(ratio=1)
    tab.sees("A name or description contains an invisible character, such as a tab. Type it again.")
    tab.field("Name").last.fill("Élève 10")
    tab.answer("Save")
    assert {tier["tier_id"]: tier["price"] for tier in admin_json(shop, "price")} == before | {"eleve-10": 2000}

    # An open dialog must not undo a price that was saved elsewhere, and Cancel saves nothing.
    tab.sees("Élève 10 · 1 GB · forever · 2,000 XAF")
    tab.change("Prices")
    admin(shop, "price", "set", "basic", "--price", 777, "--yes")
    tab.press("Save")
    expect(tab.page.locator("dialog .error")).to_contain_text("Something has changed")
    tab.answer("Cancel")
    assert 777 in [tier["price"] for tier in admin_json(shop, "price")]

    tab = console(shop, "/claims", "phone", "fr")
    tab.press("Add number")
    fields = {"Name (for example, “M-Pesa till”)": "MoMo", "Number": "670 00 00 0", "Account holder": "Ndi"}
    for label, text in fields.items():
        tab.field(label).fill(text)
    tab.press("Save number")
    tab.sees("Is this number correct?")
    tab.answer("Edit number")
    expect(tab.page.locator("dialog .error")).to_contain_text("670 00 00 0")
    assert admin_json(shop, "places") == []
    tab.press("Save number")
    tab.press("Save anyway")
    expect(tab.page.get_by_text("MoMo · 670 00 00 0")).to_be_visible()
    assert "missing or extra digit" in admin(shop, "places", "add", "Orange", "69000000", "--holder", "Ndi", "--yes")


def test_changing_country_suggests_its_currency_and_customers_see_no_other(make_cluster, console, visit):
    shop = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **IDLE)
    tab = console(shop, "/settings")
    tab.change("Country and currency")
    tab.field("Country").select_option(label="Senegal")
    tab.sees(
        "Your prices won't be converted to the new currency. Customers can't buy storage until you set new prices."
    )
    tab.answer("Save")
    tab.sees("Senegal · XOF · Africa/Dakar")
    tab.sees("Nothing is for sale. Set your prices.")
    tab.change("Prices")
    tab.press("Add")
    tab.answer("Save", {"Name": "Mois", "Storage (MB)": "1024", "Price (XOF)": "1500"})
    tab.sees("Mois · 1 GB · forever · 1,500 XOF")

    user = shop.enroll("awa@example.sn")
    (voucher,) = admin_json(shop, "voucher", "add", "mois", "--yes")
    paid = shop.payments.RedeemVoucher(pb.RedeemVoucherRequest(session_token=user.token, code=voucher["code"]))
    phone = visit(user, f"/payment/{paid.payment.payment_id}", "phone", "fr")
    expect(phone.page.locator("body")).to_contain_text(re.compile(r"1\s500\sF\sCFA"))
    phone.page.goto("/help")
    phone.page.get_by_text("Acheter plus d").tap()
    expect(phone.page.locator("details[open]")).to_contain_text("code secret")
    expect(phone.page.locator("details[open] img")).to_have_count(0)
    assert not re.search(r"XAF|FCFA|MTN|Campay|\+237", phone.page.locator("body").text_content())


def test_voucher_is_sold_redeemed_once_and_appears_in_sales(make_cluster, console, visit):
    # cash sales don't need a Campay account
    shop = make_cluster(nodes=1, capacity_gb=100, web_port=free_port(), **IDLE)
    tab = console(shop, "/settings")
    tab.change("Seller details on receipts")
    tab.answer("Save", {"Name": "Ndi & <Fils>", "Address": "Rue Joss, Douala", "Tax number": "M0123"})
    tab.change("Blocked domains")
    tab.answer("Save", {"Domains": "spam.example\nmore.example"})
    tab.sees("more.example, spam.example")
    tab.change("Prices")
    tab.field("Days").last.fill("7")
    tab.answer("Save")
    tab.sees("Premium · 2 GB · 7 days · 2,500 XAF")
    tab.press("Vouchers", "link")
    tab.press("Create vouchers")
    tab.field("Value").select_option("premium")
    tab.answer("Create vouchers", {"Quantity": "40", "Note": "=market"})
    _, file = tab.download(lambda: tab.press("Download as CSV"))
    sold, lost, *rest = csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines())
    assert (sold["days"], sold["note"]) == ("7", "'=market")
    printed = "".join(sheet.get_textpage().get_text_range() for sheet in pypdfium2.PdfDocument(tab.page.pdf()))
    assert [printed.count(voucher["code"]) for voucher in (sold, lost, *rest)] == [1] * 40
    assert tab.page.evaluate(ASKS_BEFORE_LEAVING)
    tab.press("Close")
    tab.answer("Hide codes")
    assert not tab.page.evaluate(ASKS_BEFORE_LEAVING)
    tab.page.get_by_role("row").filter(has_text=lost["voucher_id"]).get_by_role("button").first.click()
    tab.answer("Revoke")
    expect(tab.page.get_by_role("button", name="Revoke batch")).to_have_count(39)
    tab.page.get_by_role("button", name="Revoke batch").first.click()
    tab.sees("Revoke {n} unused vouchers?", n=39)
    tab.answer("Cancel")

    customer = shop.enroll("cash@example.org")
    customer_tab = visit(customer, "/storage", "phone", "fr")
    customer_tab.page.get_by_text(customer_tab.say("I have a voucher")).tap()
    for code, answer in (
        (lost["code"], "Ce coupon n\u2019existe pas"),
        (sold["code"].lower(), "Avec ce coupon, vous aurez"),
    ):
        customer_tab.field("Voucher code").fill(code)
        customer_tab.press("Check voucher")
        expect(customer_tab.page.locator("main")).to_contain_text(answer)
    assert not shop.rows("SELECT 1 FROM payment")
    customer_tab.press("Redeem")
    expect(customer_tab.page.locator("main")).to_contain_text("Vous avez maintenant 3 Go")
    for fact in ("Numéro de reçu1", "2 Go pendant 7 jours", "2 500 FCFA", "Ndi & <Fils>Rue Joss, Douala", "M0123"):
        expect(customer_tab.page.locator(".receipt")).to_contain_text(fact)

    customer_tab.page.goto("/storage")
    customer_tab.page.get_by_text(customer_tab.say("I have a voucher")).tap()
    customer_tab.field("Voucher code").fill(sold["code"])
    customer_tab.press("Check voucher")
    customer_tab.sees("You've already redeemed this voucher, so no more storage was added.")

    tab.sees("redeemed")
    tab.page.get_by_role("button", name="Revoke batch").first.click()
    tab.answer("Revoke batch")
    assert [voucher["voucher_id"] for voucher in admin_json(shop, "voucher")] == [sold["voucher_id"]]
    tab.press("Sales", "link")
    expect(tab.page.get_by_role("row").filter(has_text=customer.email)).to_contain_text("2 GB")
    expect(tab.page.get_by_role("row").nth(1)).to_contain_text("2,500 XAF")
    tab.assert_accessible()
    _, file = tab.download(lambda: tab.press("Export all as CSV"))
    row = next(csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines()))
    period = datetime.fromisoformat(row["valid_until"]) - datetime.fromisoformat(row["valid_from"])
    assert (row["receipt_number"], row["amount_xaf"], period.days) == ("1", "2500", 7)


@pytest.mark.soak
def test_owner_changes_settings_and_viewer_sees_them_read_only(shop, console):
    tab = console(shop, "/settings")
    tab.change("Prices")
    tab.answer("Save", {"Price (XAF)": "1234"})
    tab.change("Who can sign up")
    tab.field("Allow").select_option("domain")
    tab.answer("Save", {"Allowed domains (if you chose specific domains)": "example.org, example.cm"})
    tab.press("Keys", "link")
    tab.press("Create key")
    tab.answer("Create", {"Name": "marie"})
    key = tab.press_and_read_clipboard("Copy")
    tab.press("Close")
    tab.press("Sign out")
    tab.enter("wrong")
    tab.sees("This admin key isn't valid.")
    tab.enter(key)
    tab.press("Settings", "link")
    tab.sees("1,234 XAF")
    tab.sees("invited people · example.")
    expect(tab.page.locator("main button")).to_have_count(0)
    tab.press("Maintenance", "link")
    tab.sees("Chunks last counted")
    tab.press("Check")
    tab.sees("No problems found")


def test_distrusted_node_is_shown_and_can_be_limited_and_trusted_again(make_cluster, console):
    cluster = make_cluster(nodes=2, web_port=free_port(), **IDLE)
    cluster.change("UPDATE node SET distrusted_at = 1 WHERE node_id = 'node1'")
    french = console(cluster, "/nodes/node1", "phone", "fr")
    expect(french.page.get_by_text("non fiable", exact=True)).to_be_visible()
    tab = console(cluster, "/nodes/node1")
    tab.sees("Shares a machine or zone with")
    tab.press("Limit")
    tab.sees("This node offers 2 GB of storage.")
    tab.answer("Limit", {"Capacity (GB)": "0.5"})
    tab.press("Trust again")
    tab.answer("Trust again")
    changed = "SELECT capacity_bytes, distrusted_at FROM node WHERE node_id = 'node1'"
    cluster.wait(lambda: cluster.rows(changed) == [(1 << 29, None)], what="node1 limited and trusted")


def test_family_overview_shows_real_capacity_and_folder_of_failed_disk(make_cluster, console):
    family = {"site_sells": "false", "drive_shared_space": "true", "cluster_accepted_copies": 2}
    cluster = make_cluster(nodes=2, web_port=free_port(), **family)
    cluster.take_offline("node2")
    folder = cluster.data / "node_storage_node2"
    folder.rename(cluster.folder / "unplugged")
    folder.symlink_to("/mnt/absent/node_storage_node2")
    tab = console(cluster, "", "phone", "fr")
    expect(tab.page.locator(".items b").first).to_contain_text(re.compile("Le disque du nœud node2 .*/mnt/absent[)]"))
    expect(tab.page.locator("p", has_text="Espace commun")).to_contain_text(re.compile(r"sur 2\sGo"))
