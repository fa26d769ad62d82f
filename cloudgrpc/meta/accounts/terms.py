"""Record which account accepted which version of the terms, and when.

The terms change with the settings, but a customer may ask for the exact words that they accepted. So the first
acceptance of a version also stores its texts, among the site's settings.
"""

import json
from typing import Any

from cloudgrpc.core.accounts.terms import Terms
from cloudgrpc.core.units import rfc3339
from cloudgrpc.meta.accounts.models import Acceptance, SiteSetting
from cloudgrpc.meta.db import now


def accept(account_id: str, terms: Terms) -> None:
    """Record that the account accepts these terms. A repeated call keeps the time of the first one."""
    texts = json.dumps(terms._asdict())
    SiteSetting.insert(name=_setting_name(terms.version), value=texts).on_conflict_ignore().execute()
    Acceptance.insert(account=account_id, version=terms.version, accepted_at=now()).on_conflict_ignore().execute()


def is_accepted(account_id: str, versions: set[str]) -> bool:
    """Return whether the account has accepted any of these versions."""
    return Acceptance.select().where(Acceptance.account == account_id, Acceptance.version.in_(versions)).exists()


def accepted_by(account_id: str) -> list[dict[str, Any]]:
    """Return each version that the account accepted, with its texts and the time of acceptance, the oldest first."""
    acceptances = Acceptance.select().where(Acceptance.account == account_id).order_by(Acceptance.accepted_at)
    accepted = []
    for acceptance in acceptances:
        texts = json.loads(SiteSetting.get_by_id(_setting_name(acceptance.version)).value)
        accepted.append(texts | {"accepted_at": rfc3339(acceptance.accepted_at)})
    return accepted


def _setting_name(version: str) -> str:
    return f"terms {version}"
