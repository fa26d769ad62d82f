"""Upgrade and move servers on booted machines, with real systemd sandboxing, restarts and power cuts."""

from __future__ import annotations

import re

import pytest

from cloudgrpc import __version__
from support.servers.drive import RELEASED, Drive
from support.servers.world import ACME, DOMAIN, KIT

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(2700)]

SETTINGS = "--set cluster.heartbeat_s=2 --set cluster.offline_after_s=60"
GATEWAYS = ("cloudgrpc-gateway", "cloudgrpc-gateway@2")
REJECT_PORT_RULE = (
    "table ip closed {{ chain local {{ type filter hook output priority 0; tcp dport {port} reject; }}; }}"
)


def test_power_cut_loses_only_unsynced_data(booted_world):
    server = booted_world.machine(booted_world.rented)
    server.add_disks("/mnt/disk")
    server.sh("echo 1 | tee synced /mnt/disk/synced; sync . /mnt/disk synced /mnt/disk/synced")
    server.sh("echo 2 | tee cached /mnt/disk/cached")
    server.power_cut()
    assert server.sh("cat synced /mnt/disk/synced; cat cached /mnt/disk/cached 2>/dev/null || true") == "1\n1\n"
    assert server.sh("systemctl is-system-running") == "running\n"


def get_versions(drive):
    """Return the gateway's version and the nodes' versions. Nodes don't report a version in 0.3.0."""
    return [drive.status()["version"], *(node["version"] for node in drive.nodes().values() if "version" in node)]


def test_acknowledged_files_survive_upgrades_and_power_cuts(booted_world):
    drive = Drive(booted_world)
    server = drive.server
    flags = booted_world.setup_flags(server, is_old_release=True)
    server.sh(f"{server.release('first', RELEASED)} setup {flags} {SETTINGS}")
    server.sh("cloudgrpc setup node --yes --join - --capacity 1", drive.invite("node1"))
    server.sh("cloudgrpc setup node --yes --join - --capacity 1 --folder /mnt", drive.invite("node2"))
    drive.add_customer()
    # A real server runs for days before it's upgraded, so everything that `setup` wrote has been flushed to disk.
    server.sh("sync")

    with drive.uploading():
        drive.interrupt_upgrade()
        server.power_cut()
        drive.wait_for_guard()
        drive.wait(drive.put)
        assert get_versions(drive) == ["0.3.0"]

        # Upgrading must work without a mail server.
        server.host.inside.sh("nft -f -", REJECT_PORT_RULE.format(port=booted_world.mail.port))
        assert "previous settings" not in server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
        assert server.sh("systemctl show -p OOMPolicy cloudgrpc-gateway") == "OOMPolicy=continue\n"
        server.sh("systemctl kill -s KILL caddy")
        drive.wait(drive.put)
        assert get_versions(drive) == [__version__] * 3

        server.sh(f"cloudgrpc setup node --yes; mv {server.pack('9.0')} /opt/cloudgrpc/current/offered")
        assert "Nodes running 9.0: 1 of 1" in server.sh("cloudgrpc admin node upgrade node2 --yes --wait")
        drive.wait(drive.put)
        server.power_cut()

    drive.check_files()
    drive.wait(lambda: get_versions(drive) == [__version__, __version__, "9.0"])
    assert not server.sh("systemctl --failed --no-legend")


def check_both_gateways(drive):
    """Check that each gateway can serve every file on its own."""
    for stopped in GATEWAYS:
        drive.wait(lambda: "all 2 gateways" in drive.server.sh("cloudgrpc doctor || true"))
        drive.server.sh(f"systemctl stop {stopped}")
        drive.check_files()
        drive.server.sh(f"systemctl start {stopped}")


def test_moving_postgresql_server_with_two_gateways_keeps_every_file(booted_world):
    world, drive = booted_world, Drive(booted_world)
    old, customer = drive.server, drive.customer
    old.sh(f"sudo cloudgrpc setup {world.setup_flags(old)} {SETTINGS} --postgres local --set gateway.processes=2")
    for node_id in ("home", "shop"):
        drive.add_remote_machine().sh("sudo cloudgrpc setup node --yes --capacity 5", drive.invite(node_id))
    drive.add_customer()
    customer.sh(f"head -c 9000000 /dev/urandom > video; {drive.curl()} --retry 8 -T video {drive.url('video')}")
    new = world.machine(world.add_rented_host())

    with drive.uploading():
        drive.wait(lambda: len(drive.stored) > 5)
        steps = old.sh("cloudgrpc move --yes")
        # The proxy alternates between the gateways. Neither may accept a file that would be missing from the final
        # backup.
        assert not any(drive.put() for _ in range(4))

        new.sh("base64 -d > recovery.kit", old.sh(f"base64 {KIT}"))
        world.names[DOMAIN] = new.host
        world.publish_names()
        command = re.search(r"cloudgrpc setup --recover .*", steps)[0]
        assert "The move to this server is complete" in new.sh(f"sudo {command} --yes {ACME}")
        drive.server = new
        old.sh("cloudgrpc uninstall --yes")
        world.destroy_server(old)
        drive.wait(drive.put)

    new.reboot()
    check_both_gateways(drive)
    customer.sh(f"{drive.curl()} --retry 8 {drive.url('video')} | cmp video")
    assert "PostgreSQL" in new.sh("cloudgrpc admin --status || true")
    new.sh("cloudgrpc admin check")
    assert not new.sh("systemctl --failed --no-legend")
