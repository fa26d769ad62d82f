"""Unwrap the account keys and data keys stored in the database, using this process's master keys.

All functions except `bind` must be called in a transaction. A data key never changes, so its `ContentCipher` (called a
seal) stays valid. The data key is only rewrapped when a copy gets a different owner.

Versions that share chunks also share a data key. When assigning them their first key, lock the drives of all their
owners. Copying a file takes the same locks, so a new copy can't be missed.
"""

from __future__ import annotations

import hmac
import secrets
from functools import cached_property
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.encryption.sealing import KEY_BYTES, ContentCipher, Keyring
from cloudgrpc.errors import KeyDamaged, MasterKeyMissing, Missing
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts.models import Account
from cloudgrpc.gateway.meta.encryption import key_agreement, key_reports

if TYPE_CHECKING:
    from collections.abc import Callable

    from peewee import ModelSelect, ModelUpdate

    from cloudgrpc.core.encryption.rotation import MasterKeys
    from cloudgrpc.core.encryption.sealing import AccountKey


class _KeyringCache:
    """Caches the keyring for the current master keys, and rebuilds it when they change."""

    def __init__(
        self, source: Callable[[], MasterKeys], *, seals_new: bool, digest_key: str, is_code_awaited: Callable[[], bool]
    ) -> None:
        self._source = source
        self.is_code_awaited = is_code_awaited
        self._spare_key = hmac.digest(digest_key.encode(), b"cloudgrpc spare master key", "sha256")
        self.spare_cipher = ContentCipher(hmac.digest(digest_key.encode(), b"cloudgrpc spare data key", "sha256"))
        self._made_for_index: tuple[MasterKeys, Keyring] | None = None
        self._made: tuple[MasterKeys, Keyring] | None = None
        self.seals_new = seals_new
        # The IDs of all master keys that this process has ever had.
        self.known: frozenset[str] = frozenset()

    @property
    def keyring(self) -> Keyring:
        keys = self._source()
        cached = self._made
        if cached is None or cached[0] is not keys:
            cached = (keys, Keyring(keys.keys, keys.current))
            self._made = cached
            self.known |= cached[1].ids
        return cached[1]

    @property
    def index_keyring(self) -> Keyring:
        keys = self._source()
        cached = self._made_for_index
        if cached is None or cached[0] is not keys:
            cached = (keys, Keyring({**keys.keys, _SPARE_KEY_ID: self._spare_key}, keys.current or _SPARE_KEY_ID))
            self._made_for_index = cached
        return cached[1]


_SPARE_KEY_ID = "spare"
_EMPTY_KEYRING = Keyring({}, "")
_bound: _KeyringCache | None = None


def bind(
    source: Callable[[], MasterKeys] | None,
    *,
    seals_new: bool = True,
    digest_key: str = "",
    is_code_awaited: Callable[[], bool] = bool,
) -> None:
    """Set the function that returns this process's master keys. Pass None if it has no keys.

    `source` is called on every use, because keys can be rotated while the process is running. With `seals_new=False`,
    new content isn't encrypted, but encrypted content can still be read. For `digest_key`, see `index_keyring`.
    """
    global _bound  # noqa: PLW0603 - a process has one keyring, as it has one metadata database
    _bound = source and _KeyringCache(
        source, seals_new=seals_new, digest_key=digest_key, is_code_awaited=is_code_awaited
    )


def is_code_awaited() -> bool:
    """Return whether this process's keys are waiting for their first recovery code. See `first_code`."""
    return _bound is not None and _bound.is_code_awaited()


def keyring() -> Keyring:
    return _bound.keyring if _bound else _EMPTY_KEYRING


def index_keyring() -> Keyring:
    """Return the keyring that wraps the search index's keys.

    A server that doesn't encrypt files may have no master key. It then uses one that's derived from its digest key.
    """
    return _bound.index_keyring if _bound else _EMPTY_KEYRING


def get_spare_cipher() -> ContentCipher:
    """Return the cipher for private details of unencrypted content. Raises: MasterKeyMissing outside a gateway."""
    if _bound is None:
        raise MasterKeyMissing(key_id=_SPARE_KEY_ID)
    return _bound.spare_cipher


def record_rotation(current: str) -> None:
    """Record that all accounts use this master key. See `key_agreement.record_rotated_master_key`."""
    key_agreement.record_rotated_master_key(_bound.known if _bound else frozenset(), current)


def is_encryption_enabled() -> bool:
    """Return whether new content is encrypted."""
    return _bound is not None and _bound.seals_new


def check_master_keys() -> None:
    """Check that this process has every master key that wraps an account key. Raises: MasterKeyMissing."""
    key_agreement.check_master_keys(keyring().ids)


def claim() -> None:
    """Record this process's master key before encrypting anything.

    Raises: MasterKeyElsewhere, MasterKeyMissing.
    """
    ring = keyring()
    key_agreement.claim_master_key(ring.ids, ring.current, is_starting=True)


def check_can_create_key() -> None:
    """Check that the cluster doesn't already have a master key before creating the first one.

    Raises: MasterKeyElsewhere, MasterKeyMissing.
    """
    check_master_keys()
    key_agreement.check_master_claim(keyring().ids, is_starting=True)


def new_data_key(owner_id: str, account_wrapped: str) -> tuple[str, ContentCipher | None]:
    """Create a data key for new content in this account, and return the wrapped key and its cipher.

    Return "" and None if new content isn't encrypted. `account_wrapped` is the wrapped key from the account's row,
    which the caller must have locked. Raises: MasterKeyMissing, KeyDamaged.
    """
    if not is_encryption_enabled():
        return "", None
    data_key = secrets.token_bytes(KEY_BYTES)
    return account_key(owner_id, account_wrapped).wrap(data_key), ContentCipher(data_key)


