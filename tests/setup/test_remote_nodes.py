"""Test installing and upgrading the program on remote nodes from their server."""

from __future__ import annotations

import io
import re
import zipfile

import msgspec
import pytest

from cloudgrpc import __version__
from cloudgrpc.core.nodes import join_code
from cloudgrpc.host.setup.releases import LOCK_FILE
from support.processes.installed_programs import installed
from support.servers.drive import Drive, confirm_first_code
from support.servers.machines import ROOT
from support.servers.world import DOMAIN

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

OFFERED, HOME = "/opt/cloudgrpc/current/offered", "/var/lib/cloudgrpc"
CONFIGURE_PIP = "printf '[global]\\nno-index = true\\nno-compile = false\\n' > /etc/pip.conf"  # pip inverts no-compile
QUICK = "--set cluster.heartbeat_s=1 --set cluster.offline_after_s=60"
IF_RUNNING_AS_NODE = "if sys.argv[1] == 'node': "


def build_wheel(version):
    """Build a wheel from the working tree. The wheel finds its dependencies without a package index."""
    info = f"cloudgrpc-{version}.dist-info"
    metadata = f"Metadata-Version: 2.1\nName: cloudgrpc\nVersion: {version}\nRequires-Python: >=3.15\n"
    parts = {
        "packages.pth": b"/opt/packages\n",
        f"{info}/METADATA": metadata.encode(),
        f"{info}/WHEEL": b"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        f"{info}/entry_points.txt": b"[console_scripts]\ncloudgrpc = cloudgrpc.cli:main\n",
        "cloudgrpc/config/config.toml": (ROOT / "config.toml").read_bytes(),
    }
    for path in (ROOT / "cloudgrpc").rglob("*"):
        if path.is_file() and not {"__pycache__", "src", "node_modules"} & set(path.relative_to(ROOT).parts):
            parts[str(path.relative_to(ROOT))] = path.read_bytes()
    parts[LOCK_FILE] = b""
    parts["cloudgrpc/__init__.py"] = parts["cloudgrpc/__init__.py"].replace(__version__.encode(), version.encode())
    parts[f"{info}/RECORD"] = "".join(f"{name},,\n" for name in parts).encode()
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
        for name, content in parts.items():
            archive.writestr(name, content)
    return packed.getvalue()


def offer_version(server, version, flaw=""):
    """Make the server offer only an archive for its own CPU architecture.

    `flaw` is Python code that runs first when the program starts.
    """
    server.sh(f"mkdir -p {OFFERED}; rm -f {OFFERED}/*; mv {server.pack(version, flaw)} {OFFERED}")


def upgrade_nodes(drive, words, exit_code=0):
    return drive.server.sh(f"cloudgrpc admin node upgrade --yes {words}", exit_code=exit_code)


@pytest.fixture
def drive(world):
    installed("wget")
    return Drive(world)


@pytest.mark.release
def test_pip_installed_server_installs_and_upgrades_raspberry_pi_node(drive):
    server, pi, name = drive.server, drive.add_remote_machine(), f"cloudgrpc-{__version__}-py3-none-any.whl"
    server.put(f"/srv/{name}", build_wheel(__version__))
    server.sh(f"{CONFIGURE_PIP}; python3.15 -m venv /opt/cloudgrpc; /opt/cloudgrpc/bin/pip install {name}; rm {name}")
    final_output = server.sh(f"/opt/cloudgrpc/bin/cloudgrpc setup {drive.world.setup_flags(server)} {QUICK}")
    pi.sh(f"{CONFIGURE_PIP}; cat > /usr/local/bin/uname; chmod 755 /usr/local/bin/uname", "#!/bin/sh\necho aarch64\n")
    assert "node1 is running" in pi.sh(re.search(r"wget .*--yes", final_output)[0])
    drive.wait_for_node("node1", version=__version__, upgrade="allowed")

    offer_version(server, "9.0")
    server.put(f"{OFFERED}/cloudgrpc-9.0-py3-none-any.whl", build_wheel("9.0"))
    assert "Nodes running 9.0: 1 of 1" in upgrade_nodes(drive, "--wait")


@pytest.mark.release
def test_remote_nodes_behind_nat_upgrade_one_by_one_and_roll_back_on_failure(drive):
    server, customer, home, shop = drive.server, drive.customer, drive.add_remote_machine(), drive.add_remote_machine()
    server.sh(f"sudo cloudgrpc setup {drive.world.setup_flags(server)} {QUICK}")
    offer_version(server, __version__)
    command = drive.invite("home", "--line")

    # None of these failed attempts uses up the join code.
    assert "did NOT match" in home.sh(re.sub(r"[0-9a-f]{64}", "0" * 64, command), exit_code=1)
    assert "can't access /srv/pi/disk" in home.sh(
        f"mkdir -m 750 pi pi/disk; {command} --folder /srv/pi/disk", exit_code=15
    )
    code = re.search(r"join1-\S+", command)[0]
    assert join_code.decode(code).cluster_place == (DOMAIN, 50052)
    closed = join_code.encode(msgspec.structs.replace(join_code.decode(code), cluster_place=(DOMAIN, 50059)))
    assert f"can't reach {DOMAIN} on port 50059" in home.sh(command.replace(code, closed), exit_code=15)
    home.sh(f"test ! -e {HOME}")
    assert "home is running" in home.sh(command)
    assert "shop is running" in shop.sh(drive.invite("shop", "--line"))

    confirm_first_code(server)
    server.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    key = server.sh("cloudgrpc admin access-key add alice@example.org phone 2>/dev/null").strip()
    curl = f"curl -fsS -u alice@example.org:{key} https://{DOMAIN}/dav/photo"
    customer.sh(f"head -c 3000000 /dev/urandom > photo; {curl} --retry 5 -T photo")

    home.sh(f"mkdir -p {HOME}/upgrades; mount -t tmpfs -o size=1m tmpfs {HOME}/upgrades")
    offer_version(server, "9.0", IF_RUNNING_AS_NODE + "print('no such library', file=sys.stderr); sys.exit(15)")
    output = upgrade_nodes(drive, "--wait", exit_code=1)
    assert re.search(r"home .* failed: 600 MB of free space is required", output)
    assert re.search(r"shop .* failed: .* exited with code 15: no such library", output)
    home.sh(f"umount -l {HOME}/upgrades; chown cloudgrpc {HOME}/upgrades")

    offer_version(server, "9.1", IF_RUNNING_AS_NODE + "import time; open('hangs', 'w'); time.sleep(3000)")
    upgrade_nodes(drive, "home")
    drive.wait(lambda: "hangs" in home.sh(f"ls {HOME}"))
    shop.sh("cloudgrpc setup node --yes --set cluster.heartbeat_s=0.02 --set cluster.offline_after_s=0.1")
    upgrade_nodes(drive, "shop")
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

    offer_version(server, "9.2", "open('/dev/shm/ran-as-%d' % os.geteuid(), 'a').close()")
    output = upgrade_nodes(drive, "--wait")
    assert "Nodes running 9.2: 1 of 2" in output
    assert re.search(r"shop .*: its owner doesn't allow upgrades", output)
    assert __version__ in home.sh(
        "cloudgrpc --version; cloudgrpc doctor >/dev/null || true; test ! -e /dev/shm/ran-as-0"
    )
    home.sh("rm /dev/shm/ran-as-*; systemctl restart cloudgrpc-node@home.service")
    drive.wait(lambda: "ran-as" in home.sh("ls /dev/shm"))
    customer.sh(f"{curl} --retry 8 | cmp photo")
