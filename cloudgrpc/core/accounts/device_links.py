"""Sign and read the link that an app opens to be allowed, and derive the app's access key from its secret."""

from __future__ import annotations

import base64
import hmac

import msgspec

from cloudgrpc.core.accounts.access_keys import FIRST_USE_US, KEY_BYTES, PREFIX
from cloudgrpc.errors import DeviceLinkEnded


class DeviceRequest(msgspec.Struct, frozen=True, array_like=True):
    """What a link says. `name`: as the app reports it. `peer`: the address from which it asked."""

    key_digest: str
    name: str
    peer: str
    asked_at: int


class DeviceLinks:
    def __init__(self, digest_key: str) -> None:
        self._signing_key = hmac.digest(digest_key.encode(), b"links of devices", "sha256")
        self._deriving_key = hmac.digest(digest_key.encode(), b"keys of devices", "sha256")

    def token(self, request: DeviceRequest) -> str:
        return self._signed(base64.urlsafe_b64encode(msgspec.msgpack.encode(request)).decode().rstrip("="))

    def read(self, token: str, now: int) -> DeviceRequest:
        """Return what a token asks for. Raises: DeviceLinkEnded if it is forged or old."""
        text = token.rpartition("-")[0]
        if not (token.isascii() and hmac.compare_digest(token, self._signed(text))):
            raise DeviceLinkEnded
        request = msgspec.msgpack.decode(base64.urlsafe_b64decode(f"{text}=="), type=DeviceRequest)
        if abs(now - request.asked_at) > FIRST_USE_US:
            raise DeviceLinkEnded
        return request

    def access_key(self, secret: str) -> str:
        return PREFIX + hmac.digest(self._deriving_key, secret.encode(), "sha256")[:KEY_BYTES].hex()

    def _signed(self, text: str) -> str:
        return f"{text}-{hmac.digest(self._signing_key, text.encode(), 'sha256')[:16].hex()}"
