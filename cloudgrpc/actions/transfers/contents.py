"""Running digests of unfinished uploads, kept in this process's memory.

If a client sends all chunks in order through this gateway, the gateway doesn't need to read them back to finish the
upload.

After a lost connection, the client resumes a few chunks before the point where the stream ended, so the last few
digests are kept for each upload. Finishing an upload checks that the digest matches the stored chunks.
"""

from __future__ import annotations

from collections import OrderedDict

from cloudgrpc.actions.transfers.intake import IDS_AHEAD
from cloudgrpc.core.transfers.content import Content

UPLOADS = 256
# The number of digests kept per upload. The last chunk received is at most this far ahead of the first chunk that
# hasn't been stored.
MARKS = IDS_AHEAD + 1


class Contents:
    def __init__(self) -> None:
        # Keyed by upload ID, then by chunk position.
        self._marks: OrderedDict[str, dict[int, Content]] = OrderedDict()

    def take_up(self, upload_id: str, position: int) -> Content | None:
        """Return the running digest of all chunks before `position`, or None if it isn't known.

        The caller can continue the digest. Digests for later positions are dropped, because the client is resending
        those chunks.
        """
        marks = self._marks.get(upload_id, {})
        for later in [one for one in marks if one > position]:
            del marks[later]
        if position == 0:
            return Content()
        return marks[position].copy() if position in marks else None

    def note(self, upload_id: str, content: Content) -> None:
        marks = self._marks.setdefault(upload_id, {})
        self._marks.move_to_end(upload_id)
        marks[content.position] = content.copy()
        marks.pop(content.position - MARKS, None)
        while len(self._marks) > UPLOADS:
            self._marks.popitem(last=False)

    def furthest(self, upload_id: str) -> Content:
        marks = self._marks.get(upload_id, {})
        return marks[max(marks)].copy() if marks else Content()

    def forget(self, upload_id: str) -> None:
        self._marks.pop(upload_id, None)
