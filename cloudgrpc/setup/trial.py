"""Run a release while customers cannot reach it, and check that it serves: a smoke test before the drive opens.

Customers write nothing during the trial, so going back after a failure loses nothing of theirs. The trial demands only
what the drive could do before the upgrade. A drive that is sold out, full or short of nodes can still be upgraded.
"""

from __future__ import annotations

import json
import os
import secrets
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Any

import requests

from cloudgrpc.actions.nodes.reachability import IDLE_ROUNDS
from cloudgrpc.core.accounts import trial_account
from cloudgrpc.errors import SetupFailed
from cloudgrpc.servers.data_folder import ON_TRIAL
from cloudgrpc.setup import gateways, machine, recovery
from cloudgrpc.setup.service_user import PROGRAM, as_user, process_options
from cloudgrpc.terminal.language import tr

if TYPE_CHECKING:
    from cloudgrpc.config import Config

# The proxy does not know these ports, so no customer reaches a gateway that listens on them.
WEB_PORT = 19052
PORTS = {"CLOUDGRPC_GATEWAY_PORT": "19051", "CLOUDGRPC_WEB_PORT": str(WEB_PORT), "CLOUDGRPC_HTTP_PORT": "19053"}
DROP_INS = [machine.UNITS / f"{unit}.d/trial.conf" for unit in (gateways.FIRST, gateways.FURTHER)]

# The nodes have this long to connect to the restarted gateway.
NODES_S = 120
REQUEST_S = 30.0
FILE_BYTES = 10_000

# This is the output of `admin --nodes --json`, and two of its keys.
Listing = list[dict[str, Any]]
SIGNS_OF_LIFE = ("last_heartbeat", "last_answer")


def takes_files(config: Config) -> bool:
    """Return whether the running drive stores files now, so that the trial may demand it of the new release."""
    _wait_until_nodes_are_known(config)
    status = recovery.status()
    return status.get("mode") == "open" and bool(status.get("can_write"))


def _wait_until_nodes_are_known(config: Config) -> None:
    """Wait until each node is offline, or has sent a heartbeat and answered a probe since this call began.

    A node still counts as online for seconds after it has died, and for two minutes after it has become unreadable.
    """
    earlier = _list_nodes()
    # A gateway that has just started waits for `offline_after_s` once more.
    silence_s = 2 * (config.cluster.offline_after_s + config.upkeep.round_s)
    patience_s = min(silence_s, NODES_S) + min(IDLE_ROUNDS * config.upkeep.round_s, NODES_S)
    machine.wait_for(
        tr("Waiting for all nodes to respond…"), lambda: have_all_reported(earlier, _list_nodes()), patience_s
    )


def have_all_reported(earlier: Listing, later: Listing) -> bool:
    """Return whether each node that is online in the later listing has given both signs of life since the earlier."""
    return not _signs_of_life(earlier) & _signs_of_life(later)


def _signs_of_life(listing: Listing) -> set[tuple[str, str, str]]:
    """Return the node's ID, the sign's name and its time, for the last heartbeat and answer of each online node."""
    online = [node for node in listing if node["status"] != "offline"]
    # The gateway of release 0.4.0 reports no last answer.
    return {(node["node_id"], sign, node[sign]) for node in online for sign in SIGNS_OF_LIFE if node.get(sign)}


def _list_nodes() -> Listing:
    """Return the nodes. Each listing also makes the gateway probe them in its next round."""
    return list(json.loads(machine.ask_own("admin", "--nodes", "--json") or "[]"))


def close(config: Config) -> None:
    """From their next start on, let the gateways use ports that the proxy does not know. The port for nodes stays.

    This closes the drive to customers. Drop-in files for systemd set the ports. The file ON_TRIAL tells the gateway
    that its database may still be put back, so that its upkeep changes nothing else meanwhile.
    """
    host, port = config.cluster_place
    variables = {**PORTS, "CLOUDGRPC_WEB_HOST": "127.0.0.1", "CLOUDGRPC_CLUSTER_LISTEN": f"{host}:{port}"}
    assignments = " ".join(f"{name}={value}" for name, value in variables.items())
    for path in DROP_INS:
        machine.write(path, f"[Service]\nEnvironment={assignments}\n".encode())
    with as_user():
        machine.write(config.data_folder / ON_TRIAL, b"")


