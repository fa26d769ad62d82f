"""Test the rules that decide what an identity from an OpenID Connect provider may do."""

from __future__ import annotations

import pytest

from cloudgrpc.core.accounts.oidc import (
    AddressPolicy,
    OidcFlow,
    build_identity,
    decide_next_step,
    is_fresh_authentication,
)
from cloudgrpc.errors import OidcEmailUnverified, OidcNotReauthenticated

pytestmark = pytest.mark.quick

DEFAULT = AddressPolicy()
GOOGLE = AddressPolicy(is_google=True)
TRUSTED = AddressPolicy(trusts_emails=True)
NO_EMAIL = AddressPolicy(gives_codes=False)


def identity(email="a@example.org", verified=True, **claims):
    return build_identity("issuer", "subject", {"email": email, "email_verified": verified, **claims})


@pytest.mark.parametrize(
    ("policy", "user", "needs_code"),
    [
        (DEFAULT, identity(), True),
        (DEFAULT, identity(verified=False), True),
        (DEFAULT, identity("a@gmail.com", hd="gmail.com"), True),
        (GOOGLE, identity("a@gmail.com"), False),
        (GOOGLE, identity(hd="example.org"), False),
        (GOOGLE, identity(), True),
        (GOOGLE, identity("a@notgmail.com"), True),
        (GOOGLE, identity(verified=False, hd="example.org"), True),
        (TRUSTED, identity(verified=None), False),
        (NO_EMAIL, identity(), False),
        (AddressPolicy(trusts_emails=True, gives_codes=False), identity(verified=False), False),
    ],
)
def test_address_needs_our_code_unless_an_exception_applies(policy, user, needs_code):
    def decide(*, is_fresh):
        return [decide_next_step(user, policy, is_fresh=is_fresh, has_account=exists) for exists in (False, True)]

    assert decide(is_fresh=True) == (["confirm", "confirm"] if needs_code else ["enroll", "link"])
    assert decide(is_fresh=False) == ["reauthenticate" if needs_code else "enroll", "reauthenticate"]


@pytest.mark.parametrize(
    ("policy", "user"), [(NO_EMAIL, identity(verified=False)), (DEFAULT, identity(None)), (TRUSTED, identity(None))]
)
def test_identity_without_confirmable_address_only_works_when_linked(policy, user):
    with pytest.raises(OidcEmailUnverified):
        decide_next_step(user, policy, is_fresh=True)
    assert decide_next_step(user, policy, is_fresh=True, is_linking=True) == "link"
    assert decide_next_step(user, policy, is_fresh=False, is_linking=True) == "reauthenticate"
    assert decide_next_step(user, policy, is_fresh=False, is_linked=True) == "login"


def test_authentication_is_fresh_if_it_happened_during_the_flow():
    ordinary, asked = OidcFlow("", "", 0), OidcFlow("", "", 0, reauthenticates=True)
    now = 600_000_000
    assert [is_fresh_authentication(ordinary, age_s, now) for age_s in (None, 590, 700)] == [False, True, False]
    assert [is_fresh_authentication(asked, age_s, now) for age_s in (None, 590)] == [True, True]
    with pytest.raises(OidcNotReauthenticated):
        is_fresh_authentication(asked, 700, now)


def test_identity_label_has_every_name_that_is_safe_to_show():
    assert identity(name="Dora Eto", preferred_username="dora").label == "Dora Eto (dora, a@example.org)"
    assert identity(name="Bob\nDora", preferred_username="a@example.org").label == "a@example.org"
    assert identity(None, name=7).label == "subject"
