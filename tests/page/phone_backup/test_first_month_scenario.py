"""Scenario test for a user's first month, on a slow phone and in French.

The user moves from Google Photos, backs up two folders and frees up space.
"""

from __future__ import annotations

import json
import re
from datetime import UTC, date, datetime

import pytest
from playwright.sync_api import expect

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import new_user
from support.clients.simulated_phone import ANDROID_USER_AGENT, SimulatedPhone, choose_takeout
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.program import free_port
from support.servers.remote_nodes import back_up_later, save_kit, start_remote_node

pytestmark = pytest.mark.slow

CAMERA = "DCIM/Camera"
WHATSAPP = "WhatsApp Images"
# Google uses non-breaking spaces in these names.
EXPORT = "Takeout/Google\u00a0Photos"
YEAR = f"{EXPORT}/Photos de\u00a02019"
BRIDE, CAKE, CAKE_WITH_EFFECT, RIVER, BLURRED, UNDATED = (jpeg(None, size=(64, 48), seed=100 + n) for n in range(6))


def make_sidecar(month, **fields):
    taken = datetime(2019, month, 14, 12, tzinfo=UTC)
    return json.dumps({"photoTakenTime": {"timestamp": str(int(taken.timestamp()))}, **fields}).encode()


def make_takeout(on_phone):
    """Return the files of a Takeout export. `on_phone` is a photo that's also in the camera folder."""
    return {
        f"{YEAR}/mariee.jpg": BRIDE,
        f"{YEAR}/mariee.jpg.supplemental-metadata.json": make_sidecar(2),
        f"{YEAR}/gateau.jpg": CAKE,
        f"{YEAR}/gateau-effects.jpg": CAKE_WITH_EFFECT,
        f"{YEAR}/gateau.json": make_sidecar(3),
        # This photo only has a sidecar file in its album's folder.
        f"{YEAR}/fleuve.jpg": RIVER,
        f"{YEAR}/sans date.jpg": UNDATED,
        f"{YEAR}/sans date.jpg.json": b'{"photoTakenTime": [',
        f"{EXPORT}/Mariage d_Awa/métadonnées.json": json.dumps({"title": "Mariage d'Awa"}).encode(),
        f"{EXPORT}/Mariage d_Awa/mariee.jpg": BRIDE,
        f"{EXPORT}/Mariage d_Awa/mariee.jpg.supplemental-metadata.json": make_sidecar(2),
        f"{EXPORT}/Mariage d_Awa/gateau.jpg": CAKE,
        f"{EXPORT}/Kribi/métadonnées.json": b'{"title": "Kribi"}',
        f"{EXPORT}/Kribi/fleuve(1).jpg": RIVER,
        f"{EXPORT}/Kribi/fleuve.jpg(1).json": make_sidecar(4),
        f"{EXPORT}/Kribi/mariee.jpg": BRIDE,
        f"{EXPORT}/Kribi/plage.jpg": on_phone,
        f"{EXPORT}/Corbeille/floue.jpg": BLURRED,
        f"{EXPORT}/Corbeille/floue.jpg.json": make_sidecar(5, trashed=True),
    }


def expect_text(tab, *texts):
    for text in texts:
        expect(tab.page.get_by_role("main")).to_contain_text(text)


def list_timeline(user):
    return [item.file for item in user.cluster.files.ListPhotos(pb.ListPhotosRequest(session_token=user.token)).found]


def download_albums(user):
    """Return a mapping from each album's name to the contents of its photos."""
    contents = {}
    for album in user.albums():
        opened = user.cluster.sharing.OpenAlbum(pb.OpenAlbumRequest(session_token=user.token, album_id=album.album_id))
        contents[album.name] = sorted(user.download(item.file.file_id) for item in opened.found)
    return contents


