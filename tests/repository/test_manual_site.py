"""Test the builder of the manual's website on small manuals. The "manual site" check builds the real one."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING

import pytest

import manual
import manual_checks
import manual_pages

if TYPE_CHECKING:
    from pathlib import Path

pytestmark = pytest.mark.quick

INDEX = """# Manual

## About

See the [Overview](../README.md), [Changelog](../CHANGELOG.md) and [Security
policy](../.github/SECURITY.md), or [the steps](using/guide.md#copy--paste).

## Using it

### Basics

| Page | Topics |
|---|---|
| [Guide](using/guide.md) | More than the [Overview](../README.md) |
"""
GUIDE = """# Guide

## Copy & paste

1. [Install it](../../README.md#install), and run:

   ```sh
   cloudgrpc zebra
   ```

2. Check the result. ![The result](../pictures/result.svg)
"""
POLICY = """<meta http-equiv="Content-Security-Policy" content="default-src 'self'">"""


def write_files(root: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
    return root


def find_sections(site: Path, word: str) -> set[str]:
    """Return the address of each section in the search index that contains a word."""
    sections = json.loads((site / "search.json").read_text(encoding="utf-8"))["items"]
    return {section["location"] for section in sections if word in section["text"]}


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    files = {
        "README.md": "# Product\n\n## Install\n",
        "CHANGELOG.md": "# Changelog\n",
        ".github/SECURITY.md": "# Security policy\n",
        "docs/README.md": INDEX,
        "docs/using/guide.md": GUIDE,
        "docs/pictures/result.svg": "<svg/>",
    }
    return write_files(tmp_path / "checkout", files)


def test_sidebar_follows_the_index(checkout: Path, tmp_path: Path) -> None:
    navigation, problems = manual_pages.write_pages(checkout, tmp_path / "pages")
    about = [
        {"Overview": "overview.md"},
        {"Changelog": "changelog.md"},
        {"Security policy": "report-a-vulnerability.md"},
    ]
    assert navigation == [
        {"Contents": "index.md"},
        {"About": about},
        {"Using it": [{"Basics": [{"Guide": "using/guide.md"}]}]},
    ]
    assert problems == []


@pytest.mark.lengthy
def test_site_keeps_numbered_steps_is_searchable_and_reports_only_real_problems(checkout: Path, tmp_path: Path) -> None:
    new_page = "# New\n\n[a](guide.md#gone) [b](../../LICENSE) ![c](https://example.org/c.png) [d](https://example.org)"
    write_files(checkout, {"docs/using/new.md": new_page, "LICENSE": "MIT"})
    assert manual.build(tmp_path, checkout) == [
        "docs/using/new.md: add a link to this page in docs/README.md",
        "using/new.html: loads https://example.org/c.png from another host",
        "using/new.html: guide.html#gone doesn't match a heading",
        "using/new.html: ../LICENSE isn't part of the manual",
    ]
    guide = (tmp_path / "site/using/guide.html").read_text(encoding="utf-8")
    (steps,) = re.findall(r"(?s)<ol>.*?</ol>", guide)
    assert re.findall(r"<(li|pre|img)\b", steps) == ["li", "pre", "li", "img"]
    assert find_sections(tmp_path / "site", "zebra") == {"using/guide.html#copy--paste"}


@pytest.mark.lengthy
def test_search_leaves_out_earlier_releases_in_the_changelog(checkout: Path, tmp_path: Path) -> None:
    changelog = "# Changelog\n\n## 2.0\n\n### New\n\nzebra\n\n## 1.0\n\nzebra\n\n### Old\n\nzebra\n"
    write_files(checkout, {"CHANGELOG.md": changelog, "README.md": "# Product\n\n## Install\n\n## Run\n\nzebra\n"})
    assert manual.build(tmp_path, checkout) == []
    assert find_sections(tmp_path / "site", "zebra") == {
        "changelog.html#new",
        "overview.html#run",
        "using/guide.html#copy--paste",
    }
    assert 'id="old"' in (tmp_path / "site/changelog.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("page.html", f'{POLICY}<script src="//example.org/a.js"></script>'),
        ("page.html", f'{POLICY}<link rel="preconnect" href="https://example.org">'),
        ("page.html", "<p>No policy</p>"),
        ("page.html", POLICY.replace("'self'", "'self'; font-src https:")),
        ("page.html", POLICY.replace("default-src", "script-src")),
        ("style.css", '@import "https://example.org/a.css";'),
        ("picture.svg", '<style>@font-face { src: url("https://example.org/a.woff") }</style>'),
    ],
)
def test_site_check_rejects_loading_from_other_hosts(name: str, text: str, tmp_path: Path) -> None:
    (problem,) = manual_checks.find_problems(write_files(tmp_path, {name: text}))
    assert re.fullmatch(rf"{name}: .*other hosts?", problem)


def test_site_check_rejects_link_to_existing_file_outside_the_site(tmp_path: Path) -> None:
    write_files(tmp_path, {"site/page.html": f'{POLICY}<a href="../settings.yml">a</a>', "settings.yml": ""})
    assert manual_checks.find_problems(tmp_path / "site") == ["page.html: ../settings.yml isn't part of the manual"]


def test_diagram_source_is_not_parsed_as_html() -> None:
    page, _ = manual_pages.render_page("docs/page.md", "```mermaid\na[one<br>two]\n```\n")
    assert page == '<pre class="diagram">a[one&lt;br&gt;two]\n</pre>\n'


@pytest.mark.parametrize("words", [[], ["--check"]])
def test_build_fails_and_keeps_nothing_if_there_is_a_problem(
    words: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(manual, "TARGET", tmp_path / "manual")
    monkeypatch.setattr(manual, "build", lambda _folder: ["page.html: a broken link"])
    assert manual.main(words) == 1
    assert capsys.readouterr().out == "page.html: a broken link\n"
    assert not manual.TARGET.exists()
