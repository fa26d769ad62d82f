"""Lock the uploads that are about to be committed, and check that their uploaders are still authorised."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from peewee import Select, fn

from cloudgrpc.errors import UploadEnded
from cloudgrpc.gateway.meta import prepared
from cloudgrpc.gateway.meta.accounts import quota
from cloudgrpc.gateway.meta.accounts.accounts import check_enabled
from cloudgrpc.gateway.meta.accounts.models import Account, MissingFile
from cloudgrpc.gateway.meta.db import locked
from cloudgrpc.gateway.meta.encryption import sealing
from cloudgrpc.gateway.meta.files import damage
from cloudgrpc.gateway.meta.transfers.models import Upload

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from cloudgrpc.core.accounts.access_keys import KeyScope
    from cloudgrpc.gateway.meta.files.tree import Principal
    from cloudgrpc.gateway.meta.transfers.uploads import StoredUpload


@dataclass(slots=True)
class OpenUpload:
    """An open upload and its uploader."""

    upload_id: str
    owner_id: str
    parent_id: str
    name: str
    mime_type: str
    size_bytes: int
    expected_version: int | None
    credit_bytes: int
    # The file whose previous versions `credit_bytes` counts on pruning, or None if the credit no longer applies.
    credited_id: str | None
    link_id: str
    key_id: str
    shell_id: str
    modified_ns: int | None
    creation_s: int | None
    mode: int | None
    link_target: str
    only_if_changed: bool
    created_at: int
    wrapped_key: str
    owners_key: str
    # The fields from here on describe the uploader.
    account_id: str
    email: str
    root_id: str
    disabled_at: int | None
    disabled_reason: str
    # Whether a file with this name was previously rejected from one of the uploader's devices.
    was_missing: bool
    # See `damage.may_have_unreachable`.
    may_have_unreachable: bool
    key: KeyScope | None = None
    # Not used when committing.
    stored_request_id: str = ""

    @property
    def principal(self) -> Principal:
        """The uploader. This row has their account's fields, so it can be used directly in access checks."""
        return self

    @property
    def is_by_owner(self) -> bool:
        # A link visitor uploads under the owner's account ID.
        return self.account_id == self.owner_id and not self.link_id

    @property
    def claim(self) -> quota.QuotaClaim:
        """The quota that this upload reserved.

        Its credit is the space it expects to free by pruning previous versions of the file `credited_id`.
        """
        return quota.QuotaClaim(
            self.owner_id,
            self.name,
            self.size_bytes,
            self.credit_bytes,
            self.is_by_owner,
            has_credit_ended=not self.credited_id,
            key=self.key,
        )


def authorise_uploader(
    upload: OpenUpload | None, stored_upload: StoredUpload, find_key_holder: Callable[[str], Principal]
) -> OpenUpload:
    """Check that the upload is open and its uploader is still authorised, and apply its access key's scope.

    `upload` is None if it's no longer open or its lease has expired.
    """
    if upload is None:
        raise UploadEnded
    if not stored_upload.allows_disabled_account:
        check_enabled(upload.disabled_at, upload.disabled_reason)
    if upload.key_id:
        holder = find_key_holder(upload.key_id)
        # A key that is restricted to one folder has that folder as its root.
        upload.root_id = holder.root_id
        upload.key = holder.key
    return upload


@prepared.rows(OpenUpload)
def lock_open_uploads(ids: Sequence[str], moment: int) -> Select:
    """Lock and select the given uploads that are open and have an unexpired lease, with their uploaders."""
    return locked(
        Upload.select(
            Upload.upload_id,
            Upload.account.alias("owner_id"),
            Upload.parent_id,
            Upload.name,
            Upload.mime_type,
            Upload.size_bytes,
            Upload.expected_version,
            Upload.credit_bytes,
            # Until the commit, this is the file whose previous versions should be pruned to free `credit_bytes`.
            Upload.entry_id.alias("credited_id"),
            Upload.link_id,
            Upload.key_id,
            Upload.shell_id,
            Upload.modified_ns,
            Upload.creation_s,
            Upload.mode,
            Upload.link_target,
            Upload.only_if_changed,
            Upload.created_at,
            Upload.wrapped_key,
            sealing.owner_key_subquery(Upload.account).alias("owners_key"),
            Account.account_id,
            Account.email,
            Account.root_id,
            Account.disabled_at,
            Account.disabled_reason,
            # Whether a file with this name was previously rejected from one of the uploader's devices.
            fn.EXISTS(
                MissingFile.select(MissingFile.name).where(
                    MissingFile.account == Upload.actor_id, MissingFile.name == Upload.name
                )
            ).alias("was_missing"),
            damage.may_have_unreachable().alias("may_have_unreachable"),
        )
        .join(Account, on=(Account.account_id == Upload.actor_id))
        .where(Upload.upload_id.in_(ids), Upload.state == "open", Upload.lease_until_at > moment),
        # Lock only the upload. The uploader's account row is also a drive, so locking it would break the lock order.
        only=Upload,
    )
