"""Extract the content from a request's body, and verify it against every checksum and signature that came with it.

The x-amz-content-sha256 header says which of five forms the body has: plain with its hash, plain and unsigned, signed
frames, signed frames with a trailing checksum, or unsigned frames with a trailing checksum.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from cloudgrpc.core.s3 import checksums
from cloudgrpc.core.s3.frames import FrameDecoder
from cloudgrpc.core.s3.metadata import ObjectMetadata
from cloudgrpc.core.s3.signature import PAYLOAD_HEADER
from cloudgrpc.errors import S3NotImplemented, S3RequestInvalid

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.core.s3.signature import SignatureChain

DECODED_LENGTH_HEADER = "x-amz-decoded-content-length"
UNSIGNED = "UNSIGNED-PAYLOAD"
UNSIGNED_FRAMES = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
SIGNED_FRAMES = ("STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER")

_SHA256 = re.compile(r"[0-9a-fA-F]{64}")
_MD5 = re.compile(r"[A-Za-z0-9+/]{22}==")
# At most 18 digits, so that it fits in a database integer.
_SIZE = re.compile(r"[0-9]{1,18}")


class ContentHashes:
    """The running MD5 of some content, and its checksum if `algorithm` isn't ""."""

    def __init__(self, algorithm: str, *other_algorithms: str) -> None:
        self._algorithm = algorithm
        self._hashers = {name: checksums.make_hasher(name) for name in {"md5", algorithm, *other_algorithms} if name}

    def add(self, data: bytes | memoryview) -> None:
        for hasher in self._hashers.values():
            hasher.update(data)

    def get_digest(self, algorithm: str) -> bytes:
        return self._hashers[algorithm].digest()

    def describe(self) -> ObjectMetadata:
        checksum = checksums.encode(self.get_digest(self._algorithm)) if self._algorithm else ""
        return ObjectMetadata(etag=self.get_digest("md5").hex(), algorithm=self._algorithm, checksum=checksum)


class Payload:
    """An incremental decoder and verifier for one request's body.

    `kept_algorithm` is the checksum to record in `hashes`. By default, it's the one that the client sends.

    Raises: S3RequestInvalid, S3NotImplemented.
    """

    def __init__(self, headers: Mapping[str, str], chain: SignatureChain | None, kept_algorithm: str = "") -> None:
        form = headers[PAYLOAD_HEADER]
        self._sha256 = form.lower() if _SHA256.fullmatch(form) else ""
        is_framed = form in {UNSIGNED_FRAMES, *SIGNED_FRAMES}
        if not (is_framed or self._sha256 or form == UNSIGNED):
            raise S3RequestInvalid(s3_code="InvalidArgument", reason=f"The {PAYLOAD_HEADER} header is invalid.")
        # Otherwise, the frames would be stored as part of the file.
        has_other_length = headers.get(DECODED_LENGTH_HEADER) not in {None, headers.get("content-length")}
        if not is_framed and (has_other_length or "x-amz-trailer" in headers):
            reason = f"The {PAYLOAD_HEADER} header of an aws-chunked body must start with STREAMING."
            raise S3RequestInvalid(s3_code="InvalidRequest", reason=reason)
        self.has_signed_frames = form in SIGNED_FRAMES
        self._frames = FrameDecoder(chain if self.has_signed_frames else None) if is_framed else None
        self._size_bytes = _parse_size(headers, is_framed=is_framed)
        self._received_bytes = 0

        self._md5 = headers.get("content-md5")
        if self._md5 is not None and not _MD5.fullmatch(self._md5):
            raise S3RequestInvalid(s3_code="InvalidDigest", reason="The Content-MD5 header is invalid.")
        self._trailer_name = headers.get("x-amz-trailer", "").lower()
        self._algorithm, self._checksum = checksums.find_declared({self._trailer_name: "", **headers})
        if self._trailer_name not in {"", checksums.HEADER_PREFIX + self._algorithm}:
            raise S3NotImplemented(reason=f"The trailer {self._trailer_name[:60]} isn't supported.")
        self.hashes = ContentHashes(kept_algorithm or self._algorithm, self._algorithm, self._sha256 and "sha256")

    def get_size(self) -> int:
        """Return the content's declared size. Raises: S3RequestInvalid if there is none."""
        if self._size_bytes is None:
            raise S3RequestInvalid(
                s3_code="MissingContentLength", reason="The request must specify its content length."
            )
        return self._size_bytes

    def decode(self, data: memoryview) -> list[memoryview]:
        """Return the content in the next piece of the body. Raises: S3RequestInvalid, S3SignatureInvalid."""
        return self._frames.feed(data) if self._frames else [data]

    def digest(self, pieces: list[memoryview]) -> None:
        """Hash decoded content. `finish` rejects the body unless all of it has been hashed, in order."""
        for piece in pieces:
            self.hashes.add(piece)
            self._received_bytes += len(piece)

    def finish(self) -> None:
        """Verify the content once the body has ended. Raises: S3RequestInvalid, S3SignatureInvalid."""
        trailer = self._frames.finish() if self._frames else {}
        if self._size_bytes not in {None, self._received_bytes}:
            raise S3RequestInvalid(
                s3_code="IncompleteBody", reason="The size of the content doesn't match the declared length."
            )
        if trailer.keys() != {self._trailer_name} - {""}:
            reason = "The trailer doesn't match the X-Amz-Trailer header."
            raise S3RequestInvalid(s3_code="MalformedTrailerError", reason=reason)
        if self._sha256 and self._sha256 != self.hashes.get_digest("sha256").hex():
            raise S3RequestInvalid(
                s3_code="XAmzContentSHA256Mismatch",
                reason="The content doesn't match the SHA-256 hash that was signed.",
            )
        declared = [("md5", self._md5), (self._algorithm, trailer.get(self._trailer_name, self._checksum))]
        for algorithm, checksum in declared:
            if algorithm and checksum not in {None, checksums.encode(self.hashes.get_digest(algorithm))}:
                raise checksums.build_mismatch_error(algorithm)


def _parse_size(headers: Mapping[str, str], *, is_framed: bool) -> int | None:
    name = DECODED_LENGTH_HEADER if is_framed else "content-length"
    if name not in headers:
        return None if is_framed or "transfer-encoding" in headers else 0
    if not _SIZE.fullmatch(headers[name]):
        raise S3RequestInvalid(s3_code="InvalidArgument", reason=f"The {name} header is invalid.")
    return int(headers[name])
