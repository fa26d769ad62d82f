"""Define the errors of accounts: enrolment, sign-in, sessions, access keys and admin keys."""

from cloudgrpc.catalogue import Shown
from cloudgrpc.errors.base import (
    BadInput,
    Exists,
    Limit,
    Missing,
    NotAllowed,
    NotNow,
    NotSignedIn,
    Place,
    TooMany,
    Unavailable,
)


class CodeWrong(BadInput):
    code = "code_wrong"
    words = "The code is wrong. Attempts left: {left}."
    hint = "Enter the code from the newest mail."
    left: int


class AccountUnknown(Missing):
    code = "account_unknown"
    words = "{email} is not enrolled."
    hint = 'Enroll first with: cloudgrpc shell enroll {email} "YOUR NAME"'
    email: str


class UserUnknown(Missing):
    code = "user_unknown"
    words = "Account {user} does not exist."
    hint = "Search for a part of the address or name with: cloudgrpc admin --users --search TEXT"
    shown_in = Shown.CONSOLE | Shown.TERMINAL
    user: str


class SessionUnknown(Missing):
    code = "session_unknown"
    words = "You have no session {session_id}."
    hint = "List your sessions with: cloudgrpc shell sessions"
    session_id: str


class AccessKeyUnknown(Missing):
    code = "access_key_unknown"
    words = "There is no access key named {name}."
    hint = "List the keys with: cloudgrpc shell keys"
    name: str


class DeviceLinkEnded(Missing):
    code = "device_link_ended"
    words = "This sign-in link no longer works."
    hint = "Start signing in again in the app."


class AdminKeyUnknown(Missing):
    code = "admin_key_unknown"
    words = "There is no admin key named {name}."
    hint = "List the admin keys with: cloudgrpc admin key list"
    shown_in = Shown.CONSOLE
    name: str


class AlreadyEnrolled(Exists):
    code = "already_enrolled"
    words = "{email} is already enrolled."
    hint = "Sign in with: cloudgrpc shell login {email}"
    email: str


class EmailTaken(Exists):
    code = "email_taken"
    words = "An account with the address {email} exists already."
    hint = "Use another address."
    email: str


class AccessKeyTaken(Exists):
    code = "access_key_taken"
    words = "An access key named {name} already exists."
    hint = "Choose another name, or end that key first."
    name: str


class AdminKeyTaken(Exists):
    code = "admin_key_taken"
    words = "The admin key name {name} was used before. Names cannot be reused, because events refer to them."
    hint = "Choose another name."
    shown_in = Shown.CONSOLE
    name: str


class TooManyAccessKeys(Limit):
    code = "too_many_access_keys"
    words = "The account has {most} access keys, which is the limit."
    hint = "End some with: cloudgrpc shell keys end NAME"
    most: int


class TooManyPasskeys(Limit):
    code = "too_many_passkeys"
    words = "The account has {most} passkeys, which is the limit."
    hint = "Remove one under Account."
    most: int


class TooManyCodes(TooMany):
    code = "too_many_codes"
    words = "Too many codes were requested. The next one can be sent in {seconds} s."
    hint = "Enter the newest code that you received, or wait."


class MailBudgetSpent(TooMany):
    code = "mail_budget_spent"
    words = "This server has mailed too many codes today. It can send you one within {hours} h ({seconds} s)."
    hint = "Try again later, or tell the operator. Devices that are signed in keep working."
    hours: int


class MailBusy(TooMany):
    code = "mail_busy"
    words = "The mail server asks for a pause, so no code was sent. Try again in {seconds} s."


class CodeSpent(NotNow):
    code = "code_spent"
    words = "There is no valid code for {email}: it was used, has expired, was tried too often or was never sent."
    hint = "Request a new code."
    email: str


class SignInLinkWrong(NotNow):
    code = "sign_in_link_wrong"
    words = "This link was not sent to {email}, or it was used or has expired."
    hint = "Check the address, or request a new code."
    email: str


class OperatorLinkEnded(NotNow):
    code = "operator_link_ended"
    words = "This sign-in link was used, has expired, was replaced by a newer one, or is not for {email}."
    hint = "Ask the operator of this drive for a new link."
    email: str


class PairingCodeEnded(NotNow):
    code = "pairing_code_ended"
    words = "This code is mistyped, was used, has expired, or is not for {email}."
    hint = "Make a new one on a device that is signed in, under Account."
    email: str


class PairingNotOffered(NotNow):
    code = "pairing_not_offered"
    words = "This account gets its sign-in codes by mail."
    hint = "Request a code on the other device."


class NoCodeByMail(NotNow):
    code = "no_code_by_mail"
    words = "This drive cannot mail a code to {email}."
    hint = "Ask its operator for a sign-in link. Open it, or enter it in place of the code."
    email: str


class PasskeyRefused(NotNow):
    code = "passkey_refused"
    words = "This passkey was not accepted. It may have been removed."
    hint = "Try again, or sign in with a mailed code."
    # No account has this passkey, so the browser may forget it. After any other refusal it may work again.
    is_unknown: bool = False


class AccountClosed(NotNow):
    code = "account_closed"
    words = "This account is closed. Its files will be deleted on {closes_at}."
    hint = "Reopen it with: cloudgrpc shell account reopen"
    closes_at: str


