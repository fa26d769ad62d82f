"""`cloudgrpc doctor`: check this machine for problems that affect a gateway or a node.

Each check runs in its own thread with a timeout, so one that hangs doesn't delay the others. The checks don't change
anything or disturb a running gateway.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import sys
import textwrap
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.base import deployment
from cloudgrpc.base.text.reasons import describe_os_error
from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.stream_table import terminal_width
from cloudgrpc.common.language import tr, translate, translate_advice, trn
from cloudgrpc.errors import CloudError, Exit, UsageWrong
from cloudgrpc.host.doctor.findings import (
    CheckStatus,
    DoctorFinding,
    check_label,
    count_problems,
    drop_repeats,
    has_only_nodes,
    make_note,
    make_ok,
    make_problem,
)

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterable, Iterator

    from cloudgrpc.config import Config

# A single timeout shared by all checks, since they run in parallel.
PATIENCE_S = 12.0

# The module and function for each check, in output order.
CHECKS: dict[str, tuple[str, str]] = {
    "setup": ("cloudgrpc.host.doctor.checks_setup", "run_checks"),
    "machine": ("cloudgrpc.host.doctor.checks_machine", "run_checks"),
    "data folder": ("cloudgrpc.host.doctor.checks_folder", "run_checks"),
    "database": ("cloudgrpc.host.doctor.checks_database", "run_checks"),
    "secrets": ("cloudgrpc.host.doctor.checks_trust", "check_secrets"),
    "certificates": ("cloudgrpc.host.doctor.checks_trust", "check_certificates"),
    "gateway": ("cloudgrpc.host.doctor.checks_ports", "run_checks"),
    "gateways": ("cloudgrpc.host.doctor.checks_public", "check_gateways"),
    "page": ("cloudgrpc.host.doctor.checks_public", "check_home_web_app"),
    "proxy": ("cloudgrpc.host.doctor.checks_proxy", "run_checks"),
    "previews": ("cloudgrpc.host.doctor.checks_previews", "run_checks"),
    "search": ("cloudgrpc.host.doctor.checks_search", "run_checks"),
    "mail": ("cloudgrpc.host.doctor.checks_integrations", "check_email"),
    "oidc": ("cloudgrpc.host.doctor.checks_oidc", "run_checks"),
    "campay": ("cloudgrpc.host.doctor.checks_integrations", "check_campay"),
}
PRODUCTION_CHECKS: dict[str, tuple[str, str]] = {
    "tls": ("cloudgrpc.host.doctor.checks_public", "check_tls"),
    "payments": ("cloudgrpc.host.doctor.checks_public", "check_payments"),
    "webhook": ("cloudgrpc.host.doctor.checks_public", "check_webhook"),
    "monitoring": ("cloudgrpc.host.doctor.checks_public", "check_monitoring"),
    "keys": ("cloudgrpc.host.doctor.checks_recovery", "check_keys"),
    "replica": ("cloudgrpc.host.doctor.checks_recovery", "check_replica"),
    "cluster": ("cloudgrpc.host.doctor.checks_recovery", "check_cluster"),
    "restore": ("cloudgrpc.host.doctor.restore_test", "run_checks"),
}
NODE_CHECKS = ("setup", "machine", "data folder", "secrets", "certificates", "gateway")

# The column where descriptions start.
MARGIN = 21

# ANSI style codes.
STATUS_STYLES = {CheckStatus.OK: "32", CheckStatus.NOTE: "33", CheckStatus.WRONG: "1;31"}


def run(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run the checks or the smoke test, and return the exit code (0 if there are no problems).

    `load` reads the settings and appends any errors to a list instead of raising them.
    """
    # Silence gRPC's own logging, because doctor already reports why a connection failed.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    if args.trial:
        return _run_smoke_test(load, args)
    return _run_checks(load, args)


