"""Describe the release that a server offers to its nodes, and build the shell commands that install it.

The commands form a chain of checksums: a command contains the digest of a script, and the script contains the digests
of the release files. So a remote node that got the command from its admin doesn't need to trust the connection.
"""

from __future__ import annotations

import hashlib
import shlex
from dataclasses import dataclass

# The URL path where the web server serves the release and its install script.
PATH = "/program/"
SCRIPT = "box.sh"


@dataclass(frozen=True)
class OfferedRelease:
    # Empty if the server doesn't offer a release.
    version: str = ""
    # The contents of `SCRIPT`.
    script: str = ""
    # The base URL of the script and the release files.
    url: str = ""
    # The command for downloading from `url`.
    wget: str = ""

    @property
    def download_command(self) -> str:
        """Return a command that downloads the script to the current folder and verifies its checksum."""
        digest = hashlib.sha256(self.script.encode()).hexdigest()
        download = f"{self.wget} -O {SCRIPT} {shlex.quote(self.url + SCRIPT)}"
        verify = f"echo {digest} {SCRIPT} | sha256sum -c"
        return f"{download} && {verify}"

    def install_command(self, code: str = "") -> str:
        """Return the command to set up a node with a join code, or to upgrade a machine's nodes without one."""
        # If no release is offered, CloudGrpc must already be installed on the remote node.
        setup = f"sudo sh {SCRIPT}" if self.version else "sudo cloudgrpc setup node"
        # Pipe the code in, because other users on the machine can read a process's arguments.
        command = f"echo {code} | {setup} --join - --yes" if code else f"{setup} --yes"
        return f"{self.download_command} && {command}" if self.version else command
