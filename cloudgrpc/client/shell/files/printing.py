"""Print a file's contents for `cat`, protecting the terminal from control characters."""

from __future__ import annotations

import codecs
import sys
from typing import TYPE_CHECKING

from cloudgrpc.client.remote_file import RemoteFile
from cloudgrpc.client.transfers.transfer import Transfers
from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.errors import UsageWrong

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

LAYOUT_CHARS = set("\t\n\r\f")
CONTROL_CHARS = {chr(code) for code in [*range(32), *range(0x7F, 0xA0)]} - LAYOUT_CHARS


def print_file(session: Session, place: RemotePlace, *, is_checked: bool) -> None:
    """Print a file. If `is_checked` is set, fail as soon as the content turns out not to be plain text.

    Raises: UsageWrong for a folder, or for content that isn't plain text.
    """
    if place.is_folder:
        raise UsageWrong(reason=f"{place.path} is a folder; cat only works with files")
    file = RemoteFile(Transfers(session), place)
    pieces = iter(lambda: file.read(PIECE_BYTES) or b"", b"")
    sys.stdout.flush()
    last = b"\n"
    for piece in ensure_plain_text(pieces, place.path) if is_checked else pieces:
        sys.stdout.buffer.write(piece)
        last = piece[-1:] or last
    sys.stdout.buffer.flush()
    # At a terminal, make sure the next prompt starts on a new line.
    if sys.stdout.isatty() and last != b"\n":
        print()


def ensure_plain_text(pieces: Iterator[bytes], name: str) -> Iterator[bytes]:
    """Yield each piece after checking that it's plain UTF-8 text. Raises: UsageWrong if it isn't."""
    decoder = codecs.getincrementaldecoder("utf-8")()
    for piece in pieces:
        try:
            text = decoder.decode(piece)
        except UnicodeDecodeError as error:
            raise _build_not_text_error(name) from error
        if not CONTROL_CHARS.isdisjoint(text):
            raise _build_not_text_error(name)
        yield piece


def _build_not_text_error(name: str) -> UsageWrong:
    return UsageWrong(
        reason=f"{name} isn't plain text and could garble your terminal; download it instead, or add --force"
    )
