"""Test previewing Word, Excel and PowerPoint files in a real browser.

The files in `office` were created with LibreOffice 7.4. One was then password-protected with msoffcrypto-tool.
"""

from __future__ import annotations

import io
import re
import struct
import zipfile
from pathlib import Path

import pytest
from playwright.sync_api import expect

from support.files.media_files import jpeg

pytestmark = pytest.mark.slow

SHEET = "xl/worksheets/sheet1.xml"
SCHEMAS = "http://schemas.openxmlformats.org"
ONE_HALF_EQUATION = (
    f'<m:oMath xmlns:m="{SCHEMAS}/officeDocument/2006/math">'
    "<m:f><m:num><m:r><m:t>1</m:t></m:r></m:num><m:den><m:r><m:t>2</m:t></m:r></m:den></m:f></m:oMath>"
)


def read_sample(name):
    return (Path(__file__).with_name("office") / name).read_bytes()


def edit_part(file, part, change):
    """Return a copy of an Office file (a name or bytes) with `change` applied to the text of one part."""
    result, data = io.BytesIO(), read_sample(file) if isinstance(file, str) else file
    with zipfile.ZipFile(io.BytesIO(data)) as old, zipfile.ZipFile(result, "w", zipfile.ZIP_DEFLATED) as new:
        for path in {*old.namelist(), part}:
            content = old.read(path) if path in old.namelist() else b""
            new.writestr(path, change(content.decode()) if path == part else content)
    return result.getvalue()


def open_preview(tab, user, name, data):
    tab.page.goto(f"/preview/{user.upload(name, data).file_id}")


def list_item_numbers(tab):
    return tab.page.locator("article ol > li").evaluate_all("(all) => all.map((li) => li.value || li.parentNode.start)")


def assert_rows(tab, *rows):
    expect(tab.page.locator("article td:not(thead td)")).to_have_text([cell for row in rows for cell in row])


def test_docx_preview_loads_library_lazily_and_runs_or_fetches_nothing(visit, user):
    linked = 'Target="/linked.png" TargetMode="External"'
    relations = "word/_rels/document.xml.rels"
    user.upload("a.docx", edit_part("letter.docx", relations, lambda xml: re.sub('Target="media/.*?"', linked, xml)))
    tab = visit(user, "/robots.txt", "phone")
    requested = []
    tab.context.on("request", lambda request: requested.append(request.url))
    tab.page.goto("/")
    tab.lists("a.docx")
    assert not [url for url in requested if re.search(r"(word|sheets|slides)\.js", url)]
    tab.link("a.docx").tap()
    article = tab.page.locator("article")
    expect(article.get_by_role("heading")).to_have_text("Compte rendu")
    expect(article.locator("b")).to_have_text("7 septembre")
    expect(article.locator("li")).to_contain_text(["Inscriptions", "Cantine", "Sauf avis contraire."])
    assert_rows(tab, ["Fournitures"], ["Craie", "1 500"], ["Cahiers & stylos", "12 000"])
    expect(article.get_by_role("cell", name="Fournitures")).to_have_attribute("colspan", "2")
    tab.sees("<script>alert(1)</script>")
    expect(article.locator("a, img, script")).to_have_attribute("href", "https://example.org/?a=1&b=2")
    assert not [url for url in requested if re.search(r"linked|example|(sheets|slides)\.js", url)]
    tab.assert_accessible()


