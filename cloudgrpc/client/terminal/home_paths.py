"""Expand `~` in the few arguments that the system shell hasn't already expanded."""

from __future__ import annotations

import os
import re
from pathlib import Path

# Shells don't expand the ~ in --flag=~/x.
FLAG_WITH_HOME_PATH = re.compile(
    r"(--(?:config|ca|data-dir|join|to|from|backup|output|exclude-from)=)(~(?:/.*)?)", re.DOTALL
)


def expand_home(arg: str) -> str:
    """Expand a leading `~` or `~user`.

    Unlike `Path.expanduser`, this leaves `./~user` and unknown usernames unchanged.
    """
    try:
        return os.path.expanduser(arg)  # noqa: PTH111 - see above
    except ValueError:
        # This isn't a valid username.
        return arg


def expand_flag_value(arg: str) -> str:
    """Expand the home folder in `--flag=~/path`, and return any other argument unchanged."""
    match = FLAG_WITH_HOME_PATH.fullmatch(arg)
    return match[1] + expand_home(match[2]) if match else arg


def resolve_setting_path(arg: str) -> str:
    """Return the path given in a flag that overrides a setting, in a form that won't be expanded later.

    `~/data` is expanded here, as it is in the settings file, because service managers don't expand it. Taken literally,
    it would start the server with a different, empty data folder.
    """
    if not str(Path(arg)).startswith("~"):
        return arg
    return str(Path(expand_home(arg) if arg == "~" or "/" in arg else arg).absolute())
