"""Define the roles of the admin keys used to manage the cluster, and validate key names."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum

from cloudgrpc.core import field_errors
from cloudgrpc.errors import InvalidField

# The maximum length of an admin console session.
CONSOLE_SESSION_S = 12 * 3600

GATEWAY_KEY_NAME = "the gateway's own key"
NAME_PATTERN = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}")


class AdminRole(StrEnum):
    """The permissions of an admin key. Each role includes the permissions of the roles listed before it."""

    # Can view everything.
    VIEW = "view"
    # Can also make changes.
    OPERATE = "operate"
    # Can also manage admin keys and grant access to files. Only the gateway's own key has this role.
    OWN = "own"


@dataclass(frozen=True)
class AdminIdentity:
    """The holder of a valid admin key. `name` is the name of the key."""

    name: str
    role: AdminRole

    def has_role(self, required: AdminRole) -> bool:
        order = list(AdminRole)
        return order.index(self.role) >= order.index(required)


def check_name(name: str) -> str:
    """Return `name` if it is a valid name for an admin key. Raises: InvalidField."""
    if not NAME_PATTERN.fullmatch(name):
        raise InvalidField(field="name", reason=field_errors.BadKeyName())
    return name


def parse_role(name: str) -> AdminRole:
    """Parse the role for a new admin key, which must be "view" or "operate". Raises: InvalidField."""
    allowed = [AdminRole.VIEW, AdminRole.OPERATE]
    if name not in allowed:
        raise InvalidField(field="role", reason=f"must be {' or '.join(allowed)}")
    return AdminRole(name)
