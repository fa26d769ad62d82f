"""Take a screenshot of the web app as it would look in production."""

from __future__ import annotations

import io
from typing import TYPE_CHECKING

from PIL import Image

from support.media_files import encode_image

if TYPE_CHECKING:
    from support.clients.browser_tab import BrowserTab

# Uses the same font on every machine, and hides the local URL and the sandbox note.
AS_DEPLOYED = """() => {
    document.documentElement.style.setProperty("--font", "Roboto, sans-serif");
    for (const field of document.querySelectorAll("textarea")) field.value = field.value.replace(origin, "https://…");
    for (const note of document.querySelectorAll(".note")) if (/sandbox|simul/i.test(note.textContent)) note.remove();
    document.activeElement.blur();
}"""
IMAGES_LOADED = "Promise.allSettled([...document.images].map((image) => image.decode())).then(() => {})"


def capture(tab: BrowserTab, quality: int) -> bytes:
    """Return a screenshot of the tab in WebP format."""
    tab.page.evaluate(IMAGES_LOADED)
    tab.page.evaluate(AS_DEPLOYED)
    with Image.open(io.BytesIO(tab.page.screenshot(animations="disabled"))) as picture:
        return encode_image(picture.convert("RGB"), "WEBP", quality=quality, method=6)
