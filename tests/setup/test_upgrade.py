"""Test upgrading from an earlier release, rolling back and uninstalling, using namespaces as machines."""

from __future__ import annotations

import json

import pytest

from cloudgrpc import __version__
from cloudgrpc.meta import schema_steps
from support.executable import RELEASE_0_4_0, RELEASE_0_6_0
from support.installed import installed
from support.servers.drive import EMAIL, RELEASED, Drive
from support.servers.family import type_at_terminal
from support.servers.machines import PYTHON
from support.servers.world import DOMAIN

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1500)]

HOME = "/var/lib/cloudgrpc"
ITS_STATE, NEW_STATE = ("0.3.0", "0017_office_and_scale"), (__version__, schema_steps.known()[-1])
STORES_NOTHING = """
if sys.argv[1:] == ["gateway"]:
    from cloudgrpc.actions.webdav.path_uploads import PathUploads
    PathUploads.__init__ = lambda *_: None
"""
CHANGES_DATABASE = f"""
import sqlite3
with sqlite3.connect("{HOME}/cloudgrpc-data/metadata.sqlite3", timeout=30) as connection:
    connection.execute("{{statement}}")
"""
# ext4 reserves its last blocks for root, so the services may still be unable to use space that root frees.
SYSTEM_DISK = f"""
truncate -s 12G disk.img; mkfs.ext4 -q disk.img; mkdir disk; mount -o loop,noinit_itable disk.img disk
for folder in {HOME} /opt/cloudgrpc /etc/cloudgrpc; do
    mkdir -p $folder disk$folder; mount --bind disk$folder $folder
done
"""
FILL_DISK = "fallocate -l 12G /srv/disk/filler || cat /dev/zero > /srv/disk/filler2 || true"


def open_drive(world, commit="", flags="", preparation="true"):
    """Set up a server with two local nodes. `preparation` contains shell commands to run before `setup`."""
    drive = Drive(world)
    drive.server.sh(preparation)
    program = drive.server.release("first", commit)
    drive.server.sh(f"{program} setup {world.setup_flags(drive.server)} {flags}")
    for name in ("one", "two"):
        drive.server.sh(f"{program} setup node --yes --capacity 5 --join -", drive.invite(name))
    drive.add_customer()
    return drive


def check(drive, state):
    """Check the files, the version and the database schema."""
    drive.check_files()
    status = drive.status()
    step = json.loads(drive.server.sh(f"cd {HOME}; runuser -u cloudgrpc -- cloudgrpc version --json"))
    assert (status["version"], step["schema"]["here"], status["users"]) == (*state, 1)


