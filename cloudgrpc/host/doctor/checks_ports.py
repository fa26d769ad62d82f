"""Check that the gateway's ports are free or in use by the gateway.

On a machine that only runs nodes, connect to their gateway instead.
"""

from __future__ import annotations

import contextlib
import socket
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.trusted_gateways import connect
from cloudgrpc.common.language import tr, translate, translate_advice
from cloudgrpc.common.network import rpc, tls_diagnosis
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.common.trust.join_record import read_join_record
from cloudgrpc.config import Web
from cloudgrpc.errors import CallTooSlow, CloudError, GatewayUnreachable, GrpcNotForwarded, PortInUse, Unavailable
from cloudgrpc.host.doctor import checks_status
from cloudgrpc.host.doctor.findings import (
    DoctorFinding,
    from_error,
    has_only_nodes,
    make_note,
    make_ok,
    make_problem,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.session import Gateway
    from cloudgrpc.common.trust.join_record import JoinRecord
    from cloudgrpc.config import Config

GATEWAY = "gateway"
PORTS = "ports"
WEB_FLAG = "[web] port"
TIMEOUT_S = 3.0
# Wildcard listen address -> the address a local client connects to.
WILDCARD_TO_LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1", "[::]": "[::1]"}

# The state code of a listening socket in /proc/net/tcp.
LISTENING = "0A"


def run_checks(config: Config) -> Iterator[DoctorFinding]:
    """Check the gateway's ports, and the gateway itself if it's running.

    On a machine that only runs nodes, connect to their gateway instead. If a program is listening on the gateway's port
    (`_check_port` returns None), send it a request to find out whether it's our gateway. A running gateway is also
    asked for its warnings.
    """
    host = config.gateway.host
    port = config.gateway.port
    try:
        joined = read_join_record(config.data_folder / CERTS_FOLDER) if has_only_nodes(config) else None
        if joined:
            yield _connect_as_node(config, joined)
            return
    except CloudError as error:
        yield from_error(GATEWAY, error)
        return
    port_finding = _check_port(host, port, "--port")
    if port_finding is None:
        findings = list(_check_gateway(config, rpc.address(WILDCARD_TO_LOOPBACK.get(host, host), port)))
        yield from findings
        is_ours = findings[0].check == GATEWAY
    else:
        yield port_finding
        is_ours = False
        if (config.data_folder / "gateway.lock").exists() and port_finding.status == "ok":
            advice = tr("{remedy:start_server}")
            yield make_note(GATEWAY, tr("not running on this machine"), advice)
    yield from _check_other_ports(config, is_ours=is_ours)


def _check_running_gateway(config: Config, address: str, *, is_serving: bool) -> Iterator[DoctorFinding]:
    """Report whether the gateway accepts files, and every warning in its status."""
    try:
        with connect_to_gateway(config) as gateway:
            client = AdminClient(gateway, load_admin_key(config, may_ask=False))
            warnings = client.status().concerns
            nodes = client.nodes()
    except CloudError as error:
        message = tr(
            "responding on {address}, but its status couldn't be read: {reason}",
            address=address,
            reason=translate(error),
        )
        is_failing = not is_serving or isinstance(error, Unavailable)
        yield (make_problem if is_failing else make_note)(GATEWAY, message, translate_advice(error))
        return
    if is_serving and not checks_status.are_uploads_rejected(warnings):
        yield make_ok(GATEWAY, tr("responding on {address} and accepting files", address=address))
    else:
        yield make_note(GATEWAY, tr("responding on {address}, but not accepting files right now", address=address))
    yield from checks_status.assess_warnings(warnings, nodes, accepts_fewer=config.cluster.accepted_copies > 0)


def connect_to_gateway(config: Config) -> Gateway:
    """Connect to the configured gateway.

    If it has a public certificate, use the hostname of the web app's public URL, because the certificate is only valid
    for that name.
    """
    host = config.gateway.host
    port = config.gateway.port
    has_public_certificate = config.tls.certificate_file and not config.tls.ca_file
    name = urlsplit(config.web.public_url).hostname if has_public_certificate else None
    if name:
        return connect(config, rpc.address(name, port), wants_system=True, remembers=False)
    return connect(config, rpc.address(WILDCARD_TO_LOOPBACK.get(host, host), port), remembers=False)


def _check_other_ports(config: Config, *, is_ours: bool) -> Iterator[DoctorFinding]:
    """Check the gateway's ports for nodes, for metrics and webhooks, and for the web app.

    If `is_ours` is true, the gateway is running on this machine, so these ports should be in use. Otherwise they should
    be free. The node port only exists if the cluster has certificates. `_check_port` returns None for a port that's in
    use, and `flag` is the setting that changes the port.
    """
    endpoints = []
    if (config.data_folder / CERTS_FOLDER).is_dir():
        endpoints.append((*config.cluster_endpoint, "[cluster] listen"))
    if config.http.port:
        try:
            rpc.check_http(config.http.host, config.cluster.allow_plaintext)
        except CloudError as error:
            yield from_error(PORTS, error)
        endpoints.append((config.http.host, config.http.port, "[http] port"))
    if config.web.port:
        yield from _check_web_host(config)
        endpoints.append((config.web_host, config.web.port, WEB_FLAG))
    for host, port, flag in endpoints:
        finding = _check_port(host, port, flag)
        if finding is None:
            yield _check_port_owner(config, host, port, flag, is_ours=is_ours)
        elif is_ours and finding.status == "ok":
            message = tr("the gateway is running, but isn't listening on {address}", address=rpc.address(host, port))
            yield make_note(
                PORTS, message, tr("{flag} was changed after the gateway started. Restart the gateway.", flag=flag)
            )
        else:
            yield finding


def _check_web_host(config: Config) -> Iterator[DoctorFinding]:
    if config.web.host and not (config.data_folder / CERTS_FOLDER).is_dir():
        try:
            rpc.check_listen(config.web.host, config.cluster.allow_plaintext)
        except CloudError as error:
            yield from_error(PORTS, error)


def _check_port_owner(config: Config, host: str, port: int, flag: str, *, is_ours: bool) -> DoctorFinding:
    """Report whether a port that's in use belongs to our gateway or to another program.

    If another program has the web app's default port, that's only a note, because the gateway then runs without the
    app.
    """
    if is_ours and (flag != WEB_FLAG or find_listening_program(port) == find_listening_program(config.gateway.port)):
        return make_ok(PORTS, tr("the gateway is also listening on {address}", address=rpc.address(host, port)))
    finding = _report_port_in_use(host, port, flag)
    if (flag, port) == (WEB_FLAG, Web().port):
        # Translators: {finding} is a complete statement, such as "... is in use by another program".
        return make_note(PORTS, tr("{finding}; the web app isn't being served", finding=finding.words), finding.to_do)
    return finding


def _check_port(host: str, port: int, flag: str) -> DoctorFinding | None:
    """Check whether a port is free. Return None if a program is listening on it."""
    try:
        rpc.check_port(host, port, flag)
    except PortInUse:
        return None
    except CloudError as error:
        return from_error(PORTS, error)
    return make_ok(PORTS, tr("{address} is available", address=rpc.address(host, port)))


def _connect_as_node(config: Config, joined: JoinRecord) -> DoctorFinding:
    """Connect to a gateway's node port using the certificate of one of this machine's nodes.

    `joined` is the record saved on joining the cluster: the gateway's address and the IDs of this machine's nodes. The
    result comes from a test TLS handshake with the first gateway that accepts a TCP connection.
    """
    folder = config.data_folder / CERTS_FOLDER
    errors = []
    credentials = next(
        filter(None, (Credentials.open(folder, node_identity(node_id)) for node_id in joined.uses)), None
    )
    for host, port in rpc.places(config.node.gateways or rpc.address(joined.cluster_host, joined.cluster_port)):
        address = rpc.address(host, port)
        try:
            socket.create_connection((host.strip("[]"), port), TIMEOUT_S).close()
        except OSError as error:
            errors.append(
                tr(
                    "The gateway at {address} isn't responding: {reason}.",
                    address=address,
                    reason=describe_os_error(error),
                )
            )
            continue
        problem = tls_diagnosis.diagnose(host, port, credentials.tls, GATEWAY_IDENTITY.host) if credentials else None
        if problem:
            return from_error(GATEWAY, problem)
        return make_ok(GATEWAY, tr("responding to nodes on {address}", address=address))
    return make_problem(
        GATEWAY, " ".join(errors), tr("Start the gateway on its machine, and make sure this machine can reach it.")
    )


def _check_gateway(config: Config, address: str) -> Iterator[DoctorFinding]:
    """Call the health service on the gateway's port, which is in use, and report what responds.

    `is_serving` is None if a different kind of server responds. That, or no response at all, means another program has
    taken the port. `address` is only used in the findings' messages.
    """
    try:
        with connect_to_gateway(config) as gateway:
            is_serving = gateway.is_serving(TIMEOUT_S)
    except GatewayUnreachable, CallTooSlow, GrpcNotForwarded:
        is_serving = None
    except CloudError as error:
        yield from_error(GATEWAY, error)
        return
    if is_serving is None:
        host, _, port = address.rpartition(":")
        yield _report_port_in_use(host, int(port), "--port")
    else:
        yield from _check_running_gateway(config, address, is_serving=is_serving)


def _report_port_in_use(host: str, port: int, flag: str) -> DoctorFinding:
    address = rpc.address(host, port)
    if program := find_listening_program(port):
        message = tr(
            "{address} is in use by {program}, which isn't a CloudGrpc gateway", address=address, program=program
        )
    else:
        message = tr("{address} is in use by a program that isn't a CloudGrpc gateway", address=address)
    return make_problem(PORTS, message, tr("Stop that program, or choose another port with {flag}", flag=flag))


def find_listening_program(port: int) -> str:
    """Return the name of the program listening on a local port, or "" if it's unknown or the port is free.

    The result looks like "caddy (process 812)". The program is found through the socket's inode in /proc, so only root
    can see other users' programs.
    """
    sockets = {f"socket:[{inode}]" for inode in _iter_listening_inodes(port)}
    for process in Path("/proc").glob("[0-9]*") if sockets else ():
        # The process may have exited, or may belong to another user.
        with contextlib.suppress(OSError):
            if not sockets.isdisjoint(_open_files(process)):
                name = (process / "comm").read_text(encoding="utf-8").strip()
                return tr("{name} (process {process_id})", name=name, process_id=process.name)
    return ""


def _open_files(process: Path) -> Iterator[str]:
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(OSError):
            yield str(descriptor.readlink())


def _iter_listening_inodes(port: int) -> Iterator[str]:
    for table in ("tcp", "tcp6"):
        with contextlib.suppress(OSError):
            for line in Path(f"/proc/net/{table}").read_text(encoding="ascii").splitlines()[1:]:
                fields = line.split()
                if fields[3] == LISTENING and int(fields[1].rpartition(":")[2], 16) == port:
                    yield fields[9]
