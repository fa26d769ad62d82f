"""Upgrade a drive that an earlier release set up, go back, and uninstall, on machines made of namespaces."""

from __future__ import annotations

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

import pytest

from cloudgrpc import __version__
from cloudgrpc.meta import schema
from support.installed import installed
from support.servers.world import DOMAIN
from support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1500)]

RELEASED, ITS_STATE = "67a93f1", ("0.3.0", "0017_office_and_scale")
NEW_STATE = (__version__, schema.known_steps()[-1])
HALFWAY = "/var/lib/cloudgrpc/halfway"
ENDS_AFTER_MIGRATING = """
if sys.argv[1:] == ["gateway"]:
    from cloudgrpc.servers.gateway import role
    role.build_services = None
"""
STORES_NOTHING = """
if sys.argv[1:] == ["gateway"]:
    from cloudgrpc.actions.webdav.path_uploads import PathUploads
    PathUploads.__init__ = lambda *_: None
"""
HANGS_WHILE_CHECKED = f"""
if sys.argv[1:4] == ["admin", "user", "add"]:
    with open("{HALFWAY}", "w") as file:
        print(os.getppid(), os.getpid(), file=file)
    __import__("time").sleep(9999)
"""


class Drive:
    """A server with two nodes of its own, and a customer."""

    def __init__(self, world, commit="", flags=""):
        self.server = server = world.machine(world.rented)
        self.customer, self.stored = world.customer, []
        program = server.release("first", commit)
        server.sh(f"{program} setup {world.setup_flags(server)} {flags}")
        for name in ("one", "two"):
            server.sh(f"cloudgrpc certs invite {name} 2>/dev/null | {program} setup node --yes --capacity 5 --join -")
        server.sh("cloudgrpc admin user add alice@example.org Alice --no-mail --yes")
        self.curl = self.device("phone")
        wait_until(lambda: self.put("first"), seconds=120, describe=server.logs)

    def device(self, name):
        key = self.server.sh(f"cloudgrpc admin access-key add alice@example.org {name} 2>/dev/null").strip()
        return f"curl -fsS -u alice@example.org:{key}"

    def put(self, name):
        """Upload a file that holds its name, and return whether that was acknowledged."""
        if is_stored := "done" in self.customer.sh(f"{self.curl} -T - {url(name)} && echo done || true", name):
            self.stored.append(name)
        return is_stored

    def names(self):
        listing = self.customer.sh(f"{self.curl} --retry 6 -X PROPFIND -H 'Depth: 1' {url('')}")
        return set(re.findall(r"/dav/(file-\d+)", listing))

    @contextmanager
    def uploading(self):
        stop = Event()

        def upload():
            while not stop.wait(0.5):
                self.put(f"file-{time.time_ns()}")

        with ThreadPoolExecutor() as pool:
            uploads = pool.submit(upload)
            try:
                yield
            finally:
                stop.set()
            uploads.result()

    def check(self, state):
        """Assert the release and the schema, that the drive takes files, and that it has all acknowledged ones."""
        wait_until(lambda: self.put(f"file-{time.time_ns()}"), seconds=120, describe=self.server.logs)
        status = json.loads(self.server.sh("cloudgrpc admin --status --json || true"))
        step = json.loads(self.server.sh("cd /var/lib/cloudgrpc; runuser -u cloudgrpc -- cloudgrpc version --json"))
        assert (status["version"], step["schema"]["here"], status["users"]) == (*state, 1)
        assert self.customer.sh(f"{self.curl} --retry 6 {' '.join(map(url, self.stored))}") == "".join(self.stored)


def url(name):
    return f"https://{DOMAIN}/dav/{name}"


def interrupted(drive, program):
    """Start an upgrade, and return the IDs of its processes once it hangs after the migration."""
    drive.server.sh(f"rm -f {HALFWAY}; setsid -f {program} upgrade --yes > /run/upgrade.log 2>&1")
    wait_until(lambda: drive.server.sh(f"cat {HALFWAY} 2>/dev/null || true"), seconds=300, describe=drive.server.logs)
    assert not drive.put("during-the-trial")
    return drive.server.sh(f"cat {HALFWAY}").split()


