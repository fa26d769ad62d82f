"""Join a node to the cluster: exchange a join code for a certificate, and store the certificate."""

from __future__ import annotations

import asyncio
import getpass
import hashlib
import logging
import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING

import grpc

from cloudgrpc.base.text import text_files
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import rpc, tls_diagnosis
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.ca_bundle import CA_FILE, compute_bundle_digest
from cloudgrpc.common.trust.certificate_authority import KEY_FILE, compute_csr_key_digest
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.identity import RESERVED_NODE_IDS, node_identity
from cloudgrpc.common.trust.join_record import JoinCodeUse, JoinRecord, read_join_record, write_join_record
from cloudgrpc.common.trust.secrets import CLUSTER, is_generated, secret_path
from cloudgrpc.core.nodes import join_code
from cloudgrpc.errors import (
    CertificateElsewhere,
    CertificateUntrusted,
    FolderForeign,
    JoinCodeElsewhere,
    JoinCodeForOther,
    JoinCodeUnreadable,
    LocalFile,
    SettingsWrong,
    UsageWrong,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb.cloud_storage_pb2_grpc import JoinServiceStub

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Config
    from cloudgrpc.core.nodes.join_code import JoinCode

log = logging.getLogger(__name__)

CALL_TIMEOUT_S = 20.0
MAX_CODE_BYTES = 64 << 10
FALLBACK_ADVICE = "start the node without --join"


def read_code(source: str) -> str:
    """Read the join code from a file, or from standard input (without echo) if `source` is "-".

    `source` is never the code itself, because command-line arguments are visible to every user on the machine.

    Raises: LocalFile, JoinCodeUnreadable.
    """
    if source != "-":
        try:
            with Path(source).open("rb") as file:
                return text_files.decode(file.read(MAX_CODE_BYTES), errors="replace")
        except text_files.NotUnicodeError as error:
            raise JoinCodeUnreadable(reason=error.reason) from error
        except OSError as error:
            raise LocalFile(path=source, reason=describe_os_error(error)) from error
    # With piped input, the code is the first line.
    if not sys.stdin.isatty():
        return text_files.read_line(sys.stdin, MAX_CODE_BYTES)
    try:
        return getpass.getpass(tr("Join code from `certs invite` (input hidden): "))
    except EOFError:
        raise JoinCodeUnreadable(reason=tr("it's empty")) from None


def load_credentials(config: Config, node_id: str) -> Credentials | None:
    """Return the node's certificate and key, or None if the node has not joined.

    Raises: SettingsWrong, LocalFile.
    """
    # Files with these names belong to the gateway or the CA.
    if node_id in RESERVED_NODE_IDS:
        return None
    return Credentials.open(config.data_folder / CERTS_FOLDER, node_identity(node_id))


async def join(config: Config, node_id: str, code_text: str) -> bool:
    """Create a key and get a certificate for it. Return False if the node already joined with this code.

    Every step is safe to retry after a crash, because the gateway returns the same certificate for the same request.
    The certificate is stored last, because on startup the node treats it as proof of having joined.

    Raises: JoinCodeUnreadable, JoinCodeForOther, FolderForeign, SettingsWrong, LocalFile, errors from the gateway, and
    TLS handshake errors.
    """
    code = join_code.decode(code_text)
    if code.node_id != node_id:
        raise JoinCodeForOther(node_id=node_id)
    if node_id in RESERVED_NODE_IDS:
        raise UsageWrong(
            reason=f"{node_id} can't be used as a node ID because it's reserved for the cluster's own files"
        )
    folder = config.data_folder / CERTS_FOLDER
    credentials = Credentials(folder, node_identity(node_id))
    digest = hashlib.sha256(code.secret.encode()).hexdigest()
    private_files.make_folder(folder)
    record = read_join_record(folder)
    if record is not None and record.cluster_id != code.cluster_id:
        raise FolderForeign(folder=folder, owner="a node in a different cluster")
    if record is not None and credentials.has_certificate:
        use = record.uses.get(node_id)
        # If the recorded key is still pending, the join was interrupted by a crash and must be retried.
        if use is not None and use.code == digest and use.key != credentials.pending_key_digest:
            print(f"{node_id} has already joined with this code, so you no longer need it", flush=True)
            return False
    request = credentials.create_csr()
    reply = await _request_certificate(code, pb.JoinRequest(secret=code.secret, node_id=node_id, csr=request))
    _check_ca(folder, reply.authorities)
    _save_secrets(config, list(reply.cluster_secrets))
    with private_files.lock_folder(folder):
        record = read_join_record(folder)
        uses = (record.uses if record else {}) | {node_id: JoinCodeUse(digest, compute_csr_key_digest(request))}
        cluster_address = reply.cluster_host or code.host, reply.cluster_port
        write_join_record(folder, JoinRecord(code.cluster_id, code.host, code.port, *cluster_address, uses))
    credentials.accept(reply.certificate, reply.authorities)
    until = time.strftime("%Y-%m-%d", time.localtime(credentials.expires_at))
    print(
        f"{node_id} received its certificate, which is valid until {until} and renews automatically; you won't need a "
        "code to start it again",
        flush=True,
    )
    return True


async def _request_certificate(code: JoinCode, request: pb.JoinRequest) -> pb.JoinResponse:
    """Send the join request to the gateway named in the code, and return its response.

    Only the certificate in the code is trusted, or the system's CAs if the code doesn't contain one. If the gateway is
    unreachable, run TLS diagnostics to find out why.

    Raises: JoinCodeElsewhere if the code was created for a different server; other CloudErrors.
    """
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding

    try:
        root = x509.load_der_x509_certificate(code.root).public_bytes(Encoding.PEM) if code.root else b""
    except ValueError as error:
        raise JoinCodeUnreadable(reason=tr("its certificate is damaged")) from error
    tls = rpc.Tls(b"", b"", root)
    address = rpc.address(code.host, code.port)
    options = [*rpc.CHANNEL_OPTIONS, rpc.as_named(code.name)]
    async with grpc.aio.secure_channel(address, rpc.channel_credentials(tls), options=options) as channel:
        try:
            reply: pb.JoinResponse = await JoinServiceStub(channel).Join(request, timeout=CALL_TIMEOUT_S)
        except grpc.aio.AioRpcError as failure:
            problem = None
            if failure.code() is grpc.StatusCode.UNAVAILABLE:
                problem = await asyncio.to_thread(
                    tls_diagnosis.diagnose, code.host, code.port, tls, code.name, FALLBACK_ADVICE
                )
            if isinstance(problem, (CertificateUntrusted, CertificateElsewhere)):
                is_other_name = isinstance(problem, CertificateElsewhere)
                reason = (
                    "its certificate was issued for a different hostname"
                    if is_other_name
                    else "its certificate was signed by a different certificate authority"
                )
                raise JoinCodeElsewhere(address=address, reason=reason) from failure
            raise problem or rpc.error_of(failure, address) from failure
    return reply


def _check_ca(folder: Path, authorities: bytes) -> None:
    """If this folder contains a CA, check that it matches the CA of the gateway that responded.

    Raises: FolderForeign.
    """
    if (folder / KEY_FILE).exists():
        local_ca = private_files.read(folder / CA_FILE, is_secret=False) or b""
        if compute_bundle_digest(local_ca) != compute_bundle_digest(authorities):
            raise FolderForeign(folder=folder, owner="a gateway in a different cluster")


def _save_secrets(config: Config, accepted: Sequence[str]) -> None:
    """Save the cluster secret to the file that the node reads it from.

    Raises: SettingsWrong if a different secret is configured; LocalFile.
    """
    path = secret_path(config, CLUSTER)
    if path is None or not is_generated(config, CLUSTER):
        if config.cluster.secret not in accepted:
            raise SettingsWrong(
                faults="[cluster] secret: doesn't match the cluster's secret; remove the setting and join again"
            )
        return
    with private_files.lock_folder(path.parent):
        stored = private_files.read(path)
        # A gateway or another node on this machine may have stored the secret already.
        if stored is None or stored.decode(errors="replace").split()[:1] != list(accepted[:1]):
            private_files.write(path, "".join(f"{secret}\n" for secret in accepted).encode())
