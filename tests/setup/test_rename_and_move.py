"""Rename a drive and move it to a new server, on machines of network namespaces."""

from __future__ import annotations

import re

import pytest

from support.servers.world import ACME, DOMAIN, KIT, QUICK
from support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

NEW = "files.example.net"


def mails(world):
    return "".join(mail.part("plain") for mail in world.mail.received)


def open_drive(world):
    """Return the server and the box of a drive with one file, and a command that calls it with a device's key."""
    old, customer = world.machine(world.rented), world.customer
    ending = old.sh(f"sudo cloudgrpc setup {world.setup_flags(old)} {QUICK}")
    assert "points to this server" in ending
    box = world.machine(world.internet.host(nat=True))
    box.sh("sudo cloudgrpc setup node --yes", old.sh("cloudgrpc certs invite home 2>/dev/null"))
    old.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    key = old.sh("cloudgrpc admin access-key add alice@example.org phone 2>/dev/null").strip()
    curl = f"curl -fsS --retry 7 --retry-all-errors -u alice@example.org:{key}"
    customer.sh(f"head -c 100000 /dev/urandom > photo; {curl} -T photo https://{DOMAIN}/dav/first")
    return old, box, curl


def test_a_recovery_beside_a_running_server_warns_of_later_files_and_stays_read_only(world):
    old, box, curl = open_drive(world)
    old.sh("cloudgrpc admin backups --now")
    world.customer.sh(f"head -c 100000 /dev/urandom > later; {curl} -T later https://{DOMAIN}/dav/later")
    new = world.machine(host := world.rent_another())
    world.names[DOMAIN] = host
    world.publish_names()
    box.sh("systemctl restart cloudgrpc-node@home.service")  # or it would stay for five minutes
    ending = new.sh(f"base64 -d > kit; sudo cloudgrpc setup --recover kit --yes {ACME}", old.sh(f"base64 {KIT}"))
    assert "Opening the drive here loses them" in ending
    assert "read-only" in new.sh("cloudgrpc admin --status || true")
    wait_until(lambda: "home is offline" in mails(world), seconds=120, describe=old.logs)
    assert "--lost" not in mails(world)


def test_a_drive_with_a_box_behind_nat_keeps_its_files_and_keys_through_a_rename_and_a_move(world):
    (old, box, curl), customer = open_drive(world), world.customer
    world.names[NEW] = world.rented
    world.publish_names()
    assert f"also answers at {DOMAIN}" in old.sh(f"cloudgrpc setup --yes --domain {NEW}")
    customer.sh(f"{curl} -T photo https://{DOMAIN}/dav/second; {curl} https://{NEW}/dav/second | cmp photo")
    wait_until(lambda: NEW in box.sh("find /var/lib -name joined.json | xargs cat"), seconds=120, describe=box.logs)
    del world.names[DOMAIN]
    world.publish_names()
    box.sh("systemctl restart cloudgrpc-node@home.service")
    customer.sh(f"{curl} -T photo https://{NEW}/dav/third")

    command = re.search(r"cloudgrpc setup --recover .*", old.sh("cloudgrpc move --yes"))[0]
    assert "503" in customer.sh(f"{curl} --retry 0 -T photo https://{NEW}/dav/refused 2>&1", exit_code=22)
    new = world.machine(host := world.rent_another())
    new.sh("base64 -d > recovery.kit", old.sh(f"base64 {KIT}"))
    assert "points to another machine" in new.sh(f"sudo {command} --dry-run --yes {ACME}")
    world.names[NEW] = host
    world.publish_names()
    assert "The drive has moved here" in new.sh(f"sudo {command} --yes {ACME}")
    for name in ("first", "second", "third"):
        customer.sh(f"{curl} https://{NEW}/dav/{name} | cmp photo")
    customer.sh(f"{curl} -T photo https://{NEW}/dav/fourth")
    assert "--lost" not in mails(world)
