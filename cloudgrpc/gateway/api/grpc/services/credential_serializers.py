"""Convert passkeys and links to identity providers to messages, for their owners and for admins."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.gateway.meta.accounts.oidc_links import ListedOidcLink
    from cloudgrpc.gateway.meta.accounts.passkeys import ListedPasskey


def serialize_passkey(passkey: ListedPasskey) -> pb.PasskeyInfo:
    return pb.PasskeyInfo(
        passkey_id=passkey.passkey_id,
        host=passkey.host,
        client=passkey.client,
        created_at=format_rfc3339(passkey.created_at),
        last_used_at=format_rfc3339(passkey.last_used_at),
    )


def serialize_oidc_link(link: ListedOidcLink, *, is_usable: bool = False) -> pb.OidcLinkInfo:
    return pb.OidcLinkInfo(
        issuer=link.issuer,
        subject=link.subject,
        email=link.email,
        created_at=format_rfc3339(link.created_at),
        last_used_at=format_rfc3339(link.last_used_at),
        is_usable=is_usable,
    )
