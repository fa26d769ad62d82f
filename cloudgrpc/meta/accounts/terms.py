"""Record who accepted which terms. The text of each accepted version is kept among the site's settings."""

import json
from typing import Any

from cloudgrpc.core.accounts.terms import Terms
from cloudgrpc.core.units import rfc3339
from cloudgrpc.meta.accounts.models import Acceptance, SiteSetting
from cloudgrpc.meta.db import now


def accept(account_id: str, terms: Terms) -> None:
    SiteSetting.insert(name=f"terms {terms.version}", value=json.dumps(terms._asdict())).on_conflict_ignore().execute()
    Acceptance.insert(account=account_id, version=terms.version, accepted_at=now()).on_conflict_ignore().execute()


def is_accepted(account_id: str, version: str) -> bool:
    return Acceptance.select().where(Acceptance.account == account_id, Acceptance.version == version).exists()


def accepted_by(account_id: str) -> list[dict[str, Any]]:
    """Return each version with its texts and the time of its acceptance, the oldest first."""
    return [
        json.loads(SiteSetting.get_by_id(f"terms {one.version}").value) | {"accepted_at": rfc3339(one.accepted_at)}
        for one in Acceptance.select().where(Acceptance.account == account_id).order_by(Acceptance.accepted_at)
    ]
