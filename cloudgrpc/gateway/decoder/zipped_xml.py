"""Stream the text out of the XML parts of a zip archive, within a budget that stops zip bombs."""

from __future__ import annotations

import html
import re
import zipfile
import zlib
from dataclasses import dataclass, field
from typing import TYPE_CHECKING
from xml.parsers import expat

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from cloudgrpc.core.search.readable_files import Gap

# The limit for all parts together. Word needs up to 100 bytes of XML for each letter of heavily edited text.
MAX_XML_BYTES = 32 << 20
# Blocks are large because expat parses an unfinished tag again with each block.
BLOCK_BYTES = 512 << 10
MAX_LISTED_ELEMENTS = 50_000
# Enough for the named characters that some books declare.
MAX_ENTITY_LETTERS = 2
# Python doesn't limit how much it unpacks at once with the other methods, and no document uses them.
SAFE_COMPRESSION = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)


@dataclass(frozen=True)
class Markup:
    """What a format's elements mean for its text. Names have no prefix, except that `skipped` allows one."""

    # Elements whose characters are text, including those of their descendants.
    text: set[str]
    # What to write where an element starts and ends. Any other element may be in the middle of a word.
    separators: Mapping[str, str]
    skipped: set[str] = field(default_factory=set)
    # Notes and text boxes, which are moved to the end of the paragraph so that they don't split a phrase.
    asides: set[str] = field(default_factory=set)


class TextCollector:
    """Collects the text of one XML part from the parser's events."""

    def __init__(self, markup: Markup) -> None:
        self._markup = markup
        self._pieces: list[str] = []
        self._aside_pieces: list[str] = []
        self._text_depth = 0
        self._skipped_depth = 0
        self._aside_depth = 0

    def start(self, tag: str, _attributes: dict[str, str]) -> None:
        self._handle_tag(tag, step=1)

    def end(self, tag: str) -> None:
        self._handle_tag(tag, step=-1)

    def add_characters(self, characters: str) -> None:
        if self._text_depth and not self._skipped_depth:
            self._write(characters)

    def take_text(self) -> str:
        """Return the text collected since the last call."""
        text = "".join(self._pieces)
        self._pieces.clear()
        return text

    def _handle_tag(self, tag: str, step: int) -> None:
        name = strip_prefix(tag)
        if self._skipped_depth or name in self._markup.skipped or tag in self._markup.skipped:
            self._skipped_depth += step
            return
        if name in self._markup.text:
            self._text_depth += step
        if name in self._markup.asides:
            self._aside_depth += step
        separator = self._markup.separators.get(name, "")
        self._write(separator)
        if separator == "\n" and not self._aside_depth:
            self._pieces += self._aside_pieces
            self._aside_pieces.clear()

    def _write(self, text: str) -> None:
        if text:
            (self._aside_pieces if self._aside_depth else self._pieces).append(text)


class XmlArchive:
    """A zip archive of XML parts. A damaged part yields the text before the damage, and a missing one yields none."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        self._archive = archive
        self._remaining_bytes = MAX_XML_BYTES
        self.names = archive.namelist()
        # Why a part that was asked for wasn't read to its end.
        self.gap: Gap = ""

    def find_parts(self, pattern: str) -> list[str]:
        """Return the matching names, with slide2 before slide10."""
        names = {name for name in self.names if re.fullmatch(pattern, name.replace("\\", "/"), re.IGNORECASE)}
        return sorted(names, key=lambda name: (len(name), name))

    def read_text(self, name: str, collector: TextCollector) -> Iterator[str]:
        """Yield a part's text in pieces, which may end in the middle of a word."""
        parser = _create_parser()
        parser.StartElementHandler = collector.start
        parser.EndElementHandler = collector.end
        parser.CharacterDataHandler = collector.add_characters
        # Books use HTML's entities, such as &eacute;.
        parser.SkippedEntityHandler = lambda entity, _: collector.add_characters(html.unescape(f"&{entity};"))
        for _ in self._parse(name, parser):
            yield collector.take_text()
        yield collector.take_text() + "\n"

    def list_elements(self, name: str) -> list[tuple[str, dict[str, str]]]:
        """Return the name and attributes of each element in a small part, such as a table of contents."""
        elements: list[tuple[str, dict[str, str]]] = []
        parser = _create_parser()
        parser.StartElementHandler = lambda tag, attributes: elements.append((strip_prefix(tag), attributes))
        for _ in self._parse(name, parser):
            if len(elements) > MAX_LISTED_ELEMENTS:
                break
        return elements

    def _parse(self, name: str, parser: expat.XMLParserType) -> Iterator[None]:
        """Feed a part to the parser, pausing after each block."""
        # zipfile raises RuntimeError for a part that needs a password.
        errors = (EOFError, ValueError, RuntimeError, zipfile.BadZipFile, zlib.error, expat.ExpatError)
        try:
            if self._archive.getinfo(name).compress_type not in SAFE_COMPRESSION:
                self.gap = "unreadable"
                return
            with self._archive.open(name) as part:
                while block := part.read(min(BLOCK_BYTES, self._remaining_bytes)):
                    self._remaining_bytes -= len(block)
                    parser.Parse(block)
                    yield
                # Newer versions of expat may postpone parsing until they know that no more is coming.
                parser.Parse(b"", True)
        except KeyError:
            return
        except errors:
            self.gap = "unreadable" if self._remaining_bytes else "too_long"


def strip_prefix(tag: str) -> str:
    return tag.rpartition(":")[2]


def _create_parser() -> expat.XMLParserType:
    parser = expat.ParserCreate()
    # Report an unknown entity instead of failing. Nothing is fetched, because there's no handler for external ones.
    parser.UseForeignDTD()
    parser.EntityDeclHandler = _reject_long_entity
    return parser


def _reject_long_entity(_name: str, _is_parameter: object, value: str | None, *_source: str | None) -> None:
    if value is None or len(value) > MAX_ENTITY_LETTERS:
        raise ValueError("an entity could expand without limit")
