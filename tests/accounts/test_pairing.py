"""Test that, without email, a session lasts a year and a signed-in device can add another with a pairing code."""

from __future__ import annotations

import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.admin_cli import admin_key
from support.clients.grpc_user import CALL_S, refused
from support.settings import CALM

LEA = "lea@no-mail.invalid"
MOTHER = "mother@example.org"
DAY_S = 86_400


def prove(drive, code, email=LEA):
    return drive.auth.VerifyOTP(pb.VerifyOTPRequest(email=email, otp=code), timeout=CALL_S).verification_token


def log_in(drive, proof, email=LEA):
    request = pb.LoginRequest(email=email, verification_token=proof, stay_signed_in=True)
    return drive.auth.Login(request, timeout=CALL_S).session_token


def first_device(drive, email=LEA):
    link = drive.admin.MakeSignInLink(pb.MakeSignInLinkRequest(admin_key=admin_key(drive), email=email), timeout=CALL_S)
    return log_in(drive, prove(drive, link.code, email), email)


def pairing_code(drive, session):
    return drive.auth.MakePairingCode(pb.MakePairingCodeRequest(session_token=session), timeout=CALL_S).code


def owner_of(drive, session):
    return drive.auth.WhoAmI(pb.WhoAmIRequest(session_token=session), timeout=CALL_S).email


def code_is_refused():
    return refused("FAILED_PRECONDITION", "pairing_code_ended")


def proof_is_refused():
    return refused("UNAUTHENTICATED", "proof_missing")


def test_a_code_signs_in_once_and_only_to_its_own_account(calm_on_either):
    drive = calm_on_either
    first_device(drive, MOTHER)
    code = pairing_code(drive, first_device(drive))
    with code_is_refused():
        prove(drive, code, MOTHER)
    proof = prove(drive, code.upper())
    with proof_is_refused():
        log_in(drive, proof, MOTHER)
    assert owner_of(drive, log_in(drive, proof)) == LEA
    with code_is_refused():
        prove(drive, code)
    for spent in (proof, ""):
        with proof_is_refused():
            log_in(drive, spent)


def test_a_code_does_not_close_the_account(calm):
    phone = first_device(calm)
    proof = prove(calm, pairing_code(calm, phone))
    with proof_is_refused():
        calm.auth.CloseAccount(pb.CloseAccountRequest(session_token=phone, verification_token=proof), timeout=CALL_S)


def test_signing_out_the_other_devices_ends_all_codes_even_verified_ones(calm):
    phone = first_device(calm)
    own_code = pairing_code(calm, phone)
    proof_of_lost_tablet = prove(calm, pairing_code(calm, first_device(calm)))
    calm.auth.EndSession(pb.EndSessionRequest(session_token=phone, others=True), timeout=CALL_S)
    with code_is_refused():
        prove(calm, own_code)
    with proof_is_refused():
        log_in(calm, proof_of_lost_tablet)


@pytest.mark.parametrize("gives_codes", [False, True])
def test_a_sign_in_outlasts_a_year_only_for_people_who_get_no_codes(make_cluster, gives_codes):
    drive = make_cluster(nodes=1, drive_new_account_mb=1, movable=True, mail_print_codes=gives_codes, **CALM)
    lea = first_device(drive)
    mother = first_device(drive, MOTHER)
    code = pairing_code(drive, lea)
    drive.pass_time(601)
    with code_is_refused():
        prove(drive, code)

    drive.pass_time(366 * DAY_S)
    assert owner_of(drive, lea) == LEA
    if gives_codes:
        with refused("UNAUTHENTICATED", "session_ended"):
            owner_of(drive, mother)
    else:
        assert owner_of(drive, mother) == MOTHER


def test_wrong_pairing_codes_are_rate_limited(make_cluster):
    drive = make_cluster(nodes=1, drive_new_account_mb=1, limits_tries_per_hour=3, movable=True, **CALM)
    phone = first_device(drive)
    for _ in range(3):
        with code_is_refused():
            prove(drive, "aaaa-bbbb-cccc")
    with refused("RESOURCE_EXHAUSTED", "too_many_tries"):
        prove(drive, pairing_code(drive, phone))

    drive.pass_time(3600)
    for _ in range(4):
        assert prove(drive, pairing_code(drive, phone))


def test_pairing_notifies_user(calm):
    email = "noah@no-mail.invalid"
    phone = first_device(calm, email)
    prove(calm, pairing_code(calm, phone), email)
    listed = calm.history.ListNotices(pb.ListNoticesRequest(session_token=phone), timeout=CALL_S)
    assert [notice.kind for notice in listed.notices] == ["device_paired"]
