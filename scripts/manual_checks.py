"""Check the manual's built website: every link leads somewhere, and nothing is loaded from another host."""

from __future__ import annotations

import re
from html.parser import HTMLParser
from typing import TYPE_CHECKING
from urllib.parse import unquote, urlsplit

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# We can't tell what a script will fetch by reading it, so each page's policy must only allow these sources.
LOCAL_SOURCES = {"'self'", "'none'", "'unsafe-inline'", "data:"}
STYLE_ADDRESS = re.compile(r"""(?:url\(\s*["']?|@import\s*["'])([^"')]+)""")


class PageAddresses(HTMLParser):
    """The addresses and anchors in a page, and its Content Security Policy."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.links: list[str] = []
        self.resources: list[str] = []
        self.anchors: set[str] = set()
        self.policy = ""
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value for name, value in attrs if value}
        if "id" in values:
            self.anchors.add(values["id"])
        if values.get("http-equiv") == "Content-Security-Policy":
            self.policy = values["content"]
        addresses = self.links if tag == "a" else self.resources
        addresses += [values[name] for name in ("href", "src") if name in values]


def find_problems(site: Path) -> list[str]:
    site = site.resolve()
    pages = {path: PageAddresses(path.read_text(encoding="utf-8")) for path in sorted(site.rglob("*.html"))}
    problems = [(path, problem) for path in pages for problem in _check_page(path, pages, site)]
    for path in sorted([*site.rglob("*.css"), *site.rglob("*.svg")]):
        addresses = STYLE_ADDRESS.findall(path.read_text(encoding="utf-8"))
        problems += [(path, f"loads {address} from another host") for address in addresses if urlsplit(address).netloc]
    return [f"{path.relative_to(site)}: {problem}" for path, problem in problems]


def _check_page(path: Path, pages: dict[Path, PageAddresses], site: Path) -> Iterator[str]:
    page = pages[path]
    if not _is_local_policy(page.policy):
        yield "its Content Security Policy doesn't block other hosts"
    for address in page.resources:
        if urlsplit(address).netloc:
            yield f"loads {address} from another host"
    for address in dict.fromkeys([*page.links, *page.resources]):
        parts = urlsplit(address)
        if parts.scheme or parts.netloc:
            continue
        target = (path.parent / unquote(parts.path)).resolve() if parts.path else path
        if not (target.is_relative_to(site) and target.exists()):
            yield f"{address} isn't part of the manual"
        elif parts.fragment and target in pages and unquote(parts.fragment) not in pages[target].anchors:
            yield f"{address} doesn't match a heading"


def _is_local_policy(policy: str) -> bool:
    directives = {name: set(sources) for name, *sources in map(str.split, filter(str.strip, policy.split(";")))}
    return "default-src" in directives and all(sources <= LOCAL_SOURCES for sources in directives.values())