def account_key(account_id: str, wrapped: str | None = None) -> AccountKey:
    """Return the account's key, creating it if necessary.

    `wrapped` is the wrapped key from the account's row, or None if the caller hasn't read it.

    Raises: MasterKeyMissing, KeyDamaged, MasterKeyElsewhere if the other gateways use a different master key.
    """
    if wrapped is None:
        wrapped = get_wrapped_key(account_id)
    if not wrapped:
        ring = keyring()
        # Check the claim again, because the recorded master key may have changed.
        key_agreement.claim_master_key(ring.ids, ring.current, is_starting=False)
        new_key = create_wrapped_key(ring)
        was_stored = _set_first_key(account_id, wrapped_key=new_key)
        wrapped = new_key if was_stored else get_wrapped_key(account_id)
    return keyring().account_key(wrapped)


def create_wrapped_key(ring: Keyring) -> str:
    """Create a key for an account, wrapped with a master key that every live gateway accepts."""
    key_id = key_reports.read().choose_wrapping_key(ring.current, ring.ids)
    return ring.make_account_key(secrets.token_bytes(KEY_BYTES), key_id)


def may_rewrap() -> bool:
    """Return whether the gateways agree on this process's current master key."""
    return key_reports.read().may_rewrap_to(keyring().current)


def find_needed_keys() -> frozenset[str]:
    """Return the IDs of the master keys that a recovery would need. Scans all accounts."""
    return (key_agreement.find_required_master_keys() | {keyring().current}) - {""}


def get_wrapped_key(account_id: str) -> str:
    """Return the account's wrapped key, or "" if it has none. Raises: Missing."""
    wrapped = read_wrapped_key(account_id)
    if wrapped is None:
        raise Missing(what=f"Account {account_id}")
    return wrapped


def unwrap_data_key(account_wrapped: str, wrapped: str) -> bytes:
    """Unwrap a data key using the account's key.

    Raises: MasterKeyMissing, KeyDamaged, Missing if the account and its key have been removed.
    """
    if not account_wrapped:
        raise Missing(what="The encryption key for this content")
    return keyring().account_key(account_wrapped).unwrap(wrapped)


def get_seal(account_wrapped: str, wrapped: str) -> ContentCipher | None:
    """Return the cipher for some content, or None if it isn't encrypted. Raises: as `unwrap_data_key`."""
    if wrapped and not account_wrapped:
        raise Missing(what="The encryption key for this content")
    return keyring().seal(account_wrapped, wrapped) if wrapped else None


def encrypt_digest(cipher: ContentCipher | None, digest: str) -> str:
    """Return a digest, or other text that could identify some content, in the form that it's stored in."""
    return cipher.encrypt_digest(digest) if cipher and digest else digest


def decrypt_digest(account_wrapped: str, wrapped: str, digest: str) -> str:
    """Return the decrypted digest of a version or an upload. Raises: as `unwrap_data_key`."""
    cipher = get_seal(account_wrapped, wrapped)
    return cipher.decrypt_digest(digest) if cipher and digest else digest


def decrypt_digest_or_empty(account_wrapped: str, wrapped: str, digest: str) -> str:
    """Return the decrypted digest for use in a listing, or "" if its key is damaged.

    One damaged file must not prevent the others from being listed. The damage is reported when the file is downloaded,
    and by `admin check`. Raises: MasterKeyMissing.
    """
    try:
        return decrypt_digest(account_wrapped, wrapped, digest)
    except KeyDamaged, Missing:
        return ""


def rewrap_data_key(wrapped: str, account_wrapped: str, target_key: AccountKey) -> str:
    """Rewrap a data key with another account key, or return "" if there isn't one. Raises: as `unwrap_data_key`."""
    return target_key.wrap(unwrap_data_key(account_wrapped, wrapped)) if wrapped else ""


class Rewrapper:
    """Rewraps the data keys of copied files with the destination account's key."""

    def __init__(self, source_account_id: str, target_account_id: str) -> None:
        self._source_account_id = source_account_id
        self._target_account_id = target_account_id

    def rewrap(self, wrapped_key: str) -> str:
        if self._source_account_id == self._target_account_id or not wrapped_key:
            return wrapped_key
        return rewrap_data_key(wrapped_key, self._source_key, self._target_key)

    @cached_property
    def _source_key(self) -> str:
        return get_wrapped_key(self._source_account_id)

    @cached_property
    def _target_key(self) -> AccountKey:
        return account_key(self._target_account_id)


def owner_key_subquery(account_id: Any) -> ModelSelect[Account]:
    """Return a subquery for the owner's wrapped key. `account_id` is the column containing the owner's ID."""
    # Use an alias, because the outer query may already have joined another account.
    owner = Account.alias("owner")
    return owner.select(owner.wrapped_key).where(owner.account_id == account_id)


@prepared.row(str)
def read_wrapped_key(account_id: str) -> ModelSelect[Account]:
    return Account.select(Account.wrapped_key).where(Account.account_id == account_id)


@prepared.change
def _set_first_key(account_id: str, wrapped_key: str) -> ModelUpdate:
    query = Account.update(wrapped_key=wrapped_key)
    return query.where((Account.account_id == account_id) & (Account.wrapped_key == ""))
