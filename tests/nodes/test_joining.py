"""Test joining a gateway, renewing node certificates and revoking nodes."""

from __future__ import annotations

import asyncio
import io
import json
import subprocess
import sys
import time
from contextlib import closing, redirect_stderr, redirect_stdout, suppress
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc import cli
from cloudgrpc.common.network import rpc
from cloudgrpc.common.trust import private_files
from cloudgrpc.common.trust.certificate_authority import CertificateAuthority
from cloudgrpc.common.trust.credentials import CERTS_FOLDER, Credentials
from cloudgrpc.common.trust.gateway_credentials import certify
from cloudgrpc.common.trust.identity import GATEWAY_IDENTITY, node_identity
from cloudgrpc.common.trust.join_record import JoinRecord, write_join_record
from cloudgrpc.common.trust.secrets import CLUSTER, ensure_shared_secret
from cloudgrpc.config import Cluster as Settings
from cloudgrpc.config import Config, Data
from cloudgrpc.core.nodes.join_code import JoinCode, decode, encode
from cloudgrpc.errors import (
    Exit,
    FolderForeign,
    GatewayUnreachable,
    JoinCodeElsewhere,
    JoinCodeForOther,
    LocalFile,
    PlaintextExpected,
    SettingsWrong,
    UsageWrong,
)
from cloudgrpc.node import joining
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.admin_cli import admin_key
from support.clients.every_rpc import call, cluster_secret
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.certificates import identity_from_pem
from support.clusters.settings import UNHURRIED
from support.clusters.tls_cluster import TlsCluster, tls_channel
from support.processes.program import HOST, free_port

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

MINUTE_US = 60_000_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TlsCluster]:
    cluster = TlsCluster(tmp_path_factory.mktemp("joining"), nodes=0, **UNHURRIED)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


@pytest.fixture(scope="module")
def plaintext_cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=0)


class JoiningMachine:
    """A machine with its own data folder, which can join as a node."""

    def __init__(self, cluster: TlsCluster, folder: Path) -> None:
        self.cluster = cluster
        self.config = Config(data=Data(folder=str(folder)))
        self.certs = folder / CERTS_FOLDER

    def join(self, code: str, node_id: str) -> bool:
        return asyncio.run(joining.join(self.config, node_id, code))

    def credentials(self, node_id: str) -> Credentials:
        credentials = Credentials.open(self.certs, node_identity(node_id))
        assert credentials is not None
        return credentials


@pytest.fixture
def machine(cluster: TlsCluster, tmp_path: Path) -> JoiningMachine:
    return JoiningMachine(cluster, tmp_path / "machine")


def call_join(cluster: LocalCluster, **fields: Any) -> pb.JoinResponse:
    return stubs.JoinServiceStub(cluster.channel).Join(pb.JoinRequest(**fields), timeout=CALL_S)


def get_join_error(cluster: LocalCluster, **fields: Any) -> tuple[str, str]:
    outcome = call(cluster.channel, "JoinService/Join", [pb.JoinRequest(**fields)])
    return outcome.status, outcome.code


def event_messages(cluster: LocalCluster, kind: str) -> list[str]:
    return [row[0] for row in cluster.rows(f"SELECT message FROM event WHERE kind = '{kind}' ORDER BY event_id")]


def run_certs(*words: object, exit_code: int = 0) -> tuple[str, str]:
    """Run `cloudgrpc certs` in-process, for speed, and return its stdout and stderr."""
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err), pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "stdin", io.StringIO())
        actual_code = cli.run(["certs", *map(str, words)])
    assert actual_code == exit_code, f"{actual_code}:\n{out.getvalue()}{err.getvalue()}"
    return out.getvalue(), err.getvalue()


def gateway_args(cluster: LocalCluster) -> list[object]:
    return ["--gateway", cluster.address, "--data-dir", cluster.data]


@pytest.fixture(autouse=True)
def isolated_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep the shell's files out of the developer's home directory."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "home"))


# Joining


