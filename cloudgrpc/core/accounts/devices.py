"""Sign and verify device tokens, which distinguish callers and record the email addresses verified on each device.

A token doesn't grant any access. It only determines which rate limits a request counts against.
"""

from __future__ import annotations

import hmac
from dataclasses import replace
from typing import TYPE_CHECKING

from cloudgrpc.core.nodes.peers import hash_device_email

if TYPE_CHECKING:
    from cloudgrpc.core.nodes.peers import PeerInfo

# A token can record several email addresses, because a family may share a phone.
MAX_EMAIL_MARKS = 8


class DeviceKey:
    def __init__(self, digest_key: str) -> None:
        self._key = hmac.digest(digest_key.encode(), b"device tokens", "sha256")

    def token(self, device: str, *marks: str) -> str:
        text = ".".join([device, *marks])
        return f"{text}.{hmac.digest(self._key, text.encode(), 'sha256')[:12].hex()}"

    def create_token_with_email(self, peer: PeerInfo, email: str, new_device_id: str) -> str:
        """Return the token for a visitor who has verified this email address.

        `new_device_id` is the device ID to use if the visitor doesn't have one yet.
        """
        device = peer.device or new_device_id
        return self.token(
            device, *list(dict.fromkeys([hash_device_email(device, email), *peer.email_marks]))[:MAX_EMAIL_MARKS]
        )

    def identify(self, peer: PeerInfo, token: str) -> PeerInfo:
        """Return the visitor with the token's device attached. Tokens not signed by this cluster are ignored."""
        if not token or not token.isascii():
            return peer
        text = token.rpartition(".")[0]
        if not hmac.compare_digest(token, self.token(text)):
            return peer
        device, *marks = text.split(".")
        return replace(peer, device=device, email_marks=tuple(marks))