@pytest.mark.parametrize(
    ("language", "numbers"),
    [
        ("en", ["45,000 FCFA", "90,000 FCFA", "19.3%", "0.3"]),
        ("fr", ["45 000 FCFA", "90 000 FCFA", "19,3%", "0,3"]),
    ],
)
def test_xlsx_preview_formats_dates_and_numbers_and_omits_hidden_content(visit, user, language, numbers):
    tab = visit(user, "/", "phone", language)
    open_preview(tab, user, "a.xlsx", read_sample("accounts.xlsx"))
    rent, double, tax, total = numbers
    assert_rows(
        tab,
        *(["Caisse de mars"], ["Date", "05/03/2026"], ["Jour", "15 août 2026"], ["Loyer", rent], ["Double", double]),
        *(["TVA", tax], ["Heures", "37:30"], ["Début", "07:45"], ["Code", "00237"], ["Somme", total]),
        *(["Erreur", "#DIV/0!"], ["Téléphone", "237677123456"], ["Texte", "ab"]),
    )
    tab.assert_accessible()
    sheets = tab.page.get_by_role("group", name=tab.say("Sheets")).get_by_role("button")
    expect(sheets).to_have_text(["Mars", "Élèves", "Vide"])
    sheets.nth(1).tap()
    expect(tab.page.get_by_role("cell", name="Aïcha")).to_be_visible()
    sheets.nth(2).tap()
    tab.sees("No text to show.")


def test_slides_are_shown_in_presentation_order(visit, user):
    def first_to_the_end(xml):
        return re.sub("(<p:sldId .*?/>)(.*)(</p:sldIdLst>)", r"\2\1\3", xml)

    tab = visit(user)
    open_preview(tab, user, "a.pptx", edit_part("lesson.pptx", "ppt/presentation.xml", first_to_the_end))
    slides = tab.page.locator("article section")
    expect(slides.locator("> :first-child")).to_have_text([f"Leçon {n}" for n in [*range(2, 12), 1]])
    expect(slides.last).to_contain_text("eau bout à 100 °C")
    assert_rows(tab, ["Fournitures"], ["Craie", "1 500"], ["Cahiers & stylos", "12 000"])


def test_long_sheet_is_truncated_and_large_file_is_fetched_on_request(visit, user):
    rows = "".join(f'<row r="{n}"><c r="A{n}"><v>{n}</v></c></row>' for n in range(1, 5000))
    rows += '<row r="1048576"><c r="XFD1048576"><v>1</v></c></row>'
    data = io.BytesIO(edit_part("accounts.xlsx", SHEET, lambda xml: re.sub("<row .*</row>", rows, xml)))
    with zipfile.ZipFile(data, "a") as archive:
        archive.writestr("xl/media/image1.png", bytes(2 << 20))
    tab = visit(user)
    open_preview(tab, user, "a.xlsx", data.getvalue())
    tab.page.get_by_role("button", name="Preview (2").click()
    tab.sees("This preview shows only the beginning of the file. Download it to see the rest.")
    expect(tab.page.locator("article tbody tr")).to_have_count(2000)


def test_unreadable_office_file_shows_reason(visit, user):
    bomb = edit_part("letter.docx", "word/document.xml", lambda xml: xml.replace("Craie", "a" * (20 << 20)))
    size = zipfile.ZipFile(io.BytesIO(bomb)).getinfo("word/document.xml").file_size
    old = read_sample("protected.docx").replace("EncryptedPackage".encode("utf-16-le"), bytes(32))
    files = [
        ("protected.docx", read_sample("protected.docx"), "This file is password-protected."),
        ("old.xls", old, "Office 2003 files"),
        ("renamed.docx", old, "Office 2003 files"),
        ("bomb.docx", bomb, "too large to preview"),
        ("lying bomb.docx", bomb.replace(struct.pack("<I", size), struct.pack("<I", 100)), "may be damaged"),
        ("half.xlsx", read_sample("accounts.xlsx")[:4000], "may be damaged"),
        ("letter.pptx", read_sample("letter.docx"), "may be damaged"),
        ("empty.docx", b"", "This file is empty."),
    ]
    tab = visit(user)
    for name, data, message in files:
        open_preview(tab, user, name, data)
        tab.sees(message)


def test_chart_sheet_does_not_break_other_sheets(visit, user):
    def second_as_chart(xml):
        return xml.replace('worksheet" Target="worksheets/sheet3', 'chartsheet" Target="worksheets/sheet3')

    tab = visit(user)
    open_preview(tab, user, "a.xlsx", edit_part("accounts.xlsx", "xl/_rels/workbook.xml.rels", second_as_chart))
    expect(tab.page.get_by_role("group", name="Sheets").get_by_role("button")).to_have_text(["Mars", "Vide"])


