"""Set a drive up, upgrade it and cut its power in a booted Debian, where units are really confined and restarted."""

from __future__ import annotations

import json
import re
from contextlib import ExitStack, closing

import pytest

from cloudgrpc import __version__
from support.faults.namespaces import Namespace
from support.servers.guest import GIVEN, Guest, add_release
from support.servers.smtp import Certificate
from support.servers.world import ACME, BUNDLE, DOMAIN, OPERATOR, PEBBLE
from support.waiting import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.on_disk, pytest.mark.timeout(7200)]

OUTSIDE = f"""
cp {GIVEN}/cert.pem {GIVEN}/key.pem .
systemd-run -q -u acme -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config {GIVEN}/pebble.json
systemd-run -q -u mail python3 -m smtpd -n -c DebuggingServer 127.0.0.1:25
cat cert.pem >> {BUNDLE}
curl -fs --retry 20 --retry-connrefused https://acme.example.org:15000/roots/0 >> {BUNDLE}
"""
SETUP = f"setup --yes --domain {DOMAIN} --email {OPERATOR} --mail-server 127.0.0.1:25 --mail-sender drive@example.org"
# The console is outside the guest, so it remembers what was acknowledged.
UPLOADS = """
while sleep 5; do
    name=$(cat /proc/sys/kernel/random/uuid); head -c 100000 /dev/urandom > /run/photo
    curl -fs -K /srv/account -T /run/photo "$1/$name" && echo "stored $(sha256sum < /run/photo) $name" > /dev/console
done
"""
# The same program as a box gets it, under another version.
OFFER = """
mkdir next; sed '/^from/i import cloudgrpc; cloudgrpc.__version__ = "9.0"' /opt/cloudgrpc/bin/cloudgrpc > next/cloudgrpc
chmod 755 next/cloudgrpc; tar -czf /opt/cloudgrpc/current/offered/cloudgrpc-9.0-linux-x86_64.tar.gz next
"""
GUARD, JOURNAL = "/etc/systemd/system/cloudgrpc-upgrade.service", "/etc/cloudgrpc/upgrade.json"
DAV, CURL = f"https://{DOMAIN}/dav", "curl -fsS -K account --retry 60 --retry-delay 2 --retry-all-errors"


@pytest.fixture
def booted(tmp_path):
    """A guest, and the commands of the last release and of the working tree in it."""
    (given := tmp_path / "given").mkdir()
    certificate = Certificate.make(tmp_path, "DNS:acme.example.org")
    for name, text in {
        "cert.pem": certificate.file.read_text(),
        "key.pem": certificate.key.read_text(),
        "pebble.json": json.dumps({"pebble": PEBBLE}),
        "uploads": UPLOADS,
        "uploads.service": f"[Service]\nExecStart=sh {GIVEN}/uploads {DAV}\n[Install]\nWantedBy=multi-user.target\n",
    }.items():
        (given / name).write_text(text)
    programs = add_release(given, "old", "67a93f1"), add_release(given, "new")
    with ExitStack() as stack:
        guest = Guest(stack.enter_context(closing(Namespace())), tmp_path, given)
        stack.callback(guest.cut_power)
        guest.boot()
        yield guest, *programs


def acknowledged(guest):
    return re.findall(r"stored (\w{64})  - ([\w-]{36})", guest.console.read_text(errors="replace"))


def wait_for_uploads(guest):
    before = len(acknowledged(guest))
    wait_until(lambda: len(acknowledged(guest)) >= before + 2, seconds=1800, describe=guest.console.read_text)


def read_back(guest):
    files = acknowledged(guest)
    downloads = " ".join(f"-o back/{name} {DAV}/{name}" for _, name in files)
    sums = guest.sh(f"rm -rf back; mkdir back; {CURL} --fail-early {downloads}; cd back; sha256sum *")
    assert sorted(re.findall(r"(\w{64})  (\S+)", sums)) == sorted(files)


def running(guest):
    """Return the versions of the gateway and of the nodes, which report none in 0.3.0."""
    status, nodes = (json.loads(guest.sh(f"cloudgrpc admin {view} --json || true")) for view in ("--status", "--nodes"))
    return [status["version"], *(node["version"] for node in nodes if "version" in node)]


def set_up(guest, program):
    guest.sh(f"systemctl start caddy; {OUTSIDE}")
    ending = guest.sh(f"{program} {SETUP} {ACME}")
    guest.sh(re.search(r"echo join1-.*--yes", ending)[0].replace("sudo ", "") + " --capacity 1")
    guest.sh("cloudgrpc certs invite node2 | cloudgrpc setup node --yes --join - --capacity 1 --folder /mnt")
    guest.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    guest.sh("echo user=alice@example.org:$(cloudgrpc admin access-key add alice@example.org phone) > account")
    guest.sh(f"cp {GIVEN}/uploads.service /etc/systemd/system; systemctl enable --now uploads; sync")
    wait_for_uploads(guest)


def cut_power_in_the_trial(guest, program):
    guest.sh(f"systemd-run -q -u upgrading {program} upgrade --yes")
    guest.sh("until curl -fso /dev/null 127.0.0.1:19052; do systemctl -q is-active upgrading; sleep 2; done")
    guest.sh(f"test -e {JOURNAL}")
    guest.cut_power()
    guest.boot()
    guest.sh(f"for _ in $(seq 600); do test -e {GUARD} || exit 0; sleep 1; done; false")
    assert running(guest) == ["0.3.0"]
    wait_for_uploads(guest)


def upgrade(guest, program):
    """The mail server has not come back from the power cut."""
    assert "earlier settings" not in guest.sh(f"{program} upgrade --yes")
    assert guest.sh("systemctl show -p OOMPolicy cloudgrpc-gateway") == "OOMPolicy=continue\n"
    guest.sh("systemctl kill -s KILL caddy")
    wait_for_uploads(guest)
    assert running(guest) == [__version__] * 3


def upgrade_a_node(guest):
    guest.sh(f"cloudgrpc setup node --yes; {OFFER}")
    assert "1 of 1 nodes run 9.0" in guest.sh("cloudgrpc admin node upgrade node2 --yes --wait")


def test_acknowledged_files_outlive_upgrades_and_power_cuts_under_systemd(booted):
    guest, old, new = booted
    set_up(guest, old)
    cut_power_in_the_trial(guest, new)
    upgrade(guest, new)
    upgrade_a_node(guest)

    wait_for_uploads(guest)
    guest.cut_power()
    guest.boot()
    wait_for_uploads(guest)
    read_back(guest)
    assert running(guest) == [__version__, __version__, "9.0"]
    assert not guest.sh("systemctl --failed --no-legend")
