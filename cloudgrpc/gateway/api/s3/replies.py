"""Build S3's XML responses and errors."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from starlette.responses import Response

from cloudgrpc import errors
from cloudgrpc.common.system.shielding import retrieve_error
from cloudgrpc.core.accounts.teams import shorten_address
from cloudgrpc.core.s3 import checksums
from cloudgrpc.errors import Status
from cloudgrpc.gateway.api.http.streamed_response import KEEP_ALIVE_S, StreamedResponse, await_with_keep_alive
from cloudgrpc.gateway.api.webdav.replies import HEADERS, PROLOG, build_xml_response, escape_text

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from cloudgrpc.core.s3.metadata import ObjectMetadata
    from cloudgrpc.gateway.api.http.streamed_response import BodyWriter
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/"

# Clients retry 500 and 503. They take a 404 as proof that an object is gone, so only S3's own errors get one.
_BY_STATUS = {
    Status.INVALID_ARGUMENT: (400, "InvalidRequest"),
    Status.UNAUTHENTICATED: (403, "AccessDenied"),
    Status.PERMISSION_DENIED: (403, "AccessDenied"),
    Status.NOT_FOUND: (409, "OperationAborted"),
    Status.ALREADY_EXISTS: (409, "KeyConflict"),
    Status.ABORTED: (409, "OperationAborted"),
    Status.FAILED_PRECONDITION: (409, "OperationAborted"),
    Status.RESOURCE_EXHAUSTED: (507, "QuotaExceeded"),
    Status.INTERNAL: (500, "InternalError"),
    Status.DATA_LOSS: (500, "InternalError"),
    Status.UNIMPLEMENTED: (501, "NotImplemented"),
    Status.UNAVAILABLE: (503, "ServiceUnavailable"),
    Status.DEADLINE_EXCEEDED: (503, "ServiceUnavailable"),
}
# The most specific error class wins.
_BY_CLASS: dict[type, tuple[int, str]] = {
    errors.BodyTooLarge: (400, "MaxMessageLengthExceeded"),
    errors.PathTooLong: (400, "KeyTooLongError"),
    errors.PeerSilent: (400, "RequestTimeout"),
    errors.UploadSizeWrong: (400, "IncompleteBody"),
    errors.AccessKeyWrong: (403, "InvalidAccessKeyId"),
    errors.AccessKeyCreatorGone: (403, "AccessDenied"),
    errors.AccessKeySuspended: (403, "AccessDenied"),
    errors.AccessKeyFolderGone: (403, "AccessDenied"),
    errors.AccountClosed: (403, "AccessDenied"),
    errors.S3Missing: (404, "NoSuchKey"),
    errors.UploadUnknown: (404, "NoSuchUpload"),
    errors.ConditionFailed: (412, "PreconditionFailed"),
    errors.VersionMoved: (412, "PreconditionFailed"),
    errors.MasterKeyMissing: (503, "ServiceUnavailable"),
    errors.UploadBusy: (503, "ServiceUnavailable"),
    errors.Overloaded: (503, "SlowDown"),
    errors.TooMany: (503, "SlowDown"),
    errors.TooManySlow: (503, "SlowDown"),
}
_BY_S3_CODE = {"MissingContentLength": 411, "InvalidRange": 416, "ServiceUnavailable": 503}


def format_fields(**values: str | int | None) -> str:
    """Return an element for each value that isn't None."""
    return "".join(f"<{name}>{_format_value(value)}</{name}>" for name, value in values.items() if value is not None)


def format_element(name: str, *children: str) -> str:
    return f"<{name}>{''.join(children)}</{name}>"


def format_document(name: str, *children: str) -> str:
    return f'<{name} xmlns="{NAMESPACE}">{"".join(children)}</{name}>'


def format_owner(caller: Caller, name: str = "Owner") -> str:
    return format_element(name, format_fields(ID=caller.account_id, DisplayName=shorten_address(caller.email)))


def format_etag_and_checksum(metadata: ObjectMetadata) -> str:
    checksum = {f"Checksum{metadata.algorithm.upper()}": metadata.checksum} if metadata.checksum else {}
    return format_fields(ETag=f'"{metadata.etag}"', **checksum)


def build_checksum_headers(metadata: ObjectMetadata) -> dict[str, str]:
    if not metadata.checksum:
        return {}
    return {
        checksums.HEADER_PREFIX + metadata.algorithm: metadata.checksum,
        "x-amz-checksum-type": metadata.checksum_type or checksums.FULL_OBJECT,
    }


def build_upload_response(metadata: ObjectMetadata) -> Response:
    return Response(headers={"ETag": f'"{metadata.etag}"', **build_checksum_headers(metadata)})


def build_response(name: str, *children: str) -> Response:
    return build_xml_response(format_document(name, *children), 200)


async def build_slow_response(work: Awaitable[str]) -> Response:
    """Return the document that `work` produces. If it's slow, send whitespace until then, so that the client waits.

    After that, a failure aborts the connection. S3 itself would send "200 OK" and an error document, which some clients
    take for a success. The client's retry then gets the error.
    """
    task = asyncio.ensure_future(work)
    task.add_done_callback(retrieve_error)
    try:
        await asyncio.wait({task}, timeout=KEEP_ALIVE_S)
    except asyncio.CancelledError:
        task.cancel()
        raise
    if task.done():
        return build_xml_response(task.result(), 200)

    async def write_body(write: BodyWriter) -> None:
        await write(PROLOG.encode())
        document = await await_with_keep_alive(task, write)
        await write(document.encode())

    return StreamedResponse(write_body, HEADERS)


def classify_error(error: errors.CloudError) -> tuple[int, str]:
    """Return an error's HTTP status and S3 code."""
    by_class = (_BY_CLASS[error_class] for error_class in type(error).__mro__ if error_class in _BY_CLASS)
    status, code = next(by_class, _BY_STATUS[error.status])
    if isinstance(error, errors.S3Error):
        code = error.s3_code
    return _BY_S3_CODE.get(code, status), code


def format_error_fields(error: errors.CloudError) -> str:
    return format_fields(Code=classify_error(error)[1], Message=str(error))


def build_error_response(error: errors.CloudError) -> Response:
    status, code = classify_error(error)
    headers = {}
    if code == "SlowDown":
        headers["Retry-After"] = str(error.facts.get("seconds", 1))
    if isinstance(error, errors.BodyTooLarge | errors.PeerSilent):
        # The rest of the body hasn't been read, so the connection can't be reused.
        headers["Connection"] = "close"
    return build_xml_response(format_element("Error", format_error_fields(error)), status, headers)


def _format_value(value: str | int) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    # An XML parser would turn a plain carriage return into a line feed.
    return escape_text(str(value)).replace("\r", "&#13;")
