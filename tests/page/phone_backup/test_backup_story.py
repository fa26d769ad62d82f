"""Scenario test for a first backup: 1,500 photos, a closed tab, and a quota that runs out halfway.

The user then frees up space on the phone.
"""

from __future__ import annotations

import base64
from datetime import date, timedelta

import pytest
from playwright.sync_api import expect

from support.clients.file_transfers import someone
from support.clients.simulated_phone import ANDROID
from support.media_files import jpeg
from support.program import HOST, free_port
from support.servers.campay_sandbox import SandboxServer
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node
from support.settings import CALM

pytestmark = pytest.mark.slow

HALF_S = 600  # time allowed to upload half the photos on a busy machine
# This photo has no date in its metadata, so each copy is dated by its file name.
PHOTO = jpeg(None, size=(64, 48))
# Tests can't use the system's folder picker, so this stub returns a real folder from the browser's own file system.
PICKER = """window.showDirectoryPicker = async () =>
    (await navigator.storage.getDirectory()).getDirectoryHandle("Camera", {create: true})"""
TAKE = """async ([photo, paddings]) => {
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
OTHERS = {"IMG_20240520.insp": 5001, "VID_20240520.insv": 5002, "Voix 20240520.m4a": 5003}


def take(her, paddings):
    her.page.evaluate(TAKE, [base64.b64encode(PHOTO).decode(), paddings])


def says(her, text):
    expect(her.page.get_by_role("main")).to_contain_text(text)


def await_comparison(her, result):
    """Wait until the web app has compared the folder with the drive. More photos take longer."""
    expect(her.page.locator(result).first).to_be_visible(timeout=HALF_S * 1000)


def stored(user):
    """Return the name and size of each file in the user's drive."""
    query = "SELECT name, size_bytes FROM entry JOIN version USING (version_id) WHERE account_id = '{}'"
    return sorted(user.cluster.rows(query.format(user.user_id)))


@pytest.fixture
def shop(make_cluster):
    with SandboxServer() as campay:
        port = free_port()
        campay.sandbox.webhook_url = f"http://{HOST}:{port}/webhooks/campay"
        settings = {**CALM, **campay.variables(), "http_port": port, "web_port": free_port(), "upkeep_backup_s": 0}
        cluster = make_cluster(nodes=1, capacity_gb=500, movable=True, previews_background_workers=0, **settings)
        start_remote_node(cluster, "home")
        save_kit(cluster)
        yield cluster


@pytest.mark.timeout(3 * HALF_S)
@pytest.mark.parametrize("count", [150, pytest.param(1500, marks=pytest.mark.soak)])
def test_every_photo_arrives_once_through_a_closed_tab_and_a_full_quota_and_only_then_may_go(visit, shop, count):
    user = someone(shop)
    photos = {f"IMG_{date(2024, 3, 1) + timedelta(n % 20):%Y%m%d}_{n:04}.jpg": n for n in range(count)}
    her = visit(user, "about:blank", "phone", "fr", user_agent=ANDROID)
    her.context.add_init_script(PICKER)
    her.page.goto("/")
    her.sees("You have {size} of free storage.", size="1 Go")
    loaded = sum(her.page.evaluate("performance.getEntries().map((one) => one.transferSize ?? 0)"))
    assert loaded < 80_000
    take(her, {**photos, **OTHERS, ".nomedia": 0})
    half = sum(len(PHOTO) + padding for padding in photos.values()) // 2
    shop.change(f"UPDATE account SET quota_bytes = {half} WHERE account_id = '{user.user_id}'")
    uploads = []
    her.context.on("request", lambda request: request.method == "PUT" and uploads.append(request.url))

    her.press("Back up this phone", "link")
    her.sees("Android may remove a photo's location before it's uploaded.")
    her.slow_down(200, 0)
    her.press("Choose camera folder")
    await_comparison(her, OFFER)
    her.press("Back up")
    says(her, "Internet utilisé")
    expect(her.page.locator(".going img")).to_have_js_property("naturalWidth", 64)
    expect(her.page.locator(".queue li:not(.rest)")).to_have_count(0)  # the hidden list isn't rendered
    her.press("Pause")
    her.sees("Paused")
    her.is_accessible()
    her.page.close()

    her.page = her.context.new_page()
    her.page.goto("/backup")
    her.sees("Paused")
    her.press("Continue")
    expect(her.page.locator(".running")).to_contain_text(her.say("Your storage is full"), timeout=HALF_S * 1000)
    assert len(stored(user)) < count
    her.touch(her.page.locator(".running").get_by_role("link", name=her.say("Buy storage")))
    her.press("Continue")
    her.field("MTN MoMo or Orange Money").fill("670000001")
    her.page.get_by_role("button", name="Payer").tap()
    her.press("Back to my files", "link")
    shop.wait(lambda: her.page.wait_for_timeout(1000) or len(stored(user)) == count, HALF_S, "all photos")
    shop.wait(lambda: her.page.evaluate("localStorage['last-backup']"), what="the end of the backup")
    assert stored(user) == sorted((name, len(PHOTO) + padding) for name, padding in photos.items())
    assert len(uploads) < count + 20  # the full drive didn't have to reject every photo separately
    her.page.goto("/photos")
    says(her, "Dernière sauvegarde : Aujourd\u2019hui")

    take(her, {"IMG_20240601_new.jpg": 6000})
    her.page.goto("/")
    says(her, "1 photo de cet appareil n\u2019est pas sauvegardée.")
    her.press("Back up", "link")
    await_comparison(her, OFFER)
    says(her, "1 photo à envoyer")
    her.press("Back up")
    says(her, "déjà dans vos fichiers. 1 photo ajoutée.")
    for name in (*OTHERS, ".nomedia"):
        says(her, name)
    her.is_accessible()
    her.press("Free up my phone", "link")
    await_comparison(her, VERDICT)
    her.sees("Don't delete anything from this phone yet.")

    back_up_later(shop)
    her.page.reload()
    await_comparison(her, VERDICT)
    her.sees(
        "Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="19 mai 2024"
    )  # the day before the files in `OTHERS`
    her.is_accessible()
    user.delete(user.resolve("/Photos/Camera/IMG_20240313_0012.jpg").file.file_id)
    her.page.reload()
    await_comparison(her, VERDICT)
    her.sees("Everything in {folder} up to {day} is safely backed up.", folder="Camera", day="12 mars 2024")
    says(her, "IMG_20240313_0012.jpg")

    her.press("Back up this phone", "link")
    her.press("Upload these too")
    her.press("Back up")
    says(her, "3 photos ajoutées.")
    assert all(user.resolve(f"/Photos/Camera/{name}").file.file_id for name in OTHERS)
