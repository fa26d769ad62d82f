"""Update the `.po` files in cloudgrpc/base/languages from the source, check them, or add a new language."""

from __future__ import annotations

import argparse
import os
import sys
from typing import TYPE_CHECKING

import environment
import old_terms
from environment import ROOT

if TYPE_CHECKING:
    from messages import MessageOccurrence
    from po_files import LanguageCatalogue

# The languages that every change must be translated into. The others catch up when their translators have time.
COMPLETE_LANGUAGES = ("fr",)


def collect_sources() -> list[MessageOccurrence]:
    """Return every occurrence of a translatable message."""
    import messages
    import page_messages

    return [*messages.extract_from_package(), *page_messages.extract_all()]


def update(language: LanguageCatalogue, *, keeps_obsolete: bool = True) -> None:
    language.folder.mkdir(exist_ok=True)
    for path, text in language.files(keeps_obsolete=keeps_obsolete).items():
        path.write_text(text, encoding="utf-8", newline="\n")


def check(language: LanguageCatalogue) -> list[str]:
    """Return one line for each problem in a language's translations."""
    must_be_complete = language.folder.name in COMPLETE_LANGUAGES
    problems = list(language.find_problems(must_be_complete=must_be_complete))
    if must_be_complete:
        for path in language.stale_files():
            problems.append(f"out of date: {language.folder.name}/{path.name}; run: python3 scripts/languages.py")
    return problems


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="languages.py", description=__doc__)
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--check", action="store_true", help="fail on errors or outdated files; don't change anything")
    action.add_argument("--new", metavar="CODE", help="add a language, such as sw or pt_BR")
    action.add_argument("--prune", action="store_true", help="also remove unused translations")
    return parser


def main(words: list[str]) -> int:
    # These modules need packages from .venv, which the Python that launched this script may not have.
    from cloudgrpc.base.languages import folders
    from po_files import LanguageCatalogue

    parser = build_parser()
    options = parser.parse_args(words)
    if options.new and (options.new in folders.list_available() or not folders.CODE_PATTERN.fullmatch(options.new)):
        parser.error("--new needs a language code that hasn't been added yet, such as sw or pt_BR")
    codes = [options.new] if options.new else [code for code in folders.list_available() if code != folders.ENGLISH]

    used = collect_sources()
    problems = list(old_terms.find_faults(used)) if options.check else []
    for code in codes:
        try:
            language = LanguageCatalogue(folders.FOLDER / code, used)
        except ValueError as error:
            problems.append(f"{code}: couldn't read a translation file: {error}")
            continue
        if options.check:
            problems += check(language)
        else:
            update(language, keeps_obsolete=not options.prune)
        if options.new:
            print(f"Now translate {language.folder / 'customers.po'}")

    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    if os.path.realpath(sys.prefix) != os.path.realpath(environment.VENV):
        environment.ensure("run")
        os.execv(environment.PYTHON, [str(environment.PYTHON), *sys.argv])
    # cloudgrpc must be imported from this checkout.
    sys.path.insert(0, str(ROOT))
    sys.exit(main(sys.argv[1:]))
