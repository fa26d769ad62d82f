"""Store the site settings that admins use to override the gateways' configuration."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.core import event_kinds as kinds
from cloudgrpc.core.accounts.sign_up_rules import RULE_FIELDS
from cloudgrpc.core.accounts.site import FIELDS, INVITATION, OPEN, STORED_FIELDS, hash_logo
from cloudgrpc.gateway.meta import open_defaults, prepared
from cloudgrpc.gateway.meta.accounts import overcommit
from cloudgrpc.gateway.meta.accounts.models import SignUpChange, SiteSetting
from cloudgrpc.gateway.meta.db import now
from cloudgrpc.gateway.meta.events import events

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from peewee import ModelSelect

    from cloudgrpc.core.accounts.site import SiteSettings

# The logo is stored in a separate row so that it isn't loaded with the other settings.
LOGO_ROW_NAME = "picture"


def get_overrides() -> dict[str, Any]:
    return {name: msgspec.json.decode(value) for name, value in _read_overrides()}


def get_current(configured: SiteSettings) -> SiteSettings:
    return _with_default_rule(configured).with_overrides(get_overrides())


def get_current_and_overridden(configured: SiteSettings) -> tuple[SiteSettings, list[str]]:
    """Return the current settings, and the names of those that an admin has overridden."""
    overrides = get_overrides()
    return _with_default_rule(configured).with_overrides(overrides), sorted(overrides.keys() & FIELDS)


def _with_default_rule(configured: SiteSettings) -> SiteSettings:
    if configured.join:
        return configured
    return msgspec.structs.replace(configured, join=OPEN if open_defaults.are_kept() else INVITATION)


def get_logo() -> bytes:
    """Return the logo, or b"" if there is none."""
    row = SiteSetting.get_or_none(SiteSetting.name == LOGO_ROW_NAME)
    return msgspec.json.decode(row.value, type=bytes) if row else b""


def change(configured: SiteSettings, values: Mapping[str, Any], reset: Sequence[str], operator: str) -> None:
    """Override the settings in `values`, and remove the overrides named in `reset`.

    The value passed for "logo" is the image, but the "logo" setting itself only stores the image's digest. Before
    anything is stored, the result is validated together with `configured`, the settings from the configuration.

    Raises: InvalidField.
    """
    # Sign-up takes this lock too, so no one can join under the old rules after this change.
    overcommit.lock_quotas()
    configured = _with_default_rule(configured)
    before = get_overrides()
    picture = values.get("logo", b"")
    after = {name: value for name, value in before.items() if name not in reset} | dict(values)
    if "logo" in values:
        after["logo"] = hash_logo(picture)
    # New prices are in the currency that the site uses after this change.
    if "tiers" in values:
        after["tiers_currency"] = after.get("currency", configured.currency)
    elif "tiers" in reset:
        after.pop("tiers_currency", None)
    settings = configured.with_values(after)
    settings.check()
    changed = [name for name in STORED_FIELDS if before.get(name) != after.get(name)]
    for name in changed:
        store(name, after.get(name))
    if "logo" in changed:
        store(LOGO_ROW_NAME, picture or None)
    if any(name in RULE_FIELDS for name in changed):
        configured_rule = msgspec.json.encode({name: getattr(configured, name) for name in RULE_FIELDS}).decode()
        last_change = SignUpChange.get_or_none()
        # A replay compares these timestamps, so they must increase even if the clock went back.
        store_sign_up_change(max(now(), last_change.changed_at + 1 if last_change else 0), configured_rule)
    if changed:
        stored = {name: msgspec.to_builtins(getattr(settings, name)) for name in changed if name in FIELDS}
        events.record(kinds.SiteChanged(settings=stored), operator=operator)


def store_sign_up_change(changed_at: int, configured_rule: str) -> None:
    SignUpChange.delete().execute()
    SignUpChange.create(changed_at=changed_at, configured_rule=configured_rule)


def store(name: str, value: object) -> None:
    """Store an override that has been validated, or remove it if `value` is None."""
    SiteSetting.delete().where(SiteSetting.name == name).execute()
    if value is not None:
        SiteSetting.create(name=name, value=msgspec.json.encode(value).decode())


@prepared.rows(tuple[str, str])
def _read_overrides() -> ModelSelect[SiteSetting]:
    return SiteSetting.select(SiteSetting.name, SiteSetting.value).where(SiteSetting.name.in_(STORED_FIELDS))
