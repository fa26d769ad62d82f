"""Test a home server when the router changes its IP address, and when `setup` fails."""

from __future__ import annotations

import json
from contextlib import closing

import pytest

from cloudgrpc.common.network import home_address
from cloudgrpc.host.setup.settings_file import SettingsFile
from support.faults.namespaces import HOME_ADDRESS, Internet
from support.processes.installed_programs import installed
from support.runs.waiting import wait_until
from support.servers.machines import DebianMachine
from support.servers.world import ADMIN_EMAIL

pytestmark = [pytest.mark.slow, pytest.mark.on_disk, pytest.mark.timeout(900)]

NEW_ADDRESS = "192.168.1.77"


@pytest.fixture
def home():
    with Internet() as internet:
        yield internet.host(nat=True)


def make_settings(folder, public_url, gateway_host, other_urls=()):
    file = SettingsFile("")
    file.put("data", folder=str(folder))
    file.put("web", public_url=public_url, other_urls=list(other_urls))
    file.put("cluster", gateway_host=gateway_host)
    return file.load([])


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ((f"http://{HOME_ADDRESS}:8000", HOME_ADDRESS), (f"http://{NEW_ADDRESS}:8000", NEW_ADDRESS)),
        (
            ("https://drive.example.org", "ndi.example.org", [f"http://{HOME_ADDRESS}", "http://192.168.1.20"]),
            ("https://drive.example.org", "ndi.example.org", [f"http://{NEW_ADDRESS}", "http://192.168.1.20"]),
        ),
        (("http://192.168.1.9", "192.168.1.9"), ("http://192.168.1.9", "192.168.1.9")),
    ],
    ids=["at home", "beside a tunnel", "forwarded from another machine"],
)
def test_configured_address_is_replaced_only_if_machine_lost_it(home, tmp_path, before, after):
    configured = make_settings(tmp_path, *before)
    home.inside.call(lambda: home_address.remember(configured))
    home.change_home_address(NEW_ADDRESS)
    running = home.inside.call(lambda: home_address.with_current_address(configured))
    assert running == make_settings(tmp_path, *after)
    assert bool(home.inside.call(lambda: home_address.get_warnings(running))) == (before != after)

    home.change_home_address(HOME_ADDRESS)
    assert home.inside.call(lambda: home_address.with_current_address(configured)) == configured


def test_setup_fails_until_a_file_can_be_stored_and_survives_address_change(home, tmp_path):
    for program in ("caddy", "ffmpeg", "tesseract"):
        installed(program)
    with closing(DebianMachine(home)) as server:

        def admin(words):
            return json.loads(server.sh(f"sudo cloudgrpc admin {words} --json 2>/dev/null || true") or "{}")

        server.sh(f"mkdir disk; mount --bind {tmp_path} disk; chmod 755 disk")
        setup = f"sudo cloudgrpc setup --yes --sells no --email {ADMIN_EMAIL} --disks /srv/disk"
        # The node starts, but is told to keep more space free than its disk has.
        failure = server.sh(f"{setup} --set node.disk_reserve_mb=1000000000", exit_code=15)
        assert "the disk at /srv/disk can't store files: Node local1 is full" in failure
        assert "is running at" not in failure
        assert "setup run hasn't finished" in server.sh("sudo cloudgrpc doctor", exit_code=1)
        assert "can't store files" in server.sh(setup, exit_code=15)
        assert "stored and read back" in server.sh(f"{setup} --set node.disk_reserve_mb=1")
        assert "setup run hasn't finished" not in server.sh("sudo cloudgrpc doctor || true")

        # The only disk is replaced, so there's nothing to copy to the new disk.
        server.sh("systemctl stop cloudgrpc-node@local1.service; rm -r disk/node_storage_local1")
        assert "no other disk in this machine has your existing files" in server.sh(setup)

        # This join code contains the server's address on the home network.
        code = server.sh("sudo cloudgrpc certs invite local1 2>/dev/null")
        server.sh("sudo cloudgrpc setup node --yes --join -", code)
        home.change_home_address(NEW_ADDRESS)
        server.sh(": > /run/cloudgrpc-node@local1.service.log")
        server.power_cut()
        wait_until(lambda: "joined the gateway at 127.0.0.1" in server.logs(), seconds=120, describe=server.logs)
        assert "address_changed" in admin("--status")["warning_codes"]
        assert admin(f"sign-in-link {ADMIN_EMAIL}")["url"].startswith(f"http://{NEW_ADDRESS}/")
        assert f"running at http://{NEW_ADDRESS}\n" in server.sh("sudo cloudgrpc setup --yes")
        assert "address_changed" not in admin("--status")["warning_codes"]
