"""A pupil's phone keeps a class folder through a month of edits, large additions, cut downloads and a full disk."""

from __future__ import annotations

import re
from collections import defaultdict

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import new_user
from support.files.media_files import mp4_box, video
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

MB = 1 << 20
# Chrome's estimate is made up, unless a test has overridden the quota.
MADE_UP_ESTIMATE = "if (navigator.storage) navigator.storage.estimate = async () => ({quota: 2 ** 40, usage: 0})"
PLAY_TO_END = """video => new Promise((resolve, reject) => {
    Object.assign(video, {muted: true, onended: () => resolve(video.currentSrc), onerror: reject}).play();
})"""


class Phone:
    """The pupil's phone. `ranges` lists the bytes that the server started to send for each version of a file."""

    def __init__(self, tab, connection, folder):
        self.tab, self.page, self.connection = tab, tab.page, connection
        self.folder_url = f"/shared/{folder}"
        self.ranges = defaultdict(list)
        tab.context.on("response", self._record)

    def _record(self, response):
        # A player asks for the whole video, but only reads as much as it needs.
        is_download = response.ok and response.request.resource_type != "media"
        if is_download and re.search(r"/files/\w{32}/.*version=\d+$", response.url):
            sent = re.match(r"bytes (\d+)-(\d+)", response.headers.get("content-range", ""))
            start, last = map(int, sent.groups()) if sent else (0, int(response.headers["content-length"]) - 1)
            self.ranges[response.url].append(range(start, last + 1))

    def count_responses(self):
        return sum(map(len, self.ranges.values()))

    def count_max_downloads_of_one_byte(self):
        return max(sum(one.start in other for other in sent) for sent in self.ranges.values() for one in sent)

    def open(self, path):
        self.page.goto(path, wait_until="commit")

    def expect_marked(self, *names):
        expect(self.page.locator("[data-id]:has(.mark.offline) .file")).to_have_text(list(names))

    def expect_dated_copy(self, name, text, label="Offline copy · "):
        self.tab.link(name).tap()
        expect(self.page.locator(".reading pre")).to_contain_text(text)
        expect(self.page.locator("h1").get_by_text(label)).to_be_visible()
        self.tab.press("Back to folder", "link")

    def update(self):
        self.page.get_by_role("button", name="Update (").tap()


def test_offline_class_folder_is_current_or_dated_all_month(visit, user):
    teacher = new_user(user.cluster)
    folder = teacher.mkdir("Class")
    teacher.upload("exam.txt", b"Exam on Monday", folder=folder)
    teacher.share(folder, user.email, "read")
    with TcpProxy(user.cluster.settings["web_port"]) as connection:
        tab = visit(user, "about:blank", "phone", base_url=f"http://{connection.address}")
        tab.context.add_init_script(MADE_UP_ESTIMATE)
        phone = Phone(tab, connection, folder)
        phone.open(phone.folder_url)
        tab.press("Folder options")
        tab.press("Available offline", "menuitemcheckbox")
        tab.press("Download")
        tab.sees("“Class” is available offline.")

        add_large_file_and_small_changes(phone, teacher, folder)
        fill_phone(phone)
        add_video_and_cut_its_download(phone, teacher, folder)
        assert phone.count_max_downloads_of_one_byte() <= 2
        replace_exam_with_large_version(phone, teacher, folder)
        follow_link_to_folder_that_is_not_kept(phone, teacher, user)


def add_large_file_and_small_changes(phone, teacher, folder):
    teacher.upload("archive.bin", bytes(12 * MB), folder=folder)
    teacher.upload("exam.txt", b"Exam on Tuesday", folder=folder)
    teacher.upload("homework.txt", b"Page 4", folder=folder)
    phone.open(phone.folder_url)
    phone.expect_marked("exam.txt", "homework.txt")
    assert not [url for url in phone.ranges if "archive" in url]
    phone.connection.drop()
    phone.open("/offline")
    phone.tab.sees("Not fully downloaded")
    expect(phone.page.locator(".mark.offline")).to_have_count(0)
    phone.open(phone.folder_url)
    phone.expect_dated_copy("exam.txt", "Exam on Tuesday")
    phone.connection.is_down = False


def fill_phone(phone):
    tab, origin = phone.tab, {"origin": phone.tab.address}
    phone.open("/offline")
    used_bytes = tab.devtools.send("Storage.getUsageAndQuota", origin)["usage"]
    tab.devtools.send("Storage.overrideQuotaForOrigin", {**origin, "quotaSize": used_bytes + 5 * MB})
    phone.update()
    tab.sees("This device is full.")
    responses = phone.count_responses()
    for _ in range(2):
        phone.open("/offline")
        tab.sees("This device is full.")
    assert phone.count_responses() == responses
    tab.devtools.send("Storage.overrideQuotaForOrigin", {**origin, "quotaSize": 1000 * MB})
    tab.press("Try again")
    expect(phone.page.locator(".items .mark.offline")).to_be_visible()


def add_video_and_cut_its_download(phone, teacher, folder):
    tab, connection = phone.tab, phone.connection
    film = video(seconds=0.5) + mp4_box(b"free", bytes(range(251)) * (12 * MB // 251))
    teacher.upload("lesson.mp4", film, folder=folder)
    phone.open("/offline")
    phone.page.get_by_role("button", name="Update (12").wait_for()
    connection.down.hold_after(3 * MB)
    phone.update()
    for _ in range(2):
        connection.down.wait_held()
        expect(phone.page.locator(".items li")).to_contain_text(re.compile(r"Downloading… [1-9]\d%"))
        connection.drop()
        tab.sees("Can't reach the server.")
        connection.down.hold_after(4 * MB)
        connection.is_down = False
    connection.down.release()
    expect(phone.page.locator(".items .mark.offline")).to_be_visible()

    connection.drop()
    phone.open(phone.folder_url)
    tab.link("lesson.mp4").tap()
    assert "&offline=" in phone.page.locator("video[src]").evaluate(PLAY_TO_END)
    assert tab.download(lambda: tab.press("Download"))[1].read_bytes() == film
    connection.is_down = False


def replace_exam_with_large_version(phone, teacher, folder):
    tab, connection = phone.tab, phone.connection
    exam = b"Exam on Friday\n" + b"Revise everything.\n" * (6 * MB // 19)
    teacher.upload("exam.txt", exam, folder=folder)
    phone.open(phone.folder_url)
    phone.expect_marked("archive.bin", "homework.txt", "lesson.mp4")
    connection.up.hold_after(0)
    phone.expect_dated_copy("exam.txt", "Exam on Tuesday", "Outdated offline copy · ")
    connection.up.release()
    tab.link("exam.txt").tap()
    tab.sees("Exam on Friday")
    expect(phone.page.get_by_text("Offline copy · ")).to_have_count(0)
    assert tab.download(lambda: tab.press("Download"))[1].read_bytes() == exam


def follow_link_to_folder_that_is_not_kept(phone, teacher, pupil):
    folder = teacher.mkdir("Sport")
    teacher.upload("teams.txt", b"Red and blue", folder=folder)
    teacher.share(folder, pupil.email, "read")
    phone.connection.drop()
    phone.open(f"/files?id={folder}")
    expect(phone.page).to_have_url(f"{phone.tab.address}/shared/{folder}")
    phone.connection.is_down = False
    phone.tab.lists("teams.txt")
