"""The signature, frame and XML parsers accept what clients send, and reject anything else with an S3 error."""

import base64
import contextlib
import itertools
from datetime import UTC, datetime
from urllib.parse import quote, urlencode
from xml.sax.saxutils import escape

import pytest
from botocore.credentials import Credentials
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.s3 import checksums, frames, signature
from cloudgrpc.core.s3.payload import Payload
from cloudgrpc.errors import S3Error
from cloudgrpc.gateway.api.s3 import bodies
from support.clients.s3_client import encode_frames, sign

pytestmark = pytest.mark.quick

CREDENTIALS = Credentials("id", "secret")
NOW = datetime(2027, 1, 4, tzinfo=UTC)
FRAMED_FORMS = [
    "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
    "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
    "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
]

texts = st.text(st.characters(codec="utf-8"), max_size=8)
header_values = st.text(st.characters(min_codepoint=32, max_codepoint=126), max_size=12).map(str.strip)
frame_lists = st.lists(st.binary(min_size=1, max_size=40), max_size=4)
keys = st.text(st.characters(codec="utf-8", exclude_categories=["Cc", "Cn"]), min_size=1, max_size=10)


@st.composite
def mutations(draw, original):
    """Replace a short slice of some bytes."""
    start = draw(st.integers(0, len(original)))
    inserted = draw(st.binary(max_size=3) | st.sampled_from([b"\r\n", b"0", b"f" * 20, b"/", b",", b"<a>", b"&x;"]))
    return original[:start] + inserted + original[start + draw(st.integers(0, 6)) :]


def make_request(path="/b/k", query=None, headers=None, payload="UNSIGNED-PAYLOAD"):
    url = f"https://drive.test{quote(path)}?{urlencode(query or {}, quote_via=quote)}"
    sent = sign(CREDENTIALS, "PUT", url, headers or {}, payload=payload, at=NOW)
    received = {"host": "drive.test"} | {name.lower(): value for name, value in sent.items()}
    return signature.SignedRequest("PUT", quote(path), query or {}, received), sent


def verify(request, **changed_headers):
    headers = {**request.headers, **changed_headers}
    changed = signature.SignedRequest(request.method, request.path, request.query, headers)
    return signature.verify(changed, signature.parse_authorization(headers, int(NOW.timestamp())), "secret")


@given(texts, st.dictionaries(texts.filter(bool), texts, max_size=3), header_values)
def test_signature_from_botocore_is_accepted_until_a_header_changes(key, query, value):
    request, _ = make_request(f"/b/{key}", query, {"x-amz-meta-a": value})
    verify(request)
    with pytest.raises(S3Error):
        verify(request, **{"x-amz-meta-a": value + "x"})


@given(st.sampled_from(["authorization", "x-amz-date"]), st.data())
def test_damaged_signature_is_rejected_with_an_s3_error(name, data):
    request, _ = make_request()
    original = request.headers[name]
    damaged = data.draw(mutations(original.encode())).decode("latin-1")
    with contextlib.suppress(S3Error):
        verify(request, **{name: damaged})
        assert original[-64:] in damaged


def test_host_must_be_signed():
    request, _ = make_request()
    with pytest.raises(S3Error, match="host header must be signed"):
        verify(request, authorization=request.headers["authorization"].replace("host;", ""))


def test_signature_survives_a_proxy_that_rewrites_accept_encoding():
    request, _ = make_request(headers={"accept-encoding": "identity"})
    verify(request, **{"accept-encoding": "gzip, br"})


def make_framed_request(form, content_frames):
    content = b"".join(content_frames)
    hasher = checksums.make_hasher("crc64nvme")
    hasher.update(content)
    trailer = f"x-amz-checksum-crc64nvme:{checksums.encode(hasher.digest())}" if form.endswith("TRAILER") else ""
    headers = {"x-amz-decoded-content-length": str(len(content))}
    headers |= {"x-amz-trailer": trailer.partition(":")[0]} if trailer else {}
    request, sent = make_request(headers=headers, payload=form)
    return request, encode_frames(content_frames, trailer, ("secret", sent) if "AWS4" in form else None)


def decode(request, body, cuts=()):
    payload = Payload(request.headers, verify(request))
    bounds = itertools.pairwise([0, *sorted(cuts), len(body)])
    pieces = [piece for start, stop in bounds for piece in payload.decode(memoryview(body)[start:stop])]
    payload.digest(pieces)
    content = b"".join(pieces)
    payload.finish()
    return content


