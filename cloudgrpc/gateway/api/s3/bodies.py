"""Read and parse the XML bodies of S3 requests. An invalid one raises S3RequestInvalid."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc.core.s3 import checksums
from cloudgrpc.core.s3.completion import MAX_PART_NUMBER, ListedPart
from cloudgrpc.core.s3.payload import Payload
from cloudgrpc.errors import InvalidField, S3NotImplemented, S3RequestInvalid
from cloudgrpc.gateway.api.http.http_calls import read_body
from cloudgrpc.gateway.api.s3.requests import check_version_id, parse_number
from cloudgrpc.gateway.api.webdav.bodies import parse_xml

if TYPE_CHECKING:
    from collections.abc import Mapping
    from xml.etree.ElementTree import Element

    from cloudgrpc.gateway.api.s3.requests import S3Request

# Enough for 10,000 parts with their checksums, or for 1,000 long keys.
MAX_BYTES = 4 << 20
MAX_ELEMENTS = 10 * MAX_PART_NUMBER
MAX_DELETIONS = 1000
TIMEOUT_S = 120.0


async def read(request: S3Request, *, has_own_checksum: bool = True) -> bytes:
    """Return a request's verified body. Without `has_own_checksum`, a checksum header is about something else."""
    headers = {
        name: value
        for name, value in request.headers.items()
        if has_own_checksum or not name.startswith(checksums.HEADER_PREFIX)
    }
    payload = Payload(headers, request.chain)
    body = await read_body(request.http, MAX_BYTES, TIMEOUT_S)
    pieces = await asyncio.to_thread(payload.decode, memoryview(body)) if body else []
    await asyncio.to_thread(payload.digest, pieces)
    payload.finish()
    return b"".join(pieces)


def parse_deletions(body: bytes) -> tuple[list[Mapping[str, str]], bool]:
    """Return the fields of each object to delete, and whether to report only failures."""
    root = _parse(body, "Delete")
    objects: list[Mapping[str, str]] = [_read_fields(child) for child in root if _get_name(child) == "Object"]
    if not 0 < len(objects) <= MAX_DELETIONS or not all(fields.get("Key") for fields in objects):
        _reject(f"It must list between 1 and {MAX_DELETIONS} object keys.")
    for fields in objects:
        check_version_id(fields.get("VersionId") or None)
        if unknown := fields.keys() - {"Key", "VersionId", "ETag"}:
            raise S3NotImplemented(reason=f"The {min(unknown)} condition isn't supported when deleting objects.")
    is_quiet = any(_get_name(child) == "Quiet" and (child.text or "").strip() == "true" for child in root)
    return objects, is_quiet


def parse_parts(body: bytes) -> list[ListedPart]:
    """Return the parts that complete a multipart upload."""
    root = _parse(body, "CompleteMultipartUpload")
    parts = [_to_part(_read_fields(child)) for child in root if _get_name(child) == "Part"]
    if not parts:
        _reject("It must list at least one part.")
    return parts


def check_bucket_configuration(body: bytes) -> None:
    """Accept any region for a new bucket, but no other setting. Raises: S3NotImplemented."""
    for child in _parse(body, "CreateBucketConfiguration") if body.strip() else ():
        if _get_name(child) != "LocationConstraint" and len(child):
            raise S3NotImplemented(reason=f"The bucket setting {_get_name(child)} isn't supported.")


def _to_part(fields: Mapping[str, str]) -> ListedPart:
    number = parse_number(fields.get("PartNumber", "").strip(), "PartNumber")
    etag = fields.get("ETag", "").strip().strip('"').lower()
    listed = {name: fields.get(f"Checksum{name.upper()}", "").strip() for name in checksums.ALGORITHMS}
    return ListedPart(number, etag, {name: checksum for name, checksum in listed.items() if checksum})


def _parse(body: bytes, root_name: str) -> Element:
    try:
        root = parse_xml(body, MAX_ELEMENTS)
    except InvalidField as error:
        _reject(str(error))
    if _get_name(root) != root_name:
        _reject(f"The root element must be {root_name}.")
    return root


def _read_fields(element: Element) -> dict[str, str]:
    fields = {_get_name(child): child.text or "" for child in element}
    # With a nested or repeated element, we'd have to guess which key is meant.
    if len(fields) < len(element) or any(len(child) for child in element):
        _reject(f"Each field of {_get_name(element)} must appear once, and contain only text.")
    return fields


def _get_name(element: Element) -> str:
    """Return an element's name without its namespace, which some clients leave out."""
    return element.tag.rpartition("}")[2]


def _reject(problem: str) -> NoReturn:
    raise S3RequestInvalid(s3_code="MalformedXML", reason=f"The XML is invalid. {problem}")
