"""Tests that anything "Free up my phone" says is safe to delete can be downloaded from the drive.

The tests change a simulated phone and its drive, and after each step they compare what the web app says with a model of
the gallery. The seeded random test looks for new bugs. The short tests are regression tests.
"""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta

import pytest
from blake3 import blake3
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.acknowledged_files import dice
from support.clients.file_transfers import limit_quota, someone
from support.clients.simulated_phone import Phone
from support.media_files import jpeg
from support.program import free_port
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node
from support.settings import CALM

pytestmark = pytest.mark.slow

CAMERA = "DCIM/Camera"
WHATSAPP = "WhatsApp Images"
# An album that the user never backs up.
DOWNLOAD = "Download"
PROMISE = re.compile(r"Everything in (?P<albums>.+) up to (?P<day>.+) is safely backed up\.")
# Saves a single remembered folder in the format that version 0.4.0 used.
REMEMBER_AS_BEFORE = """async (entries) => {
    const record = {key: "folder", name: "DCIM", readAt: Date.now(), handle: await folderAt(["DCIM"]), entries};
    const opening = indexedDB.open("cloudgrpc-backup-folder", 1);
    opening.onupgradeneeded = () => opening.result.createObjectStore("folder", {keyPath: "key"});
    await new Promise((done) => opening.onsuccess = done);
    const writing = opening.result.transaction("folder", "readwrite");
    writing.objectStore("folder").put(record);
    await new Promise((done) => writing.oncomplete = done);
    localStorage["backup-folder"] = "yes";
}"""


def march(day):
    return date(2024, 3, day)


class Owner:
    """A user with a phone and a drive, who trusts what the web app says."""

    def __init__(self, tab, user):
        self.tab = tab
        self.page = tab.page
        self.user = user
        self.phone = Phone(tab)
        self.folders = set()
        self.locked = set()
        self.unwanted = set()

    def back_up(self, new_folder=None):
        """Back up the folders that the web app already knows, then add and back up `new_folder`, if given."""
        self.page.goto("/backup")
        if self.folders - self.locked:
            self.phone.send_offered()
        if new_folder:
            self.phone.pick(new_folder)
            self.page.get_by_role("button", name=re.compile("camera folder|another folder")).tap()
            offer = self.page.locator(".backup .figure")
            expect(offer.or_(self.page.locator(".folders li", has_text=new_folder))).to_be_visible()
            self.phone.send_offered()
            self.folders.add(new_folder)

    def set_locked(self, folder, *, is_locked):
        self.phone.set_locked(folder, is_locked=is_locked)
        self.locked = self.locked | {folder} if is_locked else self.locked - {folder}

    def decline(self, path):
        """Say "Mark as unwanted" on the screen that `told_to_delete` has left open."""
        name = path.rpartition("/")[2]
        self.page.get_by_role("button", name=f"Mark as unwanted: {name}").tap()
        expect(self.page.locator(".unwanted")).to_be_visible()
        self.unwanted.add(self.phone.photos[path].content)

    def drive(self):
        """Return a mapping from file ID to content for every file in the drive."""
        found = {}
        folder_ids = [""]
        while folder_ids:
            listing = self.user.ls(folder_ids.pop())
            folder_ids += [folder.folder_id for folder in listing.folders]
            found |= {file.file_id: self.user.download(file.file_id) for file in listing.files}
        return found

    def told_to_delete(self):
        """Open "Free up my phone", verify its promise, and return the paths of the wanted photos it covers."""
        self.page.goto("/backup/free")
        promise = PROMISE.fullmatch(self.page.locator(".verdict h2").inner_text())
        if promise is None:
            return set()
        albums = set(promise["albums"].split(", "))
        last_day = datetime.strptime(promise["day"], "%d %B %Y").date()  # noqa: DTZ007 - a day has no zone
        photos = self.phone.photos
        covered = {path for path, photo in photos.items() if albums & set(path.split("/")) and photo.day <= last_day}
        names = self.page.locator(".deletable .thumbnails .file").all_text_contents()
        pictured = {path for path in photos if path.rpartition("/")[2] in names}

        stored = set(self.drive().values())
        lost = {path for path in covered | pictured if photos[path].content not in stored}
        declined = {path for path in covered - pictured if photos[path].content in self.unwanted}
        assert not lost - declined, promise[0]
        if lost:
            expect(self.page.locator(".verdict")).to_contain_text("you marked as unwanted")
        return covered - declined


