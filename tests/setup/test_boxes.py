"""Test installing and upgrading the program on remote nodes from their server."""

from __future__ import annotations

import io
import re
import zipfile

import msgspec
import pytest

from cloudgrpc import __version__
from cloudgrpc.core.nodes import join_code
from cloudgrpc.setup.releases import LOCK
from support.installed import installed
from support.servers.drive import Drive
from support.servers.machines import ROOT
from support.servers.world import DOMAIN

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

OFFERED, HOME = "/opt/cloudgrpc/current/offered", "/var/lib/cloudgrpc"
PIP = "printf '[global]\\nno-index = true\\nno-compile = false\\n' > /etc/pip.conf"  # pip inverts no-compile
QUICK = "--set cluster.heartbeat_s=1 --set cluster.offline_after_s=60"
AS_A_NODE = "if sys.argv[1] == 'node': "


def wheel(version):
    """Build a wheel from the working tree. The wheel finds its dependencies without a package index."""
    info = f"cloudgrpc-{version}.dist-info"
    parts = {
        "packages.pth": b"/opt/packages\n",
        f"{info}/METADATA": f"Metadata-Version: 2.1\nName: cloudgrpc\nVersion: {version}\n".encode(),
        f"{info}/WHEEL": b"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/entry_points.txt": b"[console_scripts]\ncloudgrpc = cloudgrpc.cli:main\n",
        "cloudgrpc/about/config.toml": (ROOT / "config.toml").read_bytes(),
    }
    for path in (ROOT / "cloudgrpc").rglob("*"):
        if path.is_file() and not {"__pycache__", "src", "node_modules"} & set(path.relative_to(ROOT).parts):
            parts[str(path.relative_to(ROOT))] = path.read_bytes()
    parts[LOCK] = b""
    parts["cloudgrpc/__init__.py"] = parts["cloudgrpc/__init__.py"].replace(__version__.encode(), version.encode())
    parts[f"{info}/RECORD"] = "".join(f"{name},,\n" for name in parts).encode()
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
        for name, content in parts.items():
            archive.writestr(name, content)
    return packed.getvalue()


def offer(server, version, flaw=""):
    """Make the server offer only an archive for its own CPU architecture.

    `flaw` is Python code that runs first when the program starts.
    """
    server.sh(f"mkdir -p {OFFERED}; rm -f {OFFERED}/*; mv {server.pack(version, flaw)} {OFFERED}")


def upgrade(drive, words, exit_code=0):
    return drive.server.sh(f"cloudgrpc admin node upgrade --yes {words}", exit_code=exit_code)


@pytest.fixture
def drive(world):
    installed("wget")
    return Drive(world)


@pytest.mark.release
def test_a_drive_installed_by_pip_gives_a_raspberry_pi_its_program_and_upgrades(drive):
    server, pi, name = drive.server, drive.box(), f"cloudgrpc-{__version__}-py3-none-any.whl"
    server.put(f"/srv/{name}", wheel(__version__))
    server.sh(f"{PIP}; python3 -m venv /opt/cloudgrpc; /opt/cloudgrpc/bin/pip install {name}; rm {name}")
    ending = server.sh(f"/opt/cloudgrpc/bin/cloudgrpc setup {drive.world.setup_flags(server)} {QUICK}")
    pi.sh(f"{PIP}; cat > /usr/local/bin/uname; chmod 755 /usr/local/bin/uname", "#!/bin/sh\necho aarch64\n")
    assert "node1 is running" in pi.sh(re.search(r"wget .*--yes", ending)[0])
    drive.wait_for_node("node1", version=__version__, upgrade="allowed")

    offer(server, "9.0")
    server.put(f"{OFFERED}/cloudgrpc-9.0-py3-none-any.whl", wheel("9.0"))
    assert "Nodes running 9.0: 1 of 1" in upgrade(drive, "--wait")


