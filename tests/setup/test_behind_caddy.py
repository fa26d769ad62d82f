"""Restart real gateways behind Caddy, using the site configuration that `setup` generates."""

from __future__ import annotations

import itertools
import json
import re
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import grpc
import pytest
import requests
from requests.adapters import HTTPAdapter

from cloudgrpc.gateway.actions.events.event_feed import MAX_FOLLOWERS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from cloudgrpc.pb import cloud_storage_pb2_grpc as stubs
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import rejected
from support.clusters.settings import IDLE
from support.clusters.tls_cluster import TlsCluster
from support.processes.program import ClusterProcess, free_port, free_ports
from support.servers import caddy

pytestmark = pytest.mark.slow

CALL_S = 90
PHONES = 12  # enough IP addresses for each gateway to get some


class SourceAddressAdapter(HTTPAdapter):
    def __init__(self, address):
        self._address = address
        super().__init__()

    def init_poolmanager(self, *arguments, **options):
        super().init_poolmanager(*arguments, source_address=(self._address, 0), **options)


def make_phone_session(proxy, auth, number=1):
    session = requests.Session()
    session.trust_env, session.verify, session.auth = False, proxy.ca, auth
    session.mount("https://", SourceAddressAdapter(f"127.0.1.{number}"))
    return session


def get_internal(cluster, number, path):
    """Return the response from a gateway's [http] port, or None if it isn't listening."""
    with requests.Session() as session:
        session.trust_env = False
        try:
            return session.get(f"http://127.0.0.{number}:{cluster.settings['http_port']}{path}", timeout=CALL_S)
        except requests.ConnectionError:
            return None


def has_received_data(cluster, number):
    return re.search(r'transferred_bytes_total\{direction="in"\} [1-9]', get_internal(cluster, number, "/metrics").text)


def start_second_gateway(cluster):
    second = ClusterProcess("second", cluster.gateway.words, cluster.environment(gateway_number=2), cluster.logs)
    cluster.programs["second"] = second
    second.start()
    cluster.wait(lambda: get_internal(cluster, 2, "/healthz"), CALL_S)
    return second


def make_two_gateway_cluster(folder, database):
    settings = {**IDLE, **caddy.proxied(), "upkeep_round_s": 1, "cluster_heartbeat_s": 1}
    cluster = TlsCluster(folder, nodes=0, database=database, gateway_processes=2, **settings)
    cluster.port = free_ports(3)
    return cluster


def add_home_node(cluster):
    """Add a node that the gateways can only reach through its tunnels."""
    cluster.start_node("home", node_address=f"127.0.0.1:{free_port()}")


def test_rolling_restart_of_two_gateways_causes_no_failed_requests(tmp_path, postgres_database):
    with closing(make_two_gateway_cluster(tmp_path, postgres_database)) as cluster, caddy.in_front_of(cluster) as proxy:
        add_home_node(cluster.start())
        gateways = [cluster.gateway, start_second_gateway(cluster)]
        cluster.wait(lambda: get_internal(cluster, 2, "/in-service"), CALL_S)
        user = cluster.enroll("alice@example.org")
        auth, done, saved = (user.email, user.add_key().key), threading.Event(), []

        def slowly():
            for piece in (b"begun, ", b"and ended"):
                yield piece
                done.wait(2.5)  # so that a request is in progress whenever a gateway stops

        def save_and_read(number):
            with make_phone_session(proxy, auth, number) as session:
                for turn in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                    url = f"{proxy.url}/dav/{number}-{turn}"
                    assert session.put(url, data=slowly(), timeout=CALL_S).status_code == 201
                    assert session.get(url, timeout=CALL_S).content == b"begun, and ended"
                    saved.append(number)

        def each_phone_saves():
            saved.clear()
            cluster.wait(lambda: len(set(saved)) == PHONES or any(future.done() for future in phones), CALL_S)

        with ThreadPoolExecutor(PHONES) as threads:
            phones = [threads.submit(save_and_read, number) for number in range(1, PHONES + 1)]
            try:
                each_phone_saves()
                cluster.wait(lambda: has_received_data(cluster, 1) and has_received_data(cluster, 2), CALL_S)
                for number, gateway in enumerate(gateways, 1):
                    assert gateway.stop(CALL_S) == 0
                    gateway.start()
                    cluster.wait(lambda number=number: get_internal(cluster, number, "/in-service"), CALL_S)
                each_phone_saves()
            finally:
                done.set()
            for future in phones:
                future.result()
        args = ["shell", "--gateway", proxy.url.removeprefix("https://"), "--ca", proxy.ca, "ls"]
        with pytest.MonkeyPatch.context() as environment:
            environment.setitem(cluster.settings, "key", auth[1])
            assert "1-0" in cluster.run(*args).stdout


def test_extra_gateway_that_cannot_reach_node_gets_no_requests_and_doctor_reports_it(tmp_path, postgres_database):
    with closing(make_two_gateway_cluster(tmp_path, postgres_database)) as cluster:
        add_home_node(cluster.start())
        cluster.wait(lambda: get_internal(cluster, 1, "/in-service"), CALL_S)
        cluster.pause("home")  # it can't open a tunnel, as if the port were closed
        start_second_gateway(cluster)
        assert get_internal(cluster, 2, "/in-service").status_code == 503
        checks = json.loads(cluster.run("doctor", "--json", "--data-dir", str(cluster.data)).stdout)["checks"]
        (fault,) = (str(check) for check in checks if check["check"] == "gateway" and check["standing"] == "wrong")
        assert "gateway 2" in fault
        assert str(cluster.port + 2) in fault
        cluster.resume("home")
        cluster.wait(lambda: get_internal(cluster, 2, "/in-service"), CALL_S)


