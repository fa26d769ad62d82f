"""Set up and use a family server on one machine with two disks, with no public domain or email."""

from __future__ import annotations

import json
import re
from contextlib import closing

import pexpect
import pytest

from support import sheet
from support.servers.world import KIT, OPERATOR, QUICK
from support.waiting import wait_until

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(1500)]

DISKS = ("/mnt/big-disk", "/mnt/other")
PAGE = "http://192.168.1.2"


def converse(server, words, steps, *, fails=False):
    """Run `setup` in a terminal and return its final output. A question missing from `steps` times out."""
    command = server.command(f"sudo cloudgrpc setup {words}")
    with closing(pexpect.spawn(command[0], command[1:], encoding="utf-8", timeout=400, dimensions=(50, 400))) as screen:
        for question, answer in steps:
            screen.expect(question)
            print(screen.before, screen.after)
            screen.sendline(answer)
        while screen.expect([pexpect.EOF, sheet.CODE]):
            sheet.confirm_code(screen)
    assert bool(screen.exitstatus) == fails, screen.before + server.logs()
    print(screen.before)
    return screen.before


def admin(server, words):
    return json.loads(server.sh(f"cloudgrpc admin {words} --json 2>/dev/null || echo {{}}"))


def online(server):
    return sorted(node["node_id"] for node in admin(server, "--nodes") if node["status"] != "offline")


def wait(server, predicate):
    wait_until(predicate, seconds=240, describe=server.logs)


def add_person(server):
    """Create a second account, and return the curl command that its phone would use to access files."""
    server.sh("cloudgrpc admin sign-in-link lea@example.org")
    key = server.sh("cloudgrpc admin access-key add lea@example.org phone 2>/dev/null").strip()
    return f"curl -fsS --retry 8 -u lea@example.org:{key}"


def test_five_answers_give_a_drive_that_outlives_a_late_disk_and_a_dead_one(booted_world):
    home = booted_world.internet.host(nat=True)
    server = booted_world.machine(home)
    server.add_disks(*DISKS)
    ending = converse(
        server,
        f"{QUICK} --set upkeep.repair_delay_s=5",
        [
            (r"Do you want to sell storage.*\[no\]", ""),
            (rf"Server address.*\[{PAGE}\]", ""),
            ("Email address for your account", OPERATOR),
            (rf"Disks to store files on.*\[{', '.join(DISKS)}\]", ""),
            (r"Continue\?", "y"),
        ],
    )
    assert f"running at {PAGE}" in ending
    secret = re.search(rf"{PAGE}/\S*#\S*?([\w-]{{10,}})\s*$", ending)[1]
    assert secret not in server.sh("journalctl")
    assert admin(server, "site")["join"] == "invitation"
    curl = add_person(server)
    server.sh(f"head -c 9000000 /dev/urandom > photo; {curl} -T photo {PAGE}/dav/photo")
    assert all(server.sh(f"find {disk}/node_storage_* -size +1M") for disk in DISKS)
    starts = server.sh("systemctl show -p MainPID 'cloudgrpc-*'")
    assert "No files need to be changed" in server.sh("cloudgrpc setup --yes")
    assert server.sh("systemctl show -p MainPID 'cloudgrpc-*'") == starts
    assert "No problems found" in server.sh("cloudgrpc doctor")
    server.sh("cloudgrpc admin backups --now; cloudgrpc admin backup /tmp/backup")
    assert "No problems found" in server.sh("cloudgrpc doctor --production --try-restore /tmp/backup")

    late = server.unplug_disk(DISKS[0])
    server.reboot()
    wait(server, lambda: "waiting for the disk" in server.sh("journalctl -b -u cloudgrpc-node@local1"))
    assert "local1 is waiting for its disk" in server.sh("cloudgrpc setup --yes")
    assert not server.sh(f"ls -A {DISKS[0]}")
    server.plug_disk(DISKS[0], late)
    wait(server, lambda: online(server) == ["local1", "local2"])
    before = server.sh(f"find {DISKS[0]} -size +1M | wc -l")
    server.sh(f"head -c 3000000 /dev/urandom > second; {curl} -T second {PAGE}/dav/second")
    wait(server, lambda: server.sh(f"find {DISKS[0]} -size +1M | wc -l") != before)

    for port in (50050, 50051, 50052):
        home.forward_port(port, port)
    server.sh(f"cloudgrpc setup --yes --address-for-boxes {home.address}")
    server.sh(f"mv {server.pack('9.0')} /opt/cloudgrpc/current/offered")
    box = booted_world.machine(booted_world.internet.host(nat=True))
    assert "aunt is running" in box.sh(server.sh("cloudgrpc certs invite aunt --line 2>/dev/null"))
    assert box.sh(f"curl -so /dev/null -w '%{{http_code}}' http://{home.address}:50050/") == "404"
    server.break_disk(DISKS[1])
    assert re.search(r"can't write to \S+local2:", server.sh("cloudgrpc doctor", exit_code=1))
    wait(server, lambda: int(box.sh("du -sm /var/lib/cloudgrpc/cloudgrpc-data/node_storage_aunt").split()[0]) >= 12)
    server.sh(f"for name in photo second; do {curl} {PAGE}/dav/$name | cmp - $name; done")


