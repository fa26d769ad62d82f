"""Tests for selling in Kenya and Senegal on phones, using only the admin's own payment number and statement."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin
from support.clients.file_transfers import MIB, new_user
from support.clusters.settings import IDLE
from support.processes.program import free_port

pytestmark = pytest.mark.slow

# Senegal's franc is written "F CFA", with a space. Only Cameroon's is "FCFA".
CAMEROON_TERMS = re.compile(r"XAF|FCFA|MTN|MoMo|Campay|\+?\b237\b|Cameroo?u?n|\.cm\b")
FREE_BYTES = 1024 * MIB

# Text may appear only briefly or only in an attribute, so record every change to the page.
RECORD_TEXTS = """new MutationObserver(() => {
    const hints = [...document.querySelectorAll("[placeholder], [aria-label]")]
        .map((one) => `${one.placeholder ?? ""} ${one.ariaLabel ?? ""}`);
    window.recordText([document.title, document.body?.innerText, ...hints].join("\\n"));
}).observe(document, { subtree: true, childList: true, characterData: true })"""
RECORD_OPENED = "window.open = (url) => { window.openedUrl = url; return {}; }"

MPESA_SMS = "TLA4K7Q2XM Confirmed. Ksh100.00 paid to WANJIRU DRIVE. on 28/12/26 at 9:12 AM. Balance is Ksh40.00."
# Statement rows need today's date, because an older row wouldn't match the order.
TODAY = datetime.now(UTC)
MPESA_STATEMENT = f"""\
Receipt No.\tCompletion Time\tDetails\tTransaction Status\tPaid In\tWithdrawn\tBalance
TLA4K7Q2XM\t{TODAY:%Y-%m-%d} 09:12:07\tMerchant Payment from 0712***678 - AMINA OTIENO\tCompleted\t100.00\t\t1,100.00
TLA5P8R3YN\t{TODAY:%Y-%m-%d} 09:40:51\tMerchant Payment from 0722***111 - BRIAN KAMAU\tFailed\t100.00\t\t1,100.00
"""
WAVE_STATEMENT = f"""\
Relevé du jour
Horodatage;Identifiant de transaction;Type de transaction;Montant net;Montant brut;Frais;Solde;Nom de contrepartie
{TODAY:%d/%m/%Y} 09:12;T_5KQ7ZB2MXW;merchant_payment;1\u00a0485;1\u00a0500;15;9\u00a0000;Aïssatou Diop
"""


@pytest.fixture
def open_shop(make_cluster):
    """A function that starts a cluster with one tier for sale and one payment number."""

    def open_in(country, currency, price, place, number):
        cluster = make_cluster(nodes=1, capacity_gb=500, web_port=free_port(), **IDLE)
        admin(cluster, "site", "set", "--country", country, "--currency", currency, "--yes")
        admin(cluster, "price", "set", "month", "--size", "10GB", "--price", price, "--days", 30, "--yes")
        admin(cluster, "places", "add", place, number, "--holder", "Wanjiru Drive", "--yes")
        return cluster

    return open_in


def open_recorded_tab(visit, who, path, language, texts):
    """Open the web app on a phone, and record all the text it ever shows in `texts`."""
    tab = visit(who, "about:blank", "phone", language)
    tab.page.expose_function("recordText", texts.add)
    tab.page.add_init_script(RECORD_TEXTS)
    tab.page.add_init_script(RECORD_OPENED)
    tab.page.goto(path)
    return tab


def pay(tab, method_name, number, confirmation):
    tab.press("Continue")
    tab.press("Pay with {name}", name=method_name)
    expect(tab.page.get_by_role("textbox", name=tab.say("Send to this number"))).to_have_value(number)
    tab.assert_accessible()
    tab.field("Transaction ID or confirmation SMS").fill(confirmation)
    tab.press("I've paid")
    tab.sees("Waiting for the admin to confirm")


def find_cameroon_terms(texts):
    return {line for text in texts for line in text.splitlines() if CAMEROON_TERMS.search(line)}


def test_kenyan_customer_pays_by_mpesa_and_admin_confirms_from_statement(open_shop, visit, console):
    cluster = open_shop("KE", "KES", 100, "M-Pesa till", "5123456")
    amina = new_user(cluster)
    texts = set()
    visitor = open_recorded_tab(visit, cluster, "/", "en", texts)
    visitor.expand("Prices for extra storage")
    visitor.sees("100 KES")
    tab = open_recorded_tab(visit, amina, "/storage", "en", texts)
    tab.press("Buy storage", "link")
    pay(tab, "M-Pesa till", "5123456", MPESA_SMS)
    tab.press("Back to my files", "link")

    brian = new_user(cluster)
    pay(open_recorded_tab(visit, brian, "/buy", "en", texts), "M-Pesa till", "5123456", "tla5 p8r3 yn")

    admin_tab = console(cluster, "/claims", "phone")
    admin_tab.expand("Add a statement or SMS messages")
    statement = admin_tab.field("Paste your payment SMS messages, or a statement including its column headings")
    statement.fill(MPESA_SMS)
    admin_tab.press("Add text")
    admin_tab.sees("This is an outgoing payment.")
    admin_tab.sees("Transactions found: {all}. New incoming payments: {n}.", n=0, all=1)
    statement.fill(MPESA_STATEMENT)
    admin_tab.press("Add text")
    admin_tab.sees("This transaction failed or hasn't completed.")
    admin_tab.assert_accessible()
    admin_tab.press("Confirm matching claims ({n})", n=1)
    admin_tab.sees("Payments confirmed: {n}", n=1)
    expect(admin_tab.page.locator(".claims h2")).to_contain_text(["TLA5P8R3YN"])
    assert (amina.quota(), brian.quota()) == (FREE_BYTES + 10240 * MIB, FREE_BYTES)

    tab.page.goto("/storage")
    tab.press("Receipt", "link")
    expect(tab.page.locator(".receipt")).to_contain_text(re.compile(r"Receipt number1.*100\sKES.*TLA4K7Q2XM"))
    tab.page.goto("/notices")
    tab.sees("Your receipt")
    tab.page.goto("/account")
    tab.expand("History")
    tab.sees("100 KES")
    tab.page.goto("/help")
    tab.expand("Buy more storage")
    tab.sees("This is a gift")
    texts.add(tab.page.locator("main").text_content())
    assert not find_cameroon_terms(texts)

    stored = b"".join(path.read_bytes() for path in cluster.data.glob("metadata.sqlite3*"))
    assert b"TLA4K7Q2XM" in stored
    # The server stores who sent an incoming payment, but not the statement itself.
    assert b"Merchant Payment from" not in stored
    assert b"AMINA OTIENO" not in cluster.gateway.err.read_bytes()


def test_senegalese_customer_buys_gift_in_french_and_recipient_accepts_by_link(open_shop, visit, console):
    cluster = open_shop("SN", "XOF", 1500, "Wave", "77 123 45 67")
    daughter = new_user(cluster)
    texts = set()
    tab = open_recorded_tab(visit, daughter, "/buy", "fr", texts)
    tab.field("This is a gift").check()
    pay(tab, "Wave", "77 123 45 67", "T_5KQ7ZB2MXW")
    tab.page.goto("/buy?gift=1")
    expect(tab.page.get_by_text("Continuez uniquement si vous souhaitez acheter un autre cadeau.")).to_be_visible()

    admin_tab = console(cluster, "/claims", "phone", "fr")
    admin_tab.expand("Add a statement or SMS messages")
    saved_by_excel = {"name": "relevé.csv", "mimeType": "text/csv", "buffer": WAVE_STATEMENT.encode("cp1252")}
    admin_tab.field("Choose file").set_input_files(saved_by_excel)
    expect(admin_tab.page.locator(".finding")).to_contain_text("Aïssatou Diop", ignore_case=True)
    admin_tab.press("Confirm matching claims ({n})", n=1)
    admin_tab.sees("Payments confirmed: {n}", n=1)

    tab.page.goto("/storage")
    tab.sees("not used yet")
    tab.press("Send gift", "link")
    tab.sees("Your gift is ready to send")
    expect(tab.page.locator(".receipt")).to_contain_text(re.compile(r"1\s500\sF\sCFA"))
    tab.press("Send on WhatsApp")
    tab.assert_accessible()
    whatsapp = urlsplit(tab.page.evaluate("openedUrl"))
    (message,) = parse_qs(whatsapp.query)["text"]
    assert (whatsapp.hostname, message.startswith("Je vous offre de l’espace")) == ("wa.me", True)
    link = urlsplit(message.split()[-1])
    gift_path = f"{link.path}#{link.fragment}"

    # Opening their own gift link must not redeem the customer's gift.
    tab.press("Use it myself", "link")
    tab.sees("Accept gift")

    mother = open_recorded_tab(visit, cluster, gift_path, "fr", texts)
    mother.sees("Sign in or create an account to accept your gift.")
    mother.enrol("maman@example.org", lands_on="You've received a gift of storage")
    mother.assert_accessible()
    mother.press("Accept gift")
    mother.sees("You now have {quota} of storage", quota="11 Go")
    assert daughter.quota() == FREE_BYTES

    tab.press("Accept gift")
    tab.sees("This gift has already been used")
    tab.page.goto("/storage")
    tab.press("Receipt", "link")
    tab.sees("Your gift has been used")
    tab.page.goto("/notices")
    expect(tab.page.get_by_text(re.compile(r"coupon cadeau.*1\s500\sF\sCFA"))).to_be_visible()
    assert not find_cameroon_terms([*texts, message])
