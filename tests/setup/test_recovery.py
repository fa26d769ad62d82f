"""Test recovery while the old server is still running, using network namespaces as machines."""

from __future__ import annotations

import pytest

from support.runs.waiting import wait_until
from support.servers.drive import confirm_first_code
from support.servers.world import ACME, DOMAIN, KIT, QUICK

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def received_email_text(world):
    return "".join(mail.part("plain") for mail in world.mail.received)


def set_up_cluster(world):
    """Set up a cluster with one file. Return its server, its remote node and a curl command with a device key."""
    old, customer = world.machine(world.rented), world.customer
    output = old.sh(f"sudo cloudgrpc setup {world.setup_flags(old)} {QUICK}")
    assert "points to this server" in output
    remote_node = world.machine(world.internet.host(nat=True))
    remote_node.sh("sudo cloudgrpc setup node --yes", old.sh("cloudgrpc certs invite home 2>/dev/null"))
    confirm_first_code(old)
    old.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    key = old.sh("cloudgrpc admin access-key add alice@example.org phone 2>/dev/null").strip()
    curl = f"curl -fsS --retry 7 --retry-all-errors -u alice@example.org:{key}"
    customer.sh(f"head -c 100000 /dev/urandom > photo; {curl} -T photo https://{DOMAIN}/dav/first")
    return old, remote_node, curl


@pytest.mark.release
def test_recovery_with_old_server_running_warns_of_newer_files_and_stays_read_only(world):
    old, remote_node, curl = set_up_cluster(world)
    old.sh("cloudgrpc admin access-key add alice@example.org stolen 2>/dev/null")
    old.sh("cloudgrpc admin backups --now")
    old.sh("cloudgrpc admin access-key end alice@example.org stolen --yes")
    # Make sure that the revocation above has reached the nodes. Creating a voucher also writes to the change log, and
    # that command waits until the log is on the nodes.
    old.sh("cloudgrpc admin voucher add starter --yes")
    kit = old.sh(f"base64 {KIT}")
    # Simulate a file uploaded in the last few seconds, whose chunks reach the nodes before the change log does.
    old.sh("cloudgrpc setup --yes --set upkeep.backup_s=0")
    world.customer.sh(f"head -c 100000 /dev/urandom > later; {curl} -T later https://{DOMAIN}/dav/later")
    new = world.machine(host := world.add_rented_host())
    world.names[DOMAIN] = host
    world.publish_names()
    remote_node.sh("systemctl restart cloudgrpc-node@home.service")  # or it stays connected for 5 minutes
    output = new.sh(f"base64 -d > kit; sudo cloudgrpc setup --recover kit --yes {ACME}", kit)
    assert "those files will be lost" in output
    keys = new.sh("cloudgrpc admin access-key list alice@example.org")
    assert "phone" in keys
    assert "stolen" not in keys
    assert "read-only" in new.sh("cloudgrpc admin --status || true")
    wait_until(lambda: "home is offline" in received_email_text(world), seconds=120, describe=old.logs)
    assert "--lost" not in received_email_text(world)
