"""Find the text in a web page that was saved under the name of an Office file, as many websites' exports are."""

from __future__ import annotations

import email
import email.policy
import re
from html.parser import HTMLParser
from typing import TYPE_CHECKING

from cloudgrpc.base.text import text_files
from cloudgrpc.gateway.decoder.office_text import HTML_BLOCKS
from cloudgrpc.gateway.decoder.zipped_xml import strip_prefix

if TYPE_CHECKING:
    from collections.abc import Iterator

_HEAD_LETTERS = 4096
_BLOCK_LETTERS = 64 << 10
_MARKUP = re.compile(r"\A\s*<[!?a-z]|<(?:html|table)\b", re.IGNORECASE)
# Word's "Single File Web Page" is an email in which the page is one part.
_MIME_HEADER = re.compile(r"^MIME-Version:", re.IGNORECASE | re.MULTILINE)
_BASE64_RUN = re.compile(r"[A-Za-z0-9+/]{64,}")
# Office 2003's XML formats are read too: "cell" and "row" are Excel's, and "bindata" is a picture in Word's.
_SEPARATED = {*HTML_BLOCKS, "cell", "row", "tab", "table", "title", "tr"}
_SKIPPED = {"bindata", "documentproperties", "excelworkbook", "script", "style", "worksheetoptions"}


class _TextParser(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self._pieces: list[str] = []
        self._skipped_name = ""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        del attrs
        name = strip_prefix(tag)
        if name in _SKIPPED:
            self._skipped_name = self._skipped_name or name
        elif name in {"body", "table"}:
            # A skipped element that was never closed mustn't hide the page.
            self._skipped_name = ""
            self.handle_data("\n")
        elif name in _SEPARATED:
            self.handle_data("\n")

    def handle_endtag(self, tag: str) -> None:
        name = strip_prefix(tag)
        if name == self._skipped_name:
            self._skipped_name = ""
        elif name in _SEPARATED:
            self.handle_data("\n")

    def handle_data(self, data: str) -> None:
        if not self._skipped_name:
            self._pieces.append(data)

    def unknown_decl(self, data: str) -> None:
        if data.startswith("CDATA["):
            self.handle_data(data.removeprefix("CDATA["))

    def take_text(self) -> str:
        text = "".join(self._pieces)
        self._pieces.clear()
        return text


def is_web_page(text: str) -> bool:
    return any(pattern.search(text, 0, _HEAD_LETTERS) for pattern in (_MARKUP, _MIME_HEADER))


def measure_pictures(text: str) -> int:
    """Return roughly how many bytes of pictures are stored inside a page."""
    return sum(len(run[0]) for run in _BASE64_RUN.finditer(text)) * 3 // 4


def read_web_page(content: bytes, text: str) -> Iterator[str]:
    """Yield the visible text of a file's `content`, which has been decoded as `text`."""
    is_packed = not text.lstrip().startswith("<") and _MIME_HEADER.search(text, 0, _HEAD_LETTERS)
    for page in (_unpack_pages(content) if is_packed else []) or [text]:
        parser = _TextParser()
        for start in range(0, len(page), _BLOCK_LETTERS):
            parser.feed(page[start : start + _BLOCK_LETTERS])
            yield parser.take_text()
        parser.close()
        yield parser.take_text() + "\n"


def _unpack_pages(content: bytes) -> list[str]:
    parts = email.message_from_bytes(content.lstrip(), policy=email.policy.default).walk()
    pages = (part.get_payload(decode=True) for part in parts if part.get_content_type() == "text/html")
    # The file may have been cut inside a page, whose own encoding only shows once it's unpacked.
    return [text_files.decode_any(text_files.drop_cut_character(page)) for page in pages if isinstance(page, bytes)]
