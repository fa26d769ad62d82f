"""Test Scan, the camera and the share sheet in a real browser. Their files must survive a closed tab."""

from __future__ import annotations

import pypdfium2
import pytest
from playwright.sync_api import expect

from support.clients.browser_storage import KEPT_PATHS, choose, wait_for_kept
from support.clients.file_transfers import new_user
from support.files.media_files import CAMERA_GRAIN, CAMERA_SIZE, DOUALA, encode_image, is_upright, jpeg
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

IS_ON_TOP = """(element) => {
    const {x, y, width, height} = element.getBoundingClientRect();
    return [y + 2, y + height - 2].every((at) => element.contains(document.elementFromPoint(x + width / 2, at)));
}"""
STORED_DESTINATIONS = """() => new Promise((resolve) => {
    indexedDB.open("cloudgrpc-destinations").onsuccess = ({target}) => {
        const request = target.result.transaction("destinations").objectStore("destinations").getAll();
        request.onsuccess = () => resolve(request.result.map(({folder}) => folder?.name));
    };
})"""
ABORT_WRITES = "() => { IDBObjectStore.prototype.put = function () { this.transaction.abort(); }; }"
FILL_STORAGE = (
    """() => { IDBObjectStore.prototype.put = () => { throw new DOMException("", "QuotaExceededError"); }; }"""
)


@pytest.fixture
def connection(idle_cluster):
    with TcpProxy(idle_cluster.settings["web_port"]) as proxy:
        yield proxy


@pytest.fixture
def folder(user):
    return user.mkdir("Bills")


@pytest.fixture
def phone(visit, user, folder, connection):
    """A phone that shows the folder "Bills", and can start the web app offline."""
    tab = visit(user, "/files/Bills", "phone", base_url=f"http://{connection.address}")
    tab.page.locator(".empty").wait_for()
    tab.add_share_form()
    return tab


@pytest.fixture
def bill(tmp_path):
    path = tmp_path / "DOC-20270105-WA0003.pdf"
    path.write_bytes(b"%PDF-1.4 a bill")
    return path


def photograph_offline(phone, connection, item="Take a photo"):
    connection.drop()
    phone.press("Add")
    choose(phone, item, "menuitem", jpeg())
    wait_for_kept(phone, "page.jpg")


def close_tab(tab, connection=None):
    """Close the tab without any warning and leave an empty one. Then restore the `connection`, if it's given."""
    closed, tab.page = tab.page, tab.context.new_page()
    closed.close()
    if connection:
        connection.is_down = False
    tab.page.goto("/static/mark.svg")
    tab.cluster.wait(lambda: not tab.page.evaluate("navigator.locks.query()")["held"], what="the closed tab's locks")


def reload_when_stored(tab, folder_name):
    tab.cluster.wait(lambda: folder_name in tab.page.evaluate(STORED_DESTINATIONS))
    tab.page.reload()


def choose_folder(tab, name):
    tab.touch(tab.page.locator("#save-folder"))
    tab.touch(tab.page.get_by_role("dialog").get_by_role("button", name=name))
    expect(tab.page.get_by_role("dialog").get_by_role("heading", level=3)).to_have_text(name)
    tab.press("Save here")
    expect(tab.page.locator("#save-folder")).to_have_text(name)


@pytest.mark.parametrize("item", ["Take a photo", "Photos and files"])
def test_photo_taken_offline_is_uploaded_on_next_visit(phone, user, folder, connection, item):
    photograph_offline(phone, connection, item)
    close_tab(phone, connection)
    phone.page.goto("/")
    phone.sees("1 file uploaded")
    (file,) = user.ls(folder).files
    assert (file.filename, file.version, user.download(file.file_id)) == ("page.jpg", 1, jpeg())
    wait_for_kept(phone)
    expect(phone.page.locator(".cut-off")).to_have_count(0)


def test_photo_taken_before_account_has_loaded_is_uploaded_on_next_visit(phone, user, connection):
    connection.drop()
    phone.page.evaluate("caches.delete('answers')")
    phone.page.goto("/")
    photograph_offline(phone, connection)
    close_tab(phone, connection)
    phone.page.goto("/")
    phone.lists("Bills", "page.jpg")
    wait_for_kept(phone)


