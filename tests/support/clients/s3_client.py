"""Use a drive through S3, with boto3 or with individual signed requests."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import hmac
import secrets
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

import botocore.config
import botocore.session
import pytest
import requests
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from support.clients.grpc_user import CALL_S
from support.processes.program import HOST

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from support.clients.grpc_user import GrpcUser

REGION = "us-east-1"
PART = 5 << 20
UNSIGNED = "UNSIGNED-PAYLOAD"


class S3Client:
    """A client with a new access key. `options`: the key's options. `api` is boto3's client, without retries."""

    def __init__(self, user: GrpcUser, bucket: str = "", **options: Any) -> None:
        self.user = user
        self.key_name = secrets.token_hex(4)
        self.added = user.add_key(self.key_name, **options)
        self.credentials = Credentials(self.added.s3_access_key_id, self.added.s3_secret_access_key)
        self.origin = f"http://{HOST}:{user.cluster.settings['web_port']}"
        self.api = connect(self.origin, self.credentials)
        self.bucket = bucket

    def __getattr__(self, operation: str) -> Any:
        """Return one of boto3's operations, for this client's bucket."""
        return functools.partial(getattr(self.api, operation), Bucket=self.bucket)

    def put(self, key: str, content: bytes = b"", **options: Any) -> str:
        """Store an object, and return its ETag."""
        return self.put_object(Key=key, Body=content, **options)["ETag"]

    def read(self, key: str, **options: Any) -> bytes:
        return self.get_object(Key=key, **options)["Body"].read()

    def list_keys(self, page_size: int = 1000, **options: Any) -> list[str]:
        """Return the keys and common prefixes on all pages."""
        paginator = self.api.get_paginator("list_objects_v2")
        names = []
        for page in paginator.paginate(Bucket=self.bucket, PaginationConfig={"PageSize": page_size}, **options):
            keys = [item["Key"] for item in page.get("Contents", [])]
            prefixes = [item["Prefix"] for item in page.get("CommonPrefixes", [])]
            names += sorted(keys + prefixes) if prefixes else keys
        return names

    def send_parts(self, key: str, parts: Mapping[int, bytes], **options: Any) -> dict[str, Any]:
        """Upload parts in the given order, and return the arguments that complete the upload."""
        upload = {"Key": key, "UploadId": self.create_multipart_upload(Key=key, **options)["UploadId"]}
        etags = {number: self.upload_part(**upload, PartNumber=number, Body=parts[number])["ETag"] for number in parts}
        listed = [{"PartNumber": number, "ETag": etags[number]} for number in sorted(etags)]
        return {**upload, "MultipartUpload": {"Parts": listed}}

    def presign(
        self,
        key: str | None,
        *,
        version: str = "s3v4",
        operation: str = "get_object",
        expires_s: int = 3600,
        origin: str = "",
        **options: Any,
    ) -> str:
        """Return a presigned URL. botocore's name for signature version 2 is "s3"."""
        api = connect(origin or self.origin, self.credentials, version)
        parameters = {"Bucket": self.bucket, **({"Key": key} if key else {}), **options}
        return api.generate_presigned_url(operation, parameters, expires_s)

    def sign(self, method: str, path: str, headers: Mapping[str, str] | None = None, **options: Any) -> dict[str, str]:
        return sign(self.credentials, method, self.origin + path, headers or {}, **options)

    def send(
        self, method: str, path: str, headers: Mapping[str, str], body: Any = None, **options: Any
    ) -> requests.Response:
        with requests.Session() as session:
            session.trust_env = False
            return session.request(method, self.origin + path, data=body, headers=headers, timeout=CALL_S, **options)


@functools.cache
def _get_session() -> botocore.session.Session:
    return botocore.session.Session()


def connect(origin: str, credentials: Credentials, version: str = "s3v4", **s3_options: object) -> Any:
    config = botocore.config.Config(
        s3={"addressing_style": "path", **s3_options},
        signature_version=version,
        retries={"total_max_attempts": 1},
        proxies={},
        read_timeout=CALL_S,
    )
    return _get_session().create_client(
        "s3",
        REGION,
        endpoint_url=origin,
        aws_access_key_id=credentials.access_key,
        aws_secret_access_key=credentials.secret_key,
        config=config,
    )


def sign(
    credentials: Credentials,
    method: str,
    url: str,
    headers: Mapping[str, str],
    *,
    payload: str = UNSIGNED,
    at: datetime | None = None,
) -> dict[str, str]:
    """Return the headers with a signature computed by botocore, for any time and any form of body."""
    timestamp = (at or datetime.now(UTC)).strftime("%Y%m%dT%H%M%SZ")
    request = AWSRequest(method, url, {**headers, "X-Amz-Date": timestamp, "X-Amz-Content-SHA256": payload})
    request.context["timestamp"] = timestamp
    auth = S3SigV4Auth(credentials, "s3", REGION)
    signature = auth.signature(auth.string_to_sign(request, auth.canonical_request(request)), request)
    names = auth.signed_headers(auth.headers_to_sign(request))
    authorization = f"AWS4-HMAC-SHA256 Credential={auth.scope(request)}, SignedHeaders={names}, Signature={signature}"
    return {**request.headers, "Authorization": authorization}


def encode_frames(
    frames: Sequence[bytes], trailer: str = "", signed: tuple[str, Mapping[str, str]] | None = None
) -> bytes:
    """Return an aws-chunked body. `trailer` is "name:value". `signed` is the secret and the request's headers."""
    if signed is None:
        content = b"".join(b"%x\r\n%s\r\n" % (len(frame), frame) for frame in frames)
        return content + b"0\r\n" + (f"{trailer}\r\n" if trailer else "").encode() + b"\r\n"
    secret, headers = signed
    timestamp = headers["X-Amz-Date"]
    scope = f"{timestamp[:8]}/{REGION}/s3/aws4_request"
    key = functools.reduce(
        lambda key, part: hmac.digest(key, part.encode(), "sha256"), scope.split("/"), f"AWS4{secret}".encode()
    )
    previous = headers["Authorization"][-64:]

    def sign_next(kind: str, *contents: bytes) -> str:
        nonlocal previous
        hashes = [hashlib.sha256(content).hexdigest() for content in contents]
        text = "\n".join([f"AWS4-HMAC-SHA256-{kind}", timestamp, scope, previous, *hashes])
        previous = hmac.digest(key, text.encode(), "sha256").hex()
        return previous

    body = b""
    for frame in [*frames, b""]:
        body += f"{len(frame):x};chunk-signature={sign_next('PAYLOAD', b'', frame)}\r\n".encode()
        body += frame + b"\r\n" if frame else b""
    if trailer:
        signature = sign_next("TRAILER", f"{trailer}\n".encode())
        body += f"{trailer}\r\nx-amz-trailer-signature:{signature}\r\n".encode()
    return body + b"\r\n"


@contextlib.contextmanager
def rejected(status: int, code: str = "") -> Iterator[None]:
    """Expect an S3 error. The response to a HEAD has no code."""
    with pytest.raises(ClientError) as caught:
        yield
    response = caught.value.response
    assert (response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]["Code"]) == (status, code or str(status))
