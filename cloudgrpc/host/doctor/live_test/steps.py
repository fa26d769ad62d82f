"""Run the smoke test steps in order and print a summary. A failed or skipped step doesn't stop the others."""

from __future__ import annotations

import time
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.base import deployment
from cloudgrpc.client.terminal.terminal import shell_quote
from cloudgrpc.common.language import tr
from cloudgrpc.errors import CloudError, Exit, UsageWrong
from cloudgrpc.host.doctor.findings import check_label, from_error, has_only_nodes, make_note
from cloudgrpc.host.doctor.live_test import certificate, forwarding, messages, payment, photos
from cloudgrpc.host.doctor.live_test.dialogue import LiveTestDialogue, StepFailed, StepSkipped
from cloudgrpc.host.doctor.live_test.report import LiveTestReport, StepOutcome

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from cloudgrpc.config import Config
    from cloudgrpc.host.doctor.findings import DoctorFinding

STEPS: dict[str, Callable[[LiveTestDialogue], None]] = {
    "certificate": certificate.try_certificate,
    "mail": messages.try_email,
    "sms": messages.try_sms,
    "payment": payment.try_payment,
    "forwarder": forwarding.try_forwarder,
    "page": photos.try_web_app,
    "app": photos.try_app,
}


def run(config: Config, show: Callable[[Iterable[DoctorFinding]], None]) -> int:
    """Guide the admin through the steps and return the exit code. Raises: UsageWrong, LocalFile."""
    if has_only_nodes(config):
        raise UsageWrong(reason=tr("--trial must be run on the gateway's machine"))
    report = LiveTestReport(Path.cwd() / time.strftime("trial-%Y%m%d-%H%M%S.json"), list(STEPS))
    report.save()
    print(
        tr(
            "This test takes about half an hour, and you'll need your phone. You can skip any step, and you\n"
            "won't be charged unless you agree first. Press Ctrl-C to stop the test and keep the report."
        )
    )
    try:
        with ExitStack() as connections:
            dialogue = LiveTestDialogue(config, report, show, connections)
            for name in STEPS:
                _run_step(dialogue, report, name)
    except KeyboardInterrupt, EOFError:
        return Exit.INTERRUPTED
    finally:
        _print_summary(report)
    has_problems = any(step.outcome in (StepOutcome.FAILED, StepOutcome.DIFFERS) for step in report.steps.values())
    return Exit.FAILED if has_problems else Exit.OK


def _run_step(dialogue: LiveTestDialogue, report: LiveTestReport, name: str) -> None:
    print(f"\n{list(STEPS).index(name) + 1}/{len(STEPS)}  {check_label(name)}", flush=True)
    dialogue.step_name = name
    step = report.steps[name]
    # If the process is killed during the step, this is the outcome left in the report.
    step.outcome = StepOutcome.INTERRUPTED
    report.save()
    started_s = time.monotonic()
    try:
        STEPS[name](dialogue)
    except StepSkipped as skipped:
        step.outcome = StepOutcome.DIFFERS if step.differences else StepOutcome.SKIPPED
        step.reason = skipped.reason
        dialogue.show([make_note(name, tr("skipped: {skipped}", skipped=skipped))])
    except StepFailed as failure:
        step.outcome = StepOutcome.FAILED
        step.reason = failure.reason
    except CloudError as error:
        step.outcome = StepOutcome.FAILED
        step.reason = "error"
        step.facts["error"] = error.code
        dialogue.show([from_error(name, error)])
    else:
        step.outcome = StepOutcome.DIFFERS if step.differences else StepOutcome.AS_ASSUMED
    finally:
        step.duration_s = round(time.monotonic() - started_s)
        report.save()


def _print_summary(report: LiveTestReport) -> None:
    labels = {
        StepOutcome.NOT_REACHED: tr("not reached"),
        StepOutcome.INTERRUPTED: tr("interrupted"),
        StepOutcome.SKIPPED: tr("skipped"),
        StepOutcome.AS_ASSUMED: tr("as expected"),
        StepOutcome.DIFFERS: tr("not as expected"),
        StepOutcome.FAILED: tr("failed"),
    }
    print()
    for name, step in report.steps.items():
        print(f"{check_label(name):<13} {labels[step.outcome]}")
    # After `setup`, the report is owned by the service user. The copy is created by the admin's shell, so the admin
    # owns it. It needs a different name, because the shell would truncate the report if both were the same file.
    copy_command = (
        f"{deployment.detect_installation().prefix}cat {shell_quote(str(report.path))} > cloudgrpc-report.json"
    )
    print(
        tr(
            "\n"
            "To copy the report to your current folder, run: {copy_command}\n"
            "The report contains no secrets, addresses, phone numbers or names, and hasn't been sent to anyone.\n"
            "Please review it and send it to the maintainers, even if everything worked.\n"
            "To do so, attach it to a new issue in the repository where you got CloudGrpc.",
            copy_command=copy_command,
        )
    )
