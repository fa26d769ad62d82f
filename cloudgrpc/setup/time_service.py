"""Let a family's machine follow a time server, as minimal images of Debian do not.

After a day switched off, the gateway trusts its clock only if another one agrees. A drive without boxes has no other.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.setup import machine
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from cloudgrpc.config import Config

PACKAGE = "systemd-timesyncd"


def add_step(plan: machine.Plan, config: Config) -> None:
    """Plan to install a time service, unless the machine has one or the operator has masked this one."""
    if config.site.sells:
        return
    packages = machine.run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Provides}\\n").splitlines()
    has_one = any(line.startswith("installed ") and "time-daemon" in line for line in packages)
    if not has_one and not machine.is_masked(f"{PACKAGE}.service"):
        words = tr("keep the clock accurate with the {package} package", package=PACKAGE)
        plan.optional_package(PACKAGE, words)