def test_takeout_import_backup_and_free_up_phone_leave_one_copy_of_each_photo(visit, make_cluster, tmp_path):
    cluster = make_cluster(
        nodes=1, capacity_gb=500, movable=True, web_port=free_port(), **(IDLE | {"upkeep_backup_s": 0})
    )
    start_remote_node(cluster, "home")
    save_kit(cluster)
    user = new_user(cluster)
    tab = visit(user, "about:blank", "phone", "fr", user_agent=ANDROID_USER_AGENT, timezone_id="Africa/Douala")
    page = tab.page
    tab.throttle(150, 1_000_000)
    phone = SimulatedPhone(tab)
    tab.sees("Welcome")
    assert sum(page.evaluate("performance.getEntries().map((one) => one.transferSize ?? 0)")) < 90_000

    # First visit: the user backs up the camera folder and reads about the app.
    beach = phone.take(CAMERA, date(2024, 3, 10))
    phone.pick("DCIM")
    tab.press("Back up this phone", "link")
    tab.press("Choose camera folder")
    tab.sees("Data usage")
    phone.finish_backup()
    tab.press("Or get the app to back up automatically.", "link")
    expect_text(tab, "sans vérifier qu’elles sont bien sauvegardées", "fermée, elle n’affiche aucune notification")

    # The user uploads the export like any other folder. They already have an album with a link, and it has the same
    # name as one in the export.
    export = make_takeout(phone.photos[beach].content)
    for path, content in export.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_bytes(content)
    user.link_several(album_id=user.album("Kribi", list_timeline(user)[0].file_id).album_id)
    page.goto("/")
    tab.give(tmp_path / "Takeout")
    expect_text(
        tab, "5 éléments à téléverser", "1 est déjà dans votre drive", "4 doublons", "floue.jpg", "sans date.jpg.json"
    )
    tab.assert_accessible()
    tab.press("Import")
    expect_text(tab, "5 éléments ajoutés, 2 albums.")
    imported = download_albums(user)
    assert imported == {
        "Mariage d'Awa": sorted([BRIDE, CAKE]),
        "Kribi": [phone.photos[beach].content],
        "Kribi (2)": sorted([RIVER, BRIDE, phone.photos[beach].content]),
    }
    months = {
        "mariee.jpg": "2019-02",
        "gateau.jpg": "2019-03",
        "gateau-effects.jpg": "2019-03",
        "fleuve.jpg": "2019-04",
    }
    cluster.wait(
        lambda: months.items() <= {file.filename: file.media.taken_at[:7] for file in list_timeline(user)}.items(),
        what="the dates of the side files",
    )

    # Importing it again changes nothing.
    used_bytes = user.storage().used_bytes
    page.goto("/backup")
    phone.finish_backup()
    tab.press("Import from Google Photos", "link")
    choose_takeout(tab, tmp_path, export)
    tab.press("Import")
    expect_text(tab, "0 élément ajouté, 2 albums.")
    assert (download_albums(user), user.storage().used_bytes) == (imported, used_bytes)

    # Second visit: the user adds the WhatsApp folder, which includes a duplicate of a camera photo.
    phone.receive(WHATSAPP, date(2024, 3, 12))
    phone.write({f"{WHATSAPP}/IMG-20240311-WA0001.jpg": phone.photos[beach].content})
    phone.pick(WHATSAPP)
    page.goto("/backup")
    phone.finish_backup()
    tab.press("Add another folder")
    tab.press("Back up")
    expect_text(tab, "1 élément était déjà dans votre drive. 1 élément ajouté.")

    # Third visit: the web app has detected the new photos in both folders.
    phone.take(CAMERA, date(2024, 3, 20))
    phone.receive(WHATSAPP, date(2024, 3, 21))
    page.goto("/photos")
    expect_text(tab, "2 éléments de cet appareil ne sont pas sauvegardés.")
    page.locator(".note").get_by_role("link").tap()
    tab.press("Back up")
    expect_text(tab, "2 éléments ajoutés.")
    tab.sees("Back up new photos")
    wanted = [photo.content for photo in phone.photos.values()]

    # An old photo that isn't backed up holds back the safe-to-delete date until the user marks it as unwanted.
    back_up_later(cluster)
    phone.copy_old_photo(WHATSAPP, date(2019, 6, 1))
    tab.press("Free up my phone", "link")
    tab.sees("Don't delete anything from this phone yet.")
    page.get_by_role("button", name=tab.say("Mark as unwanted")).tap()
    expect_text(tab, "Dans « Camera et WhatsApp Images », tous les éléments", "sont bien sauvegardés.")
    expect_text(tab, "exclut 1 élément", "Supprimez ces 5 fichiers")
    tab.assert_accessible()
    for path in list(phone.photos):
        phone.delete(path)

    wanted += [BRIDE, CAKE, CAKE_WITH_EFFECT, RIVER, UNDATED]
    assert sorted(user.download(file.file_id) for file in list_timeline(user)) == sorted(wanted)
    page.goto("/photos")
    expect_text(tab, "9 photos et vidéos")
    expect(page.locator(".note").filter(has_text=re.compile("sauvegardé"))).to_have_count(0)
