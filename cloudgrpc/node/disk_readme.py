"""Write recovery instructions to a node's folder, for anyone who finds the disk and doesn't know what's on it."""

from __future__ import annotations

import logging
from typing import TYPE_CHECKING

from cloudgrpc.base import languages
from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.common.trust import private_files
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.errors import LocalFile

if TYPE_CHECKING:
    from pathlib import Path

log = logging.getLogger(__name__)

FILE_NAME = "README-LISEZMOI.txt"
PROGRAM_FOLDER = "cloudgrpc-program"

NOTE = TranslatableText("""\
THIS DISK CONTAINS PHOTOS AND DOCUMENTS. DO NOT ERASE IT.

The files are from a CloudGrpc server and are encrypted. To open them, you need
a Linux computer and either the recovery sheet, which shows the recovery code,
or the file recovery.kit.
You also need the CloudGrpc program. If this disk has no {folder}
folder, download CloudGrpc for Linux and unpack it. Then use the path of that
folder instead of {folder} below.
Open a terminal in the folder that contains node_storage_... and type:

    sudo {folder}/cloudgrpc export ~/rescued --from .{language_flag}

Enter the recovery code when asked. Everyone's files will be copied to the
"rescued" folder in your home folder. You don't need an internet connection, and
nothing on this disk will be changed.
- sudo asks for your computer's password. It's needed because only the server's
  user account can read node_storage_... If you're using your own copy of that
  folder, you can leave out sudo.
- To use recovery.kit instead of the code, add: --kit recovery.kit
- For each additional disk from the same server, add: --from FOLDER
- If the program won't start, get CloudGrpc for your computer.
""")


def build_content() -> bytes:
    """Return the note in English and every available translation, since we don't know who will read it."""
    notes = [Locale(languages.ENGLISH).tr(NOTE, folder=PROGRAM_FOLDER, language_flag="")]
    for language in languages.list_available():
        if languages.load(language).forms(NOTE):
            notes.append(Locale(language).tr(NOTE, folder=PROGRAM_FOLDER, language_flag=f" --language {language}"))
    return "\n\n".join(notes).encode()


def write(folder: Path) -> None:
    """Write the note unless it's up to date. A full or read-only disk doesn't stop the node from starting."""
    note = build_content()
    try:
        if private_files.read(folder / FILE_NAME, is_secret=False) != note:
            private_files.write(folder / FILE_NAME, note)
    except LocalFile as error:
        log.warning("couldn't write the recovery instructions for heirs: %s", error)
