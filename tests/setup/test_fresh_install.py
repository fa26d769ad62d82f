"""Set up a working cluster on empty machines in network namespaces, then lose the server and recover it."""

from __future__ import annotations

import json
import re
from contextlib import closing

import pexpect
import pytest

from cloudgrpc.host.setup import gateways
from support.docs.manual import code_blocks, section
from support.processes import recovery_sheet
from support.processes.installed_programs import installed
from support.runs.waiting import wait_until
from support.servers.smtp import PASSWORD, USER
from support.servers.world import ACME, ADMIN_EMAIL, DOMAIN, QUICK

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def wait(server, predicate, seconds=120):
    wait_until(predicate, seconds=seconds, describe=server.logs)


def answer_questions(world, server):
    """Run `setup` interactively, making two mistakes. Return the final output and the recovery code."""
    args = server.command(f"sudo cloudgrpc setup {ACME} {QUICK}")
    with closing(pexpect.spawn(args[0], args[1:], encoding="utf-8", timeout=300, dimensions=(50, 400))) as screen:
        for question, answer in [
            ("Do you want to sell storage", "yes"),
            ("Server domain", "typo.example.org"),
            ("doesn't resolve to an IP address yet", f"https://{DOMAIN}/"),
            ("Site name", 'Le "Grenier" à Kribi'),
            ("Your email address", ADMIN_EMAIL),
            ("Country you sell in", ""),
            (r"Currency.*\[XAF\]", ""),
            ("Time zone", ""),
            ("Mail server", f"127.0.0.1:{world.mail.port}"),
            ("Username for", USER),
            ("Password", "wrong"),
            (rf"Sender address.*\[{USER}\]", ""),
            ("couldn't send email: signing in", ""),
            ("Username for", ""),
            ("Password", PASSWORD),
            ("Sender address", ""),
            ("subject line", None),
            ("Maximum emails per day", "280"),
            ("Webhook URL", ""),
            ("URL of a monitoring service", ""),
            ("Campay", ""),
            ("Countries where your servers", ""),
            ("PostgreSQL", ""),
            (f"available at https://{DOMAIN}.*Continue", "y"),
        ]:
            screen.expect(question)
            screen.sendline(world.mail.received[0].code if answer is None else answer)
        recovery_code = recovery_sheet.copy_code(screen)
        screen.expect(pexpect.EOF)
    assert screen.exitstatus == 0, screen.before + server.logs()
    return screen.before, recovery_code


def test_new_server_reports_dead_node_and_can_be_recovered_after_loss(world):
    server, customer = world.machine(world.rented), world.customer
    final_output, recovery_code = answer_questions(world, server)
    print(final_output)
    assert world.mail.received[0].recipients == [ADMIN_EMAIL]

    remote_nodes = [world.machine(world.internet.host()), world.machine(world.internet.host())]
    print(remote_nodes[0].sh(re.search(r"echo join1-.*--yes", final_output)[0]))
    code = server.sh("cloudgrpc certs invite node2 2>/dev/null")
    print(remote_nodes[1].sh("mkdir disk; sudo cloudgrpc setup node --yes --folder /srv/disk --capacity 5", code))
    assert "No problems found" in remote_nodes[1].sh("cloudgrpc doctor")

    server.sh("cloudgrpc admin user add alice@example.org Alice --yes")
    key = server.sh("cloudgrpc admin access-key add alice@example.org phone 2>/dev/null").strip()
    curl, shell = (
        f"curl -fsS --retry 5 -u alice@example.org:{key}",
        f"CLOUDGRPC_KEY={key} /opt/venv/cloudgrpc shell --tls",
    )
    customer.sh(f"head -c 9000000 /dev/urandom > photo; {curl} -T photo https://{DOMAIN}/dav/photo")
    customer.sh(f"{shell} --gateway {DOMAIN}:443 download photo by-grpc; cmp photo by-grpc")
    assert f"https://{DOMAIN}/files" in customer.sh(f"curl -sI http://{DOMAIN}/files")
    assert "cloudgrpc_" not in customer.sh(f"curl -s https://{DOMAIN}/metrics")
    assert remote_nodes[1].sh("find disk -size +1M")

    server.sh("mkdir -m 700 old; head -c 9000000 /dev/urandom > old/film; chown -R nobody old")
    assert "copied: 1 of 1" in server.sh("cloudgrpc admin import old --to alice@example.org --yes")

    before = server.sh("cat /run/starts; sha256sum /var/lib/cloudgrpc/cloudgrpc-data/*/*.key")
    assert "No files need to be changed" in server.sh("cloudgrpc setup --yes")
    assert server.sh("cat /run/starts; sha256sum /var/lib/cloudgrpc/cloudgrpc-data/*/*.key") == before

    remote_nodes[1].sh("systemctl kill cloudgrpc-node@node2.service")
    wait(server, lambda: world.offline_alerts("New"))
    remote_nodes[1].sh("systemctl start cloudgrpc-node@node2.service")
    wait(server, lambda: world.offline_alerts("Resolved"))
    server.sh("cloudgrpc admin backups --now")
    assert (len(world.offline_alerts("New")), len(world.offline_alerts("Resolved"))) == (1, 1)
    checks = json.loads(server.sh("cloudgrpc doctor --production --json", exit_code=1))["checks"]
    assert [check["check"] for check in checks if check["standing"] == "wrong"] == ["spare space"]  # needs a third node
    assert [check["standing"] for check in checks if check["check"] == "backup"] == ["ok"]

    server.sh("mkdir -m 700 stick; cloudgrpc secrets backup /srv/stick/kit; cloudgrpc secrets restore /srv/stick/kit")
    assert not server.sh("find /var/lib/cloudgrpc -user root")

    started = [box.sh("cat /run/starts") for box in remote_nodes]
    world.destroy_server(server)
    server = world.machine(world.rented)
    server.sh("base64 -d > kit", remote_nodes[1].sh("base64 disk/*/recovery.sealed"))
    print(server.sh(f"sudo cloudgrpc setup --recover kit --yes {ACME}", recovery_code))
    customer.sh(f"{curl} -o again https://{DOMAIN}/dav/photo; cmp photo again")
    customer.sh(f"{curl} -T photo https://{DOMAIN}/dav/second")
    assert [box.sh("cat /run/starts") for box in remote_nodes] == started
    server.sh("cloudgrpc admin check")


