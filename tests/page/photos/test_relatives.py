"""Tests for sharing an iPhone photo and video over a slow connection, to a browser that supports neither format."""

from __future__ import annotations

from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import someone
from support.clients.other_browsers import firefox
from support.installed import installed
from support.media_files import heic, is_upright, video
from support.program import PATIENCE_S, free_port
from support.servers.tcp_proxy import Line
from support.settings import CALM

pytestmark = pytest.mark.slow

WAITING = "We're preparing a smaller version that plays on any phone and on slow connections."
PLAY = "(video) => void (video.muted = true, video.play().catch(() => {}))"
HAS_PLAYED = "(video) => video.currentTime > 0 && video.videoWidth === 320 && /copy|videos/.test(video.currentSrc)"


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    installed("ffmpeg")
    return make_shared_cluster(nodes=2, web_port=free_port(), previews_video_copy_mb=20, **CALM)


@pytest.fixture
def line(cluster):
    with Line(cluster.settings["web_port"]) as slow:
        slow.down.bytes_s = 1_600_000 // 8
        yield slow


def shared(user, line):
    """Return the throttled URL of a link that contains a photo followed by a video."""
    photo_id = user.upload("IMG_1.HEIC", heic()).file_id
    link = user.link_several(photo_id, hide_position=True)
    user.change_album(link.album_id, added_ids=[user.upload("IMG_2.MOV", video(is_hevc=True)).file_id])
    return f"http://{line.address}{urlsplit(link.url).path}"


def has_played(tab):
    player = tab.page.locator("video")
    tab.cluster.wait(lambda: player.evaluate(PLAY) or player.evaluate(HAS_PLAYED), 6 * PATIENCE_S)


def test_a_relative_with_chromium_gets_the_photo_as_jpeg_and_the_video_once_its_copy_exists(visit, cluster, line):
    tab = visit(cluster, f"{shared(someone(cluster), line)}/1", "phone")
    expect(tab.page.get_by_alt_text("IMG_1.HEIC")).not_to_have_js_property("naturalWidth", 0)
    name, saved = tab.download(lambda: tab.press("Download as JPEG", "link"))
    assert (name, is_upright(saved.read_bytes())) == ("IMG_1.jpg", True)
    tab.is_accessible()
    with tab.page.expect_response("**/2") as opened:  # the first visit requests the video copy
        tab.press("Next", "link")
    assert f'id="copy-waiting" role="status" ><p>{WAITING}' in opened.value.text()
    has_played(tab)
    expect(tab.page.locator(".note:visible")).to_have_count(0)


@pytest.mark.release
def test_a_relative_with_firefox_sees_the_photo_and_the_video(cluster, line, tmp_path):
    address = shared(someone(cluster), line)
    with firefox(tmp_path) as window:
        window.open(f"{address}/1")
        window.until("return document.querySelector('.slide img').naturalWidth > 0")
        window.sees("a", "Download as JPEG")
        window.press("a", "Next")
        window.until(f"const video = document.querySelector('video'); ({PLAY})(video); return ({HAS_PLAYED})(video)")


def test_the_drive_says_that_a_copy_is_prepared_and_then_plays_it(visit, cluster):
    user = someone(cluster)
    user.upload("IMG_1.HEIC", heic())
    user.upload("IMG_2.MOV", video(is_hevc=True))
    tab = visit(user, "/", "phone", "fr")
    assert tab.download(lambda: tab.menu("IMG_1.HEIC", "More options", "Download as JPEG"))[0] == "IMG_1.jpg"
    tab.link("IMG_2.MOV").tap()
    tab.page.locator("video").evaluate(PLAY)
    tab.sees(WAITING)
    expect(tab.page.get_by_text(tab.say(WAITING))).to_be_hidden(timeout=6000 * PATIENCE_S)
    has_played(tab)
    expect(tab.page.locator("video")).to_be_visible()
