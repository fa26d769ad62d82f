"""Expand `~` in the few arguments where the system's shell has not had its turn."""

from __future__ import annotations

import os
import re
from pathlib import Path

# Shells leave the ~ of --flag=~/x alone.
JOINED = re.compile(r"(--(?:config|ca|data-dir|join|to|from|backup|output)=)(~(?:/.*)?)", re.DOTALL)


def expand_home(word: str) -> str:
    """Replace a leading `~` or `~user`. Unlike `Path.expanduser`, keep `./~user` and the names of unknown users."""
    try:
        return os.path.expanduser(word)  # noqa: PTH111 - see above
    except ValueError:
        # No user can have this name.
        return word


def expand_joined(word: str) -> str:
    """Expand the home folder in `--flag=~/path`, and return any other word as it is."""
    found = JOINED.fullmatch(word)
    return found[1] + expand_home(found[2]) if found else word


def setting_path(word: str) -> str:
    """Return the path of a flag that overrides a setting, in a form that is not expanded later.

    `~/data` means the same as in the settings file. Service managers pass it on without a shell, and a server must not
    start with an empty data folder.
    """
    if not str(Path(word)).startswith("~"):
        return word
    return str(Path(expand_home(word) if word == "~" or "/" in word else word).absolute())