def test_formula_without_cached_result_is_shown(visit, user):
    rows = '<row r="1"><c r="A1" t="str"><f>""</f><v></v></c><c r="B1"><v>5</v></c></row>'
    rows += '<row r="2"><c r="B2"><f>SUM(B1)</f><v/></c></row>'
    sheet = f'<worksheet xmlns="{SCHEMAS}/spreadsheetml/2006/main"><sheetData>{rows}</sheetData></worksheet>'
    tab = visit(user)
    open_preview(tab, user, "a.xlsx", edit_part("accounts.xlsx", SHEET, lambda _: sheet))
    assert_rows(tab, ["", "5"], ["", "=SUM(B1)"])


def test_office_preview_keeps_numbering_and_fields_and_marks_equations(visit, user):
    def question(list_id, content):
        numbered = f'<w:pPr><w:numPr><w:ilvl w:val="0"/><w:numId w:val="{list_id}"/></w:numPr></w:pPr>'
        return f"<w:p>{numbered}{content}</w:p><w:p><w:r><w:t>Réponse</w:t></w:r></w:p>"

    field = '<w:fldSimple w:instr="DATE"><w:r><w:t>5 mars</w:t></w:r></w:fldSimple>'
    body = f"<w:body>{question(2, field)}{question(2, ONE_HALF_EQUATION)}{question(1, field)}</w:body>"
    tab = visit(user)
    exercise = edit_part("letter.docx", "word/document.xml", lambda xml: re.sub("(?s)<w:body>.*</w:body>", body, xml))
    open_preview(tab, user, "a.docx", exercise)
    expect(tab.page.locator("article li")).to_have_text(["5 mars", "[equation]", "5 mars"])
    assert list_item_numbers(tab) == [1, 2, 1]

    slide = edit_part(
        "lesson.pptx", "ppt/slides/slide1.xml", lambda xml: xml.replace("</a:r>", f"</a:r>{ONE_HALF_EQUATION}", 1)
    )
    open_preview(tab, user, "a.pptx", slide)
    expect(tab.page.locator("article h2").first).to_have_text("Leçon 1[equation]")


def make_letter(body, **additions):
    """Return the sample letter with a new body, and with extra elements appended to other parts."""
    data = edit_part(
        "letter.docx", "word/document.xml", lambda xml: re.sub("(?s)(?<=<w:body>).*(?=</w:body>)", body, xml)
    )
    for part, more in additions.items():
        data = edit_part(
            data, f"word/{part}.xml", lambda xml, end=f"</w:{part}>", more=more: xml.replace(end, more + end)
        )
    return data


def run(text, properties=""):
    return f"<w:r><w:rPr>{properties}</w:rPr><w:t>{text}</w:t></w:r>"


def test_hidden_text_slides_and_shapes_are_not_shown(visit, user):
    styles = '<w:style w:type="character" w:styleId="Cache"><w:rPr><w:vanish/></w:rPr></w:style>'
    styles += '<w:style w:type="paragraph" w:styleId="Corrige"><w:basedOn w:val="Cache"/></w:style>'
    body = "<w:p>" + run("2 &lt; 3 ?") + run("Oui", "<w:vanish/>") + run("Vrai", '<w:rStyle w:val="Cache"/>') + "</w:p>"
    body += '<w:p><w:pPr><w:pStyle w:val="Corrige"/></w:pPr>' + run("Corrigé") + run("Fin", '<w:vanish w:val="0"/>')
    tab = visit(user)
    open_preview(tab, user, "a.docx", make_letter(f"{body}</w:p>", styles=styles))
    expect(tab.page.locator(".formatted p")).to_have_text(["2 < 3 ?", "Fin"])

    lesson = edit_part("lesson.pptx", "ppt/slides/slide2.xml", lambda xml: xml.replace("<p:sld ", '<p:sld show="0" '))
    lesson = edit_part(lesson, "ppt/slides/slide3.xml", lambda xml: xml.replace("<p:cNvPr ", '<p:cNvPr hidden="1" '))
    open_preview(tab, user, "a.pptx", lesson)
    expect(tab.page.locator("article h2")).to_have_text([f"Leçon {n}" for n in [1, *range(4, 12)]])


