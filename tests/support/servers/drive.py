"""A server in a `SetupEnvironment`, with a customer who keeps track of every acknowledged upload."""

from __future__ import annotations

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

from support.runs.waiting import wait_until
from support.servers.world import DOMAIN

RELEASED, EMAIL = "67a93f1", "alice@example.org"
PATIENCE_S = 600
HALFWAY = "/var/lib/cloudgrpc/halfway"
CRASHES_AFTER_MIGRATING = """
if sys.argv[1:] == ["gateway"]:
    from cloudgrpc.gateway.process import role
    role.build_services = None
"""
HANGS_DURING_CHECK = f"""
if sys.argv[1:4] == ["admin", "user", "add"]:
    with open("{HALFWAY}", "w") as file:
        print(os.getppid(), os.getpid(), file=file)
    __import__("time").sleep(9999)
"""


def confirm_first_code(server):
    """Confirm a recovery code if the server is waiting for one, as an installer would."""
    if "recovery_code_needed" in server.sh("cloudgrpc admin --status --json 2>/dev/null || true"):
        server.sh("cloudgrpc secrets code --json --confirm")


class Drive:
    """A server and its customer.

    `domain` is the domain that the customer connects to, and `key` is the access key of the customer's device.
    """

    def __init__(self, world):
        self.world, self.server, self.customer = world, world.machine(world.rented), world.customer
        self.domain, self.key, self.stored = DOMAIN, "", []

    def add_remote_machine(self):
        return self.world.machine(self.world.internet.host(nat=True))

    def invite(self, node_id, flag=""):
        return self.server.sh(f"cloudgrpc certs invite {node_id} {flag} 2>/dev/null").strip()

    def nodes(self):
        return {node["node_id"]: node for node in json.loads(self.server.sh("cloudgrpc admin --nodes --json"))}

    def status(self):
        """Return the status, or {} if the gateway isn't responding."""
        return json.loads(self.server.sh("cloudgrpc admin --status --json 2>/run/status.log || true") or "{}")

    def wait(self, condition):
        """Wait like `wait_until`, but poll less often, because the condition starts other programs."""
        return wait_until(lambda: condition() or time.sleep(1), seconds=PATIENCE_S, describe=self.world.logs)

    def wait_for_node(self, node_id, **facts):
        self.wait(lambda: facts.items() <= self.nodes()[node_id].items())

    def add_customer(self):
        """Add an account with a device and the file "first"."""
        confirm_first_code(self.server)
        self.server.sh(f"cloudgrpc admin user add {EMAIL} Alice --no-mail --yes")
        self.key = self.device("phone")
        self.wait(lambda: self.put("first"))

    def device(self, name):
        return self.server.sh(f"cloudgrpc admin access-key add {EMAIL} {name} 2>/dev/null").strip()

    def curl(self, key=""):
        return f"curl -fsS --max-time 120 -u {EMAIL}:{key or self.key}"

    def url(self, name):
        return f"https://{self.domain}/dav/{name}"

    def put(self, name=""):
        """Upload a file whose content is its own name, and return whether the upload was acknowledged."""
        name = name or f"file-{time.time_ns()}"
        if is_stored := "done" in self.customer.sh(f"{self.curl()} -T - {self.url(name)} && echo done || true", name):
            self.stored.append(name)
        return is_stored

    def names(self):
        listing = self.customer.sh(f"{self.curl()} --retry 8 -X PROPFIND -H 'Depth: 1' {self.url('')}")
        return set(re.findall(r"/dav/(file-\d+)", listing))

    @contextmanager
    def uploading(self):
        stop = Event()

        def upload():
            while not stop.wait(1):
                self.put()

        with ThreadPoolExecutor() as pool:
            uploads = pool.submit(upload)
            try:
                yield
            finally:
                stop.set()
            uploads.result()

    def check_files(self):
        """Assert that the server accepts a new file and still serves every file it has acknowledged."""
        self.wait(self.put)
        names = list(self.stored)
        urls = "".join(f"url = {self.url(name)}\n" for name in names)
        downloaded = self.customer.sh(f"{self.curl()} --retry 8 --fail-early -K - 2>/run/curl.log", urls)
        assert downloaded == "".join(names)

    def interrupt_upgrade(self):
        """Start an upgrade that hangs after the migration, and return its PIDs once it does."""
        program = self.server.release("hanging", flaw=HANGS_DURING_CHECK)
        self.server.sh(f"rm -f {HALFWAY}; setsid -f {program} upgrade --yes > /run/upgrade.log 2>&1")
        pids = self.wait(lambda: self.server.sh(f"cat {HALFWAY} 2>/dev/null || true"))
        assert not self.put("during-the-trial")
        return pids.split()

    def wait_for_guard(self):
        self.wait(lambda: "cloudgrpc-upgrade" not in self.server.sh("ls /etc/systemd/system"))
