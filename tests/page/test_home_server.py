"""Tests for a family server without email, on plain HTTP, where browsers disable features that need a secure
context.
"""

from __future__ import annotations

import random
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import expect

from support.clients.admin_cli import admin, admin_json, admin_key
from support.clients.android import AndroidAppModel, CameraFile
from support.clients.browser_tab import CHROMIUM_PROGRAMS, launch_browser
from support.clients.console_tab import ConsoleTab
from support.clients.sharing_tab import create_link, link_url, panel_row
from support.clusters.settings import IDLE
from support.files.media_files import jpeg
from support.processes.installed_programs import installed
from support.processes.program import HOST, free_port

pytestmark = pytest.mark.slow

HOSTNAME = "drive.home.arpa"


@pytest.fixture(scope="module")
def chromium():
    installed(*CHROMIUM_PROGRAMS)
    with launch_browser(f"--host-resolver-rules=MAP {HOSTNAME} {HOST}", "--no-proxy-server") as browser:
        yield browser


def read_clipboard(tab):
    """Return the clipboard's text by pasting it, because scripts can't read the clipboard here."""
    blank = tab.context.new_page()
    blank.set_content("<textarea autofocus></textarea>")
    blank.locator("textarea").press("ControlOrMeta+v")
    text = blank.locator("textarea").input_value()
    blank.close()
    return text


def test_child_signs_in_with_link_from_admin_console_and_backs_up_photo(make_cluster, chromium, visit, tmp_path):
    port = free_port()
    page = f"http://{HOSTNAME}:{port}"
    family = {"mail_print_codes": False, "site_sells": "false", "site_join": "invitation"}
    cluster = make_cluster(nodes=1, web_port=port, web_public_url=page, movable=True, **family, **IDLE)
    admin(cluster, "user", "add", "papa@no-mail.invalid", "Papa", "--yes")
    mother = ConsoleTab(chromium, cluster, "phone", base_url=page)
    mother.page.goto("/admin/people")
    mother.enter(admin_key(cluster))
    mother.sees("This server doesn't send email.")
    mother.press("Sign-in link")
    mother.answer("Create link", {"Email address or username (for example, lea)": "lea"})
    expect(mother.page.get_by_role("img", name="QR code")).to_be_visible()
    mother.press("Copy link")
    link = read_clipboard(mother)
    assert link.startswith(f"{page}/signin#")
    mother.assert_accessible()
    assert not mother.faults

    # A messaging app opens the link first to generate a preview.
    preview = visit(cluster, link, base_url=page)
    preview.sees("lea@no-mail.invalid")
    lea = visit(cluster, link, "phone", "fr", base_url=page)
    assert not lea.page.evaluate("isSecureContext")
    with lea.page.expect_response("**/ReportTime") as reported:
        lea.press("Open my files")
    assert reported.value.ok
    expect(lea.page).to_have_url(f"{page}/")
    preview.press("Open my files")
    preview.sees("This sign-in link isn't valid")

    photo = tmp_path / "IMG_1.jpg"
    photo.write_bytes(jpeg())
    lea.page.goto("/backup")
    lea.sees("Keep your screen on until the backup finishes.")
    with lea.page.expect_file_chooser() as chooser:
        lea.press("Choose photos")
    chooser.value.set_files(photo)
    lea.press("Back up")
    expect(lea.page.get_by_role("main")).to_contain_text("1 élément ajouté")

    # A file with several chunks uses a different upload path from a photo.
    film = tmp_path / "film.bin"
    film.write_bytes(random.Random(1).randbytes(5 << 20))
    lea.page.goto("/")
    lea.give(film)
    lea.menu(film.name, "Share")
    create_link(lea)
    link_url(lea)
    lea.press("Close")
    expect(lea.row(film.name)).to_contain_text("Public")
    lea.menu(film.name, "Copy public link")
    lea.sees("Link copied.")
    guest = visit(cluster, read_clipboard(lea), base_url=page)
    _, saved = guest.download(lambda: guest.page.get_by_role("link", name="Download").click())
    assert saved.read_bytes() == film.read_bytes()

    # The web app explains the limitations of a home server.
    lea.menu(film.name, "Share")
    lea.sees("Links only work on this local network.")
    lea.press("Add people")
    lea.touch(lea.page.get_by_role("option", name="Papa"))
    lea.press("Invite {n} person", n=1)
    expect(panel_row(lea, "papa")).to_contain_text(lea.say("Can view"))
    lea.page.goto("/connect")
    lea.field("Platform").select_option("Android")
    expect(lea.page.get_by_role("main")).to_contain_text("photos prises hors de chez vous")

    # The phone is Lea's only device, so she gets a warning and signs in on a computer first.
    lea.page.goto("/account")
    lea.page.get_by_role("button", name=lea.say("Sign out")).click()
    lea.sees("Sign out of your last device?")
    lea.press("Cancel")
    lea.press("Sign in on another device")
    code = lea.page.get_by_role("code").inner_text()
    lea.assert_accessible()

    # The computer has no camera to scan the QR code, so the user types the code.
    computer = visit(cluster, "/", base_url=page)
    computer.sees(
        "Already signed in on another device? Go to Account on that device to get a code. Otherwise, ask the admin "
        "for a sign-in link."
    )
    computer.field("Email address or username").fill("Lea")
    computer.press("Enter a link or code")
    computer.field("Code").fill(code[:-1])
    computer.press("Open my files")
    computer.sees("This code is incomplete or has a typo. Check it and try again.")
    computer.field("Code").fill(code)
    computer.press("Open my files")
    expect(computer.link(film.name)).to_be_visible()
    computer.page.goto("/account")
    computer.page.get_by_role("button", name="Sign out").first.click()
    expect(computer.field("Email address or username")).to_be_visible()

    lea.page.goto("/account")
    lea.expand("Passkeys")
    expect(lea.page.get_by_text("que sur les sites en HTTPS")).to_be_visible()
    lea.expand("History")
    lea.press("Show more")
    expect(lea.page.get_by_text("Un administrateur a créé un lien de connexion").first).to_be_visible()
    expect(lea.page.get_by_text("Code de connexion utilisé sur un autre appareil")).to_be_visible()

    # A month after her phone's app starts backing up, Lea is still signed in and gets a reminder notification.
    lea.page.goto("/connect")
    lea.field("Platform").select_option("Android")
    with lea.page.expect_response("**/AddAccessKey") as added:
        lea.press("Show QR code")
    with closing(AndroidAppModel(f"http://{HOST}:{port}", "lea@no-mail.invalid", added.value.json()["key"])) as app:
        app.run(CameraFile("IMG_2.jpg", jpeg(), (640, 480)))
    cluster.pass_time(31 * 86400)
    # The gateway now trusts the new time, and checks the phones again after an hour.
    cluster.pass_time(3600)
    cluster.wait(lambda: cluster.rows("SELECT 1 FROM listed_notice WHERE kind = 'backup_check_due'"))
    lea.page.goto("/notices")
    lea.page.get_by_role("link", name="Vérifiez que toutes vos photos").click()
    expect(lea.page).to_have_url(f"{page}/backup")


