"""A file's MIME type doesn't depend on how it was uploaded or on the system's MIME type table."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc.core.files.mime_types import UNKNOWN_TYPE
from cloudgrpc.gateway.meta.migrations import backfills
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.cookie_client import CookieClient
from support.clients.grpc_user import small_file
from support.processes.program import ROOT

pytestmark = pytest.mark.both_databases

TYPES = {
    "a.JPG": "image/jpeg",
    "a.webp": "image/webp",
    "a.m4a": "audio/mp4",
    "a.flac": "audio/flac",
    "a.mkv": "video/x-matroska",
    "a.docx": "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
    "jpg": UNKNOWN_TYPE,
}


def test_upload_without_mime_type_gets_type_from_file_name(user):
    methods = {
        "stream": lambda name, folder: user.upload(name, b"x", folder=folder),
        "batch": lambda name, folder: user.upload_small(small_file(name, b"x", folder=folder)),
        "page": lambda name, folder: CookieClient(user).upload(name, b"x", folder),
        "link": lambda name, folder: requests.put(
            user.link(folder, access="upload").url, b"x", params={"name": name}
        ).raise_for_status(),
    }
    for method, upload in methods.items():
        folder = user.mkdir(method)
        for name in TYPES:
            upload(name, folder)
        assert {file.filename: file.mime_type for file in user.ls(folder).files} == TYPES, method
    usage = user.cluster.storage.GetStorageUsage(pb.StorageUsageRequest(session_token=user.token))
    assert dict(usage.usage_by_type) == dict.fromkeys(TYPES.values(), len(methods))


def test_audio_type_reported_by_chrome_is_kept_and_plays_from_link(user):
    (stored,) = user.upload_small(small_file("a.m4a", b"x", mime_type="audio/x-m4a"))
    url = user.link(stored.file_id).url
    assert user.ls().files[0].mime_type == "audio/x-m4a"
    assert "<audio" in requests.get(url).text
    assert requests.get(f"{url}?view=1").headers["Content-Type"] == "audio/mp4"


def test_upgrade_fills_in_missing_mime_types(database, alice):
    for name in [*TYPES, "typed.jpg"]:
        database.commit(database.begin(alice, name, 0, mime_type=UNKNOWN_TYPE if name in TYPES else "text/plain"))
    database.run(backfills.run)
    rows = database.rows("SELECT name, mime_type FROM entry JOIN version ON version.entry_id = entry.entry_id")
    assert dict(rows) == {**TYPES, "typed.jpg": "text/plain"}


def test_no_module_uses_system_mime_types():
    modules = (ROOT / "cloudgrpc").rglob("*.py")
    assert not [path for path in modules if "mimetypes" in path.read_text(encoding="utf-8")]
