"""Test that a proxy disconnecting while its gateway restarts isn't diagnosed as a TLS error.

It counts as an outage, so transfers are retried.
"""

import socket
import socketserver
import threading

import pytest

from cloudgrpc.common.network import rpc
from cloudgrpc.common.network.tls_diagnosis import diagnose
from support.processes.program import HOST


@pytest.mark.parametrize("tls", [None, rpc.Tls(b"", b"", b"")], ids=["plaintext", "TLS"])
@pytest.mark.parametrize("flags", [0, socket.MSG_PEEK], ids=["closed", "reset"])
def test_closed_connection_is_not_diagnosed_as_tls_error(tls, flags):
    def hang_up(connection, *_):
        connection.recv(65536, flags)
        connection.close()

    with socketserver.TCPServer((HOST, 0), hang_up) as proxy:
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        assert diagnose(*proxy.server_address, tls) is None
