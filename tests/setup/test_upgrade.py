"""Test upgrading from an earlier release, rolling back and uninstalling, using namespaces as machines."""

from __future__ import annotations

import json
import re

import pytest

from cloudgrpc import __version__
from cloudgrpc.gateway.meta import schema_steps
from support.processes.installed_programs import installed
from support.releases.executable import RELEASE_0_4_0, RELEASE_0_6_0, RELEASE_0_11_0
from support.servers.drive import EMAIL, RELEASED, Drive
from support.servers.family import type_at_terminal
from support.servers.machines import PYTHON
from support.servers.world import DOMAIN

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1500)]

HOME = "/var/lib/cloudgrpc"
RELEASED_STATE, NEW_STATE = ("0.3.0", "0017_office_and_scale"), (__version__, schema_steps.list_names()[-1])
LAST_RELEASE_STATE = ("0.11.0", "0048_teams")
BREAK_UPLOADS = """
if sys.argv[1:] == ["gateway"]:
    from cloudgrpc.gateway.actions.webdav.path_uploads import PathUploads
    del PathUploads.put
"""
RUN_SQL_SCRIPT = f"""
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


def set_up_cluster(world, commit="", flags="", preparation="true"):
    """Set up a server with two local nodes. `preparation` contains shell commands to run before `setup`."""
    drive = Drive(world)
    drive.server.sh(preparation)
    program = drive.server.release("first", commit)
    is_old_release = commit not in {"", RELEASE_0_11_0}
    drive.server.sh(f"{program} setup {world.setup_flags(drive.server, is_old_release=is_old_release)} {flags}")
    for name in ("one", "two"):
        drive.server.sh(f"{program} setup node --yes --capacity 5 --join -", drive.invite(name))
    drive.add_customer()
    return drive


def check_state(drive, state):
    """Check the files, the version and the database schema."""
    drive.check_files()
    status = drive.status()
    version_info = json.loads(drive.server.sh(f"cd {HOME}; runuser -u cloudgrpc -- cloudgrpc version --json"))
    assert (status["version"], version_info["schema"]["here"], status["users"]) == (*state, 1)


@pytest.mark.parametrize("engine", ["sqlite", pytest.param("postgres", marks=pytest.mark.release)])
def test_back_refuses_after_migration_and_manual_restores_pre_upgrade_backup(world, engine):
    if engine == "postgres":
        installed("pg_ctlcluster")
    drive = set_up_cluster(world, RELEASE_0_11_0, "--postgres local" * (engine == "postgres"))
    server = drive.server
    stored = list(drive.stored)
    output = server.sh(f"sudo cloudgrpc upgrade {server.pack(__version__)} --yes")
    assert "migrate the database" in output
    assert "--back" not in output
    assert "wait for a fix" in server.sh("sudo cloudgrpc upgrade --back --yes", exit_code=15)
    check_state(drive, NEW_STATE)

    # Follow the steps in the manual.
    server.sh("systemctl stop cloudgrpc-gateway.service; systemctl stop cloudgrpc-gateway@2.service")
    server.sh("sudo cloudgrpc admin reset-database --force --yes")
    server.sh("sudo cloudgrpc upgrade --back --yes")
    server.sh("systemctl stop caddy.service")
    server.sh(f"sudo cloudgrpc admin restore {HOME}/before-upgrade/{LAST_RELEASE_STATE[1]}.backup --yes")
    server.sh("sudo cloudgrpc admin restored-access --suspend --yes")
    server.sh("systemctl start caddy.service")
    drive.wait(lambda: json.loads(server.sh("sudo cloudgrpc admin reconcile --json"))["nodes_waiting"] == [])
    server.sh("sudo cloudgrpc admin reconcile --open --force --yes")
    drive.key, drive.stored = drive.device("tablet"), stored
    assert not drive.names()
    check_state(drive, LAST_RELEASE_STATE)


@pytest.mark.release
def test_upgrade_of_postgres_undoes_itself_after_power_cut(world):
    """test_second_year.py covers this for SQLite."""
    installed("pg_ctlcluster")
    drive = set_up_cluster(world, RELEASED, "--postgres local")
    with drive.uploading():
        drive.server.power_cut(*drive.interrupt_upgrade())
        drive.wait_for_guard()
    check_state(drive, RELEASED_STATE)
    drive.server.sh("sudo /opt/venv/cloudgrpc setup --yes")
    check_state(drive, NEW_STATE)


@pytest.mark.release
def test_multi_gateway_survives_killed_upgrade_and_same_schema_rollback_is_lossless(world):
    installed("pg_ctlcluster")
    drive = set_up_cluster(world, flags="--postgres local --set gateway.processes=2")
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
        output = server.sh(f"cloudgrpc upgrade {server.release('broken', flaw=BREAK_UPLOADS)} --yes", exit_code=15)
        assert "couldn't store and read back" in output
        assert server.sh("readlink /opt/cloudgrpc/current") == first

        server.sh("mkdir next; cp /opt/venv/cloudgrpc next; tar -czf cloudgrpc-9-linux-x.tar.gz next; rm /run/starts")
        server.sh("touch cloudgrpc-9-py3-none-any.whl; cloudgrpc upgrade cloudgrpc-9-linux-x.tar.gz --yes")
        assert server.sh("ls /opt/cloudgrpc/current/offered").split() == server.sh("ls -d cloudgrpc-9*").split()
        started = {name.removeprefix("cloudgrpc-").split(".")[0] for name in server.sh("cat /run/starts").split()}
        assert started >= {"gateway", "gateway@2", "node@one", "node@two"}
        settings = server.sh(f"cat {HOME}/config.toml")
        server.sh(f"cat >> {HOME}/config.toml", "[newer]\n")
        assert "remove any settings" in server.sh("cloudgrpc upgrade --back --yes", exit_code=15)
        server.sh(f"cat > {HOME}/config.toml", settings)
        server.sh("cloudgrpc upgrade --back --yes")
    assert server.sh("readlink /opt/cloudgrpc/current") == first
    check_state(drive, NEW_STATE)


@pytest.mark.release
def test_upgrade_of_degraded_cluster_works(world):
    drive = set_up_cluster(world, RELEASE_0_4_0, "--set limits.codes_per_day=1")
    server = drive.server
    remote_node = drive.add_remote_machine()  # every upload needs it once node "one" is distrusted
    remote_node.sh(
        f"{remote_node.release('first', RELEASE_0_4_0)} setup node --yes --capacity 5 --join -", drive.invite("home")
    )
    distrust = "UPDATE node SET distrusted_at = 1, proofs_owed = 100 WHERE node_id = 'one'"
    server.sh(f"runuser -u cloudgrpc -- {PYTHON} -", RUN_SQL_SCRIPT.format(statement=distrust))
    server.sh(f"cloudgrpc admin quota {EMAIL} 1TB --yes")  # leaves no storage to sell
    for name in ("bob", "carol"):  # use up the daily email limit
        send_code = f"--json '{json.dumps({'email': f'{name}@example.org'})}' https://{DOMAIN}/api/AuthService/SendOTP"
        drive.customer.sh(f"curl -s -H 'Sec-Fetch-Site: same-origin' {send_code}")
    drive.wait(lambda: drive.status()["can_write"])

    assert "only the web app" not in server.sh("sudo /opt/venv/cloudgrpc upgrade --yes")
    assert server.sh(f"ls {HOME}/before-upgrade").split() == ["0018_bad_days.backup"]
    check_state(drive, NEW_STATE)


@pytest.mark.release
def test_upgrade_does_not_roll_back_for_newly_dead_node_or_full_nodes(world):
    drive = set_up_cluster(world, flags="--set cluster.offline_after_s=30")
    server = drive.server
    next_release = server.release("next")
    for path in (f"{HOME}/config.toml", f"{HOME}/cloudgrpc-data/secrets/admin.key"):
        server.sh(rf"printf '#\351\n' >> {path}")  # an accented letter in Windows-1252
        output = server.sh(f"{next_release} upgrade --yes 2>&1 || true")
        assert re.search("save (the file|it) as UTF-8", output)
        assert "restart all services" not in output
        server.sh(f"truncate -s -3 {path}")
    server.sh("systemctl disable cloudgrpc-node@two.service")  # or the upgrade would start it again
    server.sh("systemctl kill cloudgrpc-node@two.service")  # the gateway still counts it as online
    assert "only the web app will be checked" in server.sh(f"{next_release} upgrade --yes")

    server.sh("systemctl enable cloudgrpc-node@two.service; systemctl start cloudgrpc-node@two.service")
    drive.wait(lambda: drive.status()["can_write"])
    server.sh("cloudgrpc admin node limit two 1KB --yes")
    assert "All services on this machine are running" in server.sh("cloudgrpc upgrade --back --yes")


@pytest.mark.release
def test_upgrade_rolls_back_on_disk_filled_by_root_and_reports_the_disk(world):
    installed("mkfs.ext4")
    drive = set_up_cluster(world, RELEASE_0_4_0, preparation=SYSTEM_DISK)
    server = drive.server
    _, hanging_check = drive.interrupt_upgrade()
    server.sh(f"{FILL_DISK}; kill -9 {hanging_check}")
    drive.wait(lambda: "is full" in server.sh("cat /run/upgrade.log"))
    output = server.sh("cat /run/upgrade.log")
    assert f"The disk containing {HOME} is full" in output
    drive.wait_for_guard()

    server.sh("rm /srv/disk/filler*; systemctl restart cloudgrpc-gateway.service")
    drive.wait(lambda: '"can_write": true' in server.sh("cloudgrpc admin --status --json || true"))
    check_state(drive, ("0.4.0", "0018_bad_days"))
    server.sh("/opt/venv/cloudgrpc upgrade --yes")
    assert not server.sh("find /srv/disk -name '*.reserve'")

    server.sh(f"systemctl stop cloudgrpc-gateway.service; {FILL_DISK}")
    assert f"The disk containing {HOME} is full" in server.sh("cloudgrpc admin --status", exit_code=10)
    server.sh("rm /srv/disk/filler*; cloudgrpc setup --yes")
    check_state(drive, NEW_STATE)


@pytest.mark.release
def test_reinstall_keeps_files_and_node_only_setup_installs_no_gateway(world):
    drive = set_up_cluster(world, RELEASED)
    server = drive.server
    server.sh("sudo /opt/venv/cloudgrpc uninstall --yes")
    assert "cloudgrpc" not in server.sh("find /etc/systemd/system /usr/local/bin ! -type d")
    assert "import" not in server.sh("cat /etc/caddy/Caddyfile")
    server.sh("! curl -s 127.0.0.1:9090/healthz; test ! -e /opt/cloudgrpc/releases")
    server.sh(f"sudo cloudgrpc setup node --yes; cloudgrpc upgrade {server.release('next')} --yes")
    assert "gateway" not in server.sh("find /etc/systemd/system"), "a former server may serve as a box"
    server.sh("sudo /opt/venv/cloudgrpc setup --yes")
    assert server.sh(f"ls {HOME}/before-upgrade").split() == [f"{RELEASED_STATE[1]}.backup"]
    check_state(drive, NEW_STATE)


def test_setup_does_not_read_root_files_referenced_by_service_user(world):
    server = world.machine(world.rented)
    server.sh(f"mkdir -p /etc/cloudgrpc/setup; install -d -o nobody {HOME}; (umask 077; echo A=secret > secret)")
    command = "sudo cloudgrpc setup node --dry-run --yes"
    for link_command in (
        f"ln -s /srv/secret {HOME}/.env",
        f"echo CLOUDGRPC_MAIL_PASSWORD_FILE=/srv/secret > {HOME}/.env",
    ):
        assert "Permission denied" in server.sh(f"rm -f {HOME}/.env; {link_command}; {command} || true")


@pytest.mark.release
def test_upgrade_from_0_6_0_repairs_fstab_and_offers_a_recovery_code(world):
    server = world.machine(world.internet.host(nat=True))
    server.sh(f"{server.release('first', RELEASE_0_6_0)} setup --yes --sells no --email {EMAIL} --disks /")
    line = "UUID=1234 /media/anna/My Passport auto defaults,nofail,x-systemd.device-timeout=0,umask=077 0 0\n"
    server.sh("cat >> /etc/fstab", line)
    assert r"My\040Passport" in server.sh("sudo /opt/venv/cloudgrpc upgrade --dry-run")
    assert line in server.sh("cat /etc/fstab")

    _, output = type_at_terminal(
        server, "sudo /opt/venv/cloudgrpc upgrade", {"Continue?": "y", "don't have a recovery code": "y"}
    )
    assert "Recovery code confirmed" in output
    assert server.sh("findmnt --fstab -no TARGET UUID=1234") == "/media/anna/My Passport\n"
