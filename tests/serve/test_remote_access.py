"""Add a tunnel to a server that `serve` runs on a home network."""

import pytest

from support.faults.namespaces import HOME_ADDRESS, Internet
from support.servers.served import OWNER, served_server
from support.servers.web_tunnel import TUNNEL_ADDRESS, WebTunnel

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

HOME_URL = f"http://{HOME_ADDRESS}:8080"


def test_tunnel_keeps_home_address_loses_no_photo_and_alerts_when_broken(tmp_path):
    with Internet() as internet, served_server(tmp_path, [tmp_path / "disk"]) as server:
        home = internet.host(nat=True)
        tunnel = WebTunnel(home.inside, internet.add_phone(home), tmp_path)
        # A real tunnel's certificate is from a public CA.
        server.environment["SSL_CERT_FILE"] = str(tunnel.certificate.file)

        def run(words):
            return server.run(*words.split(), exit_code=None).stdout

        def restart(*words):
            server.stop()
            server.start("--url", f"https://{TUNNEL_ADDRESS}", *words)
            return server.output

        def run_scenario():
            server.start("--url", HOME_URL, "--set", "alerts.delay_s=4")
            tunnel.run_scenario(
                HOME_URL,
                OWNER,
                run=run,
                change_address=restart,
                restart=restart,
                list_data_folder=lambda: [path.name for path in server.data.iterdir()],
            )
            assert "also available" not in restart("--set", "web.other_urls=[]")
            tunnel.check_home_is_closed(HOME_URL, 8080)
            server.stop()

        home.inside.call(run_scenario)
