"""Set up and use a family server on one machine with two disks, with no public domain or email."""

from __future__ import annotations

import json
import re
from contextlib import closing

import pexpect
import pytest

from support.processes import recovery_sheet
from support.runs.waiting import wait_until
from support.servers.drive import confirm_first_code
from support.servers.web_tunnel import TUNNEL_ADDRESS, TUNNEL_HOSTNAME, WebTunnel
from support.servers.world import ADMIN_EMAIL, KIT, QUICK

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(1500)]

DISKS = ("/mnt/big-disk", "/mnt/other")
PAGE = "http://192.168.1.2"


def run_setup(server, words, steps, *, fails=False):
    """Run `setup` in a terminal and return its final output. A question missing from `steps` times out."""
    command = server.command(f"sudo cloudgrpc setup {words}")
    with closing(pexpect.spawn(command[0], command[1:], encoding="utf-8", timeout=400, dimensions=(50, 400))) as screen:
        for question, answer in steps:
            screen.expect(question)
            print(screen.before, screen.after)
            screen.sendline(answer)
        while screen.expect([pexpect.EOF, recovery_sheet.CODE_PATTERN]):
            recovery_sheet.confirm_code(screen)
    assert bool(screen.exitstatus) == fails, screen.before + server.logs()
    print(screen.before)
    return screen.before


def admin(server, words):
    return json.loads(server.sh(f"cloudgrpc admin {words} --json 2>/dev/null || echo {{}}"))


def online_node_ids(server):
    return sorted(node["node_id"] for node in admin(server, "--nodes") if node["status"] != "offline")


def wait(server, predicate):
    wait_until(predicate, seconds=240, describe=server.logs)


def add_user(server):
    """Create a second account, and return the curl command that its phone would use to access files."""
    confirm_first_code(server)
    server.sh("cloudgrpc admin sign-in-link lea@example.org")
    key = server.sh("cloudgrpc admin access-key add lea@example.org phone 2>/dev/null").strip()
    return f"curl -fsS --retry 8 -u lea@example.org:{key}"


def test_five_question_setup_survives_late_disk_and_dead_disk(booted_world):
    home = booted_world.internet.host(nat=True)
    server = booted_world.machine(home)
    server.add_disks(*DISKS)
    output = run_setup(
        server,
        f"{QUICK} --set upkeep.repair_delay_s=5",
        [
            (r"Do you want to sell storage.*\[no\]", ""),
            (rf"Server address.*\[{PAGE}\]", ""),
            ("Email address for your account", ADMIN_EMAIL),
            (rf"Disks to store files on.*\[{', '.join(DISKS)}\]", ""),
            (r"Continue\?", "y"),
        ],
    )
    assert f"running at {PAGE}" in output
    secret = re.search(rf"{PAGE}/\S*#\S*?([\w-]{{10,}})\s*$", output)[1]
    assert secret not in server.sh("journalctl")
    assert admin(server, "site")["join"] == "invitation"
    curl = add_user(server)
    server.sh(f"head -c 9000000 /dev/urandom > photo; {curl} -T photo {PAGE}/dav/photo")
    assert all(server.sh(f"find {disk}/node_storage_* -size +1M") for disk in DISKS)
    main_pids = server.sh("systemctl show -p MainPID 'cloudgrpc-*'")
    assert "No files need to be changed" in server.sh("cloudgrpc setup --yes")
    assert server.sh("systemctl show -p MainPID 'cloudgrpc-*'") == main_pids
    assert "No problems found" in server.sh("cloudgrpc doctor")
    server.sh("cloudgrpc admin backups --now; cloudgrpc admin backup /tmp/backup")
    assert "No problems found" in server.sh("cloudgrpc doctor --production --try-restore /tmp/backup")

    late_disk = server.unplug_disk(DISKS[0])
    server.reboot()
    wait(server, lambda: "waiting for the disk" in server.sh("journalctl -b -u cloudgrpc-node@local1"))
    output = server.sh("cloudgrpc setup --yes")
    assert "local1 is waiting for its disk" in output
    assert f"Next: reconnect or replace the disk at {DISKS[0]}" in output
    assert not server.sh(f"ls -A {DISKS[0]}")
    server.plug_disk(DISKS[0], late_disk)
    wait(server, lambda: online_node_ids(server) == ["local1", "local2"])
    before = server.sh(f"find {DISKS[0]} -size +1M | wc -l")
    server.sh(f"head -c 3000000 /dev/urandom > second; {curl} -T second {PAGE}/dav/second")
    wait(server, lambda: server.sh(f"find {DISKS[0]} -size +1M | wc -l") != before)

    for port in (50050, 50051, 50052):
        home.forward_port(port, port)
    server.sh(f"cloudgrpc setup --yes --address-for-boxes {home.address}")
    server.sh(f"mv {server.pack('9.0')} /opt/cloudgrpc/current/offered")
    remote_node = booted_world.machine(booted_world.internet.host(nat=True))
    assert "aunt is running" in remote_node.sh(server.sh("cloudgrpc certs invite aunt --line 2>/dev/null"))
    assert remote_node.sh(f"curl -so /dev/null -w '%{{http_code}}' http://{home.address}:50050/") == "404"
    server.break_disk(DISKS[1])
    assert re.search(r"can't write to \S+local2:", server.sh("cloudgrpc doctor", exit_code=1))
    wait(
        server,
        lambda: int(remote_node.sh("du -sm /var/lib/cloudgrpc/cloudgrpc-data/node_storage_aunt").split()[0]) >= 12,
    )
    server.sh(f"for name in photo second; do {curl} {PAGE}/dav/$name | cmp - $name; done")


