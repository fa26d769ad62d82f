"""Translate messages with gettext catalogues.

The source code only contains English text, which also serves as each message's ID. Every other language has a folder of
`.po` files in this package. `Locale` in `core.accounts.locales` produces text for a particular user, and
scripts/languages.py keeps the files up to date.
"""

from cloudgrpc.languages.folders import ENGLISH, available, best, load, name_of, tag_of
from cloudgrpc.languages.marks import Message, Phrase

__all__ = ["ENGLISH", "Message", "Phrase", "available", "best", "load", "name_of", "tag_of"]
