"""Build statements in the formats that mobile networks use: a workbook and a password-protected PDF."""

from __future__ import annotations

import hashlib
import io
import zipfile

from cryptography.hazmat.decrepit.ciphers.algorithms import ARC4
from cryptography.hazmat.primitives.ciphers import Cipher

RELATIONSHIPS = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"

# The password padding defined by PDF's standard security handler.
PASSWORD_PADDING = bytes.fromhex("28BF4E5E4E758A4164004E56FFFA01082E2E00B6D0683E802F0CA9FE6453697A")

# The left edge of each column in an M-Pesa statement, in points.
COLUMN_OFFSETS = (20, 80, 170, 350, 410, 470, 530)


def sheet_xml(rows: list[list[str | float]]) -> str:
    """Convert rows to the worksheet XML that `build_workbook` expects."""

    def cell(value: str | float) -> str:
        return f'<c t="inlineStr"><is><t>{value}</t></is></c>' if isinstance(value, str) else f"<c><v>{value}</v></c>"

    return "".join(f"<row>{''.join(map(cell, row))}</row>" for row in rows)


def build_workbook(*sheets: str) -> bytes:
    content = io.BytesIO()
    names = ""
    links = ""
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        for number, rows in enumerate(sheets, 1):
            path = f"worksheets/sheet{number}.xml"
            archive.writestr(f"xl/{path}", f"<worksheet><sheetData>{rows}</sheetData></worksheet>")
            names += f'<sheet name="Sheet{number}" sheetId="{number}" r:id="r{number}"/>'
            links += f'<Relationship Id="r{number}" Type="{RELATIONSHIPS}/worksheet" Target="{path}"/>'
        root = f'<Relationship Id="r0" Type="{RELATIONSHIPS}/officeDocument" Target="xl/workbook.xml"/>'
        archive.writestr("_rels/.rels", f"<Relationships>{root}</Relationships>")
        archive.writestr("xl/workbook.xml", f'<workbook xmlns:r="{RELATIONSHIPS}"><sheets>{names}</sheets></workbook>')
        archive.writestr("xl/_rels/workbook.xml.rels", f"<Relationships>{links}</Relationships>")
    return content.getvalue()


def build_pdf(rows: list[list[str]], password: str, *, is_landscape: bool = False) -> bytes:
    """Build a one-page PDF containing a table. A cell may have two lines.

    The file is encrypted with revision 2 of the standard security handler.
    """
    # A landscape page is a portrait page that's drawn sideways and rotated for display.
    drawing = "0 1 -1 0 595 0 cm\n" if is_landscape else ""
    page_box = b"/MediaBox[0 0 595 842]/Rotate 90" if is_landscape else b"/MediaBox[0 0 595 842]"
    top = 500 if is_landscape else 800
    scale = 1.4 if is_landscape else 1
    for number, row in enumerate(rows):
        for left, cell in zip(COLUMN_OFFSETS, row, strict=True):
            lines = "".join(f"({line}) Tj 0 -9 Td " for line in cell.splitlines())
            drawing += f"BT /F 7 Tf {left * scale:.0f} {top - 24 * number} Td {lines}ET\n"

    owner = bytes(32)
    permissions = (-4).to_bytes(4, "little", signed=True)
    key = _md5((password.encode() + PASSWORD_PADDING)[:32] + owner + permissions + b"id")[:5]
    # Each object is encrypted with its own key. The page content is object 4.
    stream = _rc4(_md5(key + (4).to_bytes(5, "little"))[:10], drawing.encode())
    font = b"/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>"
    objects = [
        b"<</Type/Catalog/Pages 2 0 R>>",
        b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
        b"<</Type/Page/Parent 2 0 R%b/Contents 4 0 R%b>>" % (page_box, font),
        b"<</Length %d>>stream\n%b\nendstream" % (len(stream), stream),
        f"<</Filter/Standard/V 1/R 2/P -4/O<{owner.hex()}>/U<{_rc4(key, PASSWORD_PADDING).hex()}> >>".encode(),
    ]
    body = b"%PDF-1.4\n"
    table = b"xref\n0 6\n0000000000 65535 f \n"
    for number, content in enumerate(objects, 1):
        table += b"%010d 00000 n \n" % len(body)
        body += b"%d 0 obj\n%b\nendobj\n" % (number, content)
    return (
        body + table + b"trailer<</Size 6/Root 1 0 R/Encrypt 5 0 R/ID[(id)(id)]>>\nstartxref\n%d\n%%%%EOF" % len(body)
    )


def _md5(content: bytes) -> bytes:
    return hashlib.md5(content, usedforsecurity=False).digest()


def _rc4(key: bytes, content: bytes) -> bytes:
    return Cipher(ARC4(key), mode=None).encryptor().update(content)