class AccessKeyFolderGone(NotNow):
    code = "access_key_folder_gone"
    words = "The folder of the access key {name} was deleted."
    hint = "Its owner can restore the folder from the trash, or create another key."
    shown_in = Shown.IN_ENGLISH
    name: str


class JoiningClosed(NotNow):
    code = "joining_closed"
    words = "This drive is closed to new people, so an invitation would not work."
    hint = "Allow invitations with: cloudgrpc admin site set --join invitation"


class TermsChanged(NotNow):
    code = "terms_changed"
    words = "The terms have changed meanwhile."
    hint = "Read them again."


class TermsDeclined(NotNow):
    code = "terms_declined"
    words = "No account was created, because the terms were not accepted."
    hint = "Run the command again, and answer yes."
    shown_in = Shown.IN_ENGLISH


class AccountDisabled(NotAllowed):
    code = "account_disabled"
    words = "An operator disabled this account{why}."
    page_words = ("An operator disabled this account.",)
    hint = "Contact the operator of this drive."
    why: str


class NotInvited(NotAllowed):
    """Only the proven owner of the address gets this error, because it shows that the address has no account."""

    code = "not_invited"
    words = "{email} has no account here, and is not allowed to get one."
    hint = "Check the address, or ask the operator of this drive for an invitation."
    email: str


class AdminRoleTooLow(NotAllowed):
    code = "admin_role_too_low"
    words = "The admin key {name} has the role {role}, but this needs {needs}."
    hint = "Use a key that has it, or ask the owner of the gateway's own key."
    shown_in = Shown.CONSOLE
    name: str
    role: str
    needs: str


class AccessKeyReadOnly(NotAllowed):
    code = "access_key_read_only"
    words = "This access key can only read."
    hint = "Use a key that can write."
    shown_in = Shown.IN_ENGLISH


class AccessKeyConfined(NotAllowed):
    code = "access_key_confined"
    words = "This access key opens only its folder, not the trash."
    hint = "Sign in, or use a key for the whole drive."
    shown_in = Shown.IN_ENGLISH


class SessionNeeded(NotAllowed):
    code = "session_needed"
    words = "An access key opens only files, not the account, its history, keys or shares."
    hint = "Leave the key out, and sign in with: cloudgrpc shell login"
    shown_in = Shown.IN_ENGLISH


class ImportSessionLimited(NotAllowed):
    code = "import_session_limited"
    words = "An import session can only work with files and albums."
    hint = "Ask the account's owner to sign in and do this."
    shown_in = Shown.IN_ENGLISH


class ServerSecretsNeeded(NotAllowed):
    code = "server_secrets_needed"
    words = "An import needs the secrets of the gateway's machine. An admin key is not enough."
    hint = "Run it on that machine, with sudo or with the gateway's --data-dir."
    shown_in = Shown.TERMINAL


class NoServiceAccount(NotAllowed):
    code = "no_service_account"
    words = "A person has signed in as {email}, so only they can create its access keys."
    hint = "Create a separate account for the program."
    email: str


class SessionEnded(NotSignedIn):
    code = "session_ended"
    words = "You are not signed in, or your session has ended."
    hint = "Sign in with: cloudgrpc shell login"
    # Only the message differs, because clients rely on this code for every session that has ended.
    DISABLED = "An operator disabled this account, so your session has ended."
    # The account is disabled, so a new sign-in would not help.
    is_disabled: bool = False

    @property
    def fitting_hint(self) -> str:
        return AccountDisabled.hint if self.is_disabled else self.hint


class ProofMissing(NotSignedIn):
    code = "proof_missing"
    words = "{email} has not been verified."
    hint = "Request a code, verify it, and send the verification_token."
    email: str


class AccessKeyWrong(NotSignedIn):
    code = "access_key_wrong"
    words = "The access key is wrong, or it was ended."
    hint = "Its owner can create another with: cloudgrpc shell keys add NAME"
    shown_in = Shown.IN_ENGLISH


class AccessKeyExpired(NotSignedIn):
    code = "access_key_expired"
    words = "The access key {name} expired on {until}."
    hint = "Its owner can create another with: cloudgrpc shell keys add NAME"
    shown_in = Shown.IN_ENGLISH
    name: str
    until: str


class AdminKeyWrong(NotSignedIn):
    code = "admin_key_wrong"
    words = "The admin key is wrong."
    hint = "Set ADMIN_KEY or [admin] key_file. The gateway prints the location of its key when it starts."
    shown_in = Shown.CONSOLE


class AdminKeyMissing(NotSignedIn):
    code = "admin_key_missing"
    words = "No admin key was found: {place} does not exist."
    hint = "Set ADMIN_KEY or [admin] key_file. The gateway prints the location of its key when it starts."
    shown_in = Shown.TERMINAL
    place: Place


class SignInLeft(NotSignedIn):
    code = "sign_in_left"
    words = "The sign-in was cancelled before a code was accepted."
    hint = "Run the command again when you have the code."
    shown_in = Shown.IN_ENGLISH


class MailFailed(Unavailable):
    code = "mail_failed"
    words = "The code could not be mailed to {email}."
    hint = "Check the address and try again. If it fails again, tell the operator; the gateway's log gives the reason."
    email: str
