"""Recognise the names of temporary files that programs create next to a document. A name is only a hint, not proof."""

from __future__ import annotations

import re

# The names of the empty files that vim creates to test a folder.
VIM_PROBE_NAMES = range(4913, 10_000, 123)

# Lock files are small: they only contain a user, a machine and a time.
MAX_LOCK_BYTES = 1024

# Lock files of LibreOffice, Microsoft Office, Emacs and KeePass.
_LOCK = re.compile(r"\.~lock\.(.+)#|~\$(.+)|\.#(.+)|(.+\.kdbx)\.lock")

# Vim swap files.
_SWAP = re.compile(r"\.(.+)\.sw[a-px]")

_BACKUP = re.compile(r"(.+?)(?:~|\.bak|\.old|\.orig|___jb_old___)")
_TEMPORARY = re.compile(
    r"""
      .+\.(?i:tmp|temp|part|partial|new|vsctmp|crswap)
    | .+___jb_tmp___                    # JetBrains
    | .+\.\w+\.[A-Za-z0-9]{6}           # Qt, rsync
    | .+\.sb-[0-9a-f]{8}-\w{6}          # macOS
    | \._.+                             # macOS: the attributes of another file
    | \.goutputstream-\w{6}             # GNOME
    | sed[A-Za-z0-9]{6}
    | \.?tmp[\w.-]{6,}                  # mkstemp
    | [0-9A-F]{8}                       # Excel
    | \#.+\#                            # Emacs
    """,
    re.VERBOSE,
)


def is_temporary(name: str) -> bool:
    """Return whether the name looks like a file that a program uses while editing or saving another file."""
    patterns = (_TEMPORARY, _BACKUP, _LOCK, _SWAP)
    return any(pattern.fullmatch(name) for pattern in patterns) or (name.isdecimal() and int(name) in VIM_PROBE_NAMES)


def parse_lock_name(name: str, size_bytes: int) -> str:
    """Return the document name contained in a lock or swap file's name, or "" for any other file.

    The result may be only the end of the document's name, because Office cuts off the beginning.
    """
    match = _SWAP.fullmatch(name) or (size_bytes <= MAX_LOCK_BYTES and _LOCK.fullmatch(name))
    return match[match.lastindex or 0] if match else ""


def parse_backup_name(name: str) -> str:
    """Return the document name contained in a backup file's name, or "" for any other file."""
    match = _BACKUP.fullmatch(name)
    return match[1] if match else ""
