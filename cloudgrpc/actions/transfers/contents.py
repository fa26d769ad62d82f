"""Running digests of unfinished uploads, kept in the memory of this process.

If a client sent all chunks in order through this gateway, the gateway need not read them back to finish the upload.

After a lost connection, the client resumes a few chunks before the point where the stream ended. So the last few
digests of each upload are kept. Finishing the upload checks that the digest belongs to the chunks that are stored.
"""

from __future__ import annotations

from collections import OrderedDict

from cloudgrpc.actions.transfers.intake import IDS_AHEAD
from cloudgrpc.core.transfers.content import Content

UPLOADS = 256
# How many digests of each upload are kept. The last chunk that arrived is at most this far ahead of the first one that
# is not stored.
MARKS = IDS_AHEAD + 1


class Contents:
    def __init__(self) -> None:
        # The outer keys are upload IDs, and the inner keys are positions of chunks.
        self._marks: OrderedDict[str, dict[int, Content]] = OrderedDict()

    def take_up(self, upload_id: str, position: int) -> Content | None:
        """Return the digest of all chunks before `position`, so that the caller can continue it, or None if unknown.

        Digests of later positions are dropped, because the client sends these chunks again.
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
