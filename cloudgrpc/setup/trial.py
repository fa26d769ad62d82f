"""Run a release while customers cannot reach it, and check that it serves. So going back loses no write of theirs."""

from __future__ import annotations

import json
import os
import secrets
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

import requests

from cloudgrpc.errors import SetupFailed
from cloudgrpc.servers.data_folder import ON_TRIAL
from cloudgrpc.setup import gateways, machine
from cloudgrpc.setup.service_user import PROGRAM, as_user, process_options

if TYPE_CHECKING:
    from collections.abc import Callable

    from cloudgrpc.config import Config

PORTS = {"CLOUDGRPC_GATEWAY_PORT": "19051", "CLOUDGRPC_WEB_PORT": "19052", "CLOUDGRPC_HTTP_PORT": "19053"}
DROP_INS = [machine.UNITS / f"{unit}.d/trial.conf" for unit in (gateways.FIRST, gateways.FURTHER)]
NODES_S = 120


def close(config: Config) -> None:
    """From their next start on, the gateways use ports that the proxy does not know. Nodes keep theirs."""
    host, port = config.cluster_place
    values = {**PORTS, "CLOUDGRPC_WEB_HOST": "127.0.0.1", "CLOUDGRPC_CLUSTER_LISTEN": f"{host}:{port}"}
    for path in DROP_INS:
        machine.write(path, f"[Service]\nEnvironment={' '.join(map('='.join, values.items()))}\n".encode())
    with as_user():
        machine.write(config.data_folder / ON_TRIAL, b"")


def end(config: Config) -> None:
    with as_user():
        (config.data_folder / ON_TRIAL).unlink(missing_ok=True)
    for path in DROP_INS:
        path.unlink(missing_ok=True)


def admin(*words: str) -> str:
    """Run a subcommand of `admin` with the gateway on trial. Raises: SetupFailed."""
    options = process_options()
    return machine.run(str(PROGRAM), "admin", *words, **options | {"env": options["env"] | PORTS})


def start_gateways(config: Config, patience_s: float) -> None:
    """Start each gateway once the one before serves the page. The first one migrates. Raises: SetupFailed."""
    for service, host in zip([gateways.FIRST, *gateways.further(config)], config.gateway.hosts, strict=True):
        machine.run("systemctl", "start", service)
        if not machine.wait_for_service(service, partial(_has_page, host), patience_s):
            raise SetupFailed(reason=f"{service} does not serve the page; read why with: journalctl -u {service}")


def check_files(config: Config, before: dict[str, Any]) -> None:
    """Store a file through each gateway, and read it back. `before`: the earlier status. Raises: SetupFailed."""
    if not before.get("can_write"):
        print("The drive took no files before, so only its page is checked.")
        return
    email = f"check-{secrets.token_hex(4)}@upgrade.invalid"
    admin("user", "add", email, "Check of an upgrade", "--quota", "1MB", "--no-mail", "--yes")
    auth = email, json.loads(admin("access-key", "add", email, "check", "--json"))["key"]
    for host in config.gateway.hosts:
        ask = partial(_ask, host=host, path=f"/dav/{host}", auth=auth)
        content = os.urandom(10_000)
        status = machine.wait_for("the nodes", partial(_stored, ask, content), NODES_S + config.cluster.offline_after_s)
        if status != HTTPStatus.INSUFFICIENT_STORAGE and ask("GET").content != content:
            raise SetupFailed(reason="the drive does not store a file and return it")
    admin("user", "remove", email, "--yes")


def _stored(ask: Callable[..., requests.Response], content: bytes) -> int:
    """Return the status of an upload, or 0 while the nodes are away."""
    status = ask("PUT", data=content).status_code
    return 0 if status == HTTPStatus.SERVICE_UNAVAILABLE else status


def _has_page(host: str) -> bool:
    return _ask("GET", host, "/").ok


def _ask(method: str, host: str, path: str, **options: Any) -> requests.Response:
    with requests.Session() as session, suppress(requests.RequestException):
        session.trust_env = False
        return session.request(method, f"http://{host}:{PORTS['CLOUDGRPC_WEB_PORT']}{path}", timeout=30, **options)
    failed = requests.Response()
    failed.status_code = HTTPStatus.SERVICE_UNAVAILABLE
    return failed
