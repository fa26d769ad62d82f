"""Reading the text of each kind of document for content search."""

from __future__ import annotations

import asyncio
import base64
import io
import random
import zipfile
from pathlib import Path

import pytest

from cloudgrpc.core.search.readable_files import MAX_LETTERS
from cloudgrpc.gateway.decoder import searchable_text, zipped_xml
from cloudgrpc.gateway.decoder.messages import DocumentText, TextRequest
from cloudgrpc.gateway.decoder.process import Decoder, iter_pieces
from support.files.word_files import build_doc
from support.payments.statement_files import build_pdf, build_workbook, sheet_xml

pytestmark = pytest.mark.quick

TESTS = Path(__file__).parents[1]
FRENCH = "L’œuvre coûte 15 € à Yaoundé"


def read(content: bytes, max_letters: int = MAX_LETTERS) -> DocumentText:
    return searchable_text.read_text(io.BytesIO(content), TextRequest(len(content), max_letters))


def read_line(content: bytes) -> str:
    return " ".join(read(content).text.split())


def build_zip(parts: dict[str, str | bytes]) -> bytes:
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in parts.items():
            archive.writestr(name, text)
    return content.getvalue()


def build_plain_pdf(*pages: bytes, annotations: bytes = b"") -> bytes:
    """Build a PDF from each page's Windows-1252 lines. PDFium rebuilds the missing table of objects."""
    font = b"/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>>>>>"
    kids = b" ".join(b"%d 0 R" % (3 + 2 * index) for index in range(len(pages)))
    objects = [b"<</Type/Catalog/Pages 2 0 R>>", b"<</Type/Pages/Kids[%b]/Count %d>>" % (kids, len(pages))]
    for page in pages:
        drawing = b"BT /F 12 Tf 50 700 Td %b ET" % b"".join(b"(%b) Tj 0 -14 Td " % line for line in page.splitlines())
        details = b"/MediaBox[0 0 595 842]/Contents %d 0 R/Annots[%b]" % (len(objects) + 2, annotations)
        objects.append(b"<</Type/Page/Parent 2 0 R%b%b>>" % (details, font))
        objects.append(b"<</Length %d>>stream\n%b\nendstream" % (len(drawing), drawing))
    body = b"".join(b"%d 0 obj\n%b\nendobj\n" % item for item in enumerate(objects, 1))
    return b"%PDF-1.4\n" + body + b"trailer<</Root 1 0 R>>\n%%EOF"


def word_run(text: str) -> str:
    return f"<w:r><w:t>{text}</w:t></w:r>"


@pytest.mark.lengthy
def test_sandbox_reads_every_format():
    samples = {
        "page/files/office/letter.docx": "La rentrée a lieu le 7 septembre.",
        "page/files/office/lesson.pptx": "L’eau bout à 100 °C",
        "page/files/office/accounts.xlsx": "Date 2026-03-05",
        "payments/statements/orange_report.xls": "Relevé de vos opérations",
    }
    expected = {(TESTS / path).read_bytes(): text for path, text in samples.items()}
    expected |= {FRENCH.encode(encoding): FRENCH for encoding in ("utf-16", "utf-32", "cp1252")}
    expected[build_plain_pdf(FRENCH.encode("cp1252"))] = FRENCH

    expected[build_doc(FRENCH)] = FRENCH
    expected[rb"{\rtf1 Yaound\'e9}"] = "Yaoundé"

    async def read_all() -> None:
        async def stream(content: bytes):
            yield content

        decoder = Decoder()
        try:
            for content, text in expected.items():
                document = await decoder.read_text(TextRequest(len(content), MAX_LETTERS), stream(content))
                assert text in document.text
        finally:
            await decoder.close()

    asyncio.run(read_all())


