"""Running digests of unfinished uploads, kept in this process's memory.

If a client sends all chunks in order through this gateway, the gateway doesn't need to read them back to finish the
upload.

After a lost connection, the client resumes a few chunks before the point where the stream ended, so the last few
digests are kept for each upload. Finishing an upload checks that the digest matches the stored chunks.
"""

from __future__ import annotations

from collections import OrderedDict

from cloudgrpc.core.transfers.content import ContentDigest
from cloudgrpc.gateway.actions.transfers.upload_receiver import IDS_AHEAD

UPLOADS = 256
# The number of digests kept per upload. The last chunk received is at most this far ahead of the first chunk that
# hasn't been stored.
DIGESTS_PER_UPLOAD = IDS_AHEAD + 1


class UploadDigests:
    def __init__(self) -> None:
        # Keyed by upload ID, then by chunk position.
        self._marks: OrderedDict[str, dict[int, ContentDigest]] = OrderedDict()

    def resume_at(self, upload_id: str, position: int) -> ContentDigest | None:
        """Return the running digest of all chunks before `position`, or None if it isn't known.

        The caller can continue the digest. Digests for later positions are dropped, because the client is resending
        those chunks.
        """
        digests = self._marks.get(upload_id, {})
        for later in [saved for saved in digests if saved > position]:
            del digests[later]
        if position == 0:
            return ContentDigest()
        return digests[position].copy() if position in digests else None

    def save(self, upload_id: str, content: ContentDigest) -> None:
        digests = self._marks.setdefault(upload_id, {})
        self._marks.move_to_end(upload_id)
        digests[content.position] = content.copy()
        digests.pop(content.position - DIGESTS_PER_UPLOAD, None)
        while len(self._marks) > UPLOADS:
            self._marks.popitem(last=False)

    def get_latest(self, upload_id: str) -> ContentDigest:
        digests = self._marks.get(upload_id, {})
        return digests[max(digests)].copy() if digests else ContentDigest()

    def discard(self, upload_id: str) -> None:
        self._marks.pop(upload_id, None)
