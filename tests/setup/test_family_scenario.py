"""A family sets up a server on a fresh Debian with the README's command, and runs it without ever editing a file."""

from __future__ import annotations

import re
import time
from contextlib import ExitStack

import pytest

from support.clients.browser_tab import CHROMIUM_PROGRAMS
from support.processes import recovery_sheet
from support.processes.installed_programs import installed
from support.servers import booted_machines, debian
from support.servers.family import (
    DISK_GB,
    DISKS,
    LOCAL_NAME,
    SIGN_IN_LINK,
    TREE,
    Family,
    readme_command,
    upload_via_web_app,
)
from support.servers.machines import LOGIN_HOME
from support.servers.world import ADMIN_EMAIL

pytestmark = [pytest.mark.slow, pytest.mark.on_disk, pytest.mark.timeout(7200)]

GB = 1 << 30
ROUTER_HOSTNAME = "family.example.net"
NEW_ADDRESS = "192.168.1.77"
THIRD_DISK = "/mnt/third"
UPGRADE = f"cd {TREE}; sudo python3 scripts/run.py upgrade --yes"
# Installing ffmpeg takes a minute, and it's only needed for videos. The full scenario installs it once.
SKIP_FFMPEG = "ln -s /bin/false /usr/local/bin/ffmpeg"
# Replace the library the way dpkg does, by renaming a new file over it.
PATCH_SQLITE = """
library=$(python3.15 -c 'import sqlite3; print(open("/proc/self/maps").read())' | grep -om 1 '/.*/libsqlite3.so.*')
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
    if obstacle := booted_machines.unsupported_reason():
        pytest.skip(f"this machine cannot boot a container: {obstacle}")
    installed(*CHROMIUM_PROGRAMS)
    with ExitStack() as stack:
        yield Family(stack, tmp_path, request.param)


def set_up_server(family):
    """Run everything from the `sudo` command to uploading the first photo. Return the output of `setup`."""
    family.download_tree()
    output = family.type(f"cd {TREE}; {readme_command()}")
    link = re.search(SIGN_IN_LINK, output)[0]
    photo = family.new_photo()
    family.key = family.browse("phone", lambda tab: upload_via_web_app(tab, link, photo))
    family.photos.append(photo)
    family.check_photos()
    family.wait(lambda: all(family.server.sh(f"find {disk}/node_storage_* -size +500k") for disk in DISKS))
    return output


@pytest.mark.parametrize("family", [debian.DEBIAN_12], ids=["12"], indirect=True)
def test_readme_command_sets_up_server_and_phone_uploads_photo(family):
    family.server.sh(SKIP_FFMPEG)
    output = set_up_server(family)
    assert "A test file was stored and read back" in output
    assert f"http://{LOCAL_NAME}" in output
    assert family.server.sh(f"find {TREE} -maxdepth 1 -name build ! -user root"), "`pip install .` writes there too"


def get_quotas(family):
    return {user["name"]: user["quota_bytes"] for user in family.admin("--users")}


def check_first_photo_is_shown(tab):
    tab.page.goto("/")
    tab.link("photo-0.jpg").wait_for()


def delete_the_old_originals(family):
    for child in ("lea", "tom"):
        family.admin(f"sign-in-link {child}")
    family.server.sh("sudo cloudgrpc admin quota tom@no-mail.invalid 100MB --yes")
    before = get_quotas(family)
    assert before["operator"] < 2 * GB
    family.server.sh("rm /mnt/*/originals")
    family.wait(lambda: get_quotas(family)["lea"] > 3 * GB)
    family.admin("sign-in-link newborn")
    after = get_quotas(family)
    assert after.pop("tom") == before["tom"]
    assert all(3 * GB < quota < DISK_GB * GB for quota in after.values())
    assert family.admin("--status")["pool"]["promisable_bytes"] < DISK_GB * GB


def stay_off_for_four_days(family):
    family.server.stay_off(days=4)
    family.wait_until_healthy(node_count=2)


def stop_a_node(family):
    family.server.sh("sudo systemctl stop cloudgrpc-node@local2")
    warnings = family.wait_for_warning("local2 is offline, although its disk")
    assert "another gateway" not in str(warnings)
    # Wait for the alert about local2. Any false alert about the days that the server was off would have arrived before
    # it.
    family.wait(lambda: "local2" in str(family.notices()))
    assert len(family.notices()) == 1, family.notices()
    assert "healthy again" not in family.server.sh("journalctl -b -u cloudgrpc-gateway")
    family.server.sh(re.search(r"sudo systemctl .*", warnings[0])[0])
    family.wait_until_healthy(node_count=2)


def return_after_five_weeks_with_new_laptop(family):
    family.server.stay_off(days=35)
    family.wait_until_healthy(node_count=2)

    def make_code(phone):
        phone.page.goto("/account")
        phone.page.get_by_role("button", name="Sign out").first.click()
        phone.sees("Sign out of your last device?")
        phone.press("Cancel")
        phone.press("Sign in on another device")
        return phone.page.get_by_role("code").inner_text()

    def enter_code(laptop):
        laptop.page.goto("/")
        laptop.field("Email address or username").fill(ADMIN_EMAIL)
        laptop.press("Enter a link or code")
        laptop.field("Code").fill(code)
        laptop.press("Open my files")
        laptop.link("photo-0.jpg").wait_for()

    code = family.browse("phone", make_code)
    family.browse("laptop", enter_code, by_name=True)


def stay_off_for_a_year_with_remote_node(family):
    server = family.server
    remote_node = family.install_debian(family.internet.host(nat=True))
    remote_node.stay_off(days=server.days_ahead())
    remote_node.write_hosts(f"{family.home.address} {ROUTER_HOSTNAME}\n")
    for port in (50050, 50051, 50052):
        family.home.forward_port(port, port)
    server.sh(f"sudo cloudgrpc setup --yes --address-for-boxes {ROUTER_HOSTNAME}")
    command = server.sh("sudo cloudgrpc certs invite aunt --line 2>/dev/null")
    assert "aunt is running" in remote_node.sh(f"cd {LOGIN_HOME}; {command}")
    family.wait_until_healthy(node_count=3)

    # Neither machine may renew a certificate while only one of them is a year ahead.
    remote_node.host.cut()
    for machine in (remote_node, server):
        machine.stay_off(days=365)
    remote_node.host.reconnect()
    family.wait_until_healthy(node_count=3)
    family.browse("phone", check_first_photo_is_shown)

    # The aunt returns her remote node, so that the recovery can only use the family's disks.
    server.sh("sudo cloudgrpc admin node drain aunt --wait --yes; sudo cloudgrpc admin node remove aunt --yes")
    remote_node.close()
    family.wait_until_healthy(node_count=2)


def change_ip_address(family):
    family.change_address(NEW_ADDRESS)
    family.wait_for_warning(f"to {NEW_ADDRESS}")
    link = family.admin("sign-in-link lea")
    assert link["url"].startswith(f"{family.page}/")
    assert link["other_urls"][0].startswith(f"http://{LOCAL_NAME}/")
    family.store_photo()
    family.browse("laptop", check_first_photo_is_shown, by_name=True)
    family.type("sudo cloudgrpc setup")
    family.wait_until_healthy(node_count=2)


def replace_dead_disk_with_larger_one(family):
    server = family.server
    # Alerts are at least ten minutes apart, and simulating a night is quicker than waiting.
    server.stay_off(days=1)
    family.wait_until_healthy(node_count=2)
    server.break_disk(DISKS[1])
    family.store_photo()
    family.check_photos()
    family.wait(lambda: f"The disk at {DISKS[1]}" in str(family.notices()[:1]))
    top_warning = family.admin("--status")["warnings"][0]
    assert DISKS[1] in top_warning

    server.unplug_disk(DISKS[1])
    server.add_disks(DISKS[1], size_gb=2 * DISK_GB)
    family.type(re.search(r"sudo cloudgrpc setup", top_warning)[0])
    family.wait_until_healthy(node_count=2)
    family.wait(lambda: max(node["capacity_bytes"] for node in family.admin("--nodes")) > 6 * GB)


def add_a_third_disk(family):
    family.server.add_disks(THIRD_DISK, size_gb=2 * DISK_GB)
    family.type("sudo cloudgrpc setup", {"Your choice": "2", "Additional disks": THIRD_DISK})
    family.wait_until_healthy(node_count=3)
    family.wait(lambda: get_quotas(family)["lea"] > 7 * GB)


def upgrade_patched_library_while_disk_fills(family):
    server = family.server
    assert "already installed" in family.type(UPGRADE)
    server.sh(PATCH_SQLITE)
    assert "libsqlite3" in server.sh("sudo cloudgrpc doctor || true")

    server.sh("cat > /run/fill; setsid -f sh /run/fill > /run/fill.log 2>&1", FILL_DURING_UPGRADE)
    previous_release = server.sh("readlink /opt/cloudgrpc/current")
    print(server.sh(f"! ({UPGRADE})"))
    family.wait(lambda: "cloudgrpc-upgrade" not in server.sh("ls /etc/systemd/system"))
    assert server.sh("readlink /opt/cloudgrpc/current") == previous_release
    status = server.sh("sudo cloudgrpc admin --status || true")
    assert "disk that contains /var/lib/cloudgrpc" in status, status
    server.sh("rm /srv/filler*")
    family.check_photos()

    assert "All services on this machine are running" in family.type(UPGRADE)
    assert "libsqlite3" not in server.sh("sudo cloudgrpc doctor || true")


def recover_from_disks_and_recovery_sheet(family, code):
    old = family.server
    days_ahead = old.days_ahead()
    family.store_photo()
    old.shut_down()

    family.server = family.install_debian(family.home)
    family.server.stay_off(days=days_ahead)
    family.server.take_disks(old)
    family.server.sh(SKIP_FFMPEG)
    command = f"sudo {DISKS[0]}/cloudgrpc-program/cloudgrpc setup --recover"
    family.type(command, {"code from your recovery sheet": code.lower().replace("  ", " ")})
    family.check_photos()
    family.store_photo()


EVENTS = (
    delete_the_old_originals,
    stay_off_for_four_days,
    stop_a_node,
    return_after_five_weeks_with_new_laptop,
    stay_off_for_a_year_with_remote_node,
    change_ip_address,
    replace_dead_disk_with_larger_one,
    upgrade_patched_library_while_disk_fills,
)


@pytest.mark.release
@pytest.mark.parametrize("family", [debian.DEBIAN_12, debian.DEBIAN_13], ids=["12", "13"], indirect=True)
def test_photos_survive_everyday_events_and_system_disk_failure(family):
    for disk in DISKS:
        family.server.sh(f"fallocate -l 2G {disk}/originals")
    code = re.search(recovery_sheet.CODE_PATTERN, set_up_server(family))[0]
    for event in EVENTS:
        started = time.monotonic()
        event(family)
        family.store_photo()
        family.check_photos()
        print(f"{event.__name__} took {time.monotonic() - started:.0f} s")
    recover_from_disks_and_recovery_sheet(family, code)
    add_a_third_disk(family)
    family.check_photos()
