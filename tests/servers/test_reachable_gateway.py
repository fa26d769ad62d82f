"""Test that a gateway that other machines can reach has none of the demo's defaults, and what an upgrade keeps."""

from __future__ import annotations

import pytest
import requests

from cloudgrpc import config
from cloudgrpc.config import GIB
from cloudgrpc.core.accounts.site import from_config
from cloudgrpc.core.payments.offers import is_test_mode_hidden
from cloudgrpc.gateway.meta import schema
from cloudgrpc.gateway.meta.accounts import site
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE
from support.metadata.meta_database import opened
from support.processes.program import free_port

pytestmark = pytest.mark.both_databases

DAY_S = 86_400
BEHIND_PROXY = config.Config(gateway=config.Gateway(behind_proxy=True))

OLD_ROWS = """
    INSERT INTO cluster (cluster_id, created_at) VALUES ('old', 1);
    INSERT INTO account (account_id, email, full_name, quota_bytes, used_bytes, reserved_bytes, root_id, created_at)
        VALUES ('ada', 'ada@example.org', '', 0, 0, 0, 'a', 1), ('ben', 'ben@example.org', '', 0, 0, 0, 'b', 1);
    INSERT INTO entry (entry_id, account_id, parent_id, kind, name, name_key, created_at, modified_at)
        VALUES ('a', 'ada', NULL, 'folder', '', '', 1, 1), ('b', 'ben', NULL, 'folder', '', '', 1, 1),
        ('sent', 'ada', 'a', 'file', 's', 's', 1, 1), ('own', 'ada', 'a', 'file', 'o', 'o', 1, 1),
        ('early', 'ben', 'b', 'file', 'e', 'e', 1, 1);
    INSERT INTO version (version_id, entry_id, owner_id, number, size_bytes, digest, mime_type, created_at, made_by)
        VALUES ('sent', 'sent', 'ada', 1, 1, '', '', 1, ''), ('early', 'early', 'ben', 1, 1, '', '', 1, ''),
        ('own', 'own', 'ada', 1, 1, '', '', 1, 'ada@example.org');
    INSERT INTO event (at, kind, account_id, message) VALUES (1, 'link.received', 'ada', '')
"""


@pytest.mark.quick
@pytest.mark.parametrize(
    ("variables", "is_reachable"),
    [
        ({}, False),
        ({"WEB_PUBLIC_URL": "http://localhost:8080", "CLUSTER_GATEWAY_HOST": "localhost"}, False),
        ({"WEB_PUBLIC_URL": "http://[::1]:8080"}, False),
        ({"WEB_HOST": "0.0.0.0", "WEB_PORT": "0"}, False),
        ({"GATEWAY_HOST": "0.0.0.0"}, True),
        ({"WEB_HOST": "192.168.1.20"}, True),
        ({"WEB_PUBLIC_URL": "https://drive.example.org"}, True),
        ({"WEB_PUBLIC_URL": "https://localhost", "WEB_OTHER_URLS": '["http://nas.local"]'}, True),
        ({"GATEWAY_BEHIND_PROXY": "true"}, True),
        ({"GATEWAY_TRUSTED_PROXIES": "127.0.0.1"}, True),
        ({"CLUSTER_GATEWAY_HOST": "drive.example.org"}, True),
        ({"CLUSTER_GATEWAY_HOST": "localhost", "CLUSTER_LISTEN": "0.0.0.0:50052"}, True),
    ],
)
def test_reachable_gateway_only_prints_codes_if_asked_to(variables, is_reachable, tmp_path):
    environment = {f"CLOUDGRPC_{name}": value for name, value in variables.items()}
    loaded = config.load(environment=environment, folder=tmp_path)
    assert (loaded.is_reachable, loaded.mail.print_codes) == (is_reachable, not is_reachable)
    environment["CLOUDGRPC_MAIL_PRINT_CODES"] = "true"
    assert config.load(environment=environment, folder=tmp_path).mail.print_codes


def test_gateway_loses_demo_defaults_behind_proxy_unless_it_was_upgraded(make_cluster):
    cluster = make_cluster(nodes=1, movable=True, admits_strangers=False, web_port=free_port(), **IDLE)
    owner = cluster.enroll("owner@example.org")
    url = f"{owner.link(owner.upload('a.txt', b'a').file_id).url}?download=1"
    cluster.stop_gateway()
    # Move to just after midnight, so that the day doesn't change during the test.
    first_day, elapsed_s = divmod(cluster.rows("SELECT created_at FROM cluster")[0][0] // 10**6, DAY_S)
    cluster.jump_clock(DAY_S - elapsed_s)

    def restart(**settings):
        if cluster.gateway.is_running:
            cluster.stop_gateway()
        traffic = f"link_day = {first_day + 1}, link_day_bytes = {200 * GIB}"
        cluster.change(f"UPDATE account SET {traffic} WHERE email = '{owner.email}'")
        cluster.start_gateway(**settings)

    restart()
    cluster.wait(lambda: requests.get(url).ok)

    restart(gateway_behind_proxy=True)
    cluster.wait(lambda: "admin site set --join open" in cluster.gateway.output)
    assert "admin sign-in-link EMAIL" in cluster.gateway.output
    assert requests.get(url).status_code == 429
    with rejected("FAILED_PRECONDITION", "no_code_by_mail"):
        cluster.auth.SendOTP(pb.SendOTPRequest(email=owner.email), timeout=CALL_S)

    restart(gateway_behind_proxy=True, mail_print_codes=True)
    with rejected("PERMISSION_DENIED"):
        cluster.enroll("stranger@example.org")
    admin(cluster, "site", "set", "--join", "open", "--yes")
    cluster.enroll("stranger@example.org")
    admin(cluster, "site", "reset", "join", "--yes")

    cluster.change("UPDATE cluster SET has_open_defaults = TRUE")
    restart(gateway_behind_proxy=True, mail_print_codes=True)
    cluster.enroll("customer@example.org")
    cluster.wait(lambda: requests.get(url).ok)


@pytest.mark.lengthy
@pytest.mark.usefixtures("keyring")
def test_migration_keeps_open_sign_up_and_marks_visitors_files(settings, tmp_path):
    with opened(settings, tmp_path) as database:
        database.run(schema.migrate, "0038_private_defaults")
        for statement in OLD_ROWS.split(";"):
            database.sql(statement)
        database.run(schema.migrate)
        assert database.read(site.get_current, from_config(BEHIND_PROXY)).join == "open"
        assert database.rows("SELECT version_id FROM version WHERE is_from_visitor") == [("sent",)]


@pytest.mark.quick
@pytest.mark.parametrize(
    ("host", "is_hidden"), [("localhost", True), ("demo.campay.net", True), ("www.campay.net", False)]
)
def test_reachable_gateway_only_offers_test_payments_to_admins(host, is_hidden):
    settings = config.Config(
        gateway=config.Gateway(behind_proxy=True),
        campay=config.Campay(base_url=f"https://{host}/api", username="shop"),
        alerts=config.Alerts(emails=["Boss@example.org"]),
    )
    emails = ("", "customer@example.org", "boss@example.org")
    assert [is_test_mode_hidden(settings, email) for email in emails] == [is_hidden, is_hidden, False]
