"""Tests for distinguishing template placeholders from secrets that someone chose or generated."""

from __future__ import annotations

import base64

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cloudgrpc.core.monitoring.placeholders import is_placeholder

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    "secret",
    [
        "your_secure_admin_key_here",
        "YOUR-SECRET-KEY-GOES-HERE",
        "YourSecureAdminKeyHere",
        "your_secure_admin_key_here_123",
        "change-me-in-production",
        "changemechangeme",
        "replace_with_a_long_random_string",
        "votre_clé_secrète_ici",
        "<a key that you choose>",
        "${CLOUDGRPC_ADMIN_KEY}",
        "xxxxxxxx-xxxx-xxxx",
    ],
)
def test_template_values_are_placeholders(secret: str) -> None:
    assert is_placeholder(secret)


@pytest.mark.parametrize(
    "secret",
    [
        "",
        "your goat here eats seven yams",
        "change_me_9f3ac81d77b04e52",
        "your_key_83920174652983710456",
        "8392017465298371",
    ],
)
def test_secret_with_custom_part_is_not_a_placeholder(secret: str) -> None:
    assert not is_placeholder(secret)


@given(st.randoms(use_true_random=True))
def test_generated_secret_is_not_a_placeholder(chance) -> None:
    assert not is_placeholder(base64.urlsafe_b64encode(chance.randbytes(32)).decode())