@pytest.mark.release
def test_setup_flags_configure_postgresql_and_invalid_answer_changes_nothing(world):
    installed("pg_ctlcluster")
    server = world.machine(world.rented)
    mail = f"--mail-server 127.0.0.1:{world.mail.port} --mail-user {USER} --mail-password-file password"
    command = f"sudo cloudgrpc setup --yes --sells yes --domain {DOMAIN} --email {ADMIN_EMAIL} {mail} {ACME}"
    assert "couldn't send email" in server.sh(f"echo wrong > password; {command}", exit_code=15)
    server.sh("cat > password", PASSWORD)
    assert "127.0.0.1" in server.sh(f"{command} --postgres postgresql://a@127.0.0.1:1/b", exit_code=15)
    details = server.sh(f"{command} --dry-run")
    assert "create the user" in details
    assert "password = (hidden)" in details
    server.sh("test ! -e /var/lib/cloudgrpc; test ! -e /etc/cloudgrpc")

    assert PASSWORD not in server.sh(f"{command} --postgres local --photo-prices yes")
    assert server.sh("grep -c gateway /run/starts") == f"{gateways.compute_recommended_count()}\n"
    assert "50052, 50053, 50054 for nodes" in server.sh("cloudgrpc setup --yes --set gateway.processes=3")
    code = server.sh("cloudgrpc certs invite home 2>/dev/null")
    assert "home is running" in world.machine(world.internet.host(nat=True)).sh("sudo cloudgrpc setup node --yes", code)
    # the node has tunnels to every gateway
    wait(server, lambda: "all 3 gateways" in server.sh("cloudgrpc doctor || true"))
    assert "stop cloudgrpc-gateway@3" in server.sh("cloudgrpc setup --yes --set gateway.processes=2")
    server.sh("curl -s 127.0.0.3:9090/healthz", exit_code=7)
    assert "photos200-year" in server.sh("cloudgrpc admin price")
    assert "PostgreSQL" in server.sh("cloudgrpc admin --status")
    server.sh(r"sed -i '/^\[drive\]/a trash_days = 7  # mine' /var/lib/cloudgrpc/config.toml")
    server.sh("cloudgrpc setup --yes --name Grenier; grep 'trash_days = 7  # mine' /var/lib/cloudgrpc/config.toml")
    assert "Grenier" in server.sh("cloudgrpc admin site")
    restarted = server.sh("grep gateway /run/starts").split()[-2:]
    assert restarted == ["cloudgrpc-gateway.service", "cloudgrpc-gateway@2.service"]

    server.sh("sed -i '/^processes/d' /var/lib/cloudgrpc/config.toml")  # like a file from an earlier release
    assert "and 50052 for nodes" in server.sh("cloudgrpc setup --yes")


def test_documented_manual_install_works_and_setup_can_take_it_over(world):
    for program in ("nginx", "pg_ctlcluster", "envsubst"):
        installed(program)
    server = world.machine(world.rented)
    first, settings, last = (block for _, block in code_blocks(section("docs/running/deployment.md", "By hand")))
    server.sh("mkdir -p /etc/cloudgrpc/tls; cat > /etc/cloudgrpc/tls/fullchain.pem", world.certificate.file.read_text())
    server.sh("cat > /etc/cloudgrpc/tls/privkey.pem", world.certificate.key.read_text())
    # downloads aren't possible here
    server.sh("mkdir -p /opt/cloudgrpc/bin; cp /opt/venv/cloudgrpc /opt/cloudgrpc/bin")
    server.sh("cd /opt/source\n" + re.sub(r"(?m)^(apt-get|python3\.15 -m venv) .*", "", first))
    server.sh("cat > /var/lib/cloudgrpc/config.toml", settings)
    server.sh(last)

    assert "<html" in world.customer.sh(f"curl -fsS --retry 7 https://{DOMAIN}/")
    code = server.sh("cd /var/lib/cloudgrpc; runuser -u cloudgrpc -- /opt/venv/cloudgrpc certs invite box 2>/dev/null")
    assert "box is running" in world.customer.sh("mkdir disk; sudo cloudgrpc setup node --yes --folder /srv/disk", code)
    replace_disk = "systemctl stop cloudgrpc-node@box.service; rm -r disk/*"
    world.customer.sh(f"{replace_disk}; cloudgrpc setup node --yes; test -f disk/*/identity.json")

    secrets = server.sh("sha256sum /var/lib/cloudgrpc/cloudgrpc-data/secrets/*.key")
    assert "stop nginx" in server.sh(f"sudo cloudgrpc setup {world.setup_flags(server)}")
    assert "Caddy" in world.customer.sh(f"curl -fsSI https://{DOMAIN}/")
    assert server.sh("sha256sum /var/lib/cloudgrpc/cloudgrpc-data/secrets/*.key") == secrets
    assert "box" in server.sh("cloudgrpc admin --nodes")
