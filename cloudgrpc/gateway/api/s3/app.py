"""Recognise S3 requests by their signature, authenticate them, and route each to its operation.

S3 shares the web app's address. Only the signature tells the two apart, so a bucket can have any name.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING

from starlette.requests import Request

from cloudgrpc.common.system import clock
from cloudgrpc.core.s3 import presigned, signature
from cloudgrpc.errors import (
    AccessKeyCreatorGone,
    AccessKeyExpired,
    AccessKeyFolderGone,
    AccessKeyReadOnly,
    AccessKeySuspended,
    AccessKeyWrong,
    AccountClosed,
    AccountDisabled,
    CloudError,
    LinksOff,
    S3NotImplemented,
    S3SignatureInvalid,
)
from cloudgrpc.gateway.api.calls import is_write
from cloudgrpc.gateway.api.s3 import features, replies
from cloudgrpc.gateway.api.s3.object_headers import RESPONSE_PARAMETERS
from cloudgrpc.gateway.api.s3.requests import (
    COPY_SOURCE,
    S3Request,
    check_version_id,
    is_duckdb,
    split_path,
    to_signed_request,
)
from cloudgrpc.gateway.api.webdav.upload_outcomes import WatchedUpload

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

    from starlette.responses import Response
    from starlette.types import ASGIApp, Receive, Scope, Send

    from cloudgrpc.core.s3.signature import SignedRequest
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.actions.webdav.failed_uploads import FailedUploads
    from cloudgrpc.gateway.api.http.http_calls import HttpRequestRunner
    from cloudgrpc.gateway.api.s3.buckets import BucketOperations
    from cloudgrpc.gateway.api.s3.multipart import MultipartOperations
    from cloudgrpc.gateway.api.s3.objects import ObjectOperations
    from cloudgrpc.gateway.api.s3.policy import S3Policy


# These would tell a presigned URL's visitor about the key or its owner, such as why an admin disabled the account.
_PRIVATE_ERRORS = (
    AccessKeyWrong,
    AccessKeyExpired,
    AccessKeyCreatorGone,
    AccessKeySuspended,
    AccessKeyFolderGone,
    AccountDisabled,
    AccountClosed,
)
# The operation's name, which some SDKs add to every URL.
_IGNORED_PARAMETERS = {"x-id"}
# "metadata" is MinIO's request to include each object's metadata. Its clients ask for each object if that's missing.
_LISTING = ("prefix", "delimiter", "encoding-type", "metadata")


@dataclass(frozen=True)
class Operation:
    method: str
    # "service", "bucket" or "object".
    level: str
    # The query parameter that distinguishes this operation from the plain method, or "".
    selector: str
    handler: Callable[[S3Request], Awaitable[Response]]
    # The equivalent RPC, which determines whether it's a write, and its name in metrics.
    rpc: str
    parameters: tuple[str, ...] = ()
    is_copy: bool = False
    can_presign: bool = False

    @property
    def is_upload(self) -> bool:
        return self.level == "object" and self.method in {"PUT", "POST"}

    def matches(self, query: Mapping[str, str], *, is_copy: bool) -> bool:
        """Return whether the query has the selector and no unknown parameter. Any other might change its meaning."""
        is_known = query.keys() <= {self.selector, *self.parameters, *_IGNORED_PARAMETERS}
        return is_known and is_copy == self.is_copy and (not self.selector or self.selector in query)


def list_operations(
    buckets: BucketOperations, objects: ObjectOperations, parts: MultipartOperations
) -> list[Operation]:
    list_files, describe = "FileService/ListFiles", "FileService/GetFileMetadata"
    reading = "versionId", "partNumber", *RESPONSE_PARAMETERS
    bucket_listing = "prefix", "max-buckets", "continuation-token", "bucket-region"
    listing = *_LISTING, "max-keys", "marker"
    listing_v2 = *_LISTING, "max-keys", "continuation-token", "start-after", "fetch-owner"
    version_listing = *_LISTING, "max-keys", "key-marker", "version-id-marker"
    upload_listing = *_LISTING, "max-uploads", "key-marker", "upload-id-marker"
    part_listing = "max-parts", "part-number-marker", "encoding-type"
    return [
        Operation("GET", "service", "", buckets.list_buckets, list_files, bucket_listing),
        Operation("PUT", "bucket", "", buckets.create, "FileService/CreateFolder"),
        Operation("HEAD", "bucket", "", buckets.head, describe),
        Operation("DELETE", "bucket", "", buckets.delete, "FileService/DeleteFile"),
        Operation("GET", "bucket", "", buckets.list_objects, list_files, listing),
        Operation("GET", "bucket", "list-type", buckets.list_objects_v2, list_files, listing_v2),
        Operation("GET", "bucket", "versions", buckets.list_versions, list_files, version_listing),
        Operation("GET", "bucket", "location", buckets.get_location, describe),
        Operation("GET", "bucket", "versioning", buckets.get_versioning, describe),
        Operation("GET", "bucket", "tagging", buckets.get_tags, describe),
        Operation("GET", "bucket", "uploads", parts.list_uploads, "UploadService/GetUpload", upload_listing),
        Operation("POST", "bucket", "delete", objects.delete_many, "FileService/DeleteFile"),
        Operation("GET", "object", "", objects.get, "FileService/DownloadFile", reading, can_presign=True),
        Operation("HEAD", "object", "", objects.get, describe, reading, can_presign=True),
        Operation("PUT", "object", "", objects.put, "FileService/UploadFile"),
        Operation("PUT", "object", "", objects.copy, "FileService/CopyFile", is_copy=True),
        Operation("DELETE", "object", "", objects.delete, "FileService/DeleteFile", ("versionId",)),
        Operation("GET", "object", "tagging", buckets.get_tags, describe, ("versionId",)),
        Operation("POST", "object", "uploads", parts.create, "UploadService/BeginUpload"),
        Operation("PUT", "object", "uploadId", parts.put_part, "UploadService/PutChunks", ("partNumber",)),
        Operation(
            "PUT", "object", "uploadId", parts.copy_part, "UploadService/PutChunks", ("partNumber",), is_copy=True
        ),
        Operation("POST", "object", "uploadId", parts.complete, "UploadService/FinishUpload"),
        Operation("DELETE", "object", "uploadId", parts.abort, "UploadService/CancelUpload"),
        Operation("GET", "object", "uploadId", parts.list_parts, "UploadService/GetUpload", part_listing),
    ]


class S3App:
    """An ASGI app that serves S3 and passes all other requests to `others`."""

    def __init__(
        self,
        others: ASGIApp,
        runner: HttpRequestRunner,
        accounts: Accounts,
        operations: list[Operation],
        failed_uploads: FailedUploads,
        *,
        policy: S3Policy,
    ) -> None:
        self._policy = policy
        self._failed_uploads = failed_uploads
        self._others = others
        self._runner = runner
        self._accounts = accounts
        self._operations = operations

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        is_presigned = presigned.is_presigned(scope["query_string"])
        if not (is_presigned or _is_signed(scope)):
            await self._others(scope, receive, send)
            return
        request = Request(scope, receive, send)
        try:
            signed = to_signed_request(request)
            self._policy.check_path_style(signed.headers.get("host", ""))
            operation = self._find_operation(presigned.remove_signature(signed) if is_presigned else signed)
        except CloudError as error:
            await replies.build_error_response(error)(scope, receive, send)
            return
        respond = partial(self._respond_to_visitor if is_presigned else self._respond, operation, signed)
        run = partial(self._runner.run, request, operation.rpc, respond, report=replies.build_error_response)
        upload = self._watch_duckdb_upload(operation, signed)
        await (upload.run(scope, run, send) if upload else run(send))

    def _watch_duckdb_upload(self, operation: Operation, signed: SignedRequest) -> WatchedUpload | None:
        if not (is_duckdb(signed.headers) and operation.is_upload):
            return None
        try:
            authorization = signature.parse_authorization(signed.headers, clock.wall_us() // 10**6)
        except CloudError:
            return None
        return WatchedUpload(
            self._failed_uploads,
            authorization.key_id,
            split_path(signed.path),
            is_shared=True,
            is_complete=operation.rpc in {"FileService/UploadFile", "UploadService/FinishUpload"},
            # A key's ID isn't secret, so a wrong signature mustn't count. A failed condition is a normal answer to a
            # program that takes a lock, which it must still be able to delete.
            ignored_statuses=(HTTPStatus.FORBIDDEN, HTTPStatus.PRECONDITION_FAILED),
        )

    def _find_operation(self, signed: SignedRequest) -> Operation:
        """Raises: S3NotImplemented, S3RequestInvalid."""
        bucket, key = split_path(signed.path)
        level = "object" if key else "bucket" if bucket else "service"
        for operation in self._operations:
            is_candidate = (operation.method, operation.level) == (signed.method, level)
            if is_candidate and operation.matches(signed.query, is_copy=COPY_SOURCE in signed.headers):
                return operation
        parameters = f" with ?{'&'.join(signed.query)[:200]}" if signed.query else ""
        raise S3NotImplemented(reason=f"This {level} operation isn't supported: {signed.method[:20]}{parameters}.")

    async def _respond(self, operation: Operation, signed: SignedRequest, request: Request) -> Response:
        authorization = signature.parse_authorization(signed.headers, clock.wall_us() // 10**6)
        verify = partial(signature.verify, signed, authorization)
        caller, chain = await self._accounts.authenticate_s3(authorization.key_id, verify)
        if caller.key and caller.key.is_read_only and is_write(operation.rpc):
            raise AccessKeyReadOnly
        bucket, key = split_path(signed.path)
        return await self._run(
            operation,
            S3Request(request, caller, bucket, key, signed.query, signed.headers, chain, authorization.key_id),
        )

    async def _respond_to_visitor(self, operation: Operation, signed: SignedRequest, request: Request) -> Response:
        bucket, key = split_path(signed.path)
        if not operation.can_presign or key.endswith("/"):
            raise S3NotImplemented(reason="A presigned URL can only download an object, with GET or HEAD.")
        if not self._policy.presigned_days:
            raise LinksOff
        if _is_loaded_by_own_page(signed.headers):
            reason = "Presigned URLs can't be embedded in the web app. Open the URL directly instead."
            raise S3SignatureInvalid(s3_code="AccessDenied", reason=reason)
        url = presigned.parse(signed, clock.wall_us() // 10**6, self._policy.presigned_days)
        try:
            issuer = await self._accounts.find_s3_presigner(url.key_id, url.verify)
        except _PRIVATE_ERRORS as error:
            reason = "This URL no longer works. Ask for a new one."
            raise S3SignatureInvalid(s3_code="AccessDenied", reason=reason) from error
        plain = presigned.remove_signature(signed)
        return await self._run(
            operation, S3Request(request, issuer, bucket, key, plain.query, plain.headers, None, url.key_id)
        )

    async def _run(self, operation: Operation, request: S3Request) -> Response:
        features.check_headers(request.headers, is_encrypting=self._policy.is_encrypting)
        check_version_id(request.query.get("versionId"))
        response = await operation.handler(request)
        if self._policy.is_encrypting and operation.is_upload:
            response.headers[features.ENCRYPTION_HEADER] = features.SERVER_KEY_ENCRYPTION
        return response


def _is_loaded_by_own_page(headers: Mapping[str, str]) -> bool:
    """Return whether one of our pages wants this as a resource. They trust every script from their own origin."""
    return headers.get("sec-fetch-site") == "same-origin" and headers.get("sec-fetch-mode") != "navigate"


def _is_signed(scope: Scope) -> bool:
    """Return whether a request has an AWS signature. Any version counts, so that old clients get a clear error."""
    return any(name == b"authorization" and value.startswith(b"AWS") for name, value in scope["headers"])