def test_caddy_holds_upload_during_gateway_restart_and_returns_503_on_timeout(make_cluster):
    cluster = make_cluster(nodes=1, **IDLE, **caddy.proxied())
    user = cluster.enroll("alice@example.org")
    auth = user.email, user.add_key().key
    with (
        caddy.in_front_of(cluster) as proxy,
        make_phone_session(proxy, auth) as session,
        ThreadPoolExecutor(1) as thread,
    ):
        cluster.stop_gateway()
        rejected = session.put(f"{proxy.url}/dav/photo", data=b"photo", timeout=CALL_S)
        assert (rejected.status_code, rejected.headers["Retry-After"]) == (503, "10")
        assert rejected.elapsed.total_seconds() > 5

        def save():
            """Upload the photo, retrying after a 503 in case the gateway is slow to start.

            Caddy must have held the request for more than 5 s before it returned the 503.
            """
            while (response := session.put(f"{proxy.url}/dav/photo", data=b"photo", timeout=CALL_S)).status_code == 503:
                assert response.elapsed.total_seconds() > 5
            return response

        held = thread.submit(save)
        cluster.start_gateway()
        assert held.result().status_code == 201
        assert session.get(f"{proxy.url}/dav/photo", timeout=CALL_S).content == b"photo"


@pytest.fixture(scope="module")
def proxied_cluster(tmp_path_factory):
    cluster = TlsCluster(tmp_path_factory.mktemp("served"), nodes=1, **IDLE, **caddy.proxied())
    with closing(cluster), caddy.in_front_of(cluster.start()) as proxy:
        yield cluster, proxy


def open_tls_connection(proxy):
    url = urlsplit(proxy.url)
    connection = socket.create_connection((url.hostname, url.port), CALL_S)
    return ssl.create_default_context(cafile=proxy.ca).wrap_socket(connection, server_hostname=url.hostname)


@contextmanager
def admin_via_proxy(proxy):
    trust = grpc.ssl_channel_credentials(Path(proxy.ca).read_bytes())
    with grpc.secure_channel(urlsplit(proxy.url).netloc, trust, [("grpc.enable_http_proxy", 0)]) as channel:
        yield stubs.AdminServiceStub(channel)


def test_disconnected_event_streams_free_their_slots(proxied_cluster):
    cluster, proxy = proxied_cluster
    past = cluster.admin.StreamSystemEvents(pb.StreamEventsRequest(admin_key=admin_key(cluster), after_id=0))
    first = next(past)  # follow a one-off event type: sending another event would detect the disconnects
    past.cancel()
    request = pb.StreamEventsRequest(admin_key=admin_key(cluster), after_id=0, types=[first.event_type])
    with admin_via_proxy(proxy) as admin:
        for _ in range(2 * MAX_FOLLOWERS):
            events = admin.StreamSystemEvents(request, timeout=CALL_S)
            assert next(events).event_id == first.event_id
            events.cancel()


@pytest.mark.sample
def test_interrupted_download_does_not_leak_secret_url_into_caddy_log(proxied_cluster):
    cluster, proxy = proxied_cluster
    user = cluster.enroll("sharer@example.org")
    url = user.link(user.upload("film", bytes(40 << 20)).file_id).url
    with (
        make_phone_session(proxy, None) as session,
        session.get(f"{url}?download=1", stream=True, timeout=CALL_S) as download,
    ):
        assert download.headers["Content-Length"] == str(40 << 20)
        assert "h3" not in download.headers.get("Alt-Svc", "")
    log = cluster.logs / "caddy.err"
    cluster.wait(lambda: "incomplete response" in log.read_text(), what="Caddy's line about it")
    assert url.rpartition("/")[2] not in log.read_text()


def test_response_is_not_compressed_and_decompressed_for_client_without_gzip(proxied_cluster):
    cluster, proxy = proxied_cluster
    host = urlsplit(proxy.url).netloc
    with open_tls_connection(proxy) as connection, connection.makefile("rb") as reader:
        connection.sendall(f"GET /static/worker.js HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
        head, _, body = reader.read().partition(b"\r\n\r\n")
    # Caddy wouldn't know the length of a response that it had decompressed.
    assert b"Content-Length: %d" % len(body) in head.split(b"\r\n")
    assert body == (cluster.checkout / "cloudgrpc/web/static/worker.js").read_bytes()


def test_caddy_closes_connection_with_incomplete_headers(proxied_cluster):
    with open_tls_connection(proxied_cluster[1]) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: ")
        while connection.recv(1000):
            pass


def test_rejected_grpc_call_keeps_its_status_behind_caddy(proxied_cluster):
    with admin_via_proxy(proxied_cluster[1]) as admin:
        with rejected("UNAUTHENTICATED"):
            next(admin.StreamSystemEvents(pb.StreamEventsRequest(), timeout=CALL_S))
        with rejected("UNAUTHENTICATED"):
            admin.ListAllUsers(pb.ListUsersRequest(), timeout=CALL_S)
