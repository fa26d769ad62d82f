"""Test the output of `certs invite`."""

from __future__ import annotations

import sys
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from cloudgrpc.client.admin.certs import nodes
from cloudgrpc.config import Config
from cloudgrpc.pb import cloud_storage_pb2 as pb

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("terminals", "line", "stdout"),
    [
        (["stdout", "stderr"], "echo SECRET | setup", ""),
        (["stdout", "stderr"], "", "SECRET\n"),
        (["stdout"], "echo SECRET | setup", "SECRET\n"),
        (["stderr"], "echo SECRET | setup", "SECRET\n"),
    ],
)
def test_invite_shows_code_once_and_keeps_redirected_output(monkeypatch, capsys, terminals, line, stdout):
    connection = MagicMock()
    reply = pb.InviteNodeResponse(code="SECRET", line=line, expires_at="2026-01-01T00:00:00Z")
    connection.__enter__.return_value.call.return_value = reply
    monkeypatch.setattr(nodes, "connect_to_gateway", lambda *_: connection)
    monkeypatch.setattr(nodes, "load_admin_key", lambda _: "key")
    for name in terminals:
        monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)
    nodes.invite(Config(), SimpleNamespace(node_id="aunt", to=None, address="", capacity=0, line=False), None)
    output = capsys.readouterr()
    assert output.out == stdout
    assert output.err.count("SECRET") == line.count("SECRET")
