"""Stop SMS warnings from following a payment to another phone number, which may belong to a friend or a shop."""

from __future__ import annotations

from cloudgrpc.core.accounts.notifications import SmsTurnedOff
from cloudgrpc.gateway.meta.accounts import notifications, sms
from cloudgrpc.gateway.meta.accounts.models import Account


def turn_off_sms_if_changed(account_id: str, former_phone: str) -> None:
    """Turn off SMS and tell the user, unless the paying number is still `former_phone`, from `sms.get_paid_phone`."""
    # The encryption is deterministic, so the numbers can be compared without the key.
    if not former_phone or sms.get_paid_phone(account_id) == former_phone:
        return
    if Account.update(wants_sms=False).where(Account.account_id == account_id, Account.wants_sms).execute():
        notifications.add(Account.get_by_id(account_id).email, SmsTurnedOff())
