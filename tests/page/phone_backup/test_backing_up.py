"""Tests for phone backup in the web app.

A backup uploads only missing files, respects the user's settings and copes with an unreliable connection.
"""

from __future__ import annotations

import io
import os
import shutil

import pytest
from PIL import ExifTags, Image
from playwright.sync_api import expect
from starlette.requests import Request

from cloudgrpc.gateway.api.http.static_files import STATIC, StaticFiles
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.browser_tab import NO_FOLDER_HANDLES
from support.clients.file_transfers import CHUNK, MIB, content, new_user
from support.faults.lost_files import lose_files, run_check
from support.files.media_files import CAMERA_GRAIN, is_upright, jpeg
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

TIME_NS = 1_710_523_812 * 10**9
# Desktop Chromium doesn't report its connection type.
MOBILE_DATA = """Object.defineProperty(navigator, "connection", {
    value: Object.assign(new EventTarget(), {type: "cellular"}),
})"""
ON_WIFI = "navigator.connection.type = 'wifi'; navigator.connection.dispatchEvent(new Event('change'))"
COUNT_QUEUED_FILES = """() => new Promise((done) => {
    indexedDB.open("cloudgrpc-backup").onsuccess = ({target}) => {
        target.result.transaction("files").objectStore("files").count().onsuccess = (read) => done(read.target.result);
    };
})"""


