"""Scenario: a browser resumes a download and downloads a folder, with the production defaults."""

import io
import zipfile

import pytest

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import CHUNK, content

pytestmark = pytest.mark.story


def test_browser_downloads_file_range_and_folder_as_zip(production):
    alice = production.enroll("alice@example.org")
    film = content(CHUNK + 100)
    folder = alice.mkdir("trip")
    file_id = alice.upload("film.bin", film, folder=folder).file_id
    browser = CookieClient(alice)
    response = browser.get(f"/files/{file_id}/film.bin", headers={"Range": f"bytes={CHUNK - 1}-"})
    assert response.status_code == 206
    assert response.content == film[CHUNK - 1 :]

    archive = zipfile.ZipFile(io.BytesIO(browser.get("/zip", params={"id": folder}).content))
    assert archive.read("trip/film.bin") == film
