"""Update the `.po` files in cloudgrpc/languages from the source, check them, or add a new language."""

from __future__ import annotations

import argparse
import os
import sys
from typing import TYPE_CHECKING

import environment
import old_terms
from environment import ROOT

if TYPE_CHECKING:
    from messages import Source
    from po_files import Language

# The languages that every change must be translated into. The others catch up when their translators have time.
COMPLETE = ("fr",)


def sources() -> list[Source]:
    """Return every occurrence of a translatable message."""
    import messages
    import page_messages

    return [*messages.in_package(), *page_messages.messages()]


def update(language: Language, *, keeps_obsolete: bool = True) -> None:
    language.folder.mkdir(exist_ok=True)
    for path, text in language.files(keeps_obsolete=keeps_obsolete).items():
        path.write_text(text, encoding="utf-8", newline="\n")


def check(language: Language) -> list[str]:
    """Return one line for each problem in a language's translations."""
    must_be_complete = language.folder.name in COMPLETE
    faults = list(language.faults(must_be_complete=must_be_complete))
    if must_be_complete:
        for path in language.stale_files():
            faults.append(f"stale: {language.folder.name}/{path.name}; run: python3 scripts/languages.py")
    return faults


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="languages.py", description=__doc__)
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--check", action="store_true", help="change nothing, and fail if something is stale or wrong")
    action.add_argument("--new", metavar="CODE", help="start a language, such as sw or pt_BR")
    action.add_argument("--prune", action="store_true", help="also drop the translations that are no longer used")
    return parser


def main(words: list[str]) -> int:
    # These modules need packages from .venv, which the Python that launched this script may not have.
    from cloudgrpc.languages import folders
    from po_files import Language

    parser = build_parser()
    options = parser.parse_args(words)
    if options.new and (options.new in folders.available() or not folders.CODE.fullmatch(options.new)):
        parser.error("--new needs the code of a language that is not there yet, such as sw or pt_BR")
    codes = [options.new] if options.new else [code for code in folders.available() if code != folders.ENGLISH]

    used = sources()
    faults = list(old_terms.find_faults(used)) if options.check else []
    for code in codes:
        try:
            language = Language(folders.FOLDER / code, used)
        except ValueError as error:
            faults.append(f"{code}: a file cannot be read: {error}")
            continue
        if options.check:
            faults += check(language)
        else:
            update(language, keeps_obsolete=not options.prune)
        if options.new:
            print(f"Now translate {language.folder / 'customers.po'}")

    for fault in faults:
        print(fault)
    return 1 if faults else 0


if __name__ == "__main__":
    if os.path.realpath(sys.prefix) != os.path.realpath(environment.VENV):
        environment.ensure("run")
        os.execv(environment.PYTHON, [str(environment.PYTHON), *sys.argv])
    # cloudgrpc must be imported from this checkout.
    sys.path.insert(0, str(ROOT))
    sys.exit(main(sys.argv[1:]))
