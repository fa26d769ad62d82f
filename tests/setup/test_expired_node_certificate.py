"""Check that a remote node whose certificate has really expired can rejoin through the public proxy."""

from __future__ import annotations

import pytest

from support.runs.waiting import wait_until
from support.servers.world import QUICK

pytestmark = [pytest.mark.release, pytest.mark.timeout(900)]

CERTIFICATE_LIFETIME_DAYS = 40 / 86400


def test_remote_node_rejoins_after_its_certificate_expired_while_offline(world):
    server = world.machine(world.rented)
    server.sh(
        f"sudo cloudgrpc setup {world.setup_flags(server)} {QUICK} --set "
        f"tls.certificate_days={CERTIFICATE_LIFETIME_DAYS}"
    )
    remote_node = world.machine(world.internet.host(nat=True))
    remote_node.sh("sudo cloudgrpc setup node --yes", server.sh("cloudgrpc certs invite home 2>/dev/null"))
    remote_node.sh("systemctl stop cloudgrpc-node@home.service")
    check = "openssl x509 -checkend 0 -in /var/lib/cloudgrpc/cloudgrpc-data/certs/home.crt || true"
    wait_until(lambda: "will expire" in remote_node.sh(check), seconds=120)
    wait_until(lambda: '"offline"' in server.sh("cloudgrpc admin --nodes --json"), seconds=120)

    remote_node.sh("systemctl start cloudgrpc-node@home.service")
    wait_until(lambda: '"online"' in server.sh("cloudgrpc admin --nodes --json"), seconds=120, describe=world.logs)
