"""Describe the release that a drive offers to its nodes, and write the shell lines that install it.

The lines form a chain of checksums. A line contains the digest of a script, and the script contains the digests of the
release's files. So a box that got the line from its operator need not trust the connection.
"""

from __future__ import annotations

import hashlib
import shlex
from dataclasses import dataclass

# The web server offers the release under this path, together with the script that installs it.
PATH = "/program/"
SCRIPT = "box.sh"


@dataclass(frozen=True)
class Offer:
    # The version is "" if the drive offers no release.
    version: str = ""
    # This is the text of SCRIPT.
    script: str = ""
    # The script and the release's files lie under this address.
    url: str = ""
    # This command downloads from that address.
    wget: str = ""

    @property
    def fetch_script(self) -> str:
        """Return the command that puts the script into the current folder, and fails if it is not this one."""
        digest = hashlib.sha256(self.script.encode()).hexdigest()
        download = f"{self.wget} -O {SCRIPT} {shlex.quote(self.url + SCRIPT)}"
        verify = f"echo {digest} {SCRIPT} | sha256sum -c"
        return f"{download} && {verify}"

    def line(self, code: str = "") -> str:
        """Return the line that sets up a node with this join code. Without one, it upgrades a machine's nodes."""
        # Without an offered release, the box must have the program already.
        setup = f"sudo sh {SCRIPT}" if self.version else "sudo cloudgrpc setup node"
        # The code goes through a pipe, because other users of the box can read a program's arguments.
        command = f"echo {code} | {setup} --join - --yes" if code else f"{setup} --yes"
        return f"{self.fetch_script} && {command}" if self.version else command
