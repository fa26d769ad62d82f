"""Scenario: a student uses the web app in Firefox and in WebKit, Safari's engine."""

from __future__ import annotations

import io
from pathlib import Path

import pytest
from PIL import Image

from support.clients.other_browsers import firefox, wait, webkit
from support.processes.program import HOST

pytestmark = pytest.mark.release

OFFICE = Path(__file__).with_name("office")
PDF = b"""%PDF-1.4
1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj
2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj
3 0 obj<</Type/Page/Parent 2 0 R/MediaBox[0 0 200 200]/Contents 4 0 R>>endobj
4 0 obj<</Length 25>>stream
1 0 1 rg 0 0 200 200 re f
endstream endobj
trailer<</Root 1 0 R>>
"""
MAGENTA = (255, 0, 255)
# The real file picker would wait for user input.
KEEP_DIALOG_CLOSED = "HTMLInputElement.prototype.click = function () { this.hidden = false; };"
IS_DRAWN = "return document.querySelector(arguments[0])?.getBBox().width > 0"


def is_pdf_visible(window):
    picture = Image.open(io.BytesIO(window.screenshot())).convert("RGB").reduce(8)
    return MAGENTA in {colour for _, colour in picture.getcolors(1 << 20)}


@pytest.mark.parametrize("browser", [firefox, webkit])
def test_upload_preview_and_edit_work_in_firefox_and_webkit(browser, user, tmp_path):
    cluster, pdf_id = user.cluster, user.upload("plan.pdf", PDF).file_id
    with browser(tmp_path) as window:
        window.open(f"http://{HOST}:{cluster.settings['web_port']}/")
        seen = cluster.gateway.out.stat().st_size
        window.type("input[name=email]", user.email)
        window.press("button", "Send me a code")
        cluster.wait(lambda: cluster._code_after(seen, user.email), what="a code")
        window.type("#code", cluster._code_after(seen, user.email) + "\ue007")
        window.sees("[data-id]", "plan")
        window.until(IS_DRAWN, "nav use")

        window.run(KEEP_DIALOG_CLOSED)
        for name, text in {"letter.docx": "Craie", "accounts.xlsx": "45,000 FCFA", "lesson.pptx": "Craie"}.items():
            window.press("nav a", "Add")
            window.press("[role=menuitem]", "Photos and files")
            window.type("input[type=file]", str(OFFICE / name))
            window.press(f"[data-id] [title='{name}']")
            window.sees("article td", text)
            window.press("a", "Back to folder")

        window.press("nav a", "Add")
        window.press("[role=menuitem]", "New text file")
        window.press("dialog button", "Create")
        window.type("textarea", "Devoirs")
        window.press("button", "Close")
        window.press("a", "Continue editing")
        window.press("button", "Save")
        window.sees("p", "Saved as version 2")
        stored = {file.filename: user.download(file.file_id) for file in user.ls().files}
        assert (stored["Notes.txt"], stored["letter.docx"]) == (b"Devoirs", (OFFICE / "letter.docx").read_bytes())

        window.open(user.link(pdf_id).url)
        wait(lambda: is_pdf_visible(window), "the PDF on its link's page")
