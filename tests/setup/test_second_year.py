"""Take a released version through upgrades, a domain change and a server move while a customer keeps uploading."""

from __future__ import annotations

import json
import re

import pytest

from cloudgrpc import __version__
from support.clients.remote_browser import RemoteBrowser
from support.processes.installed_programs import installed
from support.servers.drive import CRASHES_AFTER_MIGRATING, EMAIL, RELEASED, Drive
from support.servers.world import ACME, DOMAIN, KIT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(2700)]

NEW_DOMAIN, NEXT_VERSION = "files.example.net", "9.0"
NODES = {"home": ["home"], "shop": ["shop"], "farm": ["farm1", "farm2"]}  # node IDs by remote machine
SETTINGS = "--set cluster.heartbeat_s=2 --set cluster.offline_after_s=60"


class SecondYearDeployment(Drive):
    """A cluster on the earlier release with three remote machines behind NAT. Its customer signs in only once."""

    def __init__(self, world):
        super().__init__(world)
        self.boxes, self.links, self.keys = {name: self.add_remote_machine() for name in NODES}, {}, []
        flags = world.setup_flags(self.server, is_old_release=True)
        self.server.sh(f"{self.server.release('first', RELEASED)} setup {flags} {SETTINGS}")
        for name, machine in self.boxes.items():
            program = machine.release("first", RELEASED)
            for node_id in NODES[name]:
                machine.sh(f"{program} setup node --yes --capacity 5 --join -", self.invite(node_id))
        self.add_customer()
        self.browser = RemoteBrowser(world, "laptop")
        self.browser.sign_in(EMAIL)

    def check_and_add_device(self, version):
        """Check the version, wait for uploads to resume, and add a device that shares the newest file."""
        assert self.status()["version"] == version
        count = len(self.stored)
        self.wait(lambda: len(self.stored) > count)
        key = self.browser.call("AuthService/AddAccessKey", options={"name": "Phone", "forDevice": True})["key"]
        self.keys.append(key)
        name, shares = self.stored[-1], f"https://{DOMAIN}/ocs/v2.php/apps/files_sharing/api/v1/shares?format=json"
        share = self.customer.sh(f"{self.curl(key)} -H 'OCS-APIRequest: true' -d shareType=3 -d path={name} {shares}")
        self.links[json.loads(share)["ocs"]["data"]["url"]] = name

    def point_dns(self, host, *names):
        self.world.names |= dict.fromkeys(names, host)
        self.world.publish_names()

    def wait_for_new_domain(self, machine):
        self.wait(
            lambda: NEW_DOMAIN in self.boxes[machine].sh("cat /var/lib/cloudgrpc/cloudgrpc-data/certs/joined.json")
        )

    def wait_for_nodes(self, **facts):
        self.wait(lambda: all(facts.items() <= node.items() for node in self.nodes().values()))


def fail_to_upgrade(drive):
    server = drive.server
    broken = server.release("broken", flaw=CRASHES_AFTER_MIGRATING)
    assert "rolled back to cloudgrpc 0.3.0" in server.sh(f"{broken} upgrade --yes", exit_code=15)
    drive.wait(lambda: drive.status()["can_write"])  # or the next smoke test would skip files
    server.power_cut(*drive.interrupt_upgrade())
    drive.wait_for_guard()


def upgrade_by_hand(drive):
    server = drive.server
    server.sh(f"tar -xzf {server.pack(__version__)} --strip-components=1; ./cloudgrpc upgrade --yes")
    output = server.sh("cloudgrpc admin node upgrade --wait --yes")
    assert re.search(r"farm2 \(old, \w+\): can't be upgraded from the server", output)
    for machine in drive.boxes.values():
        machine.sh(output.splitlines()[-1])
    drive.wait_for_nodes(version=__version__, upgrade="allowed")


def upgrade_from_the_server(drive):
    server = drive.server
    server.sh(f"sudo cloudgrpc upgrade {server.pack(NEXT_VERSION)} --yes")
    assert f"Nodes running {NEXT_VERSION}: 4 of 4" in server.sh("sudo cloudgrpc admin node upgrade --wait --yes")


def change_domain(drive):
    drive.point_dns(drive.world.rented, NEW_DOMAIN)
    assert f"still available at {DOMAIN}" in drive.server.sh(f"cloudgrpc setup --domain {NEW_DOMAIN} --yes")
    drive.wait_for_new_domain("home")
    drive.wait_for_new_domain("farm")


def move_server(drive):
    old, new = drive.server, drive.world.machine(drive.world.add_rented_host())
    steps = old.sh("cloudgrpc move --yes")
    assert f"{NEW_DOMAIN}, {DOMAIN}" in steps
    assert not drive.put("after-the-last-backup")
    assert drive.customer.sh(f"{drive.curl()} --retry 8 {drive.url('first')} 2>/run/curl.log") == "first"

    new.sh("base64 -d > recovery.kit", old.sh(f"base64 {KIT}"))
    new.sh(f"tar -xzf {new.pack(NEXT_VERSION)} --strip-components=1")
    command = f"./{re.search(r'cloudgrpc setup --recover .*', steps)[0]} --yes {ACME}"
    assert "points to another machine" in new.sh(f"{command} --dry-run")
    drive.point_dns(new.host, NEW_DOMAIN, DOMAIN)
    assert "The move to this server is complete" in new.sh(command)
    old.sh("cloudgrpc uninstall --yes")
    drive.server = new


@pytest.mark.release
def test_upgrades_domain_change_and_move_keep_all_files_links_and_keys(world):
    installed("wget")
    drive = SecondYearDeployment(world)
    with drive.uploading():
        drive.check_and_add_device("0.3.0")
        fail_to_upgrade(drive)
        drive.check_and_add_device("0.3.0")
        upgrade_by_hand(drive)
        drive.check_and_add_device(__version__)
        upgrade_from_the_server(drive)
        drive.check_and_add_device(NEXT_VERSION)

        drive.boxes["shop"].sh("systemctl kill cloudgrpc-node@shop.service")  # it misses the rename and the move
        change_domain(drive)
        drive.check_and_add_device(NEXT_VERSION)
        move_server(drive)
        drive.check_and_add_device(NEXT_VERSION)
        drive.boxes["shop"].sh("systemctl start cloudgrpc-node@shop.service")
        drive.wait_for_new_domain("shop")

    for url, name in drive.links.items():
        assert world.customer.sh(f"curl -fsS --retry 8 '{url}?download=1' 2>/run/curl.log") == name
    assert {url.split("/")[2] for url in drive.links} == {DOMAIN, NEW_DOMAIN}

    del world.names[DOMAIN]
    world.publish_names()
    drive.domain = NEW_DOMAIN
    for name, machine in drive.boxes.items():
        machine.sh("; ".join(f"systemctl restart cloudgrpc-node@{node_id}.service" for node_id in NODES[name]))
    drive.check_files()
    for key in drive.keys:
        assert world.customer.sh(f"{drive.curl(key)} --retry 8 {drive.url('first')} 2>/run/curl.log") == "first"
    drive.wait_for_nodes(version=NEXT_VERSION, status="online")
    assert (drive.status()["users"], drive.status()["chunks"]["lost"]) == (1, 0)
    assert not [mail for mail in world.mail.received if "upgrade.invalid" in mail.recipients[0]]
    assert not [mail for mail in world.mail.received if "--lost" in mail.part("plain")]
