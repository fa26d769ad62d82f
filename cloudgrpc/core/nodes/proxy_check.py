"""Define the response that tells `doctor` how a request reached the gateway through the proxy."""

from __future__ import annotations

import msgspec

CHECK_PATH = "/proxy-check/"


class ProxyCheck(msgspec.Struct, rename="camel"):
    # Different in every response, so a repeated value must have come from a cache.
    nonce: str
    has_forwarded_for: bool
    # The sender's IP address, or "" if it's a trusted proxy.
    untrusted_sender: str