def test_setup_completes_on_rerun_after_failing_twice(booted_world):
    server = booted_world.machine(booted_world.internet.host(nat=True))
    server.add_disks(*DISKS)
    disks = ", ".join(DISKS)
    first = [
        ("Do you want to sell storage", ""),
        ("Server address", ""),
        ("Email address for your account|Your email address", ADMIN_EMAIL),
    ]
    choice = (rf"Disks to store files on.*\[{disks}\]", disks)

    # This folder makes the first step after writing the settings fail.
    obstacle = "/etc/systemd/system/.cloudgrpc-gateway.service.new"
    server.sh(f"mkdir {obstacle}")
    in_memory = ("Disks to store files on", "/dev/shm")
    rejected = (rf"(?s)in memory.*{choice[0]}", disks)
    run_setup(server, QUICK, [*first, in_memory, rejected, (r"Continue\?", "y")], fails=True)

    # This time the second node joins but can't be started.
    server.sh(f"rmdir {obstacle}; systemctl mask cloudgrpc-node@local2")
    assert "masked" in run_setup(server, "", [*first, choice, (r"Continue\?", "y")], fails=True)

    server.sh("systemctl unmask cloudgrpc-node@local2")
    output = server.sh(f"cloudgrpc setup --yes --disks {','.join(DISKS)}")
    print(output)
    assert "stored and read back" in output
    assert f"Your account is {ADMIN_EMAIL}" in output
    wait(server, lambda: online_node_ids(server) == ["local1", "local2"])
    server.sh("systemctl stop cloudgrpc-node@local2")
    wait(server, lambda: online_node_ids(server) == ["local1"])
    assert "local2 is offline" in server.sh("cloudgrpc doctor", exit_code=1)


def test_home_server_moves_with_its_disks_and_then_enables_tunnel(booted_world):
    world = booted_world
    old, customer = world.machine(world.rented), world.customer
    old.add_disks(*DISKS)
    output = old.sh(f"sudo cloudgrpc setup --yes --sells no --email {ADMIN_EMAIL} {QUICK}")
    assert f"sign-in-link {ADMIN_EMAIL}" in output
    assert "No one can upload files until you've confirmed it" in output
    assert "#" not in output.rpartition("is running at")[2]
    curl = add_user(old)
    customer.sh(f"head -c 9000000 /dev/urandom > photo; {curl} -T photo http://{world.rented.address}/dav/photo")
    assert "All services" in old.sh(f"cloudgrpc upgrade --yes {old.pack('9.0')}")
    old.sh("cloudgrpc uninstall --yes; sudo cloudgrpc setup --yes")
    wait(old, lambda: online_node_ids(old) == ["local1", "local2"])

    command = re.search(r"cloudgrpc setup --recover .*", old.sh("cloudgrpc move --yes"))[0]
    kit = old.sh(f"base64 {KIT}")
    new = world.machine(world.internet.host())
    old.shut_down()
    new.take_disks(old)
    print(new.sh(f"base64 -d > recovery.kit; sudo {command} --yes", kit))
    base_url = f"http://{new.host.address}"
    customer.sh(f"{curl} {base_url}/dav/photo | cmp - photo; {curl} -T photo {base_url}/dav/again")
    new.sh("cloudgrpc admin check; cloudgrpc certs invite later")

    output = new.sh("cloudgrpc setup --yes --domain https://drive.example.net --tunnel yes")
    assert "tunnel or VPN to:  http://localhost:80" in output
    wait(new, lambda: online_node_ids(new) == ["local1", "local2"])
    forged = "-H 'X-Forwarded-For: 203.0.113.7'"
    customer.sh(f"{curl} {forged} -X DELETE {base_url}/dav/again")
    assert "203.0.113.7" not in new.sh("cloudgrpc admin --events --json")

    recover_in_place(new, curl)
    customer.sh(
        f"{curl} {base_url}/dav/photo | cmp - photo; {curl} {base_url}/dav/newer; {curl} -T photo {base_url}/dav/last"
    )


