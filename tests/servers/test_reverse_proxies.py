"""Test the manual's snippets for Caddy, nginx and Traefik, and what clients and `doctor` say about other setups."""

from __future__ import annotations

import json
import os
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
import requests

from cloudgrpc import Drive, config
from cloudgrpc.errors import GrpcNotForwarded
from cloudgrpc.host.doctor import checks_proxy
from support.clients.file_transfers import new_user
from support.clients.s3_client import S3Client, sign
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import HOST, free_port
from support.servers.reverse_proxies import (
    MINIMAL_SITES,
    PROXY_MANAGER_SITE,
    PROXY_NAMES,
    get_snippets,
    proxy_settings,
    run_proxy,
)

pytestmark = pytest.mark.slow

ANDROID = {"User-Agent": "Mozilla/5.0 (Android) Nextcloud-android/3.30.0"}
# What Nginx Proxy Manager's "Cache Assets" switch adds to a site.
CACHING_SITE = "proxy_cache_path cache keys_zone=public:1m;\n" + get_snippets("nginx")[0].replace(
    "location / {",
    r"""location ~* \.(css|js|jpe?g|gif|png|webp|svg|ico)$ {
        proxy_buffering on;
        proxy_cache public;
        proxy_cache_key $host$request_uri;
        proxy_ignore_headers Set-Cookie Cache-Control Expires X-Accel-Expires;
        proxy_cache_valid any 30m;
        proxy_hide_header Cache-Control;
        proxy_hide_header Vary;
        proxy_pass http://127.0.0.1:8080;
    }
    location / {""",
)


@pytest.fixture(scope="module")
def plain_cluster(make_shared_cluster):
    return make_shared_cluster(nodes=2, capacity_gb=10, node_direct=False, **proxy_settings(), **IDLE)


@pytest.fixture(scope="module")
def tls_cluster(tmp_path_factory):
    """A cluster whose web port uses TLS, because it has certificates and a non-local address."""
    # This spelling of the loopback address isn't recognised as local, so no port has to be opened to the network.
    settings = {"web_host": "127.1", "node_direct": False, **proxy_settings(), **IDLE}
    with closing(TlsCluster(tmp_path_factory.mktemp("tls"), nodes=2, **settings)) as cluster:
        yield cluster.start()


def run_doctor(cluster, proxy, **settings):
    """Return the status and advice of each finding about the proxy."""
    # The command's time limit is too short for a busy machine.
    environment = cluster.environment(tls_ca_file=proxy.ca if proxy else "", **settings)
    findings = checks_proxy.run_checks(config.load(None, environment, None, cluster.folder))
    return [(finding.status, finding.to_do) for finding in findings]


def send_request(proxy, key, verb, path, **options):
    return requests.request(verb, proxy.url + path, auth=("", key), verify=proxy.ca, timeout=60, **options)


def check_restart(cluster, call):
    """Check that the Android app would retry a photo that it sent while the gateway was down."""
    cluster.stop_gateway()
    try:
        assert call("GET", "/").status_code == 503
        assert call("PUT", "/remote.php/webdav/a.jpg", data=b"photo", headers=ANDROID).status_code == 503
        assert call("HEAD", "/remote.php/webdav/a.jpg", headers=ANDROID).status_code == 503
        assert call("HEAD", "/remote.php/webdav/Camera/", headers=ANDROID).status_code == 200
        assert call("HEAD", "/remote.php/webdav/Camera/").status_code == 503
    finally:
        cluster.start_gateway()
    cluster.wait(lambda: call("PUT", "/remote.php/webdav/a.jpg", data=b"photo", headers=ANDROID).ok)


def test_nginx_proxy_manager_block_returns_503_during_restart_and_logs_no_requests(plain_cluster):
    site = PROXY_MANAGER_SITE.replace("CUSTOM_BLOCK", get_snippets("nginx")[1])
    data = os.urandom(5 << 20)
    with run_proxy("nginx", plain_cluster, site) as proxy:
        call = partial(send_request, proxy, new_user(plain_cluster).add_key().key)
        assert call("PUT", "/dav/a", data=data).status_code == 201
        assert call("MOVE", "/dav/a", headers={"Destination": f"{proxy.url}/dav/50%25%3B%23"}).status_code == 201
        assert call("GET", "/dav/50%25%3B%23").content == data
        assert call("HEAD", "/remote.php/webdav/Camera/", headers=ANDROID).status_code == 404
        assert run_doctor(plain_cluster, proxy) == [("ok", "")]
        check_restart(plain_cluster, call)
    assert [log.read_text() for log in plain_cluster.folder.glob("nginx*/proxy-host_access.log")] == [""]


