"""Test the email step of `setup` against an SMTP relay in a network namespace with only some ports open."""

from __future__ import annotations

import json
from contextlib import ExitStack, closing

import pexpect
import pytest
from pytest_httpserver import HTTPServer

from support.faults.namespaces import Internet
from support.servers.machines import Machine
from support.servers.smtp import PASSWORD, USER, Certificate, MailServer

pytestmark = pytest.mark.slow

RELAY = "relay.example.org"
DRIVE = (
    "--sells yes --domain drive.example.org --email a@example.org --name A --country CM --currency XAF --time-zone -"
)
SETUP = f"sudo cloudgrpc setup --dry-run {DRIVE} --mail-server {RELAY}"
BY_FLAGS = f"{SETUP} --yes --mail-password-file password --mail-user"


@pytest.fixture
def rent(tmp_path):
    """A factory that starts a server and an SMTP relay listening on a single port."""
    with ExitStack() as stack:

        def start(port, security):
            internet, certificate = stack.enter_context(Internet()), Certificate.make(tmp_path, f"DNS:{RELAY}")
            far, near = internet.host(), internet.host()
            relay = MailServer(certificate, security, far.address, port)
            far.inside.call(relay.__enter__)
            stack.callback(relay.__exit__)
            server = stack.enter_context(closing(Machine(near)))
            server.sh("cat > /etc/ssl/certs/ca-certificates.crt", certificate.file.read_text())
            server.write_hosts(f"{far.address} {RELAY}\n{near.address} drive.example.org\n")
            server.sh("cat > password", PASSWORD)
            return server, relay, far

        yield start


@pytest.mark.parametrize(("port", "security"), [(2525, "starttls"), (2465, "ssl")])
def test_a_blocked_port_is_named_and_an_open_one_is_used(rent, port, security):
    server, relay, _ = rent(port, security)
    shown = server.sh(f"{BY_FLAGS} {USER} --mails-per-day 280")
    assert f"Can't reach {RELAY} on port 465" in shown
    assert f"[mail] port = {port}" in shown
    assert f"[mail] security = {json.dumps(security)}" in shown
    assert "[limits] codes_per_day = 280" in shown
    assert len(relay.received) == 1


def test_a_relays_login_is_no_sender_and_silent_ports_are_all_named(rent):
    server, _, far = rent(465, "ssl")
    assert "--mail-sender" in server.sh(f"{BY_FLAGS} 7a1b@smtp-brevo.com", exit_code=15)
    assert "greater than 0" in server.sh(f"{BY_FLAGS} {USER} --mails-per-day 0", exit_code=15)
    far.close_inbound()
    assert "ports 465, 587, 2525, 2465, 2587; ask your hosting" in server.sh(f"{BY_FLAGS} {USER}", exit_code=15)


def test_setup_goes_on_only_with_the_code_of_the_last_test_mail(rent):
    server, relay, _ = rent(465, "ssl")
    words = server.command(f"{SETUP} --mail-user {USER} --mail-password-file password")
    with closing(pexpect.spawn(words[0], words[1:], encoding="utf-8", timeout=100, dimensions=(50, 400))) as screen:
        for question, answer in [
            ("Sender address", ""),
            ("subject line", "-"),
            ("accepted but not delivered.*Mail server", ""),
            ("Username for", ""),
            ("Password", ""),
            ("Sender address", "drive@example.org"),
            ("subject line", ""),
            ("code doesn't match.*subject line", None),
            (r"Maximum emails per day.*\[450\]", "280"),
            ("Webhook URL", ""),
            ("URL of a monitoring service", ""),
            ("Campay", ""),
            ("Countries where your servers", "Cameroun"),
            ("legal name", "Ndi SARL"),
            ("postal address", "BP 7, Kribi"),
            ("address for customers", "no address"),
            (r"contact_email.*Countries where your servers.*\[Cameroun\]", ""),
            ("legal name", ""),
            ("postal address", ""),
            ("address for customers", "aide@example.org"),
            ("PostgreSQL", ""),
        ]:
            screen.expect(question)
            screen.sendline(relay.received[-1].code if answer is None else answer)
        screen.expect(pexpect.EOF)
    assert "codes_per_day = 280" in screen.before
    assert all(one in screen.before for one in ('server_countries = "Cameroun"', "Ndi SARL", "aide@example.org"))
    assert "drive@example.org" in relay.received[-1].message["From"]


def test_a_french_system_is_asked_in_french_and_can_take_a_wrong_webhook_back(rent):
    server, relay, _ = rent(465, "ssl")
    command = SETUP.replace("--sells yes ", "")
    words = server.command(f"export LANGUAGE=fr_CM; {command} --mail-password-file password")
    with closing(pexpect.spawn(words[0], words[1:], encoding="utf-8", timeout=100, dimensions=(50, 400))) as screen:
        for question, answer in [
            (r"Vendez-vous du stockage.*\[non\] : ", "oui"),
            ("Utilisateur sur", USER),
            ("Adresse d’expéditeur", ""),
            ("Le code dans son objet", None),
            ("E-mails par jour", ""),
            ("Webhook qui", "non"),
            ("Cela ne va pas.*il faut une adresse.*Webhook qui", ""),
            ("Adresse de surveillance", ""),
            ("votre application Campay", ""),
            ("Pays de vos serveurs", ""),
            ("la base intégrée", ""),
        ]:
            screen.expect(question)
            screen.sendline(relay.received[-1].code if answer is None else answer)
        screen.expect(pexpect.EOF)
    assert screen.exitstatus == 0
    assert "Cette commande va :" in screen.before
    assert 'webhook_url = ""' in screen.before


@pytest.mark.parametrize("fault", ["password", "address"])
def test_broken_mail_only_warns_while_its_settings_stay_as_they_are(rent, fault):
    server, _, _ = rent(465, "ssl")
    password = "revoked" if fault == "password" else PASSWORD
    settings = f'[mail]\nhost = "{RELAY}"\nuser = "{USER}"\npassword = "{password}"\nsender_name = "Mine"\n'
    server.sh("mkdir -p /etc/cloudgrpc/setup /var/lib/cloudgrpc; cat > /var/lib/cloudgrpc/config.toml", settings)
    if fault == "address":
        server.sh("echo 127.0.0.1 drive.example.org > /etc/hosts")
    shown = server.sh(f"{SETUP} --yes")
    assert "Warning: " in shown
    assert "This will" in shown
    assert "Setup can't continue" in server.sh(f"{SETUP} --yes --set mail.password=mistyped", exit_code=15)


def test_the_webhook_and_the_watcher_are_tried_and_their_addresses_stay_hidden(rent):
    server, _, _ = rent(465, "ssl")
    with ExitStack() as stack:
        hook = server.host.inside.call(lambda: stack.enter_context(HTTPServer("127.0.0.1")))
        hook.expect_request("/secret").respond_with_data("")
        good, bad = hook.url_for("/secret"), hook.url_for("/mistyped")
        shown = server.sh(f"{BY_FLAGS} {USER} --webhook-url {good} --ping-url {good}")
        assert [request.method for request, _ in hook.log] == ["POST", "GET"]
        assert "webhook_url = (hidden)" in shown
        assert "/secret" not in shown
        assert "ping_url failed: HTTP 500" in server.sh(f"{BY_FLAGS} {USER} --ping-url {bad}", exit_code=10)
        assert "webhook_url" in server.sh(f"{BY_FLAGS} {USER} --webhook-url topic", exit_code=15)
