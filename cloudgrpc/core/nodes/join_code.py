"""Encode and decode join codes, with which a machine joins the cluster as a storage node.

A code contains the gateway's address, a certificate to trust, and a secret that works once. It is one line of
base64url, short enough to paste into a terminal. To keep it short, it has only one certificate. The gateway sends the
certificates of all its authorities when the node joins.
"""

from __future__ import annotations

import base64
import binascii
import hashlib

import msgspec
from msgspec import Struct

from cloudgrpc.errors import JoinCodeUnreadable
from cloudgrpc.languages import Message, Phrase

MARK = "join1-"

# A checksum of this length detects codes that were copied incompletely.
CHECK_BYTES = 4

MAX_LETTERS = 16_384


class JoinCode(Struct, frozen=True, array_like=True):
    """The contents of a join code. `host` and `port` are the address at which the gateway serves users.

    The gateway's TLS certificate is issued for the server name `name`. `root` is the certificate (DER) to verify it.
    An empty one stands for the authorities that the system trusts.
    """

    node_id: str
    cluster_id: str
    host: str
    port: int
    name: str
    root: bytes
    secret: str
    # These are the host and the port for nodes. Codes from before 0.4.0 lack them.
    cluster_place: tuple[str, int] | None = None

    def __repr__(self) -> str:
        # The secret is left out.
        return f"JoinCode({self.node_id!r}, {self.host!r}, {self.port})"


def encoded(code: JoinCode) -> str:
    packed = msgspec.msgpack.encode(code)
    return MARK + base64.urlsafe_b64encode(_check(packed) + packed).decode().rstrip("=")


def decoded(typed: str) -> JoinCode:
    """Decode a typed or pasted code, which may contain line breaks. Raises: JoinCodeUnreadable.

    The first CHECK_BYTES are a checksum of the rest. It detects a code that was copied incompletely, and is no
    signature.
    """
    text = "".join(typed.split())
    if not text:
        raise JoinCodeUnreadable(reason=Message("it's empty"))
    if not text.startswith(MARK) or len(text) > MAX_LETTERS:
        raise JoinCodeUnreadable(reason=Phrase("it doesn't start with {prefix}", prefix=MARK))
    rest = text.removeprefix(MARK)
    try:
        packed = base64.b64decode(rest + "=" * (-len(rest) % 4), altchars="-_", validate=True)
        if _check(packed[CHECK_BYTES:]) != packed[:CHECK_BYTES]:
            raise JoinCodeUnreadable(reason=Message("part of it is missing or mistyped"))
        return msgspec.msgpack.decode(packed[CHECK_BYTES:], type=JoinCode)
    except (binascii.Error, ValueError, msgspec.MsgspecError) as error:
        raise JoinCodeUnreadable(reason=Message("part of it is missing or mistyped")) from error


def _check(packed: bytes) -> bytes:
    return hashlib.sha256(packed).digest()[:CHECK_BYTES]