def test_guest_upload_is_sent_in_parts_and_resumes_after_lost_part(visit, user, tmp_path):
    folder = user.mkdir("Wedding")
    film = tmp_path / "film.bin"
    film.write_bytes(random.Random(2).randbytes(5 << 20))
    guest = visit(user, user.link(folder, access="drop").url)
    offsets = []

    def lose_second_piece(route):
        if route.request.method != "PATCH":
            return route.continue_()
        offsets.append(int(route.request.headers["upload-offset"]))
        return route.abort() if len(offsets) == 2 else route.continue_()

    guest.page.route("**/*upload=*", lose_second_piece)
    guest.field("Your name").fill("Jean")
    guest.field("Files").set_input_files(film)
    guest.press("Send")
    guest.sees("1 file sent.")
    assert offsets[:3] == [0, 1 << 20, 1 << 20]
    (stored,) = user.ls(folder).files
    assert (stored.filename, user.download(stored.file_id)) == ("Jean - film.bin", film.read_bytes())


def test_page_at_home_lists_family_and_gives_phone_apps_the_tunnel_address(make_cluster, visit):
    port, tunnel = free_port(), "https://nas.example.org"
    home = f"http://{HOSTNAME}:{port}"
    web = {"web_port": port, "web_public_url": tunnel, "web_other_urls": f'["{home}"]'}
    cluster = make_cluster(nodes=1, site_sells="false", site_join="invitation", **web, **IDLE)
    admin(cluster, "user", "add", "papa@no-mail.invalid", "Papa", "--yes")
    (link,) = admin_json(cluster, "sign-in-link", "lea@example.org")["other_urls"]
    lea = visit(cluster, link, "phone", base_url=home)
    with lea.page.expect_response("**/ReportTime"):
        lea.press("Open my files")

    lea.page.goto("/connect")
    lea.field("Platform").select_option("Android")
    expect(lea.field("Server address")).to_have_value(tunnel)
    expect(lea.page.get_by_role("main")).not_to_contain_text("skip photos")
    lea.field("Platform").select_option("Windows")
    expect(lea.field("Server address")).to_have_value(home)

    lea.page.goto("/")
    lea.give(Path(__file__))
    lea.menu(Path(__file__).name, "Share")
    lea.press("Add people")
    expect(lea.page.get_by_role("option", name="Papa")).to_be_visible()
