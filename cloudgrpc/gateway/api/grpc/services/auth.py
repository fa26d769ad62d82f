"""Serve AuthService: sign-in by email code, passkey or identity provider, sessions, and the user's own account."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cloudgrpc.base import languages
from cloudgrpc.common.network.rpc import PIECE_BYTES
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.units import format_day, format_rfc3339, parse_timestamp_us
from cloudgrpc.gateway.api.grpc.services.access_keys import AccessKeyRpcs
from cloudgrpc.gateway.api.grpc.services.credential_serializers import serialize_passkey
from cloudgrpc.gateway.api.grpc.services.oidc import OidcRpcs
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    import grpc

    from cloudgrpc.gateway.actions.accounts.access_keys import AccessKeys
    from cloudgrpc.gateway.actions.accounts.accounts import Accounts
    from cloudgrpc.gateway.actions.accounts.device_sign_in import DeviceSignIn
    from cloudgrpc.gateway.actions.accounts.household import Household
    from cloudgrpc.gateway.actions.accounts.oidc import OidcSignIn
    from cloudgrpc.gateway.actions.accounts.passkeys import Passkeys
    from cloudgrpc.gateway.actions.accounts.self_service import AccountSelfService
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin
    from cloudgrpc.gateway.meta.accounts.accounts import Caller

    Context = grpc.aio.ServicerContext[Any, Any]


class AuthService(AccessKeyRpcs, OidcRpcs):
    def __init__(
        self,
        accounts: Accounts,
        own_account: AccountSelfService,
        access_keys: AccessKeys,
        devices: DeviceSignIn,
        passkeys: Passkeys,
        *,
        site: SiteAdmin,
        household: Household,
        oidc: OidcSignIn,
    ) -> None:
        self._oidc = oidc
        self._household = household
        self._site = site
        self._passkeys = passkeys
        self._devices = devices
        self._access_keys = access_keys
        self._accounts = accounts
        self._own_account = own_account

    async def SendOTP(self, request: pb.SendOTPRequest, _caller: None) -> pb.SendOTPResponse:
        """Email a sign-in code, or print it in the gateway's output if email isn't configured.

        With `accept_recent`, a request that arrives too soon succeeds without sending a new code, as long as the
        previous code is still valid. `accounts_only` means that today's email allowance is nearly used up, so only
        addresses that have an account receive a code.
        """
        # If the device token is valid, the rest of this call counts against that device's rate limits.
        self._accounts.identify_device(request.device_token)
        wait_s = await self._accounts.get_resend_wait_s(request.email) if request.accept_recent else 0
        if wait_s:
            message = "The code you just requested is still valid."
            is_printed = not self._accounts.mails_codes
            return pb.SendOTPResponse(success=True, message=message, is_printed=is_printed, wait_s=wait_s)
        email, accounts_only = await self._accounts.send_code(request.email, request.link_path, request.language)
        if accounts_only:
            message = (
                f"If {email} has an account, a code has been sent to it. Codes for new accounts are paused for a few "
                "hours."
            )
            return pb.SendOTPResponse(success=True, message=message, accounts_only=True)
        if not self._accounts.mails_codes:
            message = f"The code for {email} was printed in the gateway's output. It expires in 5 minutes."
            return pb.SendOTPResponse(success=True, message=message, is_printed=True)
        return pb.SendOTPResponse(success=True, message=f"A code was sent to {email}. It expires in 5 minutes.")

    async def VerifyOTP(self, request: pb.VerifyOTPRequest, _caller: None) -> pb.VerifyOTPResponse:
        """Verify an emailed code or link token, and return the verification token for Login and Enroll.

        The device token in the response identifies this device for rate limiting on later sign-ins.
        """
        # If the device token is valid, the rest of this call counts against that device's rate limits.
        self._accounts.identify_device(request.device_token)
        if request.link_token:
            token, device = await self._accounts.verify_link(request.email, request.link_token)
        else:
            token, device = await self._accounts.verify_code(request.email, request.otp)
        return pb.VerifyOTPResponse(
            success=True, message="Code verified.", verification_token=token, device_token=device
        )

    async def Enroll(self, request: pb.EnrollRequest, _caller: None) -> pb.EnrollResponse:
        if request.oidc_token:
            token, caller = await self._oidc.enroll(
                request.oidc_token, request.full_name, request.verification_token, stays=request.stay_signed_in
            )
        else:
            token, caller = await self._accounts.enroll(
                request.email, request.full_name, request.verification_token, stays=request.stay_signed_in
            )
        return pb.EnrollResponse(
            success=True, message=f"Welcome, {caller.full_name}.", session_token=token, user_id=caller.account_id
        )

    async def Login(self, request: pb.LoginRequest, _caller: None) -> pb.LoginResponse:
        if request.passkey:
            token, caller = await self._passkeys.log_in(request.passkey, request.email, stays=request.stay_signed_in)
        elif request.oidc_token:
            token, caller = await self._oidc.log_in(request.oidc_token, stays=request.stay_signed_in)
        else:
            token, caller = await self._accounts.log_in(
                request.email, request.verification_token, stays=request.stay_signed_in
            )
        return pb.LoginResponse(
            success=True, message=f"Welcome back, {caller.full_name}.", session_token=token, user_id=caller.account_id
        )

    async def BeginPasskey(self, _request: pb.BeginPasskeyRequest, _caller: None) -> pb.BeginPasskeyResponse:
        return pb.BeginPasskeyResponse(success=True, options=await self._passkeys.begin_login())

    async def ListPasskeys(self, _request: pb.ListPasskeysRequest, caller: Caller) -> pb.ListPasskeysResponse:
        rows, options = await self._passkeys.list(caller)
        return pb.ListPasskeysResponse(success=True, passkeys=map(serialize_passkey, rows), options=options)

    async def AddPasskey(self, request: pb.AddPasskeyRequest, caller: Caller) -> pb.AddPasskeyResponse:
        await self._passkeys.add(caller, request.passkey)
        return pb.AddPasskeyResponse(success=True)

    async def RemovePasskey(self, request: pb.RemovePasskeyRequest, caller: Caller) -> pb.RemovePasskeyResponse:
        await self._passkeys.remove(caller, request.passkey_id)
        return pb.RemovePasskeyResponse(success=True)

    async def Logout(self, request: pb.LogoutRequest, _caller: None) -> pb.LogoutResponse:
        await self._accounts.log_out(request.session_token)
        return pb.LogoutResponse(success=True, message="You've been signed out.")

    async def WhoAmI(self, _request: pb.WhoAmIRequest, caller: Caller) -> pb.WhoAmIResponse:
        return pb.WhoAmIResponse(
            success=True,
            user_id=caller.account_id,
            email=caller.email,
            full_name=caller.full_name,
            created_at=format_rfc3339(caller.created_at),
            session_expires_at=format_rfc3339(caller.session_expires_at),
            closes_at=format_rfc3339(caller.closes_at),
            # The time of this call according to the server's clock.
            asked_at=format_rfc3339(caller.read_at),
            key_name=caller.key.name if caller.key else "",
            key_read_only=caller.key is not None and caller.key.is_read_only,
            key_for_backups=caller.key is not None and caller.key.is_for_backups,
            terms_due=caller.key is None and await self._site.are_terms_due(caller.account_id),
            oidc_review_due=await self._oidc.is_review_due(caller),
        )

    async def GetTerms(self, request: pb.GetTermsRequest, _caller: None) -> pb.TermsResponse:
        terms, text = await self._site.get_localised_terms(Locale(languages.best_match([request.language])))
        return pb.TermsResponse(success=True, text=text, **terms._asdict())

    async def AcceptTerms(self, request: pb.AcceptTermsRequest, caller: Caller) -> pb.AcceptTermsResponse:
        await self._site.accept_terms(caller.account_id, request.version)
        return pb.AcceptTermsResponse(success=True)

    async def ListSessions(self, _request: pb.ListSessionsRequest, caller: Caller) -> pb.ListSessionsResponse:
        sessions = [
            pb.SessionInfo(
                session_id=session.session_id,
                created_at=format_rfc3339(session.created_at),
                last_used_at=format_rfc3339(session.last_used_at),
                expires_at=format_rfc3339(session.expires_at),
                peer=session.host,
                client=session.client,
                is_current=session.session_id == caller.session_id,
            )
            for session in await self._own_account.sessions(caller)
        ]
        return pb.ListSessionsResponse(success=True, sessions=sessions)

    async def EndSession(self, request: pb.EndSessionRequest, caller: Caller) -> pb.EndSessionResponse:
        ended = await self._own_account.revoke_session(caller, request.session_id, others=request.others)
        message = "Signed out of 1 session." if ended == 1 else f"Signed out of {ended} sessions."
        return pb.EndSessionResponse(success=True, message=message, ended=ended)

    async def MakePairingCode(self, _request: pb.MakePairingCodeRequest, caller: Caller) -> pb.MakePairingCodeResponse:
        code, expires_at = await self._accounts.make_pairing_code(caller)
        return pb.MakePairingCodeResponse(success=True, code=code, expires_at=format_rfc3339(expires_at))

    async def ListHousehold(self, _request: pb.ListHouseholdRequest, caller: Caller) -> pb.ListHouseholdResponse:
        names = await self._household.get_members()
        others = [pb.HouseholdMember(email=email, full_name=names[email]) for email in names if email != caller.email]
        return pb.ListHouseholdResponse(success=True, members=others)

    async def ReportTime(self, request: pb.ReportTimeRequest, _caller: Caller) -> pb.ReportTimeResponse:
        await self._household.report_time(parse_timestamp_us(request.time, "time"))
        return pb.ReportTimeResponse(success=True)

    async def ChangeName(self, request: pb.ChangeNameRequest, caller: Caller) -> pb.ChangeNameResponse:
        name = await self._own_account.change_name(caller, request.full_name)
        return pb.ChangeNameResponse(success=True, message=f"Your name was changed to {name}.", full_name=name)

    async def ChangeEmail(self, request: pb.ChangeEmailRequest, caller: Caller) -> pb.ChangeEmailResponse:
        email = await self._accounts.change_email(
            caller, request.new_email, request.verification_token, request.new_verification_token
        )
        return pb.ChangeEmailResponse(success=True, message=f"Your email address was changed to {email}.", email=email)

    async def ExportAccount(
        self, _request: pb.ExportAccountRequest, caller: Caller, _context: Context
    ) -> AsyncIterator[pb.ExportAccountResponse]:
        async for piece in self._own_account.export(caller):
            data = piece.encode()
            for start in range(0, len(data), PIECE_BYTES):
                yield pb.ExportAccountResponse(data=data[start : start + PIECE_BYTES])

    async def CloseAccount(self, request: pb.CloseAccountRequest, caller: Caller) -> pb.CloseAccountResponse:
        closes_at = await self._own_account.close(caller, self._accounts.hash_proof(request.verification_token))
        message = (
            f"Your account has been closed. You can reopen it until your files are deleted on {format_day(closes_at)}."
        )
        return pb.CloseAccountResponse(success=True, message=message, closes_at=format_rfc3339(closes_at))

    async def ReopenAccount(self, _request: pb.ReopenAccountRequest, caller: Caller) -> pb.ReopenAccountResponse:
        was_closed = await self._own_account.reopen(caller)
        message = "Your account has been reopened." if was_closed else "Your account is already open."
        return pb.ReopenAccountResponse(success=True, message=message)
