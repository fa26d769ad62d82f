"""View and manage the signed-in account, its sessions and its access keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.client.session import Session


def who_am_i(session: Session) -> pb.WhoAmIResponse:
    return session.call(session.gateway.auth.WhoAmI, pb.WhoAmIRequest(session_token=session.token))


def rename(session: Session, full_name: str) -> str:
    """Change the user's name and return it as stored."""
    request = pb.ChangeNameRequest(session_token=session.token, full_name=full_name)
    return session.call(session.gateway.auth.ChangeName, request).full_name


def export(session: Session) -> Iterator[bytes]:
    """Yield all data stored about the user, as fragments of a single JSON document."""
    request = pb.ExportAccountRequest(session_token=session.token)
    return (reply.data for reply in session.gateway.stream(session.gateway.auth.ExportAccount, request))


def list_dependents(session: Session) -> pb.ListFolderOffersResponse:
    """Return what other people would lose if the account were closed."""
    request = pb.ListFolderOffersRequest(session_token=session.token, with_dependent_folders=True)
    return session.call(session.gateway.sharing.ListFolderOffers, request)


def close(session: Session, verification_token: str) -> str:
    """Close the account and return the time when its files will be deleted."""
    request = pb.CloseAccountRequest(session_token=session.token, verification_token=verification_token)
    return session.call(session.gateway.auth.CloseAccount, request).closes_at


def reopen(session: Session) -> None:
    session.call(session.gateway.auth.ReopenAccount, pb.ReopenAccountRequest(session_token=session.token))


def sign_out(session: Session) -> None:
    session.call(session.gateway.auth.Logout, pb.LogoutRequest(session_token=session.token))


def list_sessions(session: Session) -> Sequence[pb.SessionInfo]:
    return session.call(session.gateway.auth.ListSessions, pb.ListSessionsRequest(session_token=session.token)).sessions


def sign_out_sessions(session: Session, session_id: str | None) -> int:
    """Sign out one session, or all other sessions if `session_id` is None. Return the number signed out."""
    request = pb.EndSessionRequest(session_token=session.token, session_id=session_id or "", others=session_id is None)
    return session.call(session.gateway.auth.EndSession, request).ended


def list_keys(session: Session) -> pb.ListAccessKeysResponse:
    response = session.call(session.gateway.auth.ListAccessKeys, pb.ListAccessKeysRequest(session_token=session.token))
    for key in response.keys:
        key.folder = session.to_seen_path(key.folder)
    return response


def add_key(session: Session, options: pb.AccessKeyOptions) -> pb.AddAccessKeyResponse:
    request = pb.AddAccessKeyRequest(session_token=session.token, options=options)
    added = session.call(session.gateway.auth.AddAccessKey, request)
    added.info.folder = session.to_seen_path(added.info.folder)
    return added


def resume_key(session: Session, name_or_id: str) -> pb.AccessKeyInfo:
    request = pb.ResumeAccessKeyRequest(session_token=session.token, key_id=name_or_id)
    key = session.call(session.gateway.auth.ResumeAccessKey, request).info
    key.folder = session.to_seen_path(key.folder)
    return key


def revoke_key(session: Session, name_or_id: str, *, with_links: bool = False, keep_links: bool = False) -> int:
    """Revoke an access key, and return how many of its links were suspended."""
    request = pb.EndAccessKeyRequest(
        session_token=session.token, key_id=name_or_id, with_links=with_links, keep_links=keep_links
    )
    return session.call(session.gateway.auth.EndAccessKey, request).suspended_links