def wait_for_guard(server):
    units = "ls /etc/systemd/system"
    wait_until(lambda: "cloudgrpc-upgrade" not in server.sh(units), seconds=300, describe=server.logs)


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_a_released_drive_survives_a_broken_an_interrupted_and_a_good_upgrade_and_going_back(world, engine):
    if engine == "postgres":
        installed("pg_ctlcluster")
    drive = Drive(world, RELEASED, "--postgres local" * (engine == "postgres"))
    server = drive.server
    with drive.uploading():
        said = server.sh(f"{server.release('broken', flaw=ENDS_AFTER_MIGRATING)} setup --yes", exit_code=15)
        assert "runs cloudgrpc 0.3.0 again" in said
        server.power_cut(*interrupted(drive, server.release("hanging", flaw=HANGS_WHILE_CHECKED)))
        wait_for_guard(server)
    drive.check(ITS_STATE)

    stored, names = list(drive.stored), drive.names()
    server.sh("/opt/venv/cloudgrpc upgrade --yes")
    drive.check(NEW_STATE)
    assert not [mail for mail in world.mail.received if "upgrade.invalid" in mail.recipients[0]]

    tablet, stolen = drive.device("tablet"), drive.curl
    server.sh("cloudgrpc admin access-key end alice@example.org phone --yes")
    drive.curl = tablet
    later = drive.names() - names
    assert f"uploaded files: {len(later)};" in server.sh("cloudgrpc upgrade --back --yes")
    assert drive.names() == names
    drive.stored = stored
    drive.check(ITS_STATE)
    assert "401" in drive.customer.sh(f"{stolen} {url('first')}", exit_code=22)


def test_several_gateways_survive_a_killed_upgrade_and_go_back_without_a_loss_if_the_schema_stays(world):
    installed("pg_ctlcluster")
    drive = Drive(world, flags="--postgres local --set gateway.processes=2")
    server = drive.server
    assert "installed already" in server.sh("cloudgrpc upgrade --yes")
    assert "no earlier release" in server.sh("cloudgrpc upgrade --back --yes", exit_code=15)
    assert "cannot be installed" in server.sh("echo > bad.tar.gz; cloudgrpc upgrade bad.tar.gz --yes", exit_code=15)
    first = server.sh("readlink /opt/cloudgrpc/current")

    with drive.uploading():
        server.sh(f"kill -9 {' '.join(interrupted(drive, server.release('hanging', flaw=HANGS_WHILE_CHECKED)))}")
        wait_for_guard(server)
        said = server.sh(f"cloudgrpc upgrade {server.release('broken', flaw=STORES_NOTHING)} --yes", exit_code=15)
        assert "does not store a file" in said
        assert server.sh("readlink /opt/cloudgrpc/current") == first

        server.sh("mkdir next; cp /opt/venv/cloudgrpc next; tar -czf cloudgrpc-9-linux-x.tar.gz next; rm /run/starts")
        server.sh("touch cloudgrpc-9-py3-none-any.whl; cloudgrpc upgrade cloudgrpc-9-linux-x.tar.gz --yes")
        assert server.sh("ls /opt/cloudgrpc/current/offered").split() == server.sh("ls -d cloudgrpc-9*").split()
        started = {name.removeprefix("cloudgrpc-").split(".")[0] for name in server.sh("cat /run/starts").split()}
        assert started >= {"gateway", "gateway@2", "node@one", "node@two"}
        assert "LOSE" not in server.sh("cloudgrpc upgrade --back --yes")
    assert server.sh("readlink /opt/cloudgrpc/current") == first
    drive.check(NEW_STATE)


def test_an_uninstalled_drive_comes_back_with_its_files(world):
    drive = Drive(world)
    server = drive.server
    server.sh("cloudgrpc uninstall --yes")
    assert "cloudgrpc" not in server.sh("find /etc/systemd/system /usr/local/bin ! -type d")
    assert "import" not in server.sh("cat /etc/caddy/Caddyfile")
    server.sh("! curl -s 127.0.0.1:9090/healthz; test ! -e /opt/cloudgrpc/releases")
    server.sh("sudo cloudgrpc setup --yes; cloudgrpc setup node --yes")
    drive.check(NEW_STATE)