def test_word_reader_joins_runs_and_skips_deleted_text():
    box = f"<w:txbxContent><w:p>{word_run('boxed')}</w:p></w:txbxContent>"
    body = (
        f"<w:p>{word_run('Con')}<w:proofErr/>{word_run('trat')}<w:r><w:tab/><w:instrText>PAGEREF</w:instrText></w:r>"
        f"<w:del><w:r><w:tab/><w:delText>deleted</w:delText></w:r></w:del><w:moveFrom>{word_run('moved')}</w:moveFrom>"
        f"<w:ins>{word_run('de ')}</w:ins><mc:Choice>{box}</mc:Choice><mc:Fallback>{box}</mc:Fallback>"
        f"{word_run('bail')}</w:p><w:p>{word_run('o&#xFB03;&#xAD;ce')}</w:p>"
    )
    others = {f"word/{name}.xml": f"<w:p>{word_run(name)}</w:p>" for name in ("header1", "comments", "footnotes")}
    parts = {**others, "word/document.xml": f"<w:body>{body}</w:body>", "word/glossary/document.xml": word_run("no")}
    assert read_line(build_zip(parts)) == "Contrat de bail boxed office header1 comments footnotes"


def test_slide_reader_keeps_order_and_includes_groups_and_notes_but_not_prompts():
    names = ("notesSlides/notesSlide1", "slides/slide10", "slides/slide2", "slideLayouts/slideLayout1")
    shape = "<p:grpSp><p:sp><a:p><a:r><a:t>{}</a:t></a:r></a:p></p:sp></p:grpSp>"
    parts = {f"ppt/{name}.xml": shape.format(name.split("/")[1]) for name in names}
    assert read_line(build_zip(parts)) == "slide2 slide10 notesSlide1"


def test_open_document_reader_moves_comments_out_of_phrases_and_skips_deleted_text():
    content = (
        "<office:text><text:tracked-changes><text:p>deleted</text:p></text:tracked-changes>"
        "<text:h>Con<text:span>trat</text:span><text:s/>de<office:annotation><dc:creator>Author</dc:creator>"
        "<text:p>comment</text:p></office:annotation> bail</text:h></office:text>"
    )
    styles = "<style:footer><text:p>footer<text:page-number>1</text:page-number></text:p></style:footer>"
    assert read_line(build_zip({"content.xml": content, "styles.xml": styles})) == "Contrat de bail comment footer"


def test_book_reader_follows_spine_and_survives_broken_chapter():
    items = (
        '<item id="a" href="a.xhtml"/><item id="b" href="text/b%201.xhtml"/><itemref idref="b"/><itemref idref="a"/>'
    )
    parts = {
        "META-INF/container.xml": '<container><rootfile full-path="book/package.opf"/></container>',
        "book/package.opf": f"<package>{items}</package>",
        "book/a.xhtml": "<html><title>no</title><body><b>É</b>t&eacute;&nbsp;chaud<style>no</style></body></html>",
        "book/text/b 1.xhtml": "<html><body><p>First<br></p></body></html>",
    }
    assert read_line(build_zip(parts)) == "First Été chaud"


def test_sheet_reader_ignores_distance_between_cells():
    far = '<row r="1048576"><c r="XFD1048576" t="inlineStr"><is><t>stray</t></is></c></row>'
    workbook = build_workbook(sheet_xml([["Loyer", 237677123456, 0.1 + 0.2]]) + far)
    assert read_line(workbook) == "Sheet1 Loyer 237677123456 0.3 stray"


def test_pdf_reader_separates_pages_and_repairs_words():
    document = read(build_plain_pdf(b"the agree-\nment", b"", b"r\xb4esum\xb4e prote\xb4ge\xb4 fran\xb8cais"))
    assert document.has_pages
    assert document.text.split("\f") == ["the agreement", "", "résumé protégé français"]


def test_pdf_reader_includes_comments_and_form_fields():
    annotations = b"<</Subtype/Text/Contents(comment)>><</Subtype/Widget/V(Mbarga)>><</Subtype/Widget/V/Off>>"
    assert read_line(build_plain_pdf(b"Name:", annotations=annotations)) == "Name: comment Mbarga"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
def test_text_reader_detects_encoding_and_has_no_pages(encoding):
    assert read(f"{FRENCH}\r\nfin\fde\0page".encode(encoding)) == DocumentText(f"{FRENCH}\nfin de page")


