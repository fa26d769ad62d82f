"""Test reading and printing documents in a real browser, and how the web app and link pages show other files."""

from __future__ import annotations

import re
from pathlib import Path

import pypdfium2
import pytest
from playwright.sync_api import expect

from support.clients.cookie_client import CookieClient
from support.files.media_files import coloured_pdf, motion_photo, video
from support.processes.installed_programs import installed

pytestmark = pytest.mark.slow

SCREENS = pytest.mark.parametrize("screen", ["desktop", "phone"])
OFFICE = Path(__file__).with_name("office")
LINES = [f"Line {number} of the minutes" for number in range(1, 201)]
RECORD_PRINTING = "() => { window.print = () => window.isPrinted = !document.querySelector('dialog'); }"


def print_page(tab, tmp_path, name="printed"):
    """Return the printed document, and keep it and a screenshot for anyone who wants to look at them."""
    tab.page.screenshot(path=tmp_path / f"{name}.png")
    return pypdfium2.PdfDocument(tab.page.pdf(path=tmp_path / f"{name}.pdf", format="A4"))


def read_text(document):
    return "\n".join(page.get_textpage().get_text_bounded() for page in document)


def record_page_requests(tab):
    numbers = set()
    tab.context.on("request", lambda request: numbers.update(map(int, re.findall(r"&page=(\d+)", request.url))))
    return numbers


def expect_loaded(image):
    expect(image).to_have_js_property("complete", True)
    expect(image).not_to_have_js_property("naturalWidth", 0)


@SCREENS
@pytest.mark.parametrize(("place", "name"), [("preview", "a.txt"), ("preview", "a.md"), ("edit", "a.txt")])
def test_note_prints_every_line_and_nothing_else(visit, user, tmp_path, screen, place, name):
    file_id = user.upload(name, "\n\n".join(LINES).encode()).file_id
    tab = visit(user, f"/{place}/{file_id}", screen, color_scheme="dark")
    tab.page.locator(".reading, textarea").wait_for()
    assert read_text(print_page(tab, tmp_path)).split() == " ".join(LINES).split()


@SCREENS
@pytest.mark.parametrize("name", ["letter.docx", "accounts.xlsx", "lesson.pptx"])
def test_office_file_is_shown_on_light_page_and_prints_in_black(visit, user, tmp_path, screen, name):
    file_id = user.upload(name, (OFFICE / name).read_bytes()).file_id
    tab = visit(user, f"/preview/{file_id}", screen, color_scheme="dark")
    expect(tab.page.locator(".reading")).to_have_css("background-color", "rgb(255, 255, 255)")
    tab.assert_accessible()
    tab.page.evaluate(RECORD_PRINTING)
    tab.press("More")
    tab.press("Print", "menuitem")
    tab.press("Print anyway")
    tab.cluster.wait(lambda: tab.page.evaluate("window.isPrinted"))

    printed = print_page(tab, tmp_path)
    text = "".join(read_text(printed).split())
    assert tab.page.locator(".formatted").inner_text().split()[-1] in text
    assert not re.search(f"Download|Details|Version|{name}", text)
    darkest, _ = printed[0].render(scale=2).to_pil().convert("L").getextrema()
    assert darkest < 30


@pytest.mark.parametrize("is_link", [False, True])
def test_phone_shows_every_pdf_page_and_loads_each_when_needed(visit, user, tmp_path, is_link):
    file_id = user.upload("lease.pdf", coloured_pdf(30)).file_id
    tab = visit(user.cluster if is_link else user, "/", "phone", "fr")
    requested = record_page_requests(tab)
    tab.context.route(re.compile("&page=30$"), lambda route: route.abort(), times=1)
    tab.page.goto(user.link(file_id).url if is_link else f"/preview/{file_id}")
    pages = tab.page.locator(".pdf-pages > *")
    expect(pages).to_have_count(30)
    expect_loaded(pages.nth(1))
    tab.assert_accessible()
    tab.page.screenshot(path=tmp_path / "pages.png")
    assert max(requested) < 10

    pages.last.evaluate("page => page.scrollIntoView()")
    tab.touch(tab.page.get_by_role("button", name=tab.say("Try again")))
    expect_loaded(tab.page.get_by_alt_text("Page 30"))
    assert 15 not in requested


@pytest.mark.parametrize("is_link", [False, True])
def test_phone_pdf_reader_shows_page_number_and_jumps(visit, user, tmp_path, is_link):
    file_id = user.upload("lease.pdf", coloured_pdf(30)).file_id
    tab = visit(user.cluster if is_link else user, "/", "phone", "fr")
    requested = record_page_requests(tab)
    tab.page.goto(user.link(file_id).url if is_link else f"/preview/{file_id}")
    number = tab.field("Go to page")
    expect(number).to_have_value("1")
    for typed, shown in [("25", "25"), ("abc", "25"), ("999", "30"), ("0", "1")]:
        number.fill(typed)
        tab.keys("Delete", "Enter")  # Outside the field, Delete would move the file to the trash.
        expect(number).to_have_value(shown)
        expect(tab.page.get_by_alt_text(f"Page {shown}", exact=True)).to_be_in_viewport(ratio=0.9)
        expect(number).to_be_in_viewport()
    assert 12 not in requested
    tab.page.get_by_alt_text("Page 7").evaluate("page => page.scrollIntoView()")
    expect(number).to_have_value("7")
    tab.page.screenshot(path=tmp_path / "jumped.png")
    assert user.names() == ["lease.pdf"]


