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
from support.clients.file_transfers import limit_quota, new_user
from support.clients.simulated_phone import ANDROID_USER_AGENT, SimulatedPhone, blank_location, choose_takeout
from support.clusters.acknowledged_files import seeded_rng
from support.clusters.settings import IDLE
from support.faults.lost_files import lose_files
from support.files.media_files import DOUALA, heic, jpeg, video
from support.processes.installed_programs import installed
from support.processes.program import free_port
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node

pytestmark = pytest.mark.slow

CAMERA = "DCIM/Camera"
WHATSAPP = "WhatsApp Images"
# An album that the user never backs up.
DOWNLOAD = "Download"
PROMISE = re.compile(r"Everything in (?P<albums>.+) up to (?P<day>.+) is safely backed up\.")
# Saves a single remembered folder in the format that version 0.4.0 used.
SAVE_LEGACY_FOLDER = """async (entries) => {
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


class PhoneOwner:
    """A user with a phone and a drive, who trusts what the web app says."""

    def __init__(self, tab, user):
        self.tab = tab
        self.page = tab.page
        self.user = user
        self.phone = SimulatedPhone(tab)
        self.folders = set()
        self.locked = set()
        self.unwanted = set()

    def back_up(self, new_folder=None):
        """Back up the folders that the web app already knows, then add and back up `new_folder`, if given."""
        self.page.goto("/backup")
        if self.folders - self.locked:
            self.phone.finish_backup()
        if new_folder:
            self.phone.pick(new_folder)
            self.page.get_by_role("button", name=re.compile("camera folder|another folder")).tap()
            offer = self.page.locator(".backup .figure")
            expect(offer.or_(self.page.locator(".folders li", has_text=new_folder))).to_be_visible()
            self.phone.finish_backup()
            self.folders.add(new_folder)

    def set_locked(self, folder, *, is_locked):
        self.phone.set_locked(folder, is_locked=is_locked)
        self.locked = self.locked | {folder} if is_locked else self.locked - {folder}

    def mark_unwanted(self, path):
        """Tap "Mark as unwanted" on the screen that `check_deletable` left open."""
        name = path.rpartition("/")[2]
        self.page.get_by_role("button", name=f"Mark as unwanted: {name}").tap()
        expect(self.page.locator(".unwanted")).to_be_visible()
        self.unwanted.add(self.phone.photos[path].content)

    def download_all(self):
        """Return a mapping from file ID to content for every file in the drive."""
        contents = {}
        folder_ids = [""]
        while folder_ids:
            listing = self.user.ls(folder_ids.pop())
            folder_ids += [folder.folder_id for folder in listing.folders]
            contents |= {file.file_id: self.user.download(file.file_id) for file in listing.files}
        return contents

    def check_deletable(self):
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

        stored = set(self.download_all().values())
        lost = {path for path in covered | pictured if photos[path].content not in stored}
        declined = {path for path in covered - pictured if photos[path].content in self.unwanted}
        assert not lost - declined, promise[0]
        if lost:
            expect(self.page.locator(".verdict")).to_contain_text("you marked as unwanted")
        return covered - declined


@pytest.fixture(scope="module")
def durable_cluster(make_shared_cluster):
    """A cluster whose files survive the loss of the server once `back_up_later` has run."""
    settings = {**IDLE, "web_port": free_port(), "upkeep_backup_s": 0, "previews_background_workers": 0}
    cluster = make_shared_cluster(nodes=1, capacity_gb=500, movable=True, **settings)
    start_remote_node(cluster, "home")
    save_kit(cluster)
    return cluster


@pytest.fixture
def owner(visit, durable_cluster):
    """A phone owner with camera photos from 10 and 20 March, both safe to delete."""
    user = new_user(durable_cluster)
    new_owner = PhoneOwner(visit(user, "about:blank", "phone", timezone_id="Africa/Douala"), user)
    for day in (10, 20):
        new_owner.phone.take(CAMERA, march(day))
    new_owner.back_up("DCIM")
    back_up_later(durable_cluster)
    durable_cluster.wait(lambda: new_owner.check_deletable() == set(new_owner.phone.photos), what="the first promise")
    return new_owner


@pytest.mark.sample
def test_nothing_is_safe_to_delete_when_file_list_is_stale_or_over_quota(owner):
    first, second = owner.phone.photos
    owner.phone.edit(second)
    owner.set_locked("DCIM", is_locked=True)
    assert owner.check_deletable() == set()
    owner.tab.assert_accessible()
    owner.set_locked("DCIM", is_locked=False)
    owner.tab.press("Scan {folder}", folder="DCIM")
    owner.tab.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="19 March 2024")

    # The user switches back from the gallery app to the open page.
    owner.phone.edit(first)
    owner.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    owner.tab.sees("Don't delete anything from this phone yet.")
    owner.phone.delete(first)
    owner.phone.delete(second)
    third = owner.phone.take(CAMERA, march(25))
    owner.back_up()
    back_up_later(owner.user.cluster)
    assert owner.check_deletable() == {third}
    limit_quota(owner.user, 1)
    assert owner.check_deletable() == set()
    owner.tab.sees("You're over your storage limit. The admin may delete files that don't fit within the limit.")


def test_lost_photo_is_not_safe_to_delete_until_next_backup_repairs_it(owner):
    first, second = owner.phone.photos
    lose_files(owner.user, f"/Photos/{first}")
    assert owner.check_deletable() == set()
    owner.back_up()
    back_up_later(owner.user.cluster)
    assert owner.check_deletable() == {first, second}


def test_locations_blanked_by_android_are_reported_before_backup_and_before_deleting(visit, durable_cluster, tmp_path):
    installed("ffmpeg")
    user = new_user(durable_cluster)
    tab = visit(user, "about:blank", "phone", user_agent=ANDROID_USER_AGENT)
    phone = SimulatedPhone(tab)
    located = {"a.jpg": jpeg(position=DOUALA), "b.heic": heic(position=DOUALA), "c.mp4": video(position=DOUALA)}
    blanked = {f"blanked-{name}": blank_location(content) for name, content in located.items()}
    blanked["earlier.jpg"] = blank_location(jpeg(position=DOUALA, seed=1))
    user.upload("earlier.jpg", blanked["earlier.jpg"])
    others = {"none.jpg": jpeg(), "no-signal.jpg": jpeg(position=(0, 0)), "none.mp4": video()}
    phone.write({f"{CAMERA}/{name}": content for name, content in (located | blanked | others).items()})
    warning = "Android hid the locations of {n} items from this backup."

    phone.pick("DCIM")
    tab.page.goto("/backup")
    tab.press("Choose camera folder")
    tab.sees(warning, n=3)
    phone.finish_backup()
    tab.sees(warning, n=3)

    def is_called_safe():
        tab.page.goto("/backup/free")
        return PROMISE.fullmatch(tab.page.locator(".verdict h2").inner_text())

    back_up_later(durable_cluster)
    durable_cluster.wait(is_called_safe, what="the promise")
    tab.sees(warning, n=4)
    assert set(tab.page.locator(".note:has(+ .verdict) .file").all_text_contents()) == set(blanked)
    tab.sees("This doesn't include the locations that Android hid.")
    tab.assert_accessible()
    tab.page.screenshot(path=tmp_path / "phone-blanked.png")


def test_old_photo_holds_back_safe_to_delete_date_until_marked_unwanted(owner):
    first, second = owner.phone.photos
    old = owner.phone.copy_old_photo(CAMERA, march(15))
    assert owner.check_deletable() == {first}
    for group in (".to-keep", ".deletable"):
        expect(owner.page.locator(f"{group} img")).to_have_js_property("naturalWidth", 64)
    owner.tab.assert_accessible()

    owner.mark_unwanted(old)
    assert owner.check_deletable() == {first, second}
    owner.back_up()
    expect(owner.page.get_by_role("main")).to_contain_text("Skipped 1 item that you marked as unwanted.")
    expect(owner.page.get_by_role("main")).not_to_contain_text(re.compile(r"(?<!older photos you can )safe"))
    assert len(owner.download_all()) == 2
    owner.check_deletable()
    owner.page.get_by_role("button", name="Keep this one").tap()
    owner.tab.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="14 March 2024")

    # The reminder in Photos doesn't count new photos that are marked as unwanted.
    owner.phone.take(CAMERA, march(25))
    unwanted = owner.phone.take(CAMERA, march(26))
    owner.check_deletable()
    owner.mark_unwanted(unwanted)
    owner.tab.press("Photos", "link")
    expect(owner.page.locator(".note")).to_contain_text("1 item on this device isn't backed up.")


def test_import_offers_original_when_drive_has_only_smaller_copy(visit, durable_cluster, tmp_path):
    user = new_user(durable_cluster)
    original = jpeg(seed=1)
    smaller = jpeg(size=(64, 48), seed=1)
    file = pb.DeviceFile(mark="phone", size=len(original), checksum=f"blake3:{blake3(original).hexdigest()}")
    backed_up = pb.BackedUpFile(file=file, file_id=user.upload("a.jpg", smaller).file_id, version=1)
    durable_cluster.uploads.RecordBackup(pb.RecordBackupRequest(session_token=user.token, files=[backed_up]))

    owner = PhoneOwner(visit(user, "about:blank", "phone"), user)
    owner.page.goto("/backup/takeout")
    choose_takeout(owner.tab, tmp_path, {"Takeout/2019/a.jpg": original, "Takeout/Kribi/a.jpg": original})
    owner.tab.press("Upload originals")
    owner.tab.sees("1 duplicate will be skipped.")
    owner.tab.press("Import")
    owner.tab.sees("Import another folder")
    assert sorted(owner.download_all().values()) == sorted([smaller, original])


def test_second_backup_folder_is_remembered_alongside_first(owner):
    owner.phone.receive(WHATSAPP, march(12))
    owner.back_up(WHATSAPP)
    owner.phone.take(CAMERA, march(25))
    owner.page.goto("/photos")
    expect(owner.page.locator(".note")).to_contain_text("isn't backed up.")
    expect(owner.page.locator(".backed-up")).to_contain_text("Today")

    # A week later, the browser only lets the web app read one of the two folders.
    owner.page.clock.set_system_time(owner.page.evaluate("Date.now() / 1000") + 7 * 86_400)
    owner.set_locked("DCIM", is_locked=True)
    owner.back_up()
    expect(owner.page.locator(".folders li", has_text="Today")).to_contain_text(WHATSAPP)
    owner.tab.assert_accessible()
    owner.page.goto("/photos")
    expect(owner.page.locator(".backed-up")).not_to_contain_text("Today")


def test_folder_remembered_by_earlier_version_is_still_watched(visit, durable_cluster):
    phone = SimulatedPhone(visit(new_user(durable_cluster), "about:blank", "phone"))
    known, _ = (phone.take(CAMERA, march(day)) for day in (10, 20))
    phone.tab.page.evaluate(SAVE_LEGACY_FOLDER, [{"path": known}])
    phone.tab.page.reload()
    expect(phone.tab.page.locator(".note")).to_contain_text("1 item on this device isn't backed up.")


def add_photo(owner, random):
    add = random.choice([owner.phone.take, owner.phone.receive, owner.phone.copy_old_photo])
    add(random.choice([CAMERA, CAMERA, WHATSAPP, DOWNLOAD]), march(1) + timedelta(random.randrange(60)))


def edit_photo(owner, random):
    if owner.phone.photos:
        owner.phone.edit(random.choice(sorted(owner.phone.photos)))


def delete_safe_photo(owner, random):
    if deletable := owner.check_deletable():
        owner.phone.delete(random.choice(sorted(deletable)))


def back_up(owner, random):
    owner.back_up(None if WHATSAPP in owner.folders else random.choice([None, WHATSAPP]))
    if random.random() < 0.8:
        back_up_later(owner.user.cluster)


def receive_into_locked_folder(owner, random):
    album = random.choice([CAMERA, WHATSAPP])
    folder = album.split("/")[0]
    owner.set_locked(folder, is_locked=True)
    owner.phone.receive(album, march(random.randint(1, 30)))
    owner.check_deletable()
    owner.set_locked(folder, is_locked=False)


def mark_photo_unwanted(owner, random):
    offered = owner.page.locator(".to-keep li:has(button) .file").all_text_contents()
    paths = [path for path in sorted(owner.phone.photos) if path.rpartition("/")[2] in offered]
    if paths:
        owner.mark_unwanted(random.choice(paths))


def change_drive(owner, random):
    drive = owner.download_all()
    if not drive:
        return
    file_id = random.choice(sorted(drive, key=drive.get))
    change = random.choice(["trash", "purge", "move", "overwrite"])
    if change in {"trash", "purge"}:
        owner.user.delete(file_id, permanent=change == "purge")
        return
    name = f"{random.randbytes(4).hex()}.jpg"
    owner.user.move(file_id, name=name)
    if change == "overwrite":
        owner.user.upload(name, random.randbytes(len(drive[file_id])))


STEP_WEIGHTS = {
    add_photo: 4,
    back_up: 4,
    mark_photo_unwanted: 3,
    change_drive: 2,
    edit_photo: 2,
    receive_into_locked_folder: 1,
    delete_safe_photo: 1,
}


# Each step checks all the photos so far, so the long run takes far more than 15 times as long.
@pytest.mark.parametrize(
    "step_count",
    [
        pytest.param(40, marks=pytest.mark.timeout(1800)),
        pytest.param(600, marks=[pytest.mark.soak, pytest.mark.timeout(4 * 3600)]),
    ],
)
def test_safe_to_delete_photos_are_always_in_drive_after_random_operations(owner, step_count):
    random = seeded_rng()
    promise_count = 0
    for step in random.choices(list(STEP_WEIGHTS), list(STEP_WEIGHTS.values()), k=step_count):
        print(step.__name__)
        step(owner, random)
        if owner.check_deletable():
            promise_count += 1
    print(f"{promise_count} promises were checked")
    assert promise_count, "a page that never promises anything would pass"


def test_folder_containing_takeout_can_still_be_backed_up(visit, durable_cluster):
    user = new_user(durable_cluster)
    owner = PhoneOwner(visit(user, "about:blank", "phone"), user)
    owner.phone.write({"Pictures/own.jpg": jpeg(seed=1), "Pictures/Takeout/old.jpg.json": b"{}"})
    owner.phone.pick("Pictures")
    owner.page.goto("/backup")
    owner.page.get_by_role("button", name=re.compile("camera folder")).tap()
    owner.tab.press("Upload folder as is")
    owner.phone.finish_backup()
    expect(owner.page.locator(".folders li", has_text="Pictures")).to_be_visible()
    assert list(owner.download_all().values()) == [jpeg(seed=1)]
