"""A presigned URL lets anyone read one object for a while. tests/links/test_abuse.py covers the visitors' check."""

from datetime import UTC, datetime, timedelta

import pytest
import requests

from support.clients.s3_client import S3Client
from support.processes.program import free_port

DAY_S = 24 * 3600
VERSIONS = pytest.mark.parametrize("version", ["s3", "s3v4"], ids=["v2", "v4"])


def get_error(response):
    return response.status_code, response.text.partition("<Code>")[2].partition("</Code>")[0]


@VERSIONS
def test_presigned_url_serves_exact_bytes_ranges_and_overrides(s3, version):
    key = "Santé/a b+c%20?.txt"
    s3.put(key, b"0123456789", Metadata={"colour": "red"})
    url = s3.presign(key, version=version, expires_s=7 * DAY_S)
    response = requests.get(url)
    assert (response.content, response.headers["x-amz-meta-colour"]) == (b"0123456789", "red")
    # Docker sends its registry's credentials along after a redirect.
    assert requests.get(url, headers={"Range": "bytes=2-4"}, auth=("user", "password")).content == b"234"
    head = requests.head(s3.presign(key, version=version, operation="head_object"))
    assert (head.status_code, head.headers["Content-Length"]) == (200, "10")

    disposition = 'attachment; filename="été & co.txt"'
    renamed = s3.presign(key, version=version, ResponseContentDisposition=disposition, ResponseContentType="text/csv")
    headers = requests.get(renamed).headers
    assert (headers["Content-Disposition"].encode("latin-1").decode(), headers["Content-Type"]) == (
        disposition,
        "text/csv",
    )


@VERSIONS
def test_presigned_url_allows_nothing_but_its_own_read(s3, version):
    s3.put("a", b"public")
    s3.put("b", b"private")
    s3.put("folder/")
    url = s3.presign("a", version=version, expires_s=3600)
    longer = url.replace("Expires=3600", "Expires=3601") if version == "s3v4" else url[:-10] + str(int(url[-10:]) + 1)
    for changed in (url.replace("/data/a", "/data/b"), f"{url}&response-content-type=text/html", longer):
        assert get_error(requests.get(changed)) == (403, "SignatureDoesNotMatch")
    for response in (
        requests.delete(url),
        requests.put(s3.presign("a", version=version, operation="put_object"), b"replaced"),
        requests.delete(s3.presign("a", version=version, operation="delete_object")),
        requests.get(s3.presign(None, version=version, operation="list_objects")),
        requests.get(s3.presign("a", version=version, operation="get_object_tagging")),
        requests.get(s3.presign("folder/", version=version)),
    ):
        assert get_error(response) == (501, "NotImplemented")
    assert s3.read("a") == b"public"


@VERSIONS
def test_presigned_url_must_be_current_and_last_at_most_a_week(s3, version):
    s3.put("a", b"public")
    assert get_error(requests.get(s3.presign("a", version=version, expires_s=8 * DAY_S))) == (403, "AccessDenied")
    assert get_error(requests.get(s3.presign("a", version=version).partition("&")[0] + "&X-Amz-Signature=")) == (
        400,
        "AuthorizationQueryParametersError",
    )


def test_presigned_urls_expire(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, web_port=free_port())
    s3 = S3Client(cluster.enroll("alice@example.org"), "data")
    s3.create_bucket()
    s3.put("a")
    urls = [s3.presign("a", version=version, expires_s=s) for s in (3600, 3 * 3600) for version in ("s3", "s3v4")]
    cluster.advance(2 * 3600)
    assert [requests.get(url).status_code for url in urls] == [403, 403, 200, 200]


def test_revoking_key_ends_its_presigned_urls_without_naming_it(s3):
    s3.put("a", b"public")
    url = s3.presign("a")
    assert requests.get(url).content == b"public"
    s3.user.cluster.change(f"UPDATE access_key SET until_at = 1 WHERE key_id = '{s3.credentials.access_key}'")
    expired = requests.get(url)
    assert (get_error(expired), s3.key_name in expired.text) == ((403, "AccessDenied"), False)

    other = S3Client(s3.user, "data", read_only=True)
    url = other.presign("a")
    assert requests.get(url).content == b"public"
    s3.user.revoke_key(other.key_name)
    assert get_error(requests.get(url)) == (403, "AccessDenied")


def test_presigned_object_can_be_embedded_elsewhere_but_never_runs_or_is_cached(s3):
    def get_headers(content_type):
        s3.put("a", b"<script>alert(1)</script>", ContentType=content_type, ContentDisposition="inline")
        return requests.get(s3.presign("a")).headers

    picture = get_headers("image/png")
    assert (picture["Content-Disposition"], picture["Cross-Origin-Resource-Policy"]) == ("inline", "cross-origin")
    assert "frame-ancestors" not in picture["Content-Security-Policy"]
    assert (picture["Vary"], "no-store" in picture["Cache-Control"]) == ("*", True)
    for content_type in ("text/html", "image/svg+xml", "image/png, text/html"):
        page = get_headers(content_type)
        assert (page["Content-Disposition"], page["X-Content-Type-Options"]) == ("attachment", "nosniff")
        assert page["Content-Security-Policy"].startswith("sandbox;")

    as_script = {"Sec-Fetch-Mode": "no-cors", "Sec-Fetch-Dest": "script"}
    for site, status in (("cross-site", 200), ("same-origin", 403)):
        assert requests.get(s3.presign("a"), headers={**as_script, "Sec-Fetch-Site": site}).status_code == status


@pytest.mark.parametrize(
    ("settings", "statuses"), [({"links_enabled": False}, [403, 403]), ({"links_max_days": 1}, [200, 403])]
)
def test_presigned_urls_follow_the_settings_for_public_links(make_cluster, settings, statuses):
    s3 = S3Client(make_cluster(nodes=1, web_port=free_port(), **settings).enroll("alice@example.org"), "data")
    s3.create_bucket()
    s3.put("a")
    assert [requests.get(s3.presign("a", expires_s=days * DAY_S)).status_code for days in (1, 2)] == statuses


def test_presigned_url_dated_in_the_future_is_rejected(s3, monkeypatch):
    s3.put("a", b"public")
    with monkeypatch.context() as patch:
        patch.setattr("botocore.auth.get_current_datetime", lambda: datetime.now(UTC) + timedelta(days=30))
        url = s3.presign("a")
    response = requests.get(url)
    assert (get_error(response), "isn't valid yet" in response.text) == ((403, "AccessDenied"), True)