@pytest.mark.parametrize("is_link", [False, True])
def test_phone_pdf_reader_offers_file_only_if_it_takes_less_data(visit, user, is_link):
    tab = visit(user, "/", "phone")
    for name, padding_bytes, is_offered in [("text.pdf", 0, True), ("scanned.pdf", 1_000_000, False)]:
        document = coloured_pdf(10)
        file_id = user.upload(name, document + b" " * padding_bytes + document[document.rindex(b"startxref") :]).file_id
        tab.page.goto(user.link(file_id).url if is_link else f"/preview/{file_id}")
        expect(tab.page.locator(".pdf-pages > *")).to_have_count(10)
        expect(tab.page.get_by_text("uses less data")).to_be_visible(visible=is_offered)
        expect(tab.page.get_by_role("link", name="Open PDF")).to_be_in_viewport()


@SCREENS
def test_printing_word_letter_says_what_is_left_out_and_offers_download(visit, user, tmp_path, screen):
    letter = (OFFICE / "letter.docx").read_bytes()
    tab = visit(user, f"/preview/{user.upload('letter.docx', letter).file_id}", screen, "fr")
    tab.page.locator(".reading").wait_for()
    tab.page.evaluate(RECORD_PRINTING)
    tab.keys("Control+p")
    tab.sees("This preview prints without the document's headers, footers and page breaks.")
    tab.assert_accessible()
    tab.page.screenshot(path=tmp_path / "print.png")
    name, path = tab.download(
        lambda: tab.touch(tab.page.get_by_role("dialog").get_by_text(tab.say("Download"), exact=True))
    )
    assert (name, path.read_bytes(), tab.page.evaluate("window.isPrinted")) == ("letter.docx", letter, None)


def test_phone_prints_pdf_pages_that_were_never_in_view(visit, user, tmp_path):
    tab = visit(user, f"/preview/{user.upload('lease.pdf', coloured_pdf(10)).file_id}", "phone")
    tab.sees("/ 10")
    tab.page.evaluate(RECORD_PRINTING)
    tab.press("More")
    tab.press("Print", "menuitem")
    tab.cluster.wait(lambda: tab.page.evaluate("window.isPrinted"))
    assert tab.page.evaluate("[...document.querySelectorAll('.pdf-pages img')].every((page) => page.naturalWidth)")
    assert len(print_page(tab, tmp_path)) == 10


def test_phone_offers_to_open_pdf_that_cannot_be_rendered(visit, user):
    tab = visit(user, f"/preview/{user.upload('locked.pdf', b'%PDF-1.4').file_id}", "phone")
    expect(tab.page.locator(".empty").get_by_role("link", name="Open PDF")).to_be_visible()


@SCREENS
def test_system_and_lock_files_are_hidden_in_web_app_and_on_link_pages(visit, user, screen):
    folder = user.mkdir("Office")
    names = [".DS_Store", ".profile", "._lease.docx", "lease.docx", "~$lease.docx"]
    for name in names:
        user.upload(name, b"x", folder=folder)
    assert sorted(user.names(folder)) == sorted(names)
    tab = visit(user, "/files/Office", screen)
    tab.lists(".profile", "lease.docx")
    tab.page.goto("/recent")
    tab.lists("lease.docx", ".profile")
    tab.page.goto("/search?q=lease")
    tab.lists("lease.docx")
    tab.page.goto("/search?q=.DS_Store")
    tab.lists(".DS_Store")

    tab.page.goto(user.link(folder).url)
    expect(tab.page.locator(".items .file")).to_have_text([".profile", "lease.docx"])
    tab.sees("2 files")


def test_folder_with_only_system_files_offers_to_show_them(visit, user):
    user.upload("~$homework.docx", b"x", folder=user.mkdir("Class"))
    tab = visit(user, "/files/Class", "phone")
    tab.sees("This folder only contains system files")
    tab.press("Show system files")
    tab.lists("~$homework.docx")


@SCREENS
def test_motion_photo_plays_in_viewer_and_on_link_page(visit, user, tmp_path, screen):
    installed("ffmpeg")
    file_id = user.upload("a.jpg", motion_photo(video(seconds=1, is_hevc=True), "samsung")).file_id
    CookieClient(user).get(f"/thumbnails/{file_id}")
    tab = visit(user, f"/preview/{file_id}", screen)
    tab.page.evaluate("addEventListener('ended', ({target}) => window.playedWidth = target.videoWidth, true)")
    tab.press("Live")
    assert tab.cluster.wait(lambda: tab.page.evaluate("window.playedWidth")) == 320
    expect(tab.page.get_by_alt_text("a.jpg")).to_be_visible()

    tab.page.goto(user.link(file_id, hide_position=True).url)
    expect_loaded(tab.page.get_by_alt_text("a.jpg"))
    tab.page.screenshot(path=tmp_path / "link.png")
    tab.press("Live", "link")
    expect(tab.page.locator("video")).to_have_js_property("videoWidth", 320)
