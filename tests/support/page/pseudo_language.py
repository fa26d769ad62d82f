"""Add a generated language to a copy of the project, as a translator would (pseudo-localisation).

Its words are the English ones, made about a third longer and with no ASCII letters. So any plain word that still
appears on a screen or in an email has been missed in translation.
"""

from __future__ import annotations

import os
import re
import shutil
import string
import subprocess
import sys
from pathlib import Path

from babel.messages.pofile import read_po, write_po

from support.processes.program import ROOT

# Ukrainian has three plural forms, and its dates and units have no Latin letters.
CODE = "uk"

# A distinct suffix for each plural form: the forms for 1, 2 and 5.
FORM_MARKS = "¹²³"

ACCENTED = "àƀçďéƒĝĥíĵķĺḿñöṕɋŕšţüṽŵẋýž"
ACCENTS = str.maketrans(string.ascii_letters, ACCENTED + ACCENTED.upper())
PLACEHOLDER_OR_TAG = re.compile(r"(\{[^{}]+\}|</?\w+>)")


def pseudo_translate(english: str) -> str:
    pieces = PLACEHOLDER_OR_TAG.split(english)
    pieces[::2] = [re.sub("[aeiou]", r"\g<0>\g<0>", words).translate(ACCENTS) for words in pieces[::2]]
    return "".join(pieces)


def build_copy(copy: Path) -> Path:
    """Copy the project, translate only customers.po, and build the web app. Return the language's folder."""
    for name in ("cloudgrpc", "scripts"):
        shutil.copytree(ROOT / name, copy / name)
    for path in filter(Path.is_file, ROOT.glob("[!.]*")):
        shutil.copy(path, copy)
    (copy / ".venv").symlink_to(ROOT / ".venv")
    folder = copy / "cloudgrpc" / "base" / "languages" / CODE

    _run(copy, f"import languages; languages.main(['--new', '{CODE}'])")
    _translate(folder / "customers.po")
    _run(copy, "import page; page.build(page.STATIC)")
    return folder


def _run(copy: Path, code: str) -> None:
    """Call a function from a script.

    Running the script as a program would first install all the packages for the copy.
    """
    variables = {**os.environ, "PYTHONPATH": os.pathsep.join([str(copy), str(copy / "scripts")])}
    subprocess.run([sys.executable, "-c", code], cwd=copy, env=variables, check=True)


def _translate(path: Path) -> None:
    with path.open("rb") as file:
        catalog = read_po(file)
    assert catalog.num_plurals == len(FORM_MARKS)
    for message in catalog:
        if isinstance(message.id, str):
            message.string = pseudo_translate(message.id)
        else:
            message.string = tuple(pseudo_translate(message.id[1]) + mark for mark in FORM_MARKS)
    with path.open("wb") as file:
        write_po(file, catalog)