def test_join_needs_code_only_on_first_start(cluster: TlsCluster, tmp_path: Path) -> None:
    folder = tmp_path / "machine"
    code = tmp_path / "code"
    code.write_text(cluster.invite("node1"))
    port, gateway = free_port(), ["--host", HOST, "--data-dir", str(folder)]
    args = ["node", "node1", str(port), "1", *gateway]
    node = cluster._program("node1", [*args, "--join", str(code)], {})
    node.start()
    cluster.wait(lambda: "joined the gateway" in node.out.read_text(), what="node1 online")
    assert (folder / "secrets" / "cluster.key").read_text().split() == [cluster_secret(cluster)]
    assert not list((folder / CERTS_FOLDER).glob("*.next.key"))
    assert any("node1 joined" in message for message in event_messages(cluster, "certificate.issued"))
    node.stop()
    node = cluster._program("node1", args, {})
    node.start()
    cluster.wait(lambda: node.out.read_text().count("joined the gateway") == 2, what="node1 online again")
    node.stop()


def test_join_with_same_code_again_does_nothing(machine: JoiningMachine) -> None:
    code = machine.cluster.invite("node2")
    assert machine.join(code, "node2")
    serial = machine.credentials("node2").serial
    assert not machine.join(code, "node2")
    assert machine.credentials("node2").serial == serial
    # Start a renewal that never gets a response. The old code must still be recognised as used.
    machine.credentials("node2").create_csr()
    assert not machine.join(code, "node2")
    assert machine.join(machine.cluster.invite("node2"), "node2")
    assert machine.credentials("node2").serial != serial


def test_join_can_be_retried_after_lost_response(machine: JoiningMachine) -> None:
    code = machine.cluster.invite("node3")
    credentials = Credentials(machine.certs, node_identity("node3"))
    call_join(machine.cluster, secret=decode(code).secret, node_id="node3", csr=credentials.create_csr())
    assert machine.join(code, "node3")


@pytest.mark.parametrize("broken_off", ["before the certificate", "after it"])
def test_join_interrupted_by_crash_completes_on_retry(machine: JoiningMachine, broken_off: str) -> None:
    code = machine.cluster.invite("node3")
    assert machine.join(code, "node3")
    key, pending = machine.certs / "node3.key", machine.certs / "node3.next.key"
    key.rename(pending)
    if broken_off == "before the certificate":
        (machine.certs / "node3.crt").unlink()
    assert machine.join(code, "node3") is (broken_off == "before the certificate")
    assert machine.credentials("node3").serial


def test_interrupted_second_join_replaces_old_credentials_on_retry(machine: JoiningMachine) -> None:
    """Joining again is interrupted between writing the key and the certificate. A retry must replace both."""
    assert machine.join(machine.cluster.invite("node3"), "node3")
    files = [machine.certs / name for name in ("node3.crt", "node3.key")]
    before = [path.read_bytes() for path in files]
    code = machine.cluster.invite("node3")
    assert machine.join(code, "node3")
    (machine.certs / "node3.key").rename(machine.certs / "node3.next.key")
    for path, content in zip(files, before, strict=True):
        private_files.write(path, content)
    assert machine.join(code, "node3")
    assert machine.credentials("node3").tls.certificate != before[0]


def test_join_replaces_local_secret_with_cluster_secret(machine: JoiningMachine) -> None:
    cluster, alone = machine.cluster, machine.config
    ensure_shared_secret(alone, CLUSTER)  # creates a secret, like a node that used to run without certificates
    code = cluster.invite("node3")
    machine.config = Config(data=alone.data, cluster=Settings(secret="another secret, given in the settings"))
    with pytest.raises(SettingsWrong, match="remove the setting"):
        machine.join(code, "node3")
    machine.config = alone
    assert machine.join(code, "node3")
    assert ensure_shared_secret(alone, CLUSTER) == cluster_secret(cluster)


