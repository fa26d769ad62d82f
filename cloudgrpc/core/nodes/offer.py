"""Describe the release that a drive offers to its nodes, and write the lines that install it."""

from __future__ import annotations

import hashlib
import shlex
from dataclasses import dataclass

PATH = "/program/"
SCRIPT = "box.sh"


@dataclass(frozen=True)
class Offer:
    """`version`: "" if there is nothing to fetch. `script`: has the digests of the release's files."""

    version: str = ""
    script: str = ""
    url: str = ""
    wget: str = ""

    @property
    def fetch_script(self) -> str:
        """Return the command that puts the script into the current folder, and fails if it is not this one."""
        digest = hashlib.sha256(self.script.encode()).hexdigest()
        return f"{self.wget} -O {SCRIPT} {shlex.quote(self.url + SCRIPT)} && echo {digest} {SCRIPT} | sha256sum -c"

    def line(self, code: str = "") -> str:
        """Return the line that sets up a node with this join code. Without one, it upgrades a machine's nodes."""
        pipe, flags = (f"echo {code} | ", "--join - --yes") if code else ("", "--yes")
        if not self.version:
            return f"{pipe}sudo cloudgrpc setup node {flags}"
        return f"{self.fetch_script} && {pipe}sudo sh {SCRIPT} {flags}"