@pytest.mark.release
def test_boxes_behind_nat_are_upgraded_in_turn_and_go_back_from_every_failure(drive):
    server, customer, home, shop = drive.server, drive.customer, drive.box(), drive.box()
    server.sh(f"sudo cloudgrpc setup {drive.world.setup_flags(server)} {QUICK}")
    offer(server, __version__)
    line = drive.invite("home", "--line")

    # None of these failed attempts uses up the join code.
    assert "did NOT match" in home.sh(re.sub(r"[0-9a-f]{64}", "0" * 64, line), exit_code=1)
    assert "can't access /srv/pi/disk" in home.sh(
        f"mkdir -m 750 pi pi/disk; {line} --folder /srv/pi/disk", exit_code=15
    )
    code = re.search(r"join1-\S+", line)[0]
    assert join_code.decoded(code).cluster_place == (DOMAIN, 50052)
    closed = join_code.encoded(msgspec.structs.replace(join_code.decoded(code), cluster_place=(DOMAIN, 50059)))
    assert f"can't reach {DOMAIN} on port 50059" in home.sh(line.replace(code, closed), exit_code=15)
    home.sh(f"test ! -e {HOME}")
    assert "home is running" in home.sh(line)
    assert "shop is running" in shop.sh(drive.invite("shop", "--line"))

    server.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    key = server.sh("cloudgrpc admin access-key add alice@example.org phone 2>/dev/null").strip()
    curl = f"curl -fsS -u alice@example.org:{key} https://{DOMAIN}/dav/photo"
    customer.sh(f"head -c 3000000 /dev/urandom > photo; {curl} --retry 5 -T photo")

    home.sh(f"mkdir -p {HOME}/upgrades; mount -t tmpfs -o size=1m tmpfs {HOME}/upgrades")
    offer(server, "9.0", AS_A_NODE + "print('no such library', file=sys.stderr); sys.exit(15)")
    words = upgrade(drive, "--wait", exit_code=1)
    assert re.search(r"home .* failed: 600 MB of free space is required", words)
    assert re.search(r"shop .* failed: .* exited with code 15: no such library", words)
    home.sh(f"umount -l {HOME}/upgrades; chown cloudgrpc {HOME}/upgrades")

    offer(server, "9.1", AS_A_NODE + "import time; open('hangs', 'w'); time.sleep(3000)")
    upgrade(drive, "home")
    drive.wait(lambda: "hangs" in home.sh(f"ls {HOME}"))
    shop.sh("cloudgrpc setup node --yes --set cluster.heartbeat_s=0.02 --set cluster.offline_after_s=0.1")
    upgrade(drive, "shop")
    drive.wait_for_node("shop", upgrade="waiting")
    customer.sh(f"{curl} | cmp photo")
    assert "hangs" not in shop.sh(f"ls {HOME}")
    home.sh(
        "kill -9 -$(cat /run/cloudgrpc-node@home.service.pid); sleep 1; systemctl restart cloudgrpc-node@home.service"
    )
    drive.wait_for_node(
        "home", version=__version__, upgrade="failed", upgrade_reason="it restarted while the upgrade was being tested"
    )
    drive.wait_for_node("shop", version=__version__, upgrade="failed")
    assert "didn't reach the gateway" in drive.nodes()["shop"]["upgrade_reason"]
    shop.sh("cloudgrpc setup node --yes --upgrades no --set cluster.heartbeat_s=5 --set cluster.offline_after_s=15")
    drive.wait_for_node("shop", upgrade="refused")

    offer(server, "9.2", "open('/dev/shm/ran-as-%d' % os.geteuid(), 'a').close()")
    words = upgrade(drive, "--wait")
    assert "Nodes running 9.2: 1 of 2" in words
    assert re.search(r"shop .*: its owner doesn't allow upgrades", words)
    assert __version__ in home.sh(
        "cloudgrpc --version; cloudgrpc doctor >/dev/null || true; test ! -e /dev/shm/ran-as-0"
    )
    home.sh("rm /dev/shm/ran-as-*; systemctl restart cloudgrpc-node@home.service")
    drive.wait(lambda: "ran-as" in home.sh("ls /dev/shm"))
    customer.sh(f"{curl} --retry 8 | cmp photo")