def _run_checks(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run all checks and print the results. `--production` adds its own checks and a to-do list."""
    if args.webhook and not args.production:
        raise UsageWrong(reason=tr("--webhook requires --production"))
    config, results = _load_settings(load, args)
    if args.try_restore:
        from cloudgrpc.host.doctor import restore_test

        # The restore test has no timeout.
        results.append(restore_test.try_restore(config, args.try_restore))
    if args.send_sms is not None:
        from cloudgrpc.host.doctor import sms_test

        results.append(sms_test.send(config, args.send_sms))
    checks = _start_checks(config, args)
    deadline = time.monotonic() + PATIENCE_S
    if not args.json:
        _print_findings(results)
    for check in checks:
        # Print results in the order of `CHECKS`, each as soon as that check and all earlier ones have finished.
        findings = [
            _apply_production_rules(finding) if args.production else finding
            for finding in drop_repeats(check.wait_for_findings(deadline), results)
        ]
        results += findings
        if not args.json:
            _print_findings(findings)
    if checks and not any(finding.check == "clock" for finding in results):
        unknown = [make_note("clock", tr("no other clock to compare with"), tr("Check the time with: date -u"))]
        results += unknown
        if not args.json:
            _print_findings(unknown)
    _print_summary(results, is_json=args.json, to_do=_build_to_do_list(results) if args.production else None)
    sys.stdout.flush()
    code = Exit.FAILED if any(finding.status is CheckStatus.WRONG for finding in results) else Exit.OK
    if any(check.is_running for check in checks):
        # A normal exit would wait for threads that are stuck, for example in a DNS lookup.
        os._exit(code)
    return code


def _run_smoke_test(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run the smoke test (`--trial`), unless the settings are invalid. Raises: UsageWrong."""
    from cloudgrpc.host.doctor.live_test import steps

    if args.production or args.json or args.try_restore or args.webhook or args.send_sms is not None:
        raise UsageWrong(reason=tr("--trial can't be combined with another check or with --json"))
    config, results = _load_settings(load, args)
    _print_findings(results)
    if any(finding.status is CheckStatus.WRONG for finding in results):
        return Exit.FAILED
    return steps.run(config, _print_findings)


def _start_checks(config: Config, args: argparse.Namespace) -> list[RunningCheck]:
    """Start the checks that apply to the given flags and this machine, each in its own thread.

    With only `--try-restore` or `--send-sms`, no checks are started. A machine that only runs storage nodes skips the
    checks for gateway services.
    """
    has_one_off_test = args.try_restore or args.send_sms
    if has_one_off_test and not args.production:
        return []
    chosen = CHECKS | (PRODUCTION_CHECKS if args.production else {})
    if has_only_nodes(config):
        chosen = {name: CHECKS[name] for name in NODE_CHECKS}
    # On a slow or busy machine, importing could use up the whole timeout, so do it first. If an import fails, the
    # check's thread tries again and reports the error like any other problem.
    for module, _ in chosen.values():
        with contextlib.suppress(Exception):
            importlib.import_module(module)
    return [
        RunningCheck(name, module, function, (config, args.webhook) if name == "webhook" else (config,))
        for name, (module, function) in chosen.items()
    ]


def _apply_production_rules(finding: DoctorFinding) -> DoctorFinding:
    """Treat missing email settings as a problem, because people can't sign in without email."""
    is_needed = (finding.check, finding.status) == ("mail", CheckStatus.NOTE)
    return make_problem(finding.check, finding.words, finding.to_do) if is_needed else finding


def _build_to_do_list(results: list[DoctorFinding]) -> list[DoctorFinding]:
    """Return one finding for each distinct piece of advice, with problems before notes."""
    by_advice: dict[str, DoctorFinding] = {}
    for finding in sorted(results, key=lambda finding: finding.status is not CheckStatus.WRONG):
        if finding.to_do or finding.status is CheckStatus.WRONG:
            by_advice.setdefault(finding.to_do or finding.words, finding)
    return list(by_advice.values())


class RunningCheck:
    """A check running in its own thread, which is started by the constructor."""

    def __init__(self, name: str, module: str, function: str, arguments: tuple[object, ...]) -> None:
        self._name = name
        self._findings: list[DoctorFinding] = []
        self._thread = threading.Thread(
            target=self._run, args=(module, function, arguments), name=f"doctor-{name}", daemon=True
        )
        self._thread.start()

    @property
    def is_running(self) -> bool:
        return self._thread.is_alive()

    def wait_for_findings(self, deadline: float) -> list[DoctorFinding]:
        """Return the check's findings, waiting for them until `deadline` (a monotonic time).

        If the check hasn't finished by then, the last finding reports the timeout.
        """
        self._thread.join(max(0.0, deadline - time.monotonic()))
        result = list(self._findings)
        if self._thread.is_alive():
            result.append(
                make_problem(
                    self._name,
                    tr("no response after {seconds} s", seconds=f"{PATIENCE_S:.0f}"),
                    tr("Find out why this check timed out, then run doctor again."),
                )
            )
        return result

    def _run(self, module: str, function: str, arguments: tuple[object, ...]) -> None:
        """Import and run the check in its thread, turning any error into a finding.

        Findings are appended one at a time, so any produced before a hang or an error are still reported.
        """
        try:
            for finding in getattr(importlib.import_module(module), function)(*arguments):
                self._findings.append(finding)
        except CloudError as error:
            self._record_failure(translate(error), translate_advice(error))
        except OSError as error:
            reason = f"{error.filename or self._name}: {translate(describe_os_error(error))}"
            self._record_failure(reason, tr("Run doctor as the same user as the gateway or node."))
        except Exception as error:  # noqa: BLE001 - a bug in one check must not hide the results of the others
            reason = f"{type(error).__name__}: {error}"
            self._record_failure(reason, tr("Please report this problem and include the output from doctor."))

    def _record_failure(self, reason: str, advice: str) -> None:
        self._findings.append(make_problem(self._name, tr("couldn't be checked: {reason}", reason=reason), advice))


def _load_settings(load: Callable[[list[str]], Config], args: argparse.Namespace) -> tuple[Config, list[DoctorFinding]]:
    """Load the settings and return them with the findings from validating them.

    If some settings are invalid, the other checks continue with the ones that could be read.
    """
    errors: list[str] = []
    try:
        config = load(errors)
    except Exception as error:  # noqa: BLE001 - any error, such as an unreadable file, becomes a result
        from cloudgrpc.config import Config

        config = Config()
        errors.append(f"{type(error).__name__}: {error}")
    advice = tr(
        "Nothing will start until you fix the settings. To see what each setting means, run: {cloudgrpc:config}"
    )
    results = [
        make_problem("settings", translate(problem), advice if problem == errors[-1] else "") for problem in errors
    ]
    if not errors:
        default_path = (deployment.get_serve_folder() or Path()) / "config.toml"
        path = args.config or Path(os.environ.get("CLOUDGRPC_CONFIG", default_path))
        if path.exists():
            message = tr("loaded from {path}", path=path)
        else:
            message = tr("{path} not found; using defaults and environment variables", path=path)
        results.append(make_ok("settings", message))
    return config, results


def _print_findings(findings: Iterable[DoctorFinding]) -> None:
    for finding in findings:
        status = render.styled(f"{finding.status:<5}", STATUS_STYLES[finding.status])
        print(f"{status}  {check_label(finding.check):<13} {_wrap(finding.words)}")
        if finding.to_do:
            print(f"{'':{MARGIN}}{render.styled(f'> {_wrap(finding.to_do, 2)}', render.DIM)}")
    sys.stdout.flush()


def _wrap(text: str, extra_indent: int = 0) -> str:
    """Wrap text to the terminal width. Words are never split, so that commands can be copied."""
    printable_text = render.printable(text)
    if not sys.stdout.isatty():
        return printable_text
    columns = max(MARGIN + 20, terminal_width()) - MARGIN - extra_indent
    lines = textwrap.wrap(printable_text, columns, break_long_words=False, break_on_hyphens=False)
    return f"\n{'':{MARGIN + extra_indent}}".join(lines)


def _print_summary(results: list[DoctorFinding], *, is_json: bool, to_do: list[DoctorFinding] | None) -> None:
    """Print the number of problems and notes, or the whole report if `is_json` is set.

    `to_do` is the final checklist for `--production`, or None without that flag.
    """
    problems = count_problems(results)
    notes = sum(finding.status is CheckStatus.NOTE for finding in results)
    if is_json:
        failures = sum(finding.status is CheckStatus.WRONG for finding in results)
        report = {"version": __version__, "wrong": failures, "notes": notes, "checks": list(_findings_to_json(results))}
        render.print_json(report if to_do is None else report | {"to_do": list(_findings_to_json(to_do))})
        return
    counts = [trn("{n} problem found", "{n} problems found", problems) if problems else tr("No problems found")]
    if notes:
        counts.append(trn("{n} note", "{n} notes", notes))
    print(f"\n{', '.join(counts)}.")
    if to_do is not None:
        print(tr("\nStill to do:") if to_do else tr("Nothing left to do."))
        for finding in to_do:
            # Translators: How urgent a task is. Use at most 6 letters.
            urgency = tr("must") if finding.status is CheckStatus.WRONG else tr("should")
            print(f"{urgency:<6} {check_label(finding.check):<13} {_wrap(finding.to_do or finding.words)}")


def _findings_to_json(results: list[DoctorFinding]) -> Iterator[dict[str, str]]:
    for finding in results:
        yield {"check": finding.check, "standing": str(finding.status), "words": finding.words, "to_do": finding.to_do}
