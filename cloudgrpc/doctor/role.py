"""`cloudgrpc doctor`: check this machine for problems that affect a gateway or a node.

Each check runs in its own thread with a timeout, so one that hangs doesn't delay the others. The checks don't change
anything or disturb a running gateway.
"""

from __future__ import annotations

import importlib
import os
import sys
import textwrap
import threading
import time
from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.doctor.findings import CheckStatus, Finding, has_only_nodes, label_of, note, ok, wrong
from cloudgrpc.errors import CloudError, Exit, UsageWrong
from cloudgrpc.terminal import render
from cloudgrpc.terminal.language import advice_of, say, tr, trn
from cloudgrpc.terminal.stream_table import terminal_width
from cloudgrpc.text.reasons import system_reason

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Iterable, Iterator

    from cloudgrpc.config import Config

# A single timeout shared by all checks, since they run in parallel.
PATIENCE_S = 12.0

# The module and function for each check, in output order. The module is imported in the check's thread, so that an
# import error is reported like any other problem.
CHECKS: dict[str, tuple[str, str]] = {
    "setup": ("cloudgrpc.doctor.checks_setup", "look"),
    "machine": ("cloudgrpc.doctor.checks_machine", "look"),
    "data folder": ("cloudgrpc.doctor.checks_folder", "look"),
    "database": ("cloudgrpc.doctor.checks_database", "look"),
    "secrets": ("cloudgrpc.doctor.checks_trust", "look_at_secrets"),
    "certificates": ("cloudgrpc.doctor.checks_trust", "look_at_certificates"),
    "gateway": ("cloudgrpc.doctor.checks_ports", "look"),
    "gateways": ("cloudgrpc.doctor.checks_public", "look_at_gateways"),
    "page": ("cloudgrpc.doctor.checks_public", "look_at_home_page"),
    "previews": ("cloudgrpc.doctor.checks_previews", "look"),
    "mail": ("cloudgrpc.doctor.checks_integrations", "look_at_mail"),
    "campay": ("cloudgrpc.doctor.checks_integrations", "look_at_campay"),
}
PRODUCTION_CHECKS: dict[str, tuple[str, str]] = {
    "tls": ("cloudgrpc.doctor.checks_public", "look_at_tls"),
    "payments": ("cloudgrpc.doctor.checks_public", "look_at_payments"),
    "webhook": ("cloudgrpc.doctor.checks_public", "look_at_webhook"),
    "monitoring": ("cloudgrpc.doctor.checks_public", "look_at_monitoring"),
    "keys": ("cloudgrpc.doctor.checks_recovery", "look_at_keys"),
    "replica": ("cloudgrpc.doctor.checks_recovery", "look_at_replica"),
    "cluster": ("cloudgrpc.doctor.checks_recovery", "look_at_cluster"),
    "restore": ("cloudgrpc.doctor.restore_trial", "look"),
}
OF_NODES = ("setup", "machine", "data folder", "secrets", "certificates", "gateway")

# The column where descriptions start.
MARGIN = 21

# ANSI style codes.
SIGNS = {CheckStatus.OK: "32", CheckStatus.NOTE: "33", CheckStatus.WRONG: "1;31"}


