"""Translate messages with gettext catalogues.

The source code only contains English text, which also serves as each message's ID. Every other language has a folder of
`.po` files in this package. `Locale` in `core.accounts.locales` produces text for a particular user, and
scripts/languages.py keeps the files up to date.
"""

from cloudgrpc.base.languages.deferred_translation import Phrase, TranslatableText
from cloudgrpc.base.languages.folders import ENGLISH, best_match, list_available, load, native_name, to_tag

__all__ = ["ENGLISH", "Phrase", "TranslatableText", "best_match", "list_available", "load", "native_name", "to_tag"]
