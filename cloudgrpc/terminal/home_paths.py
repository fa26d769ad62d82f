"""Expand `~` in the few arguments that the system shell hasn't already expanded."""

from __future__ import annotations

import os
import re
from pathlib import Path

# Shells don't expand the ~ in --flag=~/x.
JOINED = re.compile(r"(--(?:config|ca|data-dir|join|to|from|backup|output)=)(~(?:/.*)?)", re.DOTALL)


def expand_home(word: str) -> str:
    """Expand a leading `~` or `~user`.

    Unlike `Path.expanduser`, this leaves `./~user` and unknown usernames unchanged.
    """
    try:
        return os.path.expanduser(word)  # noqa: PTH111 - see above
    except ValueError:
        # This isn't a valid username.
        return word


def expand_joined(word: str) -> str:
    """Expand the home folder in `--flag=~/path`, and return any other argument unchanged."""
    found = JOINED.fullmatch(word)
    return found[1] + expand_home(found[2]) if found else word


def setting_path(word: str) -> str:
    """Return the path given in a flag that overrides a setting, in a form that won't be expanded later.

    `~/data` means the same as it does in the settings file. Service managers pass it on without shell expansion, and a
    server must not start with an empty data folder.
    """
    if not str(Path(word)).startswith("~"):
        return word
    return str(Path(expand_home(word) if word == "~" or "/" in word else word).absolute())
