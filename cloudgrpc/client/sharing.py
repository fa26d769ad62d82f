"""Grant and revoke access to files and folders through shares and public links."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

from cloudgrpc.client import paging
from cloudgrpc.client.session import TREE_TIMEOUT_S
from cloudgrpc.client.shared_with_me import shared_with_me
from cloudgrpc.core.accounts.access_keys import is_access_key
from cloudgrpc.core.accounts.sign_in_links import expand_user_name, is_user_name
from cloudgrpc.core.accounts.teams import get_team_address
from cloudgrpc.errors import InvalidField, ShareUnknown, UsageWrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.client.places import RemotePlace
    from cloudgrpc.client.session import Session

KEY_LINK_LIFETIME = timedelta(days=7)


def require_shareable(place: RemotePlace) -> RemotePlace:
    """Return `place` if it can be shared. Raises: UsageWrong if it can't."""
    if not place.entry_id or place.is_shared_list:
        raise UsageWrong(reason=f"{place.path} can't be shared; share the files and folders inside it instead")
    return place


def share(session: Session, place: RemotePlace, email: str, permission: str, until: str, *, notify: bool) -> str:
    """Share a file or folder with the person at `email` and return the share token.

    `permission`: "read", "write" or, for a team folder, "manage".
    `until`: an RFC 3339 timestamp, or "" for no expiry. `notify`: whether the gateway
    emails the recipient about a new share.
    """
    request = pb.ShareFileRequest(
        session_token=session.token,
        file_id=require_shareable(place).entry_id,
        share_with_email=email,
        permission=permission,
        until=until,
        notify=notify,
    )
    return session.call(session.gateway.files.ShareFile, request).share_token


def share_with_list(
    session: Session, place: RemotePlace, addresses: str, permission: str, until: str, *, notify: bool
) -> pb.ShareWithListResponse:
    """Share with every email address in the given text and return the gateway's report."""
    request = pb.ShareWithListRequest(
        session_token=session.token,
        file_id=require_shareable(place).entry_id,
        addresses=addresses,
        permission=permission,
        until=until,
        notify=notify,
    )
    return session.call(session.gateway.sharing.ShareWithList, request)


def join(session: Session, link: str) -> str:
    """Accept an invitation link, and return the folder's ID. Raises: LinkEnded."""
    request = pb.JoinFolderRequest(session_token=session.token, link=link)
    return session.call(session.gateway.sharing.JoinFolder, request).folder_id


def get_audience(session: Session, place: RemotePlace) -> pb.GetAudienceResponse:
    """Return who can open a file or folder, or something inside it."""
    request = pb.GetAudienceRequest(session_token=session.token, file_ids=[require_shareable(place).entry_id])
    return session.call(session.gateway.sharing.GetAudience, request, TREE_TIMEOUT_S)


def unshare(session: Session, place: RemotePlace, email: str) -> pb.UnshareFileResponse:
    """Remove a person from a file or folder and everything in it, and return the access that remains.

    Raises: ShareUnknown.
    """
    request = pb.UnshareFileRequest(
        session_token=session.token, file_id=require_shareable(place).entry_id, shared_with_email=email
    )
    try:
        return _send_unshare(session, request)
    except ShareUnknown as error:
        raise ShareUnknown.with_message(_explain_missing_share(session, place, email)) from error


def _explain_missing_share(session: Session, place: RemotePlace, email: str) -> str:
    """Say that a person has no share of an item, without suggesting that they can't open it if they can."""
    if place.permission != "own":
        return f"Only the owner of {place.path} can remove people from it."
    audience = get_audience(session, place).audience
    addresses = {email.strip().lower(), expand_user_name(email) if is_user_name(email) else email}
    if folders := [grant.filename for grant in audience.grants if grant.email in addresses]:
        return f"{email} can open {place.path} through the shared folder {folders[0]}. Remove them from it instead."
    if audience.public_links or audience.invitation_links:
        return f"{place.path} isn't shared with {email} directly, but anyone with a link to it can open it."
    return f"{place.path} isn't shared with {email}."


def unshare_everything(session: Session, email: str) -> pb.UnshareFileResponse:
    """Remove all of the user's shares with one person. Raises: ShareUnknown."""
    request = pb.UnshareFileRequest(session_token=session.token, shared_with_email=email, scope="everything")
    return _send_unshare(session, request)


def unshare_by_token(session: Session, token: str) -> pb.UnshareFileResponse:
    request = pb.UnshareFileRequest(session_token=session.token, share_token=token)
    return _send_unshare(session, request)


def _send_unshare(session: Session, request: pb.UnshareFileRequest) -> pb.UnshareFileResponse:
    removal = session.call(session.gateway.sharing.UnshareFile, request, TREE_TIMEOUT_S)
    for kept in removal.kept_above:
        kept.path = session.to_seen_path(kept.path)
    return removal