@given(st.sampled_from(FRAMED_FORMS), frame_lists, st.data())
def test_frames_decode_however_the_body_is_split(form, content_frames, data):
    request, body = make_framed_request(form, content_frames)
    assert decode(request, body, data.draw(st.lists(st.integers(0, len(body))))) == b"".join(content_frames)


@given(st.sampled_from(FRAMED_FORMS), frame_lists, st.data())
def test_damaged_or_truncated_frames_never_give_other_content(form, content_frames, data):
    request, body = make_framed_request(form, content_frames)
    damaged = data.draw(mutations(body) | st.integers(0, len(body)).map(lambda length: body[:length]))
    with contextlib.suppress(S3Error):
        assert decode(request, damaged) == b"".join(content_frames)


@pytest.mark.parametrize("header", [{"x-amz-trailer": "x-amz-checksum-crc32"}, {"x-amz-decoded-content-length": "7"}])
def test_frames_are_never_stored_as_content(header):
    request, _ = make_request(headers=header)
    with pytest.raises(S3Error, match="STREAMING"):
        decode(request, encode_frames([b"content"]))


def test_trailer_of_signed_frames_needs_its_own_signature():
    request, body = make_framed_request(FRAMED_FORMS[1], [b"content"])
    unsigned, name, _ = body.partition(b"x-amz-trailer-signature:")
    for damaged in (unsigned + b"\r\n", unsigned + name + b"0" * 64 + b"\r\n\r\n"):
        with pytest.raises(S3Error, match="signature"):
            decode(request, damaged)


def test_announced_trailer_is_required():
    request, _ = make_framed_request(FRAMED_FORMS[2], [b"content"])
    with pytest.raises(S3Error, match="trailer"):
        decode(request, encode_frames([b"content"]))


@pytest.mark.parametrize("body", [b"1" * 200, b"0\r\n" + b"x" * 2000, b"1\r\nx\r\n" * 2000])
def test_frame_headers_trailers_and_tiny_frames_are_bounded(body):
    with pytest.raises(S3Error):
        frames.FrameDecoder(None).feed(memoryview(body))


# The check values from the catalogue of CRC algorithms, for "123456789".
@pytest.mark.parametrize(
    ("algorithm", "check"), [("crc32", "cbf43926"), ("crc32c", "e3069283"), ("crc64nvme", "ae8b14860a799888")]
)
def test_crc_of_parts_combines_to_the_standard_value(algorithm, check):
    parts = []
    for part in (b"1234", b"", b"56789"):
        hasher = checksums.make_hasher(algorithm)
        hasher.update(part[:2])
        hasher.update(memoryview(part)[2:])
        parts.append((checksums.encode(hasher.digest()), len(part)))
    assert base64.b64decode(checksums.combine(algorithm, checksums.FULL_OBJECT, parts)).hex() == check


def format_deletions(names, namespace=""):
    objects = "".join(f"<Object><Key>{escape(name)}</Key></Object>" for name in names)
    return f"<Delete{namespace}>{objects}</Delete>".encode()


@given(st.lists(keys, min_size=1, max_size=4), st.sampled_from(["", ' xmlns="urn:any"']))
def test_keys_in_xml_are_kept_exactly(names, namespace):
    objects, _ = bodies.parse_deletions(format_deletions(names, namespace))
    assert [fields["Key"] for fields in objects] == names


@given(st.data())
def test_damaged_xml_is_rejected_with_an_s3_error(data):
    part = f"<Part><PartNumber>1</PartNumber><ETag>{'0' * 32}</ETag></Part>"
    completion = f'<?xml version="1.0" encoding="UTF-8"?><CompleteMultipartUpload>{part}</CompleteMultipartUpload>'
    with contextlib.suppress(S3Error):
        assert len(bodies.parse_parts(data.draw(mutations(completion.encode())))) == 1
    with contextlib.suppress(S3Error):
        assert len(bodies.parse_deletions(data.draw(mutations(format_deletions(["a"]))))[0]) == 1


@pytest.mark.parametrize(
    "body",
    [
        b'<!DOCTYPE Delete [<!ENTITY a "b">]><Delete><Object><Key>&a;</Key></Object></Delete>',
        b"<Delete><Object><Key>a<b/>c</Key></Object></Delete>",
        b"<Delete><Object><Key>a</Key><Key>b</Key></Object></Delete>",
        b"<Delete><Object><Key></Key></Object></Delete>",
        b"<Delete>" + b"<a>" * 100,
        format_deletions(["a"] * 1001),
    ],
    ids=["entity", "nested", "repeated", "empty", "deep", "long"],
)
def test_xml_with_entities_or_past_a_limit_is_rejected(body):
    with pytest.raises(S3Error):
        bodies.parse_deletions(body)
