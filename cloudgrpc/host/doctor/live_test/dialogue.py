"""Helpers that smoke test steps use to prompt the admin, and to show and record results."""

from __future__ import annotations

import time
from contextlib import ExitStack, closing
from functools import cached_property
from typing import TYPE_CHECKING, LiteralString, TypeVar

from cloudgrpc.client.admin.client import AdminClient
from cloudgrpc.client.admin.key import load_admin_key
from cloudgrpc.client.terminal import terminal, yes_no
from cloudgrpc.common.language import tr
from cloudgrpc.core.accounts.sign_in_links import parse_address
from cloudgrpc.errors import InvalidField, PhoneWrong, UserUnknown
from cloudgrpc.host.doctor.checks_ports import connect_to_gateway
from cloudgrpc.host.doctor.findings import make_note, make_ok

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.client.session import Gateway
    from cloudgrpc.config import Config
    from cloudgrpc.host.doctor.findings import DoctorFinding
    from cloudgrpc.host.doctor.live_test.allow_list import Fact
    from cloudgrpc.host.doctor.live_test.report import LiveTestReport, StepRecord
    from cloudgrpc.pb import cloud_storage_pb2 as pb

T = TypeVar("T")

# The number of unsuccessful polls before asking the admin whether to keep waiting.
POLLS_BEFORE_PROMPT = 4
POLL_INTERVAL_S = 1.0


class StepSkipped(Exception):
    """The step doesn't apply, or the admin declined it. `reason` goes in the report and `words` is shown."""

    def __init__(self, reason: LiteralString, words: str) -> None:
        super().__init__(words)
        self.reason: LiteralString = reason


class StepFailed(Exception):
    """The step can't continue and has already shown why. `reason` goes in the report."""

    def __init__(self, reason: LiteralString) -> None:
        super().__init__(reason)
        self.reason: LiteralString = reason


class LiveTestDialogue:
    """Prompts the admin, and shows and records the results of the smoke test.

    Every prompt raises EOFError if the input is closed, and StepSkipped if there's no terminal.

    `step_name` is the current step. `connections` closes the gateway connection when the smoke test ends.
    """

    def __init__(
        self,
        config: Config,
        report: LiveTestReport,
        show: Callable[[Iterable[DoctorFinding]], None],
        connections: ExitStack,
    ) -> None:
        self.config = config
        self.step_name = ""
        self.show = show
        self._report = report
        self._connections = connections
        self._prompts = terminal.StdinPrompts()
        self._account = ""

    @cached_property
    def gateway(self) -> Gateway:
        return self._connections.enter_context(closing(connect_to_gateway(self.config)))

    @cached_property
    def admin(self) -> AdminClient:
        return AdminClient(self.gateway, load_admin_key(self.config, may_ask=False))

    # Results

    def record(self, **facts: Fact) -> None:
        self._step.facts |= facts
        self._report.save()

    def show_success(self, words: str) -> None:
        self.show([make_ok(self.step_name, words)])

    def report_difference(self, code: LiteralString, words: str, to_do: str = "") -> None:
        """Show and record a result that differs from what the program expects."""
        self._step.differences.append(code)
        self._report.save()
        self.show([make_note(self.step_name, tr("unexpected result: {words}", words=words), to_do)])

    @property
    def _step(self) -> StepRecord:
        return self._report.steps[self.step_name]

    # Questions

    def show_message(self, words: str) -> None:
        self._prompts.tell(words)

    def confirm(self, question: str) -> bool:
        _check_terminal()
        return self._prompts.confirm(question)

    def ask_consent(self, question: str) -> None:
        """Ask for confirmation, and return only if the admin says yes. Raises: StepSkipped."""
        if not self.confirm(question):
            raise _make_declined_error()

    def ask_yes_no(self, question: str) -> bool:
        """Ask what the admin sees. Require yes or no, so that a stray Enter isn't reported as a difference."""
        choices = yes_no.choices(default=None)
        while True:
            answer = yes_no.read(self.ask(f"{question} {choices} "))
            if answer is not None:
                return answer

    def ask(self, prompt: str) -> str:
        _check_terminal()
        return self._prompts.ask(prompt)

    def ask_valid(self, subject: str, check: Callable[[str], T]) -> T:
        """Prompt until `check` accepts the input, and return its result.

        Raises: StepSkipped if the input is empty.
        """
        prompt = tr("{subject} (press Enter to skip this step): ", subject=subject)
        while typed := self.ask(prompt):
            try:
                return check(typed)
            except InvalidField:
                self.show_message(tr("That isn't a valid email address."))
            except PhoneWrong:
                self.show_message(
                    tr("That number isn't valid on this server. Check the digits and the mobile network.")
                )
        raise _make_declined_error()

    def wait_for(self, waiting_message: str, poll: Callable[[], T | None]) -> T | None:
        """Poll until there's a result and return it, or return None if the admin stops waiting.

        `waiting_message` tells the admin what hasn't happened yet.
        """
        prompt = tr(
            "Press Enter to check again, or type {letter_for_no} to stop waiting: ",
            letter_for_no=yes_no.get_answer_letter(is_yes=False),
        )
        while True:
            for _ in range(POLLS_BEFORE_PROMPT):
                result = poll()
                if result is not None:
                    return result
                time.sleep(POLL_INTERVAL_S)
            if yes_no.read(self.ask(f"{waiting_message} {prompt}")) is False:
                return poll()

    # The admin's own account

    def account(self) -> str:
        """Return the email address of the account to use for the payment and the photos.

        The admin is only asked once. Raises: StepSkipped.
        """
        subject = tr("Your account's email address or username")
        while not self._account:
            address = self.ask_valid(subject, parse_address)
            if self._confirm_account(address):
                self._account = address
        return self._account

    def _confirm_account(self, address: str) -> bool:
        """Confirm before creating an account, since a typo would otherwise buy storage for someone else."""
        try:
            self.admin.account(address)
        except UserUnknown:
            return self.confirm(tr("There's no account for {address}. Create one?", address=address))
        self.show_message(
            tr("This test creates sign-in links for your account, so you'll get notifications about them.")
        )
        return True

    def create_sign_in_link(self) -> pb.MakeSignInLinkResponse:
        link = self.admin.make_sign_in_link(self.account(), "")
        if link.is_new_account:
            self.show_message(tr("Created an account for {email}.", email=link.email))
        return link


def _check_terminal() -> None:
    if not terminal.can_ask():
        raise StepSkipped("no_terminal", tr("this step needs an interactive terminal"))


def _make_declined_error() -> StepSkipped:
    return StepSkipped("declined", tr("you chose not to run this test"))