def test_a_setup_that_broke_off_twice_is_finished_by_running_it_again(booted_world):
    server = booted_world.machine(booted_world.internet.host(nat=True))
    server.add_disks(*DISKS)
    disks = ", ".join(DISKS)
    first = [
        ("Do you want to sell storage", ""),
        ("Server address", ""),
        ("Email address for your account|Your email address", OPERATOR),
    ]
    choice = (rf"Disks to store files on.*\[{disks}\]", disks)

    # This folder makes the first step after writing the settings fail.
    obstacle = "/etc/systemd/system/.cloudgrpc-gateway.service.new"
    server.sh(f"mkdir {obstacle}")
    in_memory = ("Disks to store files on", "/dev/shm")
    refused = (rf"(?s)in memory.*{choice[0]}", disks)
    converse(server, QUICK, [*first, in_memory, refused, (r"Continue\?", "y")], fails=True)

    # This time the second node joins but can't be started.
    server.sh(f"rmdir {obstacle}; systemctl mask cloudgrpc-node@local2")
    assert "masked" in converse(server, "", [*first, choice, (r"Continue\?", "y")], fails=True)

    server.sh("systemctl unmask cloudgrpc-node@local2")
    ending = server.sh(f"cloudgrpc setup --yes --disks {','.join(DISKS)}")
    print(ending)
    assert "stored and read back" in ending
    assert f"Your account is {OPERATOR}" in ending
    wait(server, lambda: online(server) == ["local1", "local2"])
    server.sh("systemctl stop cloudgrpc-node@local2")
    wait(server, lambda: online(server) == ["local1"])
    assert "local2 is offline" in server.sh("cloudgrpc doctor", exit_code=1)


def test_a_drive_at_home_moves_with_its_disks_and_then_gets_a_tunnel(booted_world):
    world = booted_world
    old, customer = world.machine(world.rented), world.customer
    old.add_disks(*DISKS)
    ending = old.sh(f"sudo cloudgrpc setup --yes --sells no --email {OPERATOR} {QUICK}")
    assert f"sign-in-link {OPERATOR}" in ending
    assert "#" not in ending.rpartition("is running at")[2]
    curl = add_person(old)
    customer.sh(f"head -c 9000000 /dev/urandom > photo; {curl} -T photo http://{world.rented.address}/dav/photo")
    assert "All services" in old.sh(f"cloudgrpc upgrade --yes {old.pack('9.0')}")
    old.sh("cloudgrpc uninstall --yes; sudo cloudgrpc setup --yes")
    wait(old, lambda: online(old) == ["local1", "local2"])

    command = re.search(r"cloudgrpc setup --recover .*", old.sh("cloudgrpc move --yes"))[0]
    kit = old.sh(f"base64 {KIT}")
    new = world.machine(world.internet.host())
    old.shut_down()
    new.take_disks(old)
    print(new.sh(f"base64 -d > recovery.kit; sudo {command} --yes", kit))
    page = f"http://{new.host.address}"
    customer.sh(f"{curl} {page}/dav/photo | cmp - photo; {curl} -T photo {page}/dav/again")
    new.sh("cloudgrpc admin check; cloudgrpc certs invite later")

    ending = new.sh("cloudgrpc setup --yes --domain https://drive.example.net --tunnel yes")
    assert "tunnel or VPN to:  http://localhost:80" in ending
    wait(new, lambda: online(new) == ["local1", "local2"])
    forged = "-H 'X-Forwarded-For: 203.0.113.7'"
    customer.sh(f"{curl} {forged} -X DELETE {page}/dav/again")
    assert "203.0.113.7" not in new.sh("cloudgrpc admin --events --json")