def test_two_nodes_can_join_from_same_folder(machine: JoiningMachine) -> None:
    for node_id in ("node2", "node3"):
        assert machine.join(machine.cluster.invite(node_id), node_id)
    assert {machine.credentials(name).identity.name for name in ("node2", "node3")} == {"node2", "node3"}


def test_node_can_join_from_gateway_data_folder(cluster: TlsCluster) -> None:
    machine = JoiningMachine(cluster, cluster.data)
    before = (cluster.certs / "ca.crt").read_bytes(), cluster_secret(cluster)
    assert machine.join(cluster.invite("node2"), "node2")
    assert ((cluster.certs / "ca.crt").read_bytes(), cluster_secret(cluster)) == before


def test_stolen_join_code_is_rejected_and_logged(machine: JoiningMachine, tmp_path: Path) -> None:
    code = machine.cluster.invite("node3")
    assert machine.join(code, "node3")
    thief = Credentials(tmp_path / "thief", node_identity("node3"))
    fields = {"secret": decode(code).secret, "node_id": "node3", "csr": thief.create_csr()}
    assert get_join_error(machine.cluster, **fields) == ("UNAUTHENTICATED", "join_code_used")
    machine.cluster.wait(lambda: event_messages(machine.cluster, "refused.join_code_used"), what="the event")
    assert "node3" in event_messages(machine.cluster, "refused.join_code_used")[0]


def test_invalid_join_requests_are_rejected_with_reason(cluster: TlsCluster, tmp_path: Path) -> None:
    secret, csr = (
        decode(cluster.invite("node3")).secret,
        Credentials(tmp_path / "x", node_identity("node3")).create_csr(),
    )
    assert get_join_error(cluster, secret="a guess", node_id="node3", csr=csr)[1] == "join_code_unknown"
    assert get_join_error(cluster, secret="", node_id="node3", csr=csr)[1] == "join_code_unknown"
    assert get_join_error(cluster, secret=secret, node_id="node4", csr=csr)[1] == "join_code_for_other"
    assert get_join_error(cluster, secret=secret, node_id="\0", csr=csr) == ("INVALID_ARGUMENT", "invalid_field")
    assert get_join_error(cluster, secret=secret, node_id="node3", csr=b"junk") == ("INVALID_ARGUMENT", "invalid_field")
    # Make the code expire only a minute ago. If it were much older, it would be deleted and reported as unknown.
    a_minute_ago = int((time.time() - 60) * 1_000_000)
    newest = "SELECT digest FROM invite ORDER BY created_at DESC LIMIT 1"
    cluster.change(f"UPDATE invite SET expires_at = {a_minute_ago} WHERE digest IN ({newest})")
    assert get_join_error(cluster, secret=secret, node_id="node3", csr=csr)[1] == "join_code_expired"


def test_join_code_for_other_node_fails_before_sending(machine: JoiningMachine) -> None:
    with pytest.raises(JoinCodeForOther, match="node9"):
        machine.join(machine.cluster.invite("node3"), "node9")
    assert not machine.certs.exists()


def test_join_rejects_folder_of_node_in_other_cluster(machine: JoiningMachine) -> None:
    private_files.make_folder(machine.certs)
    write_join_record(machine.certs, JoinRecord("another", "192.0.2.1", 1, "192.0.2.1", 2))
    with pytest.raises(FolderForeign, match="a node in a different cluster"):
        machine.join(machine.cluster.invite("node3"), "node3")


def test_join_rejects_folder_of_other_gateway(machine: JoiningMachine) -> None:
    theirs = CertificateAuthority.create(machine.certs).bundle
    with pytest.raises(FolderForeign, match="gateway in a different cluster"):
        machine.join(machine.cluster.invite("node3"), "node3")
    assert (machine.certs / "ca.crt").read_bytes() == theirs
    assert not (machine.certs / "node3.crt").exists()


def replace_code_fields(code: str, **fields: Any) -> str:
    join_code = decode(code)
    return encode(JoinCode(**({name: getattr(join_code, name) for name in join_code.__struct_fields__} | fields)))


