"""A family sets up a server on a fresh Debian with the README's command, and runs it without ever editing a file."""

from __future__ import annotations

import re
import time
from contextlib import ExitStack

import pytest

from support import sheet
from support.clients.browser_tab import PROGRAMS
from support.installed import installed
from support.servers import booted, debian
from support.servers.family import DISK_GB, DISKS, LOCAL_NAME, SIGN_IN_LINK, TREE, Family, readme_line, store_by_page
from support.servers.machines import LOGIN_HOME
from support.servers.world import OPERATOR

pytestmark = [pytest.mark.slow, pytest.mark.on_disk, pytest.mark.timeout(7200)]

GB = 1 << 30
ROUTER_NAME = "family.example.net"
NEW_ADDRESS = "192.168.1.77"
THIRD_DISK = "/mnt/third"
UPGRADE = f"cd {TREE}; sudo python3 scripts/run.py upgrade --yes"
# Installing ffmpeg takes a minute, and it's only needed for videos. The full scenario installs it once.
SKIP_FFMPEG = "ln -s /bin/false /usr/local/bin/ffmpeg"
# Replace the library the way dpkg does, by renaming a new file over it.
MEND_SQLITE = """
library=$(realpath /usr/lib/*/libsqlite3.so.0)
(cat $library; echo) > $library.new
mv $library.new $library
"""
# Pause the upgrade after it writes its journal, so that the disk fills up at the same step on every machine. The
# upgrade might still succeed by using the gateway's reserved space, so kill it to force a rollback.
FILL_DURING_UPGRADE = """
until [ -e /etc/cloudgrpc/upgrade.json ]; do sleep 0.02; done
upgrades=$(pgrep -f '^/opt/cloudgrpc/.* upgrade --yes')
kill -STOP $upgrades
fallocate -l 100G /srv/filler
cat /dev/zero > /srv/filler-rest
kill -KILL $upgrades
"""


@pytest.fixture
def family(request, tmp_path):
    if obstacle := booted.obstacle():
        pytest.skip(f"this machine cannot boot a container: {obstacle}")
    installed(*PROGRAMS)
    with ExitStack() as stack:
        yield Family(stack, tmp_path, request.param)


def open_the_drive(family):
    """Run everything from the `sudo` command to uploading the first photo. Return the output of `setup`."""
    family.download_tree()
    shown = family.type(f"cd {TREE}; {readme_line()}")
    link = re.search(SIGN_IN_LINK, shown)[0]
    photo = family.new_photo()
    family.key = family.browse("phone", lambda tab: store_by_page(tab, link, photo))
    family.photos.append(photo)
    family.check_photos()
    family.wait(lambda: all(family.server.sh(f"find {disk}/node_storage_* -size +500k") for disk in DISKS))
    return shown


@pytest.mark.parametrize("family", [debian.DEBIAN_12], ids=["12"], indirect=True)
def test_the_readmes_line_opens_a_drive_in_which_a_phone_stores_a_photo(family):
    family.server.sh(SKIP_FFMPEG)
    shown = open_the_drive(family)
    assert "A test file was stored and read back" in shown
    assert f"http://{LOCAL_NAME}" in shown


def quotas(family):
    return {user["name"]: user["quota_bytes"] for user in family.admin("--users")}


def shows_first_photo(tab):
    tab.page.goto("/")
    tab.link("photo-0.jpg").wait_for()


def delete_the_old_originals(family):
    for child in ("lea", "tom"):
        family.admin(f"sign-in-link {child}")
    family.server.sh("sudo cloudgrpc admin quota tom@no-mail.invalid 100MB --yes")
    before = quotas(family)
    assert before["operator"] < 2 * GB
    family.server.sh("rm /mnt/*/originals")
    family.wait(lambda: quotas(family)["lea"] > 3 * GB)
    family.admin("sign-in-link newborn")
    after = quotas(family)
    assert after.pop("tom") == before["tom"]
    assert all(3 * GB < quota < DISK_GB * GB for quota in after.values())
    assert family.admin("--status")["pool"]["promisable_bytes"] < DISK_GB * GB


def stay_off_for_four_days(family):
    family.server.stay_off(days=4)
    family.wait_until_well(node_count=2)


def stop_a_node(family):
    family.server.sh("sudo systemctl stop cloudgrpc-node@local2")
    warnings = family.wait_for_warning("local2 is offline, although its disk")
    assert "another gateway" not in str(warnings)
    # Any alert about the days that the server was off would have appeared in the notifications before this one.
    family.wait(lambda: "local2" in str(family.notices()))
    assert len(family.notices()) == 1, family.notices()
    assert "healthy again" not in family.server.sh("journalctl -b -u cloudgrpc-gateway")
    family.server.sh(re.search(r"sudo systemctl .*", warnings[0])[0])
    family.wait_until_well(node_count=2)


def come_back_after_five_weeks_with_a_new_laptop(family):
    family.server.stay_off(days=35)
    family.wait_until_well(node_count=2)

    def make_code(phone):
        phone.page.goto("/account")
        phone.page.get_by_role("button", name="Sign out").first.click()
        phone.sees("Sign out of your last device?")
        phone.press("Cancel")
        phone.press("Sign in on another device")
        return phone.page.get_by_role("code").inner_text()

    def enter_code(laptop):
        laptop.page.goto("/")
        laptop.field("Email address or username").fill(OPERATOR)
        laptop.press("Enter a link or code")
        laptop.field("Code").fill(code)
        laptop.press("Open my files")
        laptop.link("photo-0.jpg").wait_for()

    code = family.browse("phone", make_code)
    family.browse("laptop", enter_code, by_name=True)