def end(config: Config) -> None:
    """From their next start on, let the gateways serve customers again."""
    with as_user():
        (config.data_folder / ON_TRIAL).unlink(missing_ok=True)
    for path in DROP_INS:
        path.unlink(missing_ok=True)


def admin(*words: str) -> str:
    """Run a subcommand of `admin` with the gateway on trial. Raises: SetupFailed."""
    options = process_options()
    options["env"] |= PORTS
    return machine.run(str(PROGRAM), "admin", *words, **options)


def start_gateways(config: Config, patience_s: float) -> None:
    """Start each gateway once the one before serves the page. The first one migrates. Raises: SetupFailed."""
    services = [gateways.FIRST, *gateways.further(config)]
    for service, host in zip(services, config.gateway.hosts, strict=True):
        machine.run("systemctl", "start", service)
        if not machine.wait_for_service(service, partial(_has_page, host), patience_s):
            raise SetupFailed(
                reason=tr(
                    "{service} isn't serving the web app; for details, run: sudo journalctl -u {service}",
                    service=service,
                )
            )


def check_files(config: Config, *, is_on_trial: bool = True) -> bool:
    """Store a file of a temporary account through each gateway, and read it back. Raises: SetupFailed.

    Return False if the nodes are full. Without `is_on_trial`, the gateways listen on their usual ports.
    """
    run_admin = admin if is_on_trial else partial(machine.own, "admin")
    port = WEB_PORT if is_on_trial else config.web.port
    email = f"check-{secrets.token_hex(4)}@{trial_account.DOMAIN}"
    run_admin("user", "add", email, "Server check", "--quota", "1MB", "--no-mail", "--yes")
    try:
        key = json.loads(run_admin("access-key", "add", email, "check", "--json"))["key"]
        urls = [f"http://{host}:{port}/dav/{host}" for host in config.gateway.hosts]
        return all(_check_gateway(config, url, credentials=(email, key)) for url in urls)
    finally:
        run_admin("user", "remove", email, "--yes")


def _check_gateway(config: Config, url: str, credentials: tuple[str, str]) -> bool:
    """Upload random bytes by WebDAV to `url`, and compare their download.

    `credentials` are the temporary account's address and access key. The upload is repeated while the nodes are still
    connecting. Full nodes are no fault of the release, so they give False. Raises: SetupFailed.
    """
    content = os.urandom(FILE_BYTES)
    # Before a gateway reports full nodes, it waits for deleted chunks to free storage, at most for about this long.
    freeing_s = config.drive.silence_s + 5 * config.cluster.heartbeat_s

    def upload() -> int | None:
        """Return the status of an upload, or None while the nodes are away."""
        response = _request("PUT", url, timeout_s=REQUEST_S + freeing_s, auth=credentials, data=content)
        if response is None or response.status_code == HTTPStatus.SERVICE_UNAVAILABLE:
            return None
        return response.status_code

    status = machine.wait_for(tr("Waiting for the nodes…"), upload, NODES_S + config.cluster.offline_after_s)
    if status == HTTPStatus.INSUFFICIENT_STORAGE:
        print(tr("Skipping the file test because the nodes are full."))
        return False
    download = _request("GET", url, auth=credentials)
    if download is None or download.content != content:
        raise SetupFailed(reason=tr("the server couldn't store and read back a test file"))
    return True


def _has_page(host: str) -> bool:
    response = _request("GET", f"http://{host}:{WEB_PORT}/")
    return response is not None and response.ok


def _request(method: str, url: str, timeout_s: float = REQUEST_S, **options: Any) -> requests.Response | None:
    """Send a request to a gateway of this machine. Return None if it does not answer."""
    with requests.Session() as session:
        # A proxy in the environment could not reach the loopback address.
        session.trust_env = False
        try:
            return session.request(method, url, timeout=timeout_s, **options)
        except requests.RequestException:
            return None
