"""S3 shares the web app's address, so a request that's meant for one must never get the other's answer."""

import re

import requests

from cloudgrpc.gateway.api.http.page_requests import PAGE_NAMES
from support.clients.s3_client import S3Client, sign
from support.processes.program import ROOT, free_port

BROWSER = {"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}
JAVA = {"Accept": "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}


def test_unsigned_read_never_gets_a_page(s3):
    for path in ("/data/report.csv", "/photos/a.jpg", "/files/a/b", "/admin/a", "/data", "/photos?list-type=2"):
        for method, headers in (("GET", {}), ("HEAD", {}), ("GET", JAVA)):
            assert s3.send(method, path, headers).status_code == 403, (method, path, headers)
        assert "<!doctype html>" in s3.send("GET", path, BROWSER).text.lower()
    for method in ("GET", "PUT"):
        assert "<Code>AccessDenied</Code>" in s3.send(method, "/data/report.csv", {}).text


def test_monitors_get_each_of_the_web_apps_pages(s3):
    source = (ROOT / "cloudgrpc/web/src/app/routes.tsx").read_text(encoding="utf-8")
    assert {"", "admin", *re.findall(r"^  (\w+): \{ title", source, re.MULTILINE)} == PAGE_NAMES
    for name in PAGE_NAMES:
        assert "<!doctype html>" in s3.send("GET", f"/{name}", {}).text.lower()


def test_virtual_host_request_is_rejected_unless_the_host_is_ours(make_cluster):
    urls = {"web_public_url": "https://example.org", "web_other_urls": '["https://home.example.org"]'}
    s3 = S3Client(make_cluster(nodes=1, web_port=free_port(), **urls).enroll("alice@example.org"), "data")
    s3.create_bucket()

    def put(host):
        headers = sign(s3.credentials, "PUT", f"http://{host}/data/{host}", {"Host": host})
        return requests.put(f"{s3.origin}/data/{host}", b"", headers=headers).status_code

    assert [put(host) for host in ("logs.example.org", "a.b.home.example.org", "logs.localhost")] == [400, 400, 400]
    assert [put(host) for host in ("example.org", "home.example.org", "myexample.org")] == [200, 200, 200]
    assert s3.list_keys() == ["example.org", "home.example.org", "myexample.org"]


def test_plus_in_copy_source_is_a_space(s3):
    s3.put("a b", b"space")
    s3.put("a+b", b"plus")
    for source, content in (("data/a+b", b"space"), ("data/a%2Bb", b"plus")):
        assert s3.send("PUT", "/data/copy", s3.sign("PUT", "/data/copy", {"x-amz-copy-source": source})).ok
        assert s3.read("copy") == content
