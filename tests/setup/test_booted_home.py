"""Test a family's first evening with a server: one booted machine with two disks, no public domain and no email."""

from __future__ import annotations

import json
import re
import time

import pytest

from cloudgrpc import __version__
from support.clients.browser_tab import CHROMIUM_PROGRAMS, BrowserTab, launch_browser
from support.faults.namespaces import HOME_ADDRESS
from support.processes.installed_programs import installed
from support.servers.drive import EMAIL, Drive
from support.servers.family import ANSWERS, take_photo, type_at_terminal, upload_via_web_app
from support.servers.world import ADMIN_EMAIL

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(2700)]

PAGE = f"http://{HOME_ADDRESS}"
ROUTER_HOSTNAME = "family.example.net"
FIRST_DISK, SECOND_DISK = "/mnt/first", "/mnt/second"
MAX_QUESTIONS = 6
# A slow node lowers the health score slightly.
MIN_HEALTH = 0.75


class HomeDeployment(Drive):
    """A server with the settings that `setup` chooses. The customer connects from the home network."""

    def __init__(self, world):
        self.world = world
        self.server = self.customer = world.machine(world.internet.host(nat=True), installs_ffmpeg=True)
        self.key, self.stored = "", []
        self.server.add_disks(FIRST_DISK, SECOND_DISK)

    def url(self, name):
        return f"{PAGE}/dav/{name}"

    def wait_until_healthy(self, node_count, risk):
        """Wait until the cluster is healthy. `risk` is the smallest loss that it wouldn't survive."""
        expected = {"state": "healthy", "nodes": {"total": node_count, "online": node_count}, "accepted_risk": risk}

        def is_healthy():
            status = self.status()
            return expected.items() <= status.items() and status["health"] > MIN_HEALTH

        self.wait(is_healthy)

    def check_photo(self, photo):
        self.server.put("/run/photo", photo.read_bytes())
        self.server.sh(f"{self.curl()} --retry 8 {self.url(photo.name)} | cmp /run/photo")


@pytest.fixture
def photo(tmp_path):
    return take_photo(tmp_path / "beach.jpg")


def upload_from_phone(link, photo):
    with launch_browser() as browser:
        tab = BrowserTab(browser, None, "phone", base_url=PAGE)
        key = upload_via_web_app(tab, link, photo)
        assert not tab.faults
        return key


def boot_with_delayed_disk(home, photo):
    server = home.server
    disk = server.unplug_disk(SECOND_DISK)
    server.reboot()
    home.check_photo(photo)
    home.wait(home.put)
    assert not server.sh(f"ls -A {SECOND_DISK}")
    server.plug_disk(SECOND_DISK, disk)
    home.wait_until_healthy(node_count=2, risk="machine")


def add_remote_node_at_relative(home):
    """Set the router's hostname, forward the ports that `setup` lists, and run the printed command.

    The command runs on the remote node.
    """
    server, world = home.server, home.world
    final_output = server.sh(f"cloudgrpc setup --address-for-boxes {ROUTER_HOSTNAME} --yes")
    assert "\nNext: invite a remote node" in final_output
    for port in re.search(r"TCP ports ([\d, ]+)\.", final_output)[1].split(", "):
        server.host.forward_port(int(port), int(port))
    world.names[ROUTER_HOSTNAME] = server.host
    remote_node = home.add_remote_machine()
    # This archive stands in for the one that the admin downloaded, which `setup` offers to remote nodes.
    server.sh(f"mv {server.pack(__version__)} /opt/cloudgrpc/current/offered")
    assert "aunt is running" in remote_node.sh(home.invite("aunt", "--line"))
    # The relative immediately unplugs the machine to put it on a shelf.
    remote_node.power_cut()


