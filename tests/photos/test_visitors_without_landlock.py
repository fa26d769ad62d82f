"""Test that a reachable gateway without Landlock decodes no file that a visitor uploaded."""

from __future__ import annotations

from pathlib import Path

import pytest
import requests

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support import faults
from support.clients.cookie_client import CookieClient
from support.clients.grpc_user import CALL_S
from support.clusters.search_index import index_everything, search_contents
from support.clusters.settings import IDLE
from support.files.media_files import coloured_pdf, jpeg
from support.processes.program import free_port

pytestmark = pytest.mark.linux

LAUNCHER = Path(faults.__path__[0]) / "no_landlock_launcher.py"


def test_visitors_files_and_their_copies_are_not_decoded_without_landlock(make_cluster):
    settings = {**IDLE, "web_port": free_port(), "search_contents": True, "previews_background_workers": 0}
    cluster = make_cluster(nodes=0, start=False, **settings)
    cluster.start_gateway(LAUNCHER, gateway_behind_proxy=True)
    cluster.start_node("node1")
    owner = cluster.enroll("owner@example.org")
    browser = CookieClient(owner)
    inbox = owner.mkdir("inbox")
    link = owner.link(inbox, access="drop")
    own_ids = {}
    for name, content in {"a.jpg": jpeg(), "b.pdf": coloured_pdf(1), "c.txt": b"mango"}.items():
        requests.put(link.url, params={"name": name}, data=content).raise_for_status()
        own_ids[name] = owner.upload(f"own-{name}", content + b"\n").file_id
    ids = {file.filename: file.file_id for file in owner.ls(inbox).files}
    copy = pb.CopyFileRequest(session_token=owner.token, file_id=ids["a.jpg"])
    copy_id = cluster.files.CopyFile(copy, timeout=CALL_S).file_id

    assert [browser.get(f"/pages/{each['b.pdf']}").status_code for each in (ids, own_ids)] == [404, 200]
    thumbnails = [f"/thumbnails/{file_id}" for file_id in (ids["a.jpg"], copy_id, own_ids["a.jpg"])]
    assert [browser.get(path).status_code for path in thumbnails] == [404, 404, 200]
    index_everything(cluster)
    result = search_contents(owner, "mango")
    (found,) = result.found
    assert own_ids["c.txt"] in str(found)
    assert ids["c.txt"] in str(result.partly_read)

    # A gateway that may decode them makes up for the previews.
    cluster.stop_gateway()
    cluster.start_gateway(LAUNCHER)
    cluster.run_round("decoders")
    cluster.wait(lambda: all(browser.get(path).ok for path in thumbnails), what="the thumbnails")
