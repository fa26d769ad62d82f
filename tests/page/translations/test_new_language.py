"""Tests that a language added as a translation folder covers everything a customer sees, on a narrow phone."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin
from support.clients.browser_tab import load_translations
from support.clients.sharing_tab import create_link, enter_people
from support.clients.simulated_phone import ANDROID_USER_AGENT
from support.files.media_files import jpeg
from support.page.pseudo_language import CODE, FORM_MARKS, build_copy
from support.processes.program import ROOT
from support.servers.smtp import SelfSignedCertificate, SmtpServer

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
BACKUP_FOLDER = r"“Photos”|^Photos ·|· Photos\b"
UNTRANSLATED = re.compile(rf"\S+@\S+|http\S+|\b[0-9a-f-]{{8,}}\b|\b({NAMES})\b|{BACKUP_FOLDER}")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return build_copy(tmp_path_factory.mktemp("project"))


@pytest.fixture(scope="module")
def mail(tmp_path_factory):
    with SmtpServer(SelfSignedCertificate.make(tmp_path_factory.mktemp("mail"))) as server:
        yield server


@pytest.fixture(scope="module")
def translated_cluster(make_shared_cluster, folder, mail):
    cluster = make_shared_cluster(nodes=1, capacity_gb=500, start=False, production=True, **mail.variables())
    cluster.checkout = folder.parents[3]
    cluster.start()
    admin(cluster, "site", "set", "--country", "KE", "--currency", "KES", "--yes")
    admin(cluster, "price", "set", "month", "--name", "Місяць", "--size", "10GB", "--price", 100, "--days", 30, "--yes")
    admin(cluster, "places", "add", "Гаманець", "5123456", "--holder", "Диск", "--yes")
    return cluster


@pytest.fixture
def open_phone(visit, translated_cluster, folder):
    def open_at(path):
        tab = visit(translated_cluster, path, "phone", CODE, viewport=NARROW, user_agent=ANDROID_USER_AGENT)
        tab.translations = load_translations(folder)
        return tab

    return open_at


def find_english_lines(text):
    return [line for line in text.splitlines() if re.search("[A-Za-z]{2}", UNTRANSLATED.sub("", line))]


class TranslationReview:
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
        self.faults |= {f"English: {line}": name for line in find_english_lines(text)}


def sign_in(tab, mail, review):
    tab.field("Email address").fill(EMAIL)
    review.screen(tab, "sign-in")
    tab.press("Send me a code")
    code = mail.mail_to(EMAIL).code
    tab.field("Code").fill(f"{(int(code) + 1) % 10**6:06}")
    tab.keys("Enter")
    tab.page.locator(".error").wait_for()
    review.screen(tab, "wrong-code")
    tab.field("Code").fill(code)
    tab.keys("Enter")
    tab.field("Your name").fill("Олена Шевчук")
    review.screen(tab, "name")
    tab.press("Open my files")
    tab.sees("Welcome")
    review.screen(tab, "welcome")


def back_up(tab, review):
    for count, mark in zip((1, 2, 5), FORM_MARKS, strict=True):
        tab.page.goto("/backup")
        with tab.page.expect_file_chooser() as chooser:
            tab.press("Choose photos")
        review.screen(tab, "backup")
        seeds = range(10 * count, 11 * count)
        chooser.value.set_files(
            [{"name": f"{n}.jpg", "mimeType": "image/jpeg", "buffer": jpeg(size=(64, 48), seed=n)} for n in seeds]
        )
        expect(tab.page.locator(".figure b")).to_have_text(re.compile(f"^{count} .*{mark}$"))
    review.screen(tab, "estimate")
    tab.press("Back up")
    tab.page.locator(".note.ok").wait_for()
    review.screen(tab, "backed-up")


def share(tab, review):
    """Share a photo with a friend, create a public link to it, and return the link."""
    tab.page.goto("/recent")
    tab.menu("50.jpg")
    review.screen(tab, "menu")
    tab.press("Share", "menuitem")
    create_link(tab)
    link = tab.page.get_by_role("textbox", name=tab.say("Public link")).input_value()
    review.screen(tab, "link")
    tab.press("Back")
    enter_people(tab, FRIEND)
    review.screen(tab, "invite")
    tab.press("Invite")
    tab.page.locator(".role-button").wait_for()
    review.screen(tab, "invited")
    return link


def buy(tab, review):
    tab.page.goto("/buy")
    tab.sees("This is a gift")
    review.screen(tab, "offers")
    tab.press("Continue")
    tab.sees("How would you like to pay?")
    review.screen(tab, "ways-to-pay")
    tab.press("Pay with {name}", name="Гаманець")
    tab.field("Transaction ID or confirmation SMS").fill(TRANSACTION)
    review.screen(tab, "transfer")
    tab.press("I've paid")
    tab.sees("Waiting for the admin to confirm")
    review.screen(tab, "waiting")
    admin(tab.cluster, "payment", "confirm", TRANSACTION, "--amount", 100, "--yes")
    tab.page.reload()
    tab.sees("Receipt number")
    review.screen(tab, "receipt")


def test_new_language_has_no_english_or_cut_off_text_in_customer_flows(open_phone, mail, tmp_path):
    tab = open_phone("/")
    review = TranslationReview(tmp_path)
    sign_in(tab, mail, review)
    back_up(tab, review)
    link = share(tab, review)
    review.screen(open_phone(link), "visitor")
    buy(tab, review)
    for path in ("photos", "albums", "shared", "trash", "storage", "account", "notices", "help"):
        tab.page.goto(f"/{path}", wait_until="networkidle")
        review.screen(tab, path)

    subject = tab.say("Your receipt")
    tab.cluster.wait(lambda: any(subject in email.message["Subject"] for email in mail.received), what="her receipt")
    for received in mail.received:
        if EMAIL in received.recipients:
            review.text(f"{received.message['Subject']}\n{received.part('plain')}", "mail")
    assert review.faults == {}


def test_language_menu_lists_every_language_with_a_folder(open_phone):
    tab = open_phone("/")
    expect(tab.field("Language").locator("option")).to_contain_text(["English", "Français", "Українська"])
    tab.field("Language").select_option("fr")
    expect(tab.page.get_by_role("button", name="Recevoir un code")).to_be_visible()


def test_untranslated_console_and_screenshots_fall_back_to_english(open_phone):
    tab = open_phone("/help")
    tab.page.locator("summary").first.tap()
    expect(tab.page.locator(".topic img")).to_have_attribute("src", "/static/help-sign-in-en.webp")
    tab.page.goto("/admin")
    expect(tab.page.get_by_label("Admin key")).to_be_visible()