def test_join_sends_nothing_to_gateway_that_did_not_issue_code(
    machine: JoiningMachine, plaintext_cluster: LocalCluster, tmp_path: Path
) -> None:
    code = machine.cluster.invite("node3")
    other = TlsCluster(tmp_path / "stranger", nodes=0)
    try:
        with pytest.raises(JoinCodeElsewhere, match="a different certificate authority"):
            machine.join(replace_code_fields(make_foreign_code(other), host=HOST, port=machine.cluster.port), "node3")
    finally:
        other.close()
    with pytest.raises(PlaintextExpected) as failure:
        machine.join(replace_code_fields(code, port=plaintext_cluster.port), "node3")
    assert "certs init" in failure.value.advice
    assert machine.join(code, "node3")  # the failed attempt didn't use up the code


def make_foreign_code(other_cluster: TlsCluster) -> str:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding

    root = x509.load_pem_x509_certificate(other_cluster.authority.bundle).public_bytes(Encoding.DER)
    return encode(JoinCode("node3", "c" * 32, HOST, 1, GATEWAY_IDENTITY.host, root, "a secret", ("", 2)))


def test_join_code_is_read_from_file_or_stdin(
    cluster: TlsCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "code").write_text("a code\n")
    assert joining.read_code(str(tmp_path / "code")) == "a code\n"
    monkeypatch.setattr(sys, "stdin", io.StringIO("a code\nand more"))
    assert joining.read_code("-") == "a code\n"
    with pytest.raises(LocalFile):
        joining.read_code(str(tmp_path / "nothing"))
    args = ["node", "node9", str(free_port()), "1", "--data-dir", str(tmp_path / "x"), "--join", "-"]
    result = subprocess.run(
        [sys.executable, "-m", "cloudgrpc", *args],
        input=cluster.invite("node3"),
        env=cluster.environment(),
        cwd=cluster.logs,
        capture_output=True,
        text=True,
        timeout=CALL_S,
        check=False,
    )
    assert result.returncode == 11
    assert "for a different node, not node9" in result.stderr


def test_invite_and_join_require_certificate_authority(plaintext_cluster: LocalCluster) -> None:
    request = pb.InviteNodeRequest(admin_key=admin_key(plaintext_cluster), node_id="node3")
    with rejected("FAILED_PRECONDITION", "authority_missing"):
        plaintext_cluster.admin.InviteNode(request, timeout=CALL_S)
    assert get_join_error(plaintext_cluster, secret="x", node_id="node3", csr=b"x") == (
        "FAILED_PRECONDITION",
        "authority_missing",
    )
    assert "certs init" in run_certs(*gateway_args(plaintext_cluster), "list")[0]
    assert "cloudgrpc certs init" in run_certs(*gateway_args(plaintext_cluster), "invite", "node3", exit_code=15)[1]


# Renewal


def renew(cluster: TlsCluster, credentials: Credentials, node_id: str = "") -> pb.RenewCertificateResponse:
    request = pb.RenewCertificateRequest(node_id=node_id or credentials.identity.name, csr=credentials.create_csr())
    with closing(tls_channel(cluster.cluster_port, credentials.tls, GATEWAY_IDENTITY)) as channel:
        metadata = ((rpc.SECRET_KEY, cluster_secret(cluster)),)
        return stubs.NodeServiceStub(channel).RenewCertificate(request, timeout=CALL_S, metadata=metadata)


