"""Find the text in Word, PowerPoint, Excel, OpenDocument and EPUB files, which are all zip archives of XML."""

from __future__ import annotations

import posixpath
import re
from typing import TYPE_CHECKING
from urllib.parse import unquote

from cloudgrpc.gateway.decoder import sheet_text
from cloudgrpc.gateway.decoder.zipped_xml import Markup, TextCollector, XmlArchive

if TYPE_CHECKING:
    import zipfile
    from collections.abc import Iterator

OFFICE = Markup(
    # "text" is a comment on a slide or a cell.
    text={"t", "text"},
    separators={
        **dict.fromkeys(("p", "text"), "\n"),
        **dict.fromkeys(("br", "cr", "tab", "ptab", "sym"), " "),
        "noBreakHyphen": "-",
    },
    # Deleted tracked changes, a second copy of each shape for older programs, and pronunciation guides.
    skipped={"del", "moveFrom", "Fallback", "rPh", "rt"},
    asides={"txbxContent"},
)

OPEN_DOCUMENT = Markup(
    text={"p", "h", "header-decl", "footer-decl"},
    separators={
        **dict.fromkeys(("p", "h", "header-decl", "footer-decl"), "\n"),
        **dict.fromkeys(("s", "tab", "line-break"), " "),
    },
    skipped={
        *("tracked-changes", "note-citation", "ruby-text", "binary-data", "page-number", "page-count", "sheet-name"),
        *("dc:creator", "dc:date", "creator-initials", "date-string", "svg:title", "svg:desc"),
    },
    asides={"note", "annotation", "text-box"},
)

HTML_BLOCKS = (
    *("address", "article", "aside", "blockquote", "br", "caption", "dd", "div", "dt", "figcaption", "footer"),
    *("h1", "h2", "h3", "h4", "h5", "h6", "header", "hr", "li", "p", "pre", "section", "td", "th"),
)
BOOK = Markup(text={"body"}, separators=dict.fromkeys(HTML_BLOCKS, "\n"), skipped={"script", "style", "rt"})

# The body comes first, because a long file keeps only its beginning. Slide layouts and masters are left out, since
# they contain prompts such as "Click to add title".
OFFICE_PARTS = (
    r"word/document\d*\.xml",
    r"word/(footnotes|endnotes|header|footer|comments)\d*\.xml",
    r"ppt/slides/[^/]+\.xml",
    r"ppt/(notesSlides|comments)/[^/]+\.xml",
    r"xl/(comments\d*|comments/[^/]+|drawings/drawing\d*)\.xml",
    r"(word|ppt|xl)/(diagrams/data|charts/chart)\d*\.xml",
)
# Every picture except the document's own thumbnail.
PICTURE_PART = re.compile(r"(?!Thumbnails/|docProps/).+\.(?:bmp|emf|gif|jpe?g|png|svg|tiff?|webp|wmf)", re.IGNORECASE)


def read_archive(archive: XmlArchive, max_letters: int) -> Iterator[str]:
    """Yield a document's text in pieces, or nothing if the archive isn't a document."""
    if "content.xml" in archive.names:
        yield from _read_open_document(archive)
    elif "META-INF/container.xml" in archive.names:
        for name in _list_chapters(archive):
            yield from archive.read_text(name, TextCollector(BOOK))
    else:
        yield from sheet_text.read_sheets(archive, max_letters)
        for pattern in OFFICE_PARTS:
            for name in archive.find_parts(pattern):
                yield from archive.read_text(name, TextCollector(OFFICE))


def has_embedded_parts(archive: XmlArchive) -> bool:
    """Return whether a Word file contains other files, such as a workbook or an imported web page."""
    return any(
        link.get("Type", "").endswith(("/aFChunk", "/oleObject", "/package")) and link.get("TargetMode") != "External"
        for name in archive.find_parts(r"word/_rels/document\d*\.xml\.rels")
        for _, link in archive.list_elements(name)
    )


def measure_pictures(zipped: zipfile.ZipFile) -> int:
    return sum(part.compress_size for part in zipped.infolist() if PICTURE_PART.fullmatch(part.filename))


def _read_open_document(archive: XmlArchive) -> Iterator[str]:
    yield from archive.read_text("content.xml", TextCollector(OPEN_DOCUMENT))
    # Headers and footers are in the page styles. A presentation's styles contain only its template's prompts.
    manifest = archive.list_elements("META-INF/manifest.xml")
    if not any("opendocument.presentation" in entry.get("manifest:media-type", "") for _, entry in manifest):
        yield from archive.read_text("styles.xml", TextCollector(OPEN_DOCUMENT))


def _list_chapters(archive: XmlArchive) -> list[str]:
    """Return a book's parts in reading order."""
    container = archive.list_elements("META-INF/container.xml")
    package = next((attributes.get("full-path", "") for tag, attributes in container if tag == "rootfile"), "")
    elements = archive.list_elements(package)
    links = {attributes.get("id"): attributes.get("href", "") for tag, attributes in elements if tag == "item"}
    spine = [links.get(attributes.get("idref"), "") for tag, attributes in elements if tag == "itemref"]
    return [posixpath.normpath(posixpath.join(posixpath.dirname(package), unquote(link))) for link in spine]