@pytest.mark.parametrize("engine", ["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def test_going_back_to_a_released_drive_names_the_loss_and_keeps_the_keys(world, engine):
    if engine == "postgres":
        installed("pg_ctlcluster")
    drive = open_drive(world, RELEASED, "--postgres local" * (engine == "postgres"))
    server = drive.server
    if engine == "postgres":  # test_second_year.py covers this for SQLite
        with drive.uploading():
            server.power_cut(*drive.interrupt_upgrade())
            drive.wait_for_guard()
        check(drive, ITS_STATE)

    stored, names = list(drive.stored), drive.names()
    server.sh("sudo /opt/venv/cloudgrpc setup --yes")
    check(drive, NEW_STATE)

    drive.key, stolen = drive.device("tablet"), drive.key
    server.sh("cloudgrpc admin access-key end alice@example.org phone --yes")
    later = drive.names() - names
    if engine == "postgres":
        assert "KEEP the old server" in server.sh("cloudgrpc move --yes")  # because it has local nodes
        assert "is moving" in server.sh("cloudgrpc upgrade --back --yes", exit_code=15)
        server.sh("cloudgrpc move --cancel --yes")
    said = server.sh("cloudgrpc upgrade --back --yes")
    assert f"uploaded files: {len(later)};" in said
    assert "disabled links, removed shares and closed accounts will work again" in said
    assert drive.names() == names
    drive.stored = stored
    check(drive, ITS_STATE)
    assert "401" in drive.customer.sh(f"{drive.curl(stolen)} {drive.url('first')}", exit_code=22)


@pytest.mark.release
def test_upgrade_from_0_6_0_can_go_back_and_upgrade_again(world):
    drive = open_drive(world, RELEASE_0_6_0)
    server = drive.server
    stored = list(drive.stored)
    server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
    check(drive, NEW_STATE)

    assert "uploaded files: 1;" in server.sh("cloudgrpc upgrade --back --yes")
    drive.stored = stored
    check(drive, ("0.6.0", "0021_lasting"))

    server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
    check(drive, NEW_STATE)


@pytest.mark.release
def test_several_gateways_survive_a_killed_upgrade_and_go_back_without_a_loss_if_the_schema_stays(world):
    installed("pg_ctlcluster")
    drive = open_drive(world, flags="--postgres local --set gateway.processes=2")
    server = drive.server
    assert "already installed" in server.sh("cloudgrpc upgrade --yes")
    assert "no previous release" in server.sh("cloudgrpc upgrade --back --yes", exit_code=15)
    assert "couldn't install the release" in server.sh(
        "echo > bad.tar.gz; cloudgrpc upgrade bad.tar.gz --yes", exit_code=15
    )
    first = server.sh("readlink /opt/cloudgrpc/current")

    with drive.uploading():
        server.sh(f"kill -9 {' '.join(drive.interrupt_upgrade())}")
        drive.wait_for_guard()
        drive.wait(lambda: drive.status()["can_write"])  # or the next smoke test would skip files
        said = server.sh(f"cloudgrpc upgrade {server.release('broken', flaw=STORES_NOTHING)} --yes", exit_code=15)
        assert "couldn't store and read back" in said
        assert server.sh("readlink /opt/cloudgrpc/current") == first

        server.sh("mkdir next; cp /opt/venv/cloudgrpc next; tar -czf cloudgrpc-9-linux-x.tar.gz next; rm /run/starts")
        server.sh("touch cloudgrpc-9-py3-none-any.whl; cloudgrpc upgrade cloudgrpc-9-linux-x.tar.gz --yes")
        assert server.sh("ls /opt/cloudgrpc/current/offered").split() == server.sh("ls -d cloudgrpc-9*").split()
        started = {name.removeprefix("cloudgrpc-").split(".")[0] for name in server.sh("cat /run/starts").split()}
        assert started >= {"gateway", "gateway@2", "node@one", "node@two"}
        assert "LOSE" not in server.sh("cloudgrpc upgrade --back --yes")
    assert server.sh("readlink /opt/cloudgrpc/current") == first
    check(drive, NEW_STATE)


@pytest.mark.release
def test_a_drive_is_upgraded_on_a_bad_day_and_regains_what_going_back_has_dropped(world):
    drive = open_drive(world, RELEASE_0_4_0, "--set limits.codes_per_day=1")
    server = drive.server
    box = drive.box()  # stays on 0.4.0; every upload needs it once node "one" is distrusted
    box.sh(f"{box.release('first', RELEASE_0_4_0)} setup node --yes --capacity 5 --join -", drive.invite("home"))
    distrust = "UPDATE node SET distrusted_at = 1, proofs_owed = 100 WHERE node_id = 'one'"
    server.sh(f"runuser -u cloudgrpc -- {PYTHON} -", CHANGES_DATABASE.format(statement=distrust))
    server.sh(f"cloudgrpc admin quota {EMAIL} 1TB --yes")  # leaves no storage to sell
    for name in ("bob", "carol"):  # use up the daily email limit
        send_code = f"--json '{json.dumps({'email': f'{name}@example.org'})}' https://{DOMAIN}/api/AuthService/SendOTP"
        drive.customer.sh(f"curl -s -H 'Sec-Fetch-Site: same-origin' {send_code}")
    drive.wait(lambda: drive.status()["can_write"])

    assert "only the web app" not in server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
    assert server.sh(f"ls {HOME}/before-upgrade").split() == ["0018_bad_days.backup"]
    check(drive, NEW_STATE)

    later_backup = f"{HOME}/before-upgrade/{NEW_STATE[1]}.backup"
    assert later_backup in server.sh("cloudgrpc upgrade --back --yes")
    assert not drive.names()

    # Follow the steps in the manual.
    server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
    server.sh("systemctl stop cloudgrpc-gateway.service; cloudgrpc admin reset-database --force --yes")
    server.sh("systemctl start cloudgrpc-gateway.service")
    drive.wait(lambda: server.sh("cloudgrpc admin --status --json || true").startswith("{"))
    server.sh(f"cloudgrpc admin restore {later_backup} --yes")
    drive.wait(lambda: server.sh("cloudgrpc admin reconcile --open --yes --json 2>/dev/null || true"))
    drive.key = drive.device("tablet")
    check(drive, NEW_STATE)


@pytest.mark.release
def test_an_upgrade_does_not_go_back_for_a_box_that_has_just_died_or_for_full_nodes(world):
    drive = open_drive(world, flags="--set cluster.offline_after_s=30")
    server = drive.server
    next_release = server.release("next")
    server.sh("systemctl disable cloudgrpc-node@two.service")  # or the upgrade would start it again
    server.sh("systemctl kill cloudgrpc-node@two.service")  # the gateway still counts it as online
    assert "only the web app will be checked" in server.sh(f"{next_release} upgrade --yes")

    server.sh("systemctl enable cloudgrpc-node@two.service; systemctl start cloudgrpc-node@two.service")
    drive.wait(lambda: drive.status()["can_write"])
    server.sh("cloudgrpc admin node limit two 1KB --yes")
    assert "All services on this machine are running" in server.sh("cloudgrpc upgrade --back --yes")


@pytest.mark.release
def test_an_upgrade_goes_back_on_a_disk_that_root_has_filled_and_names_that_disk(world):
    installed("mkfs.ext4")
    drive = open_drive(world, RELEASE_0_4_0, preparation=SYSTEM_DISK)
    server = drive.server
    _, hanging_check = drive.interrupt_upgrade()
    server.sh(f"{FILL_DISK}; kill -9 {hanging_check}")
    drive.wait(lambda: "is full" in server.sh("cat /run/upgrade.log"))
    said = server.sh("cat /run/upgrade.log")
    assert f"The disk containing {HOME} is full" in said
    drive.wait_for_guard()

    server.sh("rm /srv/disk/filler*; systemctl restart cloudgrpc-gateway.service")
    drive.wait(lambda: '"can_write": true' in server.sh("cloudgrpc admin --status --json || true"))
    check(drive, ("0.4.0", "0018_bad_days"))
    server.sh("/opt/venv/cloudgrpc upgrade --yes")
    assert not server.sh("find /srv/disk -name '*.reserve'")

    server.sh(f"systemctl stop cloudgrpc-gateway.service; {FILL_DISK}")
    assert f"The disk containing {HOME} is full" in server.sh("cloudgrpc admin --status", exit_code=10)
    server.sh("rm /srv/disk/filler*; cloudgrpc setup --yes")
    check(drive, NEW_STATE)


@pytest.mark.release
def test_an_uninstalled_drive_comes_back_with_its_files_but_not_with_its_nodes_alone(world):
    drive = open_drive(world, RELEASED)
    server = drive.server
    server.sh("sudo /opt/venv/cloudgrpc uninstall --yes")
    assert "cloudgrpc" not in server.sh("find /etc/systemd/system /usr/local/bin ! -type d")
    assert "import" not in server.sh("cat /etc/caddy/Caddyfile")
    server.sh("! curl -s 127.0.0.1:9090/healthz; test ! -e /opt/cloudgrpc/releases")
    server.sh(f"sudo cloudgrpc setup node --yes; cloudgrpc upgrade {server.release('next')} --yes")
    assert "gateway" not in server.sh("find /etc/systemd/system"), "a former server may serve as a box"
    assert "irreversible if the database migration succeeds" in server.sh("sudo /opt/venv/cloudgrpc setup --yes")
    check(drive, NEW_STATE)


def test_setup_reads_no_file_of_root_that_the_services_user_names(world):
    server = world.machine(world.rented)
    server.sh(f"mkdir -p /etc/cloudgrpc/setup; install -d -o nobody {HOME}; (umask 077; echo A=secret > secret)")
    command = "sudo cloudgrpc setup node --dry-run --yes"
    for naming in (f"ln -s /srv/secret {HOME}/.env", f"echo CLOUDGRPC_MAIL_PASSWORD_FILE=/srv/secret > {HOME}/.env"):
        assert "Permission denied" in server.sh(f"rm -f {HOME}/.env; {naming}; {command} || true")


@pytest.mark.release
def test_upgrade_from_0_6_0_repairs_fstab_and_offers_a_recovery_code(world):
    server = world.machine(world.internet.host(nat=True))
    server.sh(f"{server.release('first', RELEASE_0_6_0)} setup --yes --sells no --email {EMAIL} --disks /")
    line = "UUID=1234 /media/anna/My Passport auto defaults,nofail,x-systemd.device-timeout=0,umask=077 0 0\n"
    server.sh("cat >> /etc/fstab", line)
    assert r"My\040Passport" in server.sh("sudo /opt/venv/cloudgrpc upgrade --dry-run")
    assert line in server.sh("cat /etc/fstab")

    _, shown = type_at_terminal(
        server, "sudo /opt/venv/cloudgrpc upgrade", {"Continue?": "y", "don't have a recovery code": "y"}
    )
    assert "Recovery code confirmed" in shown
    assert server.sh("findmnt --fstab -no TARGET UUID=1234") == "/media/anna/My Passport\n"
