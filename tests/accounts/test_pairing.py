"""Test that, without email, a session lasts a year and a signed-in device can add another with a pairing code."""

from __future__ import annotations

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, rejected
from support.clusters.settings import IDLE

LEA = "lea@no-mail.invalid"
MOTHER = "mother@example.org"
DAY_S = 86_400


def verify_code(cluster, code, email=LEA):
    return cluster.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=code), timeout=CALL_S).verification_token


def log_in(cluster, proof, email=LEA):
    request = pb.LoginRequest(email=email, verification_token=proof, stay_signed_in=True)
    return cluster.auth.Login(request, timeout=CALL_S).session_token


def log_in_by_link(cluster, email=LEA):
    link = cluster.admin.MakeSignInLink(
        pb.MakeSignInLinkRequest(admin_key=admin_key(cluster), email=email), timeout=CALL_S
    )
    return log_in(cluster, verify_code(cluster, link.code, email), email)


def make_pairing_code(cluster, session):
    return cluster.auth.MakePairingCode(pb.MakePairingCodeRequest(session_token=session), timeout=CALL_S).code


def session_email(cluster, session):
    return cluster.auth.WhoAmI(pb.WhoAmIRequest(session_token=session), timeout=CALL_S).email


def expect_code_rejected():
    return rejected("FAILED_PRECONDITION", "pairing_code_ended")


def expect_proof_rejected():
    return rejected("UNAUTHENTICATED", "proof_missing")


def test_pairing_code_works_once_and_only_for_its_account(any_db_cluster):
    cluster = any_db_cluster
    log_in_by_link(cluster, MOTHER)
    code = make_pairing_code(cluster, log_in_by_link(cluster))
    with expect_code_rejected():
        verify_code(cluster, code, MOTHER)
    proof = verify_code(cluster, code.upper())
    with expect_proof_rejected():
        log_in(cluster, proof, MOTHER)
    assert session_email(cluster, log_in(cluster, proof)) == LEA
    with expect_code_rejected():
        verify_code(cluster, code)
    for spent in (proof, ""):
        with expect_proof_rejected():
            log_in(cluster, spent)


def test_pairing_code_cannot_close_account(idle_cluster):
    phone = log_in_by_link(idle_cluster)
    proof = verify_code(idle_cluster, make_pairing_code(idle_cluster, phone))
    with expect_proof_rejected():
        idle_cluster.auth.CloseAccount(
            pb.CloseAccountRequest(session_token=phone, verification_token=proof), timeout=CALL_S
        )


def test_signing_out_other_devices_invalidates_even_verified_pairing_codes(idle_cluster):
    phone = log_in_by_link(idle_cluster)
    own_code = make_pairing_code(idle_cluster, phone)
    lost_tablet_proof = verify_code(idle_cluster, make_pairing_code(idle_cluster, log_in_by_link(idle_cluster)))
    idle_cluster.auth.EndSession(pb.EndSessionRequest(session_token=phone, others=True), timeout=CALL_S)
    with expect_code_rejected():
        verify_code(idle_cluster, own_code)
    with expect_proof_rejected():
        log_in(idle_cluster, lost_tablet_proof)


@pytest.mark.parametrize("gives_codes", [False, True])
def test_session_lasts_over_a_year_only_if_user_cannot_receive_codes(make_cluster, gives_codes):
    cluster = make_cluster(nodes=1, drive_new_account_mb=1, movable=True, mail_print_codes=gives_codes, **IDLE)
    lea = log_in_by_link(cluster)
    mother = log_in_by_link(cluster, MOTHER)
    code = make_pairing_code(cluster, lea)
    cluster.pass_time(601)
    with expect_code_rejected():
        verify_code(cluster, code)

    cluster.pass_time(366 * DAY_S)
    assert session_email(cluster, lea) == LEA
    if gives_codes:
        with rejected("UNAUTHENTICATED", "session_ended"):
            session_email(cluster, mother)
    else:
        assert session_email(cluster, mother) == MOTHER


def test_wrong_pairing_codes_are_rate_limited(make_cluster):
    cluster = make_cluster(nodes=1, drive_new_account_mb=1, limits_tries_per_hour=3, movable=True, **IDLE)
    phone = log_in_by_link(cluster)
    for _ in range(3):
        with expect_code_rejected():
            verify_code(cluster, "aaaa-bbbb-cccc")
    with rejected("RESOURCE_EXHAUSTED", "too_many_tries"):
        verify_code(cluster, make_pairing_code(cluster, phone))

    cluster.pass_time(3600)
    for _ in range(4):
        assert verify_code(cluster, make_pairing_code(cluster, phone))


def test_pairing_notifies_user(idle_cluster):
    email = "noah@no-mail.invalid"
    phone = log_in_by_link(idle_cluster, email)
    verify_code(idle_cluster, make_pairing_code(idle_cluster, phone), email)
    listed = idle_cluster.history.ListNotices(pb.ListNoticesRequest(session_token=phone), timeout=CALL_S)
    assert [notice.kind for notice in listed.notices] == ["device_paired"]
