"""Retake the screenshots for the README, the manual and the in-app guide.

This starts temporary clusters with sample data. It needs Chromium, tesseract and the Android font (Debian: apt install
chromium tesseract-ocr tesseract-ocr-fra fonts-roboto-unhinted). Check each screenshot before you commit it.
"""

from __future__ import annotations

import argparse
import os
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import environment

GROUPS = ("readme", "manual", "guide", "terminal", "transcripts")
DOCS = environment.ROOT / "docs" / "pictures"
WEB = environment.ROOT / "cloudgrpc" / "web"
GUIDE_LANGUAGES = ("en", "fr")


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="pictures.py", description=__doc__)
    parser.add_argument("--only", choices=GROUPS, help="take only these pictures")
    return parser


def take(group: str, scratch: Path) -> None:
    # These modules need packages from .venv.
    from screenshots import demo, guide, manual, readme, terminal, transcripts
    from support.clients.browser_tab import launch_browser

    if group == "transcripts":
        transcripts.refresh(scratch)
        return
    if group == "terminal":
        save(terminal.take(scratch), DOCS)
        return
    with demo.run_cluster(scratch) as customer, launch_browser() as browser:
        if group == "readme":
            save(readme.take(browser, customer), DOCS)
        elif group == "manual":
            save(manual.take(browser, customer), DOCS / "manual")
        else:
            for language in GUIDE_LANGUAGES:
                save(guide.take(browser, customer, language), WEB / "src" / "public", WEB / "static")


def save(pictures: dict[str, bytes], *folders: Path) -> None:
    for folder in folders:
        for name, content in pictures.items():
            (folder / name).write_bytes(content)
            print(folder / name)


def main(words: list[str]) -> None:
    from support.runs.reaper import Reaper

    options = build_parser().parse_args(words)
    groups = [options.only] if options.only else GROUPS
    with closing(Reaper()), tempfile.TemporaryDirectory() as scratch:
        for group in groups:
            take(group, Path(scratch) / group)


if __name__ == "__main__":
    if Path(sys.prefix).resolve() != environment.VENV.resolve():
        environment.ensure("dev")
        python = str(environment.PYTHON)
        os.execve(python, [python, __file__, *sys.argv[1:]], environment.tool_environment())
    sys.path[:0] = [str(environment.ROOT), str(environment.ROOT / "tests")]
    main(sys.argv[1:])
