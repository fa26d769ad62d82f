"""A simulated internet, built from network namespaces, with everything `setup` needs: a certificate authority, a mail
server and hostnames.
"""

from __future__ import annotations

import json
import re
import tempfile
from contextlib import closing
from pathlib import Path

from support.faults.namespaces import Internet
from support.processes.installed_programs import installed
from support.servers.booted_machines import BootedMachine
from support.servers.campay_sandbox import SandboxServer
from support.servers.machines import DebianMachine
from support.servers.smtp import PASSWORD, USER, SelfSignedCertificate, SmtpServer

DOMAIN, ADMIN_EMAIL = "drive.example.org", "operator@example.org"
CAMPAY = "campay.example.org"
ACME = "--acme-url https://acme.example.org:14000/dir"
BUNDLE, KIT = "/etc/ssl/certs/ca-certificates.crt", "/var/lib/cloudgrpc/recovery.kit"
QUICK = "--set alerts.delay_s=4 --set upkeep.round_s=1 --set cluster.heartbeat_s=2 --set cluster.offline_after_s=12"
CAMPAY_PROXY = """{{
    admin off
    auto_https off
}}
https://:8443 {{
    tls /srv/cert.pem /srv/key.pem
    reverse_proxy 127.0.0.1:{port}
}}
"""
PEBBLE = {
    "listenAddress": "0.0.0.0:14000",
    "managementListenAddress": "0.0.0.0:15000",
    "certificate": "/srv/cert.pem",
    "privateKey": "/srv/key.pem",
    "httpPort": 80,
    "tlsPort": 443,
}


class SetupEnvironment:
    """A certificate authority on the customer's machine, a mail server next to the gateway, and their hostnames."""

    def __init__(self, stack, folder):
        for program in ("caddy", "pebble", "curl", "setpriv", "ffmpeg", "tesseract"):
            installed(program)
        self._stack, self._folder, self._machines = stack, folder, []
        self.internet = stack.enter_context(Internet())
        self.outside, self.rented = self.internet.host(), self.internet.host()
        self.names = {DOMAIN: self.rented}  # hosts by hostname; call `publish_names` after a change
        self.certificate = certificate = SelfSignedCertificate.make(
            folder, f"IP:127.0.0.1,DNS:acme.example.org,DNS:{DOMAIN},DNS:{CAMPAY}"
        )
        self.mail = SmtpServer(certificate, "starttls")
        self.rented.inside.call(self.mail.__enter__)
        stack.callback(self.mail.__exit__)
        self._trusted = certificate.file.read_text()
        self.customer = customer = self._add(DebianMachine(self.outside))
        customer.sh("cat > cert.pem", self._trusted)
        customer.sh("cat > key.pem", certificate.key.read_text())
        customer.sh("cat > pebble.json", json.dumps({"pebble": PEBBLE}))
        customer.sh(
            "PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 setsid -f pebble -config pebble.json >/run/acme.log 2>&1"
        )
        root = customer.sh("curl -fs --retry 20 --retry-connrefused https://acme.example.org:15000/roots/0")
        customer.sh(f"cat >> {BUNDLE}", root)
        self._trusted += root

    def machine(self, host):
        return self._add(DebianMachine(host))

    def _add(self, machine):
        self._stack.enter_context(closing(machine))
        machine.sh(f"cat > {BUNDLE}", self._trusted)
        self._machines.append(machine)
        self.publish_names()
        return machine

    def add_rented_host(self):
        """Add and return a host for another server, with a mail server like the first host's."""
        host, mail = self.internet.host(), SmtpServer(self.certificate, "starttls", port=self.mail.port)
        host.inside.call(mail.__enter__)
        self._stack.callback(mail.__exit__)
        return host

    def setup_flags(self, server, *, is_old_release=False):
        """Return the flags that let `setup` create a selling server without prompting.

        Old releases sell by default, and the oldest have no flag for it.
        """
        sells = "" if is_old_release else "--sells yes"
        server.sh("cat > /srv/password", PASSWORD)
        mail = f"--mail-server 127.0.0.1:{self.mail.port} --mail-user {USER} --mail-password-file /srv/password"
        return f"--yes {sells} --domain {DOMAIN} --email {ADMIN_EMAIL} {mail} {ACME}"

    def open_campay(self):
        """Serve the Campay sandbox under a hostname in this environment, and return the `setup` flags for it."""
        campay = SandboxServer()
        self.outside.inside.call(campay.__enter__)
        self._stack.callback(campay.__exit__)
        self.customer.sh("cat > Caddyfile", CAMPAY_PROXY.format(port=campay.port))
        self.customer.sh("setsid -f caddy run >/run/campay.log 2>&1")
        self.names[CAMPAY] = self.outside
        self.publish_names()
        self.customer.sh(f"curl -s --retry 20 --retry-connrefused https://{CAMPAY}:8443")

        settings = campay.settings(base_url=f"https://{CAMPAY}:8443/api", ca_file=BUNDLE)
        keys = ("base_url", "ca_file", "username", "password", "webhook_key")
        return " ".join(f"--set campay.{key}={getattr(settings, key)}" for key in keys)

    def destroy_server(self, server):
        server.close()
        self._machines.remove(server)
        self.rented.change_address()

    def publish_names(self):
        names = f"{self.outside.address} acme.example.org\n"
        names += "".join(f"{host.address} {name}\n" for name, host in self.names.items())
        for machine in self._machines:
            machine.write_hosts(names)

    def logs(self):
        return "\n".join(f"##### {machine.host.address}\n{machine.logs()}" for machine in self._machines)

    def offline_alerts(self, part):
        """Return the emails that report node2 as offline in the section with this title."""
        texts = [mail.part("plain").replace("\r", "") for mail in self.mail.received]
        return [text for text in texts if re.search(rf"{part}:(\n- .*)*\n- node2 is offline", text)]


class BootedSetupEnvironment(SetupEnvironment):
    """A `SetupEnvironment` whose servers and remote nodes boot real systemd."""

    def machine(self, host, *, installs_ffmpeg=False):
        """Boot a machine on the host.

        If `installs_ffmpeg` is true, `setup` installs ffmpeg, which takes a minute. Otherwise the machine gets a stub
        that always fails.
        """
        machine = self._add(BootedMachine(host, Path(tempfile.mkdtemp(prefix="machine-", dir=self._folder))))
        if not installs_ffmpeg:
            machine.sh("ln -s /bin/false /usr/local/bin/ffmpeg")
        machine.sh("sync")
        return machine
