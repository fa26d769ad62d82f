"""Tests that small files transferred one at a time over WebDAV are batched into shared node requests.

No file has to wait long for the others.
"""

import base64
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection

import pytest
import requests

from support.clients.cookie_client import CookieClient
from support.clients.dav_client import DavClient
from support.clients.file_transfers import content, new_user
from support.clients.grpc_user import CALL_S
from support.clusters.cluster import LocalCluster
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.program import HOST, free_port

pytestmark = pytest.mark.slow

FILES = {f"{number:02}": content(number + 1) for number in range(60)}


@pytest.fixture(scope="module")
def metrics_ports():
    return {"node1": free_port(), "node2": free_port()}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, metrics_ports):
    settings = {**IDLE, "cluster_replication_factor": 1, "cluster_write_quorum": 1, "web_port": free_port()}
    settings["cluster_node_timeout_s"] = 3600  # so a read that waits for a frozen node will hang
    with closing(LocalCluster(tmp_path_factory.mktemp("one-copy"), nodes=0, **settings)) as cluster:
        cluster.start()
        for node_id, port in metrics_ports.items():
            cluster.start_node(node_id, node_http_port=port)
        yield cluster


def count_requests(ports, verb):
    with requests.Session() as session:
        session.trust_env = False
        text = "".join(session.get(f"http://{HOST}:{port}/metrics", timeout=CALL_S).text for port in ports.values())
    return sum(map(float, re.findall(rf"requests_total.*NodeService/{verb}.* (\S+)", text)))


def read_simultaneously(cluster, dav):
    """Request every file while the gateway is paused, so that the requests overlap however slow this machine is."""
    credentials = base64.b64encode(f"{dav.user.email}:{dav.key}".encode()).decode()
    with ExitStack() as stack:
        connections = {name: stack.enter_context(closing(HTTPConnection(HOST, dav.port, CALL_S))) for name in FILES}
        cluster.pause("gateway")
        try:
            for name, connection in connections.items():
                connection.request("GET", f"{dav.root}/{name}", headers={"Authorization": f"Basic {credentials}"})
        finally:
            cluster.resume("gateway")
        return {name: connection.getresponse().read() for name, connection in connections.items()}


def test_folder_upload_and_download_need_fewer_node_requests_than_files(cluster, metrics_ports):
    dav = DavClient(new_user(cluster))
    stores, fetches = count_requests(metrics_ports, "Store"), count_requests(metrics_ports, "Retrieve")
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda name: dav("PUT", f"/{name}", 201, FILES[name]), FILES))
    assert read_simultaneously(cluster, dav) == FILES
    assert 0 < count_requests(metrics_ports, "Store") - stores < len(FILES)
    assert 0 < count_requests(metrics_ports, "Retrieve") - fetches < len(FILES)


def test_thumbnail_and_preview_are_stored_in_one_node_request(cluster, metrics_ports):
    user = new_user(cluster)
    photo_count = 5
    stores = count_requests(metrics_ports, "Store")
    for number in range(photo_count):
        file_id = user.upload(f"{number}.jpg", jpeg()).file_id
        assert CookieClient(user).get(f"/previews/{file_id}").status_code == 200
    # Each photo needs two requests instead of three: one for the original, and one for both its thumbnail and its
    # preview.
    assert 2 * photo_count <= count_requests(metrics_ports, "Store") - stores < 3 * photo_count


def test_frozen_node_does_not_delay_files_on_other_nodes(cluster):
    dav = DavClient(new_user(cluster))
    ids = {name: dav.user.upload(name, data).file_id for name, data in FILES.items()}
    reachable = [name for name in FILES if cluster.holders(*cluster.chunks_of(ids[name])) == ["node1"]][:12]
    cluster.pause("node2")
    try:
        assert [dav.read(f"/{name}") for name in reachable] == [FILES[name] for name in reachable] != []
    finally:
        cluster.resume("node2")