@pytest.mark.parametrize("name", PROXY_NAMES)
@pytest.mark.parametrize("kind", ["tls_cluster", "plain_cluster"])
def test_snippet_forwards_webdav_and_grpc_and_returns_503_during_restart(request, kind, name, tmp_path):
    cluster = request.getfixturevalue(kind)
    key = new_user(cluster).add_key().key
    data = os.urandom(5 << 20)
    with run_proxy(name, cluster) as proxy:
        call = partial(send_request, proxy, key)
        assert call("PUT", "/dav/a", data=data).status_code == 201
        assert call("MOVE", "/dav/a", headers={"Destination": f"{proxy.url}/dav/50%25%3B%23"}).status_code == 201
        assert call("GET", "/dav/50%25%3B%23").content == data
        with Drive(proxy.address, key=key, ca_file=proxy.ca) as drive:
            drive.download("/50%;#", tmp_path / "got")
            drive.upload(tmp_path / "got", "/again")
        assert call("GET", "/dav/again").content == data
        assert call("HEAD", "/remote.php/webdav/Camera/", headers=ANDROID).status_code == 404
        assert run_doctor(cluster, proxy) == [("ok", "")]
        check_restart(cluster, call)


@pytest.mark.parametrize("name", PROXY_NAMES)
def test_snippet_discards_address_forged_by_client_on_trusted_network(plain_cluster, name):
    user = new_user(plain_cluster)
    auth, forged = ("", user.add_key().key), {"X-Forwarded-For": "203.0.113.9"}
    with run_proxy(name, plain_cluster) as proxy:
        requests.get(f"{proxy.url}/dav/a", auth=auth, headers=forged, verify=proxy.ca, timeout=60)
    query = f"SELECT peer FROM access_key WHERE account_id = '{user.user_id}' AND peer != ''"
    plain_cluster.wait(lambda: plain_cluster.rows(query))
    assert plain_cluster.rows(query) == [(HOST,)]


@pytest.mark.parametrize("name", [*PROXY_NAMES, "proxy manager"])
def test_snippet_forwards_s3_metadata_of_any_name_and_size(plain_cluster, name):
    s3 = S3Client(new_user(plain_cluster), "data")
    s3.create_bucket()
    metadata = {"a_b": "1", "a.b": "2", **{f"n{number}": "x" * 20 for number in range(80)}}
    site = PROXY_MANAGER_SITE.replace("CUSTOM_BLOCK", get_snippets("nginx")[1]) if name == "proxy manager" else ""
    with run_proxy("nginx" if site else name, plain_cluster, site) as proxy:
        url = f"{proxy.url}/data/a"
        host = {"Host": HOST}  # as on port 443
        sent = {f"x-amz-meta-{key}": value for key, value in metadata.items()}
        assert requests.put(url, headers=sign(s3.credentials, "PUT", url, host | sent), verify=proxy.ca).ok
        received = requests.get(url, headers=sign(s3.credentials, "GET", url, host), verify=proxy.ca).headers
    assert {key: received.get(key) for key in sent} == sent


def test_nginx_snippet_does_not_log_presigned_url_even_during_restart(plain_cluster):
    s3 = S3Client(new_user(plain_cluster), "data")
    s3.create_bucket()
    s3.put("a", b"public")
    site = get_snippets("nginx")[0].replace("server {", "server { access_log access;")
    with run_proxy("nginx", plain_cluster, site) as proxy:
        urls = [s3.presign("a", version=version, origin=proxy.url) for version in ("s3", "s3v4")]
        assert [requests.get(url, verify=proxy.ca).content for url in urls] == [b"public", b"public"]
        plain_cluster.kill_gateway()
        try:
            assert [requests.get(url, verify=proxy.ca).status_code for url in urls] == [503, 503]
        finally:
            plain_cluster.start_gateway()
        plain_cluster.wait(lambda: requests.get(urls[0], verify=proxy.ca).ok)
    access_log = Path(proxy.ca).with_name("access")
    assert access_log.read_text()
    for log in (access_log, access_log.with_name("log"), *plain_cluster.logs.glob("gateway*")):
        assert "Signature" not in log.read_text()


