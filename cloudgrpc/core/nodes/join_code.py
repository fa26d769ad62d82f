"""Encode and decode join codes, which let a machine join the cluster as a storage node.

A code contains the gateway's address, a certificate to trust and a single-use secret. It's one line of base64url, short
enough to paste into a terminal. To save space it includes only one certificate; the gateway sends all of its CA
certificates when the node joins.
"""

from __future__ import annotations

import base64
import binascii
import hashlib

import msgspec
from msgspec import Struct

from cloudgrpc.base.languages import Phrase, TranslatableText
from cloudgrpc.errors import JoinCodeUnreadable

PREFIX = "join1-"

# The length of the checksum that detects incompletely copied codes.
CHECKSUM_BYTES = 4

MAX_LENGTH = 16_384


class JoinCode(Struct, frozen=True, array_like=True):
    """The contents of a join code. `host` and `port` are the gateway's user-facing address.

    `name` is the server name in the gateway's TLS certificate. `root` is the DER certificate to verify it against, or
    empty to use the system's trusted CAs.
    """

    node_id: str
    cluster_id: str
    host: str
    port: int
    name: str
    root: bytes
    secret: str
    # The host and port that nodes connect to.
    cluster_place: tuple[str, int]

    def __repr__(self) -> str:
        # Leave out the secret.
        return f"JoinCode({self.node_id!r}, {self.host!r}, {self.port})"


def encode(code: JoinCode) -> str:
    packed = msgspec.msgpack.encode(code)
    return PREFIX + base64.urlsafe_b64encode(_compute_checksum(packed) + packed).decode().rstrip("=")


def decode(raw_code: str) -> JoinCode:
    """Decode a typed or pasted code, which may contain line breaks. Raises: JoinCodeUnreadable.

    The first `CHECKSUM_BYTES` bytes are a checksum of the rest. It detects incompletely copied codes, but it isn't a
    signature.
    """
    text = "".join(raw_code.split())
    if not text:
        raise JoinCodeUnreadable(reason=TranslatableText("it's empty"))
    if not text.startswith(PREFIX) or len(text) > MAX_LENGTH:
        raise JoinCodeUnreadable(reason=Phrase("it doesn't start with {prefix}", prefix=PREFIX))
    rest = text.removeprefix(PREFIX)
    try:
        packed = base64.b64decode(rest, altchars="-_", padded=False, ignorechars=b"")
        if _compute_checksum(packed[CHECKSUM_BYTES:]) != packed[:CHECKSUM_BYTES]:
            raise JoinCodeUnreadable(reason=TranslatableText("part of it is missing or mistyped"))
        return msgspec.msgpack.decode(packed[CHECKSUM_BYTES:], type=JoinCode)
    except (binascii.Error, ValueError, msgspec.MsgspecError) as error:
        raise JoinCodeUnreadable(reason=TranslatableText("part of it is missing or mistyped")) from error


def _compute_checksum(packed: bytes) -> bytes:
    return hashlib.sha256(packed).digest()[:CHECKSUM_BYTES]
