"""Record which version of the terms each account accepted, and when.

The terms change with the settings, but a customer may ask for the exact wording that they accepted. So the first time a
version is accepted, its texts are also stored.
"""

import json
from typing import Any

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.meta.accounts.models import Acceptance, TermsVersion
from cloudgrpc.gateway.meta.db import now
lazy from cloudgrpc.core.accounts.terms import Terms


def accept(account_id: str, terms: Terms) -> None:
    """Record that the account has accepted these terms. Accepting them again keeps the original time."""
    texts = json.dumps(terms._asdict())
    TermsVersion.insert(version=terms.version, texts=texts).on_conflict_ignore().execute()
    Acceptance.insert(account=account_id, version=terms.version, accepted_at=now()).on_conflict_ignore().execute()


def is_accepted(account_id: str, versions: set[str]) -> bool:
    """Return whether the account has accepted any of these versions."""
    return Acceptance.select().where(Acceptance.account == account_id, Acceptance.version.in_(versions)).exists()


def list_accepted(account_id: str) -> list[dict[str, Any]]:
    """Return the versions that the account has accepted, oldest first, with their texts and acceptance times."""
    acceptances = Acceptance.select().where(Acceptance.account == account_id).order_by(Acceptance.accepted_at)
    accepted = []
    for acceptance in acceptances:
        texts = json.loads(TermsVersion.get_by_id(acceptance.version).texts)
        accepted.append(texts | {"accepted_at": format_rfc3339(acceptance.accepted_at)})
    return accepted
