"""Sign users in: email a code, verify it, create an account or log in, and store the session."""

from __future__ import annotations

import os
import textwrap
from contextlib import suppress
from typing import TYPE_CHECKING, Protocol

from cloudgrpc.client.session import MAIL_TIMEOUT_S, SignIn
from cloudgrpc.client.terminal import yes_no
from cloudgrpc.common.language import detect_system_language
from cloudgrpc.errors import (
    AccountUnknown,
    AlreadyEnrolled,
    CodeSpent,
    CodeWrong,
    InvalidField,
    NoCodeByMail,
    OperatorLinkEnded,
    PairingCodeEnded,
    SignInLeft,
    TermsChanged,
    TermsDeclined,
    TooManyCodes,
    TooManyTries,
)
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.client.session import Gateway, SessionStore

CODE_DIGITS = 6

TYPO_HINT = f"The code must be {CODE_DIGITS} digits. Press Enter to get a new code, or Ctrl-D to cancel."
PAIRING_TYPO_HINT = "That isn't a pairing code. Copy the whole code from the web app, or press Ctrl-D to cancel."
# The value that `_read_code` returns when the user wants a new code.
NEW_CODE = ""

NEW_CODE_WORDS = {"", "resend"}
EXIT_WORDS = {"exit", "quit"}


class SignInPrompts(Protocol):
    """The interface that the sign-in flow uses to prompt the user and report results."""

    @property
    def is_interactive(self) -> bool:
        """Whether a user can answer questions. False in a script."""

    def ask(self, prompt: str) -> str:
        """Ask a question, and return the line that the user typed. Raises: EOFError if the user pressed Ctrl-D."""

    def tell(self, text: str) -> None: ...


