"""Test that users of a family server can see each other and confirm its clock from their devices.

Customers of a server that sells storage can do neither.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc.gateway.actions.accounts.household import MAX_MEMBERS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.clusters.settings import IDLE
from support.processes.maintenance_runs import CLOCK_CHECK
from support.processes.program import free_port

# The phone's IP address, as reported by the proxy. It's reserved for documentation, so it can't belong to this machine.
PHONE_IP = "198.51.100.7"
DOWNTIME = timedelta(weeks=5)


@pytest.fixture
def mother(make_cluster):
    web = {"web_port": free_port(), "web_public_url": "http://drive.home.arpa", "gateway_behind_proxy": "true"}
    cluster = make_cluster(nodes=1, movable=True, site_sells="false", **web, **IDLE)
    user = cluster.enroll("mother@example.org")
    admin(cluster, "site", "set", "--join", "invitation", "--yes")
    return user


def list_household(user):
    response = user.cluster.auth.ListHousehold(pb.ListHouseholdRequest(session_token=user.token))
    return [member.full_name for member in response.members]


def can_confirm_time(user, ahead, host):
    request = pb.ReportTimeRequest(session_token=user.token, time=(datetime.now(UTC) + ahead).isoformat())
    user.cluster.auth.ReportTime(request, metadata=[("x-forwarded-for", host)])
    user.cluster.run_round(CLOCK_CHECK)
    return admin_json(user.cluster, "clock")["confirmed"]


def test_household_is_listed_only_on_small_private_home_server(mother):
    cluster = mother.cluster
    admin(cluster, "user", "add", "lea@no-mail.invalid", "Léa", "--quota", "0MB", "--yes")
    admin(cluster, "user", "add", "lodger@no-mail.invalid", "Lodger", "--quota", "0MB", "--yes")
    admin(cluster, "user", "disable", "lodger", "--reason", "Moved out", "--yes")
    assert list_household(mother) == ["Léa"]

    for option, public, private in [("--join", "open", "closed"), ("--sells", "yes", "no")]:
        admin(cluster, "site", "set", option, public, "--yes")
        assert list_household(mother) == []
        admin(cluster, "site", "set", option, private, "--yes")

    for number in range(MAX_MEMBERS - 1):
        assert list_household(mother)
        admin(cluster, "user", "add", f"pupil{number}@no-mail.invalid", "Pupil", "--quota", "0MB", "--yes")
    assert list_household(mother) == []


def test_household_is_only_listed_behind_tunnel_if_home_address_remains(mother):
    cluster = mother.cluster
    admin(cluster, "user", "add", "lea@no-mail.invalid", "Léa", "--quota", "0MB", "--yes")
    cluster.kill_gateway()
    cluster.start_gateway(web_public_url="https://drive.example.org")
    assert list_household(mother) == []
    cluster.kill_gateway()
    cluster.start_gateway(web_public_url="https://drive.example.org", web_other_urls='["http://drive.home.arpa"]')
    assert list_household(mother) == ["Léa"]


def test_phone_confirms_clock_after_weeks_of_downtime_without_time_server(mother):
    cluster = mother.cluster
    cluster.kill_gateway()
    cluster.set_wrong_clock(DOWNTIME)
    cluster.start_gateway()
    mother = cluster.login(mother.email)
    assert not can_confirm_time(mother, timedelta(), PHONE_IP)
    assert not can_confirm_time(mother, DOWNTIME, "127.0.0.1")

    admin(cluster, "site", "set", "--sells", "yes", "--yes")
    assert not can_confirm_time(mother, DOWNTIME, PHONE_IP)
    admin(cluster, "site", "set", "--sells", "no", "--yes")
    assert can_confirm_time(mother, DOWNTIME, PHONE_IP)