@pytest.fixture
def connection(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as line:
        yield line


@pytest.fixture
def phone(visit, user, connection):
    return visit(user, "/backup", "phone", "fr", base_url=f"http://{connection.address}")


@pytest.fixture
def camera(tmp_path):
    (tmp_path / "Camera").mkdir()
    return tmp_path / "Camera"


def write_photo(folder, name, data):
    path = folder / name
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(data)
    os.utime(path, ns=(TIME_NS, TIME_NS))
    return path


def choose_files(tab, *paths):
    tab.page.evaluate(NO_FOLDER_HANDLES)
    with tab.page.expect_file_chooser() as chooser:
        tab.press("Choose camera folder" if paths[0].is_dir() else "Choose photos")
    chooser.value.set_files(paths)


def expect_text(tab, text):
    expect(tab.page.get_by_role("main")).to_contain_text(text)


def download_folder(user, path="/Photos/Camera"):
    return {file.filename: user.download(file.file_id) for file in user.ls(user.resolve(path).folder.folder_id).files}


def wait_until_installed(tab):
    tab.page.evaluate("navigator.serviceWorker.ready.then(() => true)")


def wait_for_queued(tab, count):
    tab.cluster.wait(lambda: tab.page.evaluate(COUNT_QUEUED_FILES) == count, what="the browser's copies")


def test_second_backup_uploads_only_photos_the_drive_never_had(phone, user, connection, camera):
    photos = {f"IMG_{number}.jpg": jpeg(seed=number, grain=CAMERA_GRAIN) for number in range(5)}
    for name, data in photos.items():
        write_photo(camera, name, data)
    write_photo(camera, ".thumbnails/1.jpg", jpeg(seed=9))
    write_photo(camera, "notes.txt", b"no photo")
    user.upload("from the laptop.jpg", photos.pop("IMG_4.jpg"))
    choose_files(phone, camera)
    phone.sees("{n} items to upload", n=4)
    phone.assert_accessible()
    phone.press("Back up")
    expect_text(phone, "1 élément était déjà dans votre drive. 4 éléments ajoutés.")
    assert download_folder(user) == photos
    expect_text(phone, "1 fichier ignoré : ce n’est ni une photo ni une vidéo.notes.txt")
    expect_text(phone, "1 fichier caché ignoré.1.jpg")

    moved, deleted = (user.resolve(f"/Photos/Camera/IMG_{number}.jpg").file.file_id for number in (0, 1))
    user.move(moved, user.mkdir("Mariage"), "maman.jpg")
    user.delete(deleted)
    user.cluster.history.EmptyTrash(pb.EmptyTrashRequest(session_token=user.token))
    used, sent = user.storage().used_bytes, connection.up.count
    choose_files(phone, camera)
    expect_text(phone, "4 éléments étaient déjà dans votre drive. 0 élément ajouté.")
    assert (user.storage().used_bytes, sorted(download_folder(user))) == (used, ["IMG_2.jpg", "IMG_3.jpg"])
    assert connection.up.count - sent < 10_000
    phone.assert_accessible()

    phone.press("Upload again")
    phone.press("Back up")
    expect_text(phone, "1 élément ajouté.")
    assert download_folder(user)["IMG_1.jpg"] == photos["IMG_1.jpg"]
    phone.press("Upload hidden files")
    phone.press("Back up")
    expect_text(phone, "1 élément ajouté.")
    assert download_folder(user, "/Photos/Camera/.thumbnails") == {"1.jpg": jpeg(seed=9)}


def test_backup_keeps_photos_with_same_name_size_and_time_but_skips_duplicates(phone, user, tmp_path):
    one, other, third = (jpeg() + bytes([number]) for number in range(3))
    named = {"a/IMG.jpg": one, "b/IMG.jpg": other, "c/forwarded.jpg": one}
    choose_files(phone, *(write_photo(tmp_path, name, data) for name, data in named.items()))
    phone.press("Back up")
    expect_text(phone, "1 élément était déjà dans votre drive. 2 éléments ajoutés.")
    choose_files(phone, write_photo(tmp_path, "a/IMG.jpg", third))
    phone.press("Back up")
    expect_text(phone, "1 élément ajouté.")
    assert sorted(download_folder(user, "/Photos").values()) == [one, other, third]


def test_smaller_copy_keeps_date_is_upright_and_is_uploaded_once(phone, user, camera):
    original = jpeg(size=(2100, 2800), grain=CAMERA_GRAIN, orientation=6)
    write_photo(camera, "IMG.jpg", original)
    broken = write_photo(camera, "broken.jpg", content(MIB)).read_bytes()
    phone.page.get_by_label("Copies allégées").check()
    phone.page.reload()
    choose_files(phone, camera)
    expect_text(phone, "environ")
    phone.press("Back up")
    expect_text(phone, "2 éléments ajoutés.")
    copy = download_folder(user)["IMG.jpg"]
    with Image.open(io.BytesIO(copy)) as picture:
        exif = picture.getexif()
        assert (picture.size, exif[ExifTags.Base.Orientation]) == ((1500, 2000), 1)
        assert exif.get_ifd(ExifTags.IFD.Exif)[ExifTags.Base.DateTimeOriginal] == "2024:03:15 18:30:12"
    assert (is_upright(copy), download_folder(user)["broken.jpg"]) == (True, broken)
    assert len(copy) < len(original) / 2
    assert user.resolve("/Photos/Camera/IMG.jpg").file.attributes.modified_ns == TIME_NS

    os.utime(camera / "IMG.jpg")  # as on a new phone
    choose_files(phone, camera)
    expect_text(phone, "2 éléments étaient déjà dans votre drive. 0 élément ajouté.")
    phone.press("Free up my phone", "link")
    phone.sees("Don't delete anything from this phone yet.")  # this browser can't reopen the folder
    phone.sees("We can't guarantee that it's safe to delete photos from your phone.")
    with phone.page.expect_file_chooser() as chooser:
        phone.press("Scan {folder}", folder="Camera")
    chooser.value.set_files(camera)
    phone.sees(
        "All copies of your files are stored in one location, so they could be lost to fire or theft. The admin can "
        "add a remote node in another location."
    )
    phone.page.go_back()
    phone.page.get_by_label("Originaux").check()
    phone.press("Upload originals")
    phone.press("Back up")
    expect_text(phone, "1 élément ajouté.")
    assert download_folder(user)["IMG (2).jpg"] == original


def test_video_backup_waits_for_wifi_and_respects_daily_limit(phone, user, connection, camera):
    film = write_photo(camera, "VID.mp4", content(2 * CHUNK)).read_bytes()
    phone.page.add_init_script(MOBILE_DATA)
    phone.page.reload()
    phone.field("Wi-Fi only").check()
    phone.field("Daily limit").select_option("5")
    choose_files(phone, camera)
    phone.sees("{amount} over {n} days", amount="", n=2)
    phone.press("Back up")
    phone.sees("Waiting for Wi-Fi")
    wait_for_queued(phone, 1)
    assert connection.up.count < MIB
    phone.page.evaluate(ON_WIFI)
    phone.sees("Daily limit reached")
    assert CHUNK < connection.up.count < 5 * MIB

    phone.page.clock.set_system_time(phone.page.evaluate("Date.now() / 1000") + 86_400)
    phone.page.reload()
    phone.sees("Waiting for Wi-Fi")
    phone.page.evaluate(ON_WIFI)
    expect_text(phone, "1 élément ajouté.")
    assert download_folder(user) == {"VID.mp4": film}
    assert connection.up.count < len(film) + MIB
    wait_for_queued(phone, 0)


def test_offline_app_accepts_shared_photos_and_uploads_them_on_reconnect(phone, user, connection, camera):
    user.upload("letter.txt", b"dear")
    phone.page.goto("/")
    phone.lists("letter.txt")
    wait_until_installed(phone)
    phone.add_share_form()
    connection.drop()
    photo = write_photo(camera, "IMG-20240315-WA0001.jpg", jpeg())
    other = write_photo(camera, "IMG-20240315-WA0002.jpg", jpeg(seed=1))
    phone.share(photo, other)
    phone.press("Back up when online")
    phone.sees("{n} items left to upload", n=2)
    phone.cluster.wait(
        lambda: phone.page.evaluate(COUNT_QUEUED_FILES.replace("count()", "getAll()"))[-1]["isConfirmed"]
    )

    phone.page.goto("/")
    phone.lists("letter.txt")
    phone.sees("Can't reach the server. What you see may be out of date.")
    connection.is_down = False
    phone.sees("{n} added.", n=2)
    assert download_folder(user, "/Photos") == {file.name: file.read_bytes() for file in (photo, other)}


def test_previously_viewed_photos_are_shown_offline(phone, user, connection):
    user.upload("IMG.jpg", jpeg())
    is_dated = f"SELECT 1 FROM media WHERE account_id = '{user.user_id}' AND is_dated"
    # Wait until the gateway has dated the photo. Otherwise the test could drop the connection while the photo is moving
    # to another month in the timeline.
    user.cluster.wait(lambda: user.cluster.rows(is_dated))
    is_drawn = "() => document.querySelector('[data-id] img')?.naturalWidth"
    phone.page.goto("/photos")
    phone.cluster.wait(lambda: phone.page.evaluate(is_drawn), what="the thumbnail")
    wait_until_installed(phone)
    connection.drop()
    phone.page.reload()
    phone.sees("Can't reach the server. What you see may be out of date.")
    phone.cluster.wait(lambda: phone.page.evaluate(is_drawn), what="the kept thumbnail")


def test_service_worker_handles_only_web_app_routes(phone, user):
    file_id = user.upload("note.txt", b"note").file_id
    link = user.link(file_id).url.partition("/s/")[2]
    wait_until_installed(phone)
    paths = ("/", "/trash", "/admin", f"/s/{link}", "/manifest.webmanifest", f"/files/{'0' * 32}/note.txt")
    assert [path for path in paths if phone.page.goto(path).from_service_worker] == ["/", "/trash"]


@pytest.mark.sample
@pytest.mark.parametrize("how", ["sign-out", "another account"])
def test_sign_out_or_account_switch_clears_account_data_from_browser(phone, user, connection, camera, how):
    user.upload("secret.txt", b"secret")
    phone.page.add_init_script(MOBILE_DATA)
    phone.page.reload()
    phone.field("Wi-Fi only").check()
    choose_files(phone, write_photo(camera, "IMG.jpg", jpeg()))
    phone.press("Back up")
    wait_for_queued(phone, 1)
    waiting, phone.page = phone.page, phone.context.new_page()
    phone.page.goto("/")
    phone.lists("secret.txt")
    wait_until_installed(phone)
    cached = """async () => (await Promise.all((await caches.keys()).map(async (name) =>
        Promise.all((await (await caches.open(name)).matchAll()).map((answer) => answer.text()))))).join()"""
    assert "secret.txt" in phone.page.evaluate(cached)
    with phone.page.expect_response("**/clear-cache"):
        if how == "sign-out":
            phone.page.goto("/account")
            phone.page.get_by_role("button", name="Se déconnecter:").tap()
            phone.sees("Send me a code")
        else:
            phone.sign_in_as(new_user(user.cluster))
            phone.page.reload()
    wait_for_queued(phone, 0)
    expect(waiting.get_by_text(phone.say("Waiting for Wi-Fi"))).to_have_count(0)
    assert not [word for word in ("secret.txt", user.email) if word in phone.page.evaluate(cached)]


def test_service_worker_changes_when_static_files_change(tmp_path):
    files = StaticFiles(shutil.copytree(STATIC, tmp_path / "static"))
    request = Request({"type": "http", "method": "GET", "headers": []})
    scripts = {files.serve_service_worker(request).body}
    for name in ("later.js", "style.css", "later.css", "index.html"):
        (tmp_path / "static" / name).write_text("new")
        scripts.add(files.serve_service_worker(request).body)
    assert len(scripts) == 5


def test_regular_upload_reuses_known_content_and_records_photos_for_backup(phone, user, connection, camera):
    film = write_photo(camera, "film.bin", content(CHUNK + 1))
    user.upload("earlier.bin", film.read_bytes())
    phone.page.goto("/")
    with phone.page.expect_response("**/RecordBackup"):
        phone.give(film, write_photo(camera, "IMG.jpg", jpeg()))
    phone.sees("{n} files uploaded", n=2)
    assert connection.up.count < MIB
    assert download_folder(user, "/")["film.bin"] == film.read_bytes()
    user.delete(user.resolve("/IMG.jpg").file.file_id, permanent=True)
    phone.press("Add")
    phone.press("Back up this phone", "menuitem")
    choose_files(phone, camera)
    expect_text(phone, "1 élément ignoré : vous l’avez supprimé")


def test_damaged_photos_are_marked_and_repaired_by_upload_or_backup(visit, phone, user, camera):
    photos = {name: os.urandom(50_000) for name in ("beach.jpg", "market.jpg", "wedding.jpg")}
    folder = user.mkdir("Camera", user.mkdir("Photos"))
    for name, data in photos.items():
        write_photo(camera, name, data)
        user.upload(name, data, folder=folder)
    lose_files(user, "/Photos/Camera/beach.jpg", "/Photos/Camera/wedding.jpg")

    tab = visit(user, "/storage")
    tab.page.get_by_role("link", name="Photos/Camera/beach.jpg").click()
    expect(tab.row("beach.jpg")).to_contain_text("Damaged")
    tab.give(camera / "beach.jpg")
    expect(tab.row("beach.jpg")).not_to_contain_text("Damaged")

    choose_files(phone, camera)
    phone.press("Back up")
    expect_text(phone, "1 élément ajouté.")
    assert download_folder(user) == photos
    assert run_check(user) == 0