def test_list_numbering_follows_styles_and_start_values_and_skips_hidden_items(visit, user):
    def item(properties, text_properties=""):
        return f"<w:p><w:pPr>{properties}</w:pPr>{run('Question', text_properties)}</w:p>"

    level = '<w:lvl w:ilvl="0"><w:start w:val="4"/><w:numFmt w:val="lowerLetter"/></w:lvl>'
    again = '<w:lvlOverride w:ilvl="0"><w:startOverride w:val="1"/></w:lvlOverride>'
    numbering = f'<w:abstractNum w:abstractNumId="70">{level}</w:abstractNum>' + "".join(
        f'<w:num w:numId="{n}"><w:abstractNumId w:val="70"/>{more}</w:num>'
        for n, more in {7: "", 8: "", 9: again}.items()
    )
    num_pr = {n: f'<w:numPr><w:numId w:val="{n}"/></w:numPr>' for n in (7, 8, 9)}
    styles = f'<w:style w:type="paragraph" w:styleId="Q"><w:pPr>{num_pr[7]}</w:pPr></w:style>'
    styled, answer = item('<w:pStyle w:val="Q"/>'), f"<w:p>{run('Réponse')}</w:p>"
    hidden = item(f"{num_pr[7]}<w:rPr><w:vanish/></w:rPr>", "<w:vanish/>")
    body = styled + answer + styled + hidden + answer + item(num_pr[8]) + item(num_pr[9]) + item(num_pr[9])
    tab = visit(user)
    open_preview(tab, user, "a.docx", make_letter(body, numbering=numbering, styles=styles))
    expect(tab.page.locator("article li")).to_have_count(5)
    assert list_item_numbers(tab) == [4, 5, 6, 1, 2]
    expect(tab.page.locator("article li").first).to_have_css("list-style-type", "lower-alpha")


def test_images_in_documents_and_slides_are_shown(visit, user):
    xml = zipfile.ZipFile(io.BytesIO(read_sample("letter.docx"))).read("word/document.xml").decode()
    drawing = re.search("(?s)<w:drawing>.*?</w:drawing>", xml)[0]
    tab = visit(user, "/", "phone")
    open_preview(tab, user, "a.docx", make_letter(f"<w:p><w:r>{drawing}</w:r></w:p>"))
    expect(tab.page.locator("article img")).not_to_have_js_property("naturalWidth", 0)

    lesson = edit_part("lesson.pptx", "ppt/media/scan.jpg", lambda _: jpeg(size=(1200, 900)))
    related = f'<Relationship Id="scan" Type="{SCHEMAS}/image" Target="../media/scan.jpg"/></Relationships>'
    lesson = edit_part(lesson, "ppt/slides/_rels/slide1.xml.rels", lambda xml: xml.replace("</Relationships>", related))
    picture = '<p:spTree><p:pic><p:blipFill><a:blip r:embed="scan"/></p:blipFill></p:pic></p:spTree>'
    lesson = edit_part(lesson, "ppt/slides/slide1.xml", lambda xml: re.sub("(?s)<p:spTree>.*</p:spTree>", picture, xml))
    open_preview(tab, user, "a.pptx", lesson)
    expect(tab.page.locator("article img")).to_have_js_property("naturalWidth", 1200)
    tab.assert_accessible()


def test_workbook_with_backslashes_in_part_names_is_readable(visit, user):
    data = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(read_sample("accounts.xlsx"))) as old, zipfile.ZipFile(data, "w") as new:
        for path in old.namelist():
            new.writestr(path.replace("/", "\\"), old.read(path))
    tab = visit(user)
    open_preview(tab, user, "a.xlsx", data.getvalue())
    tab.sees("Caisse de mars")
