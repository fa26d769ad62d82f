"""Combine two versions of the rule for who can sign up into one that is at least as strict as both."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.core.accounts.site import CLOSED, DOMAIN, INVITATION, OPEN

if TYPE_CHECKING:
    from collections.abc import Mapping

# Each rule admits everyone that the next one does.
LOOSEST_FIRST = (OPEN, DOMAIN, INVITATION, CLOSED)


class SignUpRule(msgspec.Struct, frozen=True):
    """The site settings that decide who can sign up."""

    join: str = OPEN
    domains: tuple[str, ...] = ()
    blocked_domains: tuple[str, ...] = ()


RULE_FIELDS = SignUpRule.__struct_fields__


def read_rule(settings: Mapping[str, Any]) -> SignUpRule:
    """Pick the rule out of site settings, given by name."""
    return SignUpRule(
        settings.get("join", OPEN), tuple(settings.get("domains", ())), tuple(settings.get("blocked_domains", ()))
    )


def choose_stricter_rule(restored: SignUpRule, later: SignUpRule) -> SignUpRule:
    """Return a rule that only admits the people whom both rules admit."""
    join = max(restored.join, later.join, key=LOOSEST_FIRST.index)
    domains = restored.domains
    if restored.join == later.join == DOMAIN:
        later_domains = {domain.lower() for domain in later.domains}
        domains = tuple(domain for domain in restored.domains if domain.lower() in later_domains)
    elif join == later.join == DOMAIN:
        domains = later.domains
    if join == DOMAIN and not domains:
        join = INVITATION
    blocked_domains = tuple(dict.fromkeys((*restored.blocked_domains, *later.blocked_domains)))
    return SignUpRule(join, domains, blocked_domains)