@pytest.fixture(scope="module")
def durable(make_shared_cluster):
    """A cluster whose files survive the loss of the server once `back_up_later` has run."""
    settings = {**CALM, "web_port": free_port(), "upkeep_backup_s": 0, "previews_background_workers": 0}
    cluster = make_shared_cluster(nodes=1, capacity_gb=500, movable=True, **settings)
    start_remote_node(cluster, "home")
    save_kit(cluster)
    return cluster


@pytest.fixture
def her(visit, durable):
    """A phone owner with camera photos from 10 and 20 March, both safe to delete."""
    user = someone(durable)
    owner = Owner(visit(user, "about:blank", "phone", timezone_id="Africa/Douala"), user)
    for day in (10, 20):
        owner.phone.take(CAMERA, march(day))
    owner.back_up("DCIM")
    back_up_later(durable)
    durable.wait(lambda: owner.told_to_delete() == set(owner.phone.photos), what="the first promise")
    return owner


def test_nothing_is_promised_from_an_old_list_or_over_the_quota(her):
    first, second = her.phone.photos
    her.phone.edit(second)
    her.set_locked("DCIM", is_locked=True)
    assert her.told_to_delete() == set()
    her.tab.is_accessible()
    her.set_locked("DCIM", is_locked=False)
    her.tab.press("Scan {folder}", folder="DCIM")
    her.tab.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="19 March 2024")

    # The user switches back from the gallery app to the open page.
    her.phone.edit(first)
    her.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    her.tab.sees("Don't delete anything from this phone yet.")
    her.phone.delete(first)
    her.phone.delete(second)
    third = her.phone.take(CAMERA, march(25))
    her.back_up()
    back_up_later(her.user.cluster)
    assert her.told_to_delete() == {third}
    limit_quota(her.user, 1)
    assert her.told_to_delete() == set()
    her.tab.sees("You're over your storage limit. The admin may delete files that don't fit within the limit.")


def test_an_old_photo_holds_back_the_day_in_its_tags_until_she_does_not_want_it(her):
    first, second = her.phone.photos
    old = her.phone.copy_old(CAMERA, march(15))
    assert her.told_to_delete() == {first}
    for group in (".to-keep", ".deletable"):
        expect(her.page.locator(f"{group} img")).to_have_js_property("naturalWidth", 64)
    her.tab.is_accessible()

    her.decline(old)
    assert her.told_to_delete() == {first, second}
    her.back_up()
    expect(her.page.get_by_role("main")).to_contain_text("Skipped 1 item that you marked as unwanted.")
    expect(her.page.get_by_role("main")).not_to_contain_text(re.compile(r"(?<!older photos you can )safe"))
    assert len(her.drive()) == 2
    her.told_to_delete()
    her.page.get_by_role("button", name="Keep this one").tap()
    her.tab.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="14 March 2024")

    # The reminder in Photos doesn't count new photos that are marked as unwanted.
    her.phone.take(CAMERA, march(25))
    unwanted = her.phone.take(CAMERA, march(26))
    her.told_to_delete()
    her.decline(unwanted)
    her.tab.press("Photos", "link")
    expect(her.page.locator(".note")).to_contain_text("1 photo on this device isn't backed up.")


def test_an_import_offers_the_original_of_which_the_drive_has_only_a_smaller_copy(visit, durable):
    user = someone(durable)
    original = jpeg(seed=1)
    smaller = jpeg(size=(64, 48), seed=1)
    file = pb.DeviceFile(mark="phone", size=len(original), checksum=f"blake3:{blake3(original).hexdigest()}")
    backed_up = pb.BackedUpFile(file=file, file_id=user.upload("a.jpg", smaller).file_id, version=1)
    durable.uploads.RecordBackup(pb.RecordBackupRequest(session_token=user.token, files=[backed_up]))

    her = Owner(visit(user, "about:blank", "phone"), user)
    her.phone.write({"Takeout/2019/a.jpg": original, "Takeout/Kribi/a.jpg": original})
    her.phone.pick("Takeout")
    her.page.goto("/backup/takeout")
    her.tab.press("Choose Takeout folder")
    her.tab.press("Upload originals")
    her.tab.sees("1 duplicate will be skipped.")
    her.tab.press("Import")
    her.tab.sees("Import another folder")
    assert sorted(her.drive().values()) == sorted([smaller, original])