def recover_in_place(server, curl):
    """Run `setup --recover` on a healthy server, an older snapshot, and a data folder that a power cut has damaged."""
    data = "/var/lib/cloudgrpc/cloudgrpc-data"
    stop, start = "systemctl stop cloudgrpc-gateway", "systemctl start cloudgrpc-gateway"
    code = json.loads(server.sh("cloudgrpc secrets code --json --confirm 2>/dev/null"))["code"]
    wait(server, lambda: server.sh(f"find {DISKS[0]} -name recovery.sealed"))
    assert "nothing to recover" in run_setup(server, "--recover", [])

    server.sh(f"{stop}; mkdir snapshot; cp -a {data}/metadata.sqlite3* snapshot; {start}")
    server.sh(f"cp -a {data}/../config.toml old.toml")
    read_kit = f"cat {DISKS[0]}/*/recovery.sealed | sha256sum"
    old_kit = server.sh(read_kit)
    server.sh("cloudgrpc setup --yes --set drive.trash_days=45")
    wait(server, lambda: server.sh(read_kit) != old_kit)
    for name in ("new", "newer"):
        server.sh(f"echo {name} > {name}; {curl} -T {name} http://{server.host.address}/dav/{name}")
        server.sh("cloudgrpc admin backups --now")
    server.sh(f"{stop}; rm {data}/metadata.sqlite3*; cp -a snapshot/* {data}")
    server.sh(f"cp -a old.toml {data}/../config.toml; {start}")
    output = run_setup(server, "--recover", [(r"Continue from the disks\?", "y"), ("Enter the code", code)])
    assert "signin#" in output
    assert "The recovery is complete" in output
    assert "trash_days = 45" in server.sh(f"cat {data}/../config.toml")
    assert not server.sh(f"find {data}/../config.toml {data}/replaced-settings-* -user root")

    server.sh(f"{stop}; cd {data}; truncate -s 0 secrets/master.key ../config.toml")
    server.sh(f"dd if=/dev/zero of={data}/metadata.sqlite3 bs=4096 count=4 conv=notrunc")
    steps = [(r"Continue\?", "y"), ("recovery sheet", code), (r"Continue\?", "y")]
    assert "The recovery is complete" in run_setup(server, "--recover", steps)
    assert not server.sh(f"find {data}/secrets {data}/damaged-database-* {data}/metadata* -user root")


def test_tunnel_keeps_home_address_loses_no_photo_and_alerts_when_broken(booted_world, tmp_path):
    home = booted_world.internet.host(nat=True)
    server = booted_world.machine(home)
    server.add_disks(*DISKS)
    server.sh(f"sudo cloudgrpc setup --yes --sells no --email {ADMIN_EMAIL} {QUICK}")
    confirm_first_code(server)
    tunnel = WebTunnel(home.inside, booted_world.internet.add_phone(home), tmp_path)
    # A real tunnel has a public hostname, and a certificate from a public CA.
    server.write_hosts(f"{TUNNEL_ADDRESS} {TUNNEL_HOSTNAME}\n")
    server.put("/usr/local/share/ca-certificates/tunnel.crt", tunnel.certificate.file.read_bytes())
    server.sh("update-ca-certificates")
    tunnel.run_scenario(
        PAGE,
        ADMIN_EMAIL,
        run=lambda words: server.sh(f"cloudgrpc {words} 2>/dev/null || true"),
        change_address=lambda: server.sh(f"cloudgrpc setup --yes --domain {TUNNEL_HOSTNAME}"),
        restart=lambda: server.sh("systemctl restart cloudgrpc-gateway"),
        list_data_folder=lambda: server.sh("ls /var/lib/cloudgrpc/cloudgrpc-data").split(),
    )
    server.sh("cloudgrpc setup --yes --set 'web.other_urls=[]'")
    tunnel.check_home_is_closed(PAGE, 80)
