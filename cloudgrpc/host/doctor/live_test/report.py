"""The smoke test report. It's rewritten to disk after every change, so it survives however the process exits."""

from __future__ import annotations

import json
import platform
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, LiteralString

from cloudgrpc import __version__
from cloudgrpc.common.trust import private_files
from cloudgrpc.host.doctor.live_test.allow_list import sanitise

if TYPE_CHECKING:
    from pathlib import Path

    from cloudgrpc.host.doctor.live_test.allow_list import Fact


class StepOutcome(StrEnum):
    NOT_REACHED = "not_reached"
    INTERRUPTED = "interrupted"
    SKIPPED = "skipped"
    AS_ASSUMED = "as_assumed"
    DIFFERS = "differs"
    FAILED = "failed"


@dataclass
class StepRecord:
    """The result of one step.

    `reason` is why the step was skipped or failed. Both `reason` and `differences` only contain codes that are literals
    in our source.
    """

    outcome: StepOutcome = StepOutcome.NOT_REACHED
    reason: LiteralString = ""
    differences: list[LiteralString] = field(default_factory=list)
    duration_s: int = 0
    facts: dict[str, Fact] = field(default_factory=dict)


class LiveTestReport:
    def __init__(self, path: Path, step_names: list[str]) -> None:
        self.path = path
        self.steps = {name: StepRecord() for name in step_names}

    def save(self) -> None:
        """Write the report, filtering every fact through the allow-list. Raises: LocalFile."""
        steps = {}
        for name, step in self.steps.items():
            facts = {key: sanitise(fact) for key, fact in step.facts.items()}
            steps[name] = asdict(step) | {"facts": facts}
        report = {"version": __version__, "python": platform.python_version(), "steps": steps}
        private_files.write(self.path, f"{json.dumps(report, indent=2)}\n".encode())
