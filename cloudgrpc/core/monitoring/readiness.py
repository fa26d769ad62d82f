"""The result of a readiness check, which gateways and nodes both report."""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True)
class ReadinessResult:
    """The result of a readiness check.

    `troubles` lists the reasons why the server can't respond or write. It's empty if the server can do both.
    """

    can_answer: bool
    can_write: bool
    troubles: list[str] = field(default_factory=list)
