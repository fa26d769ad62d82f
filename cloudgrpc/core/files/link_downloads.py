"""Decide whether a request continues a download that a link has already counted, or starts a new one.

The gateway knows what it sent, but not what arrived. A dropped connection can lose megabytes, or the whole of a small
file, so a download may resend a limited number of bytes.
"""

from __future__ import annotations

from dataclasses import dataclass

# How many times the content may be sent across all attempts of one download.
MAX_COPIES = 3

# A browser may request the whole file, and then hand over to a download manager that requests it again.
MAX_FULL_COPIES = 2

# The lowest offset at which a request counts as resuming a download. An interrupted download never stops earlier,
# because a single packet carries more than this.
MIN_RESUMED_BYTES = 64


@dataclass(frozen=True)
class DownloadPortion:
    """The byte range that a response will send, out of a total of `size_bytes`."""

    start: int
    length: int
    size_bytes: int

    @property
    def is_resumed(self) -> bool:
        return self.start >= MIN_RESUMED_BYTES


# An archive's size isn't known until it's been sent, so each attempt counts as one full copy.
ARCHIVE = DownloadPortion(0, 1, 1)


@dataclass(frozen=True)
class VisitorDownloadCount:
    """A visitor's counted downloads of the same content, and the total bytes sent for them."""

    downloads: int
    sent_bytes: int

    def has_allowance(self, more_bytes: int, size_bytes: int, copies: int = MAX_COPIES) -> bool:
        return self.sent_bytes + more_bytes <= self.downloads * size_bytes * copies


def is_continuation(sent: VisitorDownloadCount, portion: DownloadPortion, *, may_restart: bool) -> bool:
    """Return whether a request is part of a download that the link has already counted.

    If so, it isn't counted again. `sent` contains the visitor's counted downloads and the bytes sent for them.
    `portion` is the range being requested. `may_restart` means that the same browser is asking again within a day, so
    it may start again from the first byte.
    """
    if portion.is_resumed or (may_restart and portion is ARCHIVE):
        return sent.has_allowance(portion.length, portion.size_bytes)
    if may_restart:
        return sent.has_allowance(portion.length, portion.size_bytes, MAX_FULL_COPIES)
    # A request that starts within the first `MIN_RESUMED_BYTES`, but not at 0, only continues a download that hasn't
    # been sent in full.
    return portion.start > 0 and sent.has_allowance(MIN_RESUMED_BYTES, portion.size_bytes, 1)