def test_long_file_keeps_its_beginning():
    assert read(("a" + "é" * 100).encode(), max_letters=5) == DocumentText("aéééé", gap="too_long")
    assert read(b"whole", max_letters=5) == DocumentText("whole")
    assert read(build_workbook(sheet_xml([["row"]] * 100)), max_letters=11).text.split() == ["Sheet1", "row"]


@pytest.mark.parametrize(
    ("content", "gap"),
    [
        ((TESTS / "page/files/office/protected.docx").read_bytes(), "protected"),
        ((TESTS / "page/files/office/letter.docx").read_bytes()[:900], "unreadable"),
        (build_pdf([["secret"] * 7], password="1234"), "protected"),
        (b"%PDF-1.7 and nothing else", "unreadable"),
        (bytes(range(1, 256)), "unreadable"),
        (FRENCH.encode("utf-16-le"), "unreadable"),
    ],
    ids=["password", "truncated", "pdf-password", "damaged-pdf", "binary", "utf-16-without-mark"],
)
def test_unreadable_file_has_no_text(content, gap):
    assert read(content) == DocumentText(gap=gap)


def test_entities_are_not_expanded():
    document = '<!DOCTYPE p [<!ENTITY a "laugh"><!ENTITY b "&a;&a;&a;">]><p><t>&b;</t></p>'
    assert not read(build_zip({"word/document.xml": document})).text


@pytest.mark.lengthy
def test_zip_bomb_is_read_only_up_to_budget():
    document = f"<p><t>first</t>{' ' * zipped_xml.MAX_XML_BYTES}<t>last</t></p>"
    assert read_line(build_zip({"word/document.xml": document, "word/footer1.xml": "<t>footer</t>"})) == "first"


def test_rtf_reader_includes_text_in_openoffice_character_styles():
    content = rb"{\rtf1\ansi{\stylesheet{\*\cs7\cf0 Strong;}}Contrat {\i0\b0\*\cs7\cf0 de bail}}"
    assert read_line(content) == "Contrat de bail"


def test_rtf_reader_includes_footers_but_not_pictures():
    content = rb"{\rtf1\ansi{\footer 677 12 34 56\par}{\pict\pngblip %b}Re\'e7u 15 \u8364?}" % (b"0f" * 500)
    assert read_line(content) == "Reçu 15 € 677 12 34 56"


@pytest.mark.parametrize(
    "aside",
    [
        rb"{\super \chftn{\*\footnote \chftn\pard\plain {cl\'e9 \}}}}",
        rb"{\*\atnid AN}{\*\atnauthor Anna}\chatn{\*\annotation{\*\atnref 0}\pard {cl\'e9 \}}}",
        rb"{\shp{\*\shpinst\shpleft0{\sp{\sn shapeType}{\sv 202}}{\shptxt \pard {cl\'e9 \}\par}}}}",
        rb"{\*\do\dobxpage\dptxbx{\dptxbxtext\pard {cl\'e9 \}}}}",
    ],
    ids=["footnote", "comment", "text box", "old text box"],
)
@pytest.mark.parametrize("ending", [b"}\r\n\0", b""], ids=["whole", "cut short"])
def test_rtf_reader_moves_notes_comments_and_text_boxes_out_of_phrases(aside, ending):
    assert read_line(rb"{\rtf1\ansi Contrat%b de bail%b" % (aside, ending)) == "Contrat de bail clé }"


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ("36063.912499999999", "36063.9125 (36063.91, 36064)"),
        ("2.675", "2.675 (2.68, 3)"),
        ("-1250.5", "-1250.5 (-1251)"),
        ("99.999", "99.999 (100.00)"),
        ("0.19", "0.19"),
        ("1500", "1500"),
    ],
)
def test_sheet_reader_adds_amounts_rounded_as_excel_shows_them(value, text):
    assert read_line(build_zip({"xl/worksheets/sheet1.xml": f"<row><c><v>{value}</v></c></row>"})) == text


