"""Run this machine's gateways as services, and do rolling restarts of them.

The first gateway has its own systemd unit. Additional gateways are instances of a template unit, numbered from 2.
"""

from __future__ import annotations

import os
from functools import partial
from typing import TYPE_CHECKING

from cloudgrpc.config import GIB
from cloudgrpc.errors import SetupFailed
from cloudgrpc.servers.gateway.rotation import idle_gateways
from cloudgrpc.setup import machine, recovery
from cloudgrpc.setup.service_user import RECORDS
from cloudgrpc.system.memory import usable_bytes
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

FIRST = "cloudgrpc-gateway.service"
FURTHER = "cloudgrpc-gateway@.service"
# A fifth gateway would exhaust PostgreSQL's default limit of 100 connections.
MAX_FITTING = 4
# How long a gateway has to start responding, and then to reach the nodes.
START_S = 120
NODES_S = 45


def fitting() -> int:
    """Return the recommended number of gateways for this machine, allowing one core and 1 GB for each."""
    cores = len(os.sched_getaffinity(0))
    gigabytes = round(usable_bytes() / GIB)
    return max(1, min(cores, gigabytes, MAX_FITTING))


def has_run() -> bool:
    """Return whether `setup` has ever started a gateway on this machine, even if it was later uninstalled."""
    return (RECORDS / FIRST).exists()


def add_units(plan: machine.Plan, config: Config) -> None:
    """Plan to write the gateway units, and to stop any gateways that are no longer configured."""
    plan.unit(FIRST)
    if config.gateway.processes > 1:
        # The template is a copy of the first gateway's unit that uses the instance name as the gateway number.
        numbered = "[Service]\nEnvironment=CLOUDGRPC_GATEWAY_NUMBER=%i\n"
        template = machine.read(machine.FILES / FIRST).replace("[Service]\n", numbered)
        # Additional gateways stop before the first one, and therefore before the nodes.
        template = template.replace("\nAfter=", f"\nAfter={FIRST} ")
        plan.file(machine.UNITS / FURTHER, template)
    wanted = [FIRST, *further(config)]
    for service in services():
        if service not in wanted:
            plan.add(tr("stop {service}", service=service), partial(_remove, service))
            plan.announce(tr("stop {service}", service=service))


def start_in_turn(config: Config, *inputs: Path) -> None:
    """Start or restart the gateways one at a time, waiting for each to serve requests. Raises: SetupFailed.

    `inputs` are the files, such as the settings, that require a restart when they change. A gateway keeps running if
    its program and files are unchanged. It's only an error if the first gateway doesn't respond. A gateway that isn't
    getting requests from the proxy yet just causes a warning.
    """
    machine.start(FIRST, *inputs, machine.UNITS / FIRST)
    if not machine.wait_for(tr("Waiting for the gateway…"), recovery.status, START_S):
        raise SetupFailed(
            reason=tr("the gateway isn't responding; for details, run: sudo journalctl -u cloudgrpc-gateway")
        )
    if further(config):
        _wait_in_service(config, 1)
    for number, service in enumerate(further(config), start=2):
        machine.start(service, *inputs, machine.UNITS / FURTHER)
        _wait_in_service(config, number)


def services() -> list[str]:
    """Return the first gateway's service, and any additional ones that `setup` has started."""
    records = RECORDS.glob(_instance("*"))
    return [FIRST, *sorted(record.name for record in records)]


def stop_all() -> None:
    for service in services():
        machine.attempt("systemctl", "stop", service)


def _wait_in_service(config: Config, number: int) -> None:
    """Wait until the proxy sends requests to a gateway. On timeout only warn, as the others are serving."""
    if not machine.wait_for(
        tr("Waiting for gateway {number}…", number=number), lambda: number not in idle_gateways(config), NODES_S
    ):
        print(
            tr(
                "Gateway {number} isn't receiving requests yet. To find out why, run: sudo cloudgrpc doctor",
                number=number,
            )
        )


def further(config: Config) -> list[str]:
    """Return the service names of the additional gateways configured in the settings."""
    return [_instance(str(number)) for number in range(2, config.gateway.processes + 1)]


def _instance(name: str) -> str:
    return FURTHER.replace("@", f"@{name}")


def _remove(service: str) -> None:
    machine.run("systemctl", "disable", "--now", service)
    (RECORDS / service).unlink()