def test_a_second_folder_is_remembered_beside_the_first(her):
    her.phone.receive(WHATSAPP, march(12))
    her.back_up(WHATSAPP)
    her.phone.take(CAMERA, march(25))
    her.page.goto("/photos")
    expect(her.page.locator(".note")).to_contain_text("isn't backed up.")
    expect(her.page.locator(".backed-up")).to_contain_text("Today")

    # A week later, the browser only lets the web app read one of the two folders.
    her.page.clock.set_system_time(her.page.evaluate("Date.now() / 1000") + 7 * 86_400)
    her.set_locked("DCIM", is_locked=True)
    her.back_up()
    expect(her.page.locator(".folders li", has_text="Today")).to_contain_text(WHATSAPP)
    her.tab.is_accessible()
    her.page.goto("/photos")
    expect(her.page.locator(".backed-up")).not_to_contain_text("Today")


def test_the_folder_that_an_earlier_version_remembered_is_still_watched(visit, durable):
    phone = Phone(visit(someone(durable), "about:blank", "phone"))
    known, _ = (phone.take(CAMERA, march(day)) for day in (10, 20))
    phone.tab.page.evaluate(REMEMBER_AS_BEFORE, [{"path": known}])
    phone.tab.page.reload()
    expect(phone.tab.page.locator(".note")).to_contain_text("1 photo on this device isn't backed up.")


def add_photo(her, random):
    add = random.choice([her.phone.take, her.phone.receive, her.phone.copy_old])
    add(random.choice([CAMERA, CAMERA, WHATSAPP, DOWNLOAD]), march(1) + timedelta(random.randrange(60)))


def edit_photo(her, random):
    if her.phone.photos:
        her.phone.edit(random.choice(sorted(her.phone.photos)))


def delete_as_told(her, random):
    if deletable := her.told_to_delete():
        her.phone.delete(random.choice(sorted(deletable)))


def back_up(her, random):
    her.back_up(None if WHATSAPP in her.folders else random.choice([None, WHATSAPP]))
    if random.random() < 0.8:
        back_up_later(her.user.cluster)


def receive_into_locked_folder(her, random):
    album = random.choice([CAMERA, WHATSAPP])
    folder = album.split("/")[0]
    her.set_locked(folder, is_locked=True)
    her.phone.receive(album, march(random.randint(1, 30)))
    her.told_to_delete()
    her.set_locked(folder, is_locked=False)


def decline_photo(her, random):
    offered = her.page.locator(".to-keep li:has(button) .file").all_text_contents()
    paths = [path for path in sorted(her.phone.photos) if path.rpartition("/")[2] in offered]
    if paths:
        her.decline(random.choice(paths))


def change_drive(her, random):
    drive = her.drive()
    if not drive:
        return
    file_id = random.choice(sorted(drive, key=drive.get))
    change = random.choice(["trash", "purge", "move", "overwrite"])
    if change in {"trash", "purge"}:
        her.user.delete(file_id, permanent=change == "purge")
        return
    name = f"{random.randbytes(4).hex()}.jpg"
    her.user.move(file_id, name=name)
    if change == "overwrite":
        her.user.upload(name, random.randbytes(len(drive[file_id])))


STEP_WEIGHTS = {
    add_photo: 4,
    back_up: 4,
    decline_photo: 3,
    change_drive: 2,
    edit_photo: 2,
    receive_into_locked_folder: 1,
    delete_as_told: 1,
}


# Each step checks all the photos so far, so the long run takes far more than 15 times as long.
@pytest.mark.parametrize(
    "step_count",
    [
        pytest.param(40, marks=pytest.mark.timeout(1800)),
        pytest.param(600, marks=[pytest.mark.soak, pytest.mark.timeout(4 * 3600)]),
    ],
)
def test_along_a_random_history_all_that_she_is_told_to_delete_is_in_the_drive(her, step_count):
    random = dice()
    promise_count = 0
    for step in random.choices(list(STEP_WEIGHTS), list(STEP_WEIGHTS.values()), k=step_count):
        print(step.__name__)
        step(her, random)
        if her.told_to_delete():
            promise_count += 1
    print(f"{promise_count} promises were checked")
    assert promise_count, "a page that never promises anything would pass"


def test_a_folder_with_a_takeout_inside_can_still_be_backed_up(visit, durable):
    user = someone(durable)
    her = Owner(visit(user, "about:blank", "phone"), user)
    her.phone.write({"Pictures/own.jpg": jpeg(seed=1), "Pictures/Takeout/old.jpg.json": b"{}"})
    her.phone.pick("Pictures")
    her.page.goto("/backup")
    her.page.get_by_role("button", name=re.compile("camera folder")).tap()
    her.tab.press("Upload folder as is")
    her.phone.send_offered()
    expect(her.page.locator(".folders li", has_text="Pictures")).to_be_visible()
    assert list(her.drive().values()) == [jpeg(seed=1)]
