"""Unplug a family's USB disk and plug it in again, under a real kernel."""

from __future__ import annotations

import time
from contextlib import closing

import pytest

from support.faults.namespaces import HOME_ADDRESS
from support.processes.installed_programs import installed
from support.runs.waiting import wait_until
from support.servers.drive import confirm_first_code
from support.servers.virtual_machines import PATIENCE_S, VirtualMachine
from support.servers.world import ADMIN_EMAIL

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(3600)]

DEVICES = {"first": "/dev/sdb", "second": "/dev/sdc"}
DROP_INS = "/etc/systemd/system/*.d/cloudgrpc-hotplug.conf"


def set_up(server):
    """Run `setup`, check that `upgrade` would add the same drop-in files, and return an access key."""
    for name, device in DEVICES.items():
        server.sh(f"mount --mkdir {device} /mnt/{name}")
    server.sh(f"sudo cloudgrpc setup --sells no --email {ADMIN_EMAIL} --yes")
    confirm_first_code(server)
    written = server.sh(f"grep . {DROP_INS}; rm {DROP_INS}")
    server.sh("sudo cloudgrpc upgrade --yes")
    assert server.sh(f"grep . {DROP_INS}") == written
    return server.sh(f"sudo cloudgrpc admin access-key add {ADMIN_EMAIL} phone 2>/dev/null").strip()


def wait_for(guest, script):
    def succeeds():
        return guest.sh(f"if ({script}) > /dev/null 2>&1; then echo yes; fi") or time.sleep(5)

    wait_until(succeeds, script, PATIENCE_S, guest.logs)
    print(f"{time.strftime('%X')} {script}")


def wait_for_copies(guest, photo_count):
    for name in DEVICES:
        wait_for(guest, f"test $(find /mnt/{name}/node_storage_* -size +290k -size -310k | wc -l) -ge {photo_count}")


def test_usb_disk_is_remounted_and_refilled_after_disconnecting(booted_world, tmp_path):
    installed("qemu-system-x86_64")
    server = booted_world.machine(booted_world.internet.host(nat=True))
    disks = {name: server.connect_disk(device) for name, device in DEVICES.items()}
    key = set_up(server)
    # Caddy's health checks would take much of the guest's CPU, so talk to the gateway directly.
    server.sh("systemctl mask caddy")
    curl = f"curl -fsS --connect-to ::127.0.0.1:8080 -u {ADMIN_EMAIL}:{key} http://{HOME_ADDRESS}/dav"
    server.sh("for name in before during; do head -c 300K /dev/urandom > /srv/$name; done")
    server.sh(f"{curl}/before -T /srv/before")

    with closing(VirtualMachine(server, tmp_path, disks)) as guest:
        guest.boot()
        wait_for(guest, "test $(journalctl -b -u 'cloudgrpc-node@*' | grep -c 'joined the gateway') -ge 2")

        guest.unplug_disk("second")
        wait_for(guest, "! grep /mnt/second /proc/mounts")
        wait_for(guest, f"{curl}/during -T /srv/during")
        assert not guest.sh("ls -A /mnt/second"), "nothing is stored on the system disk instead"
        guest.plug_disk("second")
        wait_for_copies(guest, photo_count=2)
        wait_for(guest, "journalctl -b -u cloudgrpc-gateway | grep 'restored .* missing cop'")

        guest.unplug_disk("first")
        for name in ("before", "during"):
            wait_for(guest, f"{curl}/{name} | cmp /srv/{name}")
