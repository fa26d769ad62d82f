"""Install time synchronisation on a family server, because minimal Debian images don't include it.

After being switched off for a day, the gateway only trusts its clock if another clock agrees. A server without remote
nodes has no other clock to compare with.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.host.setup import machine

if TYPE_CHECKING:
    from cloudgrpc.config import Config

PACKAGE = "systemd-timesyncd"


def add_step(plan: machine.SetupPlan, config: Config) -> None:
    """Plan to install a time service, unless the machine already has one or the admin has masked ours."""
    if config.site.sells:
        return
    packages = machine.run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Provides}\\n").splitlines()
    has_time_daemon = any(line.startswith("installed ") and "time-daemon" in line for line in packages)
    if not has_time_daemon and not machine.is_masked(f"{PACKAGE}.service"):
        description = tr("keep the clock accurate with the {package} package", package=PACKAGE)
        plan.add_optional_package(PACKAGE, description)