def test_photo_uploaded_from_phone_survives_reboots_and_disk_failure(booted_world, photo):
    installed(*CHROMIUM_PROGRAMS)
    home = HomeDeployment(booted_world)
    server = home.server
    phone = booted_world.internet.add_phone(server.host)

    started = time.monotonic()
    questions, final_output = type_at_terminal(server, "sudo cloudgrpc setup", ANSWERS)
    assert len(questions) <= MAX_QUESTIONS
    assert PAGE in final_output
    link = json.loads(server.sh(f"cloudgrpc admin sign-in-link {EMAIL} --json"))
    home.key = phone.call(lambda: upload_from_phone(link["url"], photo))
    print(f"The first photo was stored after {len(questions)} questions and {time.monotonic() - started:.0f} s.")
    assert link["code"] not in server.sh("journalctl --no-pager; grep -rsa '' /var/log/caddy || true")

    for restart in (server.power_cut, server.reboot):
        restart()
        home.wait_until_healthy(node_count=2, risk="machine")
        home.check_photo(photo)
        assert not server.sh("systemctl --failed --no-legend")
    boot_with_delayed_disk(home, photo)
    assert "No problems found" in server.sh("cloudgrpc doctor")

    add_remote_node_at_relative(home)
    home.wait_until_healthy(node_count=3, risk=None)
    home.wait(lambda: home.nodes()["aunt"]["chunks"] >= home.status()["chunks"]["total"])

    server.break_disk(FIRST_DISK)
    home.check_photo(photo)
    home.check_files()
    home.wait(lambda: "local1" in str(home.status()["warnings"]))
    assert home.status()["chunks"]["lost"] == 0

    # The remote node has all the data by itself. Restarting the gateway clears anything cached in memory.
    server.break_disk(SECOND_DISK)
    server.sh("systemctl restart cloudgrpc-gateway")
    home.check_files()
    home.check_photo(photo)


def test_nightly_export_writes_only_to_its_own_disk(booted_world):
    home = HomeDeployment(booted_world)
    server = home.server
    copy = f"{SECOND_DISK}/our files"
    server.sh(f"sudo cloudgrpc setup --sells no --email {ADMIN_EMAIL} --disks {FIRST_DISK} --yes")
    server.sh(f"cmp {FIRST_DISK}/README-LISEZMOI.txt {FIRST_DISK}/node_storage_*/README-LISEZMOI.txt")
    home.add_customer()

    # An export run with sudo is owned by the user who ran it.
    server.sh("cloudgrpc export by-hand --yes")
    assert server.sh("find by-hand -name first -printf %u") == "marie"

    assert "isn't on a separate disk" in server.sh(f"cloudgrpc setup --export-to {FIRST_DISK}/copy --yes || true")
    server.sh(f"cloudgrpc setup --export-to '{copy}' --yes")
    record = "cat /var/lib/cloudgrpc/cloudgrpc-data/nightly-export.json"
    initial_record = server.sh(record)
    server.sh("systemctl is-active cloudgrpc-export.timer; timeout 300 systemctl start cloudgrpc-export")
    assert server.sh(f"cat '{copy}/{EMAIL}/first'") == "first"
    assert server.sh(record) != initial_record
    assert not server.sh(f"find '{copy}/{EMAIL}' ! -user marie")

    # In release 0.6.0, the export was owned by root.
    server.sh(f"chown -R root: '{copy}'; rm /etc/cloudgrpc/setup/nightly-export-owner; cloudgrpc setup --yes")
    assert not server.sh(f"find '{copy}' ! -user marie")

    server.unplug_disk(SECOND_DISK)
    server.reboot()
    server.sh("systemctl start cloudgrpc-export", exit_code=1)
    assert not server.sh(f"ls -A {SECOND_DISK}")

    output = server.sh("cloudgrpc uninstall --yes")
    assert output.index("cloudgrpc export") < output.index("This will")
    server.sh("sudo cloudgrpc setup --yes; systemctl is-active cloudgrpc-export.timer")
    server.sh("cloudgrpc setup --export-to - --yes")
    assert "export" not in server.sh("ls /etc/systemd/system /var/lib/cloudgrpc/cloudgrpc-data")
