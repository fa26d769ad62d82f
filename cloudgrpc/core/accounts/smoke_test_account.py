"""Identify the temporary account that `setup` and `upgrade` use to test that the server can store files."""

# RFC 2606 reserves the ".invalid" top-level domain, so no customer has such an address and no email is sent to it.
DOMAIN = "upgrade.invalid"


def is_smoke_test_address(email: str) -> bool:
    return email.endswith(f"@{DOMAIN}")
