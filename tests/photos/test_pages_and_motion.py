"""Test the pages of PDFs and the videos of Motion Photos over real HTTP, for users and for a link's visitors."""

from __future__ import annotations

import io
import os

import pytest
import requests
from PIL import Image

from support.clients.cookie_client import CookieClient
from support.clients.file_transfers import new_user
from support.clusters.settings import IDLE
from support.files.media_files import DOUALA, coloured_pdf, jpeg, motion_photo, page_colour, video
from support.processes.installed_programs import installed
from support.processes.program import free_port

LOCATION = b"+04.0500+009.7000"


def upload_and_read(user, name, content):
    file_id = user.upload(name, content).file_id
    CookieClient(user).get(f"/thumbnails/{file_id}")
    return file_id


def film_with_location():
    film = video(position=DOUALA, ending="mov", seconds=1)
    assert LOCATION in film
    return film


def test_pdf_pages_are_rendered_for_owner_and_visitors_only(user):
    file_id = user.upload("lease.pdf", coloured_pdf(3)).file_id
    browser = CookieClient(user)
    assert browser.get(f"/pages/{file_id}").json() == {"pageCount": 3, "width": 595, "height": 840}
    page = browser.get(f"/pages/{file_id}?page=3").content
    with Image.open(io.BytesIO(page)) as image:
        assert image.width > 1000
        assert image.getpixel((500, 500)) == pytest.approx(page_colour(3), abs=6)
    assert [browser.get(f"/pages/{file_id}?page={number}").status_code for number in (0, 4, "x")] == [404, 404, 400]
    assert CookieClient(new_user(user.cluster)).get(f"/pages/{file_id}?page=3").status_code == 404

    link = user.link(file_id)
    url = f"{link.url}?pages=1&page=3"
    assert requests.get(url).content == page
    for terms in ({"max_downloads": 1}, {"max_downloads": 0, "password": "a long secret"}):
        user.change_link(link.link_id, **terms)
        assert not requests.get(url).ok


def test_damaged_pdf_and_other_files_have_no_pages(user):
    for name in ("damaged.pdf", "notes.txt"):
        assert CookieClient(user).get(f"/pages/{user.upload(name, b'%PDF-1.4').file_id}").status_code == 404


@pytest.mark.parametrize(("maker", "name"), [("pixel", "PXL.MP.jpg"), ("samsung heic", "20240315.heic")])
def test_motion_photo_video_plays_without_its_location(user, maker, name):
    installed("ffmpeg")
    file_id = upload_and_read(user, name, motion_photo(film_with_location(), maker))
    assert user.ls().files[0].media.duration_ms == 1000
    response = CookieClient(user).get(f"/motions/{file_id}")
    assert (response.headers["Content-Type"], b"avc1" in response.content) == ("video/mp4", True)
    assert LOCATION not in response.content
    assert b"loci" not in response.content

    link = user.link(file_id, hide_position=True)
    assert "?play=1" in requests.get(link.url).text
    assert requests.get(f"{link.url}?motion=1").content == response.content
    assert LOCATION not in requests.get(f"{link.url}?download=1").content
    user.change_link(link.link_id, max_downloads=1)
    assert requests.get(f"{link.url}?motion=1").status_code == 404


def test_plain_photo_has_no_motion(user):
    file_id = upload_and_read(user, "a.jpg", jpeg())
    assert CookieClient(user).get(f"/motions/{file_id}").status_code == 404
    assert "?play=1" not in requests.get(user.link(file_id).url).text


@pytest.mark.slow
def test_without_ffmpeg_original_motion_video_is_served_unless_link_hides_location(make_cluster):
    installed("ffmpeg")
    film = film_with_location()
    cluster = make_cluster(nodes=1, start=False, web_port=free_port(), **IDLE)
    cluster.start_gateway(ready=False)
    cluster.gateway.kill()
    cluster.gateway.prefix = [installed("env"), f"PATH={os.devnull}"]
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)
    cluster.start_node("node1")
    user = new_user(cluster)
    file_id = upload_and_read(user, "a.jpg", motion_photo(film, "samsung"))
    assert CookieClient(user).get(f"/motions/{file_id}").content == film
    url = user.link(file_id, hide_position=True).url
    assert requests.get(f"{url}?motion=1").status_code == 404
    assert "?play=1" not in requests.get(url).text
