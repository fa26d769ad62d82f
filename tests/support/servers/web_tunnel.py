"""The remote access scenario that every installation runs. Caddy, with its defaults, stands in for the tunnel."""

from __future__ import annotations

import json
import subprocess
from contextlib import closing, contextmanager

import requests

from cloudgrpc.core.nodes import join_code
from cloudgrpc.gateway.integrations.address_probe import RECORD_FILENAME
from support.clients.android import AndroidAppModel, CameraFile
from support.processes.installed_programs import installed, search_path
from support.runs.waiting import wait_until
from support.servers.smtp import SelfSignedCertificate

TUNNEL_ADDRESS = "192.168.1.50"
TUNNEL_HOSTNAME = "nas.example.ts.net"
UNUSED_PORT = 9
PATIENCE_S = 300
CADDYFILE = """{{
    admin off
    auto_https off
    ocsp_stapling off
}}
:443 {{
    tls {certificate.file} {certificate.key}
    reverse_proxy 127.0.0.1:{port}
}}
"""


class WebTunnel:
    """A tunnel on the server. `network` and `phone` are the network namespaces of the server and its owner's phone."""

    def __init__(self, network, phone, folder):
        self._network, self._phone, self._folder = network, phone, folder
        self.certificate = SelfSignedCertificate.make(folder, f"IP:{TUNNEL_ADDRESS},DNS:{TUNNEL_HOSTNAME}")
        network.sh(f"ip address add {TUNNEL_ADDRESS}/24 dev lan")

    @contextmanager
    def forward_to(self, port):
        (self._folder / "Caddyfile").write_text(CADDYFILE.format(certificate=self.certificate, port=port))
        command = [*self._network.prefix, installed("caddy"), "run", "--config", "Caddyfile"]
        environment = {"HOME": str(self._folder), "PATH": search_path()}
        with subprocess.Popen(command, cwd=self._folder, env=environment, stderr=subprocess.DEVNULL) as caddy:
            try:
                wait_until(lambda: self._network.sh("ss -Hltn sport = 443"), "the tunnel", PATIENCE_S)
                yield
            finally:
                caddy.kill()

    def run_scenario(self, home_url, owner, *, run, change_address, restart, list_data_folder):
        """Connect a phone at home, add the tunnel, fill the drive, and break the tunnel.

        `run` runs a command and returns its output, even if it fails. `change_address` returns what the admin is told.
        """
        home_host, _, port = home_url.removeprefix("http://").partition(":")
        key = json.loads(run(f"admin access-key add {owner} android --json"))["key"]
        at_home = AndroidAppModel(home_url, owner, key)
        away = AndroidAppModel(f"https://{TUNNEL_ADDRESS}", owner, key, str(self.certificate.file))
        self._upload(at_home, CameraFile("before.jpg", b"before"))

        with self.forward_to(port or 80):
            assert f"also available at {home_url}." in change_address()
            self._upload(at_home, CameraFile("home.jpg", b"home"))
            self._upload(away, CameraFile("away.jpg", b"away"))
            assert join_code.decode(run("certs invite aunt").strip()).host == home_host
            assert _get_proxy_status(run) == "ok"

            run(f"admin quota {owner} 1MB --yes")
            photos = [CameraFile(f"{number}.jpg", bytes(1_500_000)) for number in range(12)]
            self._run_app(away, *photos)
            assert away.waiting == photos
            run(f"admin quota {owner} 100MB --yes")
            self._upload(away)
            # Only an address that has worked causes an alert. After a restart, the gateway doesn't test it until the
            # previous process's lease has expired.
            wait_until(lambda: RECORD_FILENAME in list_data_folder(), "the gateway's test of its address", PATIENCE_S)

        with self.forward_to(UNUSED_PORT):
            restart()
            self._upload(at_home, CameraFile("offline.jpg", b"offline"))
            assert _get_proxy_status(run) == "wrong"
            link = json.loads(run(f"admin sign-in-link {owner} --json"))["url"]
            self._phone.call(lambda: _wait_for_alert(home_url, owner, link))

    def check_home_is_closed(self, home_url, port):
        curl = "curl -sk --noproxy '*' -o /dev/null -w %{http_code}"
        with self.forward_to(port):
            wait_until(lambda: self._phone.sh(f"{curl} https://{TUNNEL_ADDRESS}") == "200", "the web app", PATIENCE_S)
            assert self._phone.sh(f"{curl} {home_url} || true") == "000"

    def _run_app(self, app, *photos):
        with closing(app):
            self._phone.call(lambda: app.run(*photos))
        assert app.given_up == {}

    def _upload(self, app, *photos):
        app.waiting += photos
        wait_until(lambda: self._run_app(app) or not app.waiting, "the uploads", PATIENCE_S)


def _get_proxy_status(run):
    (status,) = (check["standing"] for check in json.loads(run("doctor --json"))["checks"] if check["check"] == "proxy")
    return status


def _wait_for_alert(home_url, owner, link):
    """Sign in at the home address as the web app does, and wait for the notification."""
    with requests.Session() as browser:
        browser.trust_env = False

        def call(method, **request):
            response = browser.post(f"{home_url}/api/{method}", json=request, headers={"Origin": home_url})
            assert response.ok, response.text
            return response.json()

        verified = call("AuthService/VerifyOTP", email=owner, otp=link)
        call("AuthService/Login", email=owner, verificationToken=verified["verificationToken"])
        wait_until(lambda: "(HTTP 502)" in str(call("HistoryService/ListNotices")), "the alert", PATIENCE_S)