def test_caddy_snippet_does_not_log_link_whose_download_is_cancelled(plain_cluster):
    user = new_user(plain_cluster)
    folder = user.mkdir("trip")
    user.upload("film.mp4", os.urandom(40 << 20), folder=folder)
    url = user.link(folder).url
    with run_proxy("caddy", plain_cluster) as proxy:
        log = Path(proxy.ca).with_name("log")
        with requests.get(f"{url}/film.mp4?download=1", verify=proxy.ca, stream=True, timeout=60) as download:
            download.raw.read(1000)
        plain_cluster.wait(lambda: "incomplete response" in log.read_text())
    assert url.rpartition("/")[2] not in log.read_text()


def test_web_port_still_serves_tls_next_to_plain_http(tls_cluster):
    address = f"{HOST}:{tls_cluster.settings['web_port']}"
    assert requests.get(f"https://{address}/", verify=str(tls_cluster.ca)).ok
    assert requests.get(f"http://{address}/").ok


@pytest.mark.parametrize("name", PROXY_NAMES)
def test_client_explains_proxy_that_does_not_forward_grpc(plain_cluster, name):
    key = new_user(plain_cluster).add_key().key
    with run_proxy(name, plain_cluster, MINIMAL_SITES[name]) as proxy:
        with pytest.raises(GrpcNotForwarded), Drive(proxy.address, key=key, ca_file=proxy.ca) as drive:
            drive.mkdir("/a")
        shell = plain_cluster.run("shell", "--gateway", proxy.address, "--ca", proxy.ca, "ls")
        assert GrpcNotForwarded.hint in " ".join(shell.stderr.split())


def test_cache_that_ignores_cache_control_leaks_nothing_and_is_reported(plain_cluster):
    alice, bob = new_user(plain_cluster), new_user(plain_cluster)
    folder = alice.mkdir("trip")
    file_id = alice.upload("private.jpg", b"alice").file_id
    alice.upload("shared.jpg", b"shared", folder=folder)
    bob.upload("private.jpg", b"bob")
    alice_key, bob_key, link = alice.add_key().key, bob.add_key().key, alice.link(folder)
    with run_proxy("nginx", plain_cluster, CACHING_SITE) as proxy:

        def get(url, **options):
            return requests.get(url, verify=proxy.ca, timeout=60, **options)

        by_path, by_id = f"{proxy.url}/dav/private.jpg", f"{proxy.url}/files/{file_id}/private.jpg"
        assert get(by_path, auth=("", alice_key)).content == b"alice"
        assert get(by_path).status_code == 401
        assert get(by_path, auth=("", bob_key)).content == b"bob"
        assert get(by_id, cookies={"__Host-cloudgrpc": alice.token}).content == b"alice"
        assert get(by_id).status_code == 401
        assert get(by_id, cookies={"__Host-cloudgrpc": bob.token}).status_code == 404

        alice.upload("private.jpg", b"edited")
        assert get(by_path, auth=("", alice_key)).content == b"edited"
        assert get(f"{link.url}/shared.jpg").ok
        alice.end_link(link.link_id)
        assert not get(f"{link.url}/shared.jpg").ok

        ((status, advice),) = run_doctor(plain_cluster, proxy)
        assert (status, "Cache Assets" in advice) == ("wrong", True)


def test_doctor_reports_size_limit_and_missing_forwarded_address(plain_cluster):
    with run_proxy("nginx", plain_cluster, MINIMAL_SITES["nginx"]) as proxy:
        (_, first), (_, second) = run_doctor(plain_cluster, proxy)
    assert "X-Forwarded-For" in first
    assert "client_max_body_size" in second


def test_unlisted_proxy_is_not_trusted_and_is_reported(make_cluster):
    cluster = make_cluster(nodes=0, **proxy_settings() | {"gateway_trusted_proxies": '["127.0.0.2"]'})
    with run_proxy("nginx", cluster) as proxy:
        ((status, advice),) = run_doctor(cluster, proxy)
    assert (status, "trusted_proxies" in advice) == ("wrong", True)


def test_doctor_warns_if_exposed_port_trusts_any_sender(make_cluster):
    cluster = make_cluster(nodes=0, start=False, gateway_behind_proxy=True, web_port=free_port())
    assert run_doctor(cluster, None) == []
    ((status, advice),) = run_doctor(cluster, None, web_host="127.1")
    assert (status, "trusted_proxies" in advice) == ("note", True)
    report = json.loads(cluster.run("doctor", "--json", web_host="127.1").stdout)
    assert "proxy" in {check["check"] for check in report["checks"]}
    assert run_doctor(cluster, None, web_host="127.1", gateway_trusted_proxies='["127.0.0.1"]') == []
