"""Test that users of a family server can see each other and confirm its clock from their devices.

Customers of a server that sells storage can do neither.
"""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from cloudgrpc.actions.accounts.household import MAX_MEMBERS
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin, admin_json
from support.processes.rounds import CLOCK_CHECK
from support.program import free_port
from support.settings import CALM

# The phone's IP address, as reported by the proxy. It's reserved for documentation, so it can't belong to this machine.
PHONE = "198.51.100.7"
TIME_OFF = timedelta(weeks=5)


@pytest.fixture
def mother(make_cluster):
    web = {"web_port": free_port(), "web_public_url": "http://drive.home.arpa", "gateway_behind_proxy": "true"}
    drive = make_cluster(nodes=1, movable=True, site_sells="false", **web, **CALM)
    user = drive.enroll("mother@example.org")
    admin(drive, "site", "set", "--join", "invitation", "--yes")
    return user


def names_seen_by(user):
    listed = user.cluster.auth.ListHousehold(pb.ListHouseholdRequest(session_token=user.token))
    return [member.full_name for member in listed.members]


def confirms_time(user, ahead, host):
    request = pb.ReportTimeRequest(session_token=user.token, time=(datetime.now(UTC) + ahead).isoformat())
    user.cluster.auth.ReportTime(request, metadata=[("x-forwarded-for", host)])
    user.cluster.run_round(CLOCK_CHECK)
    return admin_json(user.cluster, "clock")["confirmed"]


def test_only_a_small_private_drive_at_home_lists_its_people(mother):
    drive = mother.cluster
    admin(drive, "user", "add", "lea@no-mail.invalid", "Léa", "--quota", "0MB", "--yes")
    admin(drive, "user", "add", "lodger@no-mail.invalid", "Lodger", "--quota", "0MB", "--yes")
    admin(drive, "user", "disable", "lodger", "--reason", "Moved out", "--yes")
    assert names_seen_by(mother) == ["Léa"]

    for option, public, private in [("--join", "open", "closed"), ("--sells", "yes", "no")]:
        admin(drive, "site", "set", option, public, "--yes")
        assert names_seen_by(mother) == []
        admin(drive, "site", "set", option, private, "--yes")

    for number in range(MAX_MEMBERS - 1):
        assert names_seen_by(mother)
        admin(drive, "user", "add", f"pupil{number}@no-mail.invalid", "Pupil", "--quota", "0MB", "--yes")
    assert names_seen_by(mother) == []


def test_a_drive_with_a_public_address_lists_nobody(mother):
    drive = mother.cluster
    admin(drive, "user", "add", "lea@no-mail.invalid", "Léa", "--quota", "0MB", "--yes")
    drive.kill_gateway()
    drive.start_gateway(web_public_url="https://drive.example.org")
    assert names_seen_by(mother) == []


def test_a_phone_confirms_the_time_after_weeks_off_without_a_time_server(mother):
    drive = mother.cluster
    drive.kill_gateway()
    drive.set_wrong_clock(TIME_OFF)
    drive.start_gateway()
    mother = drive.login(mother.email)
    assert not confirms_time(mother, timedelta(), PHONE)
    assert not confirms_time(mother, TIME_OFF, "127.0.0.1")

    admin(drive, "site", "set", "--sells", "yes", "--yes")
    assert not confirms_time(mother, TIME_OFF, PHONE)
    admin(drive, "site", "set", "--sells", "no", "--yes")
    assert confirms_time(mother, TIME_OFF, PHONE)
