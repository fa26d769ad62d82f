"""Upgrade, recover and export a server that the last release has filled with `setup`, on PostgreSQL."""

import shlex

import pytest

from cloudgrpc import __version__
from support.processes.installed_programs import installed
from support.releases.executable import RELEASE_0_11_0
from support.servers.family import type_at_terminal
from support.servers.world import ACME, DOMAIN
from upgrades.last_release import DELETE_RECORDING, SHOP_FLAGS, Installation, run_scenario

pytestmark = [pytest.mark.release, pytest.mark.timeout(2700)]

DATA = "/var/lib/cloudgrpc/cloudgrpc-data"
OFFLINE_WITHOUT_TESSERACT = """
ln -s /bin/false /usr/local/bin/tesseract
cat > /usr/local/bin/apt-get <<'END'
#!/bin/sh
echo "$*" >> /run/apt.log
test "$1" = update
END
chmod 755 /usr/local/bin/apt-get
"""


class SetupInstallation(Installation):
    """A server that can't install tesseract. It has one node of its own, and a remote node that isn't upgraded."""

    def __init__(self, world):
        self.url = f"https://{DOMAIN}"
        self.client_prefix = world.customer.prefix
        self.client_folder = "/srv"
        self._world = world
        self._server = server = world.machine(world.rented)
        self._remote = world.machine(world.internet.host(nat=True))
        self._archive = server.pack(__version__)

        server.sh(OFFLINE_WITHOUT_TESSERACT)
        program = server.release("first", RELEASE_0_11_0)
        self._remote.release("first", RELEASE_0_11_0)
        flags = shlex.join([*SHOP_FLAGS, "--postgres=local", "--set=gateway.processes=1"])
        server.sh(f"sudo {program} setup {world.setup_flags(server)} {flags}")
        for node_id, machine in (("own", server), ("home", self._remote)):
            machine.sh(f"sudo {program} setup node --yes --capacity 5 --join -", self.run(f"certs invite {node_id}"))
        # Forget the last release's own attempt to install tesseract.
        server.sh(": > /run/apt.log")
        self._wait_for_nodes()

    def run(self, line, typed="", *, may_fail=False):
        return self._server.sh(f"sudo cloudgrpc {line} 2>/run/command.log" + " || true" * may_fail, typed)

    def logs(self):
        return self._world.logs()

    def upgrade(self):
        command = f"sudo cloudgrpc upgrade {self._archive}"
        questions, _ = type_at_terminal(self._server, command, {"Continue?": "y", "tesseract": "n"})
        assert any("Install tesseract" in question for question in questions)
        assert self._count_tesseract_installs() == 0

        # A second upgrade accepts the offer, and isn't undone when the installation fails.
        output = self._server.sh(f"sudo cloudgrpc upgrade {self._server.release('next')} --yes")
        assert "install tesseract to search inside scans" in output
        assert "Warning: `apt-get" in output
        assert self._count_tesseract_installs() == 1
        assert "Warning: `apt-get" in self._server.sh("sudo cloudgrpc setup --yes")
        assert self._count_tesseract_installs() == 2
        self._wait_for_nodes()

    def lose_recording(self):
        for machine in (self._server, self._remote):
            machine.sh(f"find {DATA}/node_storage_*/ -ignore_readdir_race {shlex.join(DELETE_RECORDING)}")

    def lose_and_recover(self, code):
        world = self._world
        world.destroy_server(self._server)
        self._server = world.machine(world.rented)
        self._server.sh("base64 -d > recovery.sealed", self._remote.sh(f"base64 {DATA}/*/recovery.sealed"))
        output = self.run(f"setup --recover recovery.sealed --lost own --yes {ACME}", code)
        assert "was restored to its state on" in output, output
        self.run("admin node remove own --lost --yes")
        self._wait_for_nodes()
        assert "PostgreSQL" in self.run("admin --status", may_fail=True)
        # The only copies are now on the remote node, so they aren't read until the admin allows it.
        self.wait(lambda: "will be read" in self.run("admin search-index --start --yes"))

    def export(self, code):
        self.run("export drive --yes")
        self._remote.sh(f"sudo /opt/venv/cloudgrpc export drive --from {DATA} --yes", code)
        for machine in (self._server, self._remote):
            lines = machine.sh("cd drive; find *@*/ -type f -exec sha256sum {} +").splitlines()
            yield {path: digest for digest, path in map(str.split, lines)}

    def _count_tesseract_installs(self):
        return self._server.sh("cat /run/apt.log").count("tesseract-ocr-fra")

    def _wait_for_nodes(self):
        self.wait(lambda: self.read_status()["can_write"])


def test_setup_from_last_release_survives_upgrade_and_loss(world):
    installed("pg_ctlcluster")
    run_scenario(SetupInstallation(world))