def describe_remaining_access(removal: pb.UnshareFileResponse) -> list[str]:
    """Return a sentence for each way in that a removed person still has."""
    if not removal.removed:
        return []
    who = removal.removed[0].shared_with_email
    sentences = [
        f"{who} still has access to {share.path or 'an item in the trash, if you restore it'}."
        for share in removal.kept_above
    ]
    sentences += [
        f"{who} can join {link.filename} if they have its invitation link (ID {link.link_id})."
        for link in removal.links.grants
    ]
    if removal.links.public_links > removal.links.suspended_links:
        sentences.append("Your public links to these files still work for anyone who has them.")
    return sentences


def respond_to_shares(session: Session, owner: str, verb: str) -> str:
    """Accept, decline, block or unblock the shares of a person or a team, and return the address that was used.

    Raises: ShareUnknown if none are pending.
    """
    owner_email = _expand_team_name(session, owner)
    request = pb.AnswerSharesRequest(session_token=session.token, owner_email=owner_email, answer=verb)
    try:
        session.call(session.gateway.sharing.AnswerShares, request)
    except InvalidField as error:
        # The gateway reports a name that isn't anyone's username as an invalid email address.
        if is_user_name(owner_email) and error.facts.get("field") == "owner_email":
            raise ShareUnknown.with_message(f"No person or team named {owner} shares anything with you.") from error
        raise
    return owner_email


def _expand_team_name(session: Session, owner: str) -> str:
    """Return a team's address if `owner` is the short name of one that the user knows. It could also be a username."""
    if not is_user_name(owner):
        return owner
    address = get_team_address(owner)
    is_known = (
        owner.strip().lower() in shared_with_me(session)
        or address in list_blocked(session)
        or any(share.owner_email == address for share in list_ended_shares(session))
    )
    return address if is_known else owner


def list_blocked(session: Session) -> list[str]:
    request = pb.ListBlockedRequest(session_token=session.token)
    return list(session.call(session.gateway.sharing.ListBlocked, request).emails)


def list_ended_shares(session: Session) -> list[pb.EndedShare]:
    request = pb.ListEndedSharesRequest(session_token=session.token)
    return list(session.call(session.gateway.sharing.ListEndedShares, request).shares)


def remove_ended_share(session: Session, share: pb.EndedShare) -> None:
    request = pb.RemoveEndedShareRequest(
        session_token=session.token, owner_email=share.owner_email, share_name=share.share_name
    )
    session.call(session.gateway.sharing.RemoveEndedShare, request)


def open_share(session: Session, token: str) -> pb.SharedFileEntry:
    request = pb.OpenShareRequest(session_token=session.token, share_token=token)
    return session.call(session.gateway.sharing.OpenShare, request).shared_file


def create_link(session: Session, place: RemotePlace, options: pb.LinkOptions) -> pb.LinkInfo:
    """Create a public link. An access key's link must expire, so it lasts `KEY_LINK_LIFETIME` by default."""
    if not place.entry_id or place.is_shared_list:
        raise UsageWrong(reason=f"can't create a link to {place.path}; link to the files and folders inside it instead")
    request = pb.CreateLinkRequest(session_token=session.token, file_id=place.entry_id, options=options)
    try:
        created = session.call(session.gateway.sharing.CreateLink, request)
    except InvalidField as error:
        # The site's own default expiry comes first, and only the gateway knows whether it has one.
        if not is_access_key(session.token) or options.HasField("until") or error.facts.get("field") != "until":
            raise
        request.options.until = (session.now() + KEY_LINK_LIFETIME).isoformat()
        created = session.call(session.gateway.sharing.CreateLink, request)
    return _with_seen_path(session, created.link)


def _with_seen_path(session: Session, link: pb.LinkInfo) -> pb.LinkInfo:
    link.path = session.to_seen_path(link.path)
    return link


def find_withheld(session: Session, link: pb.LinkInfo) -> pb.PreviewSharingResponse:
    """Return the files that a link won't serve if it hides locations."""
    request = pb.PreviewSharingRequest(session_token=session.token, album_id=link.album_id, with_withheld=True)
    if not link.album_id:
        request.file_ids.append(link.file_id)
    return session.call(session.gateway.sharing.PreviewSharing, request)


def change_link(session: Session, link_id: str, options: pb.LinkOptions) -> pb.LinkInfo:
    request = pb.ChangeLinkRequest(session_token=session.token, link_id=link_id, options=options)
    return _with_seen_path(session, session.call(session.gateway.sharing.ChangeLink, request).link)


def disable_link(session: Session, link_id: str) -> None:
    session.call(session.gateway.sharing.EndLink, pb.EndLinkRequest(session_token=session.token, link_id=link_id))


def list_links(session: Session) -> Iterator[pb.LinkInfo]:
    request = pb.ListLinksRequest(session_token=session.token)
    for page in paging.iter_pages(session, session.gateway.sharing.ListLinks, request):
        yield from (_with_seen_path(session, link) for link in page.links)
