"""Run the gateways of this machine as services, and restart them in turn."""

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

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.config import Config

FIRST = "cloudgrpc-gateway.service"
FURTHER = "cloudgrpc-gateway@.service"
MAX_FITTING = 4  # a fifth would use up PostgreSQL's default of 100 connections
START_S = 120
NODES_S = 45


def fitting() -> int:
    """Return how many gateways suit this machine: each gets a core and 1 GB."""
    return max(1, min(len(os.sched_getaffinity(0)), round(usable_bytes() / GIB), MAX_FITTING))


def has_run() -> bool:
    return (RECORDS / FIRST).exists()


def add_units(plan: machine.Plan, config: Config) -> None:
    plan.unit(FIRST)
    if config.gateway.processes > 1:
        numbered = "[Service]\nEnvironment=CLOUDGRPC_GATEWAY_NUMBER=%i\n"
        plan.file(machine.UNITS / FURTHER, machine.read(machine.FILES / FIRST).replace("[Service]\n", numbered))
    for service in services()[1:]:
        if service not in further(config):
            plan.add(f"stop {service}", partial(_remove, RECORDS / service))


def start_in_turn(config: Config, *inputs: Path) -> None:
    """Start each gateway, or restart it after a change, once the one before serves again. Raises: SetupFailed."""
    machine.start(FIRST, *inputs, machine.UNITS / FIRST)
    if not machine.wait_for("the gateway", recovery.status, START_S):
        raise SetupFailed(reason="the gateway does not answer; read why with: journalctl -u cloudgrpc-gateway")
    if further(config):
        _wait_in_service(config, 1)
    for number, service in enumerate(further(config), 2):
        machine.start(service, *inputs, machine.UNITS / FURTHER)
        _wait_in_service(config, number)


def services() -> list[str]:
    return [FIRST, *sorted(record.name for record in RECORDS.glob(FURTHER.replace("@", "@*")))]


def stop_all() -> None:
    for service in services():
        machine.attempt("systemctl", "stop", service)


def _wait_in_service(config: Config, number: int) -> None:
    if not machine.wait_for(f"gateway {number}", lambda: number not in idle_gateways(config), NODES_S):
        print(f"Gateway {number} gets no requests yet. See why with: cloudgrpc doctor")


def further(config: Config) -> list[str]:
    return [FURTHER.replace("@", f"@{number}") for number in range(2, config.gateway.processes + 1)]


def _remove(record: Path) -> None:
    machine.run("systemctl", "disable", "--now", record.name)
    record.unlink()