@pytest.mark.sample
def test_unsaved_files_are_kept_for_their_owner_and_hidden_from_another_account(phone, user, folder, connection, bill):
    other = new_user(user.cluster)
    user.share(folder, other.email, "write")
    photograph_offline(phone, connection)
    phone.share(bill)
    phone.field("Name").wait_for()
    phone.page.goto("/scan")
    choose(phone, "Take a photo", "button", jpeg())
    phone.cluster.wait(lambda: len(phone.page.evaluate(KEPT_PATHS)) == 3)
    close_tab(phone, connection)

    phone.page.add_init_script(f"({FILL_STORAGE})()")
    phone.sign_in_as(other)
    phone.page.goto("/save")
    phone.sees("No files are waiting to be saved.")
    phone.page.goto("/scan")
    phone.sees("Add a photo of each page")
    phone.page.goto("/account")
    phone.page.get_by_role("button", name="Sign out: ").first.tap()
    phone.field("Email address").wait_for()
    assert (len(phone.page.evaluate(KEPT_PATHS)), user.names(folder)) == (3, [])

    close_tab(phone)
    phone.sign_in_as(user)
    phone.page.goto("/files/Bills")
    phone.lists("page.jpg")
    phone.sees("You have an unfinished scan.")
    phone.sees("1 file is waiting to be saved.")
    assert user.download(user.ls(folder).files[0].file_id) == jpeg()


def test_scanned_page_survives_change_of_account_on_full_phone(phone, user):
    phone.page.goto("/scan")
    choose(phone, "Take a photo", "button", jpeg())
    wait_for_kept(phone, "page.jpg")
    close_tab(phone)
    phone.page.add_init_script(f"({ABORT_WRITES})()")
    phone.sign_in_as(new_user(user.cluster))
    phone.page.goto("/scan")
    phone.sees("Add a photo of each page")
    assert phone.page.evaluate(KEPT_PATHS) == ["page.jpg"]


@pytest.mark.parametrize("is_same_person", [True, False])
def test_file_shared_after_session_ended_never_waits_for_previous_account(phone, user, bill, is_same_person):
    phone.context.clear_cookies()
    phone.share(bill)
    phone.field("Email address").wait_for()
    phone.sign_in_as(user if is_same_person else new_user(user.cluster))
    phone.page.reload()
    if is_same_person:
        expect(phone.field("Name")).to_have_value(bill.name)
    else:
        phone.sees("The files you shared weren't received. Try sharing them again.")
        wait_for_kept(phone)


@pytest.mark.parametrize("source", ["camera", "share sheet"])
def test_persistent_storage_is_requested_once_browser_has_only_copy(phone, connection, bill, source):
    phone.context.add_init_script("navigator.storage.persist = async () => window.hasAsked = true")
    phone.page.reload()
    phone.page.locator(".empty").wait_for()
    assert not phone.page.evaluate("window.hasAsked")
    if source == "camera":
        photograph_offline(phone, connection)
    else:
        phone.add_share_form()
        phone.share(bill)
    phone.cluster.wait(lambda: phone.page.evaluate("window.hasAsked"))


def test_scan_keeps_its_name_and_private_folder_after_reload(phone, user, folder):
    medical = user.mkdir("Medical")
    user.share(folder, new_user(user.cluster).email)
    phone.press("Add")
    phone.press("Scan", "menuitem")
    choose(phone, "Take a photo", "button", jpeg())
    expect(phone.page.locator(".save-form")).to_contain_text("Shared with")
    phone.field("Name").fill("Results")
    choose_folder(phone, "Medical")
    reload_when_stored(phone, "Medical")
    phone.sees("Only you")

    phone.page.goto("/files/Bills")
    phone.page.locator(".empty").wait_for()
    phone.press("Add")
    phone.press("Scan", "menuitem")
    phone.press("Save to “{folder}”", folder="Medical")
    phone.lists("Results.pdf")
    assert (user.names(medical), user.names(folder)) == (["Results.pdf"], [])


def test_kept_photo_asks_for_another_folder_if_its_own_was_deleted(phone, user, folder, connection):
    photograph_offline(phone, connection)
    close_tab(phone, connection)
    user.delete(folder)
    phone.page.goto("/")
    phone.press("View", "link")
    phone.press("Choose a folder")
    phone.press("Save here")
    phone.press("Save to “{folder}”", folder="Files")
    phone.lists("page.jpg")
    wait_for_kept(phone)


def test_user_is_told_when_photo_cannot_be_kept(phone, user, folder):
    phone.page.evaluate(FILL_STORAGE)
    phone.press("Add")
    choose(phone, "Take a photo", "menuitem", jpeg())
    phone.sees("Couldn't keep a copy on this device.")
    phone.lists("page.jpg")


def test_shared_pdf_waits_for_name_and_folder(phone, user, folder, bill, tmp_path):
    phone.share(bill)
    expect(phone.field("Name")).to_have_value(bill.name)
    phone.assert_accessible()
    phone.page.screenshot(path=tmp_path / "save.png")
    close_tab(phone)
    phone.page.goto("/")
    phone.sees("1 file is waiting to be saved.")
    phone.page.screenshot(path=tmp_path / "banner.png")
    assert (user.names(), user.names(folder)) == ([], [])

    phone.press("View", "link")
    phone.field("Name").fill("Water 1/2027")
    choose_folder(phone, "Bills")
    reload_when_stored(phone, "Bills")
    phone.press("Save to “{folder}”", folder="Bills")
    phone.lists("Water 1-2027.pdf")
    assert user.download(user.ls(folder).files[0].file_id) == bill.read_bytes()
    wait_for_kept(phone)


