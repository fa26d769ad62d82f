"""Test that a photo gets its date and thumbnail with the production defaults."""

import io

import pytest
from PIL import Image

from support.clients.cookie_client import CookieClient
from support.files.media_files import jpeg

pytestmark = pytest.mark.story


def test_uploaded_photo_gets_thumbnail_and_date_without_using_quota(production):
    alice = production.enroll("alice@example.org")
    photo = jpeg()
    file_id = alice.upload("IMG_0001.jpg", photo).file_id
    thumbnail = CookieClient(alice).get(f"/thumbnails/{file_id}")
    with Image.open(io.BytesIO(thumbnail.content)) as picture:
        assert picture.size == (256, 256)
    assert alice.ls().files[0].media.taken_at == "2024-03-15T18:30:12"
    assert alice.storage().used_bytes == len(photo)
