"""Read Word, Excel and PowerPoint files in a real browser.

LibreOffice 7.4 made the files in `office`, and msoffcrypto-tool gave one a password.
"""

from __future__ import annotations

import io
import re
import struct
import zipfile
from pathlib import Path

import pytest
from playwright.sync_api import expect

pytestmark = pytest.mark.slow

SHEET = "xl/worksheets/sheet1.xml"


def made(name):
    return (Path(__file__).with_name("office") / name).read_bytes()


def changed(name, part, change):
    """Return one of the files with another text in one of its parts."""
    result = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(made(name))) as old, zipfile.ZipFile(result, "w", zipfile.ZIP_DEFLATED) as new:
        for path in {*old.namelist(), part}:
            content = old.read(path) if path in old.namelist() else b""
            new.writestr(path, change(content.decode()) if path == part else content)
    return result.getvalue()


def show(tab, user, name, data):
    tab.page.goto(f"/preview/{user.upload(name, data).file_id}")


def has_rows(tab, *rows):
    expect(tab.page.locator("article td:not(thead td)")).to_have_text([cell for row in rows for cell in row])


def test_a_letter_is_read_by_a_library_that_loads_only_then_and_nothing_in_it_runs_or_is_fetched(visit, user):
    linked = 'Target="/linked.png" TargetMode="External"'
    relations = "word/_rels/document.xml.rels"
    user.upload("a.docx", changed("letter.docx", relations, lambda xml: re.sub('Target="media/.*?"', linked, xml)))
    tab = visit(user, "/robots.txt", "phone")
    asked = []
    tab.context.on("request", lambda request: asked.append(request.url))
    tab.page.goto("/")
    tab.lists("a.docx")
    assert not [url for url in asked if re.search(r"(word|sheets|slides)\.js", url)]
    tab.link("a.docx").tap()
    article = tab.page.locator("article")
    expect(article.get_by_role("heading")).to_have_text("Compte rendu")
    expect(article.locator("b")).to_have_text("7 septembre")
    expect(article.locator("li")).to_contain_text(["Inscriptions", "Cantine", "Sauf avis contraire."])
    has_rows(tab, ["Fournitures"], ["Craie", "1 500"], ["Cahiers & stylos", "12 000"])
    expect(article.get_by_role("cell", name="Fournitures")).to_have_attribute("colspan", "2")
    tab.sees("<script>alert(1)</script>")
    expect(article.locator("a, img, script")).to_have_attribute("href", "https://example.org/?a=1&b=2")
    assert not [url for url in asked if re.search(r"linked|example|(sheets|slides)\.js", url)]
    tab.is_accessible()


@pytest.mark.parametrize(
    ("language", "numbers"),
    [
        ("en", ["45,000 FCFA", "90,000 FCFA", "19.3%", "0.3"]),
        ("fr", ["45 000 FCFA", "90 000 FCFA", "19,3%", "0,3"]),
    ],
)
def test_sheets_show_dates_and_numbers_in_their_formats_and_nothing_hidden(visit, user, language, numbers):
    tab = visit(user, "/", "phone", language)
    show(tab, user, "a.xlsx", made("accounts.xlsx"))
    rent, double, tax, total = numbers
    has_rows(
        tab,
        *(["Caisse de mars"], ["Date", "05/03/2026"], ["Jour", "15 août 2026"], ["Loyer", rent], ["Double", double]),
        *(["TVA", tax], ["Heures", "37:30"], ["Début", "07:45"], ["Code", "00237"], ["Somme", total]),
        *(["Erreur", "#DIV/0!"], ["Téléphone", "237677123456"], ["Texte", "ab"]),
    )
    tab.is_accessible()
    sheets = tab.page.get_by_role("group", name=tab.say("Sheets")).get_by_role("button")
    expect(sheets).to_have_text(["Mars", "Élèves", "Vide"])
    sheets.nth(1).tap()
    expect(tab.page.get_by_role("cell", name="Aïcha")).to_be_visible()
    sheets.nth(2).tap()
    tab.sees("There is no text here.")


def test_slides_come_in_the_order_of_the_show_and_not_of_their_files(visit, user):
    def first_to_the_end(xml):
        return re.sub("(<p:sldId .*?/>)(.*)(</p:sldIdLst>)", r"\2\1\3", xml)

    tab = visit(user)
    show(tab, user, "a.pptx", changed("lesson.pptx", "ppt/presentation.xml", first_to_the_end))
    slides = tab.page.locator("article section")
    expect(slides.locator("> :first-child")).to_have_text([f"Leçon {n}" for n in [*range(2, 12), 1]])
    expect(slides.last).to_contain_text("eau bout à 100 °C")
    has_rows(tab, ["Fournitures"], ["Craie", "1 500"], ["Cahiers & stylos", "12 000"])


def test_a_long_sheet_is_cut_and_a_large_file_is_fetched_only_on_request(visit, user):
    rows = "".join(f'<row r="{n}"><c r="A{n}"><v>{n}</v></c></row>' for n in range(1, 5000))
    rows += '<row r="1048576"><c r="XFD1048576"><v>1</v></c></row>'
    data = io.BytesIO(changed("accounts.xlsx", SHEET, lambda xml: re.sub("<row .*</row>", rows, xml)))
    with zipfile.ZipFile(data, "a") as archive:
        archive.writestr("xl/media/image1.png", bytes(2 << 20))
    tab = visit(user)
    show(tab, user, "a.xlsx", data.getvalue())
    tab.page.get_by_role("button", name="Read here, 2").click()
    tab.sees("This is only the beginning. Download the file to read all of it.")
    expect(tab.page.locator("article tbody tr")).to_have_count(2000)


def test_a_file_that_cannot_be_shown_says_why(visit, user):
    bomb = changed("letter.docx", "word/document.xml", lambda xml: xml.replace("Craie", "a" * (20 << 20)))
    size = zipfile.ZipFile(io.BytesIO(bomb)).getinfo("word/document.xml").file_size
    old = made("protected.docx").replace("EncryptedPackage".encode("utf-16-le"), bytes(32))
    files = [
        ("protected.docx", made("protected.docx"), "This file has a password."),
        ("old.xls", old, "the format of Office 2003"),
        ("renamed.docx", old, "the format of Office 2003"),
        ("bomb.docx", bomb, "too large to be shown here"),
        ("lying bomb.docx", bomb.replace(struct.pack("<I", size), struct.pack("<I", 100)), "cannot be read here"),
        ("half.xlsx", made("accounts.xlsx")[:4000], "cannot be read here"),
        ("letter.pptx", made("letter.docx"), "cannot be read here"),
        ("empty.docx", b"", "This file is empty."),
    ]
    tab = visit(user)
    for name, data, words in files:
        show(tab, user, name, data)
        tab.sees(words)