def test_node_can_renew_own_certificate_until_revoked(machine: JoiningMachine) -> None:
    cluster = machine.cluster
    machine.join(cluster.invite("node5"), "node5")
    credentials = machine.credentials("node5")
    before = credentials.tls
    reply = renew(cluster, credentials)
    assert identity_from_pem(reply.certificate) == node_identity("node5")
    credentials.accept(reply.certificate, reply.authorities)
    assert credentials.tls.key != before.key
    with rejected("UNAUTHENTICATED", "identity_wrong"):
        renew(cluster, credentials, "node6")
    key = admin_key(cluster)
    response = cluster.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=key, node_id="node5"), timeout=CALL_S)
    assert credentials.serial in response.serials
    with rejected("UNAUTHENTICATED", "certificate_revoked"):
        renew(cluster, credentials)
    assert any("node5" in message for message in event_messages(cluster, "certificate.revoked"))
    with rejected("NOT_FOUND", "certificate_unknown"):
        cluster.admin.RevokeNode(pb.RevokeNodeRequest(admin_key=key, node_id="node5"), timeout=CALL_S)


@pytest.mark.release
def test_removed_node_exits_with_reason_and_id_is_reusable_with_new_code(machine: JoiningMachine) -> None:
    cluster, data = machine.cluster, machine.certs.parent
    machine.join(cluster.invite("node9"), "node9")
    node = cluster.start_node("node9", data=data)
    assert "revoked its certificates" in run_admin(cluster, "node", "remove", "node9", "--yes")
    for _ in range(2):  # first while it's running, then after a restart
        assert node.wait() == Exit.NOT_NOW
        assert "An admin removed node node9" in node.err.read_text()
        assert "certs invite" in node.err.read_text().splitlines()[-1]
        node.start()
    assert node.wait() == Exit.NOT_NOW

    run_admin(cluster, "node", "readmit", "node9", "--yes")
    node.start()
    assert node.wait() != Exit.OK
    assert "revoked" in node.err.read_text().splitlines()[-2]
    machine.join(cluster.invite("node9"), "node9")
    node.start()
    cluster.wait(lambda: "node9" in cluster.online(), what="the readmitted node9")
    run_admin(cluster, "node", "remove", "node9", "--yes")
    assert node.wait() == Exit.NOT_NOW

    (data / "node_storage_node9").rename(data / "away")
    machine.join(cluster.invite("node9"), "node9")
    node.start()
    cluster.wait(lambda: "node9" in cluster.online(), what="another node9")
    node.stop()


def run_admin(cluster: LocalCluster, *words: str) -> str:
    out = io.StringIO()
    with redirect_stdout(out):
        assert cli.run(["admin", *map(str, gateway_args(cluster)), *words]) == 0
    return out.getvalue()


def test_ca_rotation_works_while_gateway_and_nodes_run(machine: JoiningMachine) -> None:
    cluster = machine.cluster
    machine.join(cluster.invite("node8"), "node8")
    node = cluster.start_node("node8", data=machine.certs.parent)
    old = cluster.authority.trusted_cas[0].authority_id

    def listed() -> pb.ListCertificatesResponse:
        with closing(tls_channel(cluster.port, cluster.people)) as channel:
            request = pb.ListCertificatesRequest(admin_key=admin_key(cluster))
            return stubs.AdminServiceStub(channel).ListCertificates(request, timeout=CALL_S)

    new = cluster.authority.add_ca()
    cluster.wait(lambda: "node8" not in listed().nodes_behind, what="the node believing both")
    cluster.authority.use_ca(new)
    cluster.wait(lambda: get_issuer_id(listed(), "node8") == new, what="a certificate by the new one")
    cluster.authority.remove_ca(old)
    cluster.wait(
        lambda: machine.credentials("node8").bundle == cluster.authority.bundle, what="the old one being forgotten"
    )
    cluster.wait(lambda: is_gateway_trusted(cluster), what="a gateway's certificate by the new one")
    heard_at = cluster.heartbeats()["node8"]
    cluster.wait(lambda: cluster.heartbeats()["node8"] > heard_at, what="the node being heard as before")
    assert identity_from_pem(machine.credentials("node8").tls.certificate) == node_identity("node8")
    gone = "SELECT count(*) FROM event WHERE kind = 'node.offline' AND node_id = 'node8'"
    assert cluster.rows(gone) == [(0,)]
    node.stop()
    cluster.channel.close()
    cluster._channel = None  # this channel only trusted the old CA