class SignInFlow:
    """Signs users in at one gateway."""

    def __init__(self, gateway: Gateway, store: SessionStore, prompts: SignInPrompts) -> None:
        self._gateway = gateway
        self._store = store
        self._prompts = prompts

    def enroll(self, email: str, full_name: str) -> SignIn:
        """Create an account and sign in to it.

        Raises: SignInLeft if the user cancelled, TermsDeclined, AlreadyEnrolled, and other gateway errors.
        """
        # Show the terms first, because a code would expire while the user is reading them.
        version = self._ask_for_terms()
        return self._accept_terms(self._enroll(email, full_name, self.verify_email(email)), version)

    def _ask_for_terms(self) -> str:
        """Show the terms of use, and return the version that the user accepts. Raises: TermsDeclined.

        Return "" without prompting in a script, or if the gateway has no terms.
        """
        language = detect_system_language(os.environ)
        terms = self._gateway.call(self._gateway.auth.GetTerms, pb.GetTermsRequest(language=language))
        if not terms.version or not self._prompts.is_interactive:
            return ""
        for line in terms.text.splitlines():
            for piece in textwrap.wrap(line, 78) or [""]:
                self._prompts.tell(piece)
        with suppress(EOFError):
            if yes_no.read(self._prompts.ask("Do you accept these terms? [y/N] ")):
                return terms.version
        raise TermsDeclined

    def _accept_terms(self, sign_in: SignIn, version: str) -> SignIn:
        if version:
            request = pb.AcceptTermsRequest(session_token=sign_in.session_token, version=version)
            # If the terms have just changed, the user is asked again at their next sign-in.
            with suppress(TermsChanged):
                self._gateway.call(self._gateway.auth.AcceptTerms, request)
        return sign_in

    def _enroll(self, email: str, full_name: str, verification_token: str) -> SignIn:
        request = pb.EnrollRequest(email=email, full_name=full_name, verification_token=verification_token)
        try:
            reply = self._gateway.call(self._gateway.auth.Enroll, request)
        except AlreadyEnrolled as error:
            # The gateway's error only has a message, but the hint also needs the email address.
            raise AlreadyEnrolled(email=email) from error
        return self._store_session(email, reply.session_token)

    def login(self, email: str, *, may_enroll: bool = False, has_pairing_code: bool = False) -> SignIn:
        """Sign in to an account. With `may_enroll`, offer to create a missing account if the user can be asked.

        With `has_pairing_code`, no email is sent unless the user asks for one.

        Raises: SignInLeft if the user cancelled, AccountUnknown, and other gateway errors.
        """
        if has_pairing_code:
            self._prompts.tell("Enter the code shown under Account in the web app.")
            token = self._prompt_until_verified(email, PAIRING_TYPO_HINT)
        else:
            token = self.verify_email(email)
        request = pb.LoginRequest(email=email, verification_token=token)
        try:
            reply = self._gateway.call(self._gateway.auth.Login, request)
        except AccountUnknown as error:
            if may_enroll and self._prompts.is_interactive:
                new_sign_in = self._offer_account(email, request.verification_token)
                if new_sign_in:
                    return new_sign_in
            raise AccountUnknown(email=email) from error
        sign_in = self._store_session(email, reply.session_token)
        auth = self._gateway.auth
        # Declining the terms doesn't lock the user out.
        with suppress(TermsDeclined):
            if self._gateway.call(auth.WhoAmI, pb.WhoAmIRequest(session_token=reply.session_token)).terms_due:
                self._accept_terms(sign_in, self._ask_for_terms())
        return sign_in

    def _offer_account(self, email: str, verification_token: str) -> SignIn | None:
        """Offer to create an account with the unused token from a rejected login. Return None if declined."""
        self._prompts.tell(
            f"There's no account for {email} yet. Enter your name to create one, or press Enter to cancel."
        )
        while True:
            try:
                full_name = self._prompts.ask("Your name: ")
                if not full_name or full_name in EXIT_WORDS:
                    return None
                version = self._ask_for_terms()
                return self._accept_terms(self._enroll(email, full_name, verification_token), version)
            except EOFError:
                return None
            except InvalidField as error:
                self._prompts.tell(f"The name {error.reason}." if "reason" in error.facts else str(error))

    def change_email(self, session_token: str, email: str, new_email: str) -> SignIn:
        """Verify both email addresses, switch the account to the new one, and store the session under it.

        Raises: SignInLeft if the user cancelled, EmailTaken, and other gateway errors.
        """
        request = pb.ChangeEmailRequest(session_token=session_token, new_email=new_email)
        self._prompts.tell(f"Step 1 of 2: verify {email}")
        request.verification_token = self.verify_email(email)
        self._prompts.tell(f"Step 2 of 2: verify {new_email}")
        request.new_verification_token = self.verify_email(new_email)
        return self._store_session(self._gateway.call(self._gateway.auth.ChangeEmail, request).email, session_token)

    def verify_email(self, email: str) -> str:
        """Send a code to `email`, prompt the user for it, and return a verification token for that address.

        Raises: SignInLeft if the user cancelled, MailFailed.
        """
        self._send_code(email, "If you already have an unused code, you can still use it.")
        return self._prompt_until_verified(email, TYPO_HINT)

    def _prompt_until_verified(self, email: str, typo_hint: str) -> str:
        while True:
            code = self._read_code(typo_hint)
            if code == NEW_CODE:
                self._send_code(email, "In the meantime, you can still use your most recent code.")
                continue
            # The device token identifies this computer to the gateway, so that other people can't use up its codes.
            request = pb.VerifyOTPRequest(email=email, otp=code, device_token=self._get_device_token())
            try:
                reply = self._gateway.call(self._gateway.auth.VerifyOTP, request)
            except CodeWrong as error:
                self._prompts.tell(str(error))
            except (OperatorLinkEnded, PairingCodeEnded) as error:
                self._prompts.tell(f"{error} {error.advice}")
            except CodeSpent as error:
                self._prompts.tell(str(error))
                self._send_code(email, "After the wait, press Enter to get a new code.")
            except TooManyTries as error:
                if not self._prompts.is_interactive:
                    raise
                self._prompts.tell(f"{error} Wait and try again, or press Ctrl-D to cancel.")
            else:
                self._store.remember_device(self._gateway.address, reply.device_token)
                return reply.verification_token

    def _get_device_token(self) -> str:
        return self._store.device_token(self._gateway.address)

    def _send_code(self, email: str, wait_advice: str) -> None:
        """Send a code. `wait_advice` is the advice to show if the gateway won't send another code yet."""
        request = pb.SendOTPRequest(email=email, accept_recent=True, device_token=self._get_device_token())
        try:
            reply = self._gateway.call(self._gateway.auth.SendOTP, request, MAIL_TIMEOUT_S)
        except TooManyCodes as error:
            self._prompts.tell(f"{error} {wait_advice}")
            return
        except NoCodeByMail as error:
            self._prompts.tell(f"{error} {error.advice}")
            return
        if reply.wait_s:
            delivery = "printed in the gateway's terminal or log" if reply.is_printed else f"sent to {email}"
            self._prompts.tell(f"A code was {delivery} a moment ago.")
            self._prompts.tell(f"You can request another code in {reply.wait_s} s. {wait_advice}")
        elif reply.accounts_only:
            self._prompts.tell(reply.message)
        elif reply.is_printed:
            self._prompts.tell(
                f"This gateway doesn't send email. Your {CODE_DIGITS}-digit code was printed in its terminal or log."
            )
            self._prompts.tell("Check there, or ask the admin for it. Press Enter to get a new code.")
        else:
            self._prompts.tell(f"A {CODE_DIGITS}-digit code was sent to {email}. Press Enter to get a new code.")

    def _read_code(self, typo_hint: str) -> str:
        """Prompt until the user enters six digits or a sign-in link. Return that, or `NEW_CODE` to resend."""
        while True:
            try:
                typed = self._prompts.ask("Code: ")
            except EOFError:
                raise SignInLeft from None
            answer = "".join(typed.split()).lower()
            if answer in EXIT_WORDS:
                raise SignInLeft
            if answer in NEW_CODE_WORDS:
                return NEW_CODE
            # This loads OpenSSL, which would add 5% to the start-up time of every command.
            from cloudgrpc.core.accounts.sign_in_links import extract_code

            if extract_code(answer):
                return answer
            # Check the format here, because the gateway only allows a few attempts and a typo would waste one.
            if len(answer) == CODE_DIGITS and answer.isascii() and answer.isdigit():
                return answer
            self._prompts.tell(typo_hint)

    def _store_session(self, email: str, session_token: str) -> SignIn:
        sign_in = SignIn(email=email, session_token=session_token)
        self._store.remember(self._gateway.address, sign_in)
        self._store.remember_last(self._gateway.address)
        return sign_in
