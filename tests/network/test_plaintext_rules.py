"""Test which addresses a client may call without TLS. The rule only reads the text, so nothing is contacted."""

from __future__ import annotations

import pytest

from cloudgrpc.common.network.rpc import check_call
from cloudgrpc.errors import PlaintextCall

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("address", ["192.0.2.14:50051", "localhost.invalid:50051", "127.0.0.1:50051,192.0.2.14:50051"])
def test_plaintext_needs_permission_if_any_gateway_is_remote(address):
    check_call(address, allow_plaintext=True)
    with pytest.raises(PlaintextCall):
        check_call(address, allow_plaintext=False)