def is_gateway_trusted(cluster: TlsCluster) -> bool:
    """Return whether a client that trusts the current CAs accepts the gateway's certificate."""
    with closing(tls_channel(cluster.port, cluster.people)) as channel, suppress(grpc.FutureTimeoutError):
        grpc.channel_ready_future(channel).result(1)
        return True
    return False


def get_issuer_id(response: pb.ListCertificatesResponse, node_id: str) -> str:
    return [cert.authority_id for cert in response.certificates if cert.node_id == node_id][-1]


# The `cloudgrpc certs` command


def test_certs_command_invites_lists_and_revokes(cluster: TlsCluster, machine: JoiningMachine) -> None:
    code, stderr = run_certs(*gateway_args(cluster), "invite", "node7", "--address", f"localhost:{cluster.port}")
    assert decode(code).host == "localhost"
    assert "cloudgrpc node node7 PORT CAPACITY_GB" in stderr
    assert "cloudgrpc setup node --join -" in stderr
    assert "install CloudGrpc on that machine first" in stderr
    assert "A join code for node7" in run_certs(*gateway_args(cluster), "list")[0]
    assert machine.join(replace_code_fields(code.strip(), host=HOST), "node7")
    listed = json.loads(run_certs(*gateway_args(cluster), "list", "--json")[0])
    (certificate,) = [entry for entry in listed["certificates"] if entry["node_id"] == "node7"]
    assert certificate["serial"] == machine.credentials("node7").serial
    assert certificate["is_good"]
    assert [entry["signs"] for entry in listed["authorities"]] == [True]
    assert "ask" in run_certs(*gateway_args(cluster), "revoke", "node7", exit_code=2)[1]
    assert "node7 can't connect" in run_certs(*gateway_args(cluster), "revoke", "node7", "--yes")[0]
    assert "revoked" in run_certs(*gateway_args(cluster), "list")[0]
    assert (
        "doesn't have a valid certificate"
        in run_certs(*gateway_args(cluster), "revoke", "node7", "--yes", exit_code=12)[1]
    )
    assert run_certs(*gateway_args(cluster), "ca", "show")[0].encode() == cluster.authority.bundle


def test_certs_invite_writes_code_to_private_file(cluster: TlsCluster, tmp_path: Path) -> None:
    file = tmp_path / "code"
    out, err = run_certs(*gateway_args(cluster), "invite", "node7", "--to", file)
    assert out == ""
    assert f"Saved the code to {file}" in err
    assert file.stat().st_mode & 0o777 == 0o600
    assert decode(file.read_text()).node_id == "node7"
    before = file.read_bytes()
    assert "already exists" in run_certs(*gateway_args(cluster), "invite", "node7", "--to", file, exit_code=13)[1]
    assert file.read_bytes() == before
    assert len(cluster.rows("SELECT 1 FROM invite WHERE node_id = 'node7' AND used_by = ''")) == 1


def test_certs_init_is_idempotent_and_backs_up_secrets(tmp_path: Path) -> None:
    def init(*words: object, exit_code: int = 0) -> str:
        return "".join(run_certs("--data-dir", tmp_path / "fresh", "init", *words, exit_code=exit_code))

    assert "--backup" in init(exit_code=2)
    assert not (tmp_path / "fresh").exists()
    assert "isn't a valid hostname" in init("--yes", "--name", "a b", exit_code=14)
    assert not (tmp_path / "fresh").exists()
    output = init("--backup", tmp_path / "saved.tar", "--name", "Drive.example.org")
    assert "If you lose this key, you'll lose all files" in output
    assert "drive.example.org" in output
    assert (tmp_path / "saved.tar").stat().st_mode & 0o077 == 0
    ca_certificate = (tmp_path / "fresh" / CERTS_FOLDER / "ca.crt").read_bytes()
    credentials = Credentials(tmp_path / "fresh" / CERTS_FOLDER, GATEWAY_IDENTITY)
    serial = credentials.serial
    assert "already exists" in init("--yes")
    assert credentials.serial == serial
    init("--yes", "--name", "192.0.2.5")
    assert credentials.serial != serial
    assert {"drive.example.org", "192.0.2.5", "localhost"} <= set(credentials.names)
    assert (tmp_path / "fresh" / CERTS_FOLDER / "ca.crt").read_bytes() == ca_certificate