def stay_off_for_a_year_with_a_box(family):
    server = family.server
    box = family.install_debian(family.internet.host(nat=True))
    box.stay_off(days=server.days_ahead())
    box.write_hosts(f"{family.home.address} {ROUTER_NAME}\n")
    for port in (50050, 50051, 50052):
        family.home.forward_port(port, port)
    server.sh(f"sudo cloudgrpc setup --yes --address-for-boxes {ROUTER_NAME}")
    line = server.sh("sudo cloudgrpc certs invite aunt --line 2>/dev/null")
    assert "aunt is running" in box.sh(f"cd {LOGIN_HOME}; {line}")
    family.wait_until_well(node_count=3)

    # Neither machine may renew a certificate while only one of them is a year ahead.
    box.host.cut()
    for machine in (box, server):
        machine.stay_off(days=365)
    box.host.mend()
    family.wait_until_well(node_count=3)
    family.browse("phone", shows_first_photo)

    # The aunt returns her remote node, so that the recovery can only use the family's disks.
    server.sh("sudo cloudgrpc admin node drain aunt --wait --yes; sudo cloudgrpc admin node remove aunt --yes")
    box.close()
    family.wait_until_well(node_count=2)


def get_another_address(family):
    family.renumber(NEW_ADDRESS)
    family.wait_for_warning(f"to {NEW_ADDRESS}")
    link = family.admin("sign-in-link lea")
    assert link["url"].startswith(f"{family.page}/")
    assert link["other_urls"][0].startswith(f"http://{LOCAL_NAME}/")
    family.store_photo()
    family.browse("laptop", shows_first_photo, by_name=True)
    family.type("sudo cloudgrpc setup")
    family.wait_until_well(node_count=2)


def replace_a_dead_disk_by_a_larger(family):
    server = family.server
    # Alerts are at least ten minutes apart, and simulating a night is quicker than waiting.
    server.stay_off(days=1)
    family.wait_until_well(node_count=2)
    server.break_disk(DISKS[1])
    family.store_photo()
    family.check_photos()
    family.wait(lambda: f"The disk at {DISKS[1]}" in str(family.notices()[:1]))
    gravest = family.admin("--status")["warnings"][0]
    assert DISKS[1] in gravest

    server.unplug_disk(DISKS[1])
    server.add_disks(DISKS[1], size_gb=2 * DISK_GB)
    family.type(re.search(r"sudo cloudgrpc setup", gravest)[0])
    family.wait_until_well(node_count=2)
    family.wait(lambda: max(node["capacity_bytes"] for node in family.admin("--nodes")) > 6 * GB)


def add_a_third_disk(family):
    family.server.add_disks(THIRD_DISK, size_gb=2 * DISK_GB)
    family.type("sudo cloudgrpc setup", {"Additional disks": THIRD_DISK})
    family.wait_until_well(node_count=3)
    family.wait(lambda: quotas(family)["lea"] > 7 * GB)


def upgrade_for_a_mended_library_while_the_disk_fills(family):
    server = family.server
    assert "already installed" in family.type(UPGRADE)
    server.sh(MEND_SQLITE)
    assert "libsqlite3" in server.sh("sudo cloudgrpc doctor || true")

    server.sh("cat > /run/fill; setsid -f sh /run/fill > /run/fill.log 2>&1", FILL_DURING_UPGRADE)
    earlier = server.sh("readlink /opt/cloudgrpc/current")
    print(server.sh(f"! ({UPGRADE})"))
    family.wait(lambda: "cloudgrpc-upgrade" not in server.sh("ls /etc/systemd/system"))
    assert server.sh("readlink /opt/cloudgrpc/current") == earlier
    status = server.sh("sudo cloudgrpc admin --status || true")
    assert "disk that contains /var/lib/cloudgrpc" in status, status
    server.sh("rm /srv/filler*")
    family.check_photos()

    assert "All services on this machine are running" in family.type(UPGRADE)
    assert "libsqlite3" not in server.sh("sudo cloudgrpc doctor || true")


def recover_from_two_disks_and_the_sheet(family, code):
    old = family.server
    days_ahead = old.days_ahead()
    family.store_photo()
    old.shut_down()

    family.server = family.install_debian(family.home)
    family.server.stay_off(days=days_ahead)
    family.server.take_disks(old)
    family.server.sh(SKIP_FFMPEG)
    line = f"sudo {DISKS[0]}/cloudgrpc-program/cloudgrpc setup --recover"
    family.type(line, {"code from your recovery sheet": code.lower().replace("  ", " ")})
    family.check_photos()
    family.store_photo()


EVENTS = (
    delete_the_old_originals,
    stay_off_for_four_days,
    stop_a_node,
    come_back_after_five_weeks_with_a_new_laptop,
    stay_off_for_a_year_with_a_box,
    get_another_address,
    replace_a_dead_disk_by_a_larger,
    upgrade_for_a_mended_library_while_the_disk_fills,
)


@pytest.mark.release
@pytest.mark.parametrize("family", [debian.DEBIAN_12, debian.DEBIAN_13], ids=["12", "13"], indirect=True)
def test_every_photo_outlasts_ordinary_life_and_the_death_of_the_systems_disk(family):
    for disk in DISKS:
        family.server.sh(f"fallocate -l 2G {disk}/originals")
    code = re.search(sheet.CODE, open_the_drive(family))[0]
    for event in EVENTS:
        began = time.monotonic()
        event(family)
        family.store_photo()
        family.check_photos()
        print(f"{event.__name__} took {time.monotonic() - began:.0f} s")
    recover_from_two_disks_and_the_sheet(family, code)
    add_a_third_disk(family)
    family.check_photos()