@pytest.mark.parametrize(
    "page",
    [
        "\ufeff<html><style>td {color: red}</style><td>Soci&eacute;t&#233;<td>1&nbsp;500 <b>F</b>CFA</html>",
        "Soci&eacute;t&eacute; <x:ExcelWorkbook>Sheet1<table><tr><td>1 500</td><td>FCFA</td></tr></table>",
        '<?xml version="1.0"?><Row><Cell><Data>Soci&#233;té</Data></Cell><Cell><![CDATA[1 500 FCFA]]></Cell></Row>',
        (
            'MIME-Version: 1.0\nContent-Type: multipart/related; boundary="b"\n\n--b\nContent-Type: text/html\n'
            "Content-Transfer-Encoding: quoted-printable\n\n<p class=3Da>Soci=C3=A9=\nt&eacute; 1 500 FCFA\n--b--"
        ),
    ],
    ids=["page", "fragment", "Excel 2003 XML", "single file"],
)
def test_web_page_saved_as_office_file_is_read_as_shown(page):
    assert read_line(page.encode()) == "Société 1 500 FCFA"


def test_single_file_web_page_that_is_cut_inside_a_character_keeps_its_accents():
    page = b"MIME-Version: 1.0\nContent-Type: text/html\nContent-Transfer-Encoding: quoted-printable\n\n"
    assert read_line(page + b"<p>Soci=C3=A9t=C3=A9 =C3") == "Société"


def test_text_file_keeps_its_markup():
    request = TextRequest(100, MAX_LETTERS, is_plain_text=True)
    assert searchable_text.read_text(io.BytesIO(b"<table>&amp;"), request).text == "<table>&amp;"


@pytest.mark.parametrize(("size_bytes", "words", "gap"), [(101_000, 1, "embedded"), (60_000, 1, ""), (101_000, 99, "")])
def test_document_that_is_mostly_a_picture_is_not_fully_read(size_bytes, words, gap):
    text, picture = "Bail " * words, random.Random(1).randbytes(size_bytes)
    files = [
        build_zip({"word/document.xml": word_run(text), "word/media/image1.jpeg": picture}),
        build_zip({"content.xml": f"<p>{text}</p>", "Pictures/1.png": picture, "Thumbnails/thumbnail.png": picture}),
        rb"{\rtf1 %b{\pict\jpegblip %b}}" % (text.encode(), picture.hex().encode()),
        b'<p>%b<img src="data:image/png;base64,%b">' % (text.encode(), base64.b64encode(picture)),
        build_doc(text) + picture,
    ]
    for document in map(read, files):
        assert (document.text.strip(), document.gap) == (text.strip(), gap)


@pytest.mark.parametrize(("kind", "gap"), [("aFChunk", "embedded"), ("package", "embedded"), ("chart", "")])
def test_word_file_with_embedded_parts_is_not_fully_read(kind, gap):
    parts = {"word/document.xml": word_run("Bail"), "word/_rels/document.xml.rels": f'<Relationship Type="r/{kind}"/>'}
    assert read(build_zip(parts)) == DocumentText("Bail", gap=gap)


def test_damaged_part_is_not_fully_read():
    assert read(build_zip({"word/document.xml": "<t>Bail</x>"})) == DocumentText("Bail", gap="unreadable")


def test_unloadable_doc_reader_only_affects_doc_files(tmp_path, monkeypatch):
    (tmp_path / "office_oxide.py").write_text("raise ImportError('GLIBC_2.34 not found')")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=":")
    expected = {
        build_doc(FRENCH): DocumentText(gap="format"),
        b"PK\x03\x04": DocumentText(gap="unreadable"),
        b"Bail": DocumentText("Bail"),
    }

    async def read_all() -> None:
        decoder = Decoder()
        try:
            for content, document in expected.items():
                assert await decoder.read_text(TextRequest(len(content), MAX_LETTERS), iter_pieces(content)) == document
        finally:
            await decoder.close()

    asyncio.run(read_all())
