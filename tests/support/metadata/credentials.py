"""Store credentials directly in the metadata, for testing the operations that delete them."""

from cloudgrpc.gateway.meta.accounts.models import AccessKey, Passkey


def add_credentials(database, person):
    """Give a user an access key and a passkey. Both use the account ID as their own ID."""
    account_id = person.account_id
    common = {"account": account_id, "created_at": 1}
    key = {"name": "app", "folder_id": "", "is_read_only": False, "is_by_operator": False}
    database.run(AccessKey.create, key_id=account_id, digest=account_id, **key, **common)
    passkey = {"credential": "", "host": "", "client": "", "made_in": ""}
    database.run(Passkey.create, passkey_id=account_id, credential_id=account_id, **passkey, **common)
