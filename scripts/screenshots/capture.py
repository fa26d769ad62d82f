"""Take a screenshot of the web app as it would look in production."""

from __future__ import annotations

import io
from typing import TYPE_CHECKING

from PIL import Image, ImageOps

from support.files.media_files import encode_image

if TYPE_CHECKING:
    from playwright.sync_api import Locator

    from support.clients.browser_tab import BrowserTab

# Uses the same font on every machine, and hides the local URL and the sandbox note.
AS_DEPLOYED = """() => {
    document.documentElement.style.setProperty("--font", "Roboto, sans-serif");
    for (const field of document.querySelectorAll("textarea")) field.value = field.value.replace(origin, "https://…");
    for (const field of document.querySelectorAll("input"))
        if (field.value.startsWith(origin)) field.value = field.value.replace(origin, "https://drive.example.org");
    const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    for (let text; (text = texts.nextNode()); ) text.data = text.data.replace(location.host, "drive.example.org");
    for (const note of document.querySelectorAll(".note")) if (/sandbox|simul/i.test(note.textContent)) note.remove();
    document.activeElement.blur();
}"""
IMAGES_LOADED = "Promise.allSettled([...document.images].map((image) => image.decode())).then(() => {})"
FRAME_COLOUR = "#c5ccd6"
# Enough to remove a dialog's rounded corners, where the page behind it shows through.
CORNER_PX = 4


def capture(tab: BrowserTab, quality: int) -> bytes:
    """Return a screenshot of the tab in WebP format."""
    return encode_image(_take_screenshot(tab), "WEBP", quality=quality, method=6)


def capture_framed(tab: BrowserTab, quality: int, dialog: Locator | None) -> bytes:
    """Return a WebP screenshot of the tab or a dialog, with a frame to set it apart from a white page."""
    tab.page.mouse.move(0, 0)
    picture = ImageOps.crop(_take_screenshot(tab, dialog), CORNER_PX if dialog else 0)
    return encode_image(ImageOps.expand(picture, 1, FRAME_COLOUR), "WEBP", quality=quality, method=6)


def _take_screenshot(tab: BrowserTab, element: Locator | None = None) -> Image.Image:
    tab.page.evaluate(IMAGES_LOADED)
    tab.page.evaluate(AS_DEPLOYED)
    with Image.open(io.BytesIO((element or tab.page).screenshot(animations="disabled"))) as picture:
        return picture.convert("RGB")
