"""Define the roles of the admin keys used to manage the cluster, and validate key names."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum

from cloudgrpc.core import faults
from cloudgrpc.errors import InvalidField

# The maximum length of an admin console session.
CONSOLE_SESSION_S = 12 * 3600

OWN_KEY = "the gateway's own key"
NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}")


class Role(StrEnum):
    """The permissions of an admin key. Each role includes the permissions of the roles listed before it."""

    # Can view everything.
    VIEW = "view"
    # Can also make changes.
    OPERATE = "operate"
    # Can also manage admin keys and grant access to files. Only the gateway's own key has this role.
    OWN = "own"


@dataclass(frozen=True)
class Operator:
    """The holder of a valid admin key. `name` is the name of the key."""

    name: str
    role: Role

    def may(self, needs: Role) -> bool:
        order = list(Role)
        return order.index(self.role) >= order.index(needs)


def check_name(name: str) -> str:
    """Return `name` if it is a valid name for an admin key. Raises: InvalidField."""
    if not NAME.fullmatch(name):
        raise InvalidField(field="name", reason=faults.BadKeyName())
    return name


def role_of(name: str) -> Role:
    """Parse the role for a new admin key, which must be "view" or "operate". Raises: InvalidField."""
    given = [Role.VIEW, Role.OPERATE]
    if name not in given:
        raise InvalidField(field="role", reason=f"must be {' or '.join(given)}")
    return Role(name)
