"""Scenario test for a first backup: 1,500 photos, a closed tab, and a quota that runs out halfway.

The user then frees up space on the phone.
"""

from __future__ import annotations

import base64
from datetime import date, timedelta

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import new_user
from support.clients.simulated_phone import ANDROID_USER_AGENT
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.program import HOST, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node

pytestmark = pytest.mark.slow

HALF_BACKUP_S = 600  # time allowed to upload half the photos on a busy machine
# This photo has no date in its metadata, so each copy is dated by its file name.
PHOTO = jpeg(None, size=(64, 48))
# Tests can't use the system's folder picker, so this stub returns a real folder from the browser's own file system.
FOLDER_PICKER_STUB = """window.showDirectoryPicker = async () =>
    (await navigator.storage.getDirectory()).getDirectoryHandle("Camera", {create: true})"""
WRITE_PHOTOS = """async ([photo, paddings]) => {
    const folder = await showDirectoryPicker(), bytes = Uint8Array.from(atob(photo), (one) => one.charCodeAt(0));
    const left = Object.entries(paddings).values();
    await Promise.all(Array.from({length: 8}, async () => {
        for (const [name, padding] of left) {
            const file = await (await folder.getFileHandle(name, {create: true})).createWritable();
            await file.write(new Blob([bytes, new Uint8Array(padding)]));
            await file.close();
        }
    }));
}"""
OFFER = ".backup .figure"
VERDICT = ".verdict h2"
OTHER_FILES = {"IMG_20240520.insp": 5001, "VID_20240520.insv": 5002, "Voix 20240520.m4a": 5003}


def add_photos(tab, paddings):
    tab.page.evaluate(WRITE_PHOTOS, [base64.b64encode(PHOTO).decode(), paddings])


def expect_text(tab, text):
    expect(tab.page.get_by_role("main")).to_contain_text(text)


def await_comparison(tab, result):
    """Wait until the web app has compared the folder with the drive. More photos take longer."""
    expect(tab.page.locator(result).first).to_be_visible(timeout=HALF_BACKUP_S * 1000)


def list_stored(user):
    """Return the name and size of each file in the user's drive."""
    query = "SELECT name, size_bytes FROM entry JOIN version USING (version_id) WHERE account_id = '{}'"
    return sorted(user.cluster.rows(query.format(user.user_id)))


@pytest.fixture
def shop(make_cluster):
    with SandboxServer() as campay:
        port = free_port()
        campay.sandbox.webhook_url = f"http://{HOST}:{port}/webhooks/campay"
        settings = {**IDLE, **campay.variables(), "http_port": port, "web_port": free_port(), "upkeep_backup_s": 0}
        cluster = make_cluster(nodes=1, capacity_gb=500, movable=True, previews_background_workers=0, **settings)
        start_remote_node(cluster, "home")
        save_kit(cluster)
        yield cluster


@pytest.mark.timeout(3 * HALF_BACKUP_S)
@pytest.mark.parametrize("count", [150, pytest.param(1500, marks=pytest.mark.soak)])
def test_backup_survives_closed_tab_and_full_quota_before_photos_are_safe_to_delete(visit, shop, count):
    user = new_user(shop)
    photos = {f"IMG_{date(2024, 3, 1) + timedelta(n % 20):%Y%m%d}_{n:04}.jpg": n for n in range(count)}
    tab = visit(user, "about:blank", "phone", "fr", user_agent=ANDROID_USER_AGENT)
    tab.context.add_init_script(FOLDER_PICKER_STUB)
    tab.page.goto("/")
    tab.sees("You have {size} of free storage.", size="1 Go")
    loaded = sum(tab.page.evaluate("performance.getEntries().map((one) => one.transferSize ?? 0)"))
    assert loaded < 90_000
    add_photos(tab, {**photos, **OTHER_FILES, ".nomedia": 0})
    half = sum(len(PHOTO) + padding for padding in photos.values()) // 2
    shop.change(f"UPDATE account SET quota_bytes = {half} WHERE account_id = '{user.user_id}'")
    uploads = []
    tab.context.on("request", lambda request: request.method == "PUT" and uploads.append(request.url))

    tab.press("Back up this phone", "link")
    tab.sees("Android may remove a photo's location before it's uploaded.")
    tab.throttle(200, 0)
    tab.press("Choose camera folder")
    await_comparison(tab, OFFER)
    tab.press("Back up")
    expect_text(tab, "Données utilisées")
    expect(tab.page.locator(".going img")).to_have_js_property("naturalWidth", 64)
    expect(tab.page.locator(".queue li:not(.rest)")).to_have_count(0)  # the hidden list isn't rendered
    tab.press("Pause")
    tab.sees("Paused")
    tab.assert_accessible()
    tab.page.close()

    tab.page = tab.context.new_page()
    tab.page.goto("/backup")
    tab.sees("Paused")
    tab.press("Continue")
    expect(tab.page.locator(".running")).to_contain_text(tab.say("Your storage is full"), timeout=HALF_BACKUP_S * 1000)
    assert len(list_stored(user)) < count
    tab.touch(tab.page.locator(".running").get_by_role("link", name=tab.say("Buy storage")))
    tab.press("Continue")
    tab.field("MTN MoMo or Orange Money").fill("670000001")
    tab.page.get_by_role("button", name="Payer").tap()
    tab.press("Back to my files", "link")
    shop.wait(lambda: tab.page.wait_for_timeout(1000) or len(list_stored(user)) == count, HALF_BACKUP_S, "all photos")
    shop.wait(lambda: tab.page.evaluate("localStorage['last-backup']"), what="the end of the backup")
    assert list_stored(user) == sorted((name, len(PHOTO) + padding) for name, padding in photos.items())
    assert len(uploads) < count + 20  # the full drive didn't have to reject every photo separately
    tab.page.goto("/photos")
    expect_text(tab, "Dernière sauvegarde : Aujourd\u2019hui")

    add_photos(tab, {"IMG_20240601_new.jpg": 6000})
    tab.page.goto("/")
    expect_text(tab, "1 élément de cet appareil n\u2019est pas sauvegardé.")
    tab.press("Back up", "link")
    await_comparison(tab, OFFER)
    expect_text(tab, "1 élément à téléverser")
    tab.press("Back up")
    expect_text(tab, "déjà dans votre drive. 1 élément ajouté.")
    for name in (*OTHER_FILES, ".nomedia"):
        expect_text(tab, name)
    tab.assert_accessible()
    tab.press("Free up my phone", "link")
    await_comparison(tab, VERDICT)
    tab.sees("Don't delete anything from this phone yet.")

    back_up_later(shop)
    tab.page.reload()
    await_comparison(tab, VERDICT)
    tab.sees(
        "Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="19 mai 2024"
    )  # the day before the files in `OTHER_FILES`
    tab.assert_accessible()
    user.delete(user.resolve("/Photos/Camera/IMG_20240313_0012.jpg").file.file_id)
    tab.page.reload()
    await_comparison(tab, VERDICT)
    tab.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="12 mars 2024")
    expect_text(tab, "IMG_20240313_0012.jpg")

    tab.press("Back up this phone", "link")
    tab.press("Upload these too")
    tab.press("Back up")
    expect_text(tab, "3 éléments ajoutés.")
    assert all(user.resolve(f"/Photos/Camera/{name}").file.file_id for name in OTHER_FILES)
