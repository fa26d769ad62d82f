"""Recognise the files that operating systems and office apps leave in a folder for their own use.

The web app and link pages hide them. Every other client lists them, because the programs that wrote them need them.
"""

from __future__ import annotations

import re

# Finder's view settings and attribute files, Office's and LibreOffice's lock files, and Explorer's thumbnails and view
# settings. The web app uses the same pattern, so it must be valid in JavaScript too.
CLUTTER_PATTERN = r"^(\.DS_Store$|\._|~\$|\.~lock\.|Thumbs\.db$|desktop\.ini$)"


def is_clutter(file_name: str) -> bool:
    return re.match(CLUTTER_PATTERN, file_name, re.IGNORECASE) is not None