def test_shared_files_confirmed_offline_are_uploaded_on_next_visit(phone, user, connection, bill, tmp_path):
    photo = tmp_path / "meter.jpg"
    photo.write_bytes(jpeg())
    connection.drop()
    phone.share(bill, photo)
    phone.press("Save to “{folder}”", folder="Files")
    phone.page.wait_for_url(f"{phone.address}/")
    close_tab(phone, connection)
    phone.page.goto("/")
    phone.lists("Bills", bill.name, "meter.jpg")


def test_shared_file_survives_cancelled_name_conflict_and_can_be_discarded(phone, user, bill):
    user.upload(bill.name, b"another bill")
    phone.share(bill)
    phone.press("Save to “{folder}”", folder="Files")
    phone.page.get_by_role("dialog").wait_for()
    phone.keys("Escape")
    phone.press("View", "link")
    phone.press("Discard")
    wait_for_kept(phone)
    assert user.ls().files[0].version == 1


def test_signing_out_warns_about_unsaved_shared_file(phone, bill):
    phone.share(bill)
    phone.page.goto("/account")
    phone.page.get_by_role("button", name="Sign out: ").first.tap()
    expect(phone.page.get_by_role("dialog")).to_contain_text(bill.name)


@pytest.mark.parametrize(("screen", "language"), [("phone", "fr"), ("desktop", "en")])
def test_scan_saves_rotated_and_reordered_pages_as_one_small_pdf(visit, user, folder, tmp_path, screen, language):
    portrait = jpeg(size=CAMERA_SIZE[::-1], grain=CAMERA_GRAIN, orientation=6, position=DOUALA)
    photos = [portrait, jpeg(size=(800, 400)), jpeg(size=(500, 500))]
    tab = visit(user, "/files/Bills", screen, language)
    tab.page.locator(".empty").wait_for()
    tab.press("Add")
    tab.press("Scan", "menuitem")
    tab.sees("Add a photo of each page, and save them as one PDF.")
    tab.page.screenshot(path=tmp_path / "empty.png")
    if screen == "phone":
        for count, photo in enumerate(photos):
            choose(tab, "Add page" if count else "Take a photo", "button", photo)
            expect(tab.page.locator(".scanned li")).to_have_count(count + 1)
    else:
        choose(tab, "Choose photos", "button", *photos)
    expect(tab.page.locator(".scanned li")).to_have_count(3)
    choose(tab, "Choose photos", "button", b"not a photo")
    tab.sees("Couldn't read “{name}”.", name="page.jpg")
    tab.expire_toast()
    tab.press("Rotate page {n}", n=2)
    tab.press("Move page {n} earlier", n=2)
    tab.assert_accessible()
    tab.page.evaluate("scrollTo(0, 0)")
    tab.page.screenshot(path=tmp_path / "pages.png")
    save = tab.page.get_by_role("button", name=tab.say("Save to “{folder}”", folder="Bills"))
    assert save.evaluate(IS_ON_TOP)

    tab.press("Enlarge page {n}", n=1)
    enlarged = tab.page.locator("dialog canvas")
    assert enlarged.evaluate("({width, height}) => [width, height]") == [400, 800]
    tab.assert_accessible()
    tab.page.screenshot(path=tmp_path / "enlarged.png")
    tab.press("Zoom in")
    expect(enlarged).to_have_css("width", "960px")
    tab.press("Close")

    tab.press("Remove page {n}", n=3)
    tab.sees("Page {n} removed.", n=3)
    assert save.evaluate(IS_ON_TOP)
    wait_for_kept(tab, "page.jpg", "page.jpg")

    close_tab(tab)
    tab.page.goto("/")
    tab.press("Continue", "link")
    tab.field("Name").fill("Lease")
    tab.press("Save to “{folder}”", folder="Bills")
    tab.lists("Lease.pdf")
    wait_for_kept(tab)
    content = user.download(user.ls(folder).files[0].file_id)
    assert len(content) < 400_000 < len(portrait) / 5
    assert b"TECNO" not in content
    turned, upright = pypdfium2.PdfDocument(content)
    assert (turned.get_rotation(), turned.get_size()) == (90, (421, 842))
    assert upright.get_size() == (631.5, 842)
    assert is_upright(encode_image(upright.render().to_pil(), "PNG"))
