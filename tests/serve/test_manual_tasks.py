"""Follow the manual's pages on email, remote access and moving, with a server that `serve` runs."""

import re
from types import SimpleNamespace

import pytest
import requests

from support.docs.manual import PAGES, code_blocks
from support.processes.program import HOST, free_port
from support.runs.waiting import wait_until
from support.servers import smtp
from support.servers.reverse_proxies import MINIMAL_SITES, run_proxy
from support.servers.served import OWNER, PATIENCE_S, served_server

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def add_mail_settings(path, provider):
    block = next(block for _, block in code_blocks(PAGES["docs/running/mail.md"]) if "[mail]" in block)
    details = {
        "smtp.gmail.com": HOST,
        "465": provider.port,
        "you@gmail.com": smtp.USER,
        "YOUR-APP-PASSWORD": smtp.PASSWORD,
    }
    for example, value in details.items():
        block = block.replace(example, str(value))
    path.write_text(path.read_text().replace("\n[mail]\n", f'\n{block}\nca_file = "{provider.certificate.file}"\n'))


def test_moved_server_emails_sign_in_link_that_works_through_tunnel(tmp_path):
    certificate = smtp.SelfSignedCertificate.make(tmp_path)
    with served_server(tmp_path, [tmp_path / "disk"]) as server, smtp.SmtpServer(certificate) as provider:
        server.start()
        key = server.sign_in(server.wait_for(r"http://\S+/signin#\S+(?=\n)"))
        assert server.request_file("PUT", "photo.txt", key, b"beach").ok
        server.stop()

        server.data = server.data.rename(tmp_path / "moved")
        add_mail_settings(server.data / "config.toml", provider)
        url = f"https://{HOST}:{free_port()}"
        server.start("--url", url)

        # Like a tunnel, this proxy only forwards to the port of the old address.
        settings = {"web_public_url": url, "web_port": server.url.rpartition(":")[2]}
        upstream = SimpleNamespace(folder=tmp_path, settings=settings, address="", wait=wait_until)
        with run_proxy("caddy", upstream, MINIMAL_SITES["caddy"]) as tunnel:
            options = {"verify": tunnel.ca, "headers": {"Origin": url}, "timeout": PATIENCE_S}
            assert requests.get(f"{url}/dav/photo.txt", auth=(OWNER, key), **options).content == b"beach"
            assert requests.post(f"{url}/api/AuthService/SendOTP", json={"email": OWNER, "linkPath": "/"}, **options).ok
            (email,) = wait_until(lambda: [email for email in provider.received if "/signin#" in email.part("plain")])
            assert email.link.startswith(url)
            answer = {"email": OWNER, "otp": email.code}
            assert requests.post(f"{url}/api/AuthService/VerifyOTP", json=answer, **options).ok

            server.environment["CLOUDGRPC_TLS_CA_FILE"] = tunnel.ca
            report = server.run("doctor", exit_code=None).stdout
            assert not re.search(r"(?m)^wrong +(e?mail|proxy)", report), report
        server.stop()
