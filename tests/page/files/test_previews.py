"""Test previewing files and their versions in a real browser. Scripts in files must never run."""

from __future__ import annotations

import base64
import io
import mimetypes
import wave

import pytest
from playwright.sync_api import expect

from support.clients.grpc_user import small_file
from support.processes.installed_programs import installed

pytestmark = pytest.mark.slow

PDF = b"""%PDF-1.4
1 0 obj<</Type/Catalog/Pages 2 0 R>>endobj
2 0 obj<</Type/Pages/Kids[3 0 R]/Count 1>>endobj
3 0 obj<</Type/Page/Parent 2 0 R/MediaBox[0 0 200 200]>>endobj
trailer<</Root 1 0 R>>
"""
# A script that returns an image or short video of faint noise as a data URL. The noise keeps the file larger than its
# thumbnail.
RECORD_NOISE = """async (type) => {
    const canvas = Object.assign(document.createElement("canvas"), {width: 640, height: 480});
    const noise = () => new Uint8ClampedArray(640 * 480 * 4).map((_, at) => at % 4 < 3 ? 99 + Math.random() * 24 : 255);
    const draw = () => canvas.getContext("2d").putImageData(new ImageData(noise(), 640), 0, 0);
    draw();
    if (type === "image/png") return canvas.toDataURL();
    const [recorder, parts] = [new MediaRecorder(canvas.captureStream(), {mimeType: type, bitsPerSecond: 2e7}), []];
    recorder.ondataavailable = ({data}) => parts.push(data);
    recorder.start(50);
    while (new Blob(parts).size < 150000) await new Promise((done) => setTimeout(done, 30, draw()));
    await new Promise((onstop) => Object.assign(recorder, {onstop}).stop());
    const reader = new FileReader();
    await new Promise((onload) => Object.assign(reader, {onload}).readAsDataURL(new Blob(parts)));
    return reader.result;
}"""


def record(tab, kind):
    return base64.b64decode(tab.page.evaluate(RECORD_NOISE, kind).partition(",")[2])


def store(user, name, data):
    return user.upload_small(small_file(name, data, mime_type=mimetypes.guess_type(name)[0]))[0].file_id


def test_images_and_videos_get_thumbnails_and_previews(visit, user, tmp_path):
    installed("ffmpeg")
    tab = visit(user, "/", "phone")
    (tmp_path / "a.png").write_bytes(record(tab, "image/png"))
    (tmp_path / "b.webm").write_bytes(record(tab, "video/webm"))
    (tmp_path / "0 broken.png").write_bytes(bytes(200_000))
    tab.give(*sorted(tmp_path.iterdir()))
    tab.sees("3 files uploaded")
    tab.press("Grid view")
    for name in ("a.png", "b.webm"):
        expect(tab.row(name).locator("img")).to_have_js_property("naturalWidth", 256)
    tab.link("0 broken.png").tap()
    tab.press("View original ({size})", size="195.3\xa0KB")
    tab.sees("This type of file can't be previewed.")
    tab.press("Next")
    expect(tab.page.get_by_alt_text("a.png")).to_have_js_property("naturalWidth", 640)
    tab.press("Next")
    tab.page.locator("video").evaluate("(video) => video.play()")
    expect(tab.page.locator("video")).to_have_js_property("videoWidth", 640)

    user.upload("by the shell.png", (tmp_path / "a.png").read_bytes())
    store(user, "letter.pdf", PDF)
    tab.page.goto("/files")
    for name in ("by the shell.png", "letter.pdf"):
        expect(tab.row(name).locator("img")).to_have_js_property("naturalWidth", 256)


def test_audio_pdf_and_legacy_text_previews_and_delete_opens_next_file(visit, user):
    sound = io.BytesIO()
    with wave.open(sound, "wb") as writer:
        writer.setparams((1, 1, 8000, 0, "NONE", ""))
        writer.writeframes(bytes(8000))
    store(user, "a.wav", sound.getvalue())
    store(user, "b.pdf", PDF)
    store(user, "c.txt", "Dépôt: 5 €".encode("cp1252"))
    tab = visit(user)
    tab.link("a.wav").click()
    expect(tab.page.locator("audio")).to_have_js_property("duration", 1)
    with tab.page.expect_response(lambda answer: answer.headers.get("content-type") == "application/pdf"):
        tab.press("Next")
    tab.press("Delete")
    tab.sees("Dépôt: 5 €")
    assert user.names() == ["a.wav", "c.txt"]


def test_preview_never_runs_scripts_in_files(visit, user):
    script = "<script>alert(1)</script>"
    files = {
        "a.html": f"<p>words</p>{script}",
        "b.svg": f'<svg xmlns="http://www.w3.org/2000/svg" onload="alert(1)"><text>words</text>{script}</svg>',
        "c.md": f"[words](javascript:alert(1)) <img src=x onerror=alert(1)> {script}",
    }
    ids = {name: store(user, name, text.encode()) for name, text in files.items()}
    tab = visit(user)
    for file_id in ids.values():
        tab.page.goto(f"/preview/{file_id}")
        tab.sees("words")
        expect(tab.page.locator("article :is(a, img, script, svg)")).to_have_count(0)
    assert tab.download(lambda: tab.page.evaluate(f"location = '/files/{ids['b.svg']}/b.svg'"))[0] == "b.svg"
    tab.page.goto(f"/files/{ids['a.html']}/a.html")
    tab.sees(script)


def test_versions_can_be_viewed_restored_and_deleted(visit, user):
    store(user, "a.txt", b"first")
    file_id = store(user, "a.txt", b"second")
    tab = visit(user)
    tab.menu("a.txt", "Details and versions")
    tab.sees("second")
    tab.press("View")
    tab.sees("first")
    assert tab.download(lambda: tab.press("Download"))[1].read_bytes() == b"first"
    tab.press("Restore")
    tab.sees("Version 3")
    assert user.download(file_id) == b"first"
    tab.press("Delete version 2")
    tab.press("Delete permanently")
    expect(tab.page.locator("aside small:not(.author)")).to_contain_text(["Version 3", "Version 1"])
    expect(tab.page.locator("aside small:not(.author)")).to_have_count(2)
