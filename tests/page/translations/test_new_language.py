"""Tests that a language added as a translation folder covers everything a customer sees, on a narrow phone."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin
from support.clients.browser_tab import translations_in
from support.clients.simulated_phone import ANDROID
from support.media_files import jpeg
from support.program import ROOT
from support.pseudo_language import CODE, FORM_MARKS, build_copy
from support.servers.smtp import Certificate, MailServer

pytestmark = pytest.mark.slow

EMAIL = "olena@example.org"
FRIEND = "taras@example.org"
TRANSACTION = "7204815936"
NARROW = {"width": 360, "height": 740}
FIND_CUT_OFF = (ROOT / "tests/support/clients/cut_off.js").read_text(encoding="utf-8")
READ_TEXTS = """() => {
    const names = ["aria-label", "placeholder", "title", "alt"];
    const elements = [...document.body.querySelectorAll("*")];
    const labels = elements.flatMap((one) => names.map((name) => one.getAttribute(name)));
    return [document.title, document.body.innerText, ...labels].join("\\n");
}"""

# Names that are the same in every language, as are email addresses, URLs and IDs.
NAMES = "CloudGrpc|WhatsApp|Chrome|Android|English|Français|UK|EN|FR|KES|UTC|jpg|XXXX"
# The backup folder's name isn't translated, so that switching language doesn't create a second folder.
BACKUP_FOLDER = "“Photos”|^Photos ·"
UNTRANSLATED = re.compile(rf"\S+@\S+|http\S+|\b[0-9a-f-]{{8,}}\b|\b({NAMES})\b|{BACKUP_FOLDER}")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return build_copy(tmp_path_factory.mktemp("project"))


@pytest.fixture(scope="module")
def mail(tmp_path_factory):
    with MailServer(Certificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def drive(make_shared_cluster, folder, mail):
    cluster = make_shared_cluster(nodes=1, capacity_gb=500, start=False, production=True, **mail.variables())
    cluster.checkout = folder.parents[2]
    cluster.start()
    admin(cluster, "site", "set", "--country", "KE", "--currency", "KES", "--yes")
    admin(cluster, "price", "set", "month", "--name", "Місяць", "--size", "10GB", "--price", 100, "--days", 30, "--yes")
    admin(cluster, "places", "add", "Гаманець", "5123456", "--holder", "Диск", "--yes")
    return cluster


@pytest.fixture
def open_phone(visit, drive, folder):
    def open_at(path):
        tab = visit(drive, path, "phone", CODE, viewport=NARROW, user_agent=ANDROID)
        tab.translations = translations_in(folder)
        return tab

    return open_at


def english_in(text):
    return [line for line in text.splitlines() if re.search("[A-Za-z]{2}", UNTRANSLATED.sub("", line))]


class Review:
    """Collects the problems on each screen, and saves a screenshot of it."""

    def __init__(self, pictures):
        self.pictures = pictures
        self.faults = {}

    def screen(self, tab, name):
        expect(tab.page.locator(".ghost:visible")).to_have_count(0)
        tab.page.screenshot(path=self.pictures / f"{name}.png")
        self.text(tab.page.evaluate(READ_TEXTS), name)
        self.faults |= {f"cut off: {text}": name for text in tab.page.evaluate(FIND_CUT_OFF)}

    def text(self, text, name):
        self.faults |= {f"English: {line}": name for line in english_in(text)}


def sign_in(her, mail, review):
    her.field("Email address").fill(EMAIL)
    review.screen(her, "sign-in")
    her.press("Send me a code")
    code = mail.mail_to(EMAIL).code
    her.field("Code").fill(f"{(int(code) + 1) % 10**6:06}")
    her.keys("Enter")
    her.page.locator(".error").wait_for()
    review.screen(her, "wrong-code")
    her.field("Code").fill(code)
    her.keys("Enter")
    her.field("Your name").fill("Олена Шевчук")
    review.screen(her, "name")
    her.press("Open my files")
    her.sees("Welcome")
    review.screen(her, "welcome")


def back_up(her, review):
    for count, mark in zip((1, 2, 5), FORM_MARKS, strict=True):
        her.page.goto("/backup")
        with her.page.expect_file_chooser() as chooser:
            her.press("Choose photos")
        review.screen(her, "backup")
        seeds = range(10 * count, 11 * count)
        chooser.value.set_files(
            [{"name": f"{n}.jpg", "mimeType": "image/jpeg", "buffer": jpeg(size=(64, 48), seed=n)} for n in seeds]
        )
        expect(her.page.locator(".figure b")).to_have_text(re.compile(f"^{count} .*{mark}$"))
    review.screen(her, "estimate")
    her.press("Back up")
    her.page.locator(".note.ok").wait_for()
    review.screen(her, "backed-up")


def share(her, review):
    """Share a photo with a friend, create a public link to it, and return the link."""
    her.page.goto("/recent")
    her.menu("50.jpg")
    review.screen(her, "menu")
    her.press("Share", "menuitem")
    her.press("Create link")
    link = her.page.get_by_role("textbox", name=her.say("Public link")).input_value()
    review.screen(her, "link")
    her.unfold("Invite people")
    her.field("Email addresses").fill(FRIEND)
    review.screen(her, "invite")
    her.press("Invite")
    her.sees("{n} person has access", n=1)
    review.screen(her, "invited")
    return link


def buy(her, review):
    her.page.goto("/buy")
    her.sees("This is a gift")
    review.screen(her, "offers")
    her.press("Continue")
    her.sees("How would you like to pay?")
    review.screen(her, "ways-to-pay")
    her.press("Pay with {name}", name="Гаманець")
    her.field("Transaction ID or confirmation SMS").fill(TRANSACTION)
    review.screen(her, "transfer")
    her.press("I've paid")
    her.sees("Waiting for the admin to confirm")
    review.screen(her, "waiting")
    admin(her.cluster, "payment", "confirm", TRANSACTION, "--amount", 100, "--yes")
    her.page.reload()
    her.sees("Receipt number")
    review.screen(her, "receipt")


def test_a_customer_signs_in_backs_up_shares_and_buys_without_english_or_cut_off_text(open_phone, mail, tmp_path):
    her = open_phone("/")
    review = Review(tmp_path)
    sign_in(her, mail, review)
    back_up(her, review)
    link = share(her, review)
    review.screen(open_phone(link), "visitor")
    buy(her, review)
    for place in ("photos", "albums", "shared", "trash", "storage", "account", "notices", "help"):
        her.page.goto(f"/{place}", wait_until="networkidle")
        review.screen(her, place)

    subject = her.say("Your receipt")
    her.cluster.wait(lambda: any(subject in one.message["Subject"] for one in mail.received), what="her receipt")
    for received in mail.received:
        if EMAIL in received.recipients:
            review.text(f"{received.message['Subject']}\n{received.part('plain')}", "mail")
    assert review.faults == {}


def test_the_chooser_offers_each_language_that_has_a_folder(open_phone):
    her = open_phone("/")
    expect(her.field("Language").locator("option")).to_contain_text(["English", "Français", "Українська"])
    her.field("Language").select_option("fr")
    expect(her.page.get_by_role("button", name="Recevoir un code")).to_be_visible()


def test_the_console_and_the_pictures_that_the_translator_left_out_are_english(open_phone):
    her = open_phone("/help")
    her.page.locator("summary").first.tap()
    expect(her.page.locator(".topic img")).to_have_attribute("src", "/static/help-sign-in-en.webp")
    her.page.goto("/admin")
    expect(her.page.get_by_label("Admin key")).to_be_visible()
