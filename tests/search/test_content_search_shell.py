"""`find --contents` and `Drive.search` look inside files, and say when they couldn't."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING

import pytest

from cloudgrpc import Drive
from cloudgrpc.errors import InvalidField
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.shell_user import ShellUser
from support.clusters.search_index import index_everything
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow


def test_shell_and_library_search_contents(make_cluster: Callable[..., LocalCluster], tmp_path: Path) -> None:
    cluster = make_cluster(**IDLE | {"search_contents": True})
    user = cluster.enroll("anna@example.org")
    user.upload("Loyer.txt", b"rien")
    user.upload("a.txt", "Le \x1b]0;title\x07loyer est dû".encode())
    user.upload("b.txt", b"est loyer, loyers et loyers", folder=user.mkdir("Baux"))
    index_everything(cluster)
    person = ShellUser(cluster, tmp_path)
    person.use_session(user)

    assert person.run_in_process("find", "--words", "loyers").split() == ["Loyer.txt"]
    assert person.run_in_process("find", "--contents", "loyers").split() == ["Loyer.txt", "Baux/b.txt", "a.txt"]
    (match,) = json.loads(person.run_in_process("find", "--json", "--contents", "loyer est"))
    assert (match["path"], match["snippet"], match["page"]) == ("/a.txt", "Le ]0;title loyer est dû", None)
    terminal = person.terminal("find", "--contents", "title")
    terminal.expect_exact("a.txt\r\n    Le ]0;title loyer est dû\r\n")
    assert terminal.wait_for_exit() == 0

    user.upload("broken.pdf", b"%PDF-1.7")
    index_everything(cluster)
    with Drive(cluster.address, key=user.add_key().key) as drive:
        assert drive.search("vente").partly_read == (("/broken.pdf", "unreadable"),)
        results = drive.search("loyer", "/Baux")
        assert [(match.entry.path, match.snippet) for match in results.matches] == [
            ("/Baux/b.txt", "est loyer, loyers et loyers")
        ]
        assert (results.unread_count, results.supports_contents) == (0, True)
        with pytest.raises(InvalidField):
            drive.search(" ")

    # One result per page, to follow the page tokens.
    request = pb.SearchFilesRequest(session_token=user.token, words="loyer", in_contents=True, page_size=1)
    first = cluster.files.SearchFiles(request, timeout=30)
    request.page_token = first.next_page_token
    second = cluster.files.SearchFiles(request, timeout=30)
    assert [found.path for found in (*first.found, *second.found)] == ["/Baux/b.txt", "/a.txt"]
    assert not second.next_page_token

    note = "1 file couldn't be fully searched:\n    /broken.pdf: damaged or unreadable"
    assert note in person.run_in_process("find", "--contents", "vente")

    # Without its nodes, the gateway can't read a file again.
    cluster.kill("node1", "node2", "node3")
    with cluster.transaction("rw") as cursor:
        cursor.execute("DELETE FROM search_row")
    assert "hasn't read 4 files yet" in person.run_in_process("find", "--contents", "bail", "vente")


def test_search_says_when_content_search_is_off(user: GrpcUser, tmp_path: Path) -> None:
    user.upload("Loyer.txt", b"rien")
    person = ShellUser(user.cluster, tmp_path)
    person.use_session(user)
    assert person.run_in_process("find", "--contents", "loyer").startswith("Loyer.txt\nOnly names were searched.")
    with Drive(user.cluster.address, key=user.add_key().key) as drive:
        assert not drive.search("loyer").supports_contents
