"""Prepare the manual's pages for the website generator, and derive the sidebar from the index, docs/README.md.

The pages are written for GitHub. The generator's Markdown dialect needs four spaces of indentation in a list, where
our numbered steps have three. So we render the pages by GitHub's rules (CommonMark with tables), and only leave the
headings as Markdown, from which the generator makes each page's table of contents.
"""

from __future__ import annotations

import html
import posixpath
import re
import shutil
from itertools import pairwise
from typing import TYPE_CHECKING
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt
from markdown_it.token import Token

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

INDEX = "docs/README.md"
CHANGELOG = "CHANGELOG.md"
# The pages that have a different path on the website. The others keep their path inside docs/.
RENAMED = {
    INDEX: "index.md",
    "README.md": "overview.md",
    CHANGELOG: "changelog.md",
    ".github/SECURITY.md": "report-a-vulnerability.md",
}
# The generator's format for the sidebar: each item maps a title to a page, or to the items of a section.
Navigation = list[dict[str, "str | Navigation"]]


def write_pages(root: Path, target: Path) -> tuple[Navigation, list[str]]:
    """Write the pages and their pictures to `target`. Return the sidebar, and a message for each page that it lacks."""
    sources = {*RENAMED, *(path.relative_to(root).as_posix() for path in (root / "docs").rglob("*.md"))}
    for source in sources:
        page = target / _to_site_path(source)
        page.parent.mkdir(parents=True, exist_ok=True)
        text, linked = render_page(source, (root / source).read_text(encoding="utf-8"))
        page.write_text(text, encoding="utf-8")
        for path in linked - sources:
            # Anything else is reported as a broken link once the site is built.
            if path.startswith("docs/") and (root / path).is_file():
                (target / _to_site_path(path)).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(root / path, target / _to_site_path(path))
    navigation, listed = _read_index((root / INDEX).read_text(encoding="utf-8"))
    return navigation, [f"{source}: add a link to this page in {INDEX}" for source in sorted(sources - listed)]


def _read_index(text: str) -> tuple[Navigation, set[str]]:
    """Return the sidebar and its pages. Each page goes under the heading above the first link to the whole page."""
    navigation: Navigation = [{"Contents": _to_site_path(INDEX)}]
    listed = {INDEX}
    # The sections that enclose the current line, outermost first.
    sections = [navigation]
    for opening, line in pairwise(_make_parser().parse(text)):
        if opening.type == "heading_open" and opening.tag != "h1":
            del sections[int(opening.tag[1]) - 1 :]
            section: Navigation = []
            sections[-1].append({line.content: section})
            sections.append(section)
        for title, address in _find_links(line):
            source = _resolve(INDEX, address)
            if source.endswith(".md") and "#" not in address and source not in listed:
                listed.add(source)
                sections[-1].append({title: _to_site_path(source)})
    return navigation, listed


def _find_links(line: Token) -> Iterator[tuple[str, str]]:
    """Yield the text and address of each link."""
    words: list[str] = []
    address = ""
    for token in line.children or []:
        if token.type == "link_open":
            words, address = [], str(token.attrs["href"])
        elif token.type == "link_close":
            yield "".join(words), address
        else:
            words.append(" " if token.type == "softbreak" else token.content)


def render_page(source: str, text: str) -> tuple[str, set[str]]:
    """Return a page as HTML with Markdown headings, and the files that it links to. Paths are from the checkout."""
    parser = _make_parser()
    tokens = parser.parse(text)
    linked = set()
    for token in tokens:
        for child in token.children or []:
            key = {"link_open": "href", "image": "src"}.get(child.type)
            if key and (path := _resolve(source, address := str(child.attrs[key]))):
                linked.add(path)
                child.attrs[key] = _to_site_link(source, path, urlsplit(address).fragment)
            if child.type == "image":
                child.attrs["loading"] = "lazy"
    release_count = 0
    for position, token in enumerate(tokens):
        if token.type == "heading_open":
            title = tokens[position + 1].content
            release_count += source == CHANGELOG and token.tag == "h2"
            # Otherwise a search for "upgrade" or "roll back" lists old releases' steps above today's.
            exclusion = " data-search-exclude" if release_count > 1 else ""
            heading = f"\n{'#' * int(token.tag[1])} {title} {{#{_make_anchor(title)}{exclusion}}}\n\n"
            tokens[position : position + 3] = [_make_html(heading), _make_html(""), _make_html("")]
        elif token.type == "fence" and token.info == "mermaid":
            # The class "mermaid" would make the theme fetch the library from another host. See diagrams.js.
            tokens[position] = _make_html(f'<pre class="diagram">{html.escape(token.content)}</pre>\n')
    return parser.renderer.render(tokens, parser.options, {}), linked


def _make_parser() -> MarkdownIt:
    return MarkdownIt("commonmark").enable(["table", "strikethrough"])


def _make_html(text: str) -> Token:
    return Token("html_block", "", nesting=0, content=text)


def _make_anchor(title: str) -> str:
    """Return the anchor that GitHub gives a heading, so that the same links work in both places."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def _resolve(source: str, address: str) -> str:
    """Return the file that a link in `source` leads to, or "" if it's on another site or stays within the page."""
    parts = urlsplit(address)
    if parts.scheme or parts.netloc or not parts.path:
        return ""
    return posixpath.normpath(posixpath.join(posixpath.dirname(source), unquote(parts.path)))


def _to_site_path(path: str) -> str:
    return RENAMED.get(path, path.removeprefix("docs/"))


def _to_site_link(source: str, path: str, anchor: str) -> str:
    link = posixpath.relpath(f"/{_to_site_path(path)}", posixpath.dirname(f"/{_to_site_path(source)}"))
    return f"{link}#{anchor}" if anchor else link