def test_certs_init_fails_if_requested_backup_cannot_be_written(tmp_path: Path) -> None:
    (tmp_path / "metadata.sqlite3").touch()  # existing files may need a master key that has to be restored first
    output = run_certs("--data-dir", tmp_path, "init", "--backup", tmp_path / "kit", exit_code=15)
    assert "cloudgrpc secrets backup FILE" in "".join(output)
    assert [path.name for path in tmp_path.iterdir()] == ["metadata.sqlite3"]


@pytest.mark.parametrize("node_id", ["ca", "gateway"])
def test_join_with_reserved_node_id_does_not_overwrite_cluster_certificates(tmp_path: Path, node_id: str) -> None:
    config, folder = Config(data=Data(folder=str(tmp_path))), tmp_path / CERTS_FOLDER
    authority = CertificateAuthority.create(folder)
    certify(authority, Credentials(folder, GATEWAY_IDENTITY), [])
    before = {path.name: path.read_bytes() for path in folder.iterdir()}
    code = encode(JoinCode(node_id, "a cluster", HOST, 1, "", b"", "a secret", ("", 2)))
    with pytest.raises(UsageWrong, match="can't be used as a node ID"):
        asyncio.run(joining.join(config, node_id, code))
    assert joining.load_credentials(config, node_id) is None
    assert {path.name: path.read_bytes() for path in folder.iterdir()} == before


def test_replacing_ca_asks_first_and_names_nodes_it_would_lock_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def run_ca(*words: str, answer: str) -> str:
        monkeypatch.setattr(sys, "stdin", io.StringIO(f"{answer}\n"))
        for stream in (sys.stdin, sys.stderr):
            monkeypatch.setattr(stream, "isatty", lambda: True)
        cli.run(["certs", *map(str, gateway_args(cluster)), "ca", *words])
        return capsys.readouterr().out

    def signs_by_ca() -> dict[str, bool]:
        return {ca.authority_id: ca.signs for ca in CertificateAuthority(cluster.certs, 90).trusted_cas}

    with closing(TlsCluster(tmp_path, nodes=0, **UNHURRIED)) as cluster:
        cluster.start()
        for node_id in ("asleep", "stolen"):
            JoiningMachine(cluster, tmp_path / node_id).join(cluster.invite(node_id), node_id)
        run_certs(*gateway_args(cluster), "revoke", "stolen", "--yes")
        (old,) = signs_by_ca()
        run_certs(*gateway_args(cluster), "ca", "add")
        (new,) = signs_by_ca().keys() - {old}
        run_ca("use", new, answer="no")
        run_ca("remove", old, answer="yes")
        assert signs_by_ca() == {old: True, new: False}

        run_ca("use", new, answer="yes")
        assert "invited again: asleep." in run_ca("remove", old, answer="no")
        assert signs_by_ca() == {old: False, new: True}

        # Nothing is deleted or revoked without the gateway, but switching back stays possible.
        cluster.stop_gateway()
        _, error = run_certs(*gateway_args(cluster), "ca", "remove", old, "--yes", exit_code=Exit.NOT_NOW)
        assert "Couldn't check" in error
        run_certs(*gateway_args(cluster), "revoke", "asleep", "--yes", exit_code=GatewayUnreachable.exit_code)
        for authority_id in (old, new):
            assert "Couldn't check" in run_certs(*gateway_args(cluster), "ca", "use", authority_id, "--yes")[1]
        cluster.start_gateway()
        assert "invited again: asleep." in run_certs(*gateway_args(cluster), "ca", "remove", old, "--yes")[1]
        assert signs_by_ca() == {new: True}
