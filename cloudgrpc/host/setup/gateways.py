"""Run this machine's gateways as services, and do rolling restarts of them.

The first gateway has its own systemd unit. Additional gateways are instances of a template unit, numbered from 2.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.common.language import tr
from cloudgrpc.common.system import cores
from cloudgrpc.common.system.memory import read_usable_bytes
from cloudgrpc.config import GIB
from cloudgrpc.errors import SetupFailed
from cloudgrpc.gateway.process.proxy_readiness import idle_gateways
from cloudgrpc.host.setup import machine, recovery
from cloudgrpc.host.setup.service_user import RECORDS

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

FIRST_UNIT = "cloudgrpc-gateway.service"
TEMPLATE_UNIT = "cloudgrpc-gateway@.service"
# A fifth gateway would exhaust PostgreSQL's default limit of 100 connections.
MAX_RECOMMENDED = 4
# How long a gateway has to start responding, and then to reach the nodes.
START_TIMEOUT_S = 120
NODES_TIMEOUT_S = 45


def compute_recommended_count() -> int:
    """Return the recommended number of gateways for this machine, allowing one core and 1 GB for each."""
    gigabytes = round(read_usable_bytes() / GIB)
    return max(1, min(cores.count_usable(), gigabytes, MAX_RECOMMENDED))


def has_run() -> bool:
    """Return whether `setup` has ever started a gateway on this machine, even if it was later uninstalled."""
    return (RECORDS / FIRST_UNIT).exists()


def add_units(plan: machine.SetupPlan, config: Config) -> None:
    """Plan to write the gateway units, and to stop any gateways that are no longer configured."""
    plan.add_unit(FIRST_UNIT)
    if config.gateway.processes > 1:
        # The template is a copy of the first gateway's unit that uses the instance name as the gateway number.
        numbered = "[Service]\nEnvironment=CLOUDGRPC_GATEWAY_NUMBER=%i\n"
        template = machine.read(machine.FILES / FIRST_UNIT).replace("[Service]\n", numbered)
        # Additional gateways stop before the first one, and therefore before the nodes.
        template = template.replace("\nAfter=", f"\nAfter={FIRST_UNIT} ")
        plan.file(machine.UNITS / TEMPLATE_UNIT, template)
    wanted = [FIRST_UNIT, *list_additional_services(config)]
    for service in list_services():
        if service not in wanted:
            plan.add(tr("stop {service}", service=service), partial(_remove, service))
            plan.announce(tr("stop {service}", service=service))


def restart_one_by_one(config: Config, *inputs: Path) -> None:
    """Start or restart the gateways one at a time, waiting for each to serve requests. Raises: SetupFailed.

    `inputs` are the files, such as the settings, that require a restart when they change. A gateway keeps running if
    its program and files are unchanged. It's only an error if the first gateway doesn't respond. A gateway that isn't
    getting requests from the proxy yet just causes a warning.
    """
    machine.start(FIRST_UNIT, *inputs, machine.UNITS / FIRST_UNIT)
    wait_until_responding()
    if list_additional_services(config):
        _wait_in_service(config, 1)
    for number, service in enumerate(list_additional_services(config), start=2):
        machine.start(service, *inputs, machine.UNITS / TEMPLATE_UNIT)
        _wait_in_service(config, number)


def wait_until_responding() -> None:
    """Wait for the first gateway. Raises: SetupFailed."""
    if not machine.wait_for(tr("Waiting for the gateway…"), recovery.get_status, START_TIMEOUT_S):
        raise SetupFailed(
            reason=tr("the gateway isn't responding; for details, run: sudo journalctl -u cloudgrpc-gateway")
        )


def list_services() -> list[str]:
    """Return the first gateway's service, and any additional ones that `setup` has started."""
    records = RECORDS.glob(_instance_unit("*"))
    return [FIRST_UNIT, *sorted(record.name for record in records)]


def stop_all() -> None:
    for service in list_services():
        machine.try_run("systemctl", "stop", service)


def _wait_in_service(config: Config, number: int) -> None:
    """Wait until the proxy sends requests to a gateway. On timeout only warn, as the others are serving."""
    if not machine.wait_for(
        tr("Waiting for gateway {number}…", number=number), lambda: number not in idle_gateways(config), NODES_TIMEOUT_S
    ):
        print(
            tr(
                "Gateway {number} isn't receiving requests yet. To find out why, run: {cloudgrpc:doctor}",
                number=number,
            )
        )


def list_additional_services(config: Config) -> list[str]:
    """Return the service names of the additional gateways configured in the settings."""
    return [_instance_unit(str(number)) for number in range(2, config.gateway.processes + 1)]


def _instance_unit(name: str) -> str:
    return TEMPLATE_UNIT.replace("@", f"@{name}")


def _remove(service: str) -> None:
    machine.run("systemctl", "disable", "--now", service)
    (RECORDS / service).unlink()