def run(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run the checks or the smoke test, and return the exit code (0 if there are no problems).

    `load` reads the settings and appends any errors to a list instead of raising them.
    """
    # Silence gRPC's own logging, because doctor already reports why a connection failed.
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    if args.trial:
        return _run_trial(load, args)
    return _run_checks(load, args)


def _run_checks(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run all checks and print the results. `--production` adds its own checks and a to-do list."""
    if args.webhook and not args.production:
        raise UsageWrong(reason=tr("--webhook requires --production"))
    config, found = _settings(load, args)
    if args.try_restore:
        from cloudgrpc.doctor import restore_trial

        # The restore test has no timeout.
        found.append(restore_trial.attempt(config, args.try_restore))
    if args.send_sms is not None:
        from cloudgrpc.doctor import sms_trial

        found.append(sms_trial.attempt(config, args.send_sms))
    checks = _start_checks(config, args)
    deadline = time.monotonic() + PATIENCE_S
    if not args.json:
        _show(found)
    for check in checks:
        # Print results in the order of `CHECKS`, each as soon as that check and all earlier ones have finished.
        findings = [_for_production(each) if args.production else each for each in check.findings(deadline)]
        found += findings
        if not args.json:
            _show(findings)
    if checks and not any(each.check == "clock" for each in found):
        unknown = [note("clock", tr("no other clock to compare with"), tr("Check the time with: date -u"))]
        found += unknown
        if not args.json:
            _show(unknown)
    _sum_up(found, is_json=args.json, to_do=_left_to_do(found) if args.production else None)
    sys.stdout.flush()
    code = Exit.FAILED if any(each.status is CheckStatus.WRONG for each in found) else Exit.OK
    if any(check.is_running for check in checks):
        # A normal exit would wait for threads that are stuck, for example in a DNS lookup.
        os._exit(code)
    return code


def _run_trial(load: Callable[[list[str]], Config], args: argparse.Namespace) -> int:
    """Run the smoke test (`--trial`), unless the settings are invalid. Raises: UsageWrong."""
    from cloudgrpc.doctor.trial import steps

    if args.production or args.json or args.try_restore or args.webhook or args.send_sms is not None:
        raise UsageWrong(reason=tr("--trial can't be combined with another check or with --json"))
    config, found = _settings(load, args)
    _show(found)
    if any(each.status is CheckStatus.WRONG for each in found):
        return Exit.FAILED
    return steps.run(config, _show)


def _start_checks(config: Config, args: argparse.Namespace) -> list[RunningCheck]:
    """Start the checks that apply to the given flags and this machine, each in its own thread.

    With only `--try-restore` or `--send-sms`, no checks are started. A machine that only runs storage nodes skips the
    checks for gateway services.
    """
    is_trial = args.try_restore or args.send_sms
    if is_trial and not args.production:
        return []
    chosen = CHECKS | (PRODUCTION_CHECKS if args.production else {})
    if has_only_nodes(config):
        chosen = {name: CHECKS[name] for name in OF_NODES}
    return [
        RunningCheck(name, module, function, (config, args.webhook) if name == "webhook" else (config,))
        for name, (module, function) in chosen.items()
    ]


def _for_production(finding: Finding) -> Finding:
    """Treat missing email settings as a problem, because people can't sign in without email."""
    is_needed = (finding.check, finding.status) == ("mail", CheckStatus.NOTE)
    return wrong(finding.check, finding.words, finding.to_do) if is_needed else finding


def _left_to_do(found: list[Finding]) -> list[Finding]:
    """Return one finding for each distinct piece of advice, with problems before notes."""
    first: dict[str, Finding] = {}
    for each in sorted(found, key=lambda each: each.status is not CheckStatus.WRONG):
        if each.to_do or each.status is CheckStatus.WRONG:
            first.setdefault(each.to_do or each.words, each)
    return list(first.values())


class RunningCheck:
    """A check running in its own thread, which is started by the constructor."""

    def __init__(self, name: str, module: str, function: str, arguments: tuple[object, ...]) -> None:
        self._name = name
        self._findings: list[Finding] = []
        self._thread = threading.Thread(
            target=self._run, args=(module, function, arguments), name=f"doctor-{name}", daemon=True
        )
        self._thread.start()

    @property
    def is_running(self) -> bool:
        return self._thread.is_alive()

    def findings(self, deadline: float) -> list[Finding]:
        """Return the check's findings, waiting for them until `deadline` (a monotonic time).

        If the check hasn't finished by then, the last finding reports the timeout.
        """
        self._thread.join(max(0.0, deadline - time.monotonic()))
        result = list(self._findings)
        if self._thread.is_alive():
            result.append(
                wrong(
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
            self._give_up(say(error), advice_of(error))
        except OSError as error:
            reason = f"{error.filename or self._name}: {say(system_reason(error))}"
            self._give_up(reason, tr("Run doctor as the same user as the gateway or node."))
        except Exception as error:  # noqa: BLE001 - a bug in one check must not hide the results of the others
            reason = f"{type(error).__name__}: {error}"
            self._give_up(reason, tr("Please report this problem and include the output from doctor."))

    def _give_up(self, reason: str, advice: str) -> None:
        self._findings.append(wrong(self._name, tr("couldn't be checked: {reason}", reason=reason), advice))


def _settings(load: Callable[[list[str]], Config], args: argparse.Namespace) -> tuple[Config, list[Finding]]:
    """Load the settings and return them with the findings from validating them.

    If some settings are invalid, the other checks continue with the ones that could be read.
    """
    faults: list[str] = []
    try:
        config = load(faults)
    except Exception as error:  # noqa: BLE001 - any error, such as an unreadable file, becomes a result
        from cloudgrpc.config import Config

        config = Config()
        faults.append(f"{type(error).__name__}: {error}")
    advice = tr("Nothing will start until you fix the settings. To see what each setting means, run: cloudgrpc config")
    found = [wrong("settings", say(fault), advice if fault == faults[-1] else "") for fault in faults]
    if not faults:
        path = args.config or Path(os.environ.get("CLOUDGRPC_CONFIG", "config.toml"))
        if path.exists():
            words = tr("loaded from {path}", path=path)
        else:
            words = tr("{path} not found; using defaults and environment variables", path=path)
        found.append(ok("settings", words))
    return config, found


def _show(findings: Iterable[Finding]) -> None:
    for each in findings:
        sign = render.styled(f"{each.status:<5}", SIGNS[each.status])
        print(f"{sign}  {label_of(each.check):<13} {_folded(each.words)}")
        if each.to_do:
            print(f"{'':{MARGIN}}{render.styled(f'> {_folded(each.to_do, 2)}', render.DIM)}")
    sys.stdout.flush()


def _folded(text: str, more: int = 0) -> str:
    """Wrap text to the terminal width. Words are never split, so that commands can be copied."""
    words = render.printable(text)
    if not sys.stdout.isatty():
        return words
    columns = max(MARGIN + 20, terminal_width()) - MARGIN - more
    lines = textwrap.wrap(words, columns, break_long_words=False, break_on_hyphens=False)
    return f"\n{'':{MARGIN + more}}".join(lines)


def _sum_up(found: list[Finding], *, is_json: bool, to_do: list[Finding] | None) -> None:
    """Print the number of problems and notes, or the whole report if `is_json` is set.

    `to_do` is the final checklist for `--production`, or None without that flag.
    """
    problems = sum(each.status is CheckStatus.WRONG for each in found)
    notes = sum(each.status is CheckStatus.NOTE for each in found)
    if is_json:
        facts = {"version": __version__, "wrong": problems, "notes": notes, "checks": list(_facts(found))}
        render.print_json(facts if to_do is None else facts | {"to_do": list(_facts(to_do))})
        return
    counts = [trn("{n} problem found", "{n} problems found", problems) if problems else tr("No problems found")]
    if notes:
        counts.append(trn("{n} note", "{n} notes", notes))
    print(f"\n{', '.join(counts)}.")
    if to_do is not None:
        print(tr("\nStill to do:") if to_do else tr("Nothing left to do."))
        for each in to_do:
            # Translators: How urgent a task is. Use at most 6 letters.
            urgency = tr("must") if each.status is CheckStatus.WRONG else tr("should")
            print(f"{urgency:<6} {label_of(each.check):<13} {_folded(each.to_do or each.words)}")


def _facts(found: list[Finding]) -> Iterator[dict[str, str]]:
    for each in found:
        yield {"check": each.check, "standing": str(each.status), "words": each.words, "to_do": each.to_do}
