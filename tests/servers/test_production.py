"""Test the files in scripts/deploy, and run `doctor --production` on a cluster behind the proxy that they configure."""

from __future__ import annotations

import json
import os
import socket
import subprocess
from contextlib import closing
from pathlib import Path
from string import Template

import pytest
import requests

from cloudgrpc import Drive, cli
from cloudgrpc.host.doctor.checks_recovery import check_spare_space, check_standbys
from cloudgrpc.host.doctor.checks_status import assess_warnings
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.docs.manual import ROOT
from support.processes.installed_programs import installed
from support.processes.program import HOST, _is_listening, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.smtp import SelfSignedCertificate

pytestmark = pytest.mark.slow

DEPLOY = ROOT / "scripts" / "deploy"


@pytest.fixture(scope="module")
def site(real_disk):
    """A TLS cluster behind nginx. `url` is its public URL, and `roots` has the certificates that clients trust."""
    folder, port, web, http = real_disk, free_port(), free_port(), free_port()
    nginx = [installed("nginx"), "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    settings = {"web_port": web, "http_port": http, "gateway_behind_proxy": True, "campay_webhook_key": "k" * 32}
    cluster = TlsCluster(folder, nodes=2, web_public_url=f"https://{HOST}:{port}", **settings, **IDLE)
    cluster.settings["node_direct"] = False  # all data must go through the proxy
    proxy_cert = SelfSignedCertificate.make(folder)
    cluster.url, cluster.roots = cluster.settings["web_public_url"], str(folder / "roots.pem")
    Path(cluster.roots).write_bytes(proxy_cert.file.read_bytes() + cluster.ca.read_bytes())
    server = (
        Template((DEPLOY / "nginx.conf.template").read_text())
        .safe_substitute(DRIVE_PORT=f"{HOST}:{port}", DRIVE_GATEWAY=HOST, DRIVE_GRPC="grpcs")
        .replace(":50051;", f":{cluster.port};")
        .replace(":8080;", f":{web};")
        .replace(":9090;", f":{http};")
        .replace("/etc/cloudgrpc/tls/fullchain.pem", str(proxy_cert.file))
        .replace("/etc/cloudgrpc/tls/privkey.pem", str(proxy_cert.key))
    )
    folders = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    nginx_config = (
        f"daemon off; master_process off; pid pid; events {{}} http {{ access_log access; {folders}\n{server} }}"
    )
    (folder / "nginx.conf").write_text(nginx_config)
    subprocess.run([*nginx, "-t"], check=True)
    with closing(cluster), subprocess.Popen(nginx) as proxy:
        try:
            cluster.start().wait(lambda: _is_listening(port))
            alice = cluster.enroll("alice@example.org")
            alice.upload("first", b"needs the master key")
            cluster.key = alice.add_key().key
            yield cluster
        finally:
            proxy.kill()


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Return a function that runs a command and returns its exit code and output.

    The command runs against `site` if one is given, or in an empty folder otherwise.
    """
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))

    def command(line, site=None, **settings):
        defaults = {"gateway_port": free_port(), "web_port": 0}
        if site:
            defaults = site.settings | {"gateway_port": site.port, "data_folder": site.data, "tls_ca_file": site.roots}
        with monkeypatch.context() as environment:
            for name, value in (defaults | {"logging_level": "info"} | settings).items():
                environment.setenv(name if name.isupper() else f"CLOUDGRPC_{name.upper()}", str(value))
            return cli.run(line.split()), capsys.readouterr().out

    return command


@pytest.fixture
def problems(run):
    def ask(site=None, flags="--production", status="wrong", **settings):
        checks = json.loads(run(f"doctor --json {flags}", site, **settings)[1])["checks"]
        return {check["check"]: check["words"] for check in checks if check["standing"] == status}

    return ask


def test_proxy_forwards_webdav_and_grpc_without_logging_secrets(site, run, tmp_path):
    def call(verb, path, **options):
        return requests.request(verb, site.url + path, auth=("", site.key), verify=site.roots, timeout=60, **options)

    assert call("GET", "/s/hush").status_code == 404
    for secret_address in ("/unsubscribe?token=hush", "/remote.php/direct/hush"):
        assert call("GET", secret_address).status_code < 500
    for query in ("X-Amz-Signature=hush", "AWSAccessKeyId=a&Signature=hush"):
        assert "AuthorizationQueryParametersError" in call("GET", f"/data/a?{query}").text
    assert call("GET", "/webhooks/campay?signature=hush").status_code == 403
    for s3_path in ("/webhooks/campay", "/grpc.logs/a"):
        response = requests.get(site.url + s3_path, headers={"Authorization": "AWS"}, verify=site.roots, timeout=60)
        assert "<Error>" in response.text
    assert "cloudgrpc_can_write" not in call("GET", "/metrics").text
    data = os.urandom(5 << 20)
    assert call("PUT", "/dav/a", data=data).status_code == 201
    assert call("MOVE", "/dav/a", headers={"Destination": f"{site.url}/dav/b%20c"}).status_code == 201
    with Drive(site.url.removeprefix("https://"), key=site.key, ca_file=site.roots) as drive:
        drive.download("/b c", tmp_path / "got")
        drive.upload(tmp_path / "got", "/again")
    assert call("GET", "/dav/again").content == data
    assert call("POST", "/index.php/login/v2").json()["login"].startswith(f"{site.url}/connect/")
    assert call("MOVE", "/remote.php/webdav/again", headers={"Destination": f"{site.url}/remote.php/webdav/c"}).ok
    assert call("SEARCH", "/remote.php/dav", data='<searchrequest xmlns="DAV:"><basicsearch/></searchrequest>').ok
    logged = (site.folder / "access").read_text()
    assert "/dav/a" in logged
    assert "hush" not in logged


def test_completed_steps_are_removed_from_production_checklist(site, run, problems):
    assert {*problems(site)} == {"mail", "spare space", "keys", "backup", "restore"}
    for step in ("secrets backup saved", "admin backup backup", "doctor --try-restore backup"):
        assert run(step, site)[0] == 0
    assert {*problems(site)} == {"mail", "spare space"}
    assert not [*site.data.glob("restore-trial-*")]

    os.utime(site.data / "restore-tried", (0, 0))
    site.change("UPDATE event SET at = at - 27 * 3600 * 1000000 WHERE kind = 'backup.made'")
    Path("cut").write_bytes(Path("backup").read_bytes()[:-9])
    assert {*problems(site, "--try-restore cut")} == {*problems(site, "--try-restore none")} == {"restore"}
    assert "Master key" in problems(site, "--try-restore backup", encryption_master_key="A" * 43 + "=")["restore"]
    assert {*problems(site)} == {"mail", "spare space", "backup", "restore"}


def test_doctor_checks_public_url_from_outside(site, problems):
    assert "untrusted certificate" in problems(site, tls_ca_file="")["tls"]
    assert "rate limit" in problems(site, gateway_behind_proxy=False)["tls"]
    with SandboxServer() as sandbox:
        campay = sandbox.variables()
        assert "verifies signatures" in problems(site, status="ok", **campay)["webhook"]
        findings = problems(site, f"--production --webhook {site.url}/", **campay)
    assert "returned 200" in findings["webhook"]
    assert "sandbox mode" in findings["payments"]


def test_doctor_detects_web_port_used_by_another_program(site, problems):
    with socket.create_server((HOST, 0)) as other:
        for cluster in (None, site):
            findings = problems(cluster, "", web_port=other.getsockname()[1])
            assert "is in use" in findings.get("ports", ""), findings


def test_production_checklist_ends_with_remaining_steps_and_creates_no_files(run, postgres_database, tmp_path):
    code, out = run("doctor --production", **postgres_database.environment)
    remaining = [tuple(line.split()[:2]) for line in out.partition("Still to do:\n")[2].splitlines()]
    assert code == 1
    assert {("must", "tls"), ("must", "monitoring"), ("must", "cluster"), ("should", "replica")} <= {*remaining}
    assert remaining == sorted(remaining, key=lambda line: line[0])
    assert "Please report" not in out
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize(
    ("sizes", "last", "status"),
    [
        ([10, 10, 10], {}, "ok"),
        ([7, 7, 7, 7], {}, "ok"),
        ([6, 6, 6, 99], {}, "wrong"),
        ([99, 99, 9], {}, "wrong"),
        *(([99, 99, 99], {state: "x"}, "wrong") for state in ("offline_since", "draining_since", "reason")),
    ],
)
def test_spare_space_check_requires_all_copies_to_fit_without_largest_node(sizes, last, status):
    nodes = [pb.NodeInfo(node_id=f"node{number}", storage_capacity=size) for number, size in enumerate(sizes)]
    nodes[-1].MergeFrom(pb.NodeInfo(**last))
    assert check_spare_space(nodes, 2, 10).status == status


def test_spare_space_check_excludes_all_disks_of_largest_machine():
    nodes = [pb.NodeInfo(node_id=name, failure_zone=name[0], storage_capacity=99) for name in ("a1", "a2", "b1", "c1")]
    assert [check_spare_space(subset, 2, 10).status for subset in (nodes, nodes[:3])] == ["ok", "wrong"]


def make_home_nodes(**sizes):
    """Return nodes with the given capacities. Nodes whose names start with the same letter share a machine."""
    return [pb.NodeInfo(node_id=name, failure_zone=name[0], storage_capacity=size) for name, size in sizes.items()]


@pytest.mark.parametrize(
    ("sizes", "status", "words"),
    [
        ({"a1": 99}, "note", "one copy"),
        ({"a1": 99, "a2": 99}, "note", "no spare node"),
        ({"a1": 99, "a2": 99, "box": 10}, "ok", "if you lost a1 and a2, each remaining node"),
        ({"a1": 99, "a2": 99, "box": 9}, "wrong", "would need another"),
        ({"a1": 9, "a2": 9, "a3": 9}, "wrong", "would need another"),
    ],
)
def test_accepted_copies_requires_enough_space_but_no_spare_node(sizes, status, words):
    finding = check_spare_space(make_home_nodes(**sizes), min(2, len(sizes)), 10, accepts_fewer=True)
    assert (finding.status, bool(finding.to_do)) == (status, status == "wrong")
    assert words in finding.words


@pytest.mark.parametrize(
    ("kind", "state", "statuses"),
    [
        ("offline", {}, ["wrong"]),
        ("offline", {"draining_since": "x"}, ["note"]),
        ("refusing", {"problem": pb.Coded(code="write_failed")}, ["wrong"]),
        ("refusing", {"problem": pb.Coded(code="late_heartbeat")}, ["note"]),
    ],
)
def test_failed_node_is_a_problem_only_with_accepted_copies(kind, state, statuses):
    warnings = [pb.Concern(kind=kind, node_id="box")]
    nodes = [pb.NodeInfo(node_id="box", **state)]
    assert [finding.status for finding in assess_warnings(warnings, nodes, accepts_fewer=True)] == statuses
    assert [finding.status for finding in assess_warnings(warnings, nodes, accepts_fewer=False)] == ["note"]


def test_standby_check_passes_only_with_connected_synchronous_standby():
    states = [(1, True), (1, False), (0, True), (0, False)]
    assert [check_standbys(*state).status for state in states] == ["ok", "wrong", "wrong", "note"]


def test_systemd_accepts_the_units(tmp_path):
    for unit in (DEPLOY / "systemd").iterdir():
        (tmp_path / unit.name).write_text(unit.read_text().replace("/opt/cloudgrpc/bin/cloudgrpc", "/bin/true"))
    result = subprocess.run(
        [installed("systemd-analyze"), "verify", *tmp_path.iterdir()], capture_output=True, check=True
    )
    assert b"cloudgrpc" not in result.stderr


def test_container_secrets_are_generated_once_and_accepted_by_its_settings(run):
    Path("config.toml").write_text((DEPLOY / "gateway.toml").read_text().replace("/run/keys", "secrets"))
    secrets_by_run = []
    for _ in range(2):
        subprocess.run([DEPLOY / "make-secrets.sh"], check=True)
        secrets_by_run.append({path.read_text() for path in Path("secrets").iterdir()})
    assert secrets_by_run[0] == secrets_by_run[1]
    assert len(secrets_by_run[0]) == 5
    assert run("secrets list")[0] == 0


def test_proxy_returns_503_with_retry_after_while_gateway_is_down(site):
    site.stop_gateway()
    try:
        for path in ("/dav/photo", "/s/hush"):
            response = requests.put(site.url + path, data=b"photo", verify=site.roots, timeout=60)
            assert (response.status_code, response.headers["Retry-After"]) == (503, "10")
        android = {"User-Agent": "Mozilla/5.0 (Android) Nextcloud-android/3.33.0"}
        for path, headers, status in (("Camera/", android, 200), ("photo", android, 503), ("Camera/", {}, 503)):
            address = f"{site.url}/remote.php/webdav/{path}"
            assert requests.head(address, headers=headers, verify=site.roots, timeout=60).status_code == status
    finally:
        site.start_gateway()
    assert "hush" not in (site.folder / "access").read_text()
